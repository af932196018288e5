/**
 * Decides which id a registration (request 103) gets, and when it is ignored or refused. The listener checks
 * this before it proposes, and the rule checks again at apply time.
 */
import type { ClusterName, GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { checkClusters } from '../clusters.ts';
import { omittedRewrites } from '../earlier/rules.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import type { Replicated } from '../state-parts.ts';
import type { DataVersion, NamedSet, Registration, registrationHeadSchema } from './broker-set-state.ts';
import { removePlacesOf } from './topic-places.ts';

/** A registration without its topics. */
export type RegistrationHead = Replicated<typeof registrationHeadSchema>;

/** Copies only the fields of the head, because command schemas refuse unknown fields. */
export const headOf = (
  header: Omit<RegistrationHead, 'dataVersion'>,
  dataVersion: DataVersion,
): RegistrationHead => ({
  cluster: header.cluster,
  name: header.name,
  address: header.address,
  brokerId: header.brokerId,
  haAddress: header.haAddress,
  site: header.site,
  zone: header.zone,
  version: header.version,
  timeoutMs: header.timeoutMs,
  dataVersion,
  enableActingMaster: header.enableActingMaster,
});

export const isSameVersion = (one: DataVersion, other: DataVersion): boolean =>
  one.stateVersion === other.stateVersion &&
  one.timestamp === other.timestamp &&
  one.counter === other.counter;

/** Refuses a brokerName that another cluster uses, because broker sets are stored by brokerName alone. */
export function checkSetName(state: MetadataState, cluster: ClusterName, name: GroupName): Result<null> {
  const owner = state.namedSets.get(name)?.cluster ?? state.brokerSets.get(name)?.cluster ?? cluster;
  return owner === cluster
    ? accepted(null)
    : refused('brokerNameTaken', `${name} is a broker set of cluster ${owner}.`, { field: 'name' });
}

/** A registered broker keeps its address. A broker of another set that claims it is refused. */
export function checkAddress(state: MetadataState, name: GroupName, address: string): Result<null> {
  const owner = state.registrations.get(address)?.name ?? name;
  return owner === name
    ? accepted(null)
    : refused('addressTaken', `${address} is registered for broker set ${owner}.`, { field: 'address' });
}

function checkLimits(state: MetadataState, set: NamedSet | null, head: RegistrationHead): Result<null> {
  if (!state.registrations.has(head.address) && state.registrations.size >= LIMITS.registrations)
    return refused('limitReached', `At most ${LIMITS.registrations} brokers are registered.`);
  if (set !== null) {
    return set.addresses.size >= LIMITS.brokersPerSet && !set.addresses.has(head.brokerId)
      ? refused('limitReached', `A broker set has at most ${LIMITS.brokersPerSet} brokers.`)
      : accepted(null);
  }
  if (state.namedSets.size >= LIMITS.brokerSets)
    return refused('limitReached', `At most ${LIMITS.brokerSets} broker sets are registered.`);
  return checkClusters(state, head.cluster);
}

/**
 * The id under which the broker appears in routes, according to the Controller's state. The broker may not
 * know yet that it was elected or deposed.
 */
function idByElection(state: MetadataState, head: RegistrationHead): Result<number> {
  const { name, address, brokerId, dataVersion } = head;
  const set = state.brokerSets.get(name);
  const master = set === undefined || set.master === null ? undefined : set.brokers.get(set.master);
  if (set === undefined) return accepted(brokerId);
  if (master === undefined) {
    return brokerId === 0 && dataVersion.stateVersion < set.masterEpoch
      ? refused(
          'staleRegistration',
          `${address} registers as master of epoch ${dataVersion.stateVersion}, ` +
            `but the current epoch ${set.masterEpoch} has no master.`,
          { field: 'brokerId' },
        )
      : accepted(brokerId);
  }
  if (address === master.address) return accepted(dataVersion.stateVersion < set.masterEpoch ? 0 : brokerId);
  if (brokerId === 0 && dataVersion.stateVersion <= set.masterEpoch) {
    return refused(
      'staleRegistration',
      `${address} registers as master of epoch ${dataVersion.stateVersion}, ` +
        `but the master of epoch ${set.masterEpoch} is ${master.address}.`,
      { field: 'brokerId' },
    );
  }
  const owner = set.brokers.get(brokerId);
  return owner === undefined || owner.address === address || !isRegistered(state, name, owner.address)
    ? accepted(brokerId)
    : refused('brokerIdTaken', `Broker ${brokerId} of ${name} is ${owner.address}.`, { field: 'brokerId' });
}

const isRegistered = (state: MetadataState, name: GroupName, address: string): boolean =>
  state.registrations.get(address)?.name === name;

/** Returns the id that the broker gets. `topicCount` is null if the body has not been parsed yet. */
export function judgeRegistration(
  state: MetadataState,
  head: RegistrationHead,
  topicCount: number | null,
): Result<number> {
  const { cluster, name, address } = head;
  const nameChecked = checkSetName(state, cluster, name);
  if (!nameChecked.ok) return nameChecked;
  const addressChecked = checkAddress(state, name, address);
  if (!addressChecked.ok) return addressChecked;
  const set = state.namedSets.get(name) ?? null;
  const limits = checkLimits(state, set, head);
  if (!limits.ok) return limits;
  const id = idByElection(state, head);
  if (!id.ok) return id;
  const holder = set?.addresses.get(id.value) ?? null;
  const held = holder === null || holder === address ? undefined : state.registrations.get(holder);
  if (held !== undefined && held.dataVersion.stateVersion > head.dataVersion.stateVersion) {
    return refused(
      'staleRegistration',
      `${holder} has broker id ${id.value} with state version ${held.dataVersion.stateVersion}; ` +
        `${address} claims that id with the older state version ${head.dataVersion.stateVersion}.`,
      { field: 'brokerId' },
    );
  }
  return holder === null && topicCount === 1
    ? refused('singleTopicRegistration', `${address} is not registered as ${id.value} of ${name} yet.`)
    : id;
}

/**
 * Whether this broker's topic list counts for the whole set. The master's does. Without a master, the list of the
 * broker with the smallest id counts, if its RocketMQ release supports acting masters.
 */
export function isTopicAuthor(state: MetadataState, head: RegistrationHead, id: number): boolean {
  if (id === 0) return true;
  const addresses = addressesWith(state.namedSets.get(head.name) ?? null, id, head.address);
  return head.enableActingMaster !== null && id === authorIdOf(addresses);
}

/** The id of the broker whose topic list counts: 0, else the smallest. 0 is tested first, as DLedger also uses -1. */
const authorIdOf = (addresses: ReadonlyMap<number, string>): number =>
  addresses.has(0) ? 0 : Math.min(...addresses.keys());

/** The address of the broker whose topic list counts for the whole set. */
export const topicAuthorOf = ({ addresses }: NamedSet): string | null =>
  addresses.get(authorIdOf(addresses)) ?? null;

/** Whether the state already has this registration, topics aside. Those may differ even under one data version. */
export function isHeadKnown(state: MetadataState, head: RegistrationHead, id: number): boolean {
  const kept = state.registrations.get(head.address);
  const set = state.namedSets.get(head.name);
  return (
    kept !== undefined &&
    set !== undefined &&
    kept.complete &&
    kept.brokerId === id &&
    set.addresses.get(id) === head.address &&
    set.enableActingMaster === (head.enableActingMaster ?? false) &&
    isSameVersion(kept.dataVersion, head.dataVersion) &&
    saysTheSame(kept, head)
  );
}

const saysTheSame = (kept: Registration, head: RegistrationHead): boolean =>
  kept.haAddress === head.haAddress &&
  kept.site === head.site &&
  kept.zone === head.zone &&
  kept.version === head.version &&
  kept.timeoutMs === head.timeoutMs;

/** Invalidates all cached routes. */
export function markBrokersChanged(store: MutableMetadata): void {
  store.brokersRevision = store.appliedIndex;
}

/**
 * Sets a registration's id. A set's `addresses` must agree with the `brokerId` of its registrations, and an
 * id has at most one address. A broker whose id was taken by another has none until it registers again.
 */
function giveId(store: MutableMetadata, address: string, brokerId: number | null): void {
  const registration = store.registrations.get(address);
  if (registration !== undefined && registration.brokerId !== brokerId)
    store.registrations.set(address, { ...registration, brokerId });
}

function areSameAddresses(one: ReadonlyMap<number, string>, other: ReadonlyMap<number, string>): boolean {
  if (one.size !== other.size) return false;
  for (const [id, address] of one) if (other.get(id) !== address) return false;
  return true;
}

function setAddresses(store: MutableMetadata, set: NamedSet, addresses: ReadonlyMap<number, string>): void {
  if (areSameAddresses(set.addresses, addresses)) return;
  store.namedSets.set(set.name, { ...set, addresses });
  markBrokersChanged(store);
}

/**
 * The set's addresses by id, after `address` gets `id`. The address loses any other id that it had, and the
 * previous holder of `id` is dropped.
 */
function addressesWith(set: NamedSet | null, id: number, address: string): Map<number, string> {
  const addresses = new Map(set?.addresses);
  for (const [other, held] of addresses) if (held === address && other !== id) addresses.delete(other);
  return addresses.set(id, address);
}

/** Stores the registration under its id, taking the id from its previous holder. */
export function putRegistration(
  store: MutableMetadata,
  registration: Registration & { readonly brokerId: number },
  enableActingMaster: boolean,
): void {
  const { cluster, name, address, brokerId } = registration;
  const known = store.namedSets.get(name);
  const former = known?.addresses.get(brokerId);
  if (former !== undefined && former !== address) giveId(store, former, null);
  const kept = store.registrations.get(address);
  const standsElsewhere = kept?.site !== registration.site || kept.zone !== registration.zone;
  if (standsElsewhere || known?.enableActingMaster !== enableActingMaster) markBrokersChanged(store);
  store.registrations.set(address, registration);
  const set: NamedSet = known ?? {
    cluster,
    name,
    addresses: new Map(),
    enableActingMaster,
    writePermission: 'asRegistered',
    topics: 0,
  };
  const beginsRewrites = set.rewrites === undefined && !omittedRewrites(store);
  const rewrites = { sinceIndex: store.appliedIndex, count: 0, latest: [] };
  const isSame = set === known && set.enableActingMaster === enableActingMaster && !beginsRewrites;
  const after = isSame ? set : { ...set, enableActingMaster, ...(beginsRewrites && { rewrites }) };
  if (!isSame) store.namedSets.set(name, after);
  setAddresses(store, after, addressesWith(set, brokerId, address));
}

/** Removes a registration. The set is removed with the last of its brokers that has an id. */
export function removeRegistration(store: MutableMetadata, { name, address }: Registration): void {
  store.registrations.delete(address);
  const set = store.namedSets.get(name);
  if (set === undefined) return;
  const addresses = new Map([...set.addresses].filter(([, held]) => held !== address));
  if (addresses.size > 0) {
    setAddresses(store, set, addresses);
    return;
  }
  removePlacesOf(store, name);
  store.namedSets.delete(name);
  markBrokersChanged(store);
}

/**
 * Makes `address` the master (id 0) in routes. If it is null or not registered, no broker has id 0. This happens
 * when an election is committed, so that routes and the slaves' HA addresses never wait for the new master's own
 * registration.
 */
export function moveMasterId(store: MutableMetadata, name: GroupName, address: string | null): void {
  const set = store.namedSets.get(name);
  if (set === undefined) return;
  const former = set.addresses.get(0);
  const elected = address === null ? undefined : store.registrations.get(address);
  if (former !== undefined && former !== address) giveId(store, former, null);
  if (address === null || elected?.name !== name) {
    setAddresses(store, set, new Map([...set.addresses].filter(([id]) => id !== 0)));
    return;
  }
  giveId(store, address, 0);
  setAddresses(store, set, addressesWith(set, 0, address));
}

/** Finds a registered broker set, or refuses. */
export function requireRegistered(state: MetadataState, name: GroupName): Result<NamedSet> {
  const set = state.namedSets.get(name);
  return set === undefined
    ? refused('unknownBrokerSet', `No broker of ${name} is registered.`, { field: 'name' })
    : accepted(set);
}

/** Stores an operator's override of a set's write permission. It does nothing if the set is not registered. */
export function setWritePermission(
  store: MutableMetadata,
  name: GroupName,
  writePermission: NamedSet['writePermission'],
): void {
  const set = store.namedSets.get(name);
  if (set === undefined || set.writePermission === writePermission) return;
  store.namedSets.set(name, { ...set, writePermission });
  markBrokersChanged(store);
}
