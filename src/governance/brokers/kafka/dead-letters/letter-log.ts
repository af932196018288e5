/**
 * Reads a consumer group's dead-letter topic, which holds the dead letters of all topics that the group reads. A dead
 * letter's id is `CLUSTER:TIME-OFFSET`.
 */

import { countFrom, nextOutside, type OffsetSet } from '../../../../core/primitives/offset-sets.ts';
import { type Result, refused } from '../../../../core/primitives/refusal.ts';
import { settledOnKafka } from '../../../../core/state/tier/external-clusters.ts';
import { EXTERNAL_LIMITS } from '../../port.ts';
import type { AtPlace } from '../access.ts';
import { orThrow } from '../client/kafka-client.ts';
import { decodeLetter, type Letter } from '../client/letters.ts';
import { deadLetterTopic, type StoredRecord } from '../client/records.ts';
import { logOf } from '../topic-log.ts';

export type StoredLetter = Letter & {
  readonly id: string;
  readonly deadWallMs: number;
  readonly isSettled: boolean;
};

export const offsetOf = (id: string): number => Number(id.slice(id.lastIndexOf('-') + 1));

export const countUnsettled = (settled: OffsetSet, oldest: number, end: number): number =>
  end - oldest - (countFrom(settled, oldest) - countFrom(settled, end));

export const refuseUndeclared = (consumerGroup: string, topic: string): Result<never> =>
  refused('unknownConsumerGroup', `Consumer group ${consumerGroup} is not declared with topic ${topic}.`);

export async function openLetterLog({ client, external, place }: AtPlace, consumerGroup: string) {
  const partition = orThrow((await client.partitionsOf(deadLetterTopic(consumerGroup)))[0]);
  const log = logOf(client, [partition]);
  const [oldest = 0] = await log.offsetsAt('earliest');
  const [end = 0] = await log.offsetsAt('now');
  const { topicId } = partition;
  const settled = settledOnKafka(external, consumerGroup, topicId);
  const lettersOf = (record: StoredRecord): StoredLetter[] => {
    const letter = decodeLetter(record, place.topic);
    const { offset, wallMs: deadWallMs } = record;
    const id = `${place.group}:${deadWallMs}-${offset}`;
    return letter === null
      ? []
      : [{ ...letter, id, deadWallMs, isSettled: nextOutside(settled, offset) !== offset }];
  };
  const read = async (from: number) => {
    if (!(from >= oldest && from < end)) return { letters: [], next: end };
    const { records, next } = await log.read(0, from, EXTERNAL_LIMITS.kafkaFetchBytes);
    return { letters: records.flatMap(lettersOf), next };
  };
  let lastRead: readonly StoredLetter[] = [];
  return {
    topicId,
    oldest,
    end,
    settled,
    offsetsAt: log.offsetsAt,
    /** Makes one fetch from the given offset, and leaves out the dead letters of other topics. */
    read,
    /**
     * Finds a dead letter that is neither resent nor dropped. The last fetch is cached, so looking letters up in the
     * order of their offsets saves fetches.
     */
    async find(id: string): Promise<StoredLetter | undefined> {
      if (!lastRead.some((letter) => letter.id === id)) lastRead = (await read(offsetOf(id))).letters;
      return lastRead.find((letter) => letter.id === id && !letter.isSettled);
    },
  };
}
export type LetterLog = Awaited<ReturnType<typeof openLetterLog>>;
