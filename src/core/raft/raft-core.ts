/**
 * Raft on one node. Messages, proposals and the time go in. Batches come out, which say what must be on disk before
 * which messages may be sent. This file has the changes of role and the handling of batches. The roles themselves are
 * in `election.ts`, `follower.ts` and `leadership.ts`.
 *
 * In this folder, "paper" is the extended version of "In Search of an Understandable Consensus Algorithm" by Ongaro and
 * Ousterhout. "Thesis" is Ongaro's "Consensus: Bridging Theory and Practice".
 */
import { assert, must, unreachable } from '../primitives/assert.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { SeededRandom } from '../primitives/seeded-random.ts';
import { Election } from './election.ts';
import { Follower, isWellFormed } from './follower.ts';
import { Leadership } from './leadership.ts';
import { NodeState } from './node-state.ts';
import { RELEASED_BYTES } from './replication.ts';
import type {
  Acknowledged,
  Ahead,
  RaftConfiguration,
  RaftEntry,
  RaftEnvelope,
  RaftMessage,
  RaftOptions,
  RaftSnapshot,
  RaftStatus,
  Ready,
  RestoredLog,
} from './types.ts';

/**
 * The interface of Raft on one node. The caller restores its state machine from `restored.snapshot` itself. The
 * committed entries after the snapshot come out of the first batches. Times are monotonic milliseconds of one clock. A
 * time earlier than the previous one is treated as equal to it.
 */
export type RaftCore = {
  /** Advances the time, which drives elections, heartbeats, check-quorum and the retry of snapshot chunks. */
  tick(nowMs: number): void;
  /**
   * This node was late for so long, and may not have read its peers' messages. The election timer and check-quorum leave
   * that time out. The lease does not, because other nodes' clocks have kept running.
   */
  discount(lateMs: number): void;
  /**
   * The messages that keep an overloaded node's peers from giving it up, if they are due: a leader's heartbeats, or a
   * follower's last reply once more. It may be called at any time, and its messages are sent at once.
   */
  takeKeepAlive(nowMs: number): readonly RaftEnvelope[];
  /**
   * Enters this term if it is higher, as if a peer had sent it. A leader steps down, and the next leader has a higher
   * term.
   */
  raiseTerm(term: number, nowMs: number): void;
  /** Handles a peer's message. The sender need not be in this node's configuration, which may be outdated. */
  step(from: NodeName, message: RaftMessage, nowMs: number): void;
  /**
   * Appends commands on the leader, and returns the index of each. Returns null and appends nothing on a follower,
   * during a leadership transfer, or while the limit `uncommittedBytes` is reached.
   */
  propose(
    commands: readonly Uint8Array[],
    nowMs: number,
  ): { readonly term: number; readonly indexes: readonly number[] } | null;
  /**
   * Appends a command that changes the configuration, and returns its index. Returns null where `propose` would, and
   * while the previous change is not committed. Only the first configuration may go through `propose`.
   */
  reconfigure(command: Uint8Array, nowMs: number): number | null;
  /** Must follow each `Acknowledged.snapshotToRestore`, with the configuration in that snapshot, if it has one. */
  restoreConfiguration(configuration: RaftConfiguration | null): void;
  /** On a leader, the voters and learners that answer it and whose logs match its own. */
  following(): readonly NodeName[];
  /**
   * Requests a linearizable read (thesis §6.4), whose answer appears in `Acknowledged`. Returns false on a follower,
   * before the leader has committed an entry in its term, or at the limit `readsWaiting`. A `readId` may be reused only
   * after its answer.
   */
  requestRead(readId: number, nowMs: number): boolean;
  /**
   * Transfers leadership to a voter that is keeping up (thesis §3.10), or to the most up-to-date one if `to` is null.
   * Returns false on a follower, or if no voter qualifies. The transfer is aborted after one election timeout.
   */
  transferLeadership(to: NodeName | null, nowMs: number): boolean;
  /**
   * Resets the progress of a voter that lost its log and was readmitted. The leader probes its log again, and counts it
   * only for entries that it acknowledges from now on.
   */
  forget(peer: NodeName): void;
  /**
   * Followers that lack entries which they had acknowledged to this leader, because they restarted from an older copy
   * of their disk. Replication to them is stuck until {@link RaftCore.forget} is called.
   */
  regressed(): ReadonlySet<NodeName>;
  /**
   * Takes a snapshot of the state up to the applied `index`, so that older entries can be dropped (paper §7). The next
   * batch writes it.
   */
  compact(index: number, data: Uint8Array): void;
  /**
   * Releases the snapshot's bytes while a newer one is being made, so that a node does not hold two. A follower that
   * needs a snapshot waits for the next {@link RaftCore.compact}. Returns the released snapshot, unless a running
   * transfer still reads it.
   */
  releaseSnapshot(): RaftSnapshot | null;
  hasReady(): boolean;
  /**
   * Takes the next batch of work. With `sendsLater`, a leader's messages are left for {@link RaftCore.takeAhead}, which
   * must be called soon.
   */
  takeReady(sendsLater?: boolean): Ready;
  acknowledge(): Acknowledged;
  /**
   * Whether this message may be stepped while a batch is being written. Only a follower's reply to this node, as the
   * leader, may. It changes neither the log, the term nor the vote, so the batch stays valid. Together with `propose`
   * and `requestRead`, which only add, that covers all inputs of a leader under load. Everything else waits for
   * `acknowledge`.
   */
  mayStepAhead(message: RaftMessage): boolean;
  hasAhead(): boolean;
  /** Whether enough of a leader's entries wait for its own disk to fill the next batch. */
  isWriteDue(): boolean;
  /**
   * Takes the results of the proposals, reads and replies that a leader handled while a batch is being written: appends
   * for followers, and commits that are on this node's disk.
   */
  takeAhead(): Ahead;
  /** This node's current status. Its `matchIndex` is a live view, not a copy. */
  status(): RaftStatus;
};

