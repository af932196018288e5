/**
 * The leader's side of log replication (paper §5.3): pipelined appends (thesis §10.2.2), probes where the logs may
 * differ, snapshots where entries are compacted, and heartbeats. All are sent without waiting for the leader's own disk
 * (thesis §10.2.1).
 */
import type { NodeName } from '../primitives/identifiers.ts';
import type { NodeState } from './node-state.ts';
import { FollowerProgress, type SnapshotTransfer } from './progress.ts';
import { reachedByMajority } from './quorum.ts';
import type { RaftEntry, RaftMessage } from './types.ts';
import { NO_ROUND } from './types.ts';

type AppendReply = Extract<RaftMessage, { type: 'appendReply' }>;
type SnapshotReply = Extract<RaftMessage, { type: 'snapshotReply' }>;
type Rejection = Extract<AppendReply['outcome'], { accepted: false }>;

const NO_ENTRIES: readonly RaftEntry[] = [];
/** The placeholder for the bytes of a released snapshot. */
export const RELEASED_BYTES = new Uint8Array(0);

export class Replication {
  readonly #state: NodeState;
  readonly #progress = new Map<NodeName, FollowerProgress>();
  readonly #matchIndex = new Map<NodeName, number>();
  readonly #regressed = new Set<NodeName>();
  /** Rounds up to this number belong to earlier terms, so replies to them are ignored. */
  readonly #roundsBefore: number;
  readonly #scratch: number[] = [];
  #roundOfBatch = 0;
  #entriesPerAppend = 1;
  /** Caches the last slice of the log, which followers at the same index share. */
  #cut: { readonly from: number; readonly entries: readonly RaftEntry[]; readonly bytes: number } | null =
    null;

  constructor(state: NodeState) {
    this.#state = state;
    this.#roundsBefore = state.rounds.current;
    this.reconfigure();
  }

