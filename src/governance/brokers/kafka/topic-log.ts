/** Reads the offsets and records of one topic, without joining a consumer group. */

import { BatchTooLargeError, type FetchedRecords } from './client/batches.ts';
import { type KafkaClient, orThrow, type Partition } from './client/kafka-client.ts';
import { fetchRecords, listOffsets, type OffsetTime } from './client/partitions.ts';

export type TopicLog = {
  /** For each partition, the offset of the first record with this timestamp or a later one, or else the partition's end. */
  offsetsAt(time: OffsetTime): Promise<number[]>;
  /** Fetches records from offset `from`. The first batch is returned even if it exceeds `maxBytes`. */
  read(partition: number, from: number, maxBytes: number): Promise<FetchedRecords>;
};

export function logOf(client: KafkaClient, partitions: readonly Partition[]): TopicLog {
  const list = async (time: OffsetTime): Promise<number[]> =>
    (await listOffsets(client, partitions, time)).map(orThrow);
  return {
    async offsetsAt(time) {
      if (typeof time === 'string') return list(time);
      // Read the end offsets first, so that a record which is written between the two requests is not skipped.
      const ends = await list('now');
      return (await list(time)).map((offset, at) => (offset < 0 ? (ends[at] ?? 0) : offset));
    },
    read: async (partition, from, maxBytes) =>
      orThrow((await fetchRecords(client, [{ ...orThrow(partitions[partition]), from }], { maxBytes }))[0]),
  };
}

export const openLog = async (client: KafkaClient, topic: string): Promise<TopicLog> =>
  logOf(client, await client.partitionsOf(topic));

/** Like `log.read`, but it passes over a batch that is too large to read. `skipped` then says so. */
export const readOrSkip = (
  log: Pick<TopicLog, 'read'>,
  ...wanted: Parameters<TopicLog['read']>
): Promise<FetchedRecords & { readonly skipped?: string }> =>
  log.read(...wanted).catch((error: unknown) => {
    if (!(error instanceof BatchTooLargeError)) throw error;
    return { records: [], next: error.next, wallMs: error.wallMs, skipped: error.message };
  });
