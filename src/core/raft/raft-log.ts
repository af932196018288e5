/**
 * The log entries that a node holds in memory. It keeps invariants 1 and 2: entries are consecutive, and terms never
 * fall. `durability.ts` tracks which of them are on disk.
 */
import { assert, must } from '../primitives/assert.ts';
import type { RaftEntry, SnapshotMeta } from './types.ts';

export class RaftLog {
  /** The entry just before the first one in memory: the last one of a snapshot, an older one, or index 0 of term 0. */
  #base: SnapshotMeta;
  #entries: RaftEntry[] = [];

  constructor(base: SnapshotMeta) {
    this.#base = { index: base.index, term: base.term };
  }

  get baseIndex(): number {
    return this.#base.index;
  }

  get lastIndex(): number {
    return this.#base.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#base.term;
  }

  /** The term of the entry at `index`; null if the entry is compacted away or not there yet. */
  termAt(index: number): number | null {
    if (index === this.#base.index) return this.#base.term;
    return this.#entries[index - this.#base.index - 1]?.term ?? null;
  }

  /** Whether a log with this last entry is at least as up to date as this one (the election restriction, paper §5.4.1). */
  isCoveredBy(lastIndex: number, lastTerm: number): boolean {
    return lastTerm > this.lastTerm || (lastTerm === this.lastTerm && lastIndex >= this.lastIndex);
  }

  entryAt(index: number): RaftEntry {
    return must(this.#entries[index - this.#base.index - 1], `entry ${index} is held`);
  }

  append(entry: RaftEntry): void {
    assert(entry.index === this.lastIndex + 1, `entry ${entry.index} does not follow ${this.lastIndex}`);
    assert(entry.term >= this.lastTerm, `term ${entry.term} of entry ${entry.index} falls`);
    this.#entries.push(entry);
  }

  truncateFrom(index: number): void {
    assert(index > this.#base.index && index <= this.lastIndex, `nothing to cut at ${index}`);
    this.#entries.length = index - this.#base.index - 1;
  }

  /** Entries `from` to `to`, both included. */
  slice(from: number, to: number): RaftEntry[] {
    assert(from > this.#base.index && to <= this.lastIndex, `entries ${from} to ${to} are not all held`);
    return this.#entries.slice(from - this.#base.index - 1, to - this.#base.index);
  }

  /** The index of the last entry that fits into a message starting at `from`. The first entry always fits, however large. */
  lastThatFits(from: number, limits: { readonly entries: number; readonly bytes: number }): number {
    const end = Math.min(this.lastIndex, from + limits.entries - 1);
    let bytes = this.entryAt(from).data.byteLength;
    for (let index = from + 1; index <= end; index += 1) {
      bytes += this.entryAt(index).data.byteLength;
      if (bytes > limits.bytes) return index - 1;
    }
    return end;
  }

  /**
   * The last index up to `index` whose term is at most `term`. Backtracking uses it to skip whole terms at a time
   * (paper §5.3).
   */
  lastOfTermAtMost(index: number, term: number): number {
    let candidate = Math.min(index, this.lastIndex);
    while (candidate > this.#base.index && (this.termAt(candidate) ?? 0) > term) candidate -= 1;
    return candidate;
  }

  /** The last index to drop, so that at most `kept` entries and bytes remain up to `index`. */
  lastToSpare(index: number, kept: { readonly entries: number; readonly bytes: number }): number {
    let spared = index;
    let bytes = 0;
    while (spared > this.#base.index && index - spared < kept.entries) {
      bytes += this.entryAt(spared).data.byteLength;
      if (bytes > kept.bytes) break;
      spared -= 1;
    }
    return spared;
  }

  /** Discards the entries up to and including `index`. The log in memory then starts after that index. */
  dropThrough(index: number): void {
    if (index <= this.#base.index) return;
    const term = must(this.termAt(index), `entry ${index} is held`);
    this.#entries = this.#entries.slice(index - this.#base.index);
    this.#base = { index, term };
  }

  /** Discards the whole log, and restarts it after a snapshot from the leader (paper §7). */
  resetTo(base: SnapshotMeta): void {
    this.#base = { index: base.index, term: base.term };
    this.#entries = [];
  }
}
