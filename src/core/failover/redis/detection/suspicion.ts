/**
 * The first four steps of a failover: suspect, confirm, predict, fence. The leader suspects the master from its own
 * evidence, and asks every node to probe it. A quorum's verdict is recorded with each node's result. The group is
 * fenced (phase FENCING of the next epoch) only if a lossless promotion is predicted.
 */

import { aboutGroup } from '../../../alerts/subject.ts';
import { isOutdated, loggedAs } from '../../../detection/confirmation.ts';
import type { ServerReport } from '../../../detection/evidence.ts';
import { lostByMs, type ObserverInput, type Suspicion, suspect } from '../../../detection/suspicion.ts';
import { closedBrake, cooldownBrake, cooldownLeftMs, stopBrake } from '../../../leader/brakes.ts';
import type { Context } from '../../../leader/context.ts';
import type { Requester } from '../../../leader/effects.ts';
import { type GroupRun, mayBeCutShort, type Suspect } from '../../../leader/group-run.ts';
import type { ClientReply } from '../../../leader/requests.ts';
import { must, unreachable } from '../../../primitives/assert.ts';
import {
  epoch,
  type GroupKey,
  type Incarnation,
  type ReplicaId,
  type SiteName,
} from '../../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../../primitives/instant.ts';
import { accepted, refused } from '../../../primitives/refusal.ts';
import type { ServerRead } from '../../../promotion/coverage.ts';
import { acknowledgedOffset } from '../../../promotion/new-epoch.ts';
import { predictSet } from '../../../promotion/predict.ts';
import { judgeRestart } from '../../../promotion/restart.ts';
import { findGroup, highestEpoch, isAutomaticStopped, masterOf } from '../../../state/queries.ts';
import type { BrokerGroup, FencingReason, Replica } from '../../../state/state.ts';
import type { HistoryEvidence } from '../../../state/state-parts.ts';
import { LEFT_ALONE, type LeftAlone } from '../../../state/tier/history.ts';
import { allBarredText, barredBrake } from '../alignment/succession.ts';
import { asLastSeen } from '../checkpoints.ts';
import { shadowFailover } from '../watch-only/shadow-failover.ts';
import { observerOf, type ServerConfirmations } from './confirmation.ts';
import { masterFate } from './master-texts.ts';
import {
  endUndecided,
  type Noted,
  noteAnswersAgain,
  noteSuspicion,
  noteUndecided,
  raiseHeld,
  suspicionHistoryOf,
} from './records.ts';
import { shortfallText, whyUnread, worstCaseBytes } from './shortfall.ts';

/**
 * Pauses between confirmation rounds that did not find the master dead. The first is short, because the other nodes may
 * simply not have probed the slaves since the master died.
 */
const NEXT_ROUND_MS = { first: 50, longest: 500 } as const;

/** After so many rounds without the verdict `dead`, a master no longer has the priority of a new failure. */
const EMPTY_ROUNDS_AS_FIRST = 2;

const MASTER_IN_DOUBT = ['held', ...LEFT_ALONE] as const;

/**
 * Failover step "suspect". Returns true while the master is in doubt, in which case nothing else is decided about the
 * group.
 */
export function suspectMaster(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): boolean {
  const master = must(masterOf(group), 'an active group has a master');
  const server = { ref: { group: group.key, replica: master.id }, incarnation: masterIncarnation(group) };
  const suspicion = suspicionOf(context, group, run, observerOf(context, group, server, now));
  // After a stall this node abstains on all groups at once, which is no reason to probe them more often.
  if (suspicion.kind === 'abstain' ? suspicion.alert : suspicion.kind !== 'alive')
    context.closeWatch.doubt(group.key, now, 'changed');
  // A confirmed death is void as soon as any evidence shows the master alive.
  if (suspicion.kind !== 'suspect') {
    confirmations.close(run.round);
    context.failovers.release(group.key);
    run.round = null;
    run.confirmed = null;
    run.emptyRounds = 0;
  }
  switch (suspicion.kind) {
    case 'alive':
      run.wasJudged = false;
      context.alerts.clear(MASTER_IN_DOUBT, aboutGroup(group.key));
      endUndecided(context, group, run, now);
      noteAnswersAgain(context, group, run, now);
      return false;
    case 'abstain':
      if (suspicion.alert) raiseHeld(context, group, suspicion.detail, now);
      return false;
    case 'held':
      // The master is not dead after all, so clear the alerts that advise accepting a loss.
      context.alerts.clear(LEFT_ALONE, aboutGroup(group.key));
      if (suspicion.alert) raiseHeld(context, group, suspicion.detail, now);
      return true;
    case 'suspect':
      if (run.confirmed !== null) predictPromotion(context, group, run, master, run.confirmed, now);
      else if (run.round !== null) applyVerdict(context, confirmations, group, run, master, now);
      else if (now.monotonicMs >= run.nextRoundMs && getsSlot(context, group, run, now))
        confirmDeath(context, confirmations, run, server, master.site, suspicion.detail, now);
      return true;
    default:
      return unreachable(suspicion);
  }
}

