import assert from 'node:assert/strict';
import { test } from 'node:test';
import { z } from 'zod';
import { Producer } from '../../src/sdk/producer.ts';
import { eventually } from '../support/eventually.ts';
import { json, producerOrders, refusal, startFakeNode } from './fake-node.ts';

test('a producer that has never had a route reports its failing sends, also those that it refuses itself', async (t) => {
  const node = await startFakeNode(() => refusal('unknownTopic'));
  node.ordersWith(() => json(producerOrders()));
  const schemas = { orders: z.number().positive() };
  const producer = new Producer({ nodes: [node.url], idc: 'idc-a', schemas, onEvent: () => undefined });
  t.after(async () => {
    await producer.close(0);
    await node.stop();
  });
  const { topics, failingSends = [] } = await eventually('the failures are reported', async () => {
    await producer.send('not a name', { body: 'lost' });
    await producer.send('orders', { body: -1 });
    await producer.send('mistyped', { body: 'lost' });
    return (
      node.reports.find(
        (one) => one.failingSends?.some(({ code }) => code === 'unknownTopic') && one.failingSends.length > 1,
      ) ?? null
    );
  });
  assert.deepEqual(topics, ['orders', 'mistyped']);
  assert.deepEqual(
    failingSends.map(({ code }) => code),
    ['invalidMessage', 'unknownTopic'],
  );
});
