/**
 * Registers a small tracer provider, context manager and propagator through the real API, until the test ends. They read and
 * write contexts only with that API, so a test fails if the SDK's keys differ from the API's.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import type { TestContext } from 'node:test';
import {
  type Attributes,
  type Context,
  type ContextManager,
  context,
  propagation,
  ROOT_CONTEXT,
  type SpanOptions,
  type SpanStatus,
  type TextMapPropagator,
  type Tracer,
  trace,
} from '@opentelemetry/api';

export type Recorded = Pick<SpanOptions, 'kind' | 'links'> & {
  readonly name: string;
  readonly spanId: string;
  readonly parentId: string | undefined;
  readonly attributes: Attributes;
  status: SpanStatus | null;
  ends: number;
};

export const TRACE_ID = '0af7651916cd43dd8448eb211c80319c';
export const traceparentOf = (spanId: string): string => `00-${TRACE_ID}-${spanId}-01`;
const spanContextOf = (spanId: string) => ({ traceId: TRACE_ID, spanId, traceFlags: 1 });

export const contextWith = (spanId: string, customer: string): Context =>
  propagation.setBaggage(
    trace.setSpanContext(ROOT_CONTEXT, spanContextOf(spanId)),
    propagation.createBaggage({ customer: { value: customer } }),
  );

export const customerIn = (active: Context): string | undefined =>
  propagation.getBaggage(active)?.getEntry('customer')?.value;

const PROPAGATOR: TextMapPropagator = {
  fields: () => ['traceparent', 'baggage'],
  inject(active, carrier, setter) {
    const spanId = trace.getSpanContext(active)?.spanId;
    if (spanId !== undefined) setter.set(carrier, 'traceparent', traceparentOf(spanId));
    if (customerIn(active) !== undefined) setter.set(carrier, 'baggage', `customer=${customerIn(active)}`);
  },
  extract(base, carrier, getter) {
    const [, , spanId] = String(getter.get(carrier, 'traceparent')).split('-');
    const [, customer] = String(getter.get(carrier, 'baggage')).split('=');
    const traced = spanId === undefined ? base : trace.setSpanContext(base, spanContextOf(spanId));
    return customer === undefined
      ? traced
      : propagation.setBaggage(traced, propagation.createBaggage({ customer: { value: customer } }));
  },
};

function contextManager(): ContextManager {
  const storage = new AsyncLocalStorage<Context>();
  const manager: ContextManager = {
    active: () => storage.getStore() ?? ROOT_CONTEXT,
    with: (active, work, self, ...values) => storage.run(active, () => work.apply(self as never, values)),
    bind: (_active, target) => target,
    enable: () => manager,
    disable: () => {
      storage.disable();
      return manager;
    },
  };
  return manager;
}

export function recordSpans(t: TestContext): readonly Recorded[] {
  const spans: Recorded[] = [];
  const startSpan: Tracer['startSpan'] = (name, options = {}, parent = ROOT_CONTEXT) => {
    const recorded: Recorded = {
      ...options,
      name,
      spanId: String(spans.length + 1).padStart(16, '0'),
      parentId: trace.getSpanContext(parent)?.spanId,
      attributes: { ...options.attributes },
      status: null,
      ends: 0,
    };
    spans.push(recorded);
    return Object.assign(trace.wrapSpanContext(spanContextOf(recorded.spanId)), {
      setAttribute: (key: string, value: string) => Object.assign(recorded.attributes, { [key]: value }),
      setStatus: (status: SpanStatus) => Object.assign(recorded, { status }),
      end: () => {
        recorded.ends += 1;
      },
    });
  };
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan }) as Tracer });
  context.setGlobalContextManager(contextManager());
  propagation.setGlobalPropagator(PROPAGATOR);
  t.after(() => {
    for (const api of [trace, context, propagation]) api.disable();
  });
  return spans;
}
