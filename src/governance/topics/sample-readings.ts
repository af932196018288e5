/**
 * Turns the samples of each kind of broker into readings, which have one form for all kinds. It adds what only the tier
 * knows: the consumers that use the SDK, and the pauses of consumer groups.
 */

import { clusterName } from '../../core/primitives/identifiers.ts';
import { byText, sum } from '../../core/primitives/lists.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { popRetryTopics, RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import { isWhollyPaused } from '../../core/state/tier/consumer-groups.ts';
import { markOf } from '../../core/streams/client-ids.ts';
import { attemptsOfReport, attemptsOfSessions, totalAttempts } from './attempts.ts';
import type { Declaration, GroupPart, JoinedGroup, JoinedMember } from './consumer-groups.ts';
import { joinGroups } from './consumer-groups.ts';
import { mostOf } from './flows/meter.ts';
import { backlogOf, faultOf } from './offsets.ts';
import type {
  ConsumerReading,
  QueuePosition,
  Reading,
  ReadingMember,
  RetryQueue,
  SampledHolder,
  TopicReading,
} from './readings.ts';
import type { Aged, Sample, SampledTopic, SessionMember, SetSample } from './samples.ts';

/**
 * What the leader knows about the consumers of one cluster. `sessions` maps each consumer group to its members that
 * have a session, and is null while the sessions are unknown.
 */
export type KnownConsumers = {
  readonly sessions: ReadonlyMap<string, readonly SessionMember[]> | null;
  /** The declarations of consumer groups. The list has at least every group that has a pause. */
  readonly declarations: readonly Declaration[];
};

/**
 * Whether all members of a consumer group are paused. Only the SDK and pollux's Java library obey a pause. A pause that
 * misses a member, or that covers no member at all, has not stopped the group, and must not suppress its alerts. If no
 * member is known because the sessions are unknown, the group's declared pause decides.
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
  const members = new Map<string, ReadingMember>(listed.map(({ member, idc }) => [member, { member, idc }]));
  const holders = new Map<number, string[]>();
  for (const { member, held } of listed)
    for (const place of held)
      if (place.topic === topic && place.group === group)
        for (const queue of place.queues) pushTo(holders, queue, member);
  const others: { isPaused: false }[] = [];
  // A consumer that cannot reach the tier has no session, but keeps reading the queues that it has claimed.
  const readerOf = (member: string): ReadingMember => {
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
      wasRead: position?.wasRead ?? (offset ?? 0) > (stream.oldest ?? 0),
    };
  });
  // Redis has no list of a group's live members. So on Redis Streams, an idle consumer that does not use the SDK cannot
  // be told from one that has stopped.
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
    attempts: totalAttempts(attemptsOfSessions(listed, topic)),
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

const readerOfMember = ({ clientId, idc }: JoinedMember): ReadingMember => ({ member: clientId, idc });

/**
 * Returns a consumer group's position in each queue of a topic on one broker set. Messages that wait in the retry
 * topics of the group's POP consumers are added to the backlog of the first queue.
 */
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
      end: written,
      wasRead: (offset ?? 0) > oldest,
      pending: sampled.inFlight ?? 0,
      backlog: own + sum(returned.map((one) => one.behind)),
      oldestAgeMs: mostOf([sampled, ...returned], (one) => one.oldestAgeMs),
      readers: areKnown ? readers : null,
    };
  });
}

/** Joins the group's own retry topic with the retry topics that its POP consumers have for `topic`. */
function retryQueueOf({ name, topics }: GroupPart, topic: string): RetryQueue | undefined {
  const names = [RETRY_PREFIX + name, ...popRetryTopics(name, topic)];
  const retries = topics.flatMap((one) => (names.includes(one.topic) ? one.queues : []));
  if (retries.length === 0) return undefined;
  return {
    written: sum(retries.map(({ end }) => end)),
    done: sum(topics.flatMap(({ queues }) => queues.map(({ end, behind }) => end - behind))),
    backlog: sum(retries.map(({ behind }) => behind)),
    oldestAgeMs: mostOf(retries, (one) => one.oldestAgeMs),
  };
}

/** Looks up what is known about a cluster's consumers. If `cluster` is undefined, the sampled holder's cluster is used. */
type KnownOf = (cluster: string | undefined) => KnownConsumers;

/**
 * Returns the readings of the consumer groups on one broker set, keyed by topic. `groups` must be joined from the
 * samples of all masters in the cluster, because each member's report is in only one of those samples.
 */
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
        // A push consumer commits its offsets every 5 s, but with a pull consumer the application decides when to
        // commit.
        commitsInBatches: part.isPulling && part.members.length > 0,
        isPaused,
        deadLetters: at === 0 ? deadLetters : 0,
        allDeadLetters: deadLetters,
        attempts: totalAttempts([
          ...group.members.flatMap(({ report }) => attemptsOfReport(report, read.topic)),
          ...attemptsOfSessions(listed, read.topic),
        ]),
        retryQueue: retryQueueOf(part, read.topic),
        queues: setPositions(group, part, read),
      });
  }
  return consumers;
}

const NO_TRAFFIC = { queues: [], hotKey: null, overdueMs: null, meanBytes: null } as const;

function setTopics(
  { set, topics, traffic }: SetSample,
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

/** Memoizes `make`, so that it is called only once for each cluster. */
function perCluster<Value>(make: (cluster: string) => Value): (cluster: string) => Value {
  const made = new Map<string, Value>();
  return (cluster) => {
    const value = made.get(cluster) ?? make(cluster);
    made.set(cluster, value);
    return value;
  };
}

/**
 * Returns a function that turns one sample of `all` into a reading. `all` must hold every current sample of the
 * clusters concerned, because RocketMQ's consumer groups are joined across all masters of a cluster.
 */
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
      master: value.master,
      atMs: terms.nowMs - ageMs,
      failed: wanted(value.failed),
    };
    return 'groups' in value
      ? {
          ...head,
          topics: setTopics(value, groupsOf(cluster), (other = cluster) => knownOf(other), isWanted),
          vanished: wanted(value.vanished),
          undoneRewinds: wanted(value.undoneRewinds),
        }
      : { ...head, topics: queuesTopics(group, wanted(value.topics), knownOf(cluster)) };
  };
}
