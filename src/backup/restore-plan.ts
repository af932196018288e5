/**
 * Compares a backup with the state of a running tier, and lists the commands that bring back what is missing. Each command
 * is tried on a copy of that state, so the plan shows what the tier would refuse. Nothing is ever removed.
 */

import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { commandLine } from '../core/primitives/command-line.ts';
import { epoch, type GroupKey, parseGroupKey } from '../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../core/primitives/refusal.ts';
import { orphansOf } from '../core/state/applications/orphan-rules.ts';
import { ownershipOf } from '../core/state/applications/ownership.ts';
import { isOpen } from '../core/state/applications/request.ts';
import { markApplied } from '../core/state/apply.ts';
import { applyRule, type Command, type CommandType, checkLevel } from '../core/state/command.ts';
import { upgradedTopic } from '../core/state/earlier/stored-states.ts';
import { fileVersionOf, SHARED_ACCOUNTS } from '../core/state/groups/accounts.ts';
import { notGivenBack } from '../core/state/groups/releases.ts';
import { settingsOf } from '../core/state/groups/settings.ts';
import { highestEpoch } from '../core/state/queries.ts';
import type { BrokerSet } from '../core/state/rocketmq/broker-set-state.ts';
import { hostsToRestore } from '../core/state/rocketmq/inherited-hosts.ts';
import { runningRotation } from '../core/state/rotations/report-queries.ts';
import { TIER_RULE } from '../core/state/site-moves/drill-state.ts';
import type {
  BrokerGroup,
  ExternalCluster,
  MetadataState,
  MutableMetadata,
  RestoredEpochs,
  StopScope,
  Topic,
} from '../core/state/state.ts';
import { BASE_LEVEL } from '../core/state/state-parts.ts';
import { broadcastingPatch } from '../core/state/tier/consumer-groups.ts';
import { patchTo } from '../core/state/tier/patches.ts';
import { lowestTerm } from '../core/state/tier/restore.ts';
import { epochByClock, predecessorsAfter } from '../core/state/tier/succession.ts';
import { withChangeBegunAnew } from '../core/state/tier/topic-changes.ts';
import type { Backup } from './backup-file.ts';

/** The commands that a restore may contain. None of them removes anything, adds a token or names a master. */
export const RESTORE_COMMAND_TYPES = [
  'restore.begin',
  'restore.brokerSet',
  'restore.closedIdc',
  'restore.evacuatedGroup',
  'restore.evacuatedSet',
  'restore.orphan',
  'group.set',
  'group.noteLostUsers',
  'brokerSet.setPolicy',
  'brokerSet.inheritHost',
  'topic.add',
  'topic.set',
  'consumerGroup.add',
  'consumerGroup.set',
  'consumerGroup.setUndeclared',
  'rocketmqTopic.add',
  'rocketmqTopic.set',
  'application.set',
  'application.setPolicy',
  'application.enforceGrants',
  'request.add',
  'externalCluster.set',
  'lane.set',
  'keyValue.set',
  'naming.putKeyValue',
  'naming.setTopicNear',
  'return.setRule',
  'schedule.set',
  'reader.set',
  'automatic.stop',
] as const satisfies readonly CommandType[];
/** The plan is built from this type, so it cannot hold a command that the nodes would refuse as a step. */
export type RestoreCommand = Extract<Command, { type: (typeof RESTORE_COMMAND_TYPES)[number] | 'group.add' }>;

export type RestoreOptions = {
  /** If true, the backup's values and settings replace current ones that differ. */
  readonly overwrite: boolean;
  /** The topics to restore, as `cluster/topic`. An empty list restores everything, not only topics. */
  readonly topics: readonly string[];
  /** The epoch to start at, instead of the one derived from the clock. */
  readonly epoch: number | null;
};

export type RestoreStep = {
  readonly kind: string;
  readonly name: string;
  readonly action: 'add' | 'overwrite' | 'keep' | 'skip' | 'refused';
  readonly detail: string;
  /** The Raft command that carries out the step, or null if the step changes nothing. */
  readonly command: RestoreCommand | null;
};

