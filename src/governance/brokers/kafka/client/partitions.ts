/**
 * Requests to the leaders of partitions. Each function returns a result or an error for every partition, so that one
 * failing partition does not stop the others.
 */
import type { CompressionAlgorithmValue, MessageRecord } from '@platformatic/kafka';
import { groupBy } from '../../../../core/primitives/lists.ts';
import { FetchDecoder, type FetchedRecords } from './batches.ts';
import { asError, type KafkaClient, KafkaError, orThrow, type Partition } from './kafka-client.ts';
import { fetchBatches, type KafkaLibrary } from './library.ts';
import type { KafkaRecord } from './records.ts';

/** The special timestamps with which a ListOffsets request asks for the start and the end of a partition. */
const ENDS = { earliest: -2, now: -1 } as const;
const NO_REPLICA = -1;
/** A producer id that no real producer has, because Kafka assigns the ids from 0 upwards. */
const UNUSED_PRODUCER_ID = 2n ** 63n - 1n;
/** The session id and session epoch with which a Fetch request uses no fetch session. */
const NO_SESSION = [0, -1] as const;

export type OffsetTime = number | keyof typeof ENDS;

/** Sends one request to each leader. `request` returns the function that finds a partition's part in the answer. */
export async function atLeaders<Of extends Partition, Value>(
  partitions: readonly Of[],
  request: (address: string, led: readonly Of[]) => Promise<(partition: Of) => Value>,
): Promise<(Value | Error)[]> {
  const answers = new Map(
    [...groupBy(partitions, ({ leader }) => leader)].map(([leader, led]) => [
      leader,
      leader === null ? null : request(leader, led),
    ]),
  );
  return Promise.all(
    partitions.map(
      (one) =>
        answers
          .get(one.leader)
          ?.then((partOf) => partOf(one))
          .catch(asError) ??
        new KafkaError(
          'LEADER_NOT_AVAILABLE',
          `Partition ${one.partition} of topic ${one.topic} has no leader.`,
        ),
    ),
  );
}

/** The offset of the first record with this timestamp or a later one, or -1 if there is none. */
export const listOffsets = (
  client: KafkaClient,
  partitions: readonly Partition[],
  time: OffsetTime,
): Promise<(number | Error)[]> =>
  atLeaders(partitions, async (address, led) => {
    const { listOffsetsV7, FetchIsolationLevels } = client.library;
    const timestamp = BigInt(typeof time === 'string' ? ENDS[time] : Math.floor(time));
    const asked = [...groupBy(led, ({ topic }) => topic)].map(([name, ofTopic]) => ({
      name,
      partitions: ofTopic.map(({ partition }) => ({
        partitionIndex: partition,
        currentLeaderEpoch: -1,
        timestamp,
      })),
    }));
    const { topics } = await client.ask(
      { address },
      listOffsetsV7,
      NO_REPLICA,
      FetchIsolationLevels.READ_UNCOMMITTED,
      asked,
    );
    const byTopic = new Map(topics.map((one) => [one.name, one.partitions]));
    return ({ topic, partition }) => {
      const part = orThrow(byTopic.get(topic)?.find(({ partitionIndex }) => partitionIndex === partition));
      client.check(part, 'Describe', `topic ${topic}`);
      return Number(part.offset);
    };
  });

/**
 * Fetches from partitions of one topic. At each leader, the first partition that has records returns at least one
 * batch, even if the batch exceeds the byte limits. `isBehind` says that the partition has further records to read.
 */
export const fetchRecords = (
  client: KafkaClient,
  wanted: readonly (Partition & { readonly from: number })[],
  {
    maxBytes,
    partitionMaxBytes = maxBytes,
    waitMs = 0,
  }: { readonly maxBytes: number; readonly partitionMaxBytes?: number; readonly waitMs?: number },
): Promise<((FetchedRecords & { readonly isBehind: boolean }) | Error)[]> =>
  atLeaders(wanted, async (address, led) => {
    const { library } = client;
    const { topic, topicId } = orThrow(led[0]);
    const partitions = led.map(({ partition, from, leaderEpoch }) => ({
      partition,
      fetchOffset: BigInt(from),
      currentLeaderEpoch: leaderEpoch,
      lastFetchedEpoch: -1,
      partitionMaxBytes,
    }));
    const target = waitMs === 0 ? { address } : ({ address, lane: 'fetch', waitMs } as const);
    const terms = [waitMs, 1, maxBytes, library.FetchIsolationLevels.READ_COMMITTED, ...NO_SESSION] as const;
    const answer = await client.ask(
      target,
      fetchBatches(library),
      ...terms,
      [{ topicId, partitions }],
      [],
      '',
    );
    client.check(answer, 'Read', `topic ${topic}`);
    const parts = new Map(
      answer.responses.flatMap((one) => one.partitions).map((one) => [one.partitionIndex, one]),
    );
    const decoder = new FetchDecoder(library);
    return ({ partition, from }) => {
      const part = parts.get(partition);
      // A client that is over its quota gets an empty answer.
      if (part === undefined) return { records: [], next: from, wallMs: null, isBehind: false };
      client.check(part, 'Read', `topic ${topic}`);
      const fetched = decoder.committedRecords(part, { topic, partition, from });
      return { ...fetched, isBehind: fetched.next < part.lastStableOffset };
    };
  });

/**
 * Produce options that make a batch invalid: a broker refuses a batch that has a producer id but no sequence number.
 */
const withoutSequence = ({ NumericMap }: KafkaLibrary, partitions: readonly Partition[]) => ({
  producerId: UNUSED_PRODUCER_ID,
  sequences: new NumericMap(partitions.map(({ topic, partition }) => [`${topic}:${partition}`, -1])),
});

/**
 * Writes to partitions of one topic with `acks=all`, and returns the offset of the first record written to each
 * partition. It never retries.
 */
export const produce = (
  client: KafkaClient,
  batches: readonly (Partition & { readonly records: readonly KafkaRecord[] })[],
  {
    timeout,
    compression = 'none',
    isUnstorable = false,
  }: {
    readonly timeout: number;
    readonly compression?: CompressionAlgorithmValue;
    /**
     * Makes the batches invalid, so that they are never stored. A probe uses this to see whether the broker refuses
     * them for another reason first, such as their size.
     */
    readonly isUnstorable?: boolean;
  },
): Promise<(number | Error)[]> =>
  atLeaders(batches, async (address, led) => {
    const { produceV9, ProduceAcks } = client.library;
    const messages = led.flatMap(({ topic, partition, records }) =>
      records.map(({ key, value, headers }) => {
        const encoded = new Map(headers.map(([name, bytes]) => [Buffer.from(name), bytes]));
        // The library encodes null correctly, although its types do not allow it.
        return { topic, partition, key, value, headers: encoded } as MessageRecord;
      }),
    );
    const answer = await client.ask({ address }, produceV9, ProduceAcks.ALL, timeout, messages, {
      compression,
      ...(isUnstorable && withoutSequence(client.library, led)),
    });
    // The library's type allows a boolean, which it returns only with `acks=0`.
    const parts =
      typeof answer === 'boolean' ? [] : answer.responses.flatMap((one) => one.partitionResponses);
    return ({ topic, partition }) => {
      const part = orThrow(parts.find(({ index }) => index === partition));
      client.check(part, 'Write', `topic ${topic}`);
      return Number(part.baseOffset);
    };
  });

/** The hash by which Java's partitioner chooses a key's partition. */
export const hashOfKey = ({ murmur2 }: KafkaLibrary, key: string | Buffer): number =>
  murmur2(key) & 0x7fff_ffff;
