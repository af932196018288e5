/**
 * Tracks which servers are up, from this node's probes and those that other nodes share. It needs no leader, and does
 * not wait for a group's detection time. It only informs operators: no decision depends on it.
 */

import {
  isLockedOut,
  type ProbeOutcome,
  type ReplicaEvidence,
  ReplicaMap,
  type ReplicaRef,
  type ServerReport,
  wasNotAsked,
} from '../detection/evidence.ts';
import { silentLinkForMs } from '../detection/suspicion.ts';
import type { ReplicationLag } from '../detection/write-rates.ts';
import { hasUnaskableBrokers } from '../failover/rocketmq/broker-access.ts';
import { type BrokerEvidenceRow, periodsOfRows } from '../failover/rocketmq/evidence.ts';
import { DEFAULT_HEARTBEAT_MS, heartbeatIntervalMs } from '../failover/rocketmq/periods.ts';
import type { Context } from '../leader/context.ts';
import type { BrokerRef } from '../leader/messages.ts';
import {
  type ClusterName,
  type GroupKey,
  type GroupName,
  groupKey,
  type NodeName,
  type ReplicaId,
  type SiteName,
} from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { releaseOfOrdinal } from '../primitives/rocketmq-release.ts';
import { activeSyncSet, findGroup, findReplica } from '../state/queries.ts';
import type { BrokerSet, Registration } from '../state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, Replica } from '../state/state.ts';
import { SHARE_INTERVAL_MS, SHARED_AT_ONCE } from './evidence-sharing.ts';
import { msAgo } from './node-health.ts';

/** The states that a server can be shown in. `docs/guides/monitoring.md` says what each means. */
export const SERVER_STATES = [
  'up',
  'down',
  'silent',
  'failing',
  'loading',
  'resyncing',
  'unlinked',
  'wrongRole',
  'unknown',
] as const;

type Condition = { readonly state: (typeof SERVER_STATES)[number]; readonly detail: string };

export type ServerHealth = Condition & {
  readonly cluster: ClusterName;
  /** The name of the server's Redis group, or of its RocketMQ broker set. */
  readonly group: GroupName;
  readonly id: string;
  readonly site: SiteName | null;
  readonly address: string;
  /** The server's role according to the replicated state. `outside` is a slave that is not in the sync set. */
  readonly role: 'master' | 'slave' | 'outside';
  readonly heardMsAgo: number | null;
  readonly lagBytes: bigint | null;
  readonly version: string | null;
  /** The time since the server's last restart. Null unless this node has seen its run id change. */
  readonly restartedMsAgo: number | null;
};

export type ServerFigures = {
  readonly health: ServerHealth;
  readonly offset: bigint | null;
  /**
   * The slave's lag. Unlike `health.lagBytes`, it excludes what was written between the master's and the slave's probe.
   */
  readonly lag: ReplicationLag | null;
};

/** This node's measurements, computed for one group at a time. Use the object within one turn of the event loop. */
export type GroupFigures = {
  ofGroup(group: BrokerGroup): readonly ServerFigures[];
  /**
   * A cheap check. True means that this node's own probes find all servers up, and none lagging by `lagMs`. If it is
   * false, only {@link ofGroup} can tell.
   */
  looksWell(group: BrokerGroup, lagMs: number): boolean;
  ofBrokerSet(name: GroupName): readonly ServerFigures[];
  /** The server's last report. Null unless some node has had an answer recently. */
  reportOf(group: GroupKey, replica: ReplicaId): ServerReport | null;
  /** This node if it has ever reached the server, and the other nodes whose last shared probe was answered. */
  reachedBy(group: GroupKey, replica: ReplicaId): readonly NodeName[];
  brokerEvidence: BrokerEvidenceOf;
  hasUnaskableBrokers(set: GroupKey): boolean;
  /** The write rate of a group or a broker set; see `WriteRates`. */
  bytesPerSecond(group: GroupKey, overMs?: number): number | null;
};

/** A server is shown as silent after this time plus its probe or heartbeat interval. */
const SILENT_AFTER_MS = 1_400;
const UP: Condition = { state: 'up', detail: '' };
const UNKNOWN: Condition = { state: 'unknown', detail: 'this node cannot tell' };
const SILENT: Condition = { state: 'silent', detail: 'frozen, busy, cut off, or its host is gone' };