export type RestorePlan = {
  /**
   * The command that starts the restore, if this tier (Raft group) replaces a lost one. The steps must then wait until
   * a leader has reached `term`.
   */
  readonly takeover: {
    readonly command: RestoreCommand;
    readonly epoch: number;
    readonly term: number;
  } | null;
  readonly steps: readonly RestoreStep[];
  /** The number of items that already match the backup. */
  readonly unchanged: number;
};

/**
 * One restorable item, such as a group or a topic. `saved` is its value in the backup, and `held` its value in the
 * running nodes. `add` and `overwrite` are the commands that restore it, or a string that says why it is not restored.
 */
type Item = {
  readonly kind: string;
  readonly name: string;
  readonly saved: unknown;
  readonly held: unknown;
  readonly add: RestoreCommand | string;
  /** Omitted if `add` also overwrites. */
  readonly overwrite?: RestoreCommand | string;
  /** A note that the plan shows if the item is restored. */
  readonly detail?: string;
};

type Sides = {
  readonly saved: MetadataState;
  readonly held: MetadataState;
  /** Who makes the change, and when. The receiving node replaces `by` with the id of the operator's token. */
  readonly author: { readonly by: string; readonly wallMs: number };
};

/**
 * Summarises a group's epochs in the backup. `findRestoredMaster` uses them to recognise a server whose data is from an
 * old epoch.
 */
export function epochRecordsOf(group: BrokerGroup): RestoredEpochs {
  if (group.reigns.length === 0 && group.restored !== undefined) return group.restored;
  const rank = group.kind === 'http' ? group.epoch : (group.syncSets.at(-1)?.version ?? 0);
  const withSharedAccounts = group.replicas
    .filter((replica) => fileVersionOf(replica) === SHARED_ACCOUNTS)
    .map(({ id }) => id);
  const retained = group.retained === undefined ? {} : { retained: group.retained.replicas };
  return { rank, lineages: group.reigns.map(({ lineage }) => lineage), withSharedAccounts, ...retained };
}

/**
 * Whether a group that is missing now was removed by `pollux group release`. Such a group is not restored, because its
 * servers were handed back to their owner.
 */
const wasReleased = ({ saved, held }: Sides, key: GroupKey): boolean =>
  saved.tierId === held.tierId || held.history.some(({ group }) => group === key);

function* groups(sides: Sides): Generator<Item> {
  const { saved, held, author } = sides;
  for (const group of saved.groups.values()) {
    const { key, cluster, name, kind, watchOnly, capabilities, owner, labels, master } = group;
    const settings = settingsOf(group);
    const present = held.groups.get(key);
    const isRelabelled = present?.owner !== owner || !isDeepStrictEqual(present.labels, labels);
    const add: RestoreCommand = {
      type: 'group.add',
      key,
      cluster,
      name,
      kind,
      watchOnly,
      capabilities,
      owner,
      labels,
      ...settings,
      ...author,
      replicas: group.replicas.map(({ id, site, endpoints, priority }) => ({
        id,
        site,
        endpoints,
        priority,
      })),
      preferredMaster: null,
      recordId: `restore-${randomUUID().slice(0, 13)}`,
      ...(watchOnly ? {} : { restored: { ...epochRecordsOf(group), ...(master !== null && { master }) } }),
      ...(group.asFound === undefined ? {} : { asFound: group.asFound }),
      ...(group.access && { access: group.access }),
      ...(group.fromSentinels && { fromSentinels: group.fromSentinels }),
      ...(group.includes === undefined ? {} : { includes: group.includes }),
    };
    yield {
      kind: 'group',
      name: key,
      saved: { ...settings, owner, labels },
      held: present && { ...settingsOf(present), owner: present.owner, labels: present.labels },
      add: wasReleased(sides, key) ? 'it was released; `pollux group add` adopts its servers again' : add,
      overwrite: { type: 'group.set', key, ...settings, ...(isRelabelled && { owner, labels }), ...author },
    };
  }
  for (const [key, release] of saved.tierId === held.tierId ? [] : saved.releases) {
    const left = notGivenBack(release).map(({ endpoints }) => endpoints.client);
    const add = `not given back: ${left.join(', ')}; see docs/guides/manage-redis.md#release-a-group`;
    if (left.length > 0) yield { kind: 'release', name: key, saved: left, held: undefined, add };
  }
}

