/** Starts and ends spans as OpenTelemetry's semantic conventions for messaging describe them. */
import type { Attributes, Context, Link, Span, SpanKind, SpanStatusCode } from '@opentelemetry/api';
import type { OpenTelemetry } from './open-telemetry.ts';

/** A topic can move between kinds of broker while the application runs, so the system is always pollux. */
const SYSTEM = 'pollux';

/** The values of the API's enumerations, which the SDK does not import. */
const PRODUCER: SpanKind.PRODUCER = 3;
const CONSUMER: SpanKind.CONSUMER = 4;
const ERROR: SpanStatusCode.ERROR = 2;

const KIND_OF = { send: PRODUCER, process: CONSUMER } as const;

type Operation = {
  readonly type: keyof typeof KIND_OF;
  readonly topic: string;
  readonly parent: Context;
  readonly attributes: Attributes;
  readonly links: Link[];
};

export function startSpan(
  telemetry: OpenTelemetry,
  { type, topic, parent, attributes, links }: Operation,
): Span {
  const common = {
    // The conventions have renamed this attribute, and backends know one name or the other.
    'messaging.system': SYSTEM,
    'messaging.system.name': SYSTEM,
    'messaging.operation.name': type,
    'messaging.operation.type': type,
    'messaging.destination.name': topic,
  };
  const options = { kind: KIND_OF[type], attributes: { ...common, ...attributes }, links };
  return telemetry.trace.getTracer(SYSTEM).startSpan(`${type} ${topic}`, options, parent);
}

/** `type` has few values, such as the code of a refusal, because backends group spans by it. */
export type SpanFailure = { readonly type: string; readonly message: string };

export function endSpan(span: Span, failure: SpanFailure | null): void {
  if (failure !== null) {
    span.setAttribute('error.type', failure.type);
    span.setStatus({ code: ERROR, message: failure.message });
  }
  span.end();
}
