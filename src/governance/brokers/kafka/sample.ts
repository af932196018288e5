/** Samples topics: the ends of their partitions, and the offsets, members and dead letters of all groups that read them. */

import pLimit from 'p-limit';
import { groupBy, sum } from '../../../core/primitives/lists.ts';
import { settledOnKafka } from '../../../core/state/tier/external-clusters.ts';
import { backlogOf } from '../../topics/offsets.ts';
import type { SampledTopic, StreamPosition } from '../../topics/samples.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { sampledName } from '../sampled-names.ts';
import type { Cluster } from './access.ts';
import { type KafkaClient, orThrow } from './client/kafka-client.ts';
import { causeOf } from './client/library.ts';
import { listOffsets } from './client/partitions.ts';
import { deadLetterTopic, SDK_CLIENT_ID } from './client/records.ts';
import { countUnsettled } from './dead-letters/letter-log.ts';
import type { FirstMessage, FirstMessages } from './first-messages.ts';
import { type Group, surveyGroups, topicsOf } from './groups.ts';
import { logOf } from './topic-log.ts';

/** `readers` are the topic's declared consumer groups. */
type Wanted = { readonly topic: string; readonly readers: readonly string[] };
type Extent = { readonly queue: number; readonly oldest: number; readonly written: number };
type FindFirst = (extent: Extent, from: number) => Promise<FirstMessage>;

/**
 * Reads the offsets and groups of all topics with a few requests to each broker. A failure is thrown later, by the
 * returned function that needs the missing data, so it affects only that topic.
 */
async function readFigures(client: KafkaClient, wanted: readonly Wanted[]) {
  const declared = wanted.flatMap(({ readers }) => readers);
  const metadata = await client.metadata([
    ...wanted.map(({ topic }) => topic),
    ...declared.map(deadLetterTopic),
  ]);
  const all = [...metadata.topics.values()].flatMap((one) => (one instanceof Error ? [] : one));
  const list = async (time: 'earliest' | 'now') =>
    new Map((await listOffsets(client, all, time)).map((offset, at) => [all[at], offset]));
  // Read the start offsets, then the committed offsets, then the end offsets. All three only grow, so in this order
  // concurrent traffic cannot make a committed offset seem out of range.
  const oldests = await list('earliest');
  const { groups } = await surveyGroups(client, metadata, declared);
  const ends = await list('now');
  const subscriptions = [...groups.values()].flatMap((group) =>
    group instanceof Error ? [] : topicsOf(group).map((topic) => ({ topic, name: group.name })),
  );
  const byTopic = groupBy(subscriptions, ({ topic }) => topic);
  const partitionsOf = (topic: string) => orThrow(metadata.topics.get(topic));
  return {
    groupCount: groups.size,
    partitionsOf,
    extentsOf: (topic: string): Extent[] =>
      partitionsOf(topic).map((one) => ({
        queue: one.partition,
        oldest: orThrow(oldests.get(one)),
        written: orThrow(ends.get(one)),
      })),
    groupsOf: ({ topic, readers }: Wanted): Group[] =>
      [...new Set([...readers, ...(byTopic.get(topic) ?? []).map(({ name }) => name)])].map((name) =>
        orThrow(groups.get(name)),
      ),
  };
}

/**
 * Returns the members that do not use the SDK. The tier knows the SDK's members, with their IDCs, from their sessions.
 */
const plainMembersOf = ({ members }: Group) => members.filter(({ clientId }) => clientId !== SDK_CLIENT_ID);

/**
 * Returns the group's backlog in each partition. `findFirst` is null on a node that reads no messages. `ages` is the
 * number of queues whose oldest unread message is fetched to find its age.
 */
