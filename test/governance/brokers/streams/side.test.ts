import assert from 'node:assert/strict';
import { test } from 'node:test';
import { release } from '../../../../src/governance/brokers/streams/changes/side.ts';
import { sideOf } from '../../../../src/governance/topics/sides.ts';
import { workerParts } from '../../worker/sampling/worker-parts.ts';
import { fill, queue, readUpTo, streamsFixture } from './fixture.ts';

test('a move leaves no handled message behind, however long the old Streams are', async (t) => {
  const { node, a, brokerPorts } = await streamsFixture(t);
  await fill(a, queue(0), 35_000);
  await readUpTo(a, queue(0), 'billing', '$');
  const topic = node.store.topics.get('default/orders') ?? assert.fail();
  const side = sideOf(node.store, topic, topic.queues, ['billing']);
  assert.ok((await release(workerParts(node, brokerPorts).host, side)).ok);
  assert.equal(await a.xlen(queue(0)), 0);
});
