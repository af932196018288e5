/** The SDK and the admin client against a node of a later release, whose answers have values that they do not know. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { mayHaveTakenEffect } from '../../src/core/primitives/refusal.ts';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { Consumer, Producer, RouteClient, type SdkEvent } from '../../src/sdk/index.ts';
import { eventually } from '../support/eventually.ts';
import { consumerOrders, type FakeAnswer, json, refusal, routeAnswer, startFakeNode } from './fake-node.ts';

const TIMEOUT_MS = 30_000;

const ON_UNKNOWN_BROKER = {
  external: {
    clusters: [{ name: 'events', kind: 'pulsar', addresses: [], writable: true }],
    readers: [{ name: 'billing', hasMoved: false }],
    closed: null,
  },
};

async function nodesAnswering(t: TestContext, answer: FakeAnswer): Promise<string[]> {
  const node = await startFakeNode(() => answer);
  node.ordersWith(() => json(consumerOrders([])));
  t.after(() => node.stop());
  return [node.url];
}

const nodesWithRoute = (t: TestContext, changes: object) =>
  nodesAnswering(t, json({ ...routeAnswer(1, []), ...changes }));

async function removeGroup(t: TestContext, answer: FakeAnswer) {
  const nodes = await nodesAnswering(t, answer);
  const admin = new AdminClient({ nodes, token: null, timeoutMs: TIMEOUT_MS });
  const removed = await admin.call('groupRemove', { parameters: { group: 'a' } });
  assert.ok(!removed.ok);
  return removed.failure;
}

test('a route keeps its unknown values as text', async (t) => {
  const nodes = await nodesWithRoute(t, { near: 'sameRack' });
  const route = await new RouteClient({ nodes, idc: 'idc-a' }).refresh('orders');
  assert.equal(route.ok && route.value.near, 'sameRack');
});

for (const [changes, reason] of [
  [{ permission: 'sealed' }, /the permission `sealed`/],
  [ON_UNKNOWN_BROKER, /the kind pulsar, which this client does not know/],
] as const) {
  test(`a producer refuses a send, and names ${reason.source}`, async (t) => {
    const nodes = await nodesWithRoute(t, changes);
    const producer = new Producer({
      nodes,
      idc: 'idc-a',
      sendTimeoutMs: TIMEOUT_MS,
      onEvent: () => undefined,
    });
    const outcome = await producer.send('orders', { body: 'x' }).finally(() => producer.close(0));
    assert.match(outcome.kind === 'refused' ? outcome.message : outcome.kind, reason);
  });

  test(`a consumer reports a problem, and names ${reason.source}`, async (t) => {
    const events: SdkEvent[] = [];
    const consumer = new Consumer({
      nodes: await nodesWithRoute(t, changes),
      idc: 'idc-a',
      topic: 'orders',
      consumerGroup: 'billing',
      member: 'm1',
      handler: () => undefined,
      onEvent: (event) => events.push(event),
    });
    try {
      void consumer.start();
      await eventually('the consumer says why it reads nothing', () => reason.test(JSON.stringify(events)));
    } finally {
      await consumer.close();
    }
  });
}

test('an unknown refusal code reaches the caller, and promises nothing', async (t) => {
  const failure = await removeGroup(t, refusal('quotaSpent', 409));
  assert.ok(failure.kind === 'refused');
  assert.equal(failure.refusal.code, 'quotaSpent');
  assert.equal(mayHaveTakenEffect(failure.refusal), true);
});

test('a change whose answer has an unknown form is no success', async (t) => {
  const failure = await removeGroup(t, json({ kind: 'queued', index: 9 }));
  assert.equal(failure.kind, 'outcomeUnknown');
});
