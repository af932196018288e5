/** An application with a producer, consumers, or both. It writes what was acknowledged and handled into a file of its own. */
import { openSync, writeSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { Consumer, type Delivery, Producer } from '../../../src/sdk/index.ts';
import { CONSUMER_GROUP, monotonicMs } from '../client-messages.ts';
import { applicationTaskSchema, instructionSchema, type LogLine } from '../consumers/log.ts';

const SEND_EVERY_MS = 50;
const MOST_OPEN_SENDS = 100;
const HANDLERS_PER_MEMBER = 8;

const task = applicationTaskSchema.parse(JSON.parse(process.argv[2] ?? ''));
const { nodes, idc, topic } = task;
const file = openSync(task.logFile, 'a');
const log = (line: LogLine): number => writeSync(file, `${JSON.stringify(line)}\n`);
/** Lost connections are what these runs are about, and would fill standard error. */
const onEvent = (): void => undefined;

let handlerMs = 1;
let suspendsNext = false;
let isSending = true;

async function handle(member: string, { id, group, queue, generation, signal }: Delivery): Promise<void> {
  const beganMs = monotonicMs();
  if (suspendsNext) {
    suspendsNext = false;
    process.kill(process.pid, 'SIGSTOP');
  }
  let isDone = false;
  try {
    await pause(handlerMs, undefined, { signal });
    isDone = true;
  } finally {
    log({
      kind: 'handling',
      id,
      idc,
      group,
      queue,
      member,
      generation,
      beganMs,
      atMs: monotonicMs(),
      isDone,
    });
  }
}

async function produce(): Promise<void> {
  const producer = new Producer({ nodes, idc, onEvent });
  const open = new Set<Promise<void>>();
  const perTurn = (task.sendsPerSecond * SEND_EVERY_MS) / 1_000;
  for (; isSending; await pause(SEND_EVERY_MS)) {
    for (let count = 0; count < perTurn && open.size < MOST_OPEN_SENDS; count += 1) {
      const sending = producer.send(topic, { body: 'an order' }).then((outcome) => {
        open.delete(sending);
        if (outcome.kind === 'acknowledged')
          log({ kind: 'acknowledged', id: outcome.id, idc, group: outcome.group, atMs: monotonicMs() });
      });
      open.add(sending);
    }
  }
  await Promise.all(open);
  await producer.close();
}

for (const member of task.members) {
  const started = new Consumer({
    nodes,
    idc,
    topic,
    consumerGroup: CONSUMER_GROUP,
    member,
    maxInFlight: HANDLERS_PER_MEMBER,
    onEvent,
    handler: (message) => handle(member, message),
  }).start();
  if (!started.ok) throw new Error(started.refusal.message);
}
const produced = task.sendsPerSecond > 0 ? produce() : null;

process.once('disconnect', () => process.exit(0));
process.on('message', async (message) => {
  const instruction = instructionSchema.parse(message);
  if (instruction.kind === 'handleIn') handlerMs = instruction.durationMs;
  else if (instruction.kind === 'suspend') suspendsNext = true;
  else {
    isSending = false;
    await produced;
  }
  process.send?.('done');
});
