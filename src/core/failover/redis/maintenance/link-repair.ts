/**
 * Repairs replication links that deliver nothing. By itself, Redis notices a dead connection only after `repl-timeout`
 * (a minute by default), and a slave never gets into an upstream that is at `maxclients`. Each round reads the slave,
 * reads its upstream, and applies at most one remedy.
 *
 * Invariant: the upstream drops its end of a link before the slave reconnects. `WAIT` counts connections, not servers,
 * so with the dead connection still open one slave could count twice.
 */

import type { ServerReport } from '../../../detection/evidence.ts';
import { isReceiving, pingShowsMs, silentLinkForMs } from '../../../detection/suspicion.ts';
import type { Context } from '../../../leader/context.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { unreachable } from '../../../primitives/assert.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../../primitives/instant.ts';
import { isMember } from '../../../promotion/change-view.ts';
import type { ControlOutcome } from '../../../promotion/control.ts';
import type { BrokerGroup, Replica } from '../../../state/state.ts';
import {
  type Absence,
  absencesOf,
  type LinkFindings,
  type LinkReading,
  type LinkRepair,
} from './absence-state.ts';
import { hasMaintenance, issueMaintenance, type MaintenanceOrder, pacedMs } from './tasks.ts';

/** The wait before the first repair round. A healthy slave connects to a new master sooner, and needs no repair. */
const FIRST_ROUND_AFTER_MS = 400;
const NEXT_ROUND_MS = { first: 1_000, longest: 3_000 } as const;
/** A replication handshake that takes longer than this is restarted. */
const HANDSHAKE_MS = 5_000;
/**
 * A snapshot transfer that delivers nothing for this long is restarted. The time doubles, so that a slow transfer
 * eventually succeeds.
 */
const SNAPSHOT_STALL_MS = { first: 10_000, longest: 3_600_000 } as const;

/**
 * How long a silent slave's last report is still used. A slave that cannot create the file for a snapshot blocks for 5
 * s at each attempt.
 */
const STALL_MS = 8_000;

export const NO_FINDINGS: LinkFindings = {
  slave: null,
  upstream: null,
  upstreamError: null,
  isFull: false,
  resyncs: null,
  cameUp: false,
};

export const isFullError = (error: string): boolean => error.includes('max number of clients');

/** The server of the group from which a slave replicates. Null if there is none, as for a fenced slave. */
export const upstreamOf = (group: BrokerGroup, report: ServerReport | null): Replica | null =>
  group.replicas.find(({ endpoints }) => endpoints.replication === report?.follows?.address) ?? null;

/** Whether a slave can replicate from this server: it is a master, or is receiving from one. */
export const canFeed = (report: ServerReport | null): boolean =>
  report !== null && (report.role === 'master' || isReceiving(report));

/** Whether this leader has created the slave's replication user on `upstream`. */
function isGranted(group: BrokerGroup, run: GroupRun, slave: ReplicaId, upstream: ReplicaId): boolean {
  const grant = upstream === group.master ? run.granted : run.chainGrants.get(upstream);
  return grant?.inbound.includes(slave) === true;
}

/**
 * Whether the server failed to answer a probe a moment ago. It has then neither sent nor read replication pings, so its
 * links look dead, but they recover by themselves with the next ping.
 */
function wasJustSilent(context: Context, group: BrokerGroup, replica: ReplicaId, now: Instant): boolean {
  if (context.viaFor(group, replica, now) !== null) return false;
  const silentAtMs = context.evidenceStore.of({ group: group.key, replica })?.silentAtMs ?? null;
  return silentAtMs !== null && now.monotonicMs - silentAtMs < pingShowsMs(context.options.probeIntervalMs);
}

/** The last report of a server that has been silent for a few seconds only. */
export function reportBeforeStall(
  context: Context,
  group: BrokerGroup,
  replica: ReplicaId,
  now: Instant,
): ServerReport | null {
  const evidence = context.evidenceStore.of({ group: group.key, replica });
  if (evidence?.newest.outcome.kind !== 'silent' || evidence.answered === null) return null;
  return now.monotonicMs - (evidence.reportAtMs ?? 0) < STALL_MS ? evidence.answered.report : null;
}

type Link = {
  readonly group: BrokerGroup;
  readonly run: GroupRun;
  readonly slave: Replica;
  readonly report: ServerReport;
  readonly upstream: Replica;
  readonly repair: LinkRepair;
  /** The slave is stalled, or was a moment ago. Only its upstream is read then, and nothing is repaired. */
  readonly isStalled: boolean;
};

