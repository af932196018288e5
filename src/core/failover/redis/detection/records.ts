/**
 * Writes the history around failovers: suspicions that led to no failover, and events after one. A continuing suspicion
 * has a single record, whose lines become rarer the longer it lasts.
 */

import { aboutGroup } from '../../../alerts/subject.ts';
import type { ServerReport } from '../../../detection/evidence.ts';
import { type Doubt, isTurn, LONGEST_WAIT_MS, lineText, withLine } from '../../../detection/notes.ts';
import type { Context } from '../../../leader/context.ts';
import { featureState } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import { OLD_MASTER_FENCED } from '../../../primitives/stored-details.ts';
import type { BrokerGroup, HistoryCandidate, HistoryRecord, SuspicionOutcome } from '../../../state/state.ts';
import type { HistoryEvidence } from '../../../state/state-parts.ts';
import { findMove, findNote, historyStep, wasLeftAlone } from '../../../state/tier/history.ts';
import { heldAdvice } from './master-texts.ts';

/** A suspicion without a quorum is recorded only after this time, because the next round usually decides it. */
const UNDECIDED_MS = 5_000;

/** The outcome of a suspicion that did not lead to a failover. */
export type Noted = {
  readonly outcome: SuspicionOutcome;
  readonly reason: 'masterLost' | 'masterRestarted';
  readonly detail: string;
  readonly evidence: readonly HistoryEvidence[];
  readonly candidates: readonly HistoryCandidate[];
  readonly predictedLossBytes: bigint | null;
};

/** The open history record about suspicions of the current master. */
type OpenNote = Doubt<SuspicionOutcome> & {
  readonly recordId: string;
  readonly answersAgain: boolean;
};

type SuspicionHistory = {
  note: OpenNote | null;
  /** A suspicion that no quorum has decided yet. It is recorded once it lasts, or ends undecided. */
  undecided: { readonly noted: Noted; readonly sinceMs: number } | null;
};

export const suspicionHistoryOf = featureState<SuspicionHistory>({
  create: () => ({ note: null, undecided: null }),
  enterPhase(history, phase) {
    // `active` counts too, because the epochs of a watch-only group begin without fencing.
    if (phase === 'promoting') return;
    history.note = null;
    history.undecided = null;
  },
});

/**
 * Writes to the history that a confirmation round ended without a failover. The line is skipped if the record's backoff
 * or the rate limit over all groups does not allow one yet.
 */
export function noteSuspicion(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  noted: Noted,
  now: Instant,
): void {
  const { outcome, detail } = noted;
  context.log('info', 'suspicion.ended', { group: group.key, outcome, detail });
  const history = suspicionHistoryOf(run);
  const open = openNote(context, group, run, now);
  if (open !== null && !isTurn(open, outcome, now)) {
    history.note = { ...open, unwritten: open.unwritten + 1 };
    return;
  }
  if (!context.mayNote(now)) return;
  const recordId = open?.recordId ?? context.newRecordId();
  history.note = { ...withLine(open, outcome, now), recordId, answersAgain: false };
  const { reason, evidence, candidates, predictedLossBytes } = noted;
  emit(context, group, now, {
    recordId,
    reason,
    outcome,
    step: outcome,
    detail: wholeSentences(lineText(open, detail)),
    evidence,
    candidates,
    predictedLossBytes,
  });
}

/**
 * Handles a confirmation round without a quorum. After `UNDECIDED_MS` of those, it alerts and writes to the history.
 */
export function noteUndecided(
  context: Context,
  group: BrokerGroup,
  run: GroupRun,
  noted: Noted,
  now: Instant,
): void {
  const history = suspicionHistoryOf(run);
  history.undecided = { noted, sinceMs: history.undecided?.sinceMs ?? now.monotonicMs };
  if (now.monotonicMs - history.undecided.sinceMs < UNDECIDED_MS) return;
  raiseHeld(context, group, noted.detail, now);
  endUndecided(context, group, run, now);
}

/** Raises the alert that a suspect master is not being replaced, so that an operator who knows more can act. */
export function raiseHeld(context: Context, group: BrokerGroup, why: string, now: Instant): void {
  const message = `Master ${group.master} is suspected, but its failover is held back: ${why}. ${heldAdvice(context, group, now)}`;
  context.alerts.raise('held', aboutGroup(group.key), message, now);
}

/** Records the undecided suspicion, if there is one. */
export function endUndecided(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const history = suspicionHistoryOf(run);
  const { undecided } = history;
  if (undecided === null) return;
  history.undecided = null;
  noteSuspicion(context, group, run, undecided.noted, now);
}

/** Writes to the history that a master answers again, after it was confirmed dead but not replaced. */
export function noteAnswersAgain(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): void {
  const history = suspicionHistoryOf(run);
  const { note } = history;
  if (note === null || note.answersAgain || !wasLeftAlone(note.outcome)) return;
  if (note.lines >= LIMITS.stepsPerRecord || !context.mayNote(now)) return;
  history.note = { ...note, lines: note.lines + 1, answersAgain: true };
  emit(context, group, now, {
    recordId: note.recordId,
    reason: 'masterLost',
    outcome: note.outcome,
    step: 'answersAgain',
    detail: `${group.master} answers again, and nothing was done`,
    evidence: [],
    candidates: [],
    predictedLossBytes: null,
  });
}

