/**
 * A service under OpenTelemetry's own Node SDK. It calls its own HTTP endpoint, which sends a message, and its handler gets that
 * message. It then prints every span that was recorded, as JSON.
 */
const { NodeSDK } = require('@opentelemetry/sdk-node');
const { HttpInstrumentation } = require('@opentelemetry/instrumentation-http');
const { IORedisInstrumentation } = require('@opentelemetry/instrumentation-ioredis');
const { UndiciInstrumentation } = require('@opentelemetry/instrumentation-undici');

const spans = [];
const nothing = async () => undefined;
new NodeSDK({
  autoDetectResources: false,
  spanProcessors: [
    { onStart: (span) => spans.push(span), onEnd: nothing, forceFlush: nothing, shutdown: nothing },
  ],
  instrumentations: [
    new HttpInstrumentation(),
    new UndiciInstrumentation(),
    new IORedisInstrumentation({ requireParentSpan: false }),
  ],
}).start();

const { subscribe } = require('node:diagnostics_channel');
const { once } = require('node:events');
const { createServer } = require('node:http');
const { context, propagation, trace } = require('@opentelemetry/api');
const { Consumer, Producer } = require('pollux-client');

/** The service waits for this many requests of its idle clients, none of which may leave a span. */
const BACKGROUND_REQUESTS = 5;

const { topic, ...tier } = JSON.parse(process.env.SETTINGS);
const messageId = crypto.randomUUID();
const billed = Promise.withResolvers();
const clients = [];

function bill({ id }) {
  if (id !== messageId) return;
  trace.getTracer('shop').startSpan('bill').end();
  billed.resolve(propagation.getActiveBaggage()?.getEntry('customer')?.value);
}

/** The clients are made inside the request, so that all their timers and sockets begin in its trace. */
async function order(_request, response) {
  const producer = new Producer(tier);
  const consumer = new Consumer({ ...tier, topic, consumerGroup: topic, handler: bill });
  clients.push(producer, consumer);
  consumer.start();
  const outcome = await producer.send(topic, { id: messageId, body: 'hello' });
  response.end(JSON.stringify(outcome));
}

function backgroundRequests() {
  let count = 0;
  return new Promise((resolve) => {
    for (const channel of ['http.client.request.start', 'undici:request:create'])
      subscribe(channel, () => {
        count += 1;
        if (count === BACKGROUND_REQUESTS) resolve();
      });
  });
}

const summaryOf = (span) => ({
  name: span.name,
  kind: span.kind,
  traceId: span.spanContext().traceId,
  id: span.spanContext().spanId,
  parentId: span.parentSpanContext?.spanId ?? null,
  attributes: span.attributes,
  hasEnded: span.ended,
});

async function main() {
  const server = createServer(order).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const baggage = propagation.createBaggage({ customer: { value: 'c-7' } });
  const answer = await context.with(propagation.setBaggage(context.active(), baggage), () =>
    fetch(`http://127.0.0.1:${server.address().port}/orders`, { method: 'POST' }),
  );
  const outcome = await answer.json();
  if (outcome.kind !== 'acknowledged') throw new Error(JSON.stringify(outcome));
  const customer = await billed.promise;
  await backgroundRequests();
  await Promise.all(clients.map((client) => client.close()));
  server.close();
  console.log(JSON.stringify({ messageId, customer, spans: spans.map(summaryOf) }));
}

void main();
