/**
 * The leader's role for one term: proposals, commits, reads, the lease and leadership transfer. It ends when the node
 * sees a higher term, or loses contact with a majority for an election timeout (check-quorum, thesis §6.2).
 */
import { assert, must } from '../primitives/assert.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import { isSingleChange } from './configurations.ts';
import type { NodeState } from './node-state.ts';
import type { FollowerProgress } from './progress.ts';
import { ReadQueue } from './read-queue.ts';
import { Replication } from './replication.ts';
import type { RaftMessage, RaftSnapshot } from './types.ts';

const NO_DATA = new Uint8Array(0);

/** The outcome of a tick for `RaftCore`: keep leading, step down, or campaign for the next term. */
type LeaderTick = 'leads' | 'stepsDown' | 'leadsAnew';

export class Leadership {
  readonly #state: NodeState;
  readonly #replication: Replication;
  readonly #reads: ReadQueue;
  /** The index of the empty entry that begins this term (paper §8). Committing it commits all earlier entries. */
  readonly #firstIndex: number;
  #uncommittedBytes = 0;
  #nextHeartbeatMs: number;
  #isBroadcastDue = false;
  #isSendDue = true;
  #leaseUntilMs = 0;
  #transfer: { readonly to: NodeName; readonly deadlineMs: number } | null = null;
  /**
   * Once `timeoutNow` is sent, another node may be elected at any moment, however late the message arrives (thesis
   * §3.10).
   */
  #timeoutNowSent = false;

