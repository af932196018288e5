import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import library, { type Producer } from 'rocketmq-client-nodejs';
import { clientOptionsOf } from '../../../src/sdk/external/rocketmq-client.ts';
import { withCheaperRequests } from '../../../src/sdk/external/rocketmq-requests.ts';

const sessionCredentials = { accessKey: 'shop', accessSecret: 'secret' };

/** The producer is never started, so it connects to nothing. */
function newProducer(t: TestContext): Producer {
  const producer = new library.Producer(clientOptionsOf('127.0.0.1:1', { rocketmq: { sessionCredentials } }));
  t.after(() => producer.getRpcClientManager().close());
  return producer;
}

test('headers are built once a second, and equal those of the client but for a new request id', (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: 1_000 });
  const producer = newProducer(t);
  const stock = producer.getRequestMetadata.bind(producer);
  const builds = t.mock.method(producer, 'getRequestMetadata');
  withCheaperRequests(producer);
  const requestIds = new Set<unknown>();
  for (const nowMs of [1_000, 1_999, 2_000, 1_500]) {
    t.mock.timers.setTime(nowMs);
    const { 'x-mq-request-id': requestId, ...ours } = producer.getRequestMetadata().getMap();
    const { 'x-mq-request-id': _, ...theirs } = stock().getMap();
    assert.deepEqual(ours, theirs);
    requestIds.add(requestId);
  }
  assert.equal(requestIds.size, 4);
  assert.equal(builds.mock.callCount(), 3);
});

test("a send captures no stack, and leaves the application's limit as it was, also if it throws", (t) => {
  const producer = newProducer(t);
  const requests = producer.getRpcClientManager();
  t.mock.method(requests, 'sendMessage', () => {
    throw new Error('no channel');
  });
  withCheaperRequests(producer);
  const { stackTraceLimit } = Error;
  assert.throws(() => Reflect.apply(requests.sendMessage, requests, []), { stack: 'Error: no channel' });
  assert.equal(Error.stackTraceLimit, stackTraceLimit);
});
