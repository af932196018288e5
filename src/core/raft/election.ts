/**
 * Leader election (paper §5.2), with pre-vote (thesis §9.6). A node first asks whether it could win, which changes no
 * state on any node. Then it starts a new term and votes for itself, and requests votes once its own is on disk.
 *
 * A voter grants one vote per term, and only to a candidate whose log is at least as up to date as its own (paper
 * §5.4.1). It grants none while it has a live leader (thesis §4.2.3), unless that leader is transferring its leadership
 * (thesis §3.10). A node answers without consulting its configuration, which may lack the candidate or its own
 * promotion (thesis §4.1).
 */
import type { NodeName } from '../primitives/identifiers.ts';
import type { NodeState } from './node-state.ts';
import type { RaftMessage } from './types.ts';

type Message<Type extends RaftMessage['type']> = Extract<RaftMessage, { type: Type }>;

export class Election {
  readonly #state: NodeState;
  #granted = new Set<NodeName>();
  #retryMs = 0;
  /** The leader asked for this campaign, and has given up its lease. */
  #isTransfer = false;

  constructor(state: NodeState) {
    this.#state = state;
  }

  /**
   * Starts a pre-vote after the election timeout, and repeats requests that may be lost. Returns true if a single voter
   * has won.
   */
  tick(): boolean {
    const state = this.#state;
    if (state.nowMs >= state.electionDeadlineMs) return this.startPreVote();
    if (state.role !== 'follower' && state.nowMs >= this.#retryMs) this.#askAgain();
    return false;
  }

  /** Gives up on the leader, and starts a pre-vote if it may. Returns true if its own vote is already a majority. */
  startPreVote(): boolean {
    const state = this.#state;
    state.role = state.mayCampaign ? 'preCandidate' : 'follower';
    state.leader = null;
    state.resetElectionTimer();
    if (!state.mayCampaign) return false;
    this.#granted = new Set([state.options.self]);
    this.#isTransfer = false;
    if (this.#isWon) return true;
    this.#askAgain();
    return false;
  }

  /** Starts a new term and votes for itself. The vote counts, and the requests are sent, only once it is on disk. */
  campaign(isTransfer: boolean): void {
    const state = this.#state;
    state.enterTerm(state.term + 1);
    state.role = 'candidate';
    state.votedFor = state.options.self;
    state.resetElectionTimer();
    this.#granted = new Set();
    this.#isTransfer = isTransfer;
    this.#askAgain();
  }

  answerPreVote(from: NodeName, message: Message<'preVote'>): void {
    const state = this.#state;
    const granted =
      !state.standsByLeader &&
      message.term > state.term &&
      state.isUpToDate(message.lastIndex, message.lastTerm);
    // A refusal carries this node's own term, so that a candidate that has fallen behind can retry with a higher one.
    const term = granted ? message.term : state.term;
    state.outbox.sendNow(from, { type: 'preVoteReply', term, granted });
  }

  /** Counts a pre-vote reply. Returns true if the pre-vote is won with it. */
  countPreVote(from: NodeName, message: Message<'preVoteReply'>): boolean {
    const state = this.#state;
    if (state.role !== 'preCandidate' || !message.granted || message.term !== state.term + 1) return false;
    this.#granted.add(from);
    return this.#isWon;
  }

  /** Whether to drop a vote request without adopting its term, so that it cannot depose a live leader (thesis §4.2.3). */
  ignores(message: Message<'vote'>): boolean {
    return this.#state.standsByLeader && !message.transfer;
  }

  /** Answers a vote request. The caller has already adopted the message's term if it was higher. */
  answerVote(from: NodeName, message: Message<'vote'>): void {
    const state = this.#state;
    const granted =
      message.term === state.term &&
      (state.votedFor === null || state.votedFor === from) &&
      state.isUpToDate(message.lastIndex, message.lastTerm);
    if (granted) {
      state.votedFor = from;
      state.resetElectionTimer();
    }
    state.outbox.sendAfterPersist(from, { type: 'voteReply', term: state.term, granted });
  }

  /** Counts a vote reply. Returns true if the election is won with it. */
  countVote(from: NodeName, message: Message<'voteReply'>): boolean {
    const state = this.#state;
    if (state.role !== 'candidate' || !message.granted || message.term !== state.term) return false;
    this.#granted.add(from);
    return this.#isWon;
  }

  /** Counts this node's own vote if it is on disk. Returns true if that wins the election. */
  countOwnVote(): boolean {
    const state = this.#state;
    const { written } = state.durability;
    const { self } = state.options;
    if (state.role !== 'candidate' || written.term !== state.term || written.votedFor !== self) return false;
    this.#granted.add(self);
    return this.#isWon;
  }

  get #isWon(): boolean {
    const { voters, majority } = this.#state;
    return voters.filter((voter) => this.#granted.has(voter)).length >= majority;
  }

  #askAgain(): void {
    const state = this.#state;
    this.#retryMs = state.nowMs + state.options.heartbeatIntervalMs * (1 + state.random.next());
    const { lastIndex, lastTerm } = state.log;
    for (const peer of state.voters) {
      if (peer === state.options.self || this.#granted.has(peer)) continue;
      if (state.role === 'preCandidate')
        state.outbox.sendNow(peer, { type: 'preVote', term: state.term + 1, lastIndex, lastTerm });
      else
        state.outbox.sendAfterPersist(peer, {
          type: 'vote',
          term: state.term,
          lastIndex,
          lastTerm,
          transfer: this.#isTransfer,
        });
    }
  }
}