/** One node's newest probe result. Its age counts from `confirmedMs`, which is later than `seenMs` if it has held. */
type Sighting = {
  readonly node: NodeName;
  readonly said: ProbeOutcome;
  readonly seenMs: number;
  readonly confirmedMs: number;
};
type LastReport = { readonly ref: ReplicaRef; report: ServerReport; seenMs: number; restartedMs: number };
/** The current time, and how long this node has been receiving messages without being stalled. */
type Moment = { readonly now: Instant; readonly listenedMs: number };
type BrokerEvidenceOf = (ref: BrokerRef) => readonly BrokerEvidenceRow[];
/**
 * The inputs for judging brokers. `brokers` is the number of brokers whose contacts the nodes share with each other.
 */
type BrokersSeen = Moment & { readonly evidenceOf: BrokerEvidenceOf; readonly brokers: number };

const ownSighting = (node: NodeName, { newest, holds, heardAtMs }: ReplicaEvidence): Sighting => ({
  node,
  said: newest.outcome,
  seenMs: newest.atMs,
  confirmedMs: holds ? Infinity : Math.max(newest.atMs, heardAtMs ?? -Infinity),
});

const isAnswer = ({ said }: Sighting): boolean =>
  said.kind === 'answered' || said.kind === 'answeredError' || isLockedOut(said);

/**
 * The extra age of another node's probe result. Nodes share at most `atOnce` results in a message, so with many
 * servers, each server's turn comes less often.
 */
const sharingDelayMs = (servers: number, atOnce: number): number =>
  Math.floor(servers / atOnce) * SHARE_INTERVAL_MS;

/** A slave's lag, but never below 0: the two offsets are read at different moments, so a slave may seem to be ahead. */
const bytesBehind = (master: bigint, slave: bigint): bigint => (master > slave ? master - slave : 0n);

const roleOf = (isMaster: boolean, isMember: boolean): ServerHealth['role'] =>
  isMaster ? 'master' : isMember ? 'slave' : 'outside';

function conditionOfReport(group: BrokerGroup, { id, stranger }: Replica, report: ServerReport): Condition {
  const { follows, role } = report;
  if (stranger != null) return { state: 'failing', detail: "it is not proven to be the group's server" };
  if (report.loading) return { state: 'loading', detail: 'it is loading its data from disk' };
  if (report.diskFailure !== undefined) return { state: 'failing', detail: 'it cannot write to its disk' };
  // During a failover all servers are fenced, so roles and links say nothing about their health.
  if (group.phase.kind !== 'active' || group.master === null) return UP;
  if ((id === group.master) !== (role === 'master'))
    return { state: 'wrongRole', detail: `it answers as a ${role}` };
  if (follows === null) return UP;
  if (follows.syncing) return { state: 'resyncing', detail: `from ${follows.address}` };
  // Only a managed master is known to ping its slaves every second.
  const receives = follows.linkUp && (group.watchOnly || silentLinkForMs(report) === 0);
  return receives ? UP : { state: 'unlinked', detail: 'it answers, but receives from no master' };
}

export class ServerHealthWatch {
  readonly #context: Context;
  /** The last report of each declared server, from whichever node. It is kept while the server is down. */
  readonly #last = new ReplicaMap<LastReport>();

  constructor(context: Context) {
    this.#context = context;
  }

