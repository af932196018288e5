/**
 * The conditions that a planned move waits for. Waiting costs clients nothing while writes still flow, so the move
 * first measures the slave's speed and lets the master finish sending long replies. Once writes are held (paused), it
 * waits only for the remaining lag and replies.
 */

import type { ReplicaEvidence, ServerReport } from '../../detection/evidence.ts';
import type { Context } from '../../leader/context.ts';
import type { GroupRun, PlannedMove } from '../../leader/group-run.ts';
import type { OffsetAt } from '../../leader/move-run.ts';
import { must } from '../../primitives/assert.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type { RefusalCode } from '../../primitives/refusal.ts';
import type { ProgramsRead, ReplyReceiver } from '../../promotion/programs.ts';
import { masterOf } from '../../state/queries.ts';
import type { BrokerGroup, Replica } from '../../state/state.ts';
import { hasMaintenance } from './maintenance/tasks.ts';
import { needsBaseline } from './program-errors.ts';

/** The reason why a move cannot take its next step. It becomes the refusal if the move times out. */
export type MoveObstacle = { readonly code: RefusalCode; readonly why: string };

/**
 * For this long a move waits for a moment at which a short pause of writes is enough. After that it accepts a longer
 * pause.
 */
const SHORT_HOLD_SOUGHT_MS = 4_000;
const EXPECTED_HOLD_MS = { short: 100, long: LIMITS.catchUpMs / 2 } as const;
/**
 * How long a move waits after the master's last reply was sent. The end of a long reply may still be in the kernel's
 * send buffer, where resetting the connection would discard it.
 */
const LINGER_MS = 200;
/** How long a move, with writes paused, waits for the master to send replies that a client could request again. */
const REPEATABLE_REPLIES_MS = 600;
/** A server that misses this many probes in a row counts as silent for a move. */
const MISSED_PROBES = 3;

const evidenceOf = (
  context: Context,
  group: BrokerGroup,
  replica: ReplicaId | null,
): ReplicaEvidence | null =>
  replica === null ? null : context.evidenceStore.of({ group: group.key, replica });

/** A self-registering broker is not probed. It sends three heartbeats in each detection time. */
const overdueAfterMs = (context: Context, group: BrokerGroup, { answerMs }: ReplicaEvidence): number =>
  group.kind === 'http'
    ? group.detectionMs
    : MISSED_PROBES * (context.options.probeIntervalMs + (answerMs ?? 0));

export const followsNow = ({ follows }: ServerReport, master: Replica): boolean =>
  follows?.linkUp === true && !follows.syncing && follows.address === master.endpoints.replication;

/** Whether the server's process has ended: the probe's connection was closed, and new ones are refused. */
export function hasEnded(context: Context, group: BrokerGroup, id: ReplicaId): boolean {
  const evidence = evidenceOf(context, group, id);
  return evidence?.link === 'down' && evidence.newest.outcome.kind === 'refused';
}

/**
 * Whether the server's process has ended, or it is silent while the old master answers. This needs no quorum: the old
 * master holds all data, so a mistake only aborts the move. Silence is measured against the master's last answer,
 * because this node may be stalled too.
 */
export function hasDroppedOut(context: Context, group: BrokerGroup, id: ReplicaId): boolean {
  const evidence = evidenceOf(context, group, id);
  const master = evidenceOf(context, group, group.master)?.answered ?? null;
  if (evidence?.heardAtMs == null || master === null) return false;
  const sinceMs = Math.max(evidence.heardAtMs, context.stalledUntilMs ?? 0);
  return (
    hasEnded(context, group, id) ||
    context.lateness.elapsed(sinceMs, master.atMs - master.answerMs) >
      overdueAfterMs(context, group, evidence)
  );
}

/**
 * Whether the slave has been silent since before this epoch began, and so was never fenced. It must not join the sync
 * set on the strength of its last report, or writes would wait for it.
 */
export function hasMissedTheFence(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  id: ReplicaId,
  now: Instant,
): boolean {
  const answered = evidenceOf(context, group, id)?.answered;
  if (answered?.report.role !== 'slave' || answered.atMs > run.phaseSinceMs || run.fenced.has(id))
    return false;
  return now.monotonicMs - run.phaseSinceMs < group.detectionMs && hasDroppedOut(context, group, id);
}

/** The server's offset, if it has recently answered a probe that was sent during this move. Null otherwise. */
export function currentOffset(
  context: Context,
  group: BrokerGroup,
  id: ReplicaId | null,
  { startedMs }: PlannedMove,
  now: Instant,
): OffsetAt | null {
  const evidence = evidenceOf(context, group, id);
  if (evidence?.answered == null) return null;
  const { atMs, answerMs, report } = evidence.answered;
  const isCurrent =
    atMs - answerMs >= startedMs && now.monotonicMs - atMs <= overdueAfterMs(context, group, evidence);
  return isCurrent ? { atMs, offset: report.offset } : null;
}

/**
 * How long the slave needs to replicate `lagBytes` at its measured speed. Its offset jumps with each large value, so
 * the result is infinite unless the speed was measured over at least twice `lagBytes`.
 */
