import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { type TestContext, test } from 'node:test';
import { context, createContextKey, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { streamKey } from '../../../src/core/streams/keys.ts';
import { Consumer } from '../../../src/sdk/consumer.ts';
import { SDK_LIMITS } from '../../../src/sdk/limits.ts';
import { Producer } from '../../../src/sdk/producer.ts';
import type { SdkEvent } from '../../../src/sdk/sdk-event.ts';
import { decodeMessage } from '../../../src/sdk/stream-message.ts';
import { eventually, WAIT_LIMIT_MS } from '../../support/eventually.ts';
import { startRedis } from '../../support/redis-server.ts';
import { json, routeAnswer, routeGroup, startFakeNode } from '../fake-node.ts';
import { contextWith, recordSpans, traceparentOf } from './recorder.ts';

const REQUEST = 'b7ad6b7169203331';
const OTHER = 'c8be7c8270314442';
const SUPPRESSION = createContextKey('OpenTelemetry SDK Context Key SUPPRESS_TRACING');

const inRequest = <Value>(work: () => Value): Value => context.with(contextWith(REQUEST, 'c-7'), work);
const isSuppressed = (): boolean => context.active().getValue(SUPPRESSION) === true;

async function startProducer(t: TestContext, onEvent = (_event: SdkEvent): void => undefined) {
  const master = await startRedis({ config: ['user w-1 on nopass ~* &* +@all'] });
  const group = routeGroup('a', master.address, { readQueues: 1, writeQueues: 1 });
  const node = await startFakeNode(() => json(routeAnswer(1, [group])));
  const options = { nodes: [node.url], idc: 'idc-a', onEvent };
  const producer = new Producer({ ...options, sendTimeoutMs: WAIT_LIMIT_MS });
  t.after(async () => {
    await producer.close(0);
    await Promise.all([node.stop(), master.stop()]);
  });
  const storedProperties = async () => {
    const entries = await master.client().xrangeBuffer(streamKey('default', 'orders', 0), '-', '+');
    return entries.map(([, fields]) => decodeMessage(fields)?.properties);
  };
  return { producer, options, node, storedProperties };
}

test('a message gets the context of its send, once a tracer provider is registered', async (t) => {
  const { producer, storedProperties } = await startProducer(t);
  await producer.send('orders', { body: 'before' });
  const spans = recordSpans(t);
  await inRequest(() => producer.send('orders', { id: 'm-1', body: 'after', properties: { kind: 'paid' } }));
  const [span = assert.fail('no span')] = spans;
  assert.deepEqual(await storedProperties(), [
    {},
    { kind: 'paid', traceparent: traceparentOf(span.spanId), baggage: 'customer=c-7' },
  ]);
  assert.deepEqual(
    [span.name, span.kind, span.parentId, span.attributes['messaging.message.id'], span.status, span.ends],
    ['send orders', SpanKind.PRODUCER, REQUEST, 'm-1', null, 1],
  );
});

test('a batch has one span, which links to the contexts that its messages bring and keep', async (t) => {
  const { producer, storedProperties } = await startProducer(t);
  const spans = recordSpans(t);
  const own = { traceparent: traceparentOf(OTHER) };
  await inRequest(() =>
    producer.sendBatch('orders', [
      { body: 'by trace', trace: own },
      { body: 'by properties', properties: { ...own, baggage: 'two suitcases' } },
      { body: 'without' },
    ]),
  );
  const [span = assert.fail('no span'), ...others] = spans;
  assert.deepEqual(await storedProperties(), [
    { ...own, baggage: 'customer=c-7' },
    { ...own, baggage: 'two suitcases' },
    { traceparent: traceparentOf(span.spanId), baggage: 'customer=c-7' },
  ]);
  assert.deepEqual(others, []);
  assert.equal(span.attributes['messaging.batch.message_count'], 3);
  assert.deepEqual(
    span.links?.map((link) => link.context.spanId),
    [OTHER],
  );
});

test('a batch of one message has a count too', async (t) => {
  const { producer } = await startProducer(t);
  const spans = recordSpans(t);
  await producer.sendBatch('orders', [{ body: 'alone' }]);
  assert.equal(spans[0]?.attributes['messaging.batch.message_count'], 1);
});

test('a message without room for the context is sent without it, and the producer says so', async (t) => {
  const problems: string[] = [];
  const { producer, storedProperties } = await startProducer(t, (event) => {
    if (event.type === 'problem') problems.push(event.detail);
  });
  recordSpans(t);
  const names = Array.from({ length: SDK_LIMITS.propertiesPerMessage }, (_, at) => `p${at}`);
  const properties = Object.fromEntries(names.map((name) => [name, 'x']));
  const outcome = await inRequest(() => producer.send('orders', { body: 'full', properties }));
  assert.equal(outcome.kind, 'acknowledged');
  assert.deepEqual(await storedProperties(), [properties]);
  assert.match(problems.join(), /sent without the context of its trace/);
});

test('a refused send fails its span with the code, also for input of the wrong type', async (t) => {
  const { producer } = await startProducer(t);
  const spans = recordSpans(t);
  const outcome = await producer.send('orders', null as never);
  assert.equal(outcome.kind, 'refused');
  assert.deepEqual(
    spans.map(({ attributes, status, ends }) => [attributes['error.type'], status?.code, ends]),
    [['invalidRequest', SpanStatusCode.ERROR, 1]],
  );
});

test("the SDK's own requests and connections are outside of every trace, and `onEvent` is traced again", async (t) => {
  const inListener: boolean[] = [];
  const { producer, options, node } = await startProducer(t, () => void inListener.push(isSuppressed()));
  recordSpans(t);
  const inSocket: boolean[] = [];
  const note = (): void => void inSocket.push(isSuppressed() && trace.getActiveSpan() === undefined);
  const channels = ['net.client.socket', 'undici:request:create'];
  for (const channel of channels) subscribe(channel, note);
  t.after(() => {
    for (const channel of channels) unsubscribe(channel, note);
  });
  await inRequest(async () => {
    const consumer = new Consumer({
      ...options,
      topic: 'orders',
      consumerGroup: 'billing',
      handler: () => undefined,
    });
    consumer.start();
    await producer.send('orders', { body: 'hello' });
    assert.equal(trace.getActiveSpan()?.spanContext().spanId, REQUEST);
    await eventually('both sessions have reported', () => node.reports.length >= 2);
    await consumer.close(0);
  });
  assert.deepEqual([...new Set(inSocket)], [true]);
  assert.deepEqual([...new Set(inListener)], [false]);
});
