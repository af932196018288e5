/**
 * A message as the fields of one Stream entry: `id`, `born` (milliseconds since 1970-01-01 UTC), `body`, and `key` and
 * `properties` (a JSON object of strings) where there are any. A delayed one has `delay`, in milliseconds.
 * The write adds `from` (`core/streams/origin.ts`). Fields that are not known are ignored.
 */

import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { ONLY_FOR_FIELD } from '../core/streams/keys.ts';
import type { KafkaRecord } from '../governance/brokers/kafka/client/records.ts';
import { entryFields } from '../governance/brokers/streams/client/write-command.ts';
import { SDK_LIMITS } from './limits.ts';

export type Properties = Readonly<Record<string, string>>;

/** What `Producer.send` takes. */
export type OutgoingMessage<Body = string | Uint8Array> = {
  /** A text or bytes; on a topic with a schema, a value that the schema takes. */
  readonly body: Body;
  /**
   * Messages of one key go to the same queue while the queues stay the same. An ordered topic keeps their order even
   * when its queues change.
   */
  readonly key?: string;
  /** The kind of message, such as `paid`. Consumers can subscribe by it. */
  readonly tag?: string;
  /** Short texts beside the body, such as a trace id; at most 64. */
  readonly properties?: Readonly<Record<string, string>>;
  /** The message id; by default a new UUIDv7. Every retry carries the same id, so that consumers can deduplicate. */
  readonly id?: string;
  /**
   * How long the broker holds the message back before it joins its queue, by the server's clock; at most 366 days. With
   * 0 or less there is no delay.
   */
  readonly delayMs?: number;
  /**
   * Anything with `traceparent` and `tracestate`: the headers of a request, or the `trace` of a delivery. Without it, an
   * application with OpenTelemetry sends the context of the send's span.
   */
  readonly trace?: Readonly<Record<string, unknown>> | null;
};

/** A message as a consumer gets it. */
export type ReceivedMessage = {
  /** The message id, which is the same each time that the message is delivered. */
  readonly id: string;
  readonly key: string | null;
  readonly body: Buffer;
  readonly properties: Readonly<Record<string, string>>;
  /** When it was sent, by the producer's clock: milliseconds since 1970-01-01 UTC. */
  readonly bornWallMs: number;
  /** Set for a copy that `pollux message resend`, the resend of a dead letter, or a replay from an archive has made. */
  readonly isResent?: true;
  /** Only on Kafka: the record itself, whose key and headers need not be text, and whose value may be null. */
  readonly record?: KafkaRecord;
};

/** Marks a message that a replay has sent to a whole topic. Its value is the `bornWallMs` of the first send. */
export const REPLAYED_PROPERTY = 'pollux-replayed';

/** Gives a replayed message its first time and `isResent`, in place of the property that has carried them. */
export function withFirstSend(message: ReceivedMessage): ReceivedMessage {
  if (message.properties[REPLAYED_PROPERTY] === undefined) return message;
  const { [REPLAYED_PROPERTY]: firstWallMs = '', ...properties } = message.properties;
  if (!/^\d{1,15}$/.test(firstWallMs)) return message;
  const { record } = message;
  const headers = record?.headers.filter(([name]) => name !== REPLAYED_PROPERTY) ?? [];
  return {
    ...message,
    ...(record && { record: { ...record, headers } }),
    properties,
    bornWallMs: Number(firstWallMs),
    isResent: true,
  };
}

export type EncodedMessage = { readonly fields: readonly (string | Buffer)[]; readonly bytes: number };

/** Encodes a message as Stream fields. Refuses with invalidRequest (no id, too many properties) or bodyTooLarge. */
export function encodeMessage(
  id: string,
  message: Pick<OutgoingMessage, 'body'> & {
    readonly [Field in 'key' | 'properties' | 'delayMs']?: OutgoingMessage[Field] | undefined;
  },
  bornWallMs: number,
): Result<EncodedMessage> {
  const properties = Object.keys(message.properties ?? {}).length;
  if (id === '')
    return refused('invalidRequest', 'A message id must not be empty.', { field: 'id', expected: 'text' });
  if (properties > SDK_LIMITS.propertiesPerMessage) {
    const expected = `at most ${SDK_LIMITS.propertiesPerMessage} properties`;
    return refused('invalidRequest', `The message has ${properties} properties; it may have ${expected}.`, {
      field: 'properties',
      expected,
    });
  }
  // Bytes are copied, because the application may reuse them while the message is under way.
  const body = typeof message.body === 'string' ? message.body : Buffer.from(message.body);
  const fields = entryFields(id, bornWallMs, body, message);
  const bytes = fields.reduce(
    (sum, field) => sum + (typeof field === 'string' ? Buffer.byteLength(field) : field.length),
    0,
  );
  if (bytes > SDK_LIMITS.messageBytes) {
    const expected = `at most ${SDK_LIMITS.messageBytes} bytes with key and properties`;
    return refused('bodyTooLarge', `The message has ${bytes} bytes; it may have ${expected}.`, {
      field: 'body',
      expected,
    });
  }
  return accepted({ fields, bytes });
}

/** Decodes a Stream entry's fields. Returns null if the entry is no message of this SDK. */
export function decodeMessage(fields: readonly Buffer[]): ReceivedMessage | null {
  const values = new Map<string, Buffer>();
  for (let position = 0; position + 1 < fields.length; position += 2) {
    const value = fields[position + 1];
    if (value !== undefined) values.set(String(fields[position]), value);
  }
  const id = values.get('id');
  const body = values.get('body');
  const bornWallMs = Number(values.get('born') ?? Number.NaN);
  const properties = decodeProperties(values.get('properties'));
  if (id === undefined || body === undefined || !Number.isFinite(bornWallMs) || properties === null)
    return null;
  const message = {
    id: id.toString(),
    key: values.get('key')?.toString() ?? null,
    body,
    properties,
    bornWallMs,
  };
  return values.has(ONLY_FOR_FIELD) ? { ...message, isResent: true } : message;
}

export function decodeProperties(text: Buffer | undefined): Readonly<Record<string, string>> | null {
  if (text === undefined) return {};
  let value: unknown;
  try {
    value = JSON.parse(text.toString());
  } catch {
    return null;
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return null;
  const entries = Object.entries(value).filter(
    (entry): entry is [string, string] => typeof entry[1] === 'string',
  );
  return Object.fromEntries(entries);
}

/** W3C trace context. It travels in the properties of the same names. */
export type TraceContext = { readonly traceparent: string; readonly tracestate?: string };

/** Version, trace id, parent id, flags. No id is all zeros, and only later versions may have more parts. */
const TRACEPARENT = /^(?!ff|00.{54})[\da-f]{2}-(?!0{32})[\da-f]{32}-(?!0{16})[\da-f]{16}-[\da-f]{2}(?:-.*)?$/;

/**
 * Extracts the W3C trace context. Returns null without a valid `traceparent`: the standard says to ignore a malformed
 * one, with its `tracestate`.
 */
export function traceOf({ traceparent, tracestate }: Readonly<Record<string, unknown>>): TraceContext | null {
  if (typeof traceparent !== 'string' || !TRACEPARENT.test(traceparent)) return null;
  return typeof tracestate === 'string' && tracestate !== '' ? { traceparent, tracestate } : { traceparent };
}
