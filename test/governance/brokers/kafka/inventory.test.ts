import assert from 'node:assert/strict';
import { test } from 'node:test';
import { existingAmong } from '../../../../src/governance/brokers/kafka/inventory.ts';
import { FakeCluster, TOPIC, TOPIC_ID } from './fake-cluster.ts';

test("a topic counts as the caller's own only while it has the id that the caller knows", async () => {
  const cluster = new FakeCluster();
  const { client } = await cluster.at();
  assert.deepEqual(await existingAmong(client, [TOPIC], []), [TOPIC]);
  assert.deepEqual(await existingAmong(client, [TOPIC], [TOPIC_ID]), []);
  cluster.topicId = 'created-again';
  assert.deepEqual(await existingAmong(client, [TOPIC], [TOPIC_ID]), [TOPIC]);
});
