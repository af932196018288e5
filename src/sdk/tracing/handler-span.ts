/**
 * Runs each call of a handler in a span of its own. The span of a single message is a child of the span that has sent it.
 * A batch has many senders, so its span begins a trace, and links to them.
 */
import type { Context, Link, Span, TextMapGetter } from '@opentelemetry/api';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { BatchHandler, Delivery, Handler } from '../consuming/delivery.ts';
import { describeError } from '../sdk-event.ts';
import { onAbort } from '../signals.ts';
import type { Properties } from '../stream-message.ts';
import { endSpan, type SpanFailure, startSpan } from './conventions.ts';
import {
  EMPTY_CONTEXT,
  type OpenTelemetry,
  openTelemetry,
  runIn,
  spanIn,
  withSpan,
} from './open-telemetry.ts';

const GETTER: TextMapGetter<Properties> = {
  keys: (properties) => Object.keys(properties),
  get: (properties, name) => properties[name],
};

/** The conventions' value for an error without a type. */
const OTHER_ERROR = '_OTHER';

/** OpenTelemetry's SDK keeps this many links of a span by default. */
const MOST_LINKS = 128;

const senderContextOf = (telemetry: OpenTelemetry, { properties }: Delivery): Context =>
  telemetry.propagation?.extract(EMPTY_CONTEXT, properties, GETTER) ?? EMPTY_CONTEXT;

function failureOf(error: unknown): SpanFailure {
  if (!(error instanceof Error)) return { type: OTHER_ERROR, message: describeError(error) };
  const type = 'code' in error && typeof error.code === 'string' ? error.code : error.name;
  return { type, message: messageOf(error) };
}

function startHandlerSpan(
  telemetry: OpenTelemetry,
  parent: Context,
  consumerGroup: string,
  { topic, group, queue, id, attempt }: Delivery,
): Span {
  const sender = spanIn(parent);
  return startSpan(telemetry, {
    type: 'process',
    topic,
    parent,
    attributes: {
      'messaging.consumer.group.name': consumerGroup,
      'messaging.destination.partition.id': `${group}/${queue}`,
      'messaging.message.id': id,
      'messaging.pollux.attempt': attempt,
    },
    links: sender === undefined ? [] : [{ context: sender.spanContext() }],
  });
}

function linksToSenders(telemetry: OpenTelemetry, messages: readonly Delivery[]): Link[] {
  const links: Link[] = [];
  for (const message of messages) {
    const sender = spanIn(senderContextOf(telemetry, message));
    if (sender === undefined) continue;
    links.push({ context: sender.spanContext(), attributes: { 'messaging.message.id': message.id } });
    if (links.length === MOST_LINKS) break;
  }
  return links;
}

async function handleInSpan(
  telemetry: OpenTelemetry,
  { parent, span }: { readonly parent: Context; readonly span: Span },
  signal: AbortSignal,
  handle: () => void | Promise<void>,
): Promise<void> {
  // A span is exported only when it ends, and a handler that has timed out may never return.
  const stopWatching = onAbort(signal, () => endSpan(span, failureOf(signal.reason)));
  try {
    await runIn(telemetry, withSpan(parent, span), handle);
    if (!signal.aborted) endSpan(span, null);
  } catch (error) {
    if (!signal.aborted) {
      if (error instanceof Error) span.recordException(error);
      endSpan(span, failureOf(error));
    }
    throw error;
  } finally {
    stopWatching();
  }
}

export const tracedHandler =
  (handler: Handler, consumerGroup: string): Handler =>
  (delivery) => {
    const telemetry = openTelemetry();
    if (telemetry === null) return handler(delivery);
    const parent = senderContextOf(telemetry, delivery);
    const span = startHandlerSpan(telemetry, parent, consumerGroup, delivery);
    return handleInSpan(telemetry, { parent, span }, delivery.signal, () => handler(delivery));
  };

export const tracedBatchHandler =
  (handler: BatchHandler, consumerGroup: string): BatchHandler =>
  (messages) => {
    const telemetry = openTelemetry();
    const [first] = messages;
    if (telemetry === null || first === undefined) return handler(messages);
    const span = startSpan(telemetry, {
      type: 'process',
      topic: first.topic,
      parent: EMPTY_CONTEXT,
      attributes: {
        'messaging.consumer.group.name': consumerGroup,
        'messaging.batch.message_count': messages.length,
      },
      links: linksToSenders(telemetry, messages),
    });
    return handleInSpan(telemetry, { parent: EMPTY_CONTEXT, span }, first.signal, () => handler(messages));
  };
