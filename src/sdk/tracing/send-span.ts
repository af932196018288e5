/** The span of one call of `send` or `sendBatch`. It covers all attempts, and its context travels with the messages. */
import type { Link, TextMapSetter } from '@opentelemetry/api';
import type { SendOutcome } from '../send-outcome.ts';
import { type Properties, traceOf } from '../stream-message.ts';
import { endSpan, type SpanFailure, startSpan } from './conventions.ts';
import { EMPTY_CONTEXT, type OpenTelemetry, withSpan } from './open-telemetry.ts';

/** OpenTelemetry's SDK keeps this many links of a span by default. */
const MOST_LINKS = 128;

const SETTER: TextMapSetter<Record<string, string>> = {
  set(properties, name, value) {
    properties[name] = value;
  },
};

/** A message that brings its own trace context keeps it, and the conventions then ask for a link to that context. */
function linksTo(messages: readonly unknown[]): Link[] {
  const links = new Map<string, Link>();
  for (const message of messages) {
    const { trace, properties } = Object(message);
    const own = traceOf(Object(trace)) ?? traceOf(Object(properties));
    if (own === null) continue;
    const [, traceId = '', spanId = '', flags = ''] = own.traceparent.split('-');
    const traceFlags = Number.parseInt(flags, 16);
    links.set(own.traceparent, { context: { traceId, spanId, traceFlags, isRemote: true } });
    if (links.size >= MOST_LINKS) break;
  }
  return [...links.values()];
}

function failureOf(outcomes: readonly SendOutcome[]): SpanFailure | null {
  for (const outcome of outcomes) {
    if (outcome.kind === 'refused') return { type: outcome.code, message: outcome.message };
    if (outcome.kind === 'unknown') return { type: 'unknown', message: outcome.detail };
  }
  return null;
}

/** `send` gets the properties that the application's propagator makes of the span's context and of the baggage. */
export async function inSendSpan(
  telemetry: OpenTelemetry,
  topic: string,
  { messages, isBatch }: { readonly messages: readonly unknown[]; readonly isBatch: boolean },
  send: (carried: Properties) => Promise<SendOutcome[]>,
): Promise<SendOutcome[]> {
  const parent = telemetry.context?.active() ?? EMPTY_CONTEXT;
  const span = startSpan(telemetry, {
    type: 'send',
    topic: String(topic),
    parent,
    attributes: isBatch ? { 'messaging.batch.message_count': messages.length } : {},
    links: linksTo(messages),
  });
  const carried: Record<string, string> = {};
  telemetry.propagation?.inject(withSpan(parent, span), carried, SETTER);
  const outcomes = await send(carried);
  const [first] = outcomes;
  if (!isBatch && first !== undefined) span.setAttribute('messaging.message.id', first.id);
  endSpan(span, failureOf(outcomes));
  return outcomes;
}
