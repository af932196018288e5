/** The parts of the replicated state that the governance worker gets. It never sees the whole state. */

import type { IdcLoss } from '../../core/alerts/idc-losses.ts';
import { must } from '../../core/primitives/assert.ts';
import type { ClusterName, GroupName, NodeName, SiteName } from '../../core/primitives/identifiers.ts';
import { compareText } from '../../core/primitives/lists.ts';
import { nameHash } from '../../core/primitives/name-hash.ts';
import { countsOn, groupsOf } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { hasNewMaster, idcOfSet, setsOfCluster } from '../../core/state/rocketmq/broker-set-queries.ts';
import type {
  Broker,
  DeclaredTopic,
  RocketmqQueueChange,
  SetQueues,
  SettledLetters,
} from '../../core/state/rocketmq/broker-set-state.ts';
import { proxiesOf } from '../../core/state/rocketmq/proxies.ts';
import { declarationInForce } from '../../core/state/rocketmq/queue-changes.ts';
import { placeFinder, placeOf } from '../../core/state/rocketmq/topic-places.ts';
import { DEAD_LETTER_PREFIX, isSystemTopic, RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { isWhollyPaused } from '../../core/state/tier/consumer-groups.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';

/** The nodes in the order in which they are asked to run a job: those in the master's IDC first, the witness last. */
export function nodesFor({ members, sites }: MetadataState, idc: SiteName | null): NodeName[] {
  const distanceOf = (site: SiteName): number => (site === idc ? 0 : sites.get(site)?.kind === 'idc' ? 1 : 2);
  return [...members.values()]
    .sort((one, other) => distanceOf(one.site) - distanceOf(other.site) || compareText(one.name, other.name))
    .map(({ name }) => name);
}

export type SetTask = {
  readonly cluster: ClusterName;
  readonly set: GroupName;
  readonly idc: SiteName | null;
  readonly masterAddress: string;
  readonly slaveAddresses: readonly string[];
  /** The other broker sets of the same cluster. */
  readonly otherSets: readonly GroupName[];
  /** The number of broker sets, among which the worker's limit on requests per second is divided. */
  readonly setCount: number;
  /** The election of the current master. Null for a set with fixed roles, whose master pollux does not elect. */
  readonly election: {
    readonly masterEpoch: number;
    readonly recordId: string | null;
    readonly isRecent: boolean;
    readonly minInSyncReplicas: number | null;
    readonly fixedCopies: number | null;
    /** The registered brokers, with their recorded settings. Empty while the tier cannot record those. */
    readonly brokers: readonly Broker[];
  } | null;
  /** The set's topics according to the routes: those of applications, with their retry and dead-letter topics. */
  readonly topics: ReadonlyMap<string, SetQueues>;
  /** Consumer groups whose members are asked for their reports through another set. */
  readonly reportedElsewhere: ReadonlySet<string>;
  readonly idcLosses: readonly IdcLoss[];
  /** The declared topics, each with only its queues on this set. */
  readonly declaredTopics: readonly DeclaredTopic[];
  /** Whether the SDK can reach this set's topics through proxies. */
  readonly hasProxies: boolean;
  /** The consumer groups that the SDK reads for here. Each comes with the cluster of its declaration, which may not be the set's. */
  readonly proxiedGroups: ReadonlyMap<string, string>;
  readonly removedTopics: readonly string[];
  readonly orderedTopics: ReadonlySet<string>;
  readonly settledLetters: readonly SettledLetters[];
  /** The declared consumer groups. `mayConsume` is null if pollux leaves the broker's `consumeEnable` to `mqadmin`. */
  readonly declaredGroups: readonly {
    readonly name: string;
    readonly topics: readonly string[];
    readonly mayConsume: boolean | null;
    readonly isBroadcasting?: true | undefined;
  }[];
};

/**
 * Whether another broker set is the one that fetches this consumer group's reports. A consumer registers with every set
 * of its routes, but only one set per IDC requests its report. One set overall would not do, because in zone mode a
 * consumer registers only in its own IDC.
 */
function isReportedElsewhere(
  state: MetadataState,
  name: GroupName,
  retryTopic: string,
  places: readonly SetQueues[],
): boolean {
  const idc = idcOfSet(state, name);
  const cluster = state.namedSets.get(name)?.cluster;
  const start = nameHash(retryTopic);
  for (let turn = 0; turn < places.length; turn += 1) {
    const set = state.namedSets.get(places[(start + turn) % places.length]?.name ?? name);
    if (set?.addresses.has(0) && set.cluster === cluster && idcOfSet(state, set.name) === idc)
      return set.name !== name;
  }
  return false;
}

/**
 * A set's topics in the form in which they cross to the worker's thread. Copying a map with thousands of entries would cost both
 * threads more than the scan that finds them.
 */
type PackedTopics = {
  /** The JSON text of the list of names. */
  readonly names: string;
  /** The distinct settings of the topics' queues. */
  readonly kinds: readonly SetQueues[];
  /** For each name, the position of its settings in `kinds`. */
  readonly kindNumbers: Uint32Array;
};

export type PackedSetTask = Omit<SetTask, 'topics'> & { readonly topics: PackedTopics };

function unpackTopics({ names, kinds, kindNumbers }: PackedTopics): SetTask['topics'] {
  const list: readonly string[] = JSON.parse(names);
  const topics = new Map<string, SetQueues>();
  for (const [position, topic] of list.entries())
    topics.set(topic, must(kinds[kindNumbers[position] ?? -1], 'each topic has its settings'));
  return topics;
}

/** The topics are unpacked when they are first read. A job whose master does not answer never reads them. */
export function unpackSetTask(packed: PackedSetTask): SetTask {
  let topics: SetTask['topics'] | null = null;
  return {
    ...packed,
    get topics() {
      topics ??= unpackTopics(packed.topics);
      return topics;
    },
  };
}

/** Resuming the scan costs more than reading one topic. */
const TOPICS_PER_STEP = 64;

function* topicsOfSet(
  state: MetadataState,
  name: GroupName,
): Steps<Pick<PackedSetTask, 'topics' | 'reportedElsewhere'>> {
  const names: string[] = [];
  const kindNumbers: number[] = [];
  const kinds = new Map<SetQueues, number>();
  const reportedElsewhere = new Set<string>();
  const placeIn = placeFinder(name);
  let scanned = 0;
  for (const [topic, places] of state.topicQueues) {
    scanned += 1;
    if (scanned % TOPICS_PER_STEP === 0) yield TOPICS_PER_STEP * VALUE_WORK_BYTES;
    const place = placeIn(places);
    const isOfGroup = topic.startsWith(RETRY_PREFIX) || topic.startsWith(DEAD_LETTER_PREFIX);
    if (place === null || (!isOfGroup && isSystemTopic(state, topic))) continue;
    const kindNumber = kinds.get(place) ?? kinds.size;
    if (kindNumber === kinds.size) kinds.set(place, kindNumber);
    names.push(topic);
    kindNumbers.push(kindNumber);
    if (topic.startsWith(RETRY_PREFIX) && isReportedElsewhere(state, name, topic, places))
      reportedElsewhere.add(topic.slice(RETRY_PREFIX.length));
  }
  const topics = {
    names: JSON.stringify(names),
    kinds: [...kinds.keys()],
    kindNumbers: Uint32Array.from(kindNumbers),
  };
  return { topics, reportedElsewhere };
}

/** The brokers of a set whose settings the worker reads and records. */
export function recordedBrokersOf(state: MetadataState, name: GroupName): Broker[] {
  const brokers = [...(state.brokerSets.get(name)?.brokers.values() ?? [])];
  return brokers.filter(({ address }) => state.registrations.get(address)?.name === name);
}

function electionOf(state: MetadataState, name: GroupName, wallMs: number): SetTask['election'] {
  const set = state.brokerSets.get(name);
  if (set === undefined) return null;
  return {
    masterEpoch: set.masterEpoch,
    recordId: state.brokerSetHistory.findLast((record) => record.name === name)?.id ?? null,
    isRecent: hasNewMaster(state, name, wallMs, GOVERNANCE_LIMITS.restoreWithinMs),
    minInSyncReplicas: set.minInSyncReplicas ?? null,
    fixedCopies: set.fixedCopies ?? null,
    brokers: recordedBrokersOf(state, name),
  };
}

const topicsListing = (lists: ReadonlyMap<string, readonly GroupName[]>, name: GroupName): string[] =>
  [...lists].flatMap(([topic, sets]) => (sets.includes(name) ? topic : []));

export function brokersOf(
  state: MetadataState,
  name: GroupName,
): Result<Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'>> {
  const set = state.namedSets.get(name);
  const masterAddress = set?.addresses.get(0);
  if (set === undefined || masterAddress === undefined)
    return refused('notActive', `Broker set ${name} has no master at the moment.`);
  const slaveAddresses = [...set.addresses.values()].filter((address) => address !== masterAddress);
  return accepted({ cluster: set.cluster, set: name, masterAddress, slaveAddresses });
}