/** The record that the next line is added to. Null if a new record has to begin. */
function openNote(context: Context, group: BrokerGroup, run: GroupRun, now: Instant): OpenNote | null {
  const history = suspicionHistoryOf(run);
  history.note ??= inherited(context, group, now);
  if (history.note === null) return null;
  const isOld = now.monotonicMs - history.note.atMs > LONGEST_WAIT_MS;
  // Reserve one line for the end of the suspicion.
  const isFull = history.note.lines >= LIMITS.stepsPerRecord - 1;
  return isOld || isFull ? null : history.note;
}

/** The open record that an earlier leader has left, if it is recent. */
function inherited(context: Context, group: BrokerGroup, now: Instant): OpenNote | null {
  const record = findNote(context.state(), group.key, group.epoch);
  const last = record?.steps.at(-1);
  if (record === null || last === undefined || record.outcome === 'carriedOut') return null;
  if (Math.abs(now.wallMs - last.wallMs) > LONGEST_WAIT_MS) return null;
  return {
    recordId: record.id,
    outcome: record.outcome,
    named: new Set([record.outcome]),
    atMs: now.monotonicMs,
    lines: record.steps.length,
    unwritten: 0,
    answersAgain: last.step === 'answersAgain',
  };
}

/** Proposes a history note without `context.propose`, so that no decision about the group waits for it. */
function emit(
  context: Context,
  group: BrokerGroup,
  now: Instant,
  line: Noted & { readonly recordId: string; readonly step: string },
): void {
  const { key, epoch } = group;
  context.emit({
    kind: 'propose',
    command: { type: 'history.note', key, epoch, ...line, wallMs: now.wallMs },
    requester: null,
  });
}

/*
 * Lines that are added to a failover's record later: the old master's return, and how many unreplicated bytes it held.
 */

/** The record of the failover or move that began the current epoch. */
export const recordOfFailover = (context: Context, group: BrokerGroup): HistoryRecord | null =>
  findMove(context.state(), group.key, group.epoch);

/**
 * The bytes that the former master holds beyond the offset at which the new master took over. Null if it came back with
 * another replication id, as it may after a restart, because its offset is then not comparable.
 */
function tailBytes(group: BrokerGroup, report: ServerReport): bigint | null {
  const [before, running] = group.reigns.slice(-2);
  if (before === undefined || running === undefined || report.lineage !== before.lineage) return null;
  return report.offset > running.cut ? report.offset - running.cut : 0n;
}

function tailText(record: HistoryRecord, bytes: bigint | null): string {
  if (bytes === null) return 'under another replication id, so its unreplicated writes cannot be measured';
  if (bytes === 0n) return 'it holds nothing that its successor lacks';
  const lost =
    record.loss.predictedBytes === 0n
      ? 'none of it acknowledged under the policy'
      : 'acknowledged writes may be among them';
  return `${bytes} bytes that its successor lacks, pings and expiries included; ${lost}`;
}

export function noteFencedReturn(
  context: Context,
  group: BrokerGroup,
  replica: ReplicaId,
  report: ServerReport,
  now: Instant,
): void {
  const record = recordOfFailover(context, group);
  if (record === null || record.from !== replica || record.to === replica) return;
  const bytes = tailBytes(group, report);
  const detail = `${replica} came back and is fenced at offset ${report.offset}: ${tailText(record, bytes)}`;
  addStep(context, record, { step: OLD_MASTER_FENCED, detail, measuredLossBytes: bytes }, now);
}

/** Leaves out the sentences that do not fit into a history line. The state would cut it anywhere, even within a command. */
function wholeSentences(detail: string): string {
  if (detail.length <= LIMITS.textCharacters) return detail;
  const lastFullStop = detail.lastIndexOf('. ', LIMITS.textCharacters - 1);
  // A long sentence is worth more in part than not at all.
  return lastFullStop < LIMITS.textCharacters / 2 ? detail : detail.slice(0, lastFullStop + 1);
}

type Line = { readonly step: string; readonly detail: string; readonly measuredLossBytes: bigint | null };

/**
 * Whether the line may be added: the record must have room, and must not have a step of that name yet. With `once:
 * 'line'`, a step may repeat with a different detail.
 */
function mayAddStep({ steps }: HistoryRecord, line: Line, once: 'step' | 'line'): boolean {
  if (steps.length >= LIMITS.stepsPerRecord) return false;
  const asKept = historyStep(line.step, 0, line.detail);
  return !steps.some(
    ({ step, detail }) => step === asKept.step && (once === 'step' || detail === asKept.detail),
  );
}

export function addStep(
  context: Context,
  record: HistoryRecord | null,
  given: Line,
  now: Instant,
  once: 'step' | 'line' = 'step',
): void {
  const line = { ...given, detail: wholeSentences(given.detail) };
  if (record === null || !mayAddStep(record, line, once)) return;
  context.emit({
    kind: 'propose',
    command: { type: 'history.addStep', recordId: record.id, ...line, wallMs: now.wallMs },
    requester: null,
  });
}
