/** A sample can reach a master that has just been replaced. Its offsets are then ahead of its queues. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BROKER_A } from '../../../core/state/broker-set-fixture.ts';
import { workerParts } from '../../worker/sampling/worker-parts.ts';
import { twoSets } from './two-sets.ts';

/** Samples a broker with this id, at which a group's offset is 7 in a queue that ends at 5. */
async function sampleAt(t: TestContext, brokerId: number | null) {
  const { master, node, clock } = await twoSets(t);
  master.brokerId = brokerId;
  master.groups.set('billing', {});
  master.consumers.set('billing', [{ clientId: 'invoices', holds: null }]);
  master.extents.set('orders', { minOffset: 0, maxOffset: 5 });
  master.offsets.set('orders@billing', 7);
  const openConnection = () => assert.fail('no Redis is asked');
  const { results, brokers } = workerParts(node, { redis: null, clock, openConnection });
  const job = { kind: 'rocketmq', set: BROKER_A } as const;
  await results.refresh({ job, nodes: [brokers.self] }, true);
  return results.read(job);
}

test("a slave's offset beyond the end is not reported", async (t) => {
  const read = await sampleAt(t, 1);
  assert.match(read.ok ? 'a sample' : read.refusal.message, /is not the master of broker-a now/);
});

for (const [who, brokerId] of [
  ['a master', 0],
  ['a broker that does not tell its role', null],
] as const)
  test(`the offset beyond the end at ${who} is reported`, async (t) => {
    const read = await sampleAt(t, brokerId);
    const { groups } = read.ok ? read.value.value : assert.fail(read.refusal.message);
    assert.equal(groups[0]?.topics[0]?.queues[0]?.offset, 7);
  });
