/**
 * The phase FENCING, with the failover steps collect, choose and promote. Every reachable server is fenced (the action
 * `revoke`), and its offset is read afterwards. PROMOTE is committed as soon as those reads prove that the candidate
 * has every acknowledged write. Until then the group takes no writes, and an alert says what is missing.
 */

import { aboutGroup, aboutServer } from '../../alerts/subject.ts';
import { isHostGone } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { type GroupRun, mayBeCutShort } from '../../leader/group-run.ts';
import { unreachable } from '../../primitives/assert.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { PROOF_NOTES } from '../../primitives/stored-details.ts';
import { nextCheckpoint } from '../../promotion/checkpoint.ts';
import type { PromotionChoice } from '../../promotion/choice.ts';
import type { ServerRead } from '../../promotion/coverage.ts';
import { chooseEligible } from '../../promotion/eligibility.ts';
import { planEpoch } from '../../promotion/new-epoch.ts';
import { nextSyncSetVersion } from '../../state/groups/group-changes.ts';
import { awaitsRestoredMaster, isBeingRestored } from '../../state/queries.ts';
import { isTakenBack } from '../../state/site-moves/drill-queries.ts';
import type { BrokerGroup, GroupPhase } from '../../state/state.ts';
import { findRecord, LEFT_ALONE } from '../../state/tier/history.ts';
import { closedSites } from '../../state/tier/stops.ts';
import { eligibilityNow } from './alignment/succession.ts';
import { asLastSeen, proposeCheckpoint } from './checkpoints.ts';
import { addStep } from './detection/records.ts';
import { shortfallText, whyUnread, worstCaseBytes } from './detection/shortfall.ts';
import { reachableReads } from './detection/suspicion.ts';
import { hasDroppedOut, hasEnded } from './move-readiness.ts';
import { abortPromotion } from './promoting.ts';
import { grantRead, seekRestoredMaster } from './restored.ts';
import { alertOnRetained } from './retained.ts';

/** After this time the choice no longer waits for silent servers, if it can be made without them. */
const COLLECTION_MS = 1_000;

/**
 * An adoption has to read every server, and it also opens the first connections and writes each server's users and
 * settings. On a busy host that takes seconds, which is no reason to page.
 */
const ADOPTION_COLLECTION_MS = 8_000;

/**
 * Even when a candidate is proven complete, wait for fences in flight until this long after the phase began. Only
 * servers whose offset was read can start the new epoch in the sync set, and with too few the group would be degraded
 * at once.
 */
const LATE_READS_MS = 250;

const STALLED = 'The failover is stalled, and the group takes no writes.';

type Fencing = Extract<GroupPhase, { kind: 'fencing' }>;

export function driveFencing(
  context: Context,
  group: BrokerGroup,
  phase: Fencing,
  run: GroupRun,
  now: Instant,
): void {
  if (awaitsRestoredMaster(group)) {
    seekRestoredMaster(context, group, run, now);
    return;
  }
  collect(context, group, phase, run, now);
  proposeCheckpoint(context, group, run, now);
  alertOnRetained(context, group, now);
  if (!context.awaitsProposal(run, now)) choose(context, group, phase, run, now);
}

/** Failover step "collect": fences each remaining server. The fence's result includes the server's offset. */
function collect(context: Context, group: BrokerGroup, phase: Fencing, run: GroupRun, now: Instant): void {
  // After a restore from pollux's backup, the servers need no preparing, and any may be a former master with clients.
  const isRestored = isBeingRestored(group);
  const prepare = phase.reason === 'adoption' && !isRestored;
  for (const id of revocable(group, phase, run))
    context.control(
      group,
      run,
      id,
      { kind: 'revoke', killClients: isRestored || id === group.master, prepare },
      now,
    );
}

/**
 * The servers to fence now. When a running group is adopted, its master is fenced last, so that its clients are
 * interrupted only briefly.
 */
function revocable(group: BrokerGroup, phase: Fencing, run: GroupRun): ReplicaId[] {
  const open = group.replicas.map(({ id }) => id).filter((id) => !run.reads.has(id));
  if (phase.reason !== 'adoption' || phase.preferred === null) return open;
  const slaves = open.filter((id) => id !== phase.preferred);
  return slaves.length > 0 ? slaves : open;
}

