/** Joins what each master shows of a topic or a flow into one picture. */

import type { Retries } from '../../../core/primitives/backlog-causes.ts';
import { byText } from '../../../core/primitives/lists.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Reading, ReadingMember } from '../readings.ts';
import { drainMsOf, type FlowQueue, queueCause, totalOf, withBusyReaders } from './causes.ts';
import type { ConsumerTrack, MasterTrack, TopicTrack } from './master-track.ts';
import { leastOf, mostOf, NO_METER, rateOf, sumOf } from './meter.ts';
import { retriesOf, withRetries } from './retries.ts';
import type { Figures, FlowName, QualifiedTopicName, QueuePlace, TopicRate } from './views.ts';

/** `isMissing`: the last sample of the master failed or is outdated. */
export type WatchedMaster = { readonly master: MasterTrack; readonly isMissing: boolean };
type TopicPart = WatchedMaster & { readonly topic: TopicTrack };
type FlowPart = TopicPart & { readonly consumer: ConsumerTrack };

/** How far the figures of a topic or flow can be trusted. */
export type Sampling = {
  readonly kind: Reading['kind'];
  readonly oldestAtMs: number;
  readonly newestAtMs: number;
  /** One of its masters cannot be sampled. */
  readonly isIncomplete: boolean;
  /** When one of its masters last changed, failed or returned. For a flow, a pause or a rewind counts too. */
  readonly disturbedAtMs: number | null;
};

export type Flow = FlowName &
  Sampling & {
    readonly figures: Figures;
    readonly queues: readonly FlowQueue[];
    readonly members: readonly ReadingMember[] | null;
    readonly namesakes: number;
    readonly isPaused: boolean;
    readonly deadLetters: number;
    /** Undefined if neither the members nor the brokers say anything about failed attempts. */
    readonly retries: Retries | undefined;
    /** How long the group has acknowledged nothing in any queue while messages waited. */
    readonly idleMs: number;
    readonly lacksGrant?: boolean;
    /** The loss of an IDC that bears on the cause, and what happens next. */
    readonly lostIdcText?: string;
    readonly hadMembers: boolean;
    readonly withoutMembersMs: number;
  };

export type TopicQueue = QueuePlace & {
  readonly writtenPerSecond: number | null;
  /** The rate in the last interval alone. */
  readonly latestPerSecond: number | null;
};

export type JoinedTopic = QualifiedTopicName &
  Sampling &
  Pick<TopicRate, 'writtenPerSecond' | 'meanBytes' | 'overdueMs' | 'hotKey'> & {
    readonly queues: readonly TopicQueue[];
    readonly flows: readonly Flow[];
    readonly firstAtMs: number;
    readonly writtenAtMs: number | null;
    readonly readAtMs: number | null;
    readonly idleMs: number;
  };

export const topicKey = ({ cluster, topic }: QualifiedTopicName): string => `${cluster}/${topic}`;
export const flowKey = (name: FlowName): string => `${topicKey(name)}/${name.consumerGroup}`;

function samplingOf<Part extends TopicPart>(
  parts: readonly Part[],
  atMsOf: (part: Part) => number,
): Sampling {
  return {
    kind: parts[0]?.master.kind ?? 'streams',
    oldestAtMs: leastOf(parts, atMsOf) ?? 0,
    newestAtMs: mostOf(parts, atMsOf) ?? 0,
    isIncomplete: parts.some(({ isMissing }) => isMissing),
    disturbedAtMs: mostOf(parts, ({ master, isMissing }) => (isMissing ? master.atMs : master.disturbedAtMs)),
  };
}

function flowQueues({ master, topic, consumer, isMissing }: FlowPart): FlowQueue[] {
  return [...consumer.positions.values()].map((position) => {
    const { queue, backlog, oldestAgeMs, readers, stalledMs, fault, loss, atCommit } = position;
    const writtenPerSecond = isMissing ? null : rateOf(topic.queues.get(queue)?.meter ?? NO_METER);
    const consumedPerSecond = isMissing ? null : rateOf(position.meter);
    const speeds = { backlog, writtenPerSecond, consumedPerSecond };
    const cause = isMissing ? 'unknown' : queueCause(master.kind, consumer, position, speeds);
    return {
      group: master.group,
      queue,
      idc: master.idc,
      readers: isMissing ? null : readers,
      backlog,
      oldestAgeMs,
      writtenPerSecond,
      consumedPerSecond,
      timeToZeroMs: cause === 'catchingUp' ? drainMsOf(speeds) : null,
      cause,
      stalledMs,
      isMissing,
      fault,
      loss,
      atCommit,
    };
  });
}

function membersOf(parts: readonly FlowPart[]): ReadingMember[] | null {
  const lists = parts.flatMap(({ consumer: { members }, isMissing }) =>
    members === null || isMissing ? [] : [members],
  );
  return lists.length === 0 ? null : [...new Map(lists.flat().map((one) => [one.member, one])).values()];
}

