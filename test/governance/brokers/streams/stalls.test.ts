/** The alert about a queue that does not advance, on real servers. The test sets the leader's clock. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { LIMITS } from '../../../../src/core/primitives/limits.ts';
import { CUT_FIELDS, cutKey, ownerKey } from '../../../../src/core/streams/keys.ts';
import { MAINTENANCE_TIMING } from '../../../../src/governance/brokers/streams/limits.ts';
import { eventually } from '../../../support/eventually.ts';
import { fill, queue, readUpTo, streamsFixture } from './fixture.ts';

const OWNER = ownerKey(queue(0), 'billing');

/** Queue 0 has three unread messages, and an owner. */
async function ownedQueue(t: TestContext) {
  const fixture = await streamsFixture(t);
  const { a, time, rounds, alerts } = fixture;
  await fill(a, queue(0), 3);
  await readUpTo(a, queue(0), 'billing', 0);
  await a.hset(OWNER, { session: 'one', member: 'pod-7' });
  return {
    ...fixture,
    take: (count: number) =>
      a.xreadgroup('GROUP', 'billing', 'one', 'COUNT', count, 'STREAMS', queue(0), '>'),
    alertAfter: async (ms: number, { isOwnerAlive = true } = {}): Promise<string> => {
      await rounds();
      time.nowMs += ms;
      await rounds();
      if (isOwnerAlive) await a.hincrby(OWNER, 'renewals', 1);
      await rounds();
      return alerts()['queueStalled'] ?? 'none';
    },
  };
}

test('a queue is stalled while its owner makes no progress, and later if nothing waits', async (t) => {
  const { a, start, take, alertAfter, alerts } = await ownedQueue(t);
  await take(1);
  start();
  assert.equal(await alertAfter(MAINTENANCE_TIMING.stalledMs - 1), 'none');
  assert.match(await alertAfter(1), /orders: 0\. They have 1 pending message and unread ones.* pod-7\./);
  await take(2);
  assert.equal(await alertAfter(MAINTENANCE_TIMING.stalledMs), 'none');
  assert.match(await alertAfter(MAINTENANCE_TIMING.stalledAloneMs), /3 pending messages, and/);
  await a.hdel(OWNER, 'session', 'member');
  await eventually('a queue without an owner has no alert', () => alerts()['queueStalled'] === undefined);
});

test('a member that has died is not blamed for the claim that it has left behind', async (t) => {
  const { start, take, alertAfter } = await ownedQueue(t);
  await take(1);
  start();
  assert.equal(await alertAfter(MAINTENANCE_TIMING.stalledMs, { isOwnerAlive: false }), 'none');
  assert.match(await alertAfter(0), /pod-7/);
  assert.equal(await alertAfter(LIMITS.queueLeaseMs, { isOwnerAlive: false }), 'none');
});

test('an ordered queue is stalled behind its first message, and not while it waits at its cut', async (t) => {
  const { a, node, topic, start, take, alertAfter } = await ownedQueue(t);
  const { queues } = topic();
  // The leader keeps a cut only while the topic changes, and while another queue is unfinished.
  await fill(a, queue(1), 1);
  await a.hset(cutKey(queue(1)), CUT_FIELDS.id, '1-0');
  const to = queues.map((one, at) => (at === 0 ? { ...one, writeQueues: one.writeQueues - 1 } : one));
  const change = { from: queues, to, phase: 'draining', sinceIndex: 1 } as const;
  node.store.topics.set('default/orders', { ...topic(), order: true, change });
  start();
  await a.hset(cutKey(queue(0)), CUT_FIELDS.id, '0-0');
  assert.equal(await alertAfter(MAINTENANCE_TIMING.stalledMs), 'none');
  await take(3);
  assert.match(await alertAfter(MAINTENANCE_TIMING.stalledMs), /3 pending messages/);
});
