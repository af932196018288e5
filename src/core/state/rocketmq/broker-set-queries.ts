/** Pure look-ups in the replicated state for RocketMQ. */

import { DEFAULT_CLUSTER } from '../../primitives/command-line.ts';
import { type GroupKey, type GroupName, groupKey, type SiteName } from '../../primitives/identifiers.ts';
import { BROKER_SET_DETECTION_MS } from '../../primitives/limits.ts';
import { widestStop } from '../queries.ts';
import { movableKey } from '../site-moves/drill-state.ts';
import type { AutomaticStop, MetadataState } from '../state.ts';
import { type Broker, type BrokerSet, type NamedSet, PERMISSION_BITS } from './broker-set-state.ts';

export function findBrokerSetByKey(state: MetadataState, key: GroupKey): BrokerSet | null {
  for (const set of state.brokerSets.values()) if (set.key === key) return set;
  return null;
}

export const masterBrokerOf = (set: BrokerSet): Broker | null =>
  set.master === null ? null : (set.brokers.get(set.master) ?? null);

/**
 * Whether the `brokerPermission` of the set's master forbids writes. Every broker has a topic that is named after its
 * broker set, and such a master registers that topic as read-only.
 */
export function isRegisteredReadOnly({ namedSets, topicQueues }: MetadataState, name: GroupName): boolean {
  if (namedSets.get(name)?.writePermission !== 'asRegistered') return false;
  const permission = topicQueues.get(name)?.find((queues) => queues.name === name)?.permission ?? 0;
  return (permission & PERMISSION_BITS.readWrite) === PERMISSION_BITS.read;
}

/**
 * Whether a deposed broker may still believe that it is the master. It may if it lost id 0 in an election and
 * has not registered in another role since, or if it is not registered at all.
 */
export function claimsToBeMaster(
  { registrations }: Pick<MetadataState, 'registrations'>,
  set: BrokerSet,
  { id, address }: Pick<Broker, 'id' | 'address'>,
): boolean {
  if (set.master === null || id === set.master || address === '') return false;
  const registration = registrations.get(address);
  return registration?.name !== set.name || registration.brokerId === null;
}

export type MasterEpoch = { readonly brokerId: number; readonly epoch: number };

/** The most recent earlier epoch in which another broker was the master. */
export function formerMasterEpoch(
  { brokerSetHistory }: Pick<MetadataState, 'brokerSetHistory'>,
  { name, master, masterEpoch }: BrokerSet,
): MasterEpoch | null {
  const record = brokerSetHistory.findLast(
    (kept) => kept.name === name && kept.masterEpoch < masterEpoch && kept.to !== null && kept.to !== master,
  );
  return record === undefined || record.to === null
    ? null
    : { brokerId: record.to, epoch: record.masterEpoch };
}

/** Whether the set's newest election, other than its first, was within this time. */
export function hasNewMaster(
  { brokerSetHistory }: MetadataState,
  name: GroupName,
  wallMs: number,
  withinMs: number,
): boolean {
  const record = brokerSetHistory.findLast((kept) => kept.name === name);
  return record !== undefined && record.reason !== 'firstMaster' && wallMs - record.wallMs < withinMs;
}

export function brokerByAddress(set: BrokerSet, address: string): Broker | null {
  for (const broker of set.brokers.values()) if (broker.address === address) return broker;
  return null;
}

/** Whether the set has never had a master, and so has no messages. The first broker to ask may then be elected. */
export const wasNeverMastered = (set: BrokerSet): boolean =>
  set.master === null && set.syncStateSet.length === 0 && !set.unproven;

/** Whether `broker` is known to be outside the IDC of `master`. */
export const isRemote = (master: Broker, broker: Broker | undefined): boolean =>
  master.site !== null && broker !== undefined && broker.site !== null && broker.site !== master.site;

/** Whether any member of the sync state set is known to be outside the master's IDC. */
export function hasRemoteMember(set: BrokerSet): boolean {
  const master = masterBrokerOf(set);
  return master !== null && set.syncStateSet.some((id) => isRemote(master, set.brokers.get(id)));
}

/** Whether `syncStateSet` drops the last member outside the master's IDC, although the set's policy forbids that. */
export const losesLastRemoteMember = (set: BrokerSet, syncStateSet: readonly number[]): boolean =>
  set.policy === 'cross-idc' &&
  set.onShortage === 'block' &&
  hasRemoteMember(set) &&
  !hasRemoteMember({ ...set, syncStateSet });

/**
 * Whether the policy wants a member outside the master's IDC and such a broker exists, but none is in the
 * sync state set.
 */
export function isDegraded(set: BrokerSet): boolean {
  const master = masterBrokerOf(set);
  if (master === null || set.policy !== 'cross-idc' || hasRemoteMember(set)) return false;
  return [...set.brokers.values()].some((broker) => isRemote(master, broker));
}

/** Whether a drill is about to move the set's master, or is waiting for slaves to follow the new one. */
export const isBeingMoved = ({ drillMoves }: MetadataState, { key }: BrokerSet): boolean =>
  drillMoves.get(movableKey({ group: key, isBrokerSet: true }))?.state === 'moving';

