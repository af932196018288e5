/**
 * Supervises an active group: the health of its master, planned moves, and its sync set. Each step is derived from the
 * committed state and from probe results, so a new leader continues where the last one stopped.
 */

import { aboutGroup, aboutServer } from '../../alerts/subject.ts';
import type { ServerReport } from '../../detection/evidence.ts';
import { isReceiving } from '../../detection/suspicion.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { statePerReplica } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import { must, unreachable } from '../../primitives/assert.ts';
import { commandFor, commandLine } from '../../primitives/command-line.ts';
import type { Incarnation, ReplicaId } from '../../primitives/identifiers.ts';
import { type Instant, pauseMs } from '../../primitives/instant.ts';
import { type ChangeStep, isMember, type ReplicaState } from '../../promotion/change-view.ts';
import { continuationOf } from '../../promotion/history-place.ts';
import { planChange } from '../../promotion/sync-set-change.ts';
import { acknowledgingCount, activeSyncSet, findReplica, masterOf } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';
import { proposeDriftNotes } from './alignment/drift.ts';
import { proposeCheckpoint } from './checkpoints.ts';
import type { ServerConfirmations } from './detection/confirmation.ts';
import { absentSinceMs, hasProcessEnded, isSlaveDead, removeAfterMs } from './detection/dead-slave.ts';
import { progressOf, recordProgress } from './detection/progress.ts';
import { addStep, noteFencedReturn, recordOfFailover } from './detection/records.ts';
import { masterIncarnation, reachableReads, recordFloor, suspectMaster } from './detection/suspicion.ts';
import { absencesOf } from './maintenance/absence-state.ts';
import { absencesText, alertOnAbsentSlaves } from './maintenance/absences.ts';
import { driveLinkAddresses } from './maintenance/link-addresses.ts';
import { repairLinks } from './maintenance/link-repair.ts';
import { driveReaders } from './maintenance/readers.ts';
import { alertOnShortage } from './maintenance/shortage.ts';
import { hasMaintenance } from './maintenance/tasks.ts';
import { hasMissedTheFence } from './move-readiness.ts';
import { keepsTail, onTailControlDone } from './old-master-tail.ts';
import { abortFailedMove, driveMove, onMoveControlDone } from './planned-move.ts';
import { attachToEndedMaster } from './promoting.ts';
import { driveRetainedServers } from './retained.ts';
import { drivePendingServers } from './server-changes/pending-servers.ts';
import { alertOnDrainedServers, proposeNextStage } from './server-changes/stages.ts';
import { checkFailed, serverChecked, watchServers } from './settings-watch.ts';

/** After a replica is told to follow a new upstream, probes show the change within this time. */
const ATTACH_SHOWS_MS = 500;
/** The minimum interval between two commands to one replica to follow the same master. */
const REATTACH_MS = 2_000;
/** A member whose link fell silent has this long to reconnect before it may be removed from the sync set. */
const RECONNECT_GRACE_MS = 600;

/**
 * One pass over an active group. The verb of a step says what it may do:
 *
 *  - `record` only updates the leader's memory, and `alertOn` also raises or clears alerts;
 *  - `propose` may also propose a command, but never touches a server;
 *  - `drive`, `attach`, `repair` and `abort` act on servers, and `drive` may propose commands as well.
 *
 * The order is one of priority: a step that returns true keeps all later ones from running in this pass.
 */
