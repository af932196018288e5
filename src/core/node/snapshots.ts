/**
 * Decides when to take a snapshot, and processes large ones without stalling the node. The work is done in slices, and
 * other inputs are handled between two slices. A snapshot of one slice is finished within the input that began it.
 *
 *  - The node's own snapshot is encoded while commands continue to be applied, and is staged on disk in the background.
 *    Only then is it handed to Raft, so its batch is as quick as any other.
 *  - A snapshot from the leader is decoded before its batch is written, and becomes the state once the batch is on
 *    disk.
 */
import { must } from '../primitives/assert.ts';
import { LIMITS } from '../primitives/limits.ts';
import { advance, type Steps } from '../primitives/steps.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import { writeSnapshot } from '../state/snapshot.ts';
import { isBelowBaseLevel } from '../state/tier/upgrade.ts';
import { type AppliedState, type LoadedState, loadState } from './applied-state.ts';
import type { OutgoingEffects } from './pending-requests.ts';
import type { NodeEffect, NodeOptions } from './ports.ts';

type Persist = Extract<NodeEffect, { kind: 'persist' }>;

type Work =
  | { readonly kind: 'none' }
  | { readonly kind: 'writing'; readonly index: number; readonly steps: Steps<Uint8Array> }
  | { readonly kind: 'staging' | 'staged'; readonly index: number; readonly data: Uint8Array }
  | { readonly kind: 'reading'; readonly persist: Persist; readonly steps: Steps<LoadedState> }
  | { readonly kind: 'read'; readonly loaded: LoadedState };

const NONE: Work = { kind: 'none' };

const TOO_LARGE =
  'The replicated state is too large for a snapshot, so the log grows. Remove data: pollux_state_bytes shows which kind.';

export class Snapshots {
  readonly #options: NodeOptions;
  readonly #sliceBytes: number;
  readonly #raft: RaftCore;
  readonly #applied: AppliedState;
  readonly #out: OutgoingEffects;
  #work: Work = NONE;
  #isSliceAsked = false;
  #isTooLarge = false;
  /** Whether the log has entries that were applied by the rules of an old release. */
  #hasOldEntries = false;
  /**
   * The size of the entries applied since the last snapshot. They stay in the log, in memory and on disk, until the
   * next one.
   */
  #bytesSinceSnapshot = 0;

  constructor(options: NodeOptions, raft: RaftCore, applied: AppliedState, out: OutgoingEffects) {
    this.#options = options;
    this.#sliceBytes = options.snapshotSliceBytes ?? LIMITS.snapshotSliceBytes;
    this.#raft = raft;
    this.#applied = applied;
    this.#out = out;
  }

  entryApplied(bytes: number): void {
    this.#bytesSinceSnapshot += bytes;
  }

  noteOldEntry(): void {
    this.#hasOldEntries = true;
  }

  /** Begins a snapshot if one is due. Must not be called while a batch is being written. */
  beginIfDue(): void {
    if (this.#work.kind !== 'none' || !this.#isDue() || !this.#fits()) return;
    const state = this.#applied.state();
    // Wait while a long log is being replayed, or the node would take one large snapshot after another.
    if (this.#raft.status().commitIndex - state.appliedIndex > LIMITS.entriesPerAppend) return;
    const steps = writeSnapshot(state, this.#applied.budget().snapshotBytes(), this.#sliceBytes);
    const written = advance(steps, this.#sliceBytes);
    this.#bytesSinceSnapshot = 0;
    this.#hasOldEntries = false;
    if (written !== null) {
      this.#raft.compact(state.appliedIndex, written.value);
      return;
    }
    const snapshot = this.#raft.releaseSnapshot();
    if (snapshot !== null) this.#out.push({ kind: 'freeSnapshot', snapshot });
    this.#work = { kind: 'writing', index: state.appliedIndex, steps };
    this.#askForSlice();
  }

  /** Processes the next slice. */
  slice(): void {
    this.#isSliceAsked = false;
    if (this.#work.kind === 'writing') this.#write(this.#work);
    else if (this.#work.kind === 'reading') this.#read(this.#work);
  }

  staged(index: number): void {
    if (this.#work.kind === 'staging' && this.#work.index === index)
      this.#work = { ...this.#work, kind: 'staged' };
  }

  /** Hands a staged snapshot to Raft. Must not be called while a batch is being written. */
  compactIfStaged(): void {
    if (this.#work.kind !== 'staged') return;
    const { index, data } = this.#work;
    this.#work = NONE;
    this.#raft.compact(index, data);
    this.#out.push({
      kind: 'log',
      level: 'info',
      event: 'snapshot.taken',
      fields: { index, bytes: data.length },
    });
  }

  /**
   * Sends a batch to the disk. If it holds a snapshot from the leader, that is decoded first, and replaces any snapshot
   * in progress.
   */
  persist(persist: Persist): void {
    const { snapshot } = persist.batch;
    if (snapshot === null || snapshot.index <= this.#applied.state().appliedIndex) {
      this.#out.push(persist);
      return;
    }
    this.#work = { kind: 'reading', persist, steps: loadState(snapshot) };
    this.#read(this.#work);
  }

  /** Makes the leader's snapshot the state, once the batch that holds it is on disk. */
  restore(): void {
    const loaded = this.#work.kind === 'read' ? this.#work.loaded : null;
    this.#applied.restore(must(loaded, 'a snapshot is read before it goes to the disk'));
    this.#work = NONE;
    this.#bytesSinceSnapshot = 0;
    this.#hasOldEntries = false;
  }

  #write({ index, steps }: Extract<Work, { kind: 'writing' }>): void {
    const written = advance(steps, this.#sliceBytes);
    if (written === null) this.#askForSlice();
    else {
      this.#work = { kind: 'staging', index, data: written.value };
      this.#out.push({ kind: 'stageSnapshot', index, data: written.value });
    }
  }

  #read({ persist, steps }: Extract<Work, { kind: 'reading' }>): void {
    const read = advance(steps, this.#sliceBytes);
    if (read === null) this.#askForSlice();
    else {
      this.#work = { kind: 'read', loaded: read.value };
      this.#out.push(persist);
    }
  }

  #askForSlice(): void {
    if (!this.#isSliceAsked) this.#out.push({ kind: 'snapshotSlice' });
    this.#isSliceAsked = true;
  }

  /** A small tier would keep its first commands for years, so a node also takes a snapshot once its tier has been raised. */
  #isDue(): boolean {
    if (this.#hasOldEntries && !isBelowBaseLevel(this.#applied.state())) return true;
    const { entriesBeforeSnapshot, bytesBeforeSnapshot = LIMITS.bytesBeforeSnapshot } = this.#options;
    const entries = this.#applied.state().appliedIndex - this.#raft.status().snapshotIndex;
    return entries >= entriesBeforeSnapshot || this.#bytesSinceSnapshot >= bytesBeforeSnapshot;
  }

  /**
   * Whether the state is small enough for a snapshot. An older release without a size budget may have left a state
   * larger than peers accept. The node then takes no snapshot but keeps serving, so that data can be removed.
   */
  #fits(): boolean {
    const bytes = this.#applied.budget().snapshotBytes();
    const limitBytes = this.#options.raft.limits?.snapshotBytes ?? LIMITS.snapshotBytes;
    if (bytes > limitBytes && !this.#isTooLarge) {
      const fields = { bytes, limitBytes, meaning: TOO_LARGE };
      this.#out.push({ kind: 'log', level: 'warn', event: 'snapshot.tooLarge', fields });
    }
    this.#isTooLarge = bytes > limitBytes;
    return !this.#isTooLarge;
  }
}