/** Takes the next step for each link of the group that needs one. */
export function repairLinks(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (absencesOf(run).size === 0 || !hasMaintenance(group)) return;
  for (const slave of group.replicas) {
    const absence = absencesOf(run).get(slave.id);
    const report =
      context.freshReport(group, slave.id, now) ?? reportBeforeStall(context, group, slave.id, now);
    const upstream = upstreamOf(group, report);
    if (absence === undefined || report === null || upstream === null) continue;
    const repair = trackLink(absence, report, upstream.id, now.monotonicMs);
    if (now.monotonicMs < repair.dueMs || isReceiving(report) || report.loading) continue;
    if (!canFeed(context.freshReport(group, upstream.id, now))) continue;
    const isStalled = wasJustSilent(context, group, slave.id, now);
    if (wasJustSilent(context, group, upstream.id, now) || (isStalled && report.follows?.linkUp)) continue;
    const { incarnation } = report;
    const isKnown =
      run.fenced.get(slave.id) === incarnation || isMember(group, { replica: slave.id, incarnation });
    if (isKnown && isGranted(group, run, slave.id, upstream.id))
      takeStep(context, { group, run, slave, report, upstream, repair, isStalled }, now);
  }
}

/** Updates the repair state from a probe. It starts afresh if the slave has restarted or has another upstream. */
function trackLink(absence: Absence, report: ServerReport, upstream: ReplicaId, nowMs: number): LinkRepair {
  if (absence.repair?.incarnation !== report.incarnation || absence.repair.upstream !== upstream) {
    absence.repair = {
      incarnation: report.incarnation,
      upstream,
      findings: NO_FINDINGS,
      step: null,
      dueMs: silentLinkForMs(report) > 0 ? nowMs : nowMs + FIRST_ROUND_AFTER_MS,
      rounds: 0,
      progressMs: nowMs,
      stalls: 0,
      sawSnapshot: false,
    };
  }
  const { repair } = absence;
  if (report.follows?.syncing === true) {
    repair.sawSnapshot = true;
    repair.progressMs = nowMs;
  } else if (isReceiving(report)) {
    repair.step = null;
    repair.progressMs = nowMs;
    repair.findings = { ...repair.findings, isFull: false, cameUp: repair.findings.resyncs !== null };
  }
  return repair;
}

function takeStep(context: Context, link: Link, now: Instant): void {
  const { repair, group } = link;
  // A link that is up but delivers nothing is dropped without a diagnosis, because writes may be waiting for it.
  const first = silentLinkForMs(link.report) > 0 ? 'dropLink' : 'readSlave';
  const step = link.isStalled ? 'readUpstream' : (repair.step ?? first);
  const { server, task, next } = orderFor(step, link, now.monotonicMs);
  const onOutcome = (outcome: ControlOutcome): void => {
    repair.step = next(outcome);
    if (repair.step !== null) repair.dueMs = now.monotonicMs;
  };
  if (!issueMaintenance(context, group, { server, task, onOutcome }, now)) return;
  if (step === 'reconnect' || step === 'makeRoom')
    context.log('warn', `link.${step}`, {
      group: group.key,
      replica: link.slave.id,
      upstream: repair.upstream,
    });
  if (repair.step === null) repair.rounds += 1;
  // If no outcome arrives, the next round starts from the beginning.
  repair.step = null;
  repair.dueMs = now.monotonicMs + pacedMs(context, pauseMs(NEXT_ROUND_MS, repair.rounds));
}

type Step = LinkRepair['step'];
/** One repair step as a task for a server. `next` records the outcome, and returns the next step of this round. */
type Order = Pick<MaintenanceOrder, 'server' | 'task'> & { readonly next: (outcome: ControlOutcome) => Step };

function orderFor(step: NonNullable<Step> | 'readSlave', link: Link, nowMs: number): Order {
  const { repair, upstream } = link;
  const slave = link.slave.id;
  switch (step) {
    case 'readSlave':
      return {
        server: link.slave,
        task: { kind: 'readLink', slave },
        next: (outcome) => slaveRead(repair, outcome),
      };
    case 'readUpstream':
      return {
        server: upstream,
        task: { kind: 'readLink', slave },
        next: (outcome) => upstreamRead(link, outcome, nowMs),
      };
    case 'makeRoom':
      return { server: upstream, task: { kind: step, slave }, next: (outcome) => noteError(repair, outcome) };
    case 'dropLink':
      return {
        server: upstream,
        task: { kind: step, slave },
        next: ({ kind }) => (kind === 'done' ? 'reconnect' : null),
      };
    case 'reconnect':
      return {
        server: link.slave,
        task: {
          kind: step,
          expectedIncarnation: repair.incarnation,
          upstreamAddress: upstream.endpoints.replication,
        },
        next: ({ kind }) => {
          if (kind === 'done') repair.progressMs = nowMs;
          return null;
        },
      };
    default:
      return unreachable(step);
  }
}

