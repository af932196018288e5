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

export const findTopic = (state: MetadataState, cluster: ClusterName, name: TopicName): Topic | null =>
  state.topics.get(topicKey(cluster, name)) ?? null;

export const findConsumerGroup = (
  state: MetadataState,
  cluster: ClusterName,
  name: ConsumerGroupName,
): ConsumerGroup | null => state.consumerGroups.get(consumerGroupKey(cluster, name)) ?? null;

export const findReplica = (group: BrokerGroup, id: ReplicaId): Replica | null =>
  group.replicas.find((replica) => replica.id === id) ?? null;

/** Master of the epoch that is active, or was last; null before the first. Whether it reigns now, `phase` says. */
export const masterOf = (group: BrokerGroup): Replica | null =>
  group.master === null ? null : findReplica(group, group.master);

/** Another tier controls most of the group's servers, so this one controls none. */
export const isLostToOtherTier = ({ replicas }: BrokerGroup): boolean =>
  2 * replicas.filter(({ stranger }) => stranger === 'otherTier').length > replicas.length;

/** No client is told the master's address, because what answers there is not this tier's master. */
export const isMasterHidden = (group: BrokerGroup): boolean =>
  masterOf(group)?.stranger !== undefined || isLostToOtherTier(group);

/** The rule that producers use: the newest in force. Null before the first promotion. */
export const activeSyncSet = (group: BrokerGroup): SyncSet | null => group.syncSets.at(-1) ?? null;

/** Whether a rule in force counts on the replica. */
export const isNamedByRules = ({ syncSets }: BrokerGroup, id: ReplicaId): boolean =>
  syncSets.some(({ members }) => members.some(({ replica }) => replica === id));

/** k: members that acknowledge a write beside the master. More than there are members means that none ever is. */
export const acknowledgingCount = ({ members, rule }: Pick<SyncSet, 'members' | 'rule'>): number =>
  rule.kind === 'allOf' ? members.length : rule.k;

/**
 * Whether a slave streams from its master and has all that the epoch began with. A new sync set begins with no member caught
 * up, and the set before it stays until enough are. A replica that was caught up in that set, and is still a member, counts
 * as caught up meanwhile.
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

/** Every look at a group asks for its stop, and there may be as many stops as groups. The list is replaced with each change. */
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

/** The stop of the whole tier, else of an IDC that the group or broker set stands in, else its own. */
export function widestStop(
  { stops }: Pick<MetadataState, 'stops'>,
  key: GroupKey,
  standsIn: (site: SiteName) => boolean,
): AutomaticStop | null {
  const { wide, ofGroups } = indexOf(stops);
  return wide.find(({ scope }) => scope.kind !== 'idc' || standsIn(scope.site)) ?? ofGroups.get(key) ?? null;
}

/**
 * The stop that keeps automatic action from this group, the widest first; null where it may go on.
 *
 * A stop of an IDC applies to the groups whose master stands in that IDC, because maintenance there disturbs these masters.
 * If one replica were enough, stopping one IDC would stop nearly every group of the tier. A group that never had a master
 * is stopped where any of its replicas stands in that IDC.
 */
export function isAutomaticStopped(
  state: Pick<MetadataState, 'stops'>,
  group: BrokerGroup,
): AutomaticStop | null {
  const master = masterOf(group);
  const standsIn = master === null ? group.replicas : [master];
  return widestStop(state, group.key, (site) => standsIn.some((replica) => replica.site === site));
}

/** The group came from a backup, and neither the leader nor an operator has named its master yet. */
export const awaitsRestoredMaster = ({ restored, phase }: BrokerGroup): boolean =>
  restored !== undefined &&
  phase.kind === 'fencing' &&
  phase.reason === 'adoption' &&
  phase.preferred === null;

/** The group came from a backup, and has had no epoch in this tier. */
export const isBeingRestored = ({ restored, master }: BrokerGroup): boolean =>
  restored !== undefined && master === null;

export function isManagedRedis(state: MetadataState, key: GroupKey): boolean {
  const group = state.groups.get(key);
  return group?.kind === 'redis' && !group.watchOnly;
}