function getsSlot(context: Context, { key }: BrokerGroup, run: GroupRun, { monotonicMs }: Instant): boolean {
  const rankOf = (): number => context.resyncs.rankOf(context.state(), key, monotonicMs);
  const isRepeat = run.wasJudged && (run.emptyRounds === 0 || run.emptyRounds > EMPTY_ROUNDS_AS_FIRST);
  return context.failovers.admits(key, isRepeat, rankOf, monotonicMs);
}

/** For each ground of suspicion: whether the master may still be running, because it answers or did a moment ago. */
const MAY_BE_RUNNING: Readonly<Record<Extract<Suspicion, { kind: 'suspect' }>['path'], boolean>> = {
  gone: true,
  readOnly: true,
  script: true,
  silence: false,
  fast: false,
  restarted: false,
  loading: false,
};

/**
 * A master that still answers, or did a moment ago, is suspected only if a lossless failover can follow at once.
 * Otherwise an alert would advise the operator to accept a loss for a master that may be well.
 */
function suspicionOf(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  observer: ObserverInput,
): Suspicion {
  const suspicion = suspect(observer, run.phaseSinceMs);
  if (suspicion.kind !== 'suspect') return suspicion;
  const { path, detail } = suspicion;
  if (!MAY_BE_RUNNING[path]) return suspicion;
  const isHostLost = path === 'gone';
  const { now } = observer;
  // A slave that was lost together with the master still has a recent report, so count only those that answered later.
  const outlived = ({ replica }: ServerRead): boolean =>
    (context.evidenceStore.of({ group: group.key, replica })?.answered?.atMs ?? 0) > lostByMs(observer);
  const reachable = reachableReads(context, group, run, now, group.master);
  const reads = isHostLost ? reachable.filter(outlived) : reachable;
  const prediction = predictSet(group, reads);
  // If the policy needs no slave's acknowledgement, and a slave is unreachable too, the master may be cut off together
  // with that slave and still be serving. So do not hurry the failover.
  const missesSlave = isHostLost && reads.length !== observer.followers.length;
  const isProven = prediction.provable && !(prediction.nothingPromised && missesSlave);
  const isBraked = cooldownLeftMs(group, run, now) > 0 || isAutomaticStopped(context.state(), group) !== null;
  return isProven && !isBraked ? suspicion : { kind: 'held', alert: !isHostLost, detail };
}

/** Failover step "confirm": asks every node to probe the server. */
export function confirmDeath(
  context: Context,
  confirmations: ServerConfirmations,
  run: GroupRun,
  server: Suspect,
  site: SiteName,
  suspicion: string,
  now: Instant,
): void {
  run.round = confirmations.open(server, site, suspicion, now);
  const { group, replica } = server.ref;
  if (run.round !== null) context.log('warn', 'master.suspected', { group, replica, suspicion });
}

/** The run id (incarnation) of the current epoch's master. */
export function masterIncarnation(group: BrokerGroup): Incarnation {
  return must(group.reigns.at(-1), 'an active group has an epoch').incarnation;
}

/** Acts on the confirmation round's verdict, once there is one. */
function applyVerdict(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  now: Instant,
): void {
  const conclusion = confirmations.conclude(must(run.round, 'a round is open'), now);
  if (conclusion === null) return;
  run.round = null;
  run.wasJudged = true;
  const level = conclusion.verdict === 'dead' ? 'warn' : 'info';
  const judged = { group: group.key, replica: master.id, ...loggedAs(conclusion) };
  context.log(level, 'master.judged', judged);
  if (conclusion.verdict !== 'dead') {
    context.failovers.release(group.key);
    run.emptyRounds += 1;
    const longest = Math.min(NEXT_ROUND_MS.longest, group.detectionMs / 2);
    run.nextRoundMs = now.monotonicMs + pauseMs({ ...NEXT_ROUND_MS, longest }, run.emptyRounds);
    const { outcome, detail, evidence } = conclusion;
    const said = { outcome, detail, evidence, candidates: [], predictedLossBytes: null };
    const note = outcome === 'undecided' ? noteUndecided : noteSuspicion;
    note(context, group, run, { ...said, reason: reasonFor(context, group, master) }, now);
    return;
  }
  suspicionHistoryOf(run).undecided = null;
  run.emptyRounds = 0;
  const confirmed = { ...conclusion.death, replica: master.id, noted: null };
  run.confirmed = confirmed;
  predictPromotion(context, group, run, master, confirmed, now);
}

