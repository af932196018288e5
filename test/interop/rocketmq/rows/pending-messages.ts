/** A set is drained under open transactions, popped messages and timers. The rows judge at stock consumers' handlers. */
import { must } from '../../../../src/core/primitives/assert.ts';
import { eventually } from '../../../support/eventually.ts';
import { repeatOn } from '../../../support/repeat-on.ts';
import { COLD_CLIENT, NO_ROUTE_YET } from '../../conditions.ts';
import { CLIENT_IDC, CLUSTER, type RocketmqGround } from '../ground.ts';
import { pollux } from '../near/ground.ts';
import { Handler } from '../plug-in/losses/handler.ts';
import { createTopic, popAndDie, send } from '../plug-in/losses/requests.ts';
import { FOR_QUICK_CLIENTS } from '../pollux-tier.ts';
import type { Findings, Row } from '../row.ts';

const OPEN = { topic: 'open', name: 'undecided', count: 5 };
const POPPED = { topic: 'popped', name: 'unacknowledged', count: 5 };
const TIMED = { topic: 'timed', name: 'timers', count: 5 };
/** This topic stays on the set. Its checkpoint outlasts the row, and must not hold up the other topics. */
const NEIGHBOUR = { topic: 'neighbour', name: 'hidden', count: 5 };
const NEIGHBOUR_HIDDEN_MS = 3_600_000;
/** Longer than a move takes that does not wait for these messages. */
const HIDDEN_MS = 60_000;

const WAITS = [
  [OPEN, /5 open transactions/],
  [POPPED, /popped may hold unacknowledged POP messages/],
  [TIMED, /5 timer messages/],
] as const;

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const agent = ground.agents[CLIENT_IDC];
  await ground.whole();
  const master = must(ground.brokers[0], 'set-a has a broker');
  const command = (...line: readonly string[]) => pollux(ground, ...line, '--cluster', CLUSTER);
  const shown = (topic: string): Promise<string> => command('topic', 'show', topic);
  const isChanging = (text: string): boolean => text.includes('CHANGE OF QUEUES');
  for (const [{ topic }] of WAITS) {
    await command('topic', 'add', topic, '--queues', 'set-a=1');
    await command('consumer-group', 'add', topic, '--topic', topic);
  }
  await createTopic(master, NEIGHBOUR.topic);
  await repeatOn([COLD_CLIENT, NO_ROUTE_YET], () =>
    agent.ask('transactions', 'open', OPEN.name, OPEN.topic, OPEN.count),
  );
  for (const batch of [POPPED, NEIGHBOUR, { ...TIMED, dueMs: Date.now() + HIDDEN_MS }])
    await send(master, batch);
  await popAndDie(master, POPPED, HIDDEN_MS);
  await popAndDie(master, NEIGHBOUR, NEIGHBOUR_HIDDEN_MS);
  for (const [{ topic }] of WAITS) await command('topic', 'move', topic, '--to', 'set-b', '--no-wait');

  // Nobody consumes yet, so each wait lasts. On a slow machine the messages may have become unread ones already.
  for (const [{ topic }, wait] of WAITS)
    await eventually(`the move of ${topic} waits, or is over`, async () => {
      const text = await shown(topic);
      const isSettled = wait.test(text) || text.includes('5 unread messages') || !isChanging(text);
      if (isSettled) findings.progress(`${topic}: ${/status.*/.exec(text)?.[0] ?? 'the move is over'}`);
      return isSettled;
    });
  await agent.ask('transactions', 'decide', OPEN.name);
  const handlers = WAITS.map(([batch]) => ({
    batch,
    handler: new Handler(agent, findings, batch.topic, batch.topic),
  }));
  for (const { batch, handler } of handlers)
    await handler.start({ topic: batch.topic, style: batch === POPPED ? 'pop' : 'fromFirst' });
  for (const { batch, handler } of handlers) {
    await eventually(`${batch.topic} has left set-a`, async () => !isChanging(await shown(batch.topic)));
    handler.expectAll(batch, 'messages that were pending when their topic began to move');
  }
}

export const PENDING_MESSAGE_ROWS: readonly Row[] = (['newest', 'older'] as const).map((version) => ({
  name: `pending-messages-${version}`,
  what: 'a topic leaves a set only after its open transactions, popped messages and timers have been handled',
  at: 'pollux',
  ground: () => {
    const settings = { timerWheelEnable: true, defaultMessageRequestMode: 'POP' };
    return {
      sets: [
        { name: 'set-a', version, idcs: ['idc-a'], fixedRoles: true, settings },
        { name: 'set-b', version, idcs: ['idc-b'], fixedRoles: true, settings },
      ],
      configuration: FOR_QUICK_CLIENTS,
    };
  },
  run,
}));