export function superviseActive(
  context: Context,
  confirmations: ServerConfirmations,
  group: BrokerGroup,
  run: GroupRun,
  now: Instant,
): void {
  // Always runs, because a failover below needs the newest acknowledged offset (the floor) and checkpoint.
  recordFloor(context, group, run);
  proposeCheckpoint(context, group, run, now);
  // Always runs, because these servers are outside the sync set and may still take writes as masters.
  driveRetainedServers(context, group, run, now);
  drivePendingServers(context, group, run, now);
  // Always runs, to keep alerts current and to end a failed move's write pause. Later steps use the absences found
  // here.
  recordProgress(context, group, now);
  alertOnDrainedServers(context, group, now);
  alertOnAbsentSlaves(context, group, run, now);
  abortFailedMove(context, group, run, now);
  // A planned move begins in a group that is in sync. The close watch of such a group must not end early.
  if (awaitsProbes(context, group, run, now))
    context.closeWatch.doubt(group.key, now, run.move === null ? 'changed' : 'needed');

  // The rest decides from the committed state, so it waits while a command is about to change that state.
  if (context.awaitsProposal(run, now)) return;
  // Failover comes first: it probes the master, and may propose the fence. A suspect master keeps its sync set.
  if (suspectMaster(context, confirmations, group, run, now)) return;

  // These two steps never hold up a later one, so they run before the steps that may end the pass.
  proposeDriftNotes(context, group, run, now);
  attachToEndedMaster(context, group, run, now);

  // One change at a time. A changed replication id is committed first, because offsets prove nothing until then.
  if (proposeLineage(context, group, run, now)) return;
  if (driveMove(context, group, run, now)) return;
  if (proposeNextStage(context, group, run, now)) return;

  // Replication. Broken links are repaired before a slave is removed from the sync set. Outside readers come last.
  alertOnDegraded(context, group, run, now);
  repairLinks(context, group, run, now);
  driveSyncSet(context, group, run, now);
  driveLinkAddresses(context, group, run, now);
  driveReaders(context, group, run, now);
}

/**
 * Whether a step waits for probes to show progress: a move, a change of the sync set, or the return of a slave that
 * answers. A slave that stays silent needs no close watch, because its first answer begins one.
 */
function awaitsProbes(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  if (run.move !== null || context.awaitsProposal(run, now)) return true;
  const set = activeSyncSet(group);
  if (set?.leaving !== undefined || set?.members.some(({ caughtUp }) => !caughtUp) === true) return true;
  for (const id of absencesOf(run).keys()) if (context.freshReport(group, id, now) !== null) return true;
  return false;
}

/** Takes the next step towards the wanted sync set. Writers may be waiting, so all slaves are attached in one pass. */
function driveSyncSet(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  for (let members = group.replicas.length; members > 0; members -= 1) {
    const step = nextStep(context, group, run, now);
    perform(context, group, run, step, now);
    if (step.kind !== 'attach') break;
  }
}

function nextStep(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): ChangeStep {
  const reads = new Map(
    reachableReads(context, group, run, now, null).map((read) => [read.replica, read.report]),
  );
  const { acknowledgements } = progressOf(context, group);
  const replicas = new Map<ReplicaId, ReplicaState>();
  for (const { id } of group.replicas) {
    const isDead = isSlaveDead(context, group, id, now);
    const fresh = isDead ? null : (reads.get(id) ?? null);
    const own = context.evidenceStore.of({ group: group.key, replica: id })?.answered ?? null;
    const report = fresh ?? own?.report ?? null;
    replicas.set(id, {
      report: report === null ? null : asToldToFollow(run, id, report, now),
      askedMs: own !== null && own.report === report ? own.atMs - own.answerMs : null,
      reachable: fresh !== null,
      isDead,
      isLagging: acknowledgements.isLagging(id),
      mayLag: acknowledgements.isLate(id) || acknowledgements.probationLeftMs(id) > 0,
      awayForMs: awayForMs(context, group, run, id, fresh, now),
    });
  }
  return planChange({
    group,
    replicas,
    progress: {
      granted: run.granted,
      fenced: run.fenced,
      chained: chained(context, group, run),
      notNow: notNow(context, group, run, now),
    },
    nowMs: now.monotonicMs,
    removeAfterMs: removeAfterMs(group),
  });
}

/**
 * For each member, the replicas that it currently allows to catch up from it (chained replication). Such a grant is
 * only in the member's memory, so a restart loses it.
 */
function chained(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
): ReadonlyMap<ReplicaId, readonly ReplicaId[]> {
  const grants = [...run.chainGrants].filter(
    ([below, { incarnation }]) => context.seenIncarnation(group.key, below) === incarnation,
  );
  return new Map(grants.map(([below, { inbound }]) => [below, inbound]));
}

