/** Turns samples into readings. It adds what only the tier knows: the SDK's members, and the pauses. */

import { clusterName } from '../primitives/identifiers.ts';
import { byText, sum } from '../primitives/lists.ts';
import { pushTo } from '../routing/allocate.ts';
import { popRetryTopics, RETRY_PREFIX } from '../state/rocketmq/topic-queries.ts';
import { isWhollyPaused } from '../state/tier/consumer-groups.ts';
import { markOf } from '../streams/client-ids.ts';
import type { Declaration, GroupPart, JoinedGroup, Member } from './consumer-groups.ts';
import { joinGroups } from './consumer-groups.ts';
import { mostOf } from './flows/meter.ts';
import { backlogOf, faultOf } from './offsets.ts';
import type {
  ConsumerReading,
  QueuePosition,
  Reader,
  Reading,
  SampledHolder,
  TopicReading,
} from './readings.ts';
import type { Aged, Sample, SampledTopic, SessionMember, SetSample } from './samples.ts';

/** What the leader knows of the consumers of one cluster. `sessions` is by consumer group, and null if unknown. */
export type KnownConsumers = {
  readonly sessions: ReadonlyMap<string, readonly SessionMember[]> | null;
  /** At least the consumer groups that have a pause. */
  readonly declarations: readonly Declaration[];
};

/**
 * Only the SDK and pollux's Java library obey a pause. So a pause that leaves a member out, or that covers none, has stopped
 * nothing, and must not silence the group's alerts. While the sessions are unknown, the declaration stands for them.
 */
function bindsAllMembers(
  name: string,
  members: readonly { readonly isPaused: boolean }[],
  { sessions, declarations }: KnownConsumers,
): boolean {
  const isDeclared = (): boolean => declarations.some((one) => one.name === name && isWhollyPaused(one));
  return members.length === 0 ? sessions === null && isDeclared() : members.every(({ isPaused }) => isPaused);
}

const namesakesIn = (listed: readonly SessionMember[]): number =>
  listed.length - new Set(listed.map(({ member }) => member)).size;

function queuesConsumer(
  group: string,
  { topic, queues: streams, heldQueues }: SampledTopic,
  { name, deadLetters, plainMembers = [], leases }: SampledTopic['consumerGroups'][number],
  known: KnownConsumers,
): ConsumerReading {
  const { sessions } = known;
  const listed = sessions?.get(name) ?? [];
  const members = new Map<string, Reader>(listed.map(({ member, idc }) => [member, { member, idc }]));
  const holders = new Map<number, string[]>();
  for (const { member, held } of listed)
    for (const place of held)
      if (place.topic === topic && place.group === group)
        for (const queue of place.queues) pushTo(holders, queue, member);
  const others: { isPaused: false }[] = [];
  // A consumer that cannot reach the tier has no session, but keeps reading the queues that it has claimed.
  const readerOf = (member: string): Reader => {
    if (!members.has(member)) others.push({ isPaused: false });
    const reader = members.get(member) ?? { member, idc: null };
    members.set(member, reader);
    return reader;
  };
  for (const member of plainMembers) readerOf(member);
  const queues = streams.map((stream): QueuePosition => {
    const { queue, positions } = stream;
    const position = positions.find(({ consumerGroup }) => consumerGroup === name);
    const {
      backlog = 0,
      pending,
      isEstimate,
      oldestAgeMs = null,
      readers: seen = [],
      offset,
    } = position ?? {};
    const names = seen?.length ? seen : (holders.get(queue) ?? (sessions && seen));
    const readers = names?.map(readerOf) ?? null;
    return {
      queue,
      backlog,
      pending,
      isEstimate,
      oldestAgeMs,
      readers,
      offset,
      fault: faultOf(stream, offset),
    };
  });
  // Redis has no list of a group's members, so there an idle plain consumer cannot be told from one that has gone.
  const isKnown =
    heldQueues !== undefined || members.size > 0 || queues.every(({ readers }) => readers !== null);
  return {
    consumerGroup: name,
    members: sessions !== null && isKnown ? [...members.values()] : null,
    namesakes: namesakesIn(listed),
    ...(plainMembers.length > 0 && { commitsInBatches: true }),
    isPaused: bindsAllMembers(name, [...listed, ...others], known),
    deadLetters,
    leases,
    queues,
  };
}

const queuesTopics = (
  group: string,
  topics: readonly SampledTopic[],
  known: KnownConsumers,
): TopicReading[] =>
  topics.map((sampled) => {
    const { consumerGroups, queues, ...topic } = sampled;
    return {
      ...topic,
      queues: queues.map(({ queue, written }) => ({ queue, written })),
      consumers: consumerGroups.map((one) => queuesConsumer(group, sampled, one, known)),
    };
  });

const readerOfMember = ({ clientId, idc }: Member): Reader => ({ member: clientId, idc });

/** The messages that have come back from the group's POP consumers count with the first queue. */
function setPositions(
  group: JoinedGroup,
  part: GroupPart,
  { topic, queues }: GroupPart['topics'][number],
): QueuePosition[] {
  const retryTopics = popRetryTopics(group.name, topic);
  const retries = part.topics.flatMap((one) => (retryTopics.includes(one.topic) ? one.queues : []));
  return queues.map((sampled, at) => {
    const { queue, end: written, behind, offset, oldest = 0 } = sampled;
    const returned = at === 0 ? retries : [];
    const fault = faultOf({ oldest, written }, offset);
    const own = fault === undefined ? behind : backlogOf({ oldest, written }, fault.offset);
    const readers = group.holdersOf(topic, part.set, queue).map(readerOfMember);
    const areKnown = readers.length > 0 || (group.areHoldersKnown && part.sdkCluster === undefined);
    return {
      queue,
      offset,
      fault,
      done: written - own,
      pending: sampled.inFlight ?? 0,
      backlog: own + sum(returned.map((one) => one.behind)),
      oldestAgeMs: mostOf([sampled, ...returned], (one) => one.oldestAgeMs),
      readers: areKnown ? readers : null,
    };
  });
}

