/** Consumers of batches on every kind of broker: stuck and killed handlers, a backlog, a poison message, and a move. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { EXTERNAL_LIMITS } from '../../../src/sdk/external/port.ts';
import { gate } from '../../sdk/consuming/member-stage.ts';
import { BatchBooks } from '../../support/batch-books.ts';
import { eventually } from '../../support/eventually.ts';
import type { Check } from '../governance/results.ts';
import type { Progress } from '../progress.ts';
import { checked, type Ground, KINDS, type Kind, PLACES } from './ground.ts';

const BACKLOG = 2_500;
const BATCH_SIZE = 500;
const MOVED_TOPIC = 'batches-moved';
const SDK = new URL('../../../src/sdk/', import.meta.url);

/** A consumer whose disk is full. It reports the attempts of each batch, and closes on SIGTERM. */
const STUCK_CONSUMER = `
import { Consumer } from '${SDK}index.js';
import { NO_DEAD_LETTERS } from '${SDK}consuming/delivery.js';
process.once('disconnect', () => process.exit());
process.once('message', (options) => {
  const batchHandler = (messages) => {
    process.send(messages.map(({ attempt }) => attempt));
    return new Promise((_, reject) => messages[0].signal.addEventListener('abort', reject));
  };
  const consumer = new Consumer({ ...options, [NO_DEAD_LETTERS]: true, batchHandler, onEvent() {} });
  consumer.start();
  process.once('SIGTERM', () => consumer.close(100).then(() => process.exit()));
});`;

type Case = { readonly kind: Kind; readonly order: boolean; readonly topic: string };

const accessOf = ({ redis, kafka }: Ground) => ({ nodes: redis.tier.urls, idc: 'idc-a', kafka: kafka.login });

async function endStuckConsumer(ground: Ground, topic: string, signal: NodeJS.Signals): Promise<void> {
  const child = spawn(process.execPath, ['--input-type=module', '-e', STUCK_CONSUMER], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    serialization: 'advanced',
  });
  const ended = once(child, 'exit');
  const attempts: number[] = [];
  child.on('message', (ofBatch: number[]) => attempts.push(...ofBatch));
  child.send({ ...accessOf(ground), topic, consumerGroup: topic, maxBatchSize: BATCH_SIZE });
  try {
    await eventually(`a batch of ${topic} is stuck`, () => attempts.length > 1);
  } finally {
    child.kill(signal);
    await ended;
  }
  assert.deepEqual([...new Set(attempts)], [1]);
}

async function readsInBatches(
  ground: Ground,
  { kind, order, topic }: Case,
  progress: Progress,
): Promise<void> {
  await using books = new BatchBooks(accessOf(ground), topic);
  await books.send(BACKLOG);
  const stuck = gate();
  const first = books.join(BATCH_SIZE, () => stuck.opened);
  await eventually(`a batch of ${topic} has begun`, () => books.sizes.length > 0);
  // RocketMQ would give the messages out again within this time, unless the consumer kept them invisible.
  await sleep(2 * EXTERNAL_LIMITS.invisibleMs);
  stuck.open();
  await books.settled();
  progress(books.describe());
  const piece = kind === 'rocketmq' && order ? 1 : EXTERNAL_LIMITS.popBatch;
  assert.ok(Math.max(...books.sizes) > piece, books.describe());
  // A send that has timed out may be stored twice, so a few repeats prove nothing.
  assert.ok(books.repeats < BATCH_SIZE, books.describe());
  await first.close();

  books.poison = books.sent + 7;
  await books.send(150);
  for (const signal of ['SIGKILL', 'SIGKILL', 'SIGTERM'] as const)
    await endStuckConsumer(ground, topic, signal);
  books.join(BATCH_SIZE);
  books.join(BATCH_SIZE);
  await books.settled();
  progress(books.describe());
  assert.deepEqual([...books.deadLetters], [books.poison]);
  if (order) assert.deepEqual(books.early, []);
}

async function movesUnderBatches(ground: Ground, progress: Progress): Promise<void> {
  await using books = new BatchBooks(accessOf(ground), MOVED_TOPIC);
  await books.send(BACKLOG);
  const stuck = gate();
  books.join(BATCH_SIZE, () => stuck.opened);
  await eventually('a batch has begun', () => books.sizes.length > 0);
  await ground.pollux(`topic move ${MOVED_TOPIC} --to ${PLACES.kafka} --no-wait`);
  await eventually('the move ends', async () => {
    await books.send(50);
    const answer = await ground.redis.admin.call('queueChangeGet', { parameters: { topic: MOVED_TOPIC } });
    if (answer.ok && answer.value.change?.phase === 'draining') {
      await books.send(50);
      stuck.open();
    }
    return answer.ok && answer.value.change === null;
  });
  await books.settled();
  progress(books.describe());
  assert.deepEqual([books.early, [...books.deadLetters]], [[], []]);
}

export async function batchesPass(ground: Ground, progress: Progress): Promise<Check[]> {
  const cases = KINDS.flatMap((kind) =>
    [false, true].map(
      (order): Case => ({ kind, order, topic: `batches-${kind}-${order ? 'ordered' : 'unordered'}` }),
    ),
  );
  const all: Case[] = [...cases, { kind: 'streams', order: true, topic: MOVED_TOPIC }];
  const retry = { maxAttempts: 1, whenOrdered: 'putAside' };
  await ground.apply('batches', {
    topics: Object.fromEntries(
      all.map(({ topic, kind, order }) => [topic, { queues: { [PLACES[kind]]: 2 }, order }]),
    ),
    consumerGroups: Object.fromEntries(all.map(({ topic }) => [topic, { topics: [topic], retry }])),
  });
  return Promise.all([
    ...cases.map((one) =>
      checked(`${one.topic}: all is handled, and only the poison message is put aside`, () =>
        readsInBatches(ground, one, progress),
      ),
    ),
    checked('each key stays in order while its topic moves to Kafka', () =>
      movesUnderBatches(ground, progress),
    ),
  ]);
}