/**
 * Lists the servers that were being added, drained or removed when the backup was taken. They are only reported,
 * because the lost nodes may have finished or abandoned the change afterwards.
 */
function* serverChanges({ saved, held }: Sides): Generator<Item> {
  for (const { key, replicas, pendingServers = [] } of saved.tierId === held.tierId
    ? []
    : saved.groups.values()) {
    const changing = replicas.filter(({ joining, leaving, drainedBy }) => joining ?? leaving ?? drainedBy);
    const names = [...changing, ...pendingServers.map(({ server }) => server)].map(
      ({ id, endpoints }) => `${id} (${endpoints.client})`,
    );
    const add = `being added, drained or removed: ${names.join(', ')}; see docs/guides/change-servers.md`;
    if (names.length > 0) yield { kind: 'change of servers', name: key, saved: names, held: undefined, add };
  }
}

function* readers(sides: Sides): Generator<Item> {
  const isSameTier = sides.saved.tierId === sides.held.tierId;
  for (const key of sides.saved.groups.keys()) {
    yield* itemsOf(
      'reader',
      sides,
      (state) => new Map(state.groups.get(key)?.readers?.map((one) => [`${key}/${one.name}`, one])),
      (reader) => ({
        // If the backup is from these same nodes, the reader's account is not restored, because its password may have
        // been revoked on purpose.
        add: isSameTier
          ? 'it was changed or removed; `pollux group reader add` sets it'
          : { type: 'reader.set', key, reader, ...sides.author },
      }),
    );
  }
}

/** If the backup is from these same nodes, they know better whether somebody has dealt with the users since. */
function* lostUsers({ saved, held }: Sides): Generator<Item> {
  if (saved.tierId === held.tierId) return;
  for (const { key, lostUsers: lost } of saved.groups.values()) {
    if (lost === undefined) continue;
    const add = { type: 'group.noteLostUsers', key, lost, restored: [] } as const;
    yield {
      kind: 'alert about lost users',
      name: key,
      saved: lost,
      held: held.groups.get(key)?.lostUsers,
      add,
    };
  }
}

const policyOf = ({ policy, onShortage, detectionMs, uncleanElection }: BrokerSet) => ({
  policy,
  onShortage,
  detectionMs,
  ...(uncleanElection && { uncleanElection }),
});

function* brokerSets({ saved, held, author }: Sides): Generator<Item> {
  const isSameTier = saved.tierId === held.tierId;
  for (const set of saved.brokerSets.values()) {
    const { cluster, name, masterEpoch, syncStateSetEpoch } = set;
    const brokers = [...set.brokers.values()]
      .filter(({ address }) => address !== '')
      .map(({ id, address, site }) => ({ id, address, site }));
    if (brokers.length === 0) continue;
    const present = held.brokerSets.get(name);
    // A restore raises the set's next broker id above `restoredEpoch`. A set with a lower one was only created by
    // brokers that registered at the new nodes, and still has to be restored.
    const isRestored = present !== undefined && (isSameTier || present.nextBrokerId > held.restoredEpoch);
    const known = { cluster, name, masterEpoch, syncStateSetEpoch, brokers, ...policyOf(set) };
    yield {
      kind: 'broker set',
      name: set.key,
      saved: policyOf(set),
      held: isRestored ? policyOf(present) : undefined,
      add: isSameTier
        ? 'it was removed; it reappears when its brokers register'
        : { type: 'restore.brokerSet', ...known },
      overwrite: {
        type: 'brokerSet.setPolicy',
        name,
        ...(present?.uncleanElection && { uncleanElection: false }),
        ...policyOf(set),
        ...author,
      },
    };
  }
}

/** In the same tier, a missing host was removed on purpose. */
function* brokerHosts({ saved, held }: Sides): Generator<Item> {
  if (saved.tierId === held.tierId) return;
  for (const { name, address, host } of hostsToRestore(saved))
    yield {
      kind: "broker's host",
      name: `${host} of ${name}`,
      saved: host,
      held: held.inheritedHosts.get(name)?.find((one) => one.address === address && one.host === host)?.host,
      add: { type: 'brokerSet.inheritHost', name, address, host },
    };
}

