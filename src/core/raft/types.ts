/**
 * What goes into consensus and what comes out. The core does no IO: `RaftCore` takes messages, proposals and
 * the time, and yields a {@link Ready} that states what must be on disk before what may be sent.
 *
 * Invariants of the log, numbered as the code and tests cite them:
 *  1. Entries are consecutive: entry i+1 follows entry i, the first follows the snapshot.
 *  2. Terms never fall along the log.
 *  3. commitIndex <= last index that this node has persisted.
 *  4. A vote, a term and the entries that depend on them are persisted in one synced batch.
 */
import type { NodeName } from '../primitives/identifiers.ts';

/** The round number of an append that only announces a commit. It gets no reply. */
export const NO_ROUND = 0;

export type RaftEntry = {
  readonly index: number;
  readonly term: number;
  /** `empty` is the no-op that a new leader appends, so that entries of earlier terms get committed (paper §5.4.2 and §8). */
  readonly kind: 'empty' | 'command';
  readonly data: Uint8Array;
};

export type HardState = {
  readonly term: number;
  readonly votedFor: NodeName | null;
  readonly commitIndex: number;
};

export type SnapshotMeta = { readonly index: number; readonly term: number };
export type RaftSnapshot = SnapshotMeta & { readonly data: Uint8Array };

/** What a node finds on its disk at start. `entries` follow the snapshot without a gap. */
export type RestoredLog = {
  readonly hardState: HardState;
  readonly snapshot: RaftSnapshot | null;
  readonly entries: readonly RaftEntry[];
};

export type RaftMessage =
  | { readonly type: 'preVote'; readonly term: number; readonly lastIndex: number; readonly lastTerm: number }
  | { readonly type: 'preVoteReply'; readonly term: number; readonly granted: boolean }
  | {
      readonly type: 'vote';
      readonly term: number;
      readonly lastIndex: number;
      readonly lastTerm: number;
      readonly transfer: boolean;
    }
  | { readonly type: 'voteReply'; readonly term: number; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly term: number;
      readonly previousIndex: number;
      readonly previousTerm: number;
      readonly commitIndex: number;
      readonly entries: readonly RaftEntry[];
      /** The number of the leader's round, or `NO_ROUND`. The reply repeats it, which renews the lease and confirms reads. */
      readonly round: number;
    }
  | {
      readonly type: 'appendReply';
      readonly term: number;
      readonly round: number;
      readonly outcome:
        | { readonly accepted: true; readonly matchIndex: number }
        | {
            readonly accepted: false;
            readonly rejectedIndex: number;
            readonly hintIndex: number;
            readonly hintTerm: number;
          };
    }
  | {
      readonly type: 'snapshotChunk';
      readonly term: number;
      readonly snapshot: SnapshotMeta;
      readonly offset: number;
      readonly totalBytes: number;
      readonly data: Uint8Array;
      readonly round: number;
    }
  | {
      readonly type: 'snapshotReply';
      readonly term: number;
      readonly snapshot: SnapshotMeta;
      /** Bytes held so far; `totalBytes` once the snapshot is on disk. */
      readonly receivedBytes: number;
      readonly round: number;
    }
  | { readonly type: 'timeoutNow'; readonly term: number };

export type RaftEnvelope = { readonly to: NodeName; readonly message: RaftMessage };

/**
 * One synced write to disk. Its parts apply in this order: the snapshot, which replaces all entries up to its index,
 * then `truncateFrom`, then the entries, then the hard state.
 */
export type PersistBatch = {
  readonly hardState: HardState | null;
  readonly snapshot: RaftSnapshot | null;
  /** Entries from this index on are replaced; null when `entries` only extend the log. */
  readonly truncateFrom: number | null;
  readonly entries: readonly RaftEntry[];
  /** Entries below this index may be deleted (they are behind a snapshot); null when none. */
  readonly compactBelow: number | null;
};

/**
 * One batch of work. The caller sends `messagesNow`, writes `persist`, and then calls `acknowledge`, which returns what
 * may now be sent and applied. At most one Ready is outstanding. Until it is acknowledged, only a leader takes inputs:
 * see `RaftCore.mayStepAhead`.
 */
export type Ready = {
  /**
   * Messages that may be sent before the write ends. A leader writes in parallel with its followers (thesis §10.2.1).
   */
  readonly messagesNow: readonly RaftEnvelope[];
  /** The batch to write to disk. If it is null, call `acknowledge` at once. */
  readonly persist: PersistBatch | null;
};