  note(ref: ReplicaRef, outcome: ProbeOutcome, seenMs: number): void {
    if (outcome.kind !== 'answered') return;
    const { report } = outcome;
    if (report.role === 'master' && findGroup(this.#context.state(), ref.group)?.master === ref.replica)
      this.#context.writeRates.note(ref.group, report.lineage, { offset: report.offset, atMs: seenMs });
    const last = this.#last.get(ref.group, ref.replica);
    if (last === undefined) this.#last.add({ ref, report, seenMs, restartedMs: -Infinity });
    else if (seenMs >= last.seenMs) {
      if (report.incarnation !== last.report.incarnation) last.restartedMs = seenMs;
      last.report = report;
      last.seenMs = seenMs;
    }
  }

  /**
   * Takes another node's probe result, unless this node's own answer holds. A lag is only right if the offsets of the
   * master and the slave were read at about the same time.
   */
  noteTold(ref: ReplicaRef, outcome: ProbeOutcome, seenMs: number): void {
    if (this.#context.evidenceStore.of(ref)?.reportAtMs !== Infinity) this.note(ref, outcome, seenMs);
  }

  forgetUndeclared(): void {
    const { groups, brokerSets } = this.#context.state();
    const sets = new Set([...brokerSets.values()].map(({ key }) => key));
    this.#context.writeRates.keepOnly((key) => groups.has(key) || sets.has(key));
    for (const { ref } of this.#last.values()) {
      const group = findGroup(this.#context.state(), ref.group);
      if (group === null || findReplica(group, ref.replica) === null) this.#last.delete(ref);
    }
  }

  /** The servers of all groups, then RocketMQ's brokers. */
  rows(moment: Moment, evidenceOf: BrokerEvidenceOf): ServerHealth[] {
    const replicas = [...this.#context.state().groups.values()].flatMap((group) =>
      group.replicas.map((replica) => this.#row(group, replica, moment)),
    );
    const known = knownBrokers(this.#context);
    const seen = { ...moment, evidenceOf, brokers: known.length };
    return [...replicas, ...known.map((broker) => brokerRow(this.#context, broker, seen))];
  }

  figures(moment: Moment, evidenceOf: BrokerEvidenceOf): GroupFigures {
    const context = this.#context;
    const nowMs = moment.now.monotonicMs;
    const seen = { ...moment, evidenceOf, brokers: context.state().registrations.size };
    return {
      ofGroup: (group) => group.replicas.map((replica) => this.#figuresOf(group, replica, moment)),
      looksWell: (group, lagMs) => group.replicas.every((one) => this.#looksWell(group, one, lagMs, nowMs)),
      ofBrokerSet: (name) =>
        brokersNamed(context, name).map((broker) => brokerFigures(context, broker, seen)),
      reportOf: (group, replica) => {
        const last = this.#last.get(group, replica);
        const limitMs = SILENT_AFTER_MS + sharingDelayMs(this.#last.size, SHARED_AT_ONCE.news);
        if (last === undefined) return null;
        const isRecent =
          nowMs - Math.max(last.seenMs, context.evidenceStore.of(last.ref)?.reportAtMs ?? -Infinity) <
            limitMs || context.observerReports.reaching(last.ref, nowMs - limitMs).length > 0;
        return isRecent ? last.report : null;
      },
      reachedBy: (group, replica) => {
        const others = context.observerReports.reaching({ group, replica }).map(({ node }) => node);
        const isReached = (context.evidenceStore.of({ group, replica })?.heardAtMs ?? null) !== null;
        return (isReached ? [context.options.self, ...others] : others).sort();
      },
      brokerEvidence: evidenceOf,
      hasUnaskableBrokers: (set) => hasUnaskableBrokers(context, set),
      bytesPerSecond: (group, overMs) => context.writeRates.bytesPerSecond(group, nowMs, overMs),
    };
  }

  #looksWell(group: BrokerGroup, replica: Replica, lagMs: number, nowMs: number): boolean {
    const { newest, reportAtMs } =
      this.#context.evidenceStore.of({ group: group.key, replica: replica.id }) ?? {};
    if (newest?.outcome.kind !== 'answered' || nowMs - (reportAtMs ?? 0) >= this.#silentAfterMs(group))
      return false;
    const { report } = newest.outcome;
    if (conditionOfReport(group, replica, report) !== UP) return false;
    if (replica.id === group.master) return true;
    const sample = { offset: report.offset, atMs: newest.atMs };
    return (this.#context.writeRates.lagOf(group.key, report.lineage, sample)?.ms ?? 0) < lagMs;
  }

  #silentAfterMs({ kind, detectionMs }: BrokerGroup): number {
    return SILENT_AFTER_MS + (kind === 'http' ? detectionMs / 2 : this.#context.options.probeIntervalMs);
  }

  #figuresOf(group: BrokerGroup, replica: Replica, moment: Moment): ServerFigures {
    const health = this.#row(group, replica, moment);
    const last = this.#last.get(group.key, replica.id);
    if (last === undefined) return { health, offset: null, lag: null };
    const { lineage, offset } = last.report;
    const lag =
      health.lagBytes === null
        ? null
        : this.#context.writeRates.lagOf(group.key, lineage, { offset, atMs: last.seenMs });
    return { health, offset, lag };
  }

  #row(group: BrokerGroup, replica: Replica, moment: Moment): ServerHealth {
    const { key, master } = group;
    const { id } = replica;
    const ref = { group: key, replica: id };
    const last = this.#last.get(ref.group, ref.replica);
    const ahead = master === null || master === id ? undefined : this.#last.get(key, master);
    const { state, detail, answeredMs = -Infinity } = this.#condition(group, replica, moment);
    const own = this.#context.evidenceStore.of(ref);
    const ownMs = Math.min(own?.heardAtMs ?? -Infinity, own?.newest.atMs ?? -Infinity);
    const isComparable = last !== undefined && ahead?.report.lineage === last.report.lineage;
    return {
      cluster: group.cluster,
      group: group.name,
      id,
      site: replica.site,
      address: replica.endpoints.client,
      role: roleOf(id === master, activeSyncSet(group)?.members.some((one) => one.replica === id) === true),
      state,
      detail,
      heardMsAgo: msAgo(Math.max(answeredMs, ownMs, last?.seenMs ?? -Infinity), moment.now),
      lagBytes:
        isComparable && answeredMs > -Infinity ? bytesBehind(ahead.report.offset, last.report.offset) : null,
      version: last?.report.traits?.version ?? null,
      restartedMsAgo: msAgo(last?.restartedMs ?? -Infinity, moment.now),
    };
  }

  #condition(
    group: BrokerGroup,
    replica: Replica,
    { now, listenedMs }: Moment,
  ): Condition & { readonly answeredMs?: number } {
    const context = this.#context;
    const { self } = context.options;
    const ref = { group: group.key, replica: replica.id };
    const limitMs = this.#silentAfterMs(group);
    const evidence = context.evidenceStore.of(ref);
    const ownMs = evidence?.heardAtMs ?? -Infinity;
    const own = evidence === null ? [] : [ownSighting(self, evidence)];
    const isEnough = own[0]?.said.kind === 'answered' && now.monotonicMs - ownMs < limitMs;
    const told = isEnough
      ? []
      : context.observerReports
          .of(ref)
          .filter(({ node }) => context.hears(node, now))
          .map((seen) => ({ ...seen, confirmedMs: context.observerReports.confirmedMs(seen) }));
    // A delayed result from another node counts only if it is much newer than this node's own last answer.
    const delayMs = sharingDelayMs(this.#last.size, SHARED_AT_ONCE.news);
    const current = [...own, ...told].filter(
      ({ confirmedMs }) =>
        now.monotonicMs - confirmedMs < limitMs + (confirmedMs - ownMs > limitMs ? delayMs : 0),
    );
    const answer = current.find(({ said }) => said.kind === 'answered') ?? current.find(isAnswer);
    if (answer?.said.kind === 'answered') {
      const { state, detail } = conditionOfReport(group, replica, answer.said.report);
      const via = now.monotonicMs - ownMs < limitMs ? '' : `${answer.node} reaches it, ${self} does not`;
      return { state, detail: detail || via, answeredMs: answer.seenMs };
    }
    if (answer !== undefined && 'error' in answer.said)
      return { state: 'failing', detail: answer.said.error, answeredMs: answer.seenMs };
    const refusal = current.find(({ said }) => said.kind === 'refused')?.said;
    if (refusal?.kind === 'refused') return { state: 'down', detail: refusal.error };
    // A single late answer does not make the server count as silent.
    const last = this.#last.get(ref.group, ref.replica);
    if (
      last !== undefined &&
      now.monotonicMs - Math.max(last.seenMs, evidence?.reportAtMs ?? -Infinity) < limitMs
    )
      return conditionOfReport(group, replica, last.report);
    const unasked = current.map(({ said }) => said).filter(wasNotAsked);
    if (unasked[0] !== undefined && unasked.length === current.length)
      return { state: 'unknown', detail: unasked[0].obstacle.detail };
    const watchedMs = now.monotonicMs - (context.watchingSinceMs.get(group.key) ?? Infinity);
    // Call a server silent only if some node has a view of it, because a witness may have no route to any server.
    const hasObserver = ownMs > -Infinity || told.length > 0;
    return hasObserver && Math.min(listenedMs, watchedMs) >= limitMs ? SILENT : UNKNOWN;
  }
}

type KnownBroker = Pick<ServerHealth, 'id' | 'site' | 'role'> & {
  readonly ref: BrokerRef;
  readonly masterAddress: string | undefined;
  /** The broker is shown as silent after this time without contact, or later if its heartbeats are further apart. */
  readonly limitMs: number;
};

function brokersOfSet({
  cluster,
  name,
  brokers,
  master,
  syncStateSet,
  detectionMs,
}: BrokerSet): KnownBroker[] {
  const masterAddress = master === null ? undefined : brokers.get(master)?.address;
  const limitMs = SILENT_AFTER_MS + Math.max(DEFAULT_HEARTBEAT_MS, detectionMs / 3);
  return [...brokers.values()].map(({ id, site, address }) => {
    const role = roleOf(id === master, syncStateSet.includes(id));
    return { ref: { cluster, name, address }, id: `${name}#${id}`, site, role, masterAddress, limitMs };
  });
}

function registeredBroker(
  { cluster, name, address, site, brokerId, timeoutMs }: Registration,
  isControlled: boolean,
): KnownBroker {
  const role = isControlled ? 'outside' : roleOf(brokerId === 0, brokerId !== null);
  const id = `${name}#${brokerId ?? '?'}`;
  return { ref: { cluster, name, address }, id, site, role, masterAddress: undefined, limitMs: timeoutMs };
}

/** The brokers that have an id from the controller, then those that have only registered. */
function knownBrokers(context: Context): KnownBroker[] {
  const { brokerSets, registrations } = context.state();
  const known = [...brokerSets.values()].flatMap(brokersOfSet);
  const controlled = new Set(known.map(({ ref }) => ref.address));
  for (const registration of registrations.values())
    if (!controlled.has(registration.address))
      known.push(registeredBroker(registration, brokerSets.has(registration.name)));
  return known;
}

/** The known brokers of one set. A registered broker is left out if another one has taken its id. */
function brokersNamed(context: Context, name: GroupName): KnownBroker[] {
  const { brokerSets, namedSets, registrations } = context.state();
  const set = brokerSets.get(name);
  const known = set === undefined ? [] : brokersOfSet(set);
  for (const address of namedSets.get(name)?.addresses.values() ?? []) {
    const registration = registrations.get(address);
    if (registration !== undefined && !known.some(({ ref }) => ref.address === address))
      known.push(registeredBroker(registration, set !== undefined));
  }
  return known;
}

function brokerCondition(
  context: Context,
  rows: readonly BrokerEvidenceRow[],
  limitMs: number,
  { now, listenedMs, brokers }: BrokersSeen,
): Condition {
  const { self } = context.options;
  const delayMs = sharingDelayMs(brokers, LIMITS.brokersSeenAtOnce);
  const ownAgeMs = rows.find(({ observer }) => observer === self)?.ageMs ?? Infinity;
  const current = rows.filter(({ observer }) => observer === self || context.hears(observer, now));
  const isRecent = (ageMs: number): boolean => ageMs < limitMs + (ownAgeMs - ageMs > limitMs ? delayMs : 0);
  if (current.some(({ isClosed, ageMs }) => !isClosed && isRecent(ageMs))) return UP;
  if (current.some(({ isClosed }) => isClosed)) return { state: 'down', detail: 'its connection ended' };
  const hasObserver = current.length > 0 || context.leadership.leader !== null;
  return hasObserver && listenedMs >= limitMs ? SILENT : UNKNOWN;
}

function brokerRow(
  context: Context,
  { ref, id, site, role, masterAddress, limitMs }: KnownBroker,
  seen: BrokersSeen,
): ServerHealth {
  const { now, evidenceOf } = seen;
  const rows = evidenceOf(ref);
  const periods = periodsOfRows(rows);
  const silentAfterMs = Math.max(
    limitMs,
    periods === null ? 0 : SILENT_AFTER_MS + heartbeatIntervalMs(periods),
  );
  const { state, detail } = brokerCondition(context, rows, silentAfterMs, seen);
  const hasLag = role !== 'master' && masterAddress !== undefined && state === 'up';
  const ahead = hasLag ? evidenceOf({ ...ref, address: masterAddress })[0]?.heartbeat?.maxOffset : undefined;
  const offset = rows[0]?.heartbeat?.maxOffset;
  const ordinal = context.state().registrations.get(ref.address)?.version;
  return {
    state,
    detail,
    cluster: ref.cluster,
    group: ref.name,
    id,
    site,
    address: ref.address,
    role,
    heardMsAgo: msAgo(now.monotonicMs - Math.min(...rows.map(({ ageMs }) => ageMs)), now),
    lagBytes: ahead === undefined || offset === undefined ? null : bytesBehind(ahead, offset),
    version: ordinal === undefined ? null : releaseOfOrdinal(ordinal),
    restartedMsAgo: null,
  };
}

function brokerFigures(context: Context, broker: KnownBroker, seen: BrokersSeen): ServerFigures {
  const health = brokerRow(context, broker, seen);
  const { cluster, name } = broker.ref;
  const heartbeat = seen.evidenceOf(broker.ref)[0]?.heartbeat ?? null;
  if (heartbeat === null) return { health, offset: null, lag: null };
  const offset = heartbeat.maxOffset;
  const sample = { offset, atMs: seen.now.monotonicMs - heartbeat.ageMs };
  const stream = broker.masterAddress ?? '';
  const lag =
    health.lagBytes === null ? null : context.writeRates.lagOf(groupKey(cluster, name), stream, sample);
  return { health, offset, lag };
}