function joinFlow(name: FlowName, parts: readonly FlowPart[]): Flow {
  const queues = withBusyReaders(parts.flatMap(flowQueues));
  const consumers = parts.map(({ consumer }) => consumer);
  const sampling = samplingOf(parts, ({ consumer }) => consumer.atMs);
  const sinceReadMs = sampling.newestAtMs - (mostOf(consumers, (one) => one.readAtMs) ?? -Infinity);
  const present = parts.filter(({ isMissing }) => !isMissing);
  const retries = retriesOf(present.map(({ consumer }) => consumer));
  return {
    cluster: name.cluster,
    topic: name.topic,
    consumerGroup: name.consumerGroup,
    kind: sampling.kind,
    oldestAtMs: sampling.oldestAtMs,
    newestAtMs: sampling.newestAtMs,
    isIncomplete: sampling.isIncomplete,
    disturbedAtMs: mostOf(
      [sampling.disturbedAtMs, ...consumers.flatMap((one) => [one.pausedAtMs, one.rewoundAtMs])],
      (atMs) => atMs,
    ),
    figures: withRetries(totalOf(queues), retries),
    retries,
    queues,
    members: membersOf(parts),
    namesakes: mostOf(present, ({ consumer }) => consumer.namesakes ?? 0) ?? 0,
    isPaused: consumers.some(({ isPaused }) => isPaused),
    deadLetters: sumOf(consumers, (one) => one.deadLetters) ?? 0,
    idleMs: Math.min(mostOf(queues, (one) => one.stalledMs) ?? 0, sinceReadMs),
    hadMembers: consumers.some(({ hadMembers }) => hadMembers),
    withoutMembersMs: leastOf(present, ({ consumer }) => consumer.withoutMembersMs) ?? 0,
  };
}

const topicQueues = ({ master: { group, idc }, topic, isMissing }: TopicPart): TopicQueue[] =>
  [...topic.queues].map(([queue, { meter }]) => ({
    group,
    queue,
    idc,
    writtenPerSecond: isMissing ? null : rateOf(meter),
    latestPerSecond: isMissing ? null : rateOf(meter, 1),
  }));

export const busiestOf = (queues: readonly TopicQueue[]): TopicQueue | undefined => {
  const most = mostOf(queues, (one) => one.latestPerSecond);
  return most === null ? undefined : queues.find(({ latestPerSecond }) => latestPerSecond === most);
};

function joinTopic(name: QualifiedTopicName, parts: readonly TopicPart[]): JoinedTopic {
  const byGroup = new Map<string, FlowPart[]>();
  for (const part of parts)
    for (const [consumerGroup, consumer] of part.topic.consumers) {
      const isMissing = part.isMissing || consumer.atMs < part.master.atMs;
      pushTo(byGroup, consumerGroup, { master: part.master, topic: part.topic, consumer, isMissing });
    }
  const queues = parts.flatMap(topicQueues);
  const topics = parts.map(({ topic }) => topic);
  const busiest = busiestOf(queues);
  const hotKey = parts.find(({ master }) => master.group === busiest?.group)?.topic.hotKey;
  const sizes = topics.flatMap(({ meanBytes }) => meanBytes ?? []);
  const { cluster, topic } = name;
  const sampling = samplingOf(parts, (part) => part.topic.atMs);
  // An object that begins with a spread takes V8 several times as long to build, and this runs for every topic.
  return {
    cluster,
    topic,
    kind: sampling.kind,
    oldestAtMs: sampling.oldestAtMs,
    newestAtMs: sampling.newestAtMs,
    isIncomplete: sampling.isIncomplete,
    disturbedAtMs: sampling.disturbedAtMs,
    queues,
    flows: [...byGroup].map(([consumerGroup, of]) => joinFlow({ cluster, topic, consumerGroup }, of)),
    writtenPerSecond: sumOf(queues, (one) => one.writtenPerSecond),
    meanBytes: sumOf(sizes, (bytes) => bytes / sizes.length),
    overdueMs: mostOf(topics, (one) => one.overdueMs),
    hotKey: hotKey && hotKey.queue === busiest?.queue ? { group: busiest.group, ...hotKey } : null,
    firstAtMs: leastOf(topics, (one) => one.firstAtMs) ?? 0,
    writtenAtMs: mostOf(topics, (one) => one.writtenAtMs),
    readAtMs: mostOf([...byGroup.values()].flat(), ({ consumer }) => consumer.readAtMs),
    idleMs: leastOf(topics, (one) => one.idleMs) ?? 0,
  };
}

export function joinMasters(masters: readonly WatchedMaster[]): JoinedTopic[] {
  const byTopic = new Map<string, { name: QualifiedTopicName; parts: TopicPart[] }>();
  for (const { master, isMissing } of masters.toSorted(byText((one) => one.master.group)))
    for (const topic of master.topics.values()) {
      const name = { cluster: master.cluster, topic: topic.topic };
      const found = byTopic.get(topicKey(name)) ?? { name, parts: [] };
      byTopic.set(topicKey(name), found);
      found.parts.push({ master, topic, isMissing: isMissing || topic.atMs < master.atMs });
    }
  return [...byTopic.values()].map(({ name, parts }) => joinTopic(name, parts));
}
