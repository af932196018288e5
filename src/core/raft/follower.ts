/**
 * The follower's side of log replication (paper §5.3) and of snapshots (paper §7). The caller has accepted the sender
 * as leader.
 */
import { assert } from '../primitives/assert.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { NodeState } from './node-state.ts';
import { SnapshotAssembly } from './snapshot-assembly.ts';
import type { RaftEntry, RaftEnvelope, RaftMessage, RaftSnapshot } from './types.ts';
import { NO_ROUND } from './types.ts';

type Append = Extract<RaftMessage, { type: 'append' }>;
type Chunk = Extract<RaftMessage, { type: 'snapshotChunk' }>;
type Outcome = Extract<RaftMessage, { type: 'appendReply' }>['outcome'];

export class Follower {
  readonly #state: NodeState;
  readonly #assembly: SnapshotAssembly;
  /** The last acceptance of an append that this node has sent, and when it last did. */
  #replied: { readonly envelope: RaftEnvelope; atMs: number } | null = null;

  constructor(state: NodeState) {
    this.#state = state;
    this.#assembly = new SnapshotAssembly(state.limits.snapshotBytes);
  }

  onAppend(from: NodeName, message: Append): void {
    const state = this.#state;
    // Append nothing until the snapshot is on disk. The leader will retry.
    if (state.durability.isReplacingLog) return;
    const outcome = this.#judge(message);
    if (message.round !== NO_ROUND) this.#answer(from, message.round, outcome);
  }

  onSnapshotChunk(from: NodeName, message: Chunk): void {
    const state = this.#state;
    if (state.durability.isReplacingLog) return;
    const { index, term } = message.snapshot;
    if (state.log.termAt(index) === term) state.learnCommit(index);
    // The snapshot holds nothing new for this node, so answer with its commit index instead.
    if (index <= state.commitIndex) {
      this.#assembly.drop();
      this.#answer(from, message.round, { accepted: true, matchIndex: state.commitIndex });
      return;
    }
    const taken = this.#assembly.take(from, message);
    if (taken === null) return;
    if (taken.snapshot !== null) this.#install(taken.snapshot);
    state.outbox.sendAfterPersist(from, {
      type: 'snapshotReply',
      term: state.term,
      snapshot: message.snapshot,
      receivedBytes: taken.receivedBytes,
      round: message.round,
    });
  }

  /**
   * Rejects a message from a leader of an earlier term. The reply carries the newer term, which makes it step down
   * (paper §5.1).
   */
  answerDeposed(from: NodeName, message: Append | Chunk): void {
    const { lastIndex, lastTerm } = this.#state.log;
    const rejectedIndex = message.type === 'append' ? message.previousIndex : message.snapshot.index;
    const outcome: Outcome = { accepted: false, rejectedIndex, hintIndex: lastIndex, hintTerm: lastTerm };
    this.#answer(from, message.round, outcome);
  }

  /** These messages are being sent, because their batch is on disk. */
  sent(envelopes: readonly RaftEnvelope[]): void {
    const envelope = envelopes.findLast(
      ({ message }) => message.type === 'appendReply' && message.outcome.accepted,
    );
    if (envelope !== undefined) this.#replied = { envelope, atMs: this.#state.nowMs };
  }

  /**
   * The last reply to the current leader, once in each heartbeat interval. To the leader it is a duplicate: a sign of
   * life for check-quorum, which renews no lease because its round is old.
   */
  repeatReply(): readonly RaftEnvelope[] {
    const { nowMs, leader, term, options } = this.#state;
    const replied = this.#replied;
    if (replied?.envelope.to !== leader || replied.envelope.message.term !== term) return [];
    if (nowMs - replied.atMs < options.heartbeatIntervalMs) return [];
    replied.atMs = nowMs;
    return [replied.envelope];
  }

  #judge({ previousIndex, previousTerm, entries, commitIndex }: Append): Outcome {
    const { log } = this.#state;
    // Committed entries are the same on all nodes, so the logs match up to the commit index, however old this message is.
    if (previousIndex < this.#state.commitIndex)
      return { accepted: true, matchIndex: this.#state.commitIndex };
    if (log.termAt(previousIndex) !== previousTerm) {
      const hintIndex = log.lastOfTermAtMost(previousIndex, previousTerm);
      return {
        accepted: false,
        rejectedIndex: previousIndex,
        hintIndex,
        hintTerm: log.termAt(hintIndex) ?? 0,
      };
    }
    this.#take(entries);
    const matchIndex = previousIndex + entries.length;
    this.#state.learnCommit(Math.min(commitIndex, matchIndex));
    return { accepted: true, matchIndex };
  }

  /** Skips entries that the log already has, truncates it at the first conflict, and appends the rest (paper §5.3). */
  #take(entries: readonly RaftEntry[]): void {
    const { log, durability, configurations, commitIndex } = this.#state;
    for (const entry of entries) {
      if (entry.index <= log.lastIndex) {
        if (log.termAt(entry.index) === entry.term) continue;
        assert(entry.index > commitIndex, `committed entry ${entry.index} would be replaced`);
        log.truncateFrom(entry.index);
        durability.cutFrom(entry.index);
        configurations.truncatedFrom(entry.index);
      }
      this.#state.append(entry);
    }
  }

  #install(snapshot: RaftSnapshot): void {
    const state = this.#state;
    state.durability.leadersSnapshot(snapshot, state.commitIndex);
    state.log.resetTo(snapshot);
    state.snapshot = snapshot;
    state.learnCommit(snapshot.index);
  }

  #answer(to: NodeName, round: number, outcome: Outcome): void {
    const { outbox, term } = this.#state;
    outbox.sendAfterPersist(to, { type: 'appendReply', term, round, outcome });
  }
}

/** Whether the entries follow `previousIndex` without a gap, and their terms neither fall nor exceed the sender's. */
export function isWellFormed({ term, previousIndex, previousTerm, entries }: Append): boolean {
  let index = previousIndex;
  let lowestTerm = previousTerm;
  for (const entry of entries) {
    index += 1;
    if (entry.index !== index || entry.term < lowestTerm) return false;
    lowestTerm = entry.term;
  }
  return lowestTerm <= term;
}
