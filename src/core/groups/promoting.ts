/**
 * Phase PROMOTE(e+1, candidate): make exactly that process the master, at or above the cut, for exactly the new sync
 * set; then commit ACTIVE with the lineage that it began. Any mismatch aborts this promotion: FENCING(e+2) follows.
 */

import { aboutServer } from '../alerts/subject.ts';
import type { Context } from '../context/context.ts';
import type { GroupRun } from '../context/group-run.ts';
import type { ControlDone } from '../context/control-dispatcher.ts';
import type { ServerReport } from '../detection/evidence.ts';
import { must } from '../primitives/assert.ts';
import { epoch, type ReplicaId } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { ControlAction } from '../promotion/control.ts';
import { timeFenceOf } from '../promotion/write-rule.ts';
import { activeSyncSet, findReplica, highestEpoch, masterOf } from '../state/queries.ts';
import type { BrokerGroup, GroupPhase } from '../state/state.ts';
import type { HistoryEvidence } from '../state/state-parts.ts';
import { findRecord } from '../state/tier/history.ts';
import { inheritanceFor, noteInherited } from './alignment/succession.ts';
import type { ServerConfirmations } from './detection/confirmation.ts';
import { confirmDeath } from './detection/suspicion.ts';
import { hasDroppedOut, hasEnded } from './move-readiness.ts';

/** After this the periodic probes are relied on again. */
export const PROBE_NOW_TIMEOUT_MS = 100;

/**
 * A look at one server beside the periodic probes, where waiting for the next of those would cost clients most of the
 * time for which they wait. What it finds is evidence like any other.
 */
export function probeNow(context: Context, group: BrokerGroup, id: ReplicaId): void {
  const replica = must(findReplica(group, id), 'who is looked at is a replica of its group');
  context.emit({
    kind: 'probe',
    broker: group.kind,
    probeId: context.takeId(),
    target: { group: group.key, replica: id, address: replica.endpoints.client },
    timeoutMs: PROBE_NOW_TIMEOUT_MS,
  });
}

type Promoting = Extract<GroupPhase, { kind: 'promoting' }>;

export function drivePromoting(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  phase: Promoting,
  run: GroupRun,
  now: Instant,
): void {
  if (context.awaitsProposal(run, now)) return;
  if (hasLeftPlannedMove(context, group, phase, now)) {
    abortPromotion(context, group, run, `${phase.candidate} stopped answering before it took over`, now, []);
    return;
  }
  const syncSet = must(activeSyncSet(group), 'a group that promotes has the sync set of its new epoch');
  context.control(
    group,
    run,
    phase.candidate,
    {
      kind: 'promote',
      epoch: phase.epoch,
      expectedIncarnation: phase.incarnation,
      minimumOffset: phase.cut,
      ...inheritanceFor(group, phase),
      members: syncSet.members.map(({ replica }) => replica),
      producer: { syncSetVersion: syncSet.version, timeFence: timeFenceOf(group, syncSet) },
    },
    now,
  );
  watchCandidate(context, confirmations, group, phase, run, now);
}

/**
 * The candidate of a planned move needs no verdict, while the old master and all other members of the new epoch answer. They
 * prove the next promotion, whatever has become of this one.
 */
function hasLeftPlannedMove(context: Context, group: BrokerGroup, phase: Promoting, now: Instant): boolean {
  if (!hasDroppedOut(context, group, phase.candidate)) return false;
  const members = activeSyncSet(group)?.members ?? [];
  return (
    findRecord(context.state(), phase.recordId)?.reason === 'switchover' &&
    members.some(({ replica }) => replica === group.master) &&
    members.every(
      ({ replica, incarnation }) =>
        context.freshReport(group, replica, now)?.incarnation === incarnation &&
        !hasDroppedOut(context, group, replica),
    )
  );
}