/**
 * The servers that the next step must leave alone: an action is in flight, a backoff is running, or the server missed
 * the fence.
 */
function notNow(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): ReadonlySet<ReplicaId> {
  const ids = group.replicas.map(({ id }) => id);
  return new Set(
    ids.filter(
      (id) =>
        context.dispatcher.isBusy({ group: group.key, replica: id }) ||
        (run.retryAtMs.get(id) ?? 0) > now.monotonicMs ||
        hasMissedTheFence(context, group, run, id, now) ||
        isInRejoinBackoff(run, id, now),
    ),
  );
}

/** Assumes that a replica follows the upstream that it was just given, until a probe has had time to show that. */
function asToldToFollow(run: GroupRun, id: ReplicaId, report: ServerReport, now: Instant): ServerReport {
  const told = run.attached.get(id);
  if (told === undefined || report.follows?.address === told.address) return report;
  if (now.monotonicMs - told.atMs > ATTACH_SHOWS_MS) return report;
  return {
    ...report,
    follows: { address: told.address, linkUp: false, syncing: false, lastReceivedSecondsAgo: -1 },
  };
}

function awayForMs(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  id: ReplicaId,
  report: ServerReport | null,
  now: Instant,
): number {
  const master = must(masterOf(group), 'an active group has a master');
  if (report?.follows?.address === master.endpoints.replication && isReceiving(report)) return 0;
  const silence = absencesOf(run).get(id)?.silence ?? null;
  const mayReconnect = silence !== null && report !== null && hasMaintenance(group);
  if (mayReconnect && now.monotonicMs - silence.noticedMs < RECONNECT_GRACE_MS) return 1;
  const watchingMs = context.watchingSinceMs.get(group.key) ?? now.monotonicMs;
  const evidence = context.evidenceStore.of({ group: group.key, replica: id });
  const seenLinkedMs = evidence?.linkedAtMs ?? 0;
  // At a slow pace, the link may have come up since the last answer.
  const untilMs = evidence?.reportAtMs === Infinity ? evidence.newest.atMs : now.monotonicMs;
  // A link that reports `up` but delivers nothing counts as lost since its last byte.
  const lostMs = silence?.sinceMs ?? seenLinkedMs;
  const linkedMs = report === null ? absentSinceMs(context, group, lostMs) : lostMs;
  // At least 1, because 0 means that the replica is linked now.
  return Math.max(1, context.lateness.elapsed(Math.max(linkedMs, run.phaseSinceMs, watchingMs), untilMs));
}

function missingText(group: BrokerGroup, run: GroupRun, now: Instant): string {
  const drained = group.replicas.flatMap(({ id, site, drainedBy }) => {
    if (drainedBy === undefined || id === group.master) return [];
    const command =
      drainedBy === 'operator' ? commandFor(group, 'server resume', id) : commandLine('idc return', [site]);
    return [`${id} is drained until it restarts, or until you run: ${command}`];
  });
  return [absencesText(run, now) ?? 'No server of the group is missing', ...drained].join('. ');
}

function alertOnDegraded(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const syncSet = activeSyncSet(group);
  if (syncSet?.degraded === true) {
    const others = syncSet.members.length === 0 ? 'alone' : `and ${syncSet.members.length} more`;
    context.alerts.raise(
      'degraded',
      aboutGroup(group.key),
      `${group.policy} cannot be met: writes are acknowledged by the master ${others}. Clients that send WAIT with a fixed count above ${acknowledgingCount(syncSet)} get no acknowledgement. ${missingText(group, run, now)}`,
      now,
    );
  } else context.alerts.clear('degraded', aboutGroup(group.key));
}