/**
 * The declaration that one set's master should apply now. Each master gets its settings at a time of its own, and
 * registers them later still. So a set that is to stop taking writes keeps its write queues until the routes show those
 * of a successor. Otherwise a producer could fetch a route without any, and its sends would fail until its next poll.
 */
function declarationAt(state: MetadataState, declared: DeclaredTopic, name: GroupName): DeclaredTopic {
  const topic = declarationInForce(state, declared, name);
  const own = topic.queues.filter(({ set }) => set === name);
  if (!state.rocketmqQueueChanges.has(topic.name)) return { ...topic, queues: own };
  const routedWriteQueues = (set: GroupName): number =>
    placeOf(state.topicQueues.get(topic.name), set)?.writeQueues ?? 0;
  const isSuccessorRouted = topic.queues.some(
    ({ set, writeQueues }) => writeQueues > 0 && routedWriteQueues(set) > 0,
  );
  const queues = own.map((counts) =>
    counts.writeQueues > 0 || isSuccessorRouted
      ? counts
      : { ...counts, writeQueues: routedWriteQueues(name) },
  );
  return { ...topic, queues };
}

/**
 * Whether a change of queues is adding the topic to this set. That change creates the topic itself, because
 * it also copies settings that only the other masters know.
 */
function isJoining({ rocketmqQueueChanges }: MetadataState, topic: string, name: GroupName): boolean {
  const change = rocketmqQueueChanges.get(topic);
  return change?.phase === 'preparing' && countsOn(change.from, name).readQueues === 0;
}