/** Without a cluster, it gives the consumers of the holder's own. */
type KnownOf = (cluster: string | undefined) => KnownConsumers;

/** By topic. `groups` are joined from all masters of the cluster, because only one of them has a member's report. */
function setConsumers(
  set: string,
  groups: readonly JoinedGroup[],
  knownOf: KnownOf,
  isWanted: (topic: string) => boolean,
) {
  const consumers = new Map<string, ConsumerReading[]>();
  for (const group of groups) {
    const part = group.parts.find((one) => one.set === set);
    if (part === undefined) continue;
    const { deadLetters, sdkCluster } = part;
    const isProxied = sdkCluster !== undefined;
    const known = knownOf(sdkCluster);
    const retries = sum(
      part.topics
        .flatMap(({ topic, queues }) => (topic.startsWith(RETRY_PREFIX) ? queues : []))
        .map(({ behind }) => behind),
    );
    const topics = part.topics.filter(({ topic }) => isWanted(topic)).sort(byText(({ topic }) => topic));
    const listed = (isProxied && known.sessions?.get(group.name)) || [];
    const members = [
      ...group.members.map(readerOfMember),
      ...listed.map(({ member, idc }) => ({ member, idc })),
    ];
    const bound = group.members.map(({ isPaused, clientId }) => ({
      isPaused: isPaused && markOf(clientId) !== null,
    }));
    const isPaused = !part.mayConsume || bindsAllMembers(group.name, [...bound, ...listed], known);
    for (const [at, read] of topics.entries())
      pushTo(consumers, read.topic, {
        consumerGroup: group.name,
        members: isProxied && known.sessions === null ? null : members,
        namesakes: namesakesIn(listed),
        // A push consumer commits every 5 s, but an application that pulls decides that itself.
        commitsInBatches: part.isPulling && part.members.length > 0,
        isPaused,
        ...(at === 0 ? { deadLetters, retries } : { deadLetters: 0 }),
        allDeadLetters: deadLetters,
        queues: setPositions(group, part, read),
      });
  }
  return consumers;
}

const NO_TRAFFIC = { queues: [], hotKey: null, overdueMs: null, meanBytes: null } as const;

function setTopics(
  { set, topics, traffic = [] }: SetSample,
  groups: readonly JoinedGroup[],
  knownOf: KnownOf,
  isWanted: (topic: string) => boolean,
): TopicReading[] {
  const consumers = setConsumers(set, groups, knownOf, isWanted);
  const trafficOf = new Map(
    traffic.map(({ measuredWallMs: _, senders: _senders, ...one }) => [one.topic, one]),
  );
  return topics
    .filter(({ topic }) => isWanted(topic))
    .map(({ topic, messages, heldQueues }) => ({
      ...(trafficOf.get(topic) ?? { topic, ...NO_TRAFFIC }),
      heldQueues,
      storage: { messages, bytes: 0 },
      consumers: consumers.get(topic) ?? [],
    }));
}

export type HolderSample = { readonly holder: SampledHolder; readonly sample: Aged<Sample> };

type ReadingTerms = {
  readonly nowMs: number;
  readonly knownOf: (cluster: string) => KnownConsumers;
  readonly isWanted: (topic: string) => boolean;
};

/** Calls `make` once for each cluster. */
function perCluster<Value>(make: (cluster: string) => Value): (cluster: string) => Value {
  const made = new Map<string, Value>();
  return (cluster) => {
    const value = made.get(cluster) ?? make(cluster);
    made.set(cluster, value);
    return value;
  };
}

/** Returns the function that makes the reading of one of these samples. They have to be all current ones of their clusters. */
export function readerOfSamples(
  all: readonly HolderSample[],
  terms: ReadingTerms,
): (one: HolderSample) => Reading {
  const knownOf = perCluster(terms.knownOf);
  const groupsOf = perCluster((cluster) => {
    const samples = all.flatMap(({ holder, sample: { value, ageMs } }) =>
      'groups' in value && holder.cluster === cluster
        ? [[value.set, { value: { ...value, cluster: clusterName(cluster) }, ageMs }] as const]
        : [],
    );
    return joinGroups([...new Map(samples).values()], knownOf(cluster).declarations);
  });
  return ({ holder: { kind, cluster, group, onlyTopics }, sample: { value, ageMs } }) => {
    const only = onlyTopics && new Set(onlyTopics);
    const isWanted = (topic: string): boolean => (only?.has(topic) ?? true) && terms.isWanted(topic);
    const wanted = <Of extends { readonly topic: string }>(items: readonly Of[] = []): Of[] =>
      items.filter(({ topic }) => isWanted(topic));
    const head = {
      kind,
      cluster,
      group,
      idc: value.idc,
      master: value.master ?? '',
      atMs: terms.nowMs - ageMs,
      failed: wanted(value.failed),
    };
    return 'groups' in value
      ? {
          ...head,
          topics: setTopics(value, groupsOf(cluster), (other = cluster) => knownOf(other), isWanted),
          vanished: wanted(value.vanished),
        }
      : { ...head, topics: queuesTopics(group, wanted(value.topics), knownOf(cluster)) };
  };
}