function perform(context: Context, group: BrokerGroup, run: GroupRun, step: ChangeStep, now: Instant): void {
  alertOnShortage(context, group, run, step, now);
  const { key, epoch } = group;
  const master = must(masterOf(group), 'an active group has a master');
  switch (step.kind) {
    case 'none':
      watchServers(context, group, run, now);
      return;
    case 'hold':
      if (step.reattach !== null)
        reattach(context, group, run, step.reattach, master.endpoints.replication, now);
      else watchServers(context, group, run, now);
      return;
    case 'grant':
      context.control(
        group,
        run,
        master.id,
        {
          kind: 'grant',
          expectedIncarnation: masterIncarnation(group),
          members: step.inbound,
          producer: { syncSetVersion: step.version, timeFence: step.timeFence },
          ...(step.awaitsJoiner && { awaitsJoiner: true }),
        },
        now,
      );
      return;
    case 'markCaughtUp':
      context.propose(
        run,
        { type: 'group.markCaughtUp', key, epoch, version: step.version, replicas: step.replicas },
        now,
      );
      return;
    case 'markLeaving':
      context.propose(
        run,
        { type: 'group.markLeaving', key, epoch, version: step.version, leaving: step.leaving },
        now,
      );
      return;
    case 'settle':
      context.propose(run, { type: 'group.settleRules', key, epoch, keepFrom: step.keepFrom }, now);
      return;
    case 'attach':
      if (isMember(group, step) || mayCatchUp(context, group, step.replica, now))
        reattach(context, group, run, step, master.endpoints.replication, now);
      return;
    case 'fence':
      if (keepsTail(context, group, run, step.replica, now)) return;
      context.control(group, run, step.replica, { kind: 'revoke', killClients: true, prepare: false }, now);
      return;
    case 'chain':
      if (mayCatchUp(context, group, step.replica, now)) chain(context, group, run, step, now);
      return;
    case 'commit':
      commit(context, group, run, step, now);
      return;
    default:
      unreachable(step);
  }
}

function mayCatchUp(context: Context, group: BrokerGroup, replica: ReplicaId, now: Instant): boolean {
  const ref = { group: group.key, replica };
  const rank = context.resyncs.rankOf(context.state(), group.key, now.monotonicMs);
  if (context.resyncs.admits(ref, (one) => context.evidenceStore.of(one), now.monotonicMs, rank)) return true;
  // Too many resyncs are running, so this slave must wait. Mark all of the group's absent slaves as waiting.
  for (const absence of absencesOf(context.run(group.key, now)).values()) absence.queuedMs = now.monotonicMs;
  return false;
}

/** Failover step "reattach": tells a server to replicate from the given upstream. */
function reattach(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  step: { readonly replica: ReplicaId; readonly incarnation: Incarnation },
  masterAddress: string,
  now: Instant,
): void {
  const action = { kind: 'attach', expectedIncarnation: step.incarnation, masterAddress } as const;
  context.control(group, run, step.replica, action, now);
}

/**
 * Lets a replica catch up from a member instead of the master. The member grants it access first, and the replica is
 * attached afterwards.
 */
function chain(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  step: Extract<ChangeStep, { kind: 'chain' }>,
  now: Instant,
): void {
  const below = must(findReplica(group, step.below), 'a member is a replica of its group');
  const incarnation = context.seenIncarnation(group.key, step.below);
  if (incarnation === null) return;
  const confirmed = run.chainGrants.get(step.below);
  // A grant is only in memory, so a restarted member needs it again.
  if (confirmed?.incarnation === incarnation && confirmed.inbound.join() === step.inbound.join()) {
    reattach(context, group, run, step, below.endpoints.replication, now);
    return;
  }
  const action = {
    kind: 'grant',
    expectedIncarnation: incarnation,
    members: step.inbound,
    producer: null,
  } as const;
  context.control(group, run, step.below, action, now);
}

const leaversOf = (group: BrokerGroup, staying: readonly { readonly replica: ReplicaId }[]): ReplicaId[] =>
  (activeSyncSet(group)?.members ?? [])
    .map(({ replica }) => replica)
    .filter((id) => !staying.some(({ replica }) => replica === id));