function catchUpMs(first: OffsetAt, newest: OffsetAt, lagBytes: bigint): number {
  if (lagBytes <= 0n) return 0;
  const measuredBytes = newest.offset - first.offset;
  if (measuredBytes < 2n * lagBytes) return Number.POSITIVE_INFINITY;
  return ((newest.atMs - first.atMs) * Number(lagBytes)) / Number(measuredBytes);
}

const silentMaster = (group: BrokerGroup): MoveObstacle => ({
  code: 'brokerUnreachable',
  why: `master ${group.master} has not answered`,
});

const behind = ({ to }: PlannedMove, lagBytes: bigint): MoveObstacle => ({
  code: 'notCaughtUp',
  why: `${to} is ${lagBytes} bytes behind`,
});

function stillSending(group: BrokerGroup, [first, ...others]: readonly ReplyReceiver[]): MoveObstacle | null {
  if (first === undefined) return null;
  const more = others.length === 0 ? '' : ` and ${others.length} more`;
  return {
    code: 'busy',
    why: `${group.master} is still sending replies to the program at ${first.address}${more}`,
  };
}

function isLinked(context: Context, group: BrokerGroup, id: ReplicaId): boolean {
  const report = evidenceOf(context, group, id)?.answered?.report;
  return report !== undefined && followsNow(report, must(masterOf(group), 'an active group has a master'));
}

function obstacleToHold(
  context: Context,
  group: BrokerGroup,
  move: PlannedMove,
  now: Instant,
): MoveObstacle | null {
  const master = currentOffset(context, group, group.master, move, now);
  const slave = currentOffset(context, group, move.to, move, now);
  if (master === null) return silentMaster(group);
  if (slave === null) return { code: 'notCaughtUp', why: `${move.to} has not answered` };
  if (move.awaitsLink === true && !isLinked(context, group, move.to))
    return { code: 'notCaughtUp', why: `${move.to} is still connecting to ${group.master}` };
  const seeksShortHold = now.monotonicMs - move.startedMs < SHORT_HOLD_SOUGHT_MS;
  const lagBytes = master.offset - slave.offset;
  const expectedMs = catchUpMs(move.firstOffset ?? slave, slave, lagBytes);
  if (expectedMs > EXPECTED_HOLD_MS[seeksShortHold ? 'short' : 'long']) return behind(move, lagBytes);
  if (!seeksShortHold || !hasMaintenance(group)) return null;
  if (move.receivers === null || needsBaseline(move))
    return { code: 'busy', why: `the programs at ${group.master} are being checked` };
  return stillSending(group, move.receivers);
}

/**
 * What the move still waits for once writes are paused, or null. The master's offset no longer changes, so a slave that
 * is connected to the master and has reached that offset has all data.
 */
function obstacleToFence(
  context: Context,
  group: BrokerGroup,
  move: PlannedMove,
  held: OffsetAt,
  now: Instant,
): MoveObstacle | null {
  const master = must(masterOf(group), 'an active group has a master');
  const report = evidenceOf(context, group, move.to)?.answered?.report;
  if (report?.follows?.linkUp !== true || report.follows.address !== master.endpoints.replication)
    return { code: 'notCaughtUp', why: `${move.to} has lost its link to ${master.id}` };
  if (report.offset < held.offset) return behind(move, held.offset - report.offset);
  if (!hasMaintenance(group)) return null;
  if (move.receivers === null) return silentMaster(group);
  const heldMs = now.monotonicMs - held.atMs;
  const awaited = move.receivers.filter(({ takesData }) => takesData || heldMs < REPEATABLE_REPLIES_MS);
  const lingers = now.monotonicMs - move.sentMs < LINGER_MS && heldMs < LIMITS.catchUpMs - LINGER_MS;
  if (awaited.length === 0 && lingers)
    return { code: 'busy', why: `the last replies of ${master.id} are on their way` };
  return stillSending(group, awaited);
}

/** What keeps the move from its next step, which is to pause writes or to fence. Null if nothing does. */
export const obstacleOf = (
  context: Context,
  group: BrokerGroup,
  move: PlannedMove,
  now: Instant,
): MoveObstacle | null =>
  move.held === null
    ? obstacleToHold(context, group, move, now)
    : obstacleToFence(context, group, move, move.held, now);

/** Describes the move's progress for an operator. */
export function progressText(context: Context, group: BrokerGroup, move: PlannedMove, now: Instant): string {
  const { why } = obstacleOf(context, group, move, now) ?? silentMaster(group);
  return `${why}; ${move.held === null ? 'writes go on' : 'writes are held'}`;
}

/**
 * Updates the list of client connections whose replies the move waits for. Reads continue while writes are paused, and
 * produce new replies. So a connection leaves the list for good once any reading shows it without unsent replies.
 */
export function notePrograms(move: PlannedMove, read: ProgramsRead, now: Instant): void {
  const newest = { atMs: now.monotonicMs, read };
  move.programs = { first: move.programs?.first ?? newest, newest };
  const awaited = move.receivers ?? read.receivers;
  const current = new Map(read.receivers.map((one) => [one.id, one]));
  move.receivers = awaited.flatMap(({ id, takesData }) => {
    const one = current.get(id);
    return one === undefined ? [] : [{ ...one, takesData: takesData || one.takesData }];
  });
  if (move.receivers.length < awaited.length) move.sentMs = now.monotonicMs;
}