export function onFencingControlDone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  done: ControlDone,
  now: Instant,
): void {
  if (done.action.kind === 'inspect') grantRead(context, group, run, done, now);
  if (done.action.kind !== 'revoke') return;
  const { replica } = done.ref;
  const { outcome } = done;
  if (outcome.kind === 'done' && outcome.report !== null) {
    run.reads.set(replica, outcome.report);
    run.fenced.set(replica, outcome.report.incarnation);
    context.alerts.clear('brokerRefused', aboutServer(group.key, replica));
    return;
  }
  context.retryLater(run, replica, now);
  if (outcome.kind === 'failed' && outcome.reason === 'refused') {
    const why = `${replica} cannot be fenced: ${outcome.detail}. Fix that on the server; pollux keeps trying`;
    context.alerts.raise('brokerRefused', aboutServer(group.key, replica), why, now);
  }
}

/**
 * The servers whose offsets a switchover, or the retry after a failed promotion, no longer waits for. Once the old
 * master's offset is read, a candidate only has to reach it, so every silent server can be skipped. Before that, only
 * servers whose process has ended are skipped.
 */
function dropouts(
  context: Context,
  group: BrokerGroup,
  phase: Fencing,
  run: GroupRun,
  now: Instant,
): ReplicaId[] {
  if (now.monotonicMs - run.phaseSinceMs > COLLECTION_MS || group.master === null) return [];
  if (phase.reason !== 'switchover' && phase.reason !== 'promotionFailed') return [];
  const ids = group.replicas.map(({ id }) => id);
  const isMasterRead = run.reads.get(group.master)?.incarnation === group.reigns.at(-1)?.incarnation;
  return ids.filter(
    (id) => !run.reads.has(id) && (isMasterRead ? hasDroppedOut : hasEnded)(context, group, id),
  );
}

function collectionMsOf(group: BrokerGroup, { reason, unsafe }: Fencing): number {
  const needsEveryServer = reason === 'adoption' && !unsafe && !isBeingRestored(group);
  return needsEveryServer ? ADOPTION_COLLECTION_MS : COLLECTION_MS;
}

/** Failover step "choose": finds a candidate that provably holds every acknowledged write. */
function choose(context: Context, group: BrokerGroup, phase: Fencing, run: GroupRun, now: Instant): void {
  const reads: ServerRead[] = [...run.reads].map(([replica, report]) => ({
    replica,
    report,
    wasSyncing: mayBeCutShort(run, replica, report),
  }));
  const lost = dropouts(context, group, phase, run, now);
  // The target of the move has dropped out, and nobody asked for another server. Abort, so that the next epoch prefers
  // the old master.
  if (lost.some((id) => id === phase.preferred) && reads.some(({ replica }) => replica === group.master)) {
    abortPromotion(context, group, run, `${phase.preferred} stopped answering before it was read`, now, []);
    return;
  }
  const areOthersRead = lost.length > 0 && lost.length + reads.length === group.replicas.length;
  const wished = isTakenBack(context.state(), group) ? { ...phase, preferred: group.master } : phase;
  const waitedMs = now.monotonicMs - run.phaseSinceMs;
  const choice = chooseEligible({
    group: { ...asLastSeen(group, run), phase: wished },
    reads,
    eligibility: eligibilityNow(context, group, now, reads, run.phaseSinceMs),
    whyUnread: (id) => whyUnread(context, group, id, now),
    avoided: new Set(context.state().idcStates.keys()),
    closedSites: closedSites(context.state(), phase.reason),
    collectionOver:
      areOthersRead || (waitedMs > collectionMsOf(group, phase) && !isBeingRead(context, group, run, now)),
  });
  if (choice.kind === 'promote') {
    context.alerts.clear(['unprovable', 'automaticStopped'], aboutGroup(group.key));
    if (waitedMs < LATE_READS_MS && !areOthersRead && isBeingRead(context, group, run, now)) return;
    promote(context, group, phase, run, choice, reads, now);
    return;
  }
  // A stop or a cool-down may have held this failover back. Its alert would be a second page for the same outage.
  if (choice.kind === 'unprovable' || choice.kind === 'barred')
    context.alerts.clear(LEFT_ALONE, aboutGroup(group.key), 'unprovable');
  if (choice.kind === 'unprovable') {
    const detail = shortfallText(context, group, run, choice, reachableReads(context, group, run, now, null));
    const message = `${STALLED} No promotion could be proven lossless: ${detail}`;
    if (!context.alerts.raise('unprovable', aboutGroup(group.key), message, now)) return;
    const record = findRecord(context.state(), phase.recordId);
    addStep(context, record, { step: 'unprovable', detail, measuredLossBytes: null }, now);
  }
  if (
    choice.kind === 'barred' &&
    context.alerts.raise('unprovable', aboutGroup(group.key), `${STALLED} ${choice.detail}`, now)
  ) {
    const line = { step: 'barred', detail: choice.detail, measuredLossBytes: null };
    addStep(context, findRecord(context.state(), phase.recordId), line, now);
  }
  if (choice.kind === 'closed') {
    context.alerts.clear('unprovable', aboutGroup(group.key));
    context.alerts.raise('automaticStopped', aboutGroup(group.key), closedText(group, choice.detail), now);
  }
}

