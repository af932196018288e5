/** Helpers for the commands of broker sets: look-ups, adding brokers, and common refusals. */
import { type ClusterName, type GroupName, groupKey, type SiteName } from '../../primitives/identifiers.ts';
import { BROKER_SET_DETECTION_MS, LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { checkClusters } from '../clusters.ts';
import { keptBrokerSettings } from '../earlier/rules.ts';
import { reportRemoval } from '../rotations/reports.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { boundedEvidence, historyLines } from '../tier/history.ts';
import { patched } from '../tier/patches.ts';
import { brokerByAddress, isDegraded } from './broker-set-queries.ts';
import { type Broker, type BrokerSet, type BrokerSetRecord, NO_ROLE_ID } from './broker-set-state.ts';
import { checkAddress, checkSetName, markBrokersChanged } from './registration-rules.ts';

/**
 * Appends to the bounded history of elections. Rules read it only to find the epochs of a set that was
 * removed.
 */
export function addBrokerSetRecord(store: MutableMetadata, record: BrokerSetRecord): void {
  const kept: BrokerSetRecord = {
    ...record,
    evidence: boundedEvidence(record.evidence),
    candidates: historyLines(record.candidates.slice(0, LIMITS.brokersPerSet)),
  };
  store.brokerSetHistory = [...store.brokerSetHistory, kept].slice(-LIMITS.brokerSetRecords);
}

/** Highest master epoch that the history still knows of a set of that name. */
const highestMasterEpoch = (state: MetadataState, name: GroupName): number =>
  state.brokerSetHistory.reduce(
    (highest, record) => (record.name === name ? Math.max(highest, record.masterEpoch) : highest),
    0,
  );

export function requireBrokerSet(state: MetadataState, name: GroupName): Result<BrokerSet> {
  const set = state.brokerSets.get(name);
  return set === undefined
    ? refused('unknownBrokerSet', `No broker set ${name} is known.`, { field: 'name' })
    : accepted(set);
}

export const requireEpoch = (set: BrokerSet, expected: number): Result<null> =>
  set.masterEpoch === expected
    ? accepted(null)
    : refused('fencedMasterEpoch', `${set.name} is in master epoch ${set.masterEpoch}, not ${expected}.`, {
        field: 'expectedMasterEpoch',
        expected: `${set.masterEpoch}`,
      });

/**
 * Stores the set and invalidates cached routes, because routes and the answers to slaves depend on the
 * master.
 */
export function changeBrokerSet(store: MutableMetadata, set: BrokerSet): void {
  store.brokerSets.set(set.name, set);
  markBrokersChanged(store);
}

export function removeBrokerSet(store: MutableMetadata, set: BrokerSet): void {
  store.brokerSets.delete(set.name);
  store.inheritedHosts.delete(set.name);
  store.evacuatedSets.delete(set.key);
  reportRemoval(store, { group: set.key, isBrokerSet: true });
  if (!store.groups.has(set.key))
    store.stops = store.stops.filter(({ scope }) => scope.kind !== 'group' || scope.group !== set.key);
  markBrokersChanged(store);
}

/**
 * Creates an empty broker set. Its master epoch continues above any epochs that the history knows for its name,
 * because brokers keep their epochs on disk.
 */
export const newBrokerSet = (state: MetadataState, cluster: ClusterName, name: GroupName): BrokerSet => ({
  key: groupKey(cluster, name),
  cluster,
  name,
  brokers: new Map(),
  nextBrokerId: 1,
  master: null,
  masterEpoch: highestMasterEpoch(state, name),
  syncStateSet: [],
  syncStateSetEpoch: 0,
  unproven: false,
  policy: 'cross-idc',
  onShortage: 'degrade',
  degraded: false,
  detectionMs: BROKER_SET_DETECTION_MS,
});

type BrokerClaim = {
  readonly cluster: ClusterName;
  readonly name: GroupName;
  readonly brokerId: number;
  readonly address: string;
};

/** Checks that the address is not registered for another broker set, or under another broker id. */
export function checkClaim(state: MetadataState, claim: BrokerClaim): Result<null> {
  const { cluster, name, brokerId, address } = claim;
  const nameChecked = checkSetName(state, cluster, name);
  if (!nameChecked.ok) return nameChecked;
  const addressChecked = checkAddress(state, name, address);
  if (!addressChecked.ok) return addressChecked;
  const registered = state.registrations.get(address)?.brokerId ?? null;
  const master = state.brokerSets.get(name)?.master ?? null;
  const owner = registered === 0 ? master : registered;
  return owner === null || owner === NO_ROLE_ID || owner === brokerId
    ? accepted(null)
    : refused('addressTaken', `${address} is registered as broker ${owner} of ${name}.`, {
        field: 'address',
      });
}

/**
 * How far the id that a broker asks for may exceed the set's next free id. Ids only grow, so an arbitrary large one
 * would exhaust them.
 */
const MOST_IDS_AHEAD = 1_000_000;

export function checkNewBroker(state: MetadataState, claim: BrokerClaim): Result<null> {
  const claimed = checkClaim(state, claim);
  if (!claimed.ok) return claimed;
  const set = state.brokerSets.get(claim.name);
  const nextBrokerId = set?.nextBrokerId ?? 1;
  if (claim.brokerId > Math.max(nextBrokerId, state.restoredEpoch) + MOST_IDS_AHEAD)
    return refused(
      'brokerIdTaken',
      `The next id of ${claim.name} is ${nextBrokerId}; ${claim.brokerId} is too far above it.`,
      {
        field: 'brokerId',
        expected: `${nextBrokerId}`,
      },
    );
  if (set !== undefined) {
    return set.brokers.size < LIMITS.brokersPerSet
      ? accepted(null)
      : refused('limitReached', `A broker set has at most ${LIMITS.brokersPerSet} brokers.`);
  }
  return state.brokerSets.size < LIMITS.brokerSets
    ? checkClusters(state, claim.cluster)
    : refused('limitReached', `At most ${LIMITS.brokerSets} broker sets.`);
}

/**
 * Removes the address from any other broker that had it, because requests to it would now reach a different
 * broker.
 */
function releaseAddress(store: MutableMetadata, address: string, of: GroupName, brokerId: number): void {
  for (const set of store.brokerSets.values()) {
    const former = [...set.brokers.values()].filter(
      (broker) => broker.address === address && (set.name !== of || broker.id !== brokerId),
    );
    if (former.length === 0) continue;
    const brokers = new Map(set.brokers);
    for (const broker of former) brokers.set(broker.id, { ...broker, address: '', haAddress: null });
    changeBrokerSet(store, { ...set, brokers });
  }
}

/**
 * Returns the set with this broker in it, filling in the HA address and IDC from the broker's registration. Any
 * other broker with the same address loses that address.
 */
export function putBroker(
  store: MutableMetadata,
  set: BrokerSet,
  broker: Omit<Broker, 'haAddress'>,
): BrokerSet {
  releaseAddress(store, broker.address, set.name, broker.id);
  const released = store.brokerSets.get(set.name) ?? set;
  const registration = store.registrations.get(broker.address);
  const isOfSet = registration?.name === set.name;
  const kept = released.brokers.get(broker.id);
  const haAddress = isOfSet
    ? registration.haAddress
    : kept?.address === broker.address
      ? kept.haAddress
      : null;
  const site = broker.site ?? (isOfSet ? registration.site : null);
  const brokers = new Map(released.brokers).set(broker.id, { ...broker, haAddress, site });
  const after = { ...released, brokers, nextBrokerId: Math.max(released.nextBrokerId, broker.id + 1) };
  return { ...after, degraded: isDegraded(after) };
}

/** Updates a broker that the Controller knows with the details from its registration. */
export function learnBroker(
  store: MutableMetadata,
  name: GroupName,
  address: string,
  { haAddress, site }: { readonly haAddress: string; readonly site: SiteName | null },
): void {
  const set = store.brokerSets.get(name);
  const broker = set === undefined ? null : brokerByAddress(set, address);
  if (set === undefined || broker === null) return;
  if (broker.haAddress === haAddress && (site === null || site === broker.site)) return;
  const learned = { ...broker, haAddress, site: site ?? broker.site };
  const after = { ...set, brokers: new Map(set.brokers).set(broker.id, learned) };
  changeBrokerSet(store, { ...after, degraded: isDegraded(after) });
}

/**
 * A broker that registers anew may have restarted with other settings, so predictions must not rely on those that were read
 * before. The plug-in reports `minInSyncReplicas` in every heartbeat, and enforces the rest.
 */
export function forgetSettings(store: MutableMetadata, name: GroupName, address: string): void {
  const set = store.brokerSets.get(name);
  const broker = set === undefined ? null : brokerByAddress(set, address);
  if (set === undefined || broker === null || keptBrokerSettings(store)) return;
  if (broker.hasPlugIn || broker.minInSyncReplicas === undefined) return;
  const unread = patched(broker, { minInSyncReplicas: null });
  changeBrokerSet(store, { ...set, brokers: new Map(set.brokers).set(broker.id, unread) });
}
