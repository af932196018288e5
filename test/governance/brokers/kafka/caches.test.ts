import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { KafkaClient } from '../../../../src/governance/brokers/kafka/client/kafka-client.ts';
import { ClientPool } from '../../../../src/governance/brokers/kafka/client-pool.ts';
import { FirstMessages } from '../../../../src/governance/brokers/kafka/first-messages.ts';

test('a client serves one request at a time, only for its cluster, and is closed when nobody needs it', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const close = t.mock.fn();
  const open = () => ({ close }) as unknown as KafkaClient;
  const pool = new ClientPool();
  const first = pool.lease('events', open);
  first.giveBack();
  assert.notEqual(pool.lease('other', open).client, first.client);
  const second = pool.lease('events', open);
  assert.equal(second.client, first.client);
  assert.notEqual(pool.lease('events', open).client, first.client);
  t.mock.timers.tick(60_000);
  assert.equal(close.mock.callCount(), 0);
  second.giveBack();
  t.mock.timers.tick(60_000);
  assert.equal(close.mock.callCount(), 1);
  assert.notEqual(pool.lease('events', open).client, first.client);
});

test('the first unread message is fetched once for an offset and a leader', async () => {
  const fetched: number[] = [];
  const markerOffset = 4;
  const log = {
    async read(_partition: number, offset: number) {
      fetched.push(offset);
      const records =
        offset === markerOffset ? [] : [{ key: null, value: null, headers: [], offset, wallMs: 1_000 }];
      return { records, next: offset + 1, wallMs: 1_000 };
    },
  };
  const firstMessages = new FirstMessages();
  const find = (end: number, leaderEpoch = 0) =>
    firstMessages.find(log, { topicId: 'id', partition: 0, leaderEpoch }, { from: markerOffset, end });
  for (const end of [5, 5]) assert.deepEqual(await find(end), { offset: 5, wallMs: null });
  for (const end of [6, 9]) assert.deepEqual(await find(end), { offset: 5, wallMs: 1_000 });
  assert.deepEqual(fetched, [4, 5]);
  await find(9, 1);
  assert.deepEqual(fetched, [4, 5, 4, 5]);
});
