/**
 * Finds the application's OpenTelemetry without loading a package. Every copy of `@opentelemetry/api` 1.x keeps the registered
 * tracer provider, context manager and propagator under one global symbol, so that several copies can share a process. That
 * symbol also works where an import would not: in a bundle, and under a package manager that hides undeclared packages.
 */
import type { Context, ContextManager, Span, TextMapPropagator, TracerProvider } from '@opentelemetry/api';

export type OpenTelemetry = {
  readonly trace: TracerProvider;
  readonly context?: ContextManager;
  readonly propagation?: TextMapPropagator;
};

const REGISTRY = Symbol.for('opentelemetry.js.api.1');
const SPAN_KEY = Symbol.for('OpenTelemetry Context Key SPAN');
const SUPPRESSION_KEY = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING');

const globals = globalThis as { readonly [REGISTRY]?: Partial<OpenTelemetry> };

const hasProvider = (registry: Partial<OpenTelemetry> | undefined): registry is OpenTelemetry =>
  registry?.trace !== undefined;

/** Null until the application has registered a tracer provider, which it may do after it has made its clients. */
export function openTelemetry(): OpenTelemetry | null {
  const registry = globals[REGISTRY];
  return hasProvider(registry) ? registry : null;
}

function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  return {
    getValue: (key) => values.get(key),
    setValue: (key, value) => contextOf(new Map(values).set(key, value)),
    deleteValue: (key) => contextOf(new Map([...values].filter(([other]) => other !== key))),
  };
}

export const EMPTY_CONTEXT = contextOf(new Map());

/** In this context, the instrumentations of HTTP, Redis and gRPC record nothing and add no headers. */
const BACKGROUND = EMPTY_CONTEXT.setValue(SUPPRESSION_KEY, true);

export const withSpan = (context: Context, span: Span): Context => context.setValue(SPAN_KEY, span);

export const spanIn = (context: Context): Span | undefined => context.getValue(SPAN_KEY) as Span | undefined;

export function runIn<Value>(telemetry: OpenTelemetry | null, context: Context, work: () => Value): Value {
  return telemetry?.context === undefined ? work() : telemetry.context.with(context, work);
}

/**
 * Runs the SDK's own work, with the timers and sockets that it starts, outside of every trace. Connections and sessions
 * outlive the call that opens them, and would otherwise add spans to that call's trace for ever.
 */
export const untraced = <Value>(work: () => Value): Value => runIn(openTelemetry(), BACKGROUND, work);

/** Calls back into the application from the SDK's own work, so that what the application does there is traced again. */
export function asApplication<Value>(work: () => Value): Value {
  const telemetry = openTelemetry();
  return telemetry?.context?.active() === BACKGROUND ? runIn(telemetry, EMPTY_CONTEXT, work) : work();
}