export type Acknowledged = {
  /** Votes and replies to appends, which may be sent only now that the batch is on disk. */
  readonly messages: readonly RaftEnvelope[];
  /** A snapshot from the leader, which must be restored before `committed` is applied; null if there is none. */
  readonly snapshotToRestore: RaftSnapshot | null;
  /** Committed entries, persisted here, in order, each handed out exactly once. */
  readonly committed: readonly RaftEntry[];
  /** Reads confirmed by a quorum; each may be answered once `index` is applied. */
  readonly confirmedReads: readonly { readonly readId: number; readonly index: number }[];
  /** Reads that can no longer be confirmed (leadership was lost). */
  readonly refusedReads: readonly number[];
};

/** The results of a leader's inputs while its own batch is being written; see `RaftCore.takeAhead`. */
export type Ahead = Pick<Acknowledged, 'committed' | 'confirmedReads'> & {
  /** Messages that depend on no persisted state, and are sent at once. */
  readonly messagesNow: readonly RaftEnvelope[];
};

export type RaftRole = 'follower' | 'preCandidate' | 'candidate' | 'leader';

export type RaftStatus = {
  readonly role: RaftRole;
  readonly term: number;
  readonly leader: NodeName | null;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly lastIndex: number;
  readonly snapshotIndex: number;
  /**
   * Monotonic milliseconds until which no other node can have been elected, given the clock-drift bound; 0
   * unless leader. A leader acts on the outside world only while now < leaseUntilMs.
   */
  readonly leaseUntilMs: number;
  /** True once an entry of the leader's own term is committed: from then on its state is current. */
  readonly hasCommittedInTerm: boolean;
  readonly matchIndex: ReadonlyMap<NodeName, number>;
  /** The configuration in force, which may not be committed yet. `index` is 0 if it precedes the log. */
  readonly configuration: RaftConfiguration & { readonly index: number };
};

/** The limits of `primitives/limits.ts` that apply to Raft. */
export type RaftLimits = {
  readonly entriesPerAppend: number;
  readonly entriesWorthAWrite: number;
  readonly bytesPerAppend: number;
  readonly appendsInFlight: number;
  readonly appendBytesInFlight: number;
  readonly uncommittedBytes: number;
  readonly readsWaiting: number;
  readonly entriesPerApply: number;
  readonly roundsRemembered: number;
  readonly snapshotBytes: number;
  readonly snapshotChunkBytes: number;
  readonly entriesKeptBehindSnapshot: number;
  readonly bytesKeptBehindSnapshot: number;
};

/** A learner receives the log, but counts for no majority and never campaigns (thesis §4.2.1). */
export type RaftConfiguration = {
  readonly voters: readonly NodeName[];
  readonly learners: readonly NodeName[];
};

export type RaftOptions = {
  readonly self: NodeName;
  /** The voters before the first entry of the restored log. A node that is not among them only follows. */
  readonly voters: readonly NodeName[];
  readonly learners?: readonly NodeName[];
  /** True if `voters` only serve to elect the leader that writes the first configuration into the log. */
  readonly isProvisional?: boolean;
  /** Reads the configuration that a command brings into force, if any. `isFirst`: the log has named none before. */
  readonly configurationIn?: (entry: RaftEntry, isFirst: boolean) => RaftConfiguration | null;
  /**
   * The committed entry that admitted this node with an empty log. The node treats it as the least that it holds: it
   * follows no earlier term, votes only for a log that covers the entry, and does not campaign before its own log does.
   * Otherwise it could form a majority of an outdated configuration with a node that has been removed.
   */
  readonly admission?: SnapshotMeta | undefined;
  /** A follower starts a pre-vote after this long without its leader, plus a random part of `electionDelay`. */
  readonly electionTimeoutMs: number;
  /** The range of that random part, as fractions of the timeout. By default it is 0 to 1. */
  readonly electionDelay?: { readonly from: number; readonly to: number };
  readonly heartbeatIntervalMs: number;
  /**
   * The fraction of `electionTimeoutMs` by which two clocks may drift apart over one timeout. The lease is shortened by
   * it.
   */
  readonly clockDriftRatio: number;
  /** Smaller limits, so that a test or a simulation reaches the rare paths with short logs. */
  readonly limits?: Partial<RaftLimits>;
};
