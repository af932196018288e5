/** Pure look-ups in the replicated state that several folders need. They answer null where there is nothing. */
import {
  type ClusterName,
  type ConsumerGroupName,
  type Epoch,
  epoch,
  type GroupKey,
  type ReplicaId,
  type SiteName,
  type TopicName,
} from '../primitives/identifiers.ts';
import type {
  AutomaticStop,
  BrokerGroup,
  ConsumerGroup,
  MetadataState,
  Replica,
  SyncSet,
  Topic,
} from './state.ts';

export const topicKey = (cluster: ClusterName, name: TopicName): string => `${cluster}/${name}`;

export const consumerGroupKey = (cluster: ClusterName, name: ConsumerGroupName): string =>
  `${cluster}/${name}`;

export const findGroup = (state: MetadataState, key: GroupKey): BrokerGroup | null =>
  state.groups.get(key) ?? null;

export const findTopic = (
  state: Pick<MetadataState, 'topics'>,
  cluster: ClusterName,
  name: TopicName,
): Topic | null => state.topics.get(topicKey(cluster, name)) ?? null;

export const findConsumerGroup = (
  state: MetadataState,
  cluster: ClusterName,
  name: ConsumerGroupName,
): ConsumerGroup | null => state.consumerGroups.get(consumerGroupKey(cluster, name)) ?? null;

export const findReplica = (group: BrokerGroup, id: ReplicaId): Replica | null =>
  group.replicas.find((replica) => replica.id === id) ?? null;

/**
 * The master of the current or last active epoch; null before the first. `phase` says whether it is still the
 * master.
 */
export const masterOf = (group: BrokerGroup): Replica | null =>
  group.master === null ? null : findReplica(group, group.master);

/**
 * Whether another pollux tier has taken over most of the group's servers. This tier then controls none of them. A server
 * that has been away since a restore does not count, because this tier has never had it. For a successor one server is
 * enough, because a recovery makes a master of the only server that is left. An operator who removes such a server has
 * given its data up, which is the only way on if the server is gone for good.
 */
export function isLostToOtherTier(group: BrokerGroup): boolean {
  if (!group.replicas.some(isOfOtherTier)) return false;
  const kept = group.replicas.filter(({ isOfSuccessor, leaving }) => !(isOfSuccessor && leaving));
  if (kept.some(({ isOfSuccessor }) => isOfSuccessor)) return true;
  const own = kept.filter((replica) => !isAwaySinceRestore(group, replica));
  return 2 * own.filter(isOfOtherTier).length > own.length;
}

const isOfOtherTier = ({ stranger }: Replica): boolean => stranger === 'otherTier';

/** Whether a restored group has got its master without this server, and has not admitted the server since. */
export const isAwaySinceRestore = ({ restored, master }: BrokerGroup, { incarnation }: Replica): boolean =>
  restored !== undefined && master !== null && incarnation === null;

/**
 * True if the server at the master's address is not this tier's master. Clients are then not given that
 * address.
 */
export const isMasterHidden = (group: BrokerGroup): boolean =>
  masterOf(group)?.stranger !== undefined || isLostToOtherTier(group);

/** The newest sync set, which decides the acknowledgements that producers wait for. Null before any promotion. */
export const activeSyncSet = (group: BrokerGroup): SyncSet | null => group.syncSets.at(-1) ?? null;

/** Whether the replica is a member of any sync set that is still in force. */
export const isNamedByRules = ({ syncSets }: BrokerGroup, id: ReplicaId): boolean =>
  syncSets.some(({ members }) => members.some(({ replica }) => replica === id));

/**
 * k: the number of members that must acknowledge a write in addition to the master. If it exceeds the
 * members, no write is acknowledged.
 */
export const acknowledgingCount = ({ members, rule }: Pick<SyncSet, 'members' | 'rule'>): number =>
  rule.kind === 'allOf' ? members.length : rule.k;

/**
 * Whether a slave replicates from the master and has all data from before this epoch. A new sync set starts
 * with no member marked as caught up, and the previous set stays in force until enough are. Meanwhile a
 * member counts as caught up if it was so in the previous set.
 */
export function isCaughtUp(group: BrokerGroup, { id, incarnation, stranger }: Replica): boolean {
  if (stranger !== undefined) return false;
  const epochOfNewest = activeSyncSet(group)?.epoch;
  for (const set of group.syncSets.toReversed()) {
    const member = set.members.find((one) => one.replica === id && one.incarnation === incarnation);
    if (member === undefined || set.epoch !== epochOfNewest) return false;
    if (member.caughtUp) return true;
  }
  return false;
}

/** Highest epoch ever given out in the group: that of its active epoch, or of the phase under way. */
export const highestEpoch = (group: BrokerGroup): Epoch =>
  group.phase.kind === 'active' ? group.epoch : epoch(Math.max(group.epoch, group.phase.epoch));

type StopIndex = { readonly wide: AutomaticStop[]; readonly ofGroups: Map<GroupKey, AutomaticStop> };

/**
 * An index of the pauses of automation, because every check of a group needs one look-up and there may be one
 * pause per group. The key is the list, which is replaced on every change.
 */
const STOP_INDEXES = new WeakMap<MetadataState['stops'], StopIndex>();

function indexOf(stops: MetadataState['stops']): StopIndex {
  const known = STOP_INDEXES.get(stops);
  if (known !== undefined) return known;
  const index: StopIndex = { wide: [], ofGroups: new Map() };
  for (const stop of stops) {
    if (stop.scope.kind === 'group') index.ofGroups.set(stop.scope.group, stop);
    else if (stop.scope.kind === 'all') index.wide.unshift(stop);
    else index.wide.push(stop);
  }
  STOP_INDEXES.set(stops, index);
  return index;
}

/** The widest pause that applies to a group or broker set: a global pause, else one of its IDC, else its own. */
export function widestStop(
  { stops }: Pick<MetadataState, 'stops'>,
  key: GroupKey,
  standsIn: (site: SiteName) => boolean,
): AutomaticStop | null {
  const { wide, ofGroups } = indexOf(stops);
  return wide.find(({ scope }) => scope.kind !== 'idc' || standsIn(scope.site)) ?? ofGroups.get(key) ?? null;
}

/**
 * The widest pause of automation that applies to this group, or null.
 *
 * A pause of an IDC applies to the groups whose master is in that IDC, because maintenance there disturbs
 * these masters. If any server in the IDC were enough, it would pause nearly every group of the tier. Only
 * for a group that has never had a master does any server count.
 */
export function isAutomaticStopped(
  state: Pick<MetadataState, 'stops'>,
  group: BrokerGroup,
): AutomaticStop | null {
  const master = masterOf(group);
  const standsIn = master === null ? group.replicas : [master];
  return widestStop(state, group.key, (site) => standsIn.some((replica) => replica.site === site));
}

/** Whether the group came from a backup, and neither the leader nor an operator has named its master yet. */
export const awaitsRestoredMaster = ({ restored, phase }: BrokerGroup): boolean =>
  restored !== undefined &&
  phase.kind === 'fencing' &&
  phase.reason === 'adoption' &&
  phase.preferred === null;

/** Whether the group came from a backup, and has had no master since the restore. */
export const isBeingRestored = ({ restored, master }: BrokerGroup): boolean =>
  restored !== undefined && master === null;

export function isManagedRedis(state: Pick<MetadataState, 'groups'>, key: GroupKey): boolean {
  const group = state.groups.get(key);
  return group?.kind === 'redis' && !group.watchOnly;
}