/** The IDC in which consumers read the set's queues: that of its master, or without one that of its first slave. */
export function idcOfSet({ namedSets, registrations }: MetadataState, name: GroupName): SiteName | null {
  const addresses = namedSets.get(name)?.addresses;
  const address = addresses?.get(0) ?? addresses?.get(Math.min(...addresses.keys()));
  return registrations.get(address ?? '')?.site ?? null;
}

/** The registered broker sets of a cluster. */
export const setsOfCluster = ({ namedSets }: MetadataState, cluster: string): NamedSet[] =>
  [...namedSets.values()].filter((set) => set.cluster === cluster);

/**
 * The broker sets that a request's `cluster` selects. All sets are selected if no cluster is given, or if it is the
 * default cluster while that has no sets and pollux manages only RocketMQ.
 */
export function setsMeantBy(state: MetadataState, cluster: string | undefined): NamedSet[] {
  const own = cluster === undefined ? [] : setsOfCluster(state, cluster);
  const meansAll =
    cluster === undefined || (cluster === DEFAULT_CLUSTER && own.length === 0 && state.groups.size === 0);
  return meansAll ? [...state.namedSets.values()] : own;
}

/** Whether the nodes withhold the master's replication address from this broker; see `forks.ts`. */
export const isKeptFromMaster = ({ fork }: Broker): boolean =>
  fork !== undefined && fork.verdict !== 'truncates';

/** The master's addresses, as sent to a slave. `haAddress` is null while that slave must not replicate. */
type MasterAddresses = { readonly address: string; readonly haAddress: string | null };

/** The address of a set's elected master, or else that of the broker that is registered with id 0. */
export function masterAddressOf(state: MetadataState, name: GroupName): string | undefined {
  const set = state.brokerSets.get(name);
  return (set && masterBrokerOf(set)?.address) ?? state.namedSets.get(name)?.addresses.get(0);
}

/** The addresses of the master that a slave replicates from. They come from its last registration, even one as a slave. */
export function masterAddressesOf(
  state: MetadataState,
  name: GroupName,
  slaveAddress: string,
): MasterAddresses | null {
  const set = state.brokerSets.get(name);
  const elected = set === undefined ? null : masterBrokerOf(set);
  const address = masterAddressOf(state, name);
  if (address === undefined || address === '') return null;
  const haAddress = state.registrations.get(address)?.haAddress ?? elected?.haAddress ?? null;
  if (haAddress === null) return null;
  const slave = set === undefined ? null : brokerByAddress(set, slaveAddress);
  return { address, haAddress: slave !== null && isKeptFromMaster(slave) ? null : haAddress };
}

export function findNamedSetByKey(state: MetadataState, key: GroupKey): NamedSet | null {
  for (const set of state.namedSets.values()) if (groupKey(set.cluster, set.name) === key) return set;
  return null;
}

/**
 * The widest pause of automation that applies to this set, or null. A pause of an IDC applies if the master
 * is there, or, without a master, if all candidates are there.
 */
export function stopOfBrokerSet(state: Pick<MetadataState, 'stops'>, set: BrokerSet): AutomaticStop | null {
  const ids = set.master !== null ? [set.master] : set.unproven ? [...set.brokers.keys()] : set.syncStateSet;
  return widestStop(
    state,
    set.key,
    (site) => ids.length > 0 && ids.every((id) => set.brokers.get(id)?.site === site),
  );
}

/** The ordinal of RocketMQ 5.3.3. */
const LAST_RELEASE_THAT_STEPS_DOWN_SAFELY = 479;

/**
 * Whether this broker, if it is deposed while running, is known not to acknowledge messages that its slaves
 * lack. Releases after 5.3.3 answer SEND_OK to the sends that are in progress at that moment.
 */
export const stepsDownSafely = (
  { registrations }: Pick<MetadataState, 'registrations'>,
  { address }: Broker,
): boolean =>
  (registrations.get(address)?.version ?? Number.POSITIVE_INFINITY) <= LAST_RELEASE_THAT_STEPS_DOWN_SAFELY;

/** The ordinal of RocketMQ 5.4.0. */
const FIRST_RELEASE_THAT_DROPS_SLAVES = 493;

/**
 * Whether this broker, as a master, is known to take a slave whose connection closes out of its sync state set without the
 * controller's consent. It then acknowledges the sends that were waiting for that slave, even if the slave has replaced it.
 * The plug-in prevents that.
 */
export const dropsSlavesUnasked = (
  { registrations }: Pick<MetadataState, 'registrations'>,
  { address, hasPlugIn }: Broker,
): boolean => !hasPlugIn && (registrations.get(address)?.version ?? 0) >= FIRST_RELEASE_THAT_DROPS_SLAVES;

export const allHavePlugIn = ({ brokers }: BrokerSet): boolean =>
  [...brokers.values()].every(({ hasPlugIn }) => hasPlugIn);

/** Whether a move of the set's master fails no send, because every broker holds and forwards its clients' requests. */
export const allHandOver = ({ brokers }: BrokerSet): boolean =>
  [...brokers.values()].every(({ address, handsOver }) => handsOver || address === '');

/** Whether the set's master is replaced before its detection time once its host is gone. An operator's own time is kept. */
export const hurriesWhenGone = (set: BrokerSet): boolean =>
  set.detectionMs === BROKER_SET_DETECTION_MS && allHandOver(set);
