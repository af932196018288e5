/**
 * Detects errors that client programs start to get after a planned move. Redis replicates neither its script cache nor
 * its users, and a slave ignores `maxmemory`. So a move that loses no data can still break programs, which the new
 * master's error counters show.
 *
 * An evacuation ends by moving the Raft leadership out of its IDC. The watch is therefore derived from the move's
 * history record, so that any leader can continue it.
 */

import { aboutGroup } from '../../alerts/subject.ts';
import type { Context } from '../../leader/context.ts';
import { featureState } from '../../leader/feature-state.ts';
import type { GroupRun } from '../../leader/group-run.ts';
import type { MoveProgress, ProgramsAt } from '../../leader/move-run.ts';
import { commandFor } from '../../primitives/command-line.ts';
import type { Instant } from '../../primitives/instant.ts';
import {
  deniedToPrograms,
  PROGRAM_ERRORS,
  PROGRAM_STEPS,
  type ProgramError,
  type ProgramsRead,
  programErrorsIn,
} from '../../promotion/programs.ts';
import type { BrokerGroup, HistoryRecord } from '../../state/state.ts';
import { addStep, recordOfFailover } from './detection/records.ts';
import { hasMaintenance, pacedMs } from './maintenance/tasks.ts';

/**
 * If the old master has ever returned one of the watched errors, it is observed this long before the move, to see
 * whether it still does.
 */
const BASELINE_MS = 500;
/** Programs find the new master and show their errors within this time. */
const TRIAL_MS = 2_500;
const READ_EVERY_MS = { inTrial: 250, later: 1_000 } as const;
/** How long the new master's errors are watched. Errors that begin later are not blamed on the move. */
const WATCH_MS = 60_000;
/** An error counts as ended once its counter has not grown for this long. */
const QUIET_MS = 10_000;
/**
 * An error counts only if it grows in this many readings. One burst is normal, because libraries load a script after
 * its first NOSCRIPT.
 */
const LASTING_READINGS = 2;

/** Tracks the errors that client programs get from the new master after a planned move. */
type ErrorWatch = {
  readonly epoch: number;
  /** Whether an earlier Raft leader made the move. */
  readonly isInherited: boolean;
  /** The errors that the old master returned too. They are not blamed on the move. */
  readonly errorsBefore: readonly ProgramError[];
  /** How many scripts the old master had cached. Null if this leader has not read that. */
  readonly scriptsBefore: number | null;
  /** How long the watch lasts, from when this leader saw the phase begin. Continuing errors extend it. */
  readonly lastsMs: number;
  newest: ProgramsAt | null;
  dueMs: number;
  /** For each error: in how many readings it grew, by how much, and when last. */
  readonly grown: Map<
    ProgramError,
    { readonly readings: number; readonly count: number; readonly atMs: number }
  >;
};

/** The group's current error watch, and the newest epoch for which this leader has decided whether one is needed. */
export const errorsRunOf = featureState<{ watch: ErrorWatch | null; decidedEpoch: number | null }>({
  create: () => ({ watch: null, decidedEpoch: null }),
});

export const askForPrograms = (
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  withReceivers: boolean,
  now: Instant,
): boolean =>
  group.master !== null &&
  context.control(
    group,
    run,
    group.master,
    { kind: 'upkeep', task: { kind: 'readPrograms', withReceivers } },
    now,
  );

/**
 * How much an error's counter grew between two readings. NOSCRIPT does not count while the script cache is growing,
 * because programs are then loading their scripts.
 */
function growthOf(code: ProgramError, before: ProgramsRead, after: ProgramsRead): number {
  if (code === 'NOSCRIPT' && after.cachedScripts > before.cachedScripts) return 0;
  if (code === 'NOPERM') return deniedToPrograms(after.denials, before.denials);
  return (after.errors[code] ?? 0) - (before.errors[code] ?? 0);
}

export const needsBaseline = ({ programs }: MoveProgress): boolean =>
  programs !== null &&
  programs.newest.atMs - programs.first.atMs < BASELINE_MS &&
  Object.values(programs.first.read.errors).some((count) => count > 0);

/** Creates the error watch for a new epoch. `programs` are the old master's counters from before the move. */
export function newErrorWatch(epoch: number, programs: MoveProgress['programs']): ErrorWatch {
  const errorsBefore = PROGRAM_ERRORS.filter(
    (code) => programs !== null && growthOf(code, programs.first.read, programs.newest.read) > 0,
  );
  const scriptsBefore = programs?.newest.read.cachedScripts ?? null;
  const unread = { newest: null, dueMs: 0, grown: new Map() };
  return { epoch, isInherited: false, errorsBefore, scriptsBefore, lastsMs: WATCH_MS, ...unread };
}

/**
 * Continues the error watch of an earlier Raft leader, from the move's history record. If that leader recorded errors,
 * they may still be occurring, however long ago the move was.
 */
function inheritedWatch(record: HistoryRecord | null, run: GroupRun, now: Instant): ErrorWatch | null {
  if (record?.reason !== 'switchover') return null;
  const stepOf = (name: string) => record.steps.find(({ step }) => step === name);
  const ageMs = Math.max(0, now.wallMs - (stepOf('active')?.wallMs ?? 0));
  const leftMs = Math.max(WATCH_MS - ageMs, stepOf(PROGRAM_STEPS.after) === undefined ? 0 : QUIET_MS);
  if (leftMs === 0) return null;
  return {
    ...newErrorWatch(record.epoch, null),
    isInherited: true,
    errorsBefore: programErrorsIn(stepOf(PROGRAM_STEPS.before)?.detail ?? ''),
    lastsMs: now.monotonicMs - run.phaseSinceMs + leftMs,
  };
}

