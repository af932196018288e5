/**
 * The state that all parts of Raft on this node share: its identity, term, vote and log, and the time of the latest
 * input. `RaftCore` drives all changes of role.
 */
import { assert } from '../primitives/assert.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { SeededRandom } from '../primitives/seeded-random.ts';
import { Durability } from './durability.ts';
import { Outbox } from './outbox.ts';
import { majorityOf } from './quorum.ts';
import { RaftLog } from './raft-log.ts';
import { Rounds } from './rounds.ts';
import type {
  HardState,
  RaftLimits,
  RaftOptions,
  RaftRole,
  RaftSnapshot,
  RestoredLog,
  SnapshotMeta,
} from './types.ts';

const NOTHING: SnapshotMeta = { index: 0, term: 0 };

export class NodeState {
  readonly options: RaftOptions;
  readonly limits: RaftLimits;
  readonly random: SeededRandom;
  readonly peers: readonly NodeName[];
  readonly majority: number;
  readonly log: RaftLog;
  readonly durability: Durability;
  readonly outbox = new Outbox();
  /**
   * The numbering of a leader's rounds of messages. It is shared by all terms in which this node leads, so that no
   * number is reused.
   */
  readonly rounds: Rounds;
  nowMs: number;
  term: number;
  votedFor: NodeName | null;
  role: RaftRole = 'follower';
  leader: NodeName | null = null;
  /** The highest index known to be committed. A follower may know it before its own disk holds those entries. */
  commitIndex: number;
  /** This node's newest snapshot, for followers that need compacted entries. */
  snapshot: RaftSnapshot | null;
  electionDeadlineMs = 0;
  /**
   * When this node last heard from a leader of any term. A new term does not reset it, because an old leader's lease
   * relies on it for one election timeout. A node that starts with a term may have answered a leader just before it
   * went down, so its start counts as such a contact. A node without a term has never answered any leader.
   */
  #heardLeaderMs: number;

  constructor(
    options: RaftOptions,
    restored: RestoredLog,
    random: SeededRandom,
    nowMs: number,
    roundsBefore = 0,
  ) {
    assertOptions(options);
    this.options = options;
    this.limits = { ...LIMITS, ...options.limits };
    this.rounds = new Rounds(this.limits.roundsRemembered, roundsBefore);
    this.random = random;
    this.peers = options.voters.filter((voter) => voter !== options.self);
    this.majority = majorityOf(options.voters.length);
    const { hardState, snapshot } = restored;
    this.log = restoredLog(restored);
    this.durability = new Durability(this.log, hardState);
    this.nowMs = nowMs;
    this.term = hardState.term;
    this.votedFor = hardState.votedFor;
    this.commitIndex = Math.max(hardState.commitIndex, snapshot?.index ?? 0);
    this.snapshot = snapshot;
    this.#heardLeaderMs = hardState.term > 0 && !this.isAlone ? nowMs : Number.NEGATIVE_INFINITY;
    assert(this.commitIndex <= this.log.lastIndex, 'committed entries are on the disk that says so');
    assert(this.log.lastTerm <= this.term, 'no entry is of a later term than its node');
    // No other node can hold a lease, so a single voter need not wait.
    if (this.isAlone) this.electionDeadlineMs = nowMs;
    else this.resetElectionTimer();
  }

  get isAlone(): boolean {
    return this.peers.length === 0;
  }

  /** The highest index that is both committed and on this node's own disk (invariant 3 in `types.ts`). */
  get durableCommitIndex(): number {
    return Math.min(this.commitIndex, this.durability.persistedIndex);
  }

  get hardState(): HardState {
    return { term: this.term, votedFor: this.votedFor, commitIndex: this.commitIndex };
  }

  /**
   * Leader stickiness (thesis §4.2.3): whether this node refuses other candidates, which a leader's lease relies on. A
   * voter refuses them for a full election timeout by its own clock. The lease is shorter than that by the allowed
   * clock drift.
   */
  get standsByLeader(): boolean {
    return this.role === 'leader' || this.nowMs - this.#heardLeaderMs < this.options.electionTimeoutMs;
  }

  heardLeader(): void {
    this.#heardLeaderMs = this.nowMs;
    this.resetElectionTimer();
  }

  resetElectionTimer(): void {
    const { electionTimeoutMs } = this.options;
    this.electionDeadlineMs = this.nowMs + electionTimeoutMs * (1 + this.random.next());
  }

  /** Enters a higher term, in which this node has not voted yet. */
  enterTerm(term: number): void {
    assert(term > this.term, `term ${term} is not past ${this.term}`);
    this.term = term;
    this.votedFor = null;
    this.leader = null;
  }

  learnCommit(index: number): void {
    if (index > this.commitIndex) this.commitIndex = index;
  }
}

function restoredLog({ snapshot, entries }: RestoredLog): RaftLog {
  const log = new RaftLog(snapshot ?? NOTHING);
  for (const entry of entries) {
    if (entry.index > log.baseIndex) log.append(entry);
  }
  return log;
}

function assertOptions({
  self,
  voters,
  electionTimeoutMs,
  heartbeatIntervalMs,
  clockDriftRatio,
}: RaftOptions): void {
  assert(voters.length % 2 === 1 && voters.length <= LIMITS.voters, 'there are 1, 3 or 5 voters');
  assert(new Set(voters).size === voters.length, 'every voter is named once');
  assert(voters.includes(self), 'a node is one of its voters');
  assert(
    heartbeatIntervalMs > 0 && heartbeatIntervalMs * 2 <= electionTimeoutMs,
    'two heartbeats fit into an election timeout',
  );
  assert(clockDriftRatio >= 0 && clockDriftRatio < 1, 'the clock drift is a share of the election timeout');
}