function noteError(repair: LinkRepair, outcome: ControlOutcome): null {
  const upstreamError = outcome.kind === 'failed' ? outcome.detail : null;
  const isFull = repair.findings.isFull || isFullError(upstreamError ?? '');
  repair.findings = { ...repair.findings, upstreamError, isFull };
  return null;
}

function slaveRead(repair: LinkRepair, outcome: ControlOutcome): Step {
  if (outcome.kind !== 'linkRead') return null;
  const before = repair.findings.slave ?? outcome.end;
  // Probes miss a snapshot transfer that fails within milliseconds, but the count of received bytes shows it.
  if (outcome.end.receivedBytes > before.receivedBytes) repair.sawSnapshot = true;
  repair.findings = { ...repair.findings, slave: outcome.end };
  return 'readUpstream';
}

/**
 * Adds a reading of the upstream. Redis counts the full resyncs of all replicas together, so `mayBeOurs` says whether a
 * new one can be this slave's.
 */
export function withReading(findings: LinkFindings, reading: LinkReading, mayBeOurs: boolean): LinkFindings {
  const { upstream: before, resyncs } = findings;
  const isConnected = reading.connectionId !== null;
  const isAnotherAttempt = isConnected ? reading.connectionId !== before?.connectionId : mayBeOurs;
  const hasBegun =
    before === null
      ? isConnected && reading.servesSnapshot
      : isAnotherAttempt && reading.fullResyncs > before.fullResyncs;
  const rejects = reading.rejectedConnections > (before ?? reading).rejectedConnections;
  const counted = { count: (resyncs?.count ?? 0) + 1, first: resyncs?.first ?? reading, last: reading };
  return {
    ...findings,
    upstream: reading,
    isFull: !isConnected && !hasBegun && (rejects || reading.clients >= reading.maxClients),
    resyncs: hasBegun ? counted : resyncs,
  };
}

function upstreamRead(link: Link, outcome: ControlOutcome, nowMs: number): Step {
  const { repair, run } = link;
  if (outcome.kind !== 'linkRead') return noteError(repair, outcome);
  const reading = { ...outcome.end, atMs: nowMs };
  const anotherResyncs = [...absencesOf(run).values()].some(
    ({ repair: other }) =>
      other !== repair &&
      other?.upstream === repair.upstream &&
      (other.sawSnapshot || reading.servesSnapshot),
  );
  repair.findings = withReading(repair.findings, reading, repair.sawSnapshot || !anotherResyncs);
  repair.sawSnapshot = false;
  const awaitsSnapshot = reading.connectionId !== null && reading.servesSnapshot;
  if (link.isStalled || awaitsSnapshot || repair.findings.resyncs?.last === reading)
    repair.progressMs = nowMs;
  return link.isStalled ? null : remedyFor(link, reading, nowMs);
}

function remedyFor({ group, run, repair }: Link, upstream: LinkReading, nowMs: number): Step {
  if (upstream.login !== 'valid') {
    // Forgetting a grant makes the leader issue it again. A user that is missing on the master is restored and reported
    // by the periodic check.
    if (repair.upstream !== group.master) run.chainGrants.delete(repair.upstream);
    else if (upstream.login === 'changed') run.granted = null;
    return null;
  }
  const idleMs = (repair.findings.slave?.snapshotIdleSeconds ?? 0) * 1_000;
  const snapshotStalls = idleMs >= pauseMs(SNAPSHOT_STALL_MS, repair.stalls + 1);
  if (snapshotStalls || nowMs - repair.progressMs >= HANDSHAKE_MS) {
    if (snapshotStalls) repair.stalls += 1;
    // pollux itself ends this resync, so it must not count as a sign of wrong settings on the servers.
    repair.findings = { ...repair.findings, resyncs: null, cameUp: false };
    return 'dropLink';
  }
  return repair.findings.isFull ? 'makeRoom' : null;
}