function reasonFor(context: Context, group: BrokerGroup, master: Replica): 'masterLost' | 'masterRestarted' {
  const seen = context.seenIncarnation(group.key, master.id);
  return seen !== null && seen !== masterIncarnation(group) ? 'masterRestarted' : 'masterLost';
}

function masterSilentMs(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  now: Instant,
): number {
  const heardAtMs = context.evidenceStore.of({ group: group.key, replica: master.id })?.heardAtMs ?? 0;
  return now.monotonicMs - Math.max(heardAtMs, run.phaseSinceMs);
}

type Left = Pick<Noted, 'candidates' | 'predictedLossBytes'> & {
  readonly outcome: LeftAlone;
  readonly message: string;
};

/**
 * Reports a confirmed death that leads to no failover for now: an alert, and one line in the history for each
 * confirmation.
 */
function leaveAlone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  { outcome, message, ...rest }: Left,
  now: Instant,
): void {
  const confirmed = must(run.confirmed, 'a death is confirmed');
  context.failovers.release(group.key);
  context.alerts.clear(LEFT_ALONE, aboutGroup(group.key), outcome);
  // These alerts assume a live master.
  context.alerts.clear(['held', 'degraded', 'shortage', 'masterFull'], aboutGroup(group.key));
  context.alerts.raise(outcome, aboutGroup(group.key), message, now);
  if (confirmed.noted === outcome) return;
  run.confirmed = { ...confirmed, noted: outcome };
  const reason = reasonFor(context, group, master);
  const { evidence } = confirmed;
  noteSuspicion(context, group, run, { outcome, detail: message, evidence, reason, ...rest }, now);
}

/**
 * Failover step "predict": fences the group if a lossless promotion is expected and nothing holds automatic failovers
 * back, such as a cool-down or an operator's pause. Otherwise the group is left alone, because its master may come back
 * by itself.
 */
function predictPromotion(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  master: Replica,
  confirmed: NonNullable<GroupRun['confirmed']>,
  now: Instant,
): void {
  const reason = reasonFor(context, group, master);
  const waitFor = (left: Left): void => {
    leaveAlone(context, group, run, master, left, now);
    run.confirmed = null;
    run.nextRoundMs = now.monotonicMs + group.detectionMs;
  };
  if (group.watchOnly) {
    waitFor(
      shadowFailover(context, group, run, reason, reachableReads(context, group, run, now, master.id), now),
    );
    return;
  }
  // The master may have restarted with all its data on disk, and is then a candidate too.
  const answering = reachableReads(context, group, run, now, null).filter(
    ({ replica, report }) =>
      replica !== master.id || report.loading || report.incarnation !== masterIncarnation(group),
  );
  const prediction = predictSet(group, answering, (id) => whyUnread(context, group, id, now));
  const restart = prediction.provable ? null : judgeRestart(asLastSeen(group, run), answering);
  const resuming = restart?.kind === 'resume' ? [restart.read.replica] : [];
  const { candidates } = prediction;
  const stop = isAutomaticStopped(context.state(), group);
  const stopped = stop === null ? null : stopBrake(group, masterFate(context, group), stop);
  if (stopped === null && !prediction.provable && resuming.length === 0) {
    const worst = worstCaseBytes(context, group, run, prediction.bestOffset);
    const why = shortfallText(context, group, run, prediction, answering);
    const message = `${masterFate(context, group)} and no promotion could be proven lossless: ${why}`;
    const left = { outcome: 'unprovable', message, candidates, predictedLossBytes: worst } as const;
    leaveAlone(context, group, run, master, left, now);
    if (isOutdated(confirmed, now)) run.confirmed = null;
    return;
  }
  const brake =
    stopped ??
    closedBrake(context.state(), group, prediction.provable ? prediction.furthest : resuming, reason) ??
    (prediction.provable ? barredBrake(context, group, prediction.members, now) : null) ??
    cooldownBrake(context.state(), group, confirmed, masterSilentMs(context, group, run, master, now), now);
  if (brake !== null) {
    waitFor({ ...brake, candidates, predictedLossBytes: null });
    return;
  }
  const { evidence } = confirmed;
  fence(context, group, run, { reason, preferred: null, unsafe: false, by: 'pollux', evidence }, now);
}

