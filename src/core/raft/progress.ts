/**
 * The leader's view of one follower (`nextIndex` and `matchIndex`, paper §5.3). Invariant: matchIndex < nextIndex.
 *
 * - probe: the point up to which the logs match is unknown, so one append is sent at a time until one is accepted.
 * - replicate: the logs match up to matchIndex, and appends are pipelined.
 * - snapshot: the entries that the follower needs are compacted, so a snapshot is sent, one chunk at a time.
 */
import { assert } from '../primitives/assert.ts';
import { InFlight, type InFlightLimits } from './in-flight.ts';
import type { RaftSnapshot } from './types.ts';

export type SnapshotTransfer = {
  readonly snapshot: RaftSnapshot;
  /** The number of bytes of the snapshot that the follower is known to hold. */
  offset: number;
  /**
   * The round and send time of the chunk in flight; round 0 if there is none. Only the reply to that chunk moves the
   * offset.
   */
  chunkRound: number;
  chunkSentMs: number;
};

export class FollowerProgress {
  readonly inFlight: InFlight;
  matchIndex = 0;
  /**
   * The number of the leader's round of messages when it learned `matchIndex`. In any later round the follower must
   * still hold those entries.
   */
  matchedInRound = 0;
  nextIndex: number;
  /** Highest round that the follower has answered. */
  answeredRound = 0;
  heardMs: number;
  /** The highest commit index that was sent to the follower. */
  sentCommitIndex = 0;
  /** An append that probes where the logs match has been sent, and is not answered yet. */
  probeSent = false;
  #phase: 'probe' | 'replicate' | 'snapshot' = 'probe';
  #transfer: SnapshotTransfer | null = null;

  constructor(nextIndex: number, nowMs: number, limits: InFlightLimits) {
    this.nextIndex = nextIndex;
    this.heardMs = nowMs;
    this.inFlight = new InFlight(limits);
  }

  get phase(): 'probe' | 'replicate' | 'snapshot' {
    return this.#phase;
  }

  get transfer(): SnapshotTransfer | null {
    return this.#transfer;
  }

  probeFrom(nextIndex: number): void {
    assert(this.matchIndex < nextIndex, `next ${nextIndex} is not past match ${this.matchIndex}`);
    this.#enter('probe');
    this.nextIndex = nextIndex;
  }

  replicate(): void {
    this.#enter('replicate');
    this.nextIndex = this.matchIndex + 1;
  }

  sendSnapshot(snapshot: RaftSnapshot): void {
    this.#enter('snapshot');
    this.#transfer = { snapshot, offset: 0, chunkRound: 0, chunkSentMs: 0 };
  }

  /**
   * Records that the follower's log matches up to `index`. Returns true if `matchIndex` has advanced. `round` is the
   * leader's current round of messages.
   */
  matched(index: number, round: number): boolean {
    if (index <= this.matchIndex) return false;
    this.matchIndex = index;
    this.matchedInRound = round;
    this.nextIndex = Math.max(this.nextIndex, index + 1);
    this.inFlight.freeThrough(index);
    return true;
  }

  #enter(phase: 'probe' | 'replicate' | 'snapshot'): void {
    this.#phase = phase;
    this.probeSent = false;
    this.sentCommitIndex = 0;
    this.inFlight.clear();
    this.#transfer = null;
  }
}