export type CreateRaftCore = (
  options: RaftOptions,
  restored: RestoredLog,
  random: SeededRandom,
  nowMs: number,
  /**
   * The number after which the leader's rounds of messages are counted. It is random for each process of a node, so
   * that replies to an earlier process are not mistaken for replies to this one.
   */
  roundsBefore?: number,
) => RaftCore;

export const createRaftCore: CreateRaftCore = (options, restored, random, nowMs, roundsBefore) =>
  new Consensus(new NodeState(options, restored, random, nowMs, roundsBefore));

type LeaderMessage = Extract<RaftMessage, { type: 'append' | 'snapshotChunk' }>;

const NOBODY: ReadonlyMap<NodeName, number> = new Map();
const NONE: ReadonlySet<NodeName> = new Set();

class Consensus implements RaftCore {
  readonly #state: NodeState;
  readonly #election: Election;
  readonly #follower: Follower;
  #leadership: Leadership | null = null;
  #isBatchOut = false;
  /** Last index that was handed out for application. */
  #appliedIndex: number;
  #refusedReads: number[] = [];

  constructor(state: NodeState) {
    this.#state = state;
    this.#election = new Election(state);
    this.#follower = new Follower(state);
    this.#appliedIndex = state.snapshot?.index ?? 0;
  }

