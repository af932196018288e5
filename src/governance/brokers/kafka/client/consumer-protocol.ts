/**
 * The subscriptions and assignments that the members of a classic group exchange through its coordinator. They are written in
 * version 0, which every client reads. Later versions only append fields.
 */
import type { KafkaLibrary } from './library.ts';

/** A member's partitions by topic. */
export type Assignment = ReadonlyMap<string, readonly number[]>;

const VERSION = 0;
const USER_DATA_BYTES = 0;
/**
 * The two flags that tell the library to encode an array without a compact length and without tagged fields. The
 * consumer protocol uses neither.
 */
const PLAIN = [false, false] as const;

export const encodeSubscription = ({ Writer }: KafkaLibrary, topics: string[]): Buffer =>
  Writer.create()
    .appendInt16(VERSION)
    .appendArray(topics, (writer, topic) => writer.appendString(topic, false), ...PLAIN)
    .appendInt32(USER_DATA_BYTES).buffer;

export const decodeSubscription = ({ Reader, INT16_SIZE }: KafkaLibrary, bytes: Buffer | null): string[] =>
  bytes?.length
    ? Reader.from(bytes)
        .skip(INT16_SIZE)
        .readArray((reader) => reader.readString(false), ...PLAIN)
    : [];

export const encodeAssignment = ({ Writer }: KafkaLibrary, assignment: Assignment): Buffer =>
  Writer.create()
    .appendInt16(VERSION)
    .appendArray(
      [...assignment],
      (writer, [topic, partitions]) =>
        writer
          .appendString(topic, false)
          .appendArray([...partitions], (inner, one) => inner.appendInt32(one), ...PLAIN),
      ...PLAIN,
    )
    .appendInt32(USER_DATA_BYTES).buffer;

/** Decodes a member's assignment. During a rebalance Kafka gives an empty buffer, which means no partitions. */
export const decodeAssignment = ({ Reader, INT16_SIZE }: KafkaLibrary, bytes: Buffer): Assignment =>
  bytes.length === 0
    ? new Map()
    : Reader.from(bytes)
        .skip(INT16_SIZE)
        .readMap(
          (entry) => [entry.readString(false), entry.readArray((one) => one.readInt32(), ...PLAIN)],
          ...PLAIN,
        );

/**
 * Assigns partitions like Java's `RangeAssignor`: the subscribers of each topic, sorted by id, get consecutive
 * partitions. Members with the same topics thus get the same partition numbers in each topic. Applications that join
 * two topics rely on this.
 */
export function assignRanges(
  subscriptions: ReadonlyMap<string, readonly string[]>,
  partitionCounts: ReadonlyMap<string, number>,
): Map<string, Assignment> {
  const assignments = new Map(
    [...subscriptions.keys()].sort().map((member) => [member, new Map<string, number[]>()]),
  );
  for (const [topic, count] of partitionCounts) {
    const subscribers = [...assignments].filter(([member]) => subscriptions.get(member)?.includes(topic));
    const unassigned = [...Array(count).keys()];
    for (const [at, [, assignment]] of subscribers.entries())
      assignment.set(topic, unassigned.splice(0, Math.ceil(unassigned.length / (subscribers.length - at))));
  }
  return assignments;
}
