/**
 * The state that all parts of Raft on this node share: its identity, term, vote and log, and the time of the latest
 * input. `RaftCore` drives all changes of role.
 */
import { assert } from '../primitives/assert.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { SeededRandom } from '../primitives/seeded-random.ts';
import { Configurations } from './configurations.ts';
import { Durability } from './durability.ts';
import { Outbox } from './outbox.ts';
import { majorityOf } from './quorum.ts';
import { RaftLog } from './raft-log.ts';
import { Rounds } from './rounds.ts';
import type {
  HardState,
  RaftEntry,
  RaftLimits,
  RaftOptions,
  RaftRole,
  RaftSnapshot,
  RestoredLog,
  SnapshotMeta,
} from './types.ts';

const NOTHING: SnapshotMeta = { index: 0, term: 0 };
const WHOLE_TIMEOUT = { from: 0, to: 1 } as const;

export class NodeState {
  readonly options: RaftOptions;
  readonly limits: RaftLimits;
  readonly random: SeededRandom;
  readonly configurations: Configurations;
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
    this.configurations = new Configurations(options);
    const { hardState, snapshot, entries } = restored;
    this.log = new RaftLog(snapshot ?? NOTHING);
    for (const entry of entries) if (entry.index > this.log.baseIndex) this.append(entry);
    this.durability = new Durability(this.log, hardState);
    this.nowMs = nowMs;
    this.term = hardState.term;
    this.votedFor = hardState.votedFor;
    this.commitIndex = Math.max(hardState.commitIndex, snapshot?.index ?? 0);
    this.snapshot = snapshot;
    this.#heardLeaderMs = hardState.term > 0 && !this.isAlone ? nowMs : Number.NEGATIVE_INFINITY;
    assert(this.commitIndex <= this.log.lastIndex, 'committed entries are on the disk that says so');
    assert(this.log.lastTerm <= this.term, 'no entry is of a later term than its node');
    const admittedIn = options.admission?.term ?? 0;
    if (admittedIn > this.term) this.enterTerm(admittedIn);
    // No other node can hold a lease, so a single voter need not wait.
    if (this.isAlone) this.electionDeadlineMs = nowMs;
    else this.resetElectionTimer();
  }

  get voters(): readonly NodeName[] {
    return this.configurations.latest.voters;
  }

  get majority(): number {
    return majorityOf(this.voters.length);
  }

  /** Whether this node is the only voter. */
  get isAlone(): boolean {
    return this.voters.length === 1 && this.voters[0] === this.options.self;
  }

  /** While a snapshot is replacing the log, the configuration in that snapshot is not known yet. */
  get mayCampaign(): boolean {
    const { lastIndex, lastTerm } = this.log;
    return (
      this.voters.includes(this.options.self) &&
      !this.durability.isReplacingLog &&
      this.#coversAdmission(lastIndex, lastTerm)
    );
  }

  /** The election restriction (paper §5.4.1), for a candidate whose log ends with this entry. */
  isUpToDate(lastIndex: number, lastTerm: number): boolean {
    return this.log.isCoveredBy(lastIndex, lastTerm) && this.#coversAdmission(lastIndex, lastTerm);
  }

  append(entry: RaftEntry): void {
    this.log.append(entry);
    this.configurations.appended(entry);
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
    const { electionTimeoutMs, electionDelay: { from, to } = WHOLE_TIMEOUT } = this.options;
    this.electionDeadlineMs = this.nowMs + electionTimeoutMs * (1 + from + (to - from) * this.random.next());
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

  #coversAdmission(lastIndex: number, lastTerm: number): boolean {
    const { index, term } = this.options.admission ?? NOTHING;
    return lastTerm > term || (lastTerm === term && lastIndex >= index);
  }
}

function assertOptions({
  voters,
  electionTimeoutMs,
  heartbeatIntervalMs,
  clockDriftRatio,
}: RaftOptions): void {
  assert(voters.length <= LIMITS.voters, `there are at most ${LIMITS.voters} voters`);
  assert(new Set(voters).size === voters.length, 'every voter is named once');
  assert(
    heartbeatIntervalMs > 0 && heartbeatIntervalMs * 2 <= electionTimeoutMs,
    'two heartbeats fit into an election timeout',
  );
  assert(clockDriftRatio >= 0 && clockDriftRatio < 1, 'the clock drift is a share of the election timeout');
}
