/** Runs each call of a handler in a span of its own, as a child of the span that has sent the message. */
import type { Context, Span, TextMapGetter } from '@opentelemetry/api';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { Delivery, Handler } from '../consuming/delivery.ts';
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

async function handleInSpan(
  telemetry: OpenTelemetry,
  consumerGroup: string,
  handler: Handler,
  delivery: Delivery,
): Promise<void> {
  const { properties, signal } = delivery;
  const parent = telemetry.propagation?.extract(EMPTY_CONTEXT, properties, GETTER) ?? EMPTY_CONTEXT;
  const span = startHandlerSpan(telemetry, parent, consumerGroup, delivery);
  // A span is exported only when it ends, and a handler that has timed out may never return.
  const stopWatching = onAbort(signal, () => endSpan(span, failureOf(signal.reason)));
  try {
    await runIn(telemetry, withSpan(parent, span), () => handler(delivery));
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
    return telemetry === null ? handler(delivery) : handleInSpan(telemetry, consumerGroup, handler, delivery);
  };
