/**
 * Converts between Kafka records and pollux's messages. A record's headers are the message's properties, and its last
 * header is the message id. Other Kafka clients can read and write such records too.
 */

import { isUtf8 } from 'node:buffer';
import { KAFKA_DEAD_LETTER_SUFFIX, KAFKA_RESENT_SUFFIX } from '../../../../core/primitives/broker-kinds.ts';

export const SDK_CLIENT_ID = 'pollux-sdk';
/** The header with the message id. The SDK writes it as the last header of each record. */
export const ID_HEADER = 'pollux-id';
/**
 * The header of the empty probe record with which a node tests whether a partition still takes writes. A topic may
 * contain probe records that pollux 0.3.0 wrote.
 */
export const PROBE_HEADER = 'pollux-probe';

/**
 * A consumer group has one dead-letter topic for all the topics that it reads. A name made of both the group's and the
 * topic's name could exceed Kafka's limit of 249 characters.
 */
export const deadLetterTopic = (consumerGroup: string): string => consumerGroup + KAFKA_DEAD_LETTER_SUFFIX;

export const resentTopic = (consumerGroup: string): string => consumerGroup + KAFKA_RESENT_SUFFIX;

/**
 * The Kafka group that reads a consumer group's resent messages of one topic. The tilde prevents a clash with a
 * declared group, whose name cannot contain one.
 */
export const resentGroup = (consumerGroup: string, topic: string): string =>
  `${resentTopic(consumerGroup)}~${topic}`;

export const isResentGroup = (name: string): boolean => name.includes(`${KAFKA_RESENT_SUFFIX}~`);

/** The message id of a record without an id header, which a producer other than the SDK has written. */
export const positionalId = (topic: string, partition: number, offset: number): string =>
  `${topic}-${partition}-${offset}`;

/** A record of Kafka, byte for byte. */
export type KafkaRecord = {
  readonly key: Buffer | null;
  /** Null for a tombstone, which deletes its key from a compacted topic. */
  readonly value: Buffer | null;
  /** The headers in the order in which they were written. A name may occur several times. */
  readonly headers: readonly (readonly [name: string, value: Buffer | null])[];
};

export type StoredRecord = KafkaRecord & { readonly offset: number; readonly wallMs: number };

export const textHeaders = (texts: Readonly<Record<string, string>>): KafkaRecord['headers'] =>
  Object.entries(texts).map(([name, text]) => [name, Buffer.from(text)]);

export function recordOf(message: {
  readonly id: string;
  readonly key: string | null;
  readonly body: Buffer;
  readonly properties: Readonly<Record<string, string>>;
  /** Replaces the key, the body and the properties. */
  readonly record?: KafkaRecord;
}): KafkaRecord {
  const { id, key, body, properties } = message;
  const record = message.record ?? {
    key: key === null ? null : Buffer.from(key),
    value: body,
    headers: textHeaders(properties),
  };
  // The id is the last header, so that a user's property named `pollux-id` is not mistaken for it.
  return { ...record, headers: [...record.headers, ...textHeaders({ [ID_HEADER]: id })] };
}

/** The size of a record without its framing. */
export const bytesOf = ({ key, value, headers }: KafkaRecord): number =>
  headers.reduce(
    (total, [name, bytes]) => total + Buffer.byteLength(name) + (bytes?.length ?? 0),
    (key?.length ?? 0) + (value?.length ?? 0),
  );

/** Bytes that are not UTF-8 are shown with `\xNN` escapes, because decoding would make different keys equal. */
const textOf = (bytes: Buffer | null): string =>
  bytes === null || isUtf8(bytes)
    ? (bytes?.toString() ?? '')
    : bytes
        .toString('latin1')
        .replace(/[^ -[\]-~]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);

/**
 * Splits a record into the fields of a message. `id` is null if the record has no id header, as from a producer other
 * than the SDK.
 */
export function partsOf({ key, value, headers }: KafkaRecord) {
  const entries = headers.map(([name, bytes]) => [name, textOf(bytes)] as const);
  const id = entries.at(-1)?.[0] === ID_HEADER ? (entries.pop()?.[1] ?? null) : null;
  return {
    id,
    key: key === null ? null : textOf(key),
    properties: Object.fromEntries(entries),
    body: value ?? Buffer.alloc(0),
  };
}