function* itemsOf<Key extends string, Value>(
  kind: string,
  { saved, held }: Sides,
  mapOf: (state: MetadataState) => ReadonlyMap<Key, Value> | undefined,
  commandsOf: (value: Value, key: Key) => Pick<Item, 'add' | 'overwrite'> & { readonly name?: string },
): Generator<Item> {
  const present = mapOf(held);
  for (const [key, value] of mapOf(saved) ?? [])
    yield { kind, name: key, saved: value, held: present?.get(key), ...commandsOf(value, key) };
}

/** Returns the topic with those fields blanked that `topic.set` can change, so that the rest can be compared. */
const fixedPartOf = (topic: Topic | undefined) => ({
  ...topic,
  owner: '',
  labels: {},
  retention: {},
  readers: [],
  writeStop: null,
  batchBytes: 0,
  kafkaNotes: [],
  leftClusters: [],
  leftGroups: [],
  completeSinceWallMs: 0,
});

/** Dead letters that were settled since the backup are no difference in the declaration. */
const declaredPartOf = (external: ExternalCluster | undefined) =>
  external && { ...external, settledLetters: [] };

function* externalClusters({ saved, held, author }: Sides): Generator<Item> {
  for (const [name, external] of saved.externalClusters)
    yield {
      kind: 'external cluster',
      name,
      saved: declaredPartOf(external),
      held: declaredPartOf(held.externalClusters.get(name)),
      add: { type: 'externalCluster.set', external, ...author },
    };
}

/** A topic must not come back open, so its grants are restored before it, unless its application brings them back. */
function* orphans({ saved, held }: Sides, { restoresApplications = true } = {}): Generator<Item> {
  const { ofTopic } = ownershipOf(held.applications.values());
  const withoutApplication = [...saved.applications]
    .filter(([key]) => !restoresApplications || held.applications.has(key))
    .flatMap(([, application]) => orphansOf(application))
    .filter(({ cluster, name }) => !held.topics.has(`${cluster}/${name}`) && !held.declaredTopics.has(name));
  for (const orphan of [...saved.orphanedTopics.values(), ...withoutApplication]) {
    if (ofTopic(orphan.cluster, orphan.name) !== null) continue;
    const name = `${orphan.cluster}/${orphan.name}`;
    const present = held.orphanedTopics.get(name);
    yield {
      kind: 'grants of topic',
      name,
      saved: orphan,
      // The record of a removal would not protect the restored topic.
      held: present?.isRemoved && !orphan.isRemoved ? undefined : present,
      add: { type: 'restore.orphan', orphan },
    };
  }
}

function* topics(sides: Sides): Generator<Item> {
  // A stop of writes names a log index of the tier that was saved, and lasts a day at most.
  for (const [key, { writeStop: _, ...original }] of sides.saved.topics) {
    const held = sides.held.topics.get(key);
    const topic = upgradedTopic(sides.saved, withChangeBegunAnew(original), held);
    const { cluster, name, owner } = topic;
    const patches = {
      labels: patchTo(topic.labels, held?.labels),
      retention: patchTo(topic.retention, held?.retention),
    };
    yield {
      kind: 'topic',
      name: key,
      saved: topic,
      held,
      add: { type: 'topic.add', topic },
      overwrite: isDeepStrictEqual(fixedPartOf(topic), fixedPartOf(held))
        ? { type: 'topic.set', cluster, name, owner, ...patches, ...sides.author }
        : 'it differs; remove it first to restore the version in the backup',
      ...(topic.retention !== original.retention &&
        held === undefined && { detail: 'never trimmed, until `pollux topic set --keep-acknowledged`' }),
    };
  }
}

