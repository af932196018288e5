/**
 * A planned move (switchover) of one group's master, without loss. It waits until the target slave can catch up
 * quickly, holds writes on the master, and waits until the slave has all data and clients have their replies. It then
 * goes through the same phases as a failover. Until FENCING is committed, the move can be aborted without a trace.
 * `move-readiness.ts` has the conditions.
 */

import type { ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { ControlDone } from '../../leader/control-dispatcher.ts';
import { featureState } from '../../leader/feature-state.ts';
import type { GroupRun, PlannedMove } from '../../leader/group-run.ts';
import type { PolicyOutlook, ReplyValue } from '../../leader/requests.ts';
import { must } from '../../primitives/assert.ts';
import { commandLine } from '../../primitives/command-line.ts';
import type { ReplicaId, SiteName } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import type { Eligibility } from '../../promotion/choice.ts';
import { ruleFor } from '../../promotion/write-rule.ts';
import { refuseWatchOnly } from '../../state/groups/group-changes.ts';
import { activeSyncSet, findReplica, masterOf } from '../../state/queries.ts';
import type { BrokerGroup, MetadataState, Replica } from '../../state/state.ts';
import { eligibilityNow } from './alignment/succession.ts';
import { fence, masterIncarnation } from './detection/suspicion.ts';
import { hasMaintenance } from './maintenance/tasks.ts';
import {
  currentOffset,
  followsNow,
  hasDroppedOut,
  hasEnded,
  type MoveObstacle,
  notePrograms,
  obstacleOf,
  progressText,
} from './move-readiness.ts';
import {
  askForPrograms,
  errorsRead,
  errorsRunOf,
  needsBaseline,
  newErrorWatch,
  watchErrors,
} from './program-errors.ts';
import { PROBE_NOW_TIMEOUT_MS, probeNow } from './promoting.ts';

/** A move gives up unless it can pause writes within this time, so that the request is answered before it times out. */
const HOLD_WITHIN_MS = 6_000;
/** The move is aborted if the master does not answer for this long. */
const MASTER_SILENT_MS = 2_000;
/** The interval between extra probes of a server that the move waits for. The first is sent at once. */
const PROBE_EVERY_MS = 5;
/** While writes still flow, extra probes are sent only for this long. After that the periodic probes are enough. */
const FRESH_PROBES_FOR_MS = 100;
const READ_PROGRAMS_EVERY_MS = 20;
/**
 * How often one move may pause writes. Writes are resumed if the target slave falls silent. It may only have stalled
 * briefly, so the move tries once more.
 */
const HOLDS_PER_MOVE = 2;

/** What a move leaves behind when it is aborted before its fence. */
type AbortedMove = {
  /** Why the last move of this epoch was aborted. */
  why: string | null;
  /** The master may still be holding writes, so it has to be told to resume them. */
  owesResume: boolean;
};

export const abortedMoveOf = featureState<AbortedMove>({
  create: () => ({ why: null, owesResume: false }),
  enterPhase(aborted) {
    aborted.why = null;
    aborted.owesResume = false;
  },
});

/** Whether, and to whom, a group could be moved now without loss. */
export function planMove(
  context: Context,
  group: BrokerGroup,
  wish: Pick<MoveQuestion, 'to' | 'into' | 'awaitsLink'>,
  now: Instant,
  { idcStates }: Pick<MetadataState, 'idcStates'> = context.state(),
): Result<MoveTarget> {
  if (group.watchOnly) return refuseWatchOnly(group);
  return moveTarget({
    group,
    ...wish,
    eligibility: eligibilityNow(context, group, now),
    avoided: new Set(idcStates.keys()),
    reportOf: (replica) => {
      const evidence = context.evidenceStore.of({ group: group.key, replica });
      const isRecent = now.monotonicMs - (evidence?.reportAtMs ?? -Infinity) < group.detectionMs;
      return isRecent ? (evidence?.answered?.report ?? null) : null;
    },
  });
}

export const openMove = (
  order: Pick<PlannedMove, 'to' | 'by' | 'requester' | 'awaitsLink'>,
  now: Instant,
): PlannedMove => ({
  ...order,
  startedMs: now.monotonicMs,
  held: null,
  probedMs: null,
  firstOffset: null,
  isHoldOrdered: false,
  holds: 0,
  programs: null,
  programsDueMs: 0,
  receivers: null,
  sentMs: Number.NEGATIVE_INFINITY,
});

/** The answer to `--plan` while a move is already under way: that move, and what it waits for. */
export function openMovePlan(
  context: Context,
  group: BrokerGroup,
  move: PlannedMove,
  now: Instant,
): ReplyValue {
  const from = masterIdOf(group);
  const offsetOf = (replica: ReplicaId): bigint =>
    context.evidenceStore.of({ group: group.key, replica })?.answered?.report.offset ?? 0n;
  const lag = offsetOf(from) - offsetOf(move.to);
  const waitsFor = progressText(context, group, move, now);
  const steps = [`finish the move that ${move.by} has asked for`];
  return { kind: 'movePlan', from, to: move.to, lagBytes: lag > 0n ? lag : 0n, steps, waitsFor };
}

const masterIdOf = (group: BrokerGroup): ReplicaId => must(group.master, 'an active group has a master');

function reasonToGiveUp(
  context: Context,
  group: BrokerGroup,
  move: PlannedMove,
  now: Instant,
): MoveObstacle | null {
  if (findReplica(group, move.to) === null)
    return { code: 'unknownReplica', why: `${move.to} has left the group` };
  if (hasEnded(context, group, move.to))
    return { code: 'notCaughtUp', why: `${move.to} refuses connections` };
  if (!move.isHoldOrdered && move.holds >= HOLDS_PER_MOVE)
    return { code: 'notCaughtUp', why: `${move.to} fell silent whenever writes were held` };
  // The action that holds writes has its own timeout.
  if (move.isHoldOrdered && move.held === null) return null;
  const master = context.evidenceStore.of({ group: group.key, replica: masterIdOf(group) });
  if (now.monotonicMs - Math.max(move.startedMs, master?.reportAtMs ?? 0) > MASTER_SILENT_MS)
    return {
      code: 'brokerUnreachable',
      why: `master ${group.master} has not answered for ${MASTER_SILENT_MS} ms`,
    };
  const limitMs = move.held === null ? HOLD_WITHIN_MS : LIMITS.catchUpMs;
  if (now.monotonicMs - (move.held?.atMs ?? move.startedMs) <= limitMs) return null;
  const otherWork: MoveObstacle = { code: 'busy', why: `${group.key} is busy with another change` };
  const { code, why } = obstacleOf(context, group, move, now) ?? otherWork;
  return { code, why: `${why} after ${limitMs} ms${move.held === null ? '' : ' of held writes'}` };
}

/** Aborts a move that can no longer succeed, and resumes writes if the target slave has dropped out. */
export function abortFailedMove(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const { move } = run;
  if (move?.held != null && hasDroppedOut(context, group, move.to)) {
    move.held = null;
    move.isHoldOrdered = false;
    abortedMoveOf(run).owesResume = true;
  }
  const reason = move === null ? null : reasonToGiveUp(context, group, move, now);
  if (reason !== null) abortMove(context, group, run, reason, now);
  else resumeIfOwed(context, group, run, now);
}

/**
 * Repeats `resumeWrites` until the master confirms it, because the pause may still be in flight, or the resume may get
 * lost.
 */
function resumeIfOwed(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (abortedMoveOf(run).owesResume)
    context.control(group, run, masterIdOf(group), { kind: 'resumeWrites' }, now);
}

/**
 * Advances an open move by one step. Returns true while writes are held for it, in which case nothing else may be
 * changed.
 */
export function driveMove(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  const { move } = run;
  if (move === null) {
    watchErrors(context, group, run, now);
    return false;
  }
  if (move.isHoldOrdered && move.held === null) return true;
  move.firstOffset ??= currentOffset(context, group, move.to, move, now);
  const obstacle = obstacleOf(context, group, move, now);
  if (obstacle !== null) {
    if (obstacle.code !== 'busy') probeAfresh(context, group, move, now);
    const wantsPrograms = move.receivers?.length !== 0 || needsBaseline(move);
    if (wantsPrograms && hasMaintenance(group) && now.monotonicMs >= move.programsDueMs)
      askForPrograms(context, group, run, true, now);
  } else if (move.held === null) holdWrites(context, group, run, move, now);
  else fenceForMove(context, group, run, move, now);
  return move.isHoldOrdered;
}

function probeAfresh(context: Context, group: BrokerGroup, move: PlannedMove, now: Instant): void {
  if (move.held === null && now.monotonicMs - move.startedMs > FRESH_PROBES_FOR_MS) return;
  const servers = move.held === null ? [masterIdOf(group), move.to] : [move.to];
  const { probedMs } = move;
  if (probedMs !== null) {
    const isOut = (replica: ReplicaId): boolean =>
      (context.evidenceStore.of({ group: group.key, replica })?.newest.atMs ?? 0) < probedMs;
    if (now.monotonicMs - probedMs < (servers.some(isOut) ? PROBE_NOW_TIMEOUT_MS : PROBE_EVERY_MS)) return;
  }
  move.probedMs = now.monotonicMs;
  for (const id of servers) probeNow(context, group, id);
}

function holdWrites(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  move: PlannedMove,
  now: Instant,
): void {
  // The sync set may have changed while the move waited.
  const plan = planMove(context, group, { to: move.to, into: null }, now);
  if (!plan.ok) {
    abortMove(
      context,
      group,
      run,
      { code: plan.refusal.code, why: `${move.to} can no longer take over` },
      now,
    );
    return;
  }
  const action = { kind: 'pauseWrites', forMs: LIMITS.writesHeldMs } as const;
  if (abortedMoveOf(run).owesResume || !context.control(group, run, masterIdOf(group), action, now)) return;
  move.isHoldOrdered = true;
  move.holds += 1;
  move.probedMs = null;
  move.receivers = null;
  move.programsDueMs = 0;
}

function fenceForMove(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  move: PlannedMove,
  now: Instant,
): void {
  const order = {
    reason: 'switchover',
    preferred: move.to,
    unsafe: false,
    by: move.by,
    evidence: [],
  } as const;
  const recordId = fence(context, group, run, order, now);
  if (move.requester !== null) context.moveRequesters.set(recordId, move.requester);
  if (hasMaintenance(group)) errorsRunOf(run).watch = newErrorWatch(group.epoch + 1, move.programs);
  run.move = null;
}

/** Handles the outcome of an action that concerns a move. Returns true if the caller need not handle it any further. */
export function onMoveControlDone(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { action, outcome }: ControlDone,
  now: Instant,
): boolean {
  const { move } = run;
  if (action.kind === 'resumeWrites' && (outcome.kind !== 'failed' || outcome.reason === 'refused'))
    abortedMoveOf(run).owesResume = false;
  if (action.kind === 'pauseWrites' && move?.isHoldOrdered === true)
    holdAnswered(context, group, run, move, outcome, now);
  if (action.kind !== 'upkeep' || action.task.kind !== 'readPrograms') return false;
  if (move !== null) move.programsDueMs = now.monotonicMs + READ_PROGRAMS_EVERY_MS;
  if (outcome.kind !== 'programsRead') return true;
  if (!action.task.withReceivers) errorsRead(context, group, run, outcome, now);
  else if (move !== null) notePrograms(move, outcome, now);
  return true;
}

function holdAnswered(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  move: PlannedMove,
  outcome: ControlDone['outcome'],
  now: Instant,
): void {
  if (outcome.kind === 'failed') {
    const code = outcome.reason === 'unreachable' ? 'brokerUnreachable' : 'brokerRefused';
    const why = `the master did not hold writes back: ${outcome.detail}`;
    abortMove(context, group, run, { code, why }, now);
  } else if (outcome.kind !== 'done' || outcome.report?.incarnation !== masterIncarnation(group)) {
    const why = 'the master has restarted, or another server answers at its address';
    abortMove(context, group, run, { code: 'brokerRefused', why }, now);
  } else move.held = { atMs: now.monotonicMs, offset: outcome.report.offset };
}

/** Aborts the open move: resumes writes, and answers the requester. */
export function abortMove(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  { code, why }: MoveObstacle,
  now: Instant,
): void {
  const { move } = run;
  if (move === null) return;
  run.move = null;
  abortedMoveOf(run).why = why;
  abortedMoveOf(run).owesResume ||= move.isHoldOrdered;
  context.log('warn', 'switchover.abandoned', { group: group.key, to: move.to, why });
  resumeIfOwed(context, group, run, now);
  if (move.requester === null) return;
  context.emit({
    kind: 'reply',
    requester: move.requester,
    reply: refused(code, `The move was given up and writes go on: ${why}. Nothing was changed.`),
  });
}

/*
 * Choosing the target of a move. Previews and real moves both use these functions, so a preview cannot promise what the
 * move would not do.
 */

/**
 * Whether the group's write policy would be met with this master and these members. It uses the same calculation as the
 * real sync set.
 */
export function policyOutlook(
  group: BrokerGroup,
  master: Replica,
  members: readonly Replica[],
): PolicyOutlook {
  const { policy, onShortage } = group;
  const { rule, short } = ruleFor({
    policy,
    onShortage,
    masterSite: master.site,
    declaredSlaves: group.replicas.length - 1,
    members: members.map(({ id, site }) => ({ replica: id, site })),
  });
  const waitCount = rule.k;
  const names = members.map(({ id }) => id).join(', ') || 'nobody';
  if (!short)
    return { state: 'met', waitCount, detail: `${policy} is met: ${waitCount} of ${names} acknowledge` };
  if (onShortage === 'block') {
    const detail = `${policy} cannot be met with ${names}: no write is acknowledged until enough slaves are back`;
    return { state: 'blocked', waitCount: null, detail };
  }
  const detail = `${policy} cannot be met: until enough slaves are back, writes are acknowledged by the master ${members.length === 0 ? 'alone' : `and ${names}`}`;
  return { state: 'degraded', waitCount, detail };
}

export type MoveQuestion = {
  readonly group: BrokerGroup;
  /** The requested target, or null for the best one. */
  readonly to: ReplicaId | null;
  /** The IDC that the new master must be in, or null for any. */
  readonly into: SiteName | null;
  /** IDCs that get no master, unless `to` names a server there. */
  readonly avoided: ReadonlySet<SiteName>;
  readonly eligibility?: ReadonlyMap<ReplicaId, Eligibility>;
  /** If true, members that are still connecting to the master are candidates too. */
  readonly awaitsLink?: boolean;
  /** Each server's recent report. Null if it does not answer. */
  readonly reportOf: (replica: ReplicaId) => ServerReport | null;
};

export type MoveTarget = {
  readonly from: Replica;
  readonly to: Replica;
  readonly lagBytes: bigint;
  /** Why this target was chosen, in one sentence. */
  readonly why: string;
  /** Whether the write policy is met after the move, with the old master as a slave. */
  readonly after: PolicyOutlook;
  /** Whether the policy is met with all servers in the old master's IDC off. Null if the master stays in that IDC. */
  readonly withoutOldIdc: PolicyOutlook | null;
};

/** A lag up to this size counts as none when slaves are ranked, because which one is ahead changes with every probe. */
export const CLOSE_BYTES = 16n * 1024n * 1024n;

const far = ({ lagBytes }: Candidate): bigint => (lagBytes > CLOSE_BYTES ? lagBytes : 0n);

type Candidate = Omit<MoveTarget, 'from' | 'why'>;

const PREFERENCES = [
  ['drift', 'it differs less from the master than'],
  ['release', 'it runs an older version than'],
  ['priority', 'its replica-priority is lower than that of'],
] as const;

/**
 * Compares two candidates by how far their settings differ from the master's, by version and by `replica-priority`, and
 * returns the first difference. A negative `order` prefers `one`.
 */
function preference({ eligibility }: MoveQuestion, one: Candidate, other: Candidate) {
  const mine = eligibility?.get(one.to.id);
  const theirs = eligibility?.get(other.to.id);
  return PREFERENCES.map(([name, why]) => ({
    order: (mine?.[name] ?? 0) - (theirs?.[name] ?? 0),
    why: `${why} ${other.to.id}`,
  })).find(({ order }) => order !== 0);
}

/**
 * Ranks candidates by priority, then lag, then name. Whether the write policy would be met is no criterion, because
 * that depends on which IDCs are left and not on the master.
 */
const better = (one: Candidate, other: Candidate): number =>
  one.to.priority - other.to.priority ||
  (far(one) === far(other) ? 0 : far(one) < far(other) ? -1 : 1) ||
  (one.to.id < other.to.id ? -1 : 1);

function reasonFor(best: Candidate, next: Candidate | undefined): string {
  const name = best.to.id;
  if (next === undefined) return `${name} is the only one that can take over`;
  const other = next.to.id;
  if (best.to.priority !== next.to.priority)
    return `priority ${best.to.priority} goes before ${next.to.priority} of ${other}`;
  if (far(best) !== far(next)) return `${best.lagBytes} bytes behind, ${other} ${next.lagBytes} bytes`;
  return `as good as ${other}, first by name`;
}

/** The members of the active sync set that still run as their committed process and follow the master now. */
function followersOf({ group, reportOf, awaitsLink }: MoveQuestion, from: Replica): Replica[] {
  const members = activeSyncSet(group)?.members ?? [];
  return group.replicas.filter(({ id }) => {
    const report = reportOf(id);
    const member = members.find(({ replica }) => replica === id);
    return (
      report !== null &&
      member?.incarnation === report.incarnation &&
      (awaitsLink === true || followsNow(report, from))
    );
  });
}

function refuseWanted({ group, to }: MoveQuestion, from: Replica): Result<null> {
  if (to === null) return accepted(null);
  if (findReplica(group, to) === null) {
    return refused('unknownReplica', `${group.key} has no replica ${to}.`, {
      field: 'to',
      expected: group.replicas.map(({ id }) => id).join(', '),
    });
  }
  return to === from.id ? refuseMasterAsTarget(group) : accepted(null);
}

export const refuseMasterAsTarget = ({ master, key }: BrokerGroup): Result<null> =>
  refused('duplicateName', `${master} is the master of ${key} already.`, { field: 'to' });

/** A move compares the offsets of master and slave, so it is lossless only if the brokers report them truly. */
function refuseDisbelieved({ group, reportOf }: MoveQuestion): Result<null> {
  for (const { id } of group.replicas) {
    const impossible = reportOf(id)?.impossible;
    if (impossible === undefined) continue;
    return refused(
      'unprovable',
      `${id} is not believed, as ${impossible.detail}. Follow its alert impossibleReport first; nothing was done.`,
    );
  }
  return accepted(null);
}

export function moveTarget(question: MoveQuestion): Result<MoveTarget> {
  const { group, to, into, avoided, reportOf } = question;
  if (group.phase.kind !== 'active') {
    return refused(
      'busy',
      `${group.key} is ${group.phase.kind}; wait until that is over (${commandLine('history list', [], { group: group.name, cluster: group.cluster })}).`,
    );
  }
  const from = must(masterOf(group), 'an active group has a master');
  const wanted = refuseWanted(question, from);
  if (!wanted.ok) return wanted;
  const place = reportOf(from.id)?.offset;
  if (place === undefined) return refused('brokerUnreachable', `Master ${from.id} does not answer.`);
  const believed = refuseDisbelieved(question);
  if (!believed.ok) return believed;
  const followers = followersOf(question, from);
  const isFit = ({ id, site }: Replica): boolean =>
    to === null ? (into === null || site === into) && !avoided.has(site) : id === to;
  const barOn = ({ id }: Replica) => question.eligibility?.get(id)?.bar ?? null;
  const candidates = followers
    .filter((replica) => isFit(replica) && barOn(replica) === null)
    .map((replica): Candidate => {
      const lag = place - (reportOf(replica.id)?.offset ?? 0n);
      const others = [from, ...followers].filter(({ id }) => id !== replica.id);
      return {
        to: replica,
        lagBytes: lag > 0n ? lag : 0n,
        after: policyOutlook(group, replica, others),
        withoutOldIdc:
          replica.site === from.site
            ? null
            : policyOutlook(
                group,
                replica,
                others.filter(({ site }) => site !== from.site),
              ),
      };
    })
    .sort((one, other) => preference(question, one, other)?.order ?? better(one, other));
  const [best, next] = candidates;
  const barred = best === undefined ? followers.find(isFit) : undefined;
  if (barred !== undefined)
    return refused(
      'unprovable',
      `${barred.id} is not promoted, because ${barOn(barred)?.why}. Change that first; nothing was done.`,
    );
  if (best === undefined) return refused('unprovable', nobodyFits(question, isFit));
  const why =
    to === null
      ? ((next && preference(question, best, next)?.why) ?? reasonFor(best, next))
      : `${best.to.id} was asked for`;
  return accepted({ from, ...best, why });
}

function nobodyFits({ group, to, into }: MoveQuestion, isFit: (replica: Replica) => boolean): string {
  if (to !== null)
    return `${to} of ${group.key} is not a member of the sync set that follows its master now; nothing was done.`;
  const where = into === null ? 'an active IDC' : into;
  const placed = group.replicas.filter(({ id, ...rest }) => id !== group.master && isFit({ id, ...rest }));
  return placed.length === 0
    ? `${group.key} has no slave in ${where}; nothing was done.`
    : `No slave of ${group.key} in ${where} (${placed.map(({ id }) => id).join(', ')}) is a member of the sync set that follows its master now; nothing was done.`;
}
