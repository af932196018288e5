/**
 * The bounded history for operators. No failover depends on it. When it is full, the oldest record of a finished
 * move is dropped, or else the oldest of all: a running failover may outlive its record, and updating a dropped
 * record does nothing. Notes of suspicions have their own quota, so that a flapping network never pushes a move
 * out.
 */
import { unreachable } from '../../primitives/assert.ts';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import type {
  HistoryChange,
  HistoryRecord,
  MetadataState,
  MutableMetadata,
  SuspicionOutcome,
} from '../state.ts';
import type { HistoryEvidence, HistoryStep } from '../state-parts.ts';

/** Truncates a detail text. Long details are never refused, because only people read them. */
const cutDetail = (detail: string): string => detail.slice(0, LIMITS.textCharacters);

export const historyStep = (step: string, wallMs: number, detail: string): HistoryStep => ({
  step: cutDetail(step),
  wallMs,
  detail: cutDetail(detail),
});

export const historyLines = <Line extends { readonly detail: string }>(
  lines: readonly Line[],
): readonly Line[] => lines.map((line) => ({ ...line, detail: cutDetail(line.detail) }));

export const boundedEvidence = (evidence: readonly HistoryEvidence[]): readonly HistoryEvidence[] =>
  historyLines(evidence.slice(0, LIMITS.evidencePerRecord));

export const withStep = (record: HistoryRecord, step: HistoryStep): HistoryRecord => ({
  ...record,
  steps: [...record.steps, step],
});

export const findRecord = (store: MetadataState, recordId: string): HistoryRecord | null =>
  store.history.findLast((record) => record.id === recordId) ?? null;

/** The outcomes in which a master was found dead but has not been replaced. */
export const LEFT_ALONE = ['unprovable', 'automaticStopped', 'coolingDown', 'wouldHave'] as const;

export type LeftAlone = (typeof LEFT_ALONE)[number];

export const wasLeftAlone = (outcome: HistoryRecord['outcome']): outcome is LeftAlone =>
  LEFT_ALONE.some((one) => one === outcome);

/** The record of a suspicion that moved nothing. */
type Note = HistoryRecord & { readonly outcome: SuspicionOutcome };

/** Whether the record is about a suspicion that moved nothing. */
export function isNote<Kept extends Pick<HistoryRecord, 'outcome'>>(
  record: Kept,
): record is Kept & Pick<Note, 'outcome'> {
  const outcome: HistoryRecord['outcome'] = record.outcome;
  switch (outcome) {
    case 'running':
    case 'completed':
    case 'superseded':
    case 'reinstated':
      return false;
    case 'refuted':
    case 'held':
    case 'undecided':
    case 'unprovable':
    case 'automaticStopped':
    case 'coolingDown':
    case 'wouldHave':
    case 'carriedOut':
      return true;
    default:
      return unreachable(outcome);
  }
}

/** The newest record of a suspicion that led to no failover, in this epoch of the group. */
export const findNote = (store: MetadataState, group: GroupKey, epoch: number): Note | null =>
  store.history.findLast(
    (record): record is Note => record.group === group && record.epoch === epoch && isNote(record),
  ) ?? null;

/** The record of the move that started this epoch. */
export const findMove = (store: MetadataState, group: GroupKey, epoch: number): HistoryRecord | null =>
  store.history.findLast((record) => record.group === group && record.epoch === epoch && !isNote(record)) ??
  null;

/** Whether the record's move is still running, so that the record should be kept for its remaining steps. */
const isUnderWay = (store: MutableMetadata, record: HistoryRecord): boolean =>
  record.outcome === 'running' && store.groups.has(record.group);

export function addRecord(store: MutableMetadata, record: HistoryRecord): void {
  const records = [...store.history];
  if (records.length >= LIMITS.historyRecords) {
    const dispensable = records.findIndex((kept) => !isUnderWay(store, kept));
    records.splice(Math.max(0, dispensable), 1);
  }
  store.history = [...records, record];
}

/** Adds the record of a suspicion that led to no failover. If there are too many of those, the oldest is dropped. */
export function addNote(store: MutableMetadata, note: HistoryRecord): void {
  const notes = store.history.filter(isNote);
  if (notes.length >= LIMITS.historyNotes) {
    const [oldest] = notes;
    store.history = store.history.filter((record) => record !== oldest);
  }
  addRecord(store, note);
}

/** Updates a history record with `change`. It does nothing if the record has been dropped. */
export function changeRecord(
  store: MutableMetadata,
  recordId: string,
  change: (record: HistoryRecord) => HistoryRecord,
): void {
  const position = store.history.findIndex((record) => record.id === recordId);
  const record = store.history[position];
  if (record !== undefined) store.history = store.history.with(position, change(record));
}

/** Appends to the bounded list of operators' changes, such as pauses of automation and settings of groups. */
export function addChange(store: MutableMetadata, change: HistoryChange): void {
  const detail = change.detail.slice(0, LIMITS.textCharacters);
  store.changes = [...store.changes, { ...change, detail }].slice(-LIMITS.historyChanges);
}