/** A new tier refuses undeclared consumer groups. The restore must allow them if the lost tier did. */
function* undeclaredGroups({ saved, held, author }: Sides): Generator<Item> {
  const { refusesUndeclared } = saved;
  if (refusesUndeclared === held.refusesUndeclared) return;
  yield {
    kind: 'policy',
    name: `${refusesUndeclared ? 'refuse' : 'allow'} undeclared consumer groups`,
    saved: refusesUndeclared,
    held: saved.tierId === held.tierId ? held.refusesUndeclared : undefined,
    add: { type: 'consumerGroup.setUndeclared', refusesUndeclared, ...author },
  };
}

/**
 * A consumer group's pauses are restored only if the group itself is missing. An existing group keeps its current
 * pauses, which are newer than the backup's.
 */
function* consumerGroups({ saved, held, author }: Sides): Generator<Item> {
  for (const [key, group] of saved.consumerGroups) {
    const {
      allocationPolicy: _policy,
      paused: _paused,
      wasResumed: _resumed,
      proxiedTopics: _proxied,
      isBroadcasting: _broadcasting,
      ...declared
    } = group;
    const { cluster, name, owner, topics = [], maxInFlight = null } = group;
    const present = held.consumerGroups.get(key);
    const patches = {
      labels: patchTo(group.labels, present?.labels),
      retry: patchTo(group.retry, present?.retry),
      ...broadcastingPatch(group.declaresBroadcasting === true, present),
    };
    yield {
      kind: 'consumer group',
      name: key,
      saved: { ...group, pauses: [], wasResumed: true, proxiedTopics: [], isBroadcasting: true },
      held: present && { ...present, pauses: [], wasResumed: true, proxiedTopics: [], isBroadcasting: true },
      add: { type: 'consumerGroup.add', ...declared },
      overwrite: {
        type: 'consumerGroup.set',
        cluster,
        name,
        owner,
        topics,
        maxInFlight,
        ...patches,
        ...author,
      },
      ...(present === undefined && group.pauses && { detail: 'paused as in the backup' }),
    };
  }
}

/** Applications follow their topics and consumer groups. The policy is restored as for undeclared consumer groups. */
function* applications({ saved, held, author }: Sides): Generator<Item> {
  for (const [name, application] of saved.applications) {
    const present = held.applications.get(name);
    yield {
      kind: 'application',
      name,
      saved: { ...application, appliedWallMs: 0 },
      held: present && { ...present, appliedWallMs: 0 },
      add: { type: 'application.set', application, ...author },
    };
  }
  for (const [name, lane] of saved.lanes)
    yield {
      kind: 'lane',
      name,
      saved: lane,
      held: held.lanes.get(name),
      add: { type: 'lane.set', ...lane, ...author },
    };
  for (const [name, request] of saved.requests)
    if (isOpen(request, author.wallMs))
      yield {
        kind: 'request',
        name,
        saved: request,
        held: held.requests.get(name),
        add: { type: 'request.add', request },
      };
  const { requiresApplication, requiresApproval, enforcesGrants: isEnforced } = saved;
  const isSameTier = saved.tierId === held.tierId;
  if (isEnforced !== held.enforcesGrants)
    yield {
      kind: 'policy',
      name: `${isEnforced ? '' : 'do not '}enforce grants`,
      saved: isEnforced,
      held: isSameTier ? held.enforcesGrants : undefined,
      add: { type: 'application.enforceGrants', isEnforced, ...author },
    };
  if (requiresApplication === held.requiresApplication && requiresApproval === held.requiresApproval) return;
  yield {
    kind: 'policy',
    name: `${requiresApplication ? 'refuse' : 'allow'} topics and consumer groups without an application`,
    saved: [requiresApplication, requiresApproval],
    held: isSameTier || !requiresApplication ? [held.requiresApplication, held.requiresApproval] : undefined,
    add: {
      type: 'application.setPolicy',
      requiresApplication,
      ...(requiresApproval && { requiresApproval }),
      ...author,
    },
  };
}

