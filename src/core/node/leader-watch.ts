/**
 * What this node knows of leadership beyond consensus itself: when its leader was last heard, what has changed, and how old
 * the own state may be.
 */

import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftMessage, RaftStatus } from '../raft/types.ts';
import type { MetadataState } from '../state/state.ts';

export type LeadershipChange = {
  /** Another node leads, or none is known any more. */
  readonly leaderChanged: boolean;
  /** This node led until now, in the term that it then knew: its clients will not learn the outcome from it. */
  readonly lostHere: boolean;
};

/**
 * Whether the node leads and may decide. It may once it has applied an entry of its own term, and so everything before. That
 * earlier entries are committed is not enough, because the node decides by its applied state.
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

  /** A message from a peer, after consensus has taken it. */
  heard(from: NodeName, message: RaftMessage, status: RaftStatus, nowMs: number): void {
    if (message.type !== 'append' && message.type !== 'snapshotChunk') return;
    if (status.term === message.term && status.leader === from) this.#heardMs = nowMs;
  }

  /** Null before a leader was ever heard. */
  heardAgoMs(nowMs: number): number | null {
    if (this.#leading) return 0;
    return this.#heardMs === null ? null : nowMs - this.#heardMs;
  }

  update(status: RaftStatus, nowMs: number): LeadershipChange {
    // A node that steps down has had a leader until now.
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

/** Questions of a follower that may be under way: the newest one counts, and late answers to older ones still tell something. */
const QUESTIONS_UNDER_WAY = 4;
/** So often is a leader asked within one election timeout: two answers may be late before the state counts as old. */
const QUESTIONS_PER_TIMEOUT = 4;

/**
 * How old a follower's state may be. What the leader sends by itself does not tell: it may have been on its way, or unread in
 * this process, for seconds. So the follower asks, and the answer names what was committed at some time after the question
 * left. Once that is applied, the state is as new as the question.
 */
export class Currency {
  readonly #electionTimeoutMs: number;
  #asked: { readonly id: number; readonly atMs: number }[] = [];
  #nextMs = Number.NEGATIVE_INFINITY;
  #told: { readonly index: number; readonly atMs: number } | null = null;
  /** When the state was current that had been applied before the newest answer; until that one is applied, it counts. */
  #caughtUpMs: number | null = null;

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
  }

  isDue(nowMs: number): boolean {
    return nowMs >= this.#nextMs;
  }

  /** Another node leads: it is asked at once. */
  leaderChanged(): void {
    this.#nextMs = Number.NEGATIVE_INFINITY;
  }

  ask(id: number, nowMs: number): void {
    this.#asked = [...this.#asked.slice(1 - QUESTIONS_UNDER_WAY), { id, atMs: nowMs }];
    this.#nextMs = nowMs + this.#electionTimeoutMs / QUESTIONS_PER_TIMEOUT;
  }

  /** False where this was no question of this follower. `index` is null for a refusal. */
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