export type FenceOrder = {
  readonly reason: FencingReason;
  readonly preferred: ReplicaId | null;
  readonly unsafe: boolean;
  readonly by: string;
  /** The reason that the operator gave. */
  readonly note?: string | undefined;
  readonly evidence: readonly HistoryEvidence[];
};

/**
 * Failover step "fence": proposes the phase FENCING of the next epoch, and returns the id of its history record.
 * `fencing.ts` continues.
 */
export function fence(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  order: FenceOrder,
  now: Instant,
  requester: Requester | null = null,
): string {
  const current = highestEpoch(group);
  const recordId = context.newRecordId();
  context.log('warn', 'failover.fencing', {
    group: group.key,
    epoch: current + 1,
    reason: order.reason,
    by: order.by,
  });
  // First commit the highest acknowledged offset (the floor), as another leader may have to choose the candidate.
  if (group.phase.kind === 'active' && run.floor > group.floor) {
    const command = {
      type: 'group.raiseFloor',
      key: group.key,
      epoch: group.epoch,
      floor: run.floor,
    } as const;
    context.emit({ kind: 'propose', command, requester: null });
  }
  context.propose(
    run,
    {
      type: 'group.fence',
      key: group.key,
      expectedEpoch: current,
      epoch: epoch(current + 1),
      ...order,
      note: order.note ?? '',
      recordId,
      wallMs: now.wallMs,
    },
    now,
    requester,
  );
  return recordId;
}

/** The newest report of every server that has answered any node within the detection time. */
export function reachableReads(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
  without: ReplicaId | null,
): ServerRead[] {
  return group.replicas.flatMap(({ id }) => {
    const report = id === without ? null : context.freshReport(group, id, now);
    return report === null ? [] : [{ replica: id, report, wasSyncing: mayBeCutShort(run, id, report) }];
  });
}

/**
 * Raises the group's floor, the highest offset known to be acknowledged, in the leader's memory. An offset counts once
 * as many servers hold it as an acknowledgement needs.
 */
export function recordFloor(context: Context, group: BrokerGroup, run: GroupRun): void {
  const reports = new Map<ReplicaId, ServerReport>();
  for (const { id } of group.replicas) {
    const report = context.evidenceStore.of({ group: group.key, replica: id })?.answered?.report;
    if (report !== undefined && report.impossible === undefined) reports.set(id, report);
  }
  const held = acknowledgedOffset(group, reports);
  if (held === null) return;
  // The floor never falls, so an adapter's offset counts only as far as the master has reported it too.
  const masterOffset = (group.master && reports.get(group.master)?.offset) ?? 0n;
  const confirmed = group.kind === 'http' && masterOffset < held ? masterOffset : held;
  if (confirmed > run.floor) run.floor = confirmed;
}

/**
 * Whether the group could fail over without loss if its master died now. It runs the same prediction as an automatic
 * failover, and changes nothing. An unknown group is refused with `unknownGroup`.
 */
export function assess(context: Context, key: GroupKey, now: Instant): ClientReply {
  const group = findGroup(context.state(), key);
  if (group === null) return refused('unknownGroup', `No broker group ${key} is declared.`);
  const reads = reachableReads(context, group, context.run(key, now), now, group.master);
  const prediction = predictSet(group, reads);
  const barred = prediction.provable ? allBarredText(context, group, prediction.members, now) : null;
  if (barred !== null) return accepted({ kind: 'assessment', provable: false, detail: barred });
  return accepted(
    prediction.provable
      ? { kind: 'assessment', provable: !prediction.nothingPromised, detail: NOTHING_PROMISED }
      : { kind: 'assessment', provable: false, detail: prediction.detail },
  );
}

/** The `detail` of an assessment whose proof succeeded. Callers show it only if `provable` is false nonetheless. */
const NOTHING_PROMISED = 'the policy promises nothing: acknowledged writes may be on the master alone';