function* configuration(sides: Sides): Generator<Item> {
  const { saved, author } = sides;
  yield* itemsOf(
    'key-value',
    sides,
    (state) => state.keyValues,
    (value, key) => ({ add: { type: 'keyValue.set', key, value } }),
  );
  for (const namespace of saved.namespaces.keys()) {
    yield* itemsOf(
      'RocketMQ key-value',
      sides,
      (state) => state.namespaces.get(namespace),
      (value, key) => ({
        name: `${namespace}/${key}`,
        add: { type: 'naming.putKeyValue', namespace, key, value },
      }),
    );
  }
  yield* itemsOf(
    'RocketMQ topic',
    sides,
    (state) => state.declaredTopics,
    (topic) => {
      const { name, queues, permission, owner } = topic;
      const labels = patchTo(topic.labels, sides.held.declaredTopics.get(name)?.labels);
      return {
        add: { type: 'rocketmqTopic.add', topic, near: null, ...author },
        overwrite: { type: 'rocketmqTopic.set', name, queues, permission, owner, labels, ...author },
      };
    },
  );
  yield* itemsOf(
    'near rule',
    sides,
    (state) => state.topicNears,
    (near, topic) => ({ add: { type: 'naming.setTopicNear', topic, near, ...author } }),
  );
  yield* itemsOf(
    'return rule',
    sides,
    (state) => state.returnRules,
    (rule, key) => {
      const scope =
        key === TIER_RULE
          ? ({ kind: 'all' } as const)
          : ({ kind: 'group', group: parseGroupKey(key) } as const);
      return { add: { type: 'return.setRule', scope, rule, ...author } };
    },
  );
}

const scopeName = (scope: StopScope): string =>
  scope.kind === 'all' ? 'everywhere' : scope.kind === 'idc' ? `IDC ${scope.site}` : scope.group;

/**
 * Restores pauses of automatic failover and evacuations of IDCs, but only onto nodes that replace lost ones. If the
 * backup is from these same nodes, their current state is newer.
 */
function* brakes(sides: Sides): Generator<Item> {
  if (sides.saved.tierId === sides.held.tierId) return;
  yield* itemsOf(
    'stop',
    sides,
    ({ stops }) => new Map(stops.map((stop) => [scopeName(stop.scope), stop])),
    (stop) => ({
      add:
        (stop.untilWallMs ?? Number.POSITIVE_INFINITY) > sides.author.wallMs
          ? { type: 'automatic.stop', stop }
          : 'this pause of automatic failover has expired',
    }),
  );
  yield* itemsOf(
    'closed IDC',
    sides,
    (state) => state.idcStates,
    (state, idc) => ({
      add:
        runningRotation(sides.saved) === null
          ? { type: 'restore.closedIdc', idc, state }
          : `a rotation had closed it, and does not go on; \`${commandLine('idc return', [idc])}\` brings its masters back`,
    }),
  );
  yield* itemsOf(
    'evacuated group',
    sides,
    (state) => state.evacuatedFrom,
    (idc, key) => ({ add: { type: 'restore.evacuatedGroup', key, idc } }),
  );
  yield* itemsOf(
    'evacuated broker set',
    sides,
    (state) => state.evacuatedSets,
    (idc, key) => ({ add: { type: 'restore.evacuatedSet', key, idc } }),
  );
}

/** A drill schedule is restored with the record of its past runs, so that it does not run twice in one time window. */
function* schedules({ saved, held, author }: Sides): Generator<Item> {
  for (const [name, { rule, progress }] of saved.schedules) {
    const add = { type: 'schedule.set', rule, progress, ...author } as const;
    yield { kind: 'rotation schedule', name, saved: rule, held: held.schedules.get(name)?.rule, add };
  }
}

/**
 * Consumer groups are restored before topics, so that their pauses apply at once and nothing unread is
 * trimmed.
 */
const ITEM_SOURCES = [
  groups,
  serverChanges,
  readers,
  lostUsers,
  brokerSets,
  brokerHosts,
  brakes,
  consumerGroups,
  undeclaredGroups,
  externalClusters,
  orphans,
  topics,
  configuration,
  applications,
  schedules,
];

function tryOn(copy: MutableMetadata, command: RestoreCommand): Result<null> {
  const known = checkLevel(command, copy.featureLevel);
  if (!known.ok) return known;
  markApplied(copy, { index: copy.appliedIndex + 1, term: copy.appliedTerm });
  return applyRule(copy, command);
}

