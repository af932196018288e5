/** Turns the samples of both kinds of broker into the topics of a reading. */
import { pushTo } from '../routing/allocate.ts';
import { RETRY_PREFIX } from '../state/rocketmq/topic-queries.ts';
import { isWhollyPaused } from '../state/tier/consumer-groups.ts';
import type { Declaration, JoinedGroup, Member } from './consumer-groups.ts';
import { faultOf } from './offsets.ts';
import type { ConsumerReading, QueuePosition, Reader, TopicReading } from './readings.ts';
import type { QueuesSample, SessionMember, SetSample } from './samples.ts';

/** What the leader knows of the consumers of one cluster's Streams. `sessions` is by consumer group, and null if unknown. */
export type StreamConsumers = {
  readonly sessions: ReadonlyMap<string, readonly SessionMember[]> | null;
  readonly paused: readonly Declaration[];
};

const areAllPaused = (members: readonly { readonly isPaused: boolean }[]): boolean =>
  members.length > 0 && members.every(({ isPaused }) => isPaused);

function streamConsumer(
  group: string,
  { topic, queues: streams }: QueuesSample['topics'][number],
  { name, deadLetters, plainMembers = [] }: QueuesSample['topics'][number]['consumerGroups'][number],
  { sessions, paused }: StreamConsumers,
  isExternal: boolean,
): ConsumerReading {
  const listed = sessions?.get(name) ?? [];
  const members = new Map<string, Reader>(listed.map(({ member, idc }) => [member, { member, idc }]));
  const holders = new Map<number, string[]>();
  for (const { member, held } of listed)
    for (const place of held)
      if (place.topic === topic && place.group === group)
        for (const queue of place.queues) pushTo(holders, queue, member);
  // A consumer that cannot reach the tier has no session, but keeps reading the queues that it has claimed.
  const readerOf = (member: string): Reader => {
    const reader = members.get(member) ?? { member, idc: null };
    members.set(member, reader);
    return reader;
  };
  for (const member of plainMembers) readerOf(member);
  const queues = streams.map((stream): QueuePosition => {
    const { queue, positions } = stream;
    const position = positions.find(({ consumerGroup }) => consumerGroup === name);
    const { backlog = 0, oldestAgeMs = null, readers: seen = [], offset } = position ?? {};
    const names = seen?.length ? seen : (holders.get(queue) ?? (sessions && seen));
    const read = { queue, backlog, oldestAgeMs, readers: names?.map(readerOf) ?? null };
    return offset === undefined ? read : { ...read, offset, fault: faultOf(stream, offset) };
  });
  // Only the SDK obeys a pause, so one that covers no member must not silence the group's alerts.
  const mayBePaused = listed.length > 0 || plainMembers.length === 0;
  const isKnown = isExternal || members.size > 0 || queues.every(({ readers }) => readers !== null);
  return {
    consumerGroup: name,
    members: sessions !== null && isKnown ? [...members.values()] : null,
    isPaused:
      areAllPaused(listed) || (mayBePaused && paused.some((one) => one.name === name && isWhollyPaused(one))),
    deadLetters,
    queues,
  };
}

export const streamTopics = (
  group: string,
  sample: QueuesSample,
  consumers: StreamConsumers,
): TopicReading[] =>
  sample.topics.map((sampled) => {
    const { topic, incarnation, hotKey, overdueMs, meanBytes, consumerGroups, queues } = sampled;
    return {
      topic,
      ...(incarnation !== undefined && { incarnation }),
      hotKey,
      overdueMs,
      meanBytes,
      queues: queues.map(({ queue, written }) => ({ queue, written })),
      consumers: consumerGroups.map((one) =>
        streamConsumer(group, sampled, one, consumers, sample.external !== undefined),
      ),
    };
  });

const readerOfMember = ({ clientId, idc }: Member): Reader => ({ member: clientId, idc });

/** `groups` are joined from all masters of the cluster, because only one of them has a member's report. */
export function rocketmqTopics(
  { set, traffic = [] }: SetSample,
  groups: readonly JoinedGroup[],
): TopicReading[] {
  const consumers = new Map<string, ConsumerReading[]>();
  for (const group of groups) {
    const part = group.parts.find((one) => one.set === set);
    if (part === undefined) continue;
    const retries = part.topics
      .flatMap(({ topic, queues }) => (topic.startsWith(RETRY_PREFIX) ? queues : []))
      .reduce((sum, { behind }) => sum + behind, 0);
    const topics = part.topics
      .filter(({ topic }) => !topic.startsWith(RETRY_PREFIX))
      .sort((one, other) => (one.topic < other.topic ? -1 : 1));
    const members = group.members.map(readerOfMember);
    const isPaused =
      !part.mayConsume || isWhollyPaused(group.declaration ?? {}) || areAllPaused(group.members);
    for (const [at, { topic, queues }] of topics.entries())
      pushTo(consumers, topic, {
        ...{ consumerGroup: group.name, members, isPaused },
        ...(at === 0 ? { deadLetters: part.deadLetters, retries } : { deadLetters: 0 }),
        queues: queues.map(({ queue, end, behind: backlog, oldestAgeMs }) => {
          const readers = group.holdersOf(topic, set, queue).map(readerOfMember);
          const areKnown = group.areHoldersKnown || readers.length > 0;
          return { queue, backlog, done: end - backlog, oldestAgeMs, readers: areKnown ? readers : null };
        }),
      });
  }
  return traffic.map(({ measuredWallMs: _, ...topic }) => ({
    ...topic,
    consumers: consumers.get(topic.topic) ?? [],
  }));
}