function watchOf(group: BrokerGroup, run: GroupRun): ErrorWatch | null {
  const { watch } = errorsRunOf(run);
  return watch?.epoch === group.epoch ? watch : null;
}

/**
 * Starts the error watch, once for each epoch and Raft leader. If this leader made the move, it records for later
 * leaders which errors the old master returned too. Otherwise it continues the earlier leader's watch.
 */
export function beginErrorWatch(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  if (errorsRunOf(run).decidedEpoch === group.epoch || !hasMaintenance(group)) return;
  errorsRunOf(run).decidedEpoch = group.epoch;
  const own = watchOf(group, run);
  const record = recordOfFailover(context, group);
  errorsRunOf(run).watch = own ?? inheritedWatch(record, run, now);
  if (errorsRunOf(run).watch?.isInherited !== true) showErrors(context, group, run, now);
  if (own === null || own.errorsBefore.length === 0) return;
  const detail = `the old master answered ${own.errorsBefore.join(' and ')} too, so the move is not the cause`;
  addStep(context, record, { step: PROGRAM_STEPS.before, detail, measuredLossBytes: null }, now);
}

const lastingErrors = (watch: ErrorWatch | null) =>
  [...(watch?.grown ?? [])].filter(([, { readings }]) => readings >= LASTING_READINGS);

/** The errors that programs get since the move, in words; null where they get none. */
export function errorsSinceMove(group: BrokerGroup, run: GroupRun): string | null {
  const errors = lastingErrors(watchOf(group, run)).map(([code, { count }]) => `${code} ${count} times`);
  return errors.length === 0 ? null : `${group.master} has answered ${errors.join(' and ')} since the move`;
}

/**
 * Whether it is too early to say that programs work with the new master. One reading is enough if there are no scripts
 * and memory is not nearly full.
 */
export function isOnTrial(group: BrokerGroup, run: GroupRun, now: Instant): boolean {
  const watch = watchOf(group, run);
  if (watch === null || now.monotonicMs - run.phaseSinceMs > TRIAL_MS) return false;
  if (watch.newest === null || watch.scriptsBefore === null || watch.grown.size > 0) return true;
  return watch.newest.read.isNearlyFull || watch.scriptsBefore > 0;
}

function remedyFor(group: BrokerGroup, code: ProgramError): string {
  const remedies: Readonly<Record<ProgramError, string>> = {
    NOSCRIPT:
      'Redis does not replicate scripts: load them there with SCRIPT LOAD, or restart the programs that call them.',
    OOM: `Its memory is full. Raise the limit with ${commandFor(group, 'group align', { set: 'maxmemory=BYTES' })}.`,
    NOPERM: 'A user lacks a permission there: ACL LOG on that server names the user and the permission.',
  };
  return remedies[code];
}

function showErrors(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const subject = aboutGroup(group.key);
  const detail = errorsSinceMove(group, run);
  if (detail === null) {
    context.alerts.set('errorsAfterMove', subject, null, now);
    return;
  }
  const record = recordOfFailover(context, group);
  const remedies = lastingErrors(errorsRunOf(run).watch).map(([code]) => remedyFor(group, code));
  const from = record?.from ?? group.master;
  if (from !== null && from !== group.master)
    remedies.push(`Or move back: ${commandFor(group, 'group switchover', { to: from })}`);
  const message = `Programs get errors: ${detail}. ${remedies.join(' ')}`;
  if (context.alerts.raise('errorsAfterMove', subject, message, now))
    addStep(context, record, { step: PROGRAM_STEPS.after, detail, measuredLossBytes: null }, now);
}

/** Reads the new master's error counters when due, and ends the watch when its time is up or the epoch changes. */
export function watchErrors(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  beginErrorWatch(context, group, run, now);
  const watch = errorsRunOf(run).watch;
  if (watch === null) return;
  const phaseMs = now.monotonicMs - run.phaseSinceMs;
  if (watch.epoch !== group.epoch || (phaseMs > watch.lastsMs && watch.grown.size === 0)) {
    errorsRunOf(run).watch = null;
    showErrors(context, group, run, now);
  } else if (now.monotonicMs >= watch.dueMs && askForPrograms(context, group, run, false, now)) {
    const pauseMs = phaseMs < TRIAL_MS ? READ_EVERY_MS.inTrial : pacedMs(context, READ_EVERY_MS.later);
    watch.dueMs = now.monotonicMs + pauseMs;
  }
}

export function errorsRead(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  read: ProgramsRead,
  now: Instant,
): void {
  const watch = watchOf(group, run);
  if (watch === null) return;
  const atMs = now.monotonicMs;
  for (const code of PROGRAM_ERRORS) {
    if (watch.errorsBefore.includes(code)) continue;
    const growth = growthOf(code, watch.newest?.read ?? read, read);
    const known = watch.grown.get(code) ?? { readings: 0, count: 0, atMs };
    if (growth > 0)
      watch.grown.set(code, { readings: known.readings + 1, count: known.count + growth, atMs });
    else if (atMs - known.atMs > QUIET_MS) watch.grown.delete(code);
  }
  watch.newest = { atMs, read };
  // The first readings of a new leader cannot show that the errors which its predecessor saw have ended.
  const isTooEarly = watch.isInherited && atMs - run.phaseSinceMs < QUIET_MS;
  if (!isTooEarly || lastingErrors(watch).length > 0) showErrors(context, group, run, now);
}
