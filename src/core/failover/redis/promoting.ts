/**
 * The phase PROMOTE: makes exactly the committed process the master, with exactly the new sync set, provided that its
 * offset is at least the one for which it was chosen (the cut). ACTIVE is then committed with the new master's
 * replication id. Any mismatch aborts the promotion, and the group is fenced again in a further epoch.
 */

import { aboutServer } from '../../alerts/subject.ts';
import type { ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import { must } from '../../primitives/assert.ts';
import { epoch, type ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import type { ControlAction } from '../../promotion/control.ts';
import { timeFenceOf } from '../../promotion/write-rule.ts';
import { activeSyncSet, findReplica, highestEpoch, masterOf } from '../../state/queries.ts';
import type { BrokerGroup, GroupPhase } from '../../state/state.ts';
import type { HistoryEvidence } from '../../state/state-parts.ts';
import { findRecord } from '../../state/tier/history.ts';
import { inheritanceFor, noteInherited } from './alignment/succession.ts';
import type { ServerConfirmations } from './detection/confirmation.ts';
import { confirmDeath } from './detection/suspicion.ts';
import { hasDroppedOut, hasEnded } from './move-readiness.ts';

/** How long the result of an extra probe is awaited. After that, the periodic probes take over. */
export const PROBE_NOW_TIMEOUT_MS = 100;

/**
 * Probes one server at once. It is used where waiting for the next periodic probe would be most of the clients'
 * downtime. The result is handled like that of a periodic probe.
 */
export function probeNow(context: Context, group: BrokerGroup, id: ReplicaId): void {
  // A new connection would cost two more round trips, and a TLS handshake.
  if (group.kind === 'redis') {
    context.emit({ kind: 'probeEarly', ref: { group: group.key, replica: id } });
    return;
  }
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
 * Whether a planned move's candidate has dropped out and can be abandoned without a quorum's verdict. That is safe
 * while the old master and all other members answer, because they can prove the next promotion whatever became of this
 * one.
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

/**
 * Suspects a candidate that is silent for the group's detection time, and has the other nodes confirm that, as for a
 * master. If the candidate is dead, the promotion is aborted.
 */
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
  if (context.lateness.elapsed(heardMs, now.monotonicMs) < group.detectionMs) return;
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
      `${phase.candidate} cannot be promoted: ${outcome.detail}. Fix that on the server; pollux keeps trying`,
      now,
    );
  }
}

/** Failover step "activate": the candidate is now the master. Committing ACTIVE publishes the new route. */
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
  // Slaves are attached only after a probe has shown the candidate as a master, so probe it now. At a slow pace
  // the driver has done so already, on its open connection.
  const { pace } = context.evidenceStore.of({ group: group.key, replica: phase.candidate }) ?? {};
  if ((pace?.intervalMs ?? 0) <= context.options.probeIntervalMs) probeNow(context, group, phase.candidate);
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
 * Attaches the members to a new master that died before any probe saw it as a master. Their failing links are the
 * evidence that proves its death quickly.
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
