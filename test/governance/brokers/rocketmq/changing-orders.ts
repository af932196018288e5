/** The topic `orders` on scripted brokers, for tests that change its queues round by round. */
import assert from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { TimerPort } from '../../../../src/core/node/ports.ts';
import { eventually } from '../../../support/eventually.ts';
import { type AdminBroker, PLAIN } from './admin-broker.ts';
import { commandsAt, twoSets } from './two-sets.ts';

/** Clients poll every 30 s, so each wait of a change takes two or three rounds. */
export const ROUND_MS = 35_000;

/** Without timers, the leader's worker does a round only when it is asked what the change waits for. */
const NEVER: TimerPort = { after: () => () => undefined };

export const countsAt = ({ topics }: AdminBroker): string => {
  const { readQueueNums, writeQueueNums, perm } = topics.get('orders') ?? {};
  return perm === undefined ? 'none' : `${readQueueNums}/${writeQueueNums}${perm === 4 ? ' closed' : ''}`;
};

/** `orders` has 2 queues on broker-a only. `billing` has read queue 0, and is 3 messages behind in queue 1. */
export async function orders(t: TestContext, timers: TimerPort = NEVER) {
  const world = await twoSets(t, timers);
  const { master, slave, other, node, port, time, commit, register } = world;
  const status = node.status.bind(node);
  node.status = () => ({ ...status(), role: 'leader', leader: status().node });
  commit({ type: 'naming.deleteTopic', topic: 'orders', cluster: null });
  other.topics.clear();
  for (const broker of [master, slave]) {
    broker.topics.set('orders', { ...PLAIN, readQueueNums: 2, writeQueueNums: 2 });
    broker.groups.set('billing', { retryMaxTimes: 3 });
    broker.extents
      .set('orders', { minOffset: 0, maxOffset: 5 })
      .set('orders/1', { minOffset: 0, maxOffset: 5 });
    broker.offsets.set('orders@billing', 5).set('orders@billing/1', 2);
  }
  for (const broker of [master, slave, other]) broker.showsAllQueues = true;
  const masters = [master, other];
  const registerAll = (): void => {
    for (const broker of masters) register(broker);
  };
  registerAll();
  const phase = (): string => node.store.rocketmqQueueChanges.get('orders')?.phase ?? 'over';
  /** Runs rounds until the phase, followed by what the last round waited for, is as expected. */
  const reach = (expected: RegExp): Promise<unknown> =>
    eventually(String(expected), async () => {
      time.nowMs += ROUND_MS;
      const sinceIndex = node.store.rocketmqQueueChanges.get('orders')?.sinceIndex ?? 0;
      const found = await port.queueChangeObstacles({ key: 'orders', sinceIndex });
      registerAll();
      assert.match(`${phase()}: ${found.ok ? found.value.join('; ') : found.refusal.message}`, expected);
    });
  return { ...world, masters, reach, pollux: await commandsAt(world) };
}