function stepFor(item: Item, copy: MutableMetadata, { overwrite }: RestoreOptions): RestoreStep {
  const { kind, name } = item;
  const without = (action: RestoreStep['action'], detail: string): RestoreStep => ({
    kind,
    name,
    action,
    detail,
    command: null,
  });
  const isMissing = item.held === undefined;
  const command = isMissing ? item.add : (item.overwrite ?? item.add);
  if (typeof command === 'string') return without(isMissing ? 'skip' : 'keep', command);
  if (!isMissing && !overwrite)
    return without('keep', 'it differs; --overwrite restores the version in the backup');
  const tried = tryOn(copy, command);
  if (!tried.ok) return without('refused', tried.refusal.message);
  return { kind, name, action: isMissing ? 'add' : 'overwrite', detail: item.detail ?? '', command };
}

function needsTakeover(sides: Sides, options: RestoreOptions): boolean {
  const { saved, held } = sides;
  if (saved.tierId === held.tierId || options.topics.length > 0) return false;
  if (held.restoredEpoch === 0) return true;
  return [...saved.groups.keys()].some((key) => !held.groups.has(key) && !wasReleased(sides, key));
}

function planTakeover(
  { header, state }: Backup,
  tier: Backup,
  { author }: Sides,
  options: RestoreOptions,
): Result<RestorePlan['takeover']> {
  if (options.epoch === null && tier.header.takenAt < header.takenAt) {
    return refused(
      'staleEpoch',
      `The clock of ${tier.header.node} says ${tier.header.takenAt}, and the backup is of ${header.takenAt}. New epochs are derived from the clock: correct it, or give the first epoch with --epoch.`,
    );
  }
  const first = options.epoch ?? epochByClock(author.wallMs);
  const highest = Math.max(state.restoredEpoch, ...[...state.groups.values()].map(highestEpoch));
  if (first <= highest) {
    return refused(
      'staleEpoch',
      `The restore would begin at epoch ${first}, and the backup knows epoch ${highest}. Name one with --epoch, above all that the lost tier may have reached.`,
    );
  }
  const detail = `restored from the backup of tier ${header.tierId} of ${header.takenAt}, above epoch ${first}`;
  const command: RestoreCommand = {
    type: 'restore.begin',
    epoch: epoch(first),
    predecessors: predecessorsAfter(tier.state, state),
    detail,
    ...author,
  };
  const tried = tryOn(tier.state, command);
  return tried.ok
    ? accepted({ command, epoch: tier.state.restoredEpoch, term: lowestTerm(tier.state) })
    : tried;
}

/**
 * Plans the restore of `backup`. `tier` is a fresh backup of the nodes to restore into; planning applies each step to
 * that copy of their state.
 */
export function planRestore(backup: Backup, tier: Backup, options: RestoreOptions): Result<RestorePlan> {
  if (tier.state.featureLevel < BASE_LEVEL)
    return refused(
      'upgradeUnfinished',
      'The nodes to restore into have not finished their upgrade. Run `pollux tier upgrade finish`, then try again.',
    );
  const unknown = options.topics.find((key) => !backup.state.topics.has(key));
  if (unknown !== undefined)
    return refused(
      'invalidRequest',
      `The backup has no topic ${unknown}; --cluster chooses another cluster.`,
    );
  const author = { by: 'restore', wallMs: Date.parse(tier.header.takenAt) };
  const sides = { saved: backup.state, held: tier.state, author };
  const takeover = needsTakeover(sides, options)
    ? planTakeover(backup, tier, sides, options)
    : accepted(null);
  if (!takeover.ok) return takeover;
  const items =
    options.topics.length > 0
      ? [...orphans(sides, { restoresApplications: false }), ...topics(sides)].filter(({ name }) =>
          options.topics.includes(name),
        )
      : ITEM_SOURCES.flatMap((of) => [...of(sides)]);
  const steps = items
    .filter(({ saved, held }) => !isDeepStrictEqual(saved, held))
    .map((item) => stepFor(item, tier.state, options));
  return accepted({ takeover: takeover.value, steps, unchanged: items.length - steps.length });
}