const closedText = (group: BrokerGroup, detail: string): string =>
  `The failover waits: ${detail}. Once that stop is lifted, ${group.name} fails over without loss. To see who set it, run: pollux automation list`;

/** How many bytes of acknowledged writes the choice may lose: 0 if it is proven, and null if unknown. */
function predictedLossBytes(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  choice: Extract<PromotionChoice, { kind: 'promote' }>,
): bigint | null {
  switch (choice.ground) {
    case 'proven':
      return 0n;
    case 'unverified':
    case 'restarted':
      return null;
    case 'async':
      return worstCaseBytes(context, group, run, choice.cut);
    case 'unsafe':
      // The candidate's replication id belongs to no known epoch, so its offset cannot be compared.
      return choice.cutEpoch === null ? null : worstCaseBytes(context, group, run, choice.cut);
    default:
      return unreachable(choice.ground);
  }
}

/** Whether a fence is in flight on a server that answers probes, so that its offset will arrive shortly. */
function isBeingRead(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  return group.replicas.some(({ id }) => {
    const ref = { group: group.key, replica: id };
    const evidence = context.evidenceStore.of(ref);
    const heardAtMs = evidence?.heardAtMs ?? Number.NEGATIVE_INFINITY;
    const answers = now.monotonicMs - heardAtMs < group.detectionMs && evidence?.link !== 'down';
    return answers && !isHostGone(evidence) && !run.reads.has(id) && context.dispatcher.isBusy(ref);
  });
}

/** Failover step "promote": proposes the candidate and its sync set. `promoting.ts` continues. */
function promote(
  context: Context,
  group: BrokerGroup,
  phase: Fencing,
  run: GroupRun,
  choice: Extract<PromotionChoice, { kind: 'promote' }>,
  reads: readonly ServerRead[],
  now: Instant,
): void {
  const epochRecord = planEpoch(group, choice, reads);
  const next = { epoch: phase.epoch, syncSetVersion: nextSyncSetVersion(group), master: choice.candidate };
  const checkpoint = nextCheckpoint(asLastSeen(group, run).checkpoint, next, reads);
  const isProposed = context.propose(
    run,
    {
      type: 'group.promote',
      key: group.key,
      epoch: phase.epoch,
      candidate: choice.candidate,
      incarnation: choice.incarnation,
      cut: choice.cut,
      cutLineage: choice.cutLineage,
      cutEpoch: choice.cutEpoch,
      branches: choice.branches,
      members: epochRecord.members,
      rule: epochRecord.rule,
      degraded: epochRecord.degraded,
      candidates: choice.candidates.map((one) =>
        one.chosen && choice.ground === 'async'
          ? { ...one, detail: `${one.detail}; ${PROOF_NOTES.async}` }
          : one,
      ),
      predictedLossBytes: predictedLossBytes(context, group, run, choice),
      incarnations: epochRecord.incarnations,
      ...(choice.ground === 'restarted' ? { restarted: true } : {}),
      ...(checkpoint === undefined ? {} : { checkpoint }),
      ...(choice.retained.length === 0 ? {} : { retained: choice.retained }),
      wallMs: now.wallMs,
    },
    now,
  );
  if (!isProposed) return;
  context.log('warn', 'failover.promoting', {
    group: group.key,
    epoch: phase.epoch,
    candidate: choice.candidate,
    cut: choice.cut,
    ground: choice.ground,
    detail: choice.detail,
  });
}
