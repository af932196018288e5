/**
 * Which servers are up, by this node's own evidence and by what the other nodes tell it. It needs no leader, and does
 * not wait for a group's detection time. It is for operators only: no decision rests on it.
 */

import type { Context } from '../context/context.ts';
import type { BrokerRef } from '../context/messages.ts';
import {
  isLockedOut,
  type ProbeOutcome,
  type ReplicaRef,
  replicaKey,
  type ServerReport,
  wasNotAsked,
} from '../detection/evidence.ts';
import { silentLinkForMs } from '../detection/suspicion.ts';
import type { ClusterName, GroupName, NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { BrokerEvidenceRow } from '../rocketmq-sets/evidence.ts';
import { activeSyncSet, findGroup, findReplica } from '../state/queries.ts';
import type { BrokerSet } from '../state/rocketmq/broker-set-state.ts';
import type { BrokerGroup, Replica } from '../state/state.ts';
import { msAgo } from './node-health.ts';
import { SHARE_INTERVAL_MS, SHARED_AT_ONCE } from './watching.ts';

/** `deploy/metrics-and-alerts.md` says what each means. */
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
  /** A broker group, or a broker set of RocketMQ. */
  readonly group: GroupName;
  readonly id: string;
  readonly site: SiteName | null;
  readonly address: string;
  /** By the replicated state. `outside`: a slave that is not in the sync set. */
  readonly role: 'master' | 'slave' | 'outside';
  readonly heardMsAgo: number | null;
  readonly lagBytes: bigint | null;
  readonly version: string | null;
  /** Null unless this node has seen two processes of it. */
  readonly restartedMsAgo: number | null;
};

/** Beyond the pause between two probes or heartbeats. */
const SILENT_AFTER_MS = 1_400;
/** RocketMQ's default. */
const BROKER_HEARTBEAT_MS = 1_000;
const UP: Condition = { state: 'up', detail: '' };
const UNKNOWN: Condition = { state: 'unknown', detail: 'this node cannot tell' };
const SILENT: Condition = { state: 'silent', detail: 'frozen, busy, cut off, or its host is gone' };

type Sighting = { readonly node: NodeName; readonly said: ProbeOutcome; readonly seenMs: number };
type LastReport = { readonly ref: ReplicaRef; report: ServerReport; seenMs: number; restartedMs: number };
/** `listenedMs`: how long this node has listened without a gap. */
type Moment = { readonly now: Instant; readonly listenedMs: number };
type BrokerEvidenceOf = (ref: BrokerRef) => readonly BrokerEvidenceRow[];

const isAnswer = ({ said }: Sighting): boolean =>
  said.kind === 'answered' || said.kind === 'answeredError' || isLockedOut(said);

/** Nodes tell their evidence in portions, so in a large tier the newest word of a server is this much older. */
const sharingDelayMs = (servers: number, atOnce: number): number =>
  Math.floor(servers / atOnce) * SHARE_INTERVAL_MS;

/** The two offsets are read at different moments, so a slave may seem to be ahead. */
const bytesBehind = (master: bigint, slave: bigint): bigint => (master > slave ? master - slave : 0n);

const roleOf = (isMaster: boolean, isMember: boolean): ServerHealth['role'] =>
  isMaster ? 'master' : isMember ? 'slave' : 'outside';

function conditionOfReport(group: BrokerGroup, { id, stranger }: Replica, report: ServerReport): Condition {
  const { follows, role } = report;
  if (stranger != null) return { state: 'failing', detail: "it is not proven to be the group's server" };
  if (report.loading) return { state: 'loading', detail: 'it reads its data in' };
  if (report.diskFailure !== undefined) return { state: 'failing', detail: 'it cannot write to its disk' };
  // Between two reigns no server has a role or a link.
  if (group.phase.kind !== 'active' || group.master === null) return UP;
  if ((id === group.master) !== (role === 'master'))
    return { state: 'wrongRole', detail: `it answers as a ${role}` };
  if (follows === null) return UP;
  if (follows.syncing) return { state: 'resyncing', detail: `from ${follows.address}` };
  // Only a managed master is known to ping its slaves every second.
  const receives = follows.linkUp && (group.watchOnly || silentLinkForMs(report) === 0);
  return receives ? UP : { state: 'unlinked', detail: 'it answers, but receives from no master' };
}