async function positionsOf(
  group: Group,
  { topic, readers }: Wanted,
  extents: readonly Extent[],
  findFirst: FindFirst | null,
  ages: number,
): Promise<StreamPosition[]> {
  // A group that is not declared and has no member counts as abandoned. It is no fault if retention removes messages
  // that such a group has not read.
  const isAbandoned = group.members.length === 0 && !readers.includes(group.name);
  const plain = plainMembersOf(group);
  const positions: StreamPosition[] = [];
  let agesLeft = ages;
  for (const extent of extents) {
    const { queue, oldest, written } = extent;
    const offset = group.committed.get(topic)?.get(queue) ?? null;
    const lag = Math.min(backlogOf(extent, offset), isAbandoned ? written - oldest : written);
    const next = Math.max(oldest, written - lag);
    // A lag of 1 is always checked, because it may be only a transaction marker: many consumers commit the offset right
    // after their last message, which is before the marker.
    const first = findFirst !== null && (agesLeft > 0 || lag === 1) ? await findFirst(extent, next) : null;
    const backlog = first !== null && offset === next ? written - first.offset : lag;
    if (backlog > 0) agesLeft -= 1;
    const holders = plain.flatMap(({ name, held }) => (held.get(topic)?.includes(queue) ? name : []));
    positions.push({
      consumerGroup: sampledName(group.name),
      backlog,
      renewals: 0,
      oldestAgeMs: first?.wallMs ? Math.max(0, Date.now() - first.wallMs) : null,
      ...(!isAbandoned && { offset }),
      readers: holders.length > 0 ? holders : null,
    });
  }
  return positions;
}

const storedIn = (extents: readonly Extent[]): number =>
  sum(extents.map(({ oldest, written }) => written - oldest));

/**
 * Samples these topics. A topic that cannot be read is listed in `failed`, and the others are still sampled. If
 * `firstMessages` is null, no message is read.
 */
export async function sampleTopics(
  { client, external }: Pick<Cluster, 'client' | 'external'>,
  topics: readonly Wanted[],
  firstMessages: FirstMessages | null,
) {
  const { groupCount, partitionsOf, extentsOf, groupsOf } = await readFigures(client, topics);
  const deadLettersOf = (group: string): number => {
    const { topicId } = orThrow(partitionsOf(deadLetterTopic(group))[0]);
    const { oldest, written } = orThrow(extentsOf(deadLetterTopic(group))[0]);
    return countUnsettled(settledOnKafka(external, group, topicId), oldest, written);
  };
  const sample = async (wanted: Wanted): Promise<SampledTopic> => {
    const { topic, readers } = wanted;
    const partitions = partitionsOf(topic);
    const extents = extentsOf(topic);
    const groups = groupsOf(wanted);
    const log = logOf(client, partitions);
    const findFirst: FindFirst | null =
      firstMessages &&
      (({ queue, written }, from) =>
        firstMessages.find(log, orThrow(partitions[queue]), { from, end: written }));
    const positions: StreamPosition[][] = [];
    for (const group of groups)
      positions.push(
        await positionsOf(group, wanted, extents, findFirst, EXTERNAL_LIMITS.agesPerTopic / groups.length),
      );
    return {
      topic,
      incarnation: partitions[0]?.topicId,
      hotKey: null,
      overdueMs: null,
      meanBytes: null,
      heldQueues: extents.length,
      storage: { messages: storedIn(extents), bytes: 0 },
      queues: extents.map((extent, at) => ({
        ...extent,
        positions: positions.flatMap((ofGroup) => ofGroup[at] ?? []),
      })),
      consumerGroups: groups.map((group) => ({
        name: sampledName(group.name),
        deadLetters: readers.includes(group.name) ? deadLettersOf(group.name) : 0,
        plainMembers: plainMembersOf(group).map(({ name }) => name),
      })),
    };
  };
  const sampled: SampledTopic[] = [];
  const failed: { topic: string; problem: string }[] = [];
  await pLimit(EXTERNAL_LIMITS.topicsAtOnce).map(topics, (wanted) =>
    sample(wanted).then(
      (one) => sampled.push(one),
      (error: unknown) => failed.push({ topic: wanted.topic, problem: causeOf(error) }),
    ),
  );
  return {
    sampled,
    failed,
    restMs: topics.length * EXTERNAL_LIMITS.restMs.perTopic + groupCount * EXTERNAL_LIMITS.restMs.perGroup,
  };
}