  tick(nowMs: number): void {
    this.#takeInput(nowMs);
    if (this.#leadership === null) {
      if (this.#election.tick()) this.#election.campaign(false);
      return;
    }
    const outcome = this.#leadership.tick();
    switch (outcome) {
      case 'leads':
        return;
      case 'stepsDown':
        this.#follow(this.#state.term, null);
        return;
      case 'leadsAnew':
        this.#endLeadership();
        this.#election.campaign(true);
        return;
      default:
        unreachable(outcome);
    }
  }

  discount(lateMs: number): void {
    this.#state.electionDeadlineMs += lateMs;
    this.#leadership?.discount(lateMs);
  }

  takeKeepAlive(nowMs: number): readonly RaftEnvelope[] {
    this.#advanceTime(nowMs);
    if (this.#leadership === null) return this.#follower.repeatReply();
    return this.#leadership.collectHeartbeats() ? this.#state.outbox.takeNow() : [];
  }

  step(from: NodeName, message: RaftMessage, nowMs: number): void {
    if (this.mayStepAhead(message)) this.#advanceTime(nowMs);
    else this.#takeInput(nowMs);
    if (from === this.#state.options.self) return;
    switch (message.type) {
      case 'preVote':
        this.#election.answerPreVote(from, message);
        return;
      case 'preVoteReply':
        this.#onPreVoteReply(from, message);
        return;
      case 'vote':
        if (this.#election.ignores(message)) return;
        this.#learnTerm(message.term);
        this.#election.answerVote(from, message);
        return;
      case 'voteReply':
        this.#learnTerm(message.term);
        if (this.#election.countVote(from, message)) this.#lead();
        return;
      case 'append':
        if (isWellFormed(message) && this.#followSender(from, message))
          this.#follower.onAppend(from, message);
        return;
      case 'snapshotChunk':
        if (this.#followSender(from, message)) this.#follower.onSnapshotChunk(from, message);
        return;
      case 'appendReply':
      case 'snapshotReply':
        this.#learnTerm(message.term);
        if (message.term === this.#state.term) this.#leadership?.onReply(from, message);
        return;
      case 'timeoutNow':
        if (!this.#state.mayCampaign) return;
        if (message.term === this.#state.term && this.#state.leader === from) this.#election.campaign(true);
        return;
      default:
        unreachable(message);
    }
  }

  propose(
    commands: readonly Uint8Array[],
    nowMs: number,
  ): { readonly term: number; readonly indexes: readonly number[] } | null {
    this.#advanceTime(nowMs);
    const indexes = this.#leadership?.propose(commands) ?? null;
    return indexes === null ? null : { term: this.#state.term, indexes };
  }

  reconfigure(command: Uint8Array, nowMs: number): number | null {
    this.#advanceTime(nowMs);
    return this.#leadership?.reconfigure(command) ?? null;
  }

  restoreConfiguration(configuration: RaftConfiguration | null): void {
    this.#state.configurations.restored(configuration);
  }

  following(): readonly NodeName[] {
    return this.#leadership?.following ?? [];
  }

  requestRead(readId: number, nowMs: number): boolean {
    this.#advanceTime(nowMs);
    return this.#leadership?.requestRead(readId) ?? false;
  }

  raiseTerm(term: number, nowMs: number): void {
    this.#takeInput(nowMs);
    this.#learnTerm(term);
  }

  forget(peer: NodeName): void {
    this.#leadership?.forget(peer);
  }

  regressed(): ReadonlySet<NodeName> {
    return this.#leadership?.regressed ?? NONE;
  }

  transferLeadership(to: NodeName | null, nowMs: number): boolean {
    this.#takeInput(nowMs);
    return this.#leadership?.transferTo(to) ?? false;
  }

  compact(index: number, data: Uint8Array): void {
    const state = this.#state;
    assert(!this.#isBatchOut, 'nothing is stepped while a batch is out');
    assert(data.byteLength <= state.limits.snapshotBytes, 'a snapshot is within its limit');
    // Drop this snapshot if a newer one has arrived from the leader in the meantime.
    if (index <= (state.snapshot?.index ?? 0)) return;
    assert(index <= this.#appliedIndex, 'only what was applied can be in a snapshot');
    const term = state.log.termAt(index);
    assert(term !== null, 'the last entry of a new snapshot is held');
    const snapshot: RaftSnapshot = { index, term, data };
    state.snapshot = snapshot;
    state.durability.ownSnapshot(snapshot);
    state.configurations.compacted(index);
    const entries = state.limits.entriesKeptBehindSnapshot;
    const bytes = state.limits.bytesKeptBehindSnapshot;
    state.log.dropThrough(state.log.lastToSpare(index, { entries, bytes }));
  }

  releaseSnapshot(): RaftSnapshot | null {
    const { snapshot } = this.#state;
    if (snapshot === null || snapshot.data === RELEASED_BYTES) return null;
    this.#state.snapshot = { ...snapshot, data: RELEASED_BYTES };
    return this.#leadership?.sends(snapshot) === true ? null : snapshot;
  }

  hasReady(): boolean {
    const state = this.#state;
    return (
      !state.outbox.isEmpty ||
      this.#leadership?.isSendDue === true ||
      this.#appliedIndex < state.durableCommitIndex ||
      this.#refusedReads.length > 0 ||
      state.durability.needsWrite(state.term, state.votedFor)
    );
  }

  takeReady(sendsLater = false): Ready {
    assert(!this.#isBatchOut, 'at most one batch is out');
    this.#isBatchOut = true;
    if (!sendsLater) this.#leadership?.collect();
    const mostEntries = this.#leadership?.entriesPerWrite ?? Number.POSITIVE_INFINITY;
    return {
      messagesNow: this.#state.outbox.takeNow(),
      persist: this.#state.durability.take(this.#state.hardState, mostEntries),
    };
  }

  mayStepAhead(message: RaftMessage): boolean {
    const isAnswer = message.type === 'appendReply' || message.type === 'snapshotReply';
    return isAnswer && this.#leadership !== null && message.term <= this.#state.term;
  }

  isWriteDue(): boolean {
    const { log, durability } = this.#state;
    const fullWrite = this.#leadership?.entriesPerWrite ?? Number.POSITIVE_INFINITY;
    return log.lastIndex - durability.persistedIndex >= fullWrite;
  }

  hasAhead(): boolean {
    // Only a leader does work while a batch is being written. A follower's batch may hold a snapshot that replaces
    // entries which it has not applied yet.
    if (this.#leadership === null) return false;
    return this.#leadership.isSendDue || this.#appliedIndex < this.#state.durableCommitIndex;
  }

  takeAhead(): Ahead {
    assert(this.#isBatchOut, 'without a batch that is out there is nothing to be ahead of');
    const leadership = must(this.#leadership, 'only a leader goes ahead');
    leadership.collect();
    return {
      messagesNow: this.#state.outbox.takeNow(),
      committed: this.#takeCommitted(),
      confirmedReads: leadership.takeConfirmedReads(),
    };
  }

  acknowledge(): Acknowledged {
    assert(this.#isBatchOut, 'only a batch that is out is acknowledged');
    this.#isBatchOut = false;
    const snapshotToRestore = this.#state.durability.settle();
    if (snapshotToRestore !== null) this.#appliedIndex = snapshotToRestore.index;
    const messages = this.#state.outbox.takeAfterPersist();
    this.#follower.sent(messages);
    if (this.#election.countOwnVote()) this.#lead();
    this.#leadership?.advanceCommit();
    const refusedReads = this.#refusedReads;
    this.#refusedReads = [];
    return {
      messages,
      snapshotToRestore,
      committed: this.#takeCommitted(),
      confirmedReads: this.#leadership?.takeConfirmedReads() ?? [],
      refusedReads,
    };
  }

  status(): RaftStatus {
    const { role, term, leader, durableCommitIndex, log, snapshot, configurations } = this.#state;
    return {
      role,
      term,
      leader,
      commitIndex: durableCommitIndex,
      appliedIndex: this.#appliedIndex,
      lastIndex: log.lastIndex,
      snapshotIndex: snapshot?.index ?? 0,
      leaseUntilMs: this.#leadership?.leaseUntilMs ?? 0,
      hasCommittedInTerm: this.#leadership?.hasCommittedInTerm ?? false,
      matchIndex: this.#leadership?.matchIndex ?? NOBODY,
      configuration: configurations.latest,
    };
  }

  #takeInput(nowMs: number): void {
    assert(!this.#isBatchOut, 'nothing else is stepped while a batch is out');
    this.#advanceTime(nowMs);
  }

  #advanceTime(nowMs: number): void {
    this.#state.nowMs = Math.max(this.#state.nowMs, nowMs);
  }

  #takeCommitted(): readonly RaftEntry[] {
    const { log, durableCommitIndex, limits } = this.#state;
    const first = this.#appliedIndex + 1;
    const last = Math.min(durableCommitIndex, this.#appliedIndex + limits.entriesPerApply);
    if (last < first) return [];
    this.#appliedIndex = last;
    return log.slice(first, last);
  }

  /** If a refusal carries a higher term, the pre-vote is restarted at once, above that term. */
  #onPreVoteReply(from: NodeName, message: Extract<RaftMessage, { type: 'preVoteReply' }>): void {
    if (message.granted) {
      if (this.#election.countPreVote(from, message)) this.#election.campaign(false);
      return;
    }
    const isAsking = this.#state.role === 'preCandidate';
    if (this.#learnTerm(message.term) && isAsking) this.#election.startPreVote();
  }

  /** Steps down if the term is higher than this node's (paper §5.1), and returns whether it was. */
  #learnTerm(term: number): boolean {
    if (term <= this.#state.term) return false;
    this.#follow(term, null);
    return true;
  }

  /** Accepts the sender as leader. Returns false, and sends a rejection, if its term is lower than this node's. */
  #followSender(from: NodeName, message: LeaderMessage): boolean {
    const state = this.#state;
    if (message.term < state.term) {
      this.#follower.answerDeposed(from, message);
      return false;
    }
    if (message.term > state.term || state.leader !== from) {
      assert(message.term > state.term || state.leader === null, `two leaders in term ${message.term}`);
      this.#follow(message.term, from);
    }
    state.role = 'follower';
    state.heardLeader();
    return true;
  }

  #follow(term: number, leader: NodeName | null): void {
    const state = this.#state;
    this.#endLeadership();
    if (term > state.term) state.enterTerm(term);
    state.role = 'follower';
    state.leader = leader;
    state.resetElectionTimer();
  }

  #lead(): void {
    const state = this.#state;
    state.role = 'leader';
    state.leader = state.options.self;
    this.#leadership = new Leadership(state);
  }

  #endLeadership(): void {
    if (this.#leadership === null) return;
    this.#refusedReads = this.#refusedReads.concat(this.#leadership.end());
    this.#leadership = null;
  }
}