/** A candidate that does not answer for a detection time is asked about like a master; dead means another choice. */
function watchCandidate(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  phase: Promoting,
  run: GroupRun,
  now: Instant,
): void {
  if (run.round !== null) {
    const conclusion = confirmations.conclude(run.round, now);
    if (conclusion === null) return;
    run.round = null;
    run.nextRoundMs = now.monotonicMs + group.detectionMs;
    if (conclusion.verdict !== 'dead') return;
    const { suspicion, evidence } = conclusion.death;
    abortPromotion(context, group, run, `the candidate died: ${suspicion}`, now, evidence);
    return;
  }
  if (now.monotonicMs < run.nextRoundMs) return;
  const ref = { group: group.key, replica: phase.candidate };
  const evidence = context.evidenceStore.of(ref);
  const heardMs = Math.max(evidence?.heardAtMs ?? 0, run.phaseSinceMs);
  if (now.monotonicMs - heardMs < group.detectionMs) return;
  const suspicion = `nothing heard of the candidate for ${Math.round(now.monotonicMs - heardMs)} ms`;
  const { site } = must(findReplica(group, phase.candidate), 'the candidate is a replica');
  const server = { ref, incarnation: phase.incarnation };
  confirmDeath(context, confirmations, run, server, site, suspicion, now);
}

export function onPromotingControlDone(
  context: Context,
  group: BrokerGroup,
  phase: Promoting,
  run: GroupRun,
  done: ControlDone,
  now: Instant,
): void {
  if (
    done.action.kind !== 'promote' ||
    done.ref.replica !== phase.candidate ||
    done.action.epoch !== phase.epoch
  )
    return;
  const { outcome } = done;
  if (outcome.kind === 'done' && outcome.report !== null) {
    context.alerts.clear('brokerRefused', aboutServer(group.key, phase.candidate));
    activate(context, group, phase, run, done.action, outcome.report, now);
    noteInherited(context, phase, outcome.inherited, now);
    return;
  }
  context.retryLater(run, phase.candidate, now);
  if (outcome.kind !== 'failed') return;
  if (outcome.reason === 'mismatch') abortPromotion(context, group, run, outcome.detail, now, []);
  else if (outcome.reason === 'refused') {
    context.alerts.raise(
      'brokerRefused',
      aboutServer(group.key, phase.candidate),
      `${phase.candidate} cannot be promoted: ${outcome.detail}. Repair that on the server; pollux keeps trying`,
      now,
    );
  }
}

/** Step 8: the candidate reigns for its new sync set; ACTIVE is committed, and the route published by that. */
function activate(
  context: Context,
  group: BrokerGroup,
  phase: Promoting,
  run: GroupRun,
  action: Extract<ControlAction, { kind: 'promote' }>,
  report: ServerReport,
  now: Instant,
): void {
  run.granted = {
    version: action.producer.syncSetVersion,
    timeFence: action.producer.timeFence,
    inbound: action.members,
    offset: report.offset,
    connectedSlaves: report.connectedSlaves,
    versionSinceMs: now.monotonicMs,
  };
  // Once ACTIVE is committed, slaves are told to follow it only after it was seen as a master.
  probeNow(context, group, phase.candidate);
  context.propose(
    run,
    {
      type: 'group.activate',
      key: group.key,
      epoch: phase.epoch,
      lineage: report.lineage,
      reinstated: phase.candidate === group.master && phase.incarnation === group.reigns.at(-1)?.incarnation,
      wallMs: now.wallMs,
    },
    now,
  );
}

/**
 * A candidate may end between its promotion and the first probe that would show it as a master. Its members are told to follow
 * it all the same, because their failing links are what proves its death quickly.
 */
export function attachToEndedMaster(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const master = must(masterOf(group), 'an active group has a master');
  if (!hasEnded(context, group, master.id) || context.freshReport(group, master.id, now)?.role !== 'slave')
    return;
  const masterAddress = master.endpoints.replication;
  for (const { replica, incarnation } of activeSyncSet(group)?.members ?? []) {
    if (run.attached.has(replica) || run.fenced.get(replica) !== incarnation) continue;
    context.control(
      group,
      run,
      replica,
      { kind: 'attach', expectedIncarnation: incarnation, masterAddress },
      now,
    );
  }
}

export function abortPromotion(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  why: string,
  now: Instant,
  evidence: readonly HistoryEvidence[],
): void {
  const current = highestEpoch(group);
  context.log('warn', 'failover.promotionFailed', { group: group.key, epoch: current, why });
  context.propose(
    run,
    {
      type: 'group.fence',
      key: group.key,
      expectedEpoch: current,
      epoch: epoch(current + 1),
      reason: 'promotionFailed',
      preferred: null,
      unsafe: false,
      recordId: context.newRecordId(),
      by: 'pollux',
      note: why,
      evidence,
      wallMs: now.wallMs,
    },
    now,
  );
}