/** The consumer groups of the topics that name this set through an external cluster, each with its cluster. */
function* hostedReaders(state: MetadataState, name: GroupName): Steps<Map<string, string>> {
  const keys = [...state.externalClusters.values()].flatMap(({ key, brokerSet }) =>
    brokerSet === name ? key : [],
  );
  const readers = new Map<string, string>();
  for (const topic of keys.length === 0 ? [] : state.topics.values()) {
    yield VALUE_WORK_BYTES;
    if (topic.queues.some(({ group }) => keys.includes(group)))
      for (const reader of topic.readers ?? []) readers.set(reader.name, topic.cluster);
  }
  return readers;
}

export function* setTaskOf(
  state: MetadataState,
  name: GroupName,
  wallMs: number,
  idcLosses: readonly IdcLoss[] = [],
): Steps<Result<PackedSetTask>> {
  // The scan of the topics yields, and the state may change meanwhile. So everything that must be consistent is read
  // after the scan.
  const routed = yield* topicsOfSet(state, name);
  const hosted = yield* hostedReaders(state, name);
  const brokers = brokersOf(state, name);
  if (!brokers.ok) return brokers;
  const set = brokers.value;
  const groups = [...state.consumerGroups.values()].filter(({ cluster }) => cluster === set.cluster);
  return accepted({
    ...set,
    idc: idcOfSet(state, name),
    ...routed,
    idcLosses,
    otherSets: setsOfCluster(state, set.cluster).flatMap((other) => (other.name === name ? [] : other.name)),
    setCount: state.namedSets.size,
    election: electionOf(state, name, wallMs),
    declaredTopics: [...state.declaredTopics.values()]
      .filter((topic) => !isJoining(state, topic.name, name))
      .map((topic) => declarationAt(state, topic, name))
      .filter(({ queues }) => queues.length > 0),
    hasProxies: proxiesOf(state, set.cluster).length > 0,
    proxiedGroups: new Map([
      ...hosted,
      ...groups.filter((one) => one.proxiedTopics?.length).map((one) => [one.name, one.cluster] as const),
    ]),
    removedTopics: topicsListing(state.topicRemovals, name),
    orderedTopics: new Set(topicsListing(state.orderedTopics, name)),
    settledLetters: [...state.settledLetters.values()].filter((letters) => letters.set === name),
    declaredGroups: groups.map((group) => ({
      name: group.name,
      topics: group.topics ?? [],
      isBroadcasting: group.declaresBroadcasting ?? group.isBroadcasting,
      mayConsume: isWhollyPaused(group) ? false : (group.wasResumed ?? null),
    })),
  });
}

export type QueueChangeTask = {
  readonly change: RocketmqQueueChange;
  readonly sets: readonly (Pick<SetTask, 'cluster' | 'set' | 'masterAddress' | 'slaveAddresses'> & {
    /** Identifies the set's master. It changes with each election. */
    readonly master: string;
    /** The topic's declaration, with the queues that this set has in the current phase of the change. */
    readonly declared: DeclaredTopic;
    /** Whether the routes already show the queue counts of `declared`. */
    readonly isRouted: boolean;
  })[];
  readonly declaredGroups: readonly string[];
  /** The number of running queue changes, among which the worker's limit on requests per second is divided. */
  readonly changeCount: number;
};

export function queueChangeTaskOf(state: MetadataState, name: string): Result<QueueChangeTask> {
  const change = state.rocketmqQueueChanges.get(name);
  const topic = state.declaredTopics.get(name);
  if (change === undefined || topic === undefined)
    return refused('stale', `The change of the queues of ${name} has ended.`);
  const sets: QueueChangeTask['sets'][number][] = [];
  for (const set of groupsOf(change.from, change.to)) {
    const brokers = brokersOf(state, set);
    if (!brokers.ok) return brokers;
    const declared = declarationAt(state, topic, set);
    const routed = placeOf(state.topicQueues.get(name), set);
    sets.push({
      ...brokers.value,
      declared,
      master: `${brokers.value.masterAddress} ${state.brokerSets.get(set)?.masterEpoch}`,
      isRouted: declared.queues.every(
        (one) => one.readQueues === routed?.readQueues && one.writeQueues === routed.writeQueues,
      ),
    });
  }
  const declaredGroups = [...state.consumerGroups.values()]
    .filter(
      ({ cluster, topics = [] }) =>
        topics.some((one) => one === name) && sets.some((set) => set.cluster === cluster),
    )
    .map((group) => group.name);
  return accepted({ change, sets, declaredGroups, changeCount: state.rocketmqQueueChanges.size });
}