  constructor(state: NodeState) {
    this.#state = state;
    this.#replication = new Replication(state);
    this.#reads = new ReadQueue(state.limits.readsWaiting);
    this.#firstIndex = state.log.lastIndex + 1;
    this.#nextHeartbeatMs = state.nowMs + state.options.heartbeatIntervalMs;
    state.log.append({ index: this.#firstIndex, term: state.term, kind: 'empty', data: NO_DATA });
  }

  get hasCommittedInTerm(): boolean {
    return this.#state.commitIndex >= this.#firstIndex;
  }

  get matchIndex(): ReadonlyMap<NodeName, number> {
    return this.#replication.matchIndex;
  }

  sends(snapshot: RaftSnapshot): boolean {
    return [...this.#replication.followers.values()].some(({ transfer }) => transfer?.snapshot === snapshot);
  }

  /** The voters and learners that answer this leader, and whose logs are known to match its own. */
  get following(): readonly NodeName[] {
    return [...this.#replication.followers].flatMap(([peer, progress]) =>
      this.#isFollowing(progress) ? peer : [],
    );
  }

  forget(peer: NodeName): void {
    this.#replication.forget(peer);
  }

  get regressed(): ReadonlySet<NodeName> {
    return this.#replication.regressed;
  }

  get isSendDue(): boolean {
    return this.#isSendDue || this.#isBroadcastDue;
  }

  get leaseUntilMs(): number {
    return this.#timeoutNowSent ? 0 : this.#leaseUntilMs;
  }

  tick(): LeaderTick {
    const { nowMs } = this.#state;
    if (!this.#replication.isHeardByMajority()) return 'stepsDown';
    if (this.#transfer !== null && nowMs >= this.#transfer.deadlineMs) {
      // The transfer failed, but this term can never have a lease again. So campaign for a new term.
      if (this.#timeoutNowSent) return 'leadsAnew';
      this.#transfer = null;
    }
    this.#beatIfDueWithin(0);
    if (this.#replication.hasOverdueChunk()) this.#isSendDue = true;
    return 'leads';
  }

  discount(lateMs: number): void {
    for (const progress of this.#replication.followers.values()) progress.heardMs += lateMs;
  }

  /** Queues the heartbeats between two ticks. Returns false if they are not due. */
  collectHeartbeats(): boolean {
    this.#beatIfDueWithin(0);
    if (!this.#isBroadcastDue) return false;
    this.collect();
    return true;
  }

  /**
   * Appends the commands, and returns the index of each. Null during a leadership transfer, or while too many bytes are
   * uncommitted.
   */
  propose(commands: readonly Uint8Array[]): readonly number[] | null {
    const { log, term, limits, configurations } = this.#state;
    if (this.#transfer !== null || this.#uncommittedBytes >= limits.uncommittedBytes) return null;
    const indexes: number[] = [];
    const before = configurations.latest;
    for (const data of commands) {
      const index = log.lastIndex + 1;
      this.#state.append({ index, term, kind: 'command', data });
      indexes.push(index);
      this.#uncommittedBytes += data.byteLength;
    }
    if (configurations.latest !== before) this.#replication.reconfigure();
    this.#isSendDue = true;
    // If a heartbeat is due soon, these appends replace it.
    this.#beatIfDueWithin(this.#state.options.heartbeatIntervalMs / 2);
    return indexes;
  }

  /**
   * Appends a command that changes the configuration, and returns its index. Returns null while the previous change is
   * not committed (thesis §4.1). It also returns null until an entry of this term is committed: an uncommitted change of
   * an earlier leader could otherwise come back, and its majority need not overlap with this one (Ongaro's correction
   * on raft-dev, July 2015).
   */
  reconfigure(data: Uint8Array): number | null {
    const { configurations, commitIndex, options, log, term } = this.#state;
    if (!this.hasCommittedInTerm || configurations.latest.index > commitIndex) return null;
    const entry = { index: log.lastIndex + 1, term, kind: 'command', data } as const;
    const next = must(configurations.in(entry), 'the command holds a configuration');
    assert(isSingleChange(configurations.latest, next), 'a change adds or removes at most one voter');
    assert(next.voters.includes(options.self), 'a leader transfers its leadership before it is removed');
    return this.propose([data])?.[0] ?? null;
  }

  /**
   * Queues a linearizable read at the current commit index (thesis §6.4). It is released once a majority has answered a
   * later round of messages.
   */
  requestRead(readId: number): boolean {
    if (!this.hasCommittedInTerm) return false;
    if (!this.#reads.add(readId, this.#state.commitIndex, this.#replication.currentRound)) return false;
    this.#isBroadcastDue = true;
    return true;
  }

  transferTo(to: NodeName | null): boolean {
    if (this.#transfer !== null) return to === null || to === this.#transfer.to;
    const target = to === null ? this.#fittest() : this.#isFit(to) ? to : null;
    if (target === null) return false;
    const { nowMs, options } = this.#state;
    this.#transfer = { to: target, deadlineMs: nowMs + options.electionTimeoutMs };
    this.#handOverWhenCaughtUp();
    return true;
  }

  onReply(from: NodeName, message: Extract<RaftMessage, { type: 'appendReply' | 'snapshotReply' }>): void {
    if (message.type === 'appendReply') this.#replication.onAppendReply(from, message);
    else this.#replication.onSnapshotReply(from, message);
    this.#isSendDue = true;
    this.advanceCommit();
    this.#renewLease();
    this.#handOverWhenCaughtUp();
  }

  /**
   * Commits the highest entry of this term that a majority holds, and with it all earlier ones. Entries of earlier
   * terms are never committed by counting replicas (paper §5.4.2). The commit index never passes this node's own disk
   * (invariant 3).
   */
  advanceCommit(): void {
    const state = this.#state;
    const index = Math.min(this.#replication.matchedByMajority(), state.durability.persistedIndex);
    if (index <= state.commitIndex || state.log.termAt(index) !== state.term) return;
    const firstNew = Math.max(state.commitIndex + 1, this.#firstIndex);
    for (let position = firstNew; position <= index; position += 1)
      this.#uncommittedBytes -= state.log.entryAt(position).data.byteLength;
    const awaitedCommit = state.configurations.latest.index > state.commitIndex;
    state.learnCommit(index);
    if (awaitedCommit) this.#replication.reconfigure();
    this.#isSendDue = true;
  }

  /**
   * The maximum number of entries in one message or one write of the leader: half of the uncommitted entries. While one
   * half is being written, the processors work on the other. A lower bound spreads the cost of a write over enough
   * entries.
   */
  get entriesPerWrite(): number {
    const { log, commitIndex, limits, isAlone } = this.#state;
    if (isAlone) return Number.POSITIVE_INFINITY;
    return Math.max(limits.entriesWorthAWrite, Math.ceil((log.lastIndex - commitIndex) / 2));
  }

  /** Queues what the followers should be sent now. */
  collect(): void {
    if (!this.isSendDue) return;
    const entriesPerAppend = Math.min(this.entriesPerWrite, this.#state.limits.entriesPerAppend);
    this.#replication.collect(this.#isBroadcastDue, entriesPerAppend);
    this.#isSendDue = false;
    this.#isBroadcastDue = false;
    this.#renewLease();
  }

  takeConfirmedReads(): readonly { readonly readId: number; readonly index: number }[] {
    return this.#reads.isEmpty ? [] : this.#reads.confirmedBy(this.#replication.answeredByMajority());
  }

  /** Ends the leadership, and returns the ids of the reads that it can no longer confirm. */
  end(): number[] {
    return this.#reads.takeAll().map(({ readId }) => readId);
  }

  /**
   * Extends the lease (thesis §6.4.1). Each voter that answered the round of messages r refuses other candidates for
   * one election timeout, from some time after r began. Any two majorities share a voter, so no other leader is elected
   * before that time is over.
   */
  #renewLease(): void {
    const { electionTimeoutMs, clockDriftRatio } = this.#state.options;
    const begunMs = this.#replication.begunMs(this.#replication.answeredByMajority());
    if (begunMs === null) return;
    this.#leaseUntilMs = Math.max(this.#leaseUntilMs, begunMs + electionTimeoutMs * (1 - clockDriftRatio));
  }

  #beatIfDueWithin(withinMs: number): void {
    const { nowMs, options } = this.#state;
    if (nowMs + withinMs < this.#nextHeartbeatMs) return;
    this.#nextHeartbeatMs = nowMs + options.heartbeatIntervalMs;
    this.#isBroadcastDue = true;
  }

  #handOverWhenCaughtUp(): void {
    const { log, outbox, term } = this.#state;
    if (this.#transfer === null || this.#timeoutNowSent) return;
    if (this.#replication.progressOf(this.#transfer.to)?.matchIndex !== log.lastIndex) return;
    this.#timeoutNowSent = true;
    outbox.sendNow(this.#transfer.to, { type: 'timeoutNow', term });
  }

  #isFit(peer: NodeName): boolean {
    const progress = this.#replication.progressOf(peer);
    return progress !== undefined && this.#isFollowing(progress) && this.#state.voters.includes(peer);
  }

  #isFollowing(progress: FollowerProgress): boolean {
    return progress.phase === 'replicate' && this.#replication.isHeard(progress);
  }

  #fittest(): NodeName | null {
    let fittest: NodeName | null = null;
    let furthest = -1;
    for (const peer of this.#state.voters) {
      const progress = this.#replication.progressOf(peer);
      if (progress === undefined || !this.#isFollowing(progress) || progress.matchIndex <= furthest) continue;
      fittest = peer;
      furthest = progress.matchIndex;
    }
    return fittest;
  }
}
