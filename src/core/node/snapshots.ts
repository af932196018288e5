/**
 * When a node takes a snapshot, and how it gets through a large one without standing still. The work goes slice by slice, and
 * all other inputs have their turn between two slices. A snapshot that takes one slice is done within the input that began it.
 *
 *  - An own snapshot is written while commands go on being applied, and staged on the disk beside the batches. Only then does
 *    consensus learn of it, so that its batch is as quick as any other.
 *  - A leader's snapshot is read before its batch goes to the disk, and becomes the state once it is there.
 */
import { must } from '../primitives/assert.ts';
import { LIMITS } from '../primitives/limits.ts';
import { advance, type Steps } from '../primitives/steps.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import { writeSnapshot } from '../state/snapshot.ts';
import { type AppliedState, type LoadedState, loadState } from './applied-state.ts';
import type { Outgoing } from './pending-requests.ts';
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
  readonly #out: Outgoing;
  #work: Work = NONE;
  #isSliceAsked = false;
  #isTooLarge = false;
  /** Of what was applied: it lies in the log, in memory and on disk, until a snapshot takes its place. */
  #bytesSinceSnapshot = 0;

  constructor(options: NodeOptions, raft: RaftCore, applied: AppliedState, out: Outgoing) {
    this.#options = options;
    this.#sliceBytes = options.snapshotSliceBytes ?? LIMITS.snapshotSliceBytes;
    this.#raft = raft;
    this.#applied = applied;
    this.#out = out;
  }

  entryApplied(bytes: number): void {
    this.#bytesSinceSnapshot += bytes;
  }

  /** Begins an own snapshot where the log is long. No batch may be out. */
  beginIfDue(): void {
    if (this.#work.kind !== 'none' || !this.#isLogLong() || !this.#fits()) return;
    const state = this.#applied.state();
    // A node that replays a long log would take one large snapshot after the other.
    if (this.#raft.status().commitIndex - state.appliedIndex > LIMITS.entriesPerAppend) return;
    const steps = writeSnapshot(state, this.#applied.budget().snapshotBytes(), this.#sliceBytes);
    const written = advance(steps, this.#sliceBytes);
    this.#bytesSinceSnapshot = 0;
    if (written !== null) {
      this.#raft.compact(state.appliedIndex, written.value);
      return;
    }
    const snapshot = this.#raft.releaseSnapshot();
    if (snapshot !== null) this.#out.push({ kind: 'freeSnapshot', snapshot });
    this.#work = { kind: 'writing', index: state.appliedIndex, steps };
    this.#askForSlice();
  }

  /** The turn that was asked for has come. */
  slice(): void {
    this.#isSliceAsked = false;
    if (this.#work.kind === 'writing') this.#write(this.#work);
    else if (this.#work.kind === 'reading') this.#read(this.#work);
  }

  staged(index: number): void {
    if (this.#work.kind === 'staging' && this.#work.index === index)
      this.#work = { ...this.#work, kind: 'staged' };
  }

  /** Hands a staged snapshot to consensus. No batch may be out. */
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

  /** Sends a batch to the disk. A leader's snapshot in it is read first, and ends the work on an own one. */
  persist(persist: Persist): void {
    const { snapshot } = persist.batch;
    if (snapshot === null || snapshot.index <= this.#applied.state().appliedIndex) {
      this.#out.push(persist);
      return;
    }
    this.#work = { kind: 'reading', persist, steps: loadState(snapshot) };
    this.#read(this.#work);
  }

  /** The batch with the leader's snapshot is on disk. */
  restore(): void {
    const loaded = this.#work.kind === 'read' ? this.#work.loaded : null;
    this.#applied.restore(must(loaded, 'a snapshot is read before it goes to the disk'));
    this.#work = NONE;
    this.#bytesSinceSnapshot = 0;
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

  #isLogLong(): boolean {
    const { entriesBeforeSnapshot, bytesBeforeSnapshot = LIMITS.bytesBeforeSnapshot } = this.#options;
    const entries = this.#applied.state().appliedIndex - this.#raft.status().snapshotIndex;
    return entries >= entriesBeforeSnapshot || this.#bytesSinceSnapshot >= bytesBeforeSnapshot;
  }

  /** A release without a budget may have left more than peers accept. The node serves on, so that data can be removed. */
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