function commit(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  step: Extract<ChangeStep, { kind: 'commit' }>,
  now: Instant,
): void {
  const { expectedVersion, members, rule, degraded, incarnations, detail } = step;
  const joining = incarnations.map(({ replica }) => replica);
  if (step.change === 'add') noteLetIn(run, joining, expectedVersion + 1);
  for (const id of activeSyncSet(group)?.leaving?.replicas ?? []) {
    rejoinsOf(run).delete(id);
    // Fence the leaving member again, which closes the connections of its clients and readers.
    run.fenced.delete(id);
  }
  for (const id of leaversOf(group, members))
    if (hasProcessEnded(context, group, id, now)) rejoinsOf(run).delete(id);
  if (step.change === 'remove') noteRemoved(run, leaversOf(group, members), removeAfterMs(group), now);
  const isProposed = context.propose(
    run,
    {
      type: 'group.changeSyncSet',
      key: group.key,
      epoch: group.epoch,
      expectedVersion,
      members,
      rule,
      degraded,
      incarnations,
      detail,
      wallMs: now.wallMs,
    },
    now,
  );
  if (!isProposed) return;
  run.syncSetChangedMs = now.monotonicMs;
  context.log('info', 'syncSet.changing', { group: group.key, version: expectedVersion + 1, detail });
  const record = recordOfFailover(context, group);
  const from = record?.from ?? null;
  if (step.change === 'add' && joining.some((id) => id === from)) {
    const line = { step: 'returned', detail: `${from} is a slave again: ${detail}`, measuredLossBytes: null };
    addStep(context, record, line, now);
  }
}

export function onActiveControlDone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  done: ControlDone,
  now: Instant,
): void {
  const { action, outcome } = done;
  const { replica } = done.ref;
  if (findReplica(group, replica) === null) return;
  if (onMoveControlDone(context, group, run, done, now)) return;
  if (action.kind === 'keepTail') {
    onTailControlDone(context, group, run, done, now);
    return;
  }
  if (action.kind === 'check') {
    // Periodic checks have their own schedule, so a failed one starts no retry backoff and raises no alert here.
    if (outcome.kind === 'checked') serverChecked(context, group, run, replica, action, outcome.check, now);
    else checkFailed(run, replica, action, now);
    return;
  }
  if (outcome.kind === 'failed') {
    context.retryLater(run, replica, now);
    if (action.kind === 'grant') run.chainGrants.delete(replica);
    if (outcome.reason === 'refused') {
      context.alerts.raise(
        'brokerRefused',
        aboutServer(group.key, replica),
        `${replica} refused to ${action.kind}: ${outcome.detail}. Fix that on the server; pollux keeps trying`,
        now,
      );
    }
    return;
  }
  context.alerts.clear('brokerRefused', aboutServer(group.key, replica));
  if (outcome.kind !== 'done') return;
  if (action.kind === 'grant' && replica !== group.master)
    run.chainGrants.set(replica, { incarnation: action.expectedIncarnation, inbound: action.members });
  if (action.kind === 'attach') {
    // If the replica was already told to follow this address, wait before telling it once more.
    if (run.attached.get(replica)?.address === action.masterAddress)
      run.retryAtMs.set(replica, now.monotonicMs + REATTACH_MS);
    run.attached.set(replica, { address: action.masterAddress, atMs: now.monotonicMs });
  }
  if (outcome.report === null) return;
  if (action.kind === 'grant' && replica === group.master && action.producer !== null) {
    const { offset, connectedSlaves } = outcome.report;
    const { syncSetVersion: version, timeFence } = action.producer;
    const { granted } = run;
    run.granted = {
      version,
      versionSinceMs: granted?.version === version ? granted.versionSinceMs : now.monotonicMs,
      inbound: action.members,
      timeFence,
      offset,
      connectedSlaves,
      awaitsJoiner: action.awaitsJoiner === true,
    };
    // A slave whose access was revoked is still connected. Repeat the grant, but with a backoff.
    if (connectedSlaves > action.members.length) context.retryLater(run, replica, now);
  }
  if (action.kind === 'revoke') {
    run.chainGrants.delete(replica);
    if (run.fenced.get(replica) !== outcome.report.incarnation) run.attached.delete(replica);
    // Wait for a probe to show the fence. The server's last report would otherwise cause it to be fenced again and
    // again.
    run.retryAtMs.set(replica, now.monotonicMs + 2 * context.options.probeIntervalMs);
    run.fenced.set(replica, outcome.report.incarnation);
    noteFencedReturn(context, group, replica, outcome.report, now);
  }
}

