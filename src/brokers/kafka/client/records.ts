/** A record as a message: its headers are the properties, and the last one is the id. Other clients read and write such records too. */

import { isUtf8 } from 'node:buffer';
import { KAFKA_DEAD_LETTER_SUFFIX, KAFKA_RESENT_SUFFIX } from '../../../core/primitives/broker-kinds.ts';

export const SDK_CLIENT_ID = 'pollux-sdk';
/** The last header of a record that the SDK has written. */
export const ID_HEADER = 'pollux-id';
/** Marks the empty record with which a node finds out whether a partition still takes writes. Those of 0.3.0 may be stored. */
export const PROBE_HEADER = 'pollux-probe';

/** A topic name has at most 249 characters, which two names of a tier can exceed. So a group has one such topic. */
export const deadLetterTopic = (consumerGroup: string): string => consumerGroup + KAFKA_DEAD_LETTER_SUFFIX;

export const resentTopic = (consumerGroup: string): string => consumerGroup + KAFKA_RESENT_SUFFIX;

/** The Kafka group that reads a consumer group's resent messages of one topic. No name in a tier can have a tilde. */
export const resentGroup = (consumerGroup: string, topic: string): string =>
  `${resentTopic(consumerGroup)}~${topic}`;

export const isResentGroup = (name: string): boolean => name.includes(`${KAFKA_RESENT_SUFFIX}~`);

/** The id of a record that another producer has written. */
export const positionalId = (topic: string, partition: number, offset: number): string =>
  `${topic}-${partition}-${offset}`;

/** A record of Kafka, byte for byte. */
export type KafkaRecord = {
  readonly key: Buffer | null;
  /** Null for a tombstone, which deletes its key from a compacted topic. */
  readonly value: Buffer | null;
  /** In the order in which they were written. A name may occur several times. */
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
}): KafkaRecord {
  const { id, key, body, properties } = message;
  // The id comes last, so that a property with its header's name stays a property.
  const headers = [...textHeaders(properties), ...textHeaders({ [ID_HEADER]: id })];
  return { key: key === null ? null : Buffer.from(key), value: body, headers };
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

/** `id` is null for a record of another producer. */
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