  /**
   * Begins to replicate to the nodes that the newest configuration adds, and stops for those that it removes. Learners
   * wait until it is committed. Otherwise a demoted voter could be the only one to hold its demotion: it would no longer
   * campaign, and its longer log would make it refuse the others, who still need its vote.
   */
  reconfigure(): void {
    const { configurations, options, log, nowMs, limits, commitIndex } = this.#state;
    const { voters, learners, index } = configurations.latest;
    const peers = [...voters, ...(index <= commitIndex ? learners : [])].filter(
      (node) => node !== options.self,
    );
    for (const peer of this.#progress.keys()) {
      if (peers.includes(peer)) continue;
      for (const known of [this.#progress, this.#matchIndex, this.#regressed]) known.delete(peer);
    }
    for (const peer of peers) {
      if (this.#progress.has(peer)) continue;
      this.#progress.set(peer, new FollowerProgress(log.lastIndex + 1, nowMs, limits));
      this.#matchIndex.set(peer, 0);
    }
  }

  /** The voters and learners to which this leader replicates, with their progress. */
  get followers(): ReadonlyMap<NodeName, FollowerProgress> {
    return this.#progress;
  }

  /** The highest index that each follower is known to hold. The map is a live view, not a copy. */
  get matchIndex(): ReadonlyMap<NodeName, number> {
    return this.#matchIndex;
  }

  get currentRound(): number {
    return this.#state.rounds.current;
  }

  /** The followers that have lost entries which they had acknowledged. The set is a live view, not a copy. */
  get regressed(): ReadonlySet<NodeName> {
    return this.#regressed;
  }

  /** Resets what the follower is known to hold, but keeps the time of its last reply. */
  forget(peer: NodeName): void {
    const known = this.#progress.get(peer);
    if (known === undefined) return;
    const { log, limits } = this.#state;
    this.#progress.set(peer, new FollowerProgress(log.lastIndex + 1, known.heardMs, limits));
    this.#matchIndex.set(peer, 0);
    this.#regressed.delete(peer);
  }

  progressOf(peer: NodeName): FollowerProgress | undefined {
    return this.#progress.get(peer);
  }

  /**
   * Queues the next messages for every follower, each with at most `entriesPerAppend` entries. With `isBroadcast` a new
   * round begins, and every follower gets at least a heartbeat.
   */
  collect(isBroadcast: boolean, entriesPerAppend: number): void {
    this.#entriesPerAppend = entriesPerAppend;
    this.#roundOfBatch = 0;
    this.#cut = null;
    if (isBroadcast) this.#round();
    for (const [peer, progress] of this.#progress) {
      switch (progress.phase) {
        case 'probe':
          this.#probe(peer, progress, isBroadcast);
          break;
        case 'replicate':
          this.#replicate(peer, progress, isBroadcast);
          break;
        case 'snapshot':
          this.#sendChunk(peer, progress, isBroadcast);
          break;
      }
    }
  }

  onAppendReply(from: NodeName, { round, outcome }: AppendReply): void {
    const progress = this.#heard(from, round);
    if (progress === undefined) return;
    if (outcome.accepted) this.#accepted(from, progress, outcome.matchIndex);
    else if (this.#isRegression(progress, round, outcome)) this.#regressed.add(from);
    else this.#rejected(progress, outcome);
  }

  onSnapshotReply(from: NodeName, { round, snapshot, receivedBytes }: SnapshotReply): void {
    const progress = this.#heard(from, round);
    const transfer = progress?.transfer ?? null;
    if (progress === undefined || transfer === null) return;
    // Only the reply to the chunk in flight moves the offset. Acting on late replies would multiply the chunks in flight.
    if (round !== transfer.chunkRound || snapshot.index !== transfer.snapshot.index) return;
    if (receivedBytes >= transfer.snapshot.data.byteLength) this.#accepted(from, progress, snapshot.index);
    else {
      transfer.offset = receivedBytes;
      transfer.chunkRound = 0;
    }
  }

  /** Highest index that a majority holds on disk. */
  matchedByMajority(): number {
    return this.#reachedByVoters(this.#state.durability.persistedIndex, ({ matchIndex }) => matchIndex);
  }

  /** Newest round that a majority, this node included, has answered; 0 when none. */
  answeredByMajority(): number {
    return this.#reachedByVoters(this.currentRound, ({ answeredRound }) => answeredRound);
  }

  begunMs(round: number): number | null {
    return this.#state.rounds.begunMs(round);
  }

  /** Whether a majority, including this node, has replied within the election timeout (check-quorum, thesis §6.2). */
  isHeardByMajority(): boolean {
    return this.#reachedByVoters(1, (progress) => Number(this.isHeard(progress))) === 1;
  }

  isHeard(progress: FollowerProgress): boolean {
    return this.#state.nowMs - progress.heardMs < this.#state.options.electionTimeoutMs;
  }

  /** True when a chunk was not answered in time and goes out again with the next batch. */
  hasOverdueChunk(): boolean {
    for (const progress of this.#progress.values()) {
      const { transfer } = progress;
      if (transfer !== null && transfer.chunkRound > 0 && this.#isChunkDue(progress, transfer)) return true;
    }
    return false;
  }

  /** The greatest value that a majority of the voters has reached. A leader is always one of its own voters. */
  #reachedByVoters(own: number, reachedBy: (progress: FollowerProgress) => number): number {
    const { voters } = this.#state;
    this.#scratch.length = 0;
    this.#scratch.push(own);
    for (const [peer, progress] of this.#progress)
      if (voters.includes(peer)) this.#scratch.push(reachedBy(progress));
    return reachedByMajority(this.#scratch);
  }

  #heard(from: NodeName, round: number): FollowerProgress | undefined {
    const progress = this.#progress.get(from);
    const { rounds } = this.#state;
    if (progress === undefined || round <= this.#roundsBefore || round > rounds.current) return undefined;
    progress.heardMs = this.#state.nowMs;
    progress.answeredRound = Math.max(progress.answeredRound, round);
    return progress;
  }

  #accepted(from: NodeName, progress: FollowerProgress, matchIndex: number): void {
    const { log } = this.#state;
    // Ignore an index beyond this log: it cannot be a reply to this leader's appends.
    if (matchIndex > log.lastIndex) return;
    const { phase } = progress;
    const guess = progress.nextIndex - 1;
    if (progress.matched(matchIndex, this.currentRound)) this.#matchIndex.set(from, matchIndex);
    if (phase === 'probe' && matchIndex >= guess) progress.replicate();
    else if (phase === 'snapshot' && matchIndex >= this.#snapshotSpares(progress)) progress.replicate();
  }

  /** The index that the follower must reach before it can be served from the log again. */
  #snapshotSpares(progress: FollowerProgress): number {
    const sent = progress.transfer?.snapshot.index ?? 0;
    return Math.min(sent, this.#state.log.baseIndex);
  }

  /**
   * Whether a rejection proves that the follower has lost an entry that it had acknowledged. Messages can be reordered,
   * so the rejected append must have been sent after the acknowledgement arrived. The hint is the follower's last index
   * whose term is at most the rejected one. On a follower that still has all acknowledged entries, it is never below
   * them.
   */
  #isRegression(
    { matchIndex, matchedInRound }: FollowerProgress,
    round: number,
    { rejectedIndex, hintIndex }: Rejection,
  ): boolean {
    return round > matchedInRound && Math.min(rejectedIndex - 1, hintIndex) < matchIndex;
  }

  #rejected(progress: FollowerProgress, { rejectedIndex, hintIndex, hintTerm }: Rejection): void {
    const { log } = this.#state;
    if (progress.phase === 'replicate' && rejectedIndex > progress.matchIndex) {
      progress.probeFrom(progress.matchIndex + 1);
    } else if (progress.phase === 'probe' && rejectedIndex === progress.nextIndex - 1) {
      const agreed = log.lastOfTermAtMost(Math.min(hintIndex, rejectedIndex - 1), hintTerm);
      progress.probeFrom(Math.max(agreed, progress.matchIndex) + 1);
    }
  }

  #probe(peer: NodeName, progress: FollowerProgress, isBroadcast: boolean): void {
    const previousTerm = this.#state.log.termAt(progress.nextIndex - 1);
    if (previousTerm === null) {
      this.#beginSnapshot(peer, progress, isBroadcast);
    } else if (!progress.probeSent) {
      const { entries } = this.#entriesFrom(progress.nextIndex);
      this.#append(peer, progress, previousTerm, entries);
      progress.probeSent = true;
    } else if (isBroadcast) {
      // Repeat the probe without its entries, so that they are not sent again and again to a follower that is down.
      this.#append(peer, progress, previousTerm, NO_ENTRIES);
    }
  }

  #replicate(peer: NodeName, progress: FollowerProgress, isBroadcast: boolean): void {
    const { log, commitIndex } = this.#state;
    if (log.termAt(progress.nextIndex - 1) === null) {
      this.#beginSnapshot(peer, progress, isBroadcast);
      return;
    }
    let isSent = false;
    while (progress.nextIndex <= log.lastIndex && !progress.inFlight.isFull) {
      const { entries, bytes } = this.#entriesFrom(progress.nextIndex);
      this.#append(peer, progress, log.termAt(progress.nextIndex - 1) ?? 0, entries);
      progress.nextIndex += entries.length;
      progress.inFlight.add(progress.nextIndex - 1, bytes);
      isSent = true;
    }
    if (isSent) return;
    // A follower with a full pipeline gets only heartbeats. Otherwise it would be sent the same commit index with every
    // batch.
    const hasNews = progress.sentCommitIndex < commitIndex && !progress.inFlight.isFull;
    if (!isBroadcast && !hasNews) return;
    const round = isBroadcast ? this.#round() : NO_ROUND;
    this.#append(peer, progress, log.termAt(progress.nextIndex - 1) ?? 0, NO_ENTRIES, round);
  }

  #beginSnapshot(peer: NodeName, progress: FollowerProgress, isBroadcast: boolean): void {
    const { snapshot } = this.#state;
    // The follower needs compacted entries, so send the snapshot, but only if the follower is answering.
    if (snapshot !== null && snapshot.data !== RELEASED_BYTES && this.isHeard(progress))
      progress.sendSnapshot(snapshot);
    this.#sendChunk(peer, progress, isBroadcast);
  }

  #sendChunk(peer: NodeName, progress: FollowerProgress, isBroadcast: boolean): void {
    const { transfer } = progress;
    if (transfer !== null && this.#isChunkDue(progress, transfer)) {
      const { index, term, data } = transfer.snapshot;
      transfer.chunkRound = this.#round();
      transfer.chunkSentMs = this.#state.nowMs;
      this.#state.outbox.sendNow(peer, {
        type: 'snapshotChunk',
        term: this.#state.term,
        snapshot: { index, term },
        offset: transfer.offset,
        totalBytes: data.byteLength,
        // Copy the bytes, because the chunk may still be waiting in a socket when the snapshot is released.
        data: new Uint8Array(
          data.subarray(transfer.offset, transfer.offset + this.#state.limits.snapshotChunkBytes),
        ),
        round: transfer.chunkRound,
      });
    } else if (isBroadcast) this.#signOfLife(peer);
  }

  #isChunkDue(progress: FollowerProgress, transfer: SnapshotTransfer): boolean {
    if (transfer.chunkRound === 0) return true;
    const { electionTimeoutMs } = this.#state.options;
    return this.isHeard(progress) && this.#state.nowMs - transfer.chunkSentMs >= electionTimeoutMs;
  }

  /** A heartbeat that every log accepts: an empty append after index 0. */
  #signOfLife(peer: NodeName): void {
    this.#state.outbox.sendNow(peer, {
      type: 'append',
      term: this.#state.term,
      previousIndex: 0,
      previousTerm: 0,
      commitIndex: 0,
      entries: NO_ENTRIES,
      round: this.#round(),
    });
  }

  #append(
    peer: NodeName,
    progress: FollowerProgress,
    previousTerm: number,
    entries: readonly RaftEntry[],
    round: number = this.#round(),
  ): void {
    const { term, commitIndex, outbox } = this.#state;
    const previousIndex = progress.nextIndex - 1;
    progress.sentCommitIndex = Math.min(commitIndex, previousIndex + entries.length);
    outbox.sendNow(peer, {
      type: 'append',
      term,
      previousIndex,
      previousTerm,
      commitIndex,
      entries,
      round,
    });
  }

  #entriesFrom(from: number): { readonly entries: readonly RaftEntry[]; readonly bytes: number } {
    if (this.#cut?.from === from) return this.#cut;
    const { log, limits } = this.#state;
    if (from > log.lastIndex) return { entries: NO_ENTRIES, bytes: 0 };
    const last = log.lastThatFits(from, { entries: this.#entriesPerAppend, bytes: limits.bytesPerAppend });
    const entries = log.slice(from, last);
    let bytes = 0;
    for (const entry of entries) bytes += entry.data.byteLength;
    this.#cut = { from, entries, bytes };
    return this.#cut;
  }

  /**
   * The round number for the messages being collected now. They all belong to one round, which begins with the first of
   * them.
   */
  #round(): number {
    if (this.#roundOfBatch === 0) this.#roundOfBatch = this.#state.rounds.begin(this.#state.nowMs);
    return this.#roundOfBatch;
  }
}