/**
 * Commits the new lineage (replication id) of a master that has changed it. This happens when somebody runs FAILOVER on
 * the master behind pollux's back: the target refuses its login, and it becomes a master again under a new replication
 * id. Its slaves adopt that id, and their offsets could prove nothing in a failover until it is committed. Returns true
 * if a command was proposed.
 */
export function proposeLineage(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  const epochRecord = must(group.reigns.at(-1), 'an active group has an epoch');
  const report = context.evidenceStore.of({ group: group.key, replica: epochRecord.master })?.answered
    ?.report;
  if (report?.role !== 'master') return false;
  const continuation = continuationOf(epochRecord, epochRecord.master, report);
  if (continuation === null) return false;
  const { lineage, cut } = continuation;
  context.log('warn', 'reign.lineageChanged', {
    group: group.key,
    replica: epochRecord.master,
    lineage,
    cut,
  });
  const { incarnation, lineage: formerLineage, epoch } = epochRecord;
  context.propose(
    run,
    { type: 'group.noteLineage', key: group.key, epoch, incarnation, formerLineage, lineage, cut },
    now,
  );
  return true;
}

/*
 * Rejoin backoff. A replica may catch up from a member, be admitted to the sync set, and then never reach the master
 * because only that connection is broken. Acknowledgements wait for it in the meantime, so each failed rejoin doubles
 * the wait before the next. The backoff is kept only in the leader's memory.
 */

/** The wait after the first failed rejoin. Each further failure doubles it. */
const REJOIN_WAIT_MS = { first: 5_000, longest: 120_000 } as const;
/**
 * A member that is removed within `removeAfterMs` plus this margin after its admission counts as a failed rejoin: it is
 * taken never to have connected to the master.
 */
const SLACK_MS = 1_500;

type Rejoin = {
  /** The version of the sync set that admitted the replica. */
  readonly version: number;
  /** How often in a row the replica was admitted and then never connected to the master. */
  readonly failedTimes: number;
  /** The replica is not admitted again before this time. */
  readonly untilMs: number;
};

const rejoinsOf = statePerReplica<Rejoin>();

function noteLetIn(run: GroupRun, joining: readonly ReplicaId[], version: number): void {
  for (const id of joining) {
    const times = rejoinsOf(run).get(id)?.failedTimes ?? 0;
    rejoinsOf(run).set(id, { version, failedTimes: times, untilMs: Number.NEGATIVE_INFINITY });
  }
}

/** Starts or extends the backoff of members that are removed for having been absent for `removeAfterMs`. */
function noteRemoved(
  run: GroupRun,
  removed: readonly ReplicaId[],
  removeAfterMs: number,
  now: Instant,
): void {
  const { granted } = run;
  for (const id of removed) {
    const letIn = rejoinsOf(run).get(id);
    const hasFailed =
      letIn !== undefined &&
      granted?.version === letIn.version &&
      now.monotonicMs - granted.versionSinceMs < removeAfterMs + SLACK_MS;
    if (!hasFailed) {
      rejoinsOf(run).delete(id);
      continue;
    }
    const failedTimes = letIn.failedTimes + 1;
    const waitMs = pauseMs(REJOIN_WAIT_MS, failedTimes);
    rejoinsOf(run).set(id, { ...letIn, failedTimes, untilMs: now.monotonicMs + waitMs });
  }
}

/** Whether the replica's last rejoin failed and the next is not due yet. */
const isInRejoinBackoff = (run: GroupRun, id: ReplicaId, now: Instant): boolean =>
  (rejoinsOf(run).get(id)?.untilMs ?? Number.NEGATIVE_INFINITY) > now.monotonicMs;
