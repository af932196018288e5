import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AtPlace } from '../../../../src/governance/brokers/kafka/access.ts';
import { topicDetails } from '../../../../src/governance/brokers/kafka/details.ts';
import { kafkaTables } from '../../../../src/reports/details.ts';

test('replicas that lag or are down are marked, even if no leader tells of its producers', async () => {
  const brokers = [0, 1, 2].map((nodeId) => ({ nodeId, address: `kafka-${nodeId}:9092` }));
  const partitions = [
    { topic: 'paid', partition: 0, leader: 'kafka-1:9092', replicas: [0, 1, 2, 3], inSync: [0, 1] },
    { topic: 'paid', partition: 1, leader: null, replicas: [3], inSync: [] },
  ];
  const client = {
    library: {},
    metadata: async () => ({ brokers, topics: new Map([['paid', partitions]]) }),
    askAny: async () => ({ results: [] }),
    ask: () => Promise.reject(new Error('It does not answer.')),
  };
  const here = { client, place: { topic: 'paid', group: 'events' }, idcOf: () => 'idc-a' };
  const details = await topicDetails(here as unknown as AtPlace);
  assert.deepEqual(kafkaTables(details).find(({ title }) => title === 'Replicas')?.rows, [
    ['events 0', 'broker 1 (idc-a)', 'broker 0 (idc-a)', { warning: 'broker 2 (idc-a), broker 3 (down)' }],
    ['events 1', { warning: 'none' }, 'none', { warning: 'broker 3 (down)' }],
  ]);
  assert.equal(details.openTransactions, null, 'it does not claim that there are none');
  assert.deepEqual(details.problems, ['It does not answer.', 'Partition 1 of topic paid has no leader.']);
});