export class ServerWatch {
  readonly #context: Context;
  /** One for each declared server. It outlasts the server, whichever node had the report. */
  readonly #last = new Map<string, LastReport>();

  constructor(context: Context) {
    this.#context = context;
  }

  note(ref: ReplicaRef, outcome: ProbeOutcome, seenMs: number): void {
    if (outcome.kind !== 'answered') return;
    const { report } = outcome;
    const last = this.#last.get(replicaKey(ref));
    if (last === undefined) this.#last.set(replicaKey(ref), { ref, report, seenMs, restartedMs: -Infinity });
    else if (seenMs >= last.seenMs) {
      if (report.incarnation !== last.report.incarnation) last.restartedMs = seenMs;
      last.report = report;
      last.seenMs = seenMs;
    }
  }

  forgetUndeclared(): void {
    for (const [key, { ref }] of this.#last) {
      const group = findGroup(this.#context.state(), ref.group);
      if (group === null || findReplica(group, ref.replica) === null) this.#last.delete(key);
    }
  }

  /** The servers of all groups, then RocketMQ's brokers. */
  rows(moment: Moment, evidenceOf: BrokerEvidenceOf): ServerHealth[] {
    const replicas = [...this.#context.state().groups.values()].flatMap((group) =>
      group.replicas.map((replica) => this.#row(group, replica, moment)),
    );
    return [...replicas, ...brokerRows(this.#context, moment, evidenceOf)];
  }

  #row(group: BrokerGroup, replica: Replica, moment: Moment): ServerHealth {
    const { key, master } = group;
    const { id } = replica;
    const ref = { group: key, replica: id };
    const last = this.#last.get(replicaKey(ref));
    const ahead =
      master === null || master === id
        ? undefined
        : this.#last.get(replicaKey({ group: key, replica: master }));
    const { state, detail, answeredMs = -Infinity } = this.#condition(group, replica, moment);
    const ownMs = this.#context.evidenceStore.of(ref)?.heardAtMs ?? -Infinity;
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
    const { self, probeIntervalMs } = context.options;
    const ref = { group: group.key, replica: replica.id };
    const limitMs = SILENT_AFTER_MS + (group.kind === 'http' ? group.detectionMs / 2 : probeIntervalMs);
    const evidence = context.evidenceStore.of(ref);
    const ownMs = evidence?.heardAtMs ?? -Infinity;
    const own =
      evidence === null ? [] : [{ node: self, said: evidence.newest.outcome, seenMs: evidence.newest.atMs }];
    const isEnough = own[0]?.said.kind === 'answered' && now.monotonicMs - ownMs < limitMs;
    const told = isEnough ? [] : context.vantages.of(ref).filter(({ node }) => context.hears(node, now));
    // An older word of another node counts only if that node had an answer long after this one had its last.
    const delayMs = sharingDelayMs(this.#last.size, SHARED_AT_ONCE);
    const current = [...own, ...told].filter(
      ({ seenMs }) => now.monotonicMs - seenMs < limitMs + (seenMs - ownMs > limitMs ? delayMs : 0),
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
    // One late answer is no silence.
    const last = this.#last.get(replicaKey(ref));
    if (last !== undefined && now.monotonicMs - last.seenMs < limitMs)
      return conditionOfReport(group, replica, last.report);
    const unasked = current.map(({ said }) => said).filter(wasNotAsked);
    if (unasked[0] !== undefined && unasked.length === current.length)
      return { state: 'unknown', detail: unasked[0].obstacle.detail };
    const watchedMs = now.monotonicMs - (context.watchingSinceMs.get(group.key) ?? Infinity);
    // A witness may have no route to any server.
    const hasVantage = ownMs > -Infinity || told.length > 0;
    return hasVantage && Math.min(listenedMs, watchedMs) >= limitMs ? SILENT : UNKNOWN;
  }
}

type KnownBroker = Pick<ServerHealth, 'id' | 'site' | 'role'> & {
  readonly ref: BrokerRef;
  readonly masterAddress: string | undefined;
  /** Silence after which it is shown as silent. */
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
  // Whoever lets brokers heartbeat less often has raised the detection time too.
  const limitMs = SILENT_AFTER_MS + Math.max(BROKER_HEARTBEAT_MS, detectionMs / 3);
  return [...brokers.values()].map(({ id, site, address }) => {
    const role = roleOf(id === master, syncStateSet.includes(id));
    return { ref: { cluster, name, address }, id: `${name}#${id}`, site, role, masterAddress, limitMs };
  });
}

/** Those with an id of the controller, then those that only registered. */
function knownBrokers(context: Context): KnownBroker[] {
  const { brokerSets, registrations } = context.state();
  const known = [...brokerSets.values()].flatMap(brokersOfSet);
  const controlled = new Set(known.map(({ ref }) => ref.address));
  for (const { cluster, name, address, site, brokerId, timeoutMs } of registrations.values()) {
    if (controlled.has(address)) continue;
    const role = brokerSets.has(name) ? 'outside' : roleOf(brokerId === 0, brokerId !== null);
    const id = `${name}#${brokerId ?? '?'}`;
    known.push({
      ref: { cluster, name, address },
      id,
      site,
      role,
      masterAddress: undefined,
      limitMs: timeoutMs,
    });
  }
  return known;
}

function brokerRows(
  context: Context,
  { now, listenedMs }: Moment,
  evidenceOf: BrokerEvidenceOf,
): ServerHealth[] {
  const { self } = context.options;
  const known = knownBrokers(context);
  const delayMs = sharingDelayMs(known.length, LIMITS.brokersSeenAtOnce);
  const conditionOf = (rows: readonly BrokerEvidenceRow[], limitMs: number): Condition => {
    const ownAgeMs = rows.find(({ vantage }) => vantage === self)?.ageMs ?? Infinity;
    const current = rows.filter(({ vantage }) => vantage === self || context.hears(vantage, now));
    const isRecent = (ageMs: number): boolean => ageMs < limitMs + (ownAgeMs - ageMs > limitMs ? delayMs : 0);
    if (current.some(({ isClosed, ageMs }) => !isClosed && isRecent(ageMs))) return UP;
    if (current.some(({ isClosed }) => isClosed)) return { state: 'down', detail: 'its connection ended' };
    const hasVantage = current.length > 0 || context.leadership.leader !== null;
    return hasVantage && listenedMs >= limitMs ? SILENT : UNKNOWN;
  };
  return known.map(({ ref, id, site, role, masterAddress, limitMs }) => {
    const rows = evidenceOf(ref);
    const condition = conditionOf(rows, limitMs);
    const hasLag = role !== 'master' && masterAddress !== undefined && condition.state === 'up';
    const ahead = hasLag
      ? evidenceOf({ ...ref, address: masterAddress })[0]?.heartbeat?.maxOffset
      : undefined;
    const offset = rows[0]?.heartbeat?.maxOffset;
    const ordinal = context.state().registrations.get(ref.address)?.version;
    return {
      ...condition,
      cluster: ref.cluster,
      group: ref.name,
      id,
      site,
      address: ref.address,
      role,
      heardMsAgo: msAgo(now.monotonicMs - Math.min(...rows.map(({ ageMs }) => ageMs)), now),
      lagBytes: ahead === undefined || offset === undefined ? null : bytesBehind(ahead, offset),
      version: ordinal === undefined ? null : `ordinal ${ordinal}`,
      restartedMsAgo: null,
    };
  });
}
