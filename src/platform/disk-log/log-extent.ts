/**
 * Tracks which entries a log holds, and how a batch changes that. This file is pure, and decides every corner case:
 * replaced tails, snapshots from a leader, and deletions behind a snapshot.
 *
 * Terms are kept as runs, a few numbers for millions of entries. They give each block the term of the entry before it,
 * which is stored with it. By Raft's log matching property (paper §5.3), a log whose chain of such terms is unbroken
 * back from the last entry is the right log. So a batch that was lost in the middle is detected at loading.
 */
import { assert, must } from '../../core/primitives/assert.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { HardState, PersistBatch, RaftEntry, SnapshotMeta } from '../../core/raft/types.ts';

type TermRun = { readonly from: number; readonly term: number };

export type LogExtent = {
  hardState: HardState;
  /** The index and term of the current snapshot; both are 0 before the first. */
  snapshot: SnapshotMeta;
  /** Lowest index that may still be stored; entries below the snapshot are kept until they may be deleted. */
  oldestStored: number;
  lastIndex: number;
  /** Entries below this index are no longer needed, but may not be deleted yet. */
  compactBelow: number;
  runs: TermRun[];
};

/** The writes for one batch, in order. Entries below the extent's `oldestStored` may be deleted too. */
export type LogChange = {
  /** The index from which entries are deleted before any is appended; null if none are. */
  readonly cutFrom: number | null;
  /** Term of the entry before the first one appended. */
  readonly previousTerm: number;
  readonly appended: readonly RaftEntry[];
};

export const emptyExtent = (): LogExtent => ({
  hardState: { term: 0, votedFor: null, commitIndex: 0 },
  snapshot: { index: 0, term: 0 },
  oldestStored: 1,
  lastIndex: 0,
  compactBelow: 1,
  runs: [],
});

/** The term of the entry at `index`, which may be the snapshot's last. Null if the log does not hold that entry. */
export function termAt(extent: LogExtent, index: number): number | null {
  if (index === extent.snapshot.index) return extent.snapshot.term;
  if (index > extent.lastIndex || index < extent.oldestStored) return null;
  for (let position = extent.runs.length - 1; position >= 0; position -= 1) {
    const run = must(extent.runs[position], 'a run within bounds');
    if (run.from <= index) return run.term;
  }
  return null;
}

export const lastTerm = (extent: LogExtent): number => termAt(extent, extent.lastIndex) ?? 0;

/** Adds one entry behind the last; the caller has checked that it follows. */
export function extend(extent: LogExtent, index: number, term: number): void {
  if (extent.runs.at(-1)?.term !== term) extent.runs.push({ from: index, term });
  extent.lastIndex = index;
}

/** Checks a batch against the log's invariants, and applies it to `extent`. A broken invariant is a bug in the caller. */
export function advanceExtent(extent: LogExtent, batch: PersistBatch): LogChange {
  const replaced = batch.snapshot !== null && takeSnapshot(extent, batch.snapshot) ? 0 : null;
  const truncated = batch.truncateFrom === null ? null : truncate(extent, batch.truncateFrom);
  const previousTerm = lastTerm(extent);
  let termBefore = previousTerm;
  for (const { index, term } of batch.entries) {
    assert(index === extent.lastIndex + 1, `entry ${index} does not follow ${extent.lastIndex}`);
    assert(term >= termBefore, `term ${term} of entry ${index} falls below ${termBefore}`);
    extend(extent, index, term);
    termBefore = term;
  }
  if (batch.compactBelow !== null) {
    assert(
      batch.compactBelow <= extent.snapshot.index + 1,
      `entries below ${batch.compactBelow} are not behind the snapshot at ${extent.snapshot.index}`,
    );
    extent.compactBelow = Math.max(extent.compactBelow, batch.compactBelow);
  }
  compact(extent);
  if (batch.hardState !== null) {
    assert(batch.hardState.term >= extent.hardState.term, `the term falls below ${extent.hardState.term}`);
    extent.hardState = batch.hardState;
  }
  const { commitIndex, term } = extent.hardState;
  assert(term >= lastTerm(extent), `the log's last term ${lastTerm(extent)} is past the node's own ${term}`);
  assert(
    commitIndex <= extent.lastIndex,
    `commit index ${commitIndex} is past the last entry ${extent.lastIndex}`,
  );
  return { cutFrom: replaced ?? truncated, previousTerm, appended: batch.entries };
}

/**
 * If the log does not contain the snapshot's last entry, none of it can follow the snapshot, so the whole log is
 * discarded (Raft paper §7). Returns whether that happened.
 */
function takeSnapshot(extent: LogExtent, snapshot: SnapshotMeta): boolean {
  assert(snapshot.index >= extent.snapshot.index, `a snapshot at ${snapshot.index} would take the log back`);
  const replacesLog = termAt(extent, snapshot.index) !== snapshot.term;
  if (replacesLog) {
    extent.lastIndex = snapshot.index;
    extent.oldestStored = snapshot.index + 1;
    extent.runs = [];
  }
  extent.snapshot = { index: snapshot.index, term: snapshot.term };
  return replacesLog;
}

/** Removes the entries from index `from` on, and returns that index. Returns null if there are no such entries. */
function truncate(extent: LogExtent, from: number): number | null {
  assert(from > extent.snapshot.index, `entry ${from} is behind the snapshot and cannot be replaced`);
  assert(from > extent.hardState.commitIndex, `entry ${from} is committed and cannot be replaced`);
  if (from > extent.lastIndex) return null;
  extent.lastIndex = from - 1;
  while ((extent.runs.at(-1)?.from ?? 0) >= from) extent.runs.pop();
  return from;
}

/**
 * Deletes a bounded number of entries, so that no batch pays for a whole compaction. Later batches, or the next start,
 * do the rest.
 */
function compact(extent: LogExtent): void {
  const below = Math.min(
    extent.compactBelow,
    extent.oldestStored + LIMITS.deletesPerPersist,
    extent.lastIndex + 1,
  );
  if (below <= extent.oldestStored) return;
  extent.oldestStored = below;
  while ((extent.runs[1]?.from ?? Number.POSITIVE_INFINITY) <= below) extent.runs.shift();
}
