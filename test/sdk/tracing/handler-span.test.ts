import assert from 'node:assert/strict';
import { test } from 'node:test';
import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { testDelivery } from '../../../src/sdk/test-delivery.ts';
import { tracedBatchHandler, tracedHandler } from '../../../src/sdk/tracing/handler-span.ts';
import { contextWith, customerIn, recordSpans, traceparentOf } from './recorder.ts';

const SENDER = 'b7ad6b7169203331';

test('without a tracer provider, a synchronous handler stays synchronous', () => {
  assert.equal(tracedHandler(() => undefined, 'billing')(testDelivery({})), undefined);
});

test("the handler runs in a child of the sender's span, with its baggage", async (t) => {
  const spans = recordSpans(t);
  const seen: unknown[] = [];
  const handler = tracedHandler(async () => {
    await null;
    seen.push(trace.getActiveSpan()?.spanContext().spanId, customerIn(context.active()));
  }, 'billing');
  const properties = { traceparent: traceparentOf(SENDER), baggage: 'customer=c-7' };
  await handler(
    testDelivery({ id: 'm-1', topic: 'orders', group: 'orders-a', queue: 3, attempt: 2, properties }),
  );
  const [span = assert.fail('no span')] = spans;
  assert.deepEqual(seen, [span.spanId, 'c-7']);
  assert.deepEqual(
    [span.name, span.kind, span.parentId, span.links?.[0]?.context.spanId, span.status, span.ends],
    ['process orders', SpanKind.CONSUMER, SENDER, SENDER, null, 1],
  );
  assert.deepEqual(span.attributes, {
    'messaging.system': 'pollux',
    'messaging.system.name': 'pollux',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'orders',
    'messaging.destination.partition.id': 'orders-a/3',
    'messaging.consumer.group.name': 'billing',
    'messaging.message.id': 'm-1',
    'messaging.pollux.attempt': 2,
  });
});

test('a message without a context begins a new trace, whatever span is active', async (t) => {
  const spans = recordSpans(t);
  const handler = tracedHandler(() => undefined, 'billing');
  await context.with(contextWith(SENDER, 'c-7'), () => handler(testDelivery({})));
  assert.deepEqual(
    spans.map(({ parentId }) => parentId),
    [undefined],
  );
});

test('whatever the handler throws fails the span, and reaches the consumer unchanged', async (t) => {
  const spans = recordSpans(t);
  for (const thrown of [new RangeError('no price'), Object.create(null)]) {
    const handler = tracedHandler(() => Promise.reject(thrown), 'billing');
    await assert.rejects(Promise.resolve(handler(testDelivery({}))), (error) => error === thrown);
  }
  assert.deepEqual(
    spans.map(({ attributes, status, ends }) => [attributes['error.type'], status?.code, ends]),
    [
      ['RangeError', SpanStatusCode.ERROR, 1],
      ['_OTHER', SpanStatusCode.ERROR, 1],
    ],
  );
});

test('the span of a handler that hangs ends when its signal is aborted, and only then', async (t) => {
  const spans = recordSpans(t);
  const limit = new AbortController();
  let release = (): void => undefined;
  const hanging = new Promise<void>((resolve) => {
    release = resolve;
  });
  const handled = tracedHandler(() => hanging, 'billing')(testDelivery({ signal: limit.signal }));
  assert.equal(spans[0]?.ends, 0);
  limit.abort(Object.assign(new Error('too slow'), { code: 'timedOut' }));
  assert.deepEqual([spans[0]?.attributes['error.type'], spans[0]?.ends], ['timedOut', 1]);
  release();
  await handled;
  assert.equal(spans[0]?.ends, 1);
});

test('a batch runs in one span, which links to the senders of its first messages', async (t) => {
  const spans = recordSpans(t);
  let activeId: string | undefined;
  const handler = tracedBatchHandler(() => {
    activeId = trace.getActiveSpan()?.spanContext().spanId;
  }, 'billing');
  const traced = testDelivery({ topic: 'orders', properties: { traceparent: traceparentOf(SENDER) } });
  await handler([testDelivery({ topic: 'orders' }), ...Array.from({ length: 200 }, () => traced)]);
  const [span = assert.fail('no span'), ...others] = spans;
  assert.deepEqual(
    [span.name, span.spanId, span.parentId, span.ends, others],
    ['process orders', activeId, undefined, 1, []],
  );
  assert.equal(span.attributes['messaging.batch.message_count'], 201);
  assert.deepEqual(
    span.links?.map((link) => link.context.spanId),
    new Array(128).fill(SENDER),
  );
});
