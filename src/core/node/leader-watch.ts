/**
 * What this node knows of leadership beyond Raft's own status: when it last heard from the leader, what has changed,
 * and how stale its own state may be.
 */

import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftMessage, RaftStatus } from '../raft/types.ts';
import type { MetadataState } from '../state/state.ts';

export type LeadershipChange = {
  /** Another node leads, or none is known any more. */
  readonly leaderChanged: boolean;
  /** This node was the leader until now. It can no longer tell its clients the outcome of their pending requests. */
  readonly lostHere: boolean;
};

/**
 * Whether the node is the leader and may decide. That requires an applied entry of its own term, which implies that all
 * earlier entries are applied too (Raft paper, section 8). Committed is not enough, because the node decides from its
 * applied state.
 */
export const mayDecide = (
  { role, term }: Pick<RaftStatus, 'role' | 'term'>,
  { appliedTerm }: Pick<MetadataState, 'appliedTerm'>,
): boolean => role === 'leader' && appliedTerm === term;

export class LeaderWatch {
  #heardMs: number | null = null;
  #leader: NodeName | null = null;
  #term = 0;
  #leading = false;

  get leading(): boolean {
    return this.#leading;
  }

  /** Call this after Raft has processed the peer's message. */
  heard(from: NodeName, message: RaftMessage, status: RaftStatus, nowMs: number): void {
    if (message.type !== 'append' && message.type !== 'snapshotChunk') return;
    if (status.term === message.term && status.leader === from) this.#heardMs = nowMs;
  }

  /** The time since this node last heard from a leader. Null if it never has. */
  heardAgoMs(nowMs: number): number | null {
    if (this.#leading) return 0;
    return this.#heardMs === null ? null : nowMs - this.#heardMs;
  }

  update(status: RaftStatus, nowMs: number): LeadershipChange {
    // If this node was the leader, it has "heard from the leader" until now, even if it is stepping down.
    if (this.#leading) this.#heardMs = nowMs;
    const leads = status.role === 'leader';
    const change = {
      leaderChanged: status.leader !== this.#leader,
      lostHere: this.#leading && (!leads || status.term !== this.#term),
    };
    this.#leader = status.leader;
    this.#term = status.term;
    this.#leading = leads;
    return change;
  }
}

/**
 * How many of a follower's queries for the leader's commit index may be in flight. A late answer to an older query
 * still gives a bound on staleness.
 */
const QUESTIONS_UNDER_WAY = 4;
/** Queries to the leader in each election timeout. Two answers may be late before the state counts as stale. */
const QUESTIONS_PER_TIMEOUT = 4;

/**
 * Bounds how stale a follower's state may be. The leader's own heartbeats cannot do that, because they may have been
 * delayed for seconds in the network or in this process. So the follower asks the leader for its commit index. The
 * answer was true at some time after the query was sent, so once that index is applied, the state is at least as new as
 * the query.
 */
export class Currency {
  readonly #electionTimeoutMs: number;
  #asked: { readonly id: number; readonly atMs: number }[] = [];
  #nextMs = Number.NEGATIVE_INFINITY;
  #told: { readonly index: number; readonly atMs: number } | null = null;
  /**
   * The time as of which this node's state was known to be up to date, before the leader's newest answer arrived. It is
   * used until the commit index in that answer is applied.
   */
  #caughtUpMs: number | null = null;

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#nextMs;
  }

  /** The new leader is queried at once. */
  leaderChanged(): void {
    this.#nextMs = Number.NEGATIVE_INFINITY;
  }

  ask(id: number, nowMs: number): void {
    this.#asked = [...this.#asked.slice(1 - QUESTIONS_UNDER_WAY), { id, atMs: nowMs }];
    this.#nextMs = nowMs + this.#electionTimeoutMs / QUESTIONS_PER_TIMEOUT;
  }

  /**
   * Records the leader's commit index, which is null if the leader refused the query. Returns false if `id` belongs to
   * no query of this follower.
   */
  answered(id: number, index: number | null, appliedIndex: number): boolean {
    const question = this.#asked.find((asked) => asked.id === id);
    if (question === undefined) return false;
    this.#asked = this.#asked.filter(({ atMs }) => atMs > question.atMs);
    if (index === null) return true;
    this.#caughtUpMs = this.#currentAtMs(appliedIndex);
    this.#told = { index, atMs: question.atMs };
    return true;
  }

  isCurrent(appliedIndex: number, nowMs: number): boolean {
    const atMs = this.#currentAtMs(appliedIndex);
    return atMs !== null && nowMs - atMs < this.#electionTimeoutMs;
  }

  #currentAtMs(appliedIndex: number): number | null {
    return this.#told !== null && appliedIndex >= this.#told.index ? this.#told.atMs : this.#caughtUpMs;
  }
}

/**
 * Bounds how stale a leader's state may be. Raft's lease proves only that no other node leads. A leader that is paused
 * between the commit of an entry and its application can renew that lease on a state that is as old as the pause.
 */
export class LeaseLimit {
  readonly #electionTimeoutMs: number;
  /** The last time at which this node had applied every entry that it knew to be committed. */
  #appliedAllMs = Number.NEGATIVE_INFINITY;

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  /**
   * Records whether all committed entries are applied, and returns the end of the lease. Call this method whenever
   * entries have been applied. While committed entries are unapplied, the lease ends at most one election timeout after
   * the last moment at which all entries were applied.
   */
  update(
    { commitIndex, leaseUntilMs }: Pick<RaftStatus, 'commitIndex' | 'leaseUntilMs'>,
    appliedIndex: number,
    nowMs: number,
  ): number {
    if (appliedIndex >= commitIndex) {
      this.#appliedAllMs = nowMs;
      return leaseUntilMs;
    }
    const limitMs = this.#appliedAllMs + this.#electionTimeoutMs;
    if (leaseUntilMs > limitMs) return limitMs;
    return leaseUntilMs;
  }
}
