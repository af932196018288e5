/**
 * Routes a client's request through a node. The leader handles it, and any other node passes it on once. An answer that is
 * only true once this node's state has caught up waits for that. Every request gets an answer.
 */

import type { Requester } from '../leader/effects.ts';
import {
  type ClientReply,
  type ClientRequest,
  checkBrokerSetRequest,
  type ReplyValue,
} from '../leader/requests.ts';
import { isSessionRequest, type SessionRequest } from '../leader/session-requests.ts';
import type { Instant } from '../primitives/instant.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import { partyOfRequest } from '../sessions/client-quota.ts';
import { LEADER_CHANGED } from '../sessions/registry.ts';
import type { Command } from '../state/command.ts';
import { checkCommand } from '../state/command-codec.ts';
import type { AppliedState } from './applied-state.ts';
import { mayDecide } from './leader-watch.ts';
import type { IndexedValue, OutgoingEffects, PendingRequests } from './pending-requests.ts';
import { SessionForwards } from './session-forwards.ts';

/**
 * Checks a request before it is forwarded, because listeners submit user input. A node that receives a message which it
 * cannot parse closes the connection, and all other messages between the two nodes are lost with it.
 */
export function checkRequest(request: ClientRequest): Result<null> {
  switch (request.type) {
    case 'propose':
      return checkCommand(request.command);
    case 'brokerSet':
      return checkBrokerSetRequest(request.request);
    case 'sampledAlerts':
    case 'streamAlerts':
    case 'queuesSeen':
      return refused('noLeader', 'This node does not lead, and only the leader reports on the Streams.');
    default:
      return accepted(null);
  }
}

const TAKING_OVER = 'A new leader is taking over; nothing was changed. Try again shortly.';
const NO_LEADER = 'No leader is known at the moment; nothing was changed. Try again shortly.';

/** Answers of these kinds may be passed on only once this node has applied their index. */
const isTrueOnceApplied = (
  value: ReplyValue,
): value is Extract<ReplyValue, { kind: 'current' | 'applied' }> =>
  value.kind === 'current' || value.kind === 'applied';

type RequestRouterParts = {
  readonly raft: RaftCore;
  readonly pending: PendingRequests;
  readonly applied: AppliedState;
  readonly out: OutgoingEffects;
  readonly takeId: () => number;
  /**
   * Whether all nodes know the command. It must not be forwarded otherwise, because a leader of an older release would
   * close the connection.
   */
  readonly checkLevel: (command: Command) => Result<null>;
  /** How many commands wait for the next append, and are not in `pending` yet. */
  readonly unappended: () => number;
  /** Handles the request on the leader. */
  readonly decide: (requester: Requester, request: ClientRequest, now: Instant) => void;
};

const TOO_MANY_REPORTS = refused(
  'overloaded',
  'Too many reports of clients are under way on this node; try another one.',
);

export class RequestRouter {
  readonly #parts: RequestRouterParts;
  readonly #sessionForwards = new SessionForwards();

  constructor(parts: RequestRouterParts) {
    this.#parts = parts;
  }

  request(requester: Requester, request: ClientRequest, now: Instant): void {
    const { raft, pending, applied, out, unappended, checkLevel, decide } = this.#parts;
    if (isSessionRequest(request)) {
      const routed = this.#routeSession(requester, request, now);
      if (!routed.ok) out.answer(requester, routed);
      return;
    }
    const known = request.type === 'propose' ? checkLevel(request.command) : accepted(null);
    if (!known.ok) {
      out.answer(requester, known);
      return;
    }
    if (pending.isFull(unappended())) {
      const why = 'Too many requests are under way on this node; try again shortly.';
      out.answer(requester, refused('overloaded', why));
      return;
    }
    if (raft.status().role === 'leader') {
      if (request.type === 'readBarrier') this.#readBarrier(requester, request.isLeaseEnough === true, now);
      else if (mayDecide(raft.status(), applied.state())) decide(requester, request, now);
      else out.answer(requester, refused('noLeader', TAKING_OVER));
      return;
    }
    this.#passOn(requester, request, now);
  }

  /**
   * Handles the leader's reply to a forwarded request. The leader can confirm a change before this node has applied it.
   * The reply then waits, so that the client's next read on this node shows the change (read-your-writes).
   */
  forwardReply(forwardId: number, reply: ClientReply, now: Instant): void {
    const { pending, out } = this.#parts;
    const client = this.#sessionForwards.take(forwardId);
    if (client !== null) out.answer(client, reply);
    const waiting = pending.takeForward(forwardId);
    if (waiting === null) return;
    if (reply.ok && isTrueOnceApplied(reply.value)) this.#awaitApplied(reply.value, waiting.requester, now);
    else if (reply.ok && reply.value.kind === 'committed')
      this.#awaitApplied(reply.value, waiting.requester, now, waiting.untilApplied);
    else out.answer(waiting.requester, reply);
  }

  /** A quorum has confirmed the read. It is answered once `index` is applied. */
  readConfirmed(readId: number, index: number, now: Instant): void {
    const requester = this.#parts.pending.takeRead(readId);
    if (requester !== null) this.#awaitApplied({ kind: 'current', index }, requester, now);
  }

  readRefused(readId: number): void {
    const requester = this.#parts.pending.takeRead(readId);
    const why = 'Leadership moved while the read was being confirmed; try again.';
    if (requester !== null) this.#parts.out.answer(requester, refused('noLeader', why));
  }

  /** `withTerm`: the requester is a joining node, which needs the entry's term too (see `RaftOptions.admission`). */
  committed(
    at: { readonly index: number; readonly term: number },
    result: Result<null>,
    withTerm = false,
  ): void {
    const waiting = this.#parts.pending.committed(at.index, at.term);
    if (waiting === null) return;
    const why = 'Another leader overwrote the command in the log; nothing was changed.';
    const committed = { kind: 'committed', index: at.index, ...(withTerm && { term: at.term }) } as const;
    const answer = result.ok ? accepted(committed) : result;
    this.#parts.out.answer(waiting.requester, waiting.own ? answer : refused('notLeader', why));
  }

  /** Answers the requests that were waiting for entries which are now applied. */
  applied(): void {
    const { pending, applied, out } = this.#parts;
    out.answerAll(pending.applied(applied.state().appliedIndex));
  }

  tick(now: Instant): void {
    for (const requester of this.#sessionForwards.takeOverdue(now.monotonicMs))
      this.#parts.out.answer(
        requester,
        refused('noLeader', 'The leader did not answer in time; try again shortly.'),
      );
  }

  /**
   * Fails the forwarded session requests at once, so that clients reach the next leader before it rebalances queues.
   */
  leaderChanged(): void {
    for (const requester of this.#sessionForwards.takeAll())
      this.#parts.out.answer(requester, LEADER_CHANGED);
  }

  #routeSession(requester: Requester, request: SessionRequest, now: Instant): Result<null> {
    const { raft, applied, out, takeId, decide } = this.#parts;
    const status = raft.status();
    if (status.role === 'leader') {
      if (!mayDecide(status, applied.state())) return refused('noLeader', TAKING_OVER);
      decide(requester, request, now);
      return accepted(null);
    }
    if (status.leader === null || requester.kind === 'peer') return refused('noLeader', NO_LEADER);
    const forwardId = takeId();
    const party = partyOfRequest(applied.state(), request);
    const evicted = this.#sessionForwards.add(forwardId, requester, request, party, now.monotonicMs);
    if (evicted === null) return TOO_MANY_REPORTS;
    for (const other of evicted) out.answer(other, TOO_MANY_REPORTS);
    out.push({ kind: 'send', to: status.leader, message: { kind: 'forward', forwardId, request } });
    return accepted(null);
  }

  #passOn(requester: Requester, request: ClientRequest, now: Instant): void {
    const { raft, pending, out, takeId } = this.#parts;
    if (request.type === 'heartbeat')
      out.push({ kind: 'heartbeat', heartbeatId: null, heartbeat: request.heartbeat });
    const { leader } = raft.status();
    if (leader === null || requester.kind === 'peer') {
      out.answer(requester, refused('noLeader', NO_LEADER));
      return;
    }
    const fit = checkRequest(request);
    if (!fit.ok) {
      out.answer(requester, fit);
      return;
    }
    const forwardId = takeId();
    const untilApplied =
      request.type === 'alignGroup' ||
      request.type === 'brokerSet' ||
      request.type === 'changeMembers' ||
      (request.type === 'propose' && request.untilApplied === true);
    pending.waitForForward(forwardId, requester, untilApplied, now.monotonicMs);
    out.push({ kind: 'send', to: leader, message: { kind: 'forward', forwardId, request } });
  }

  #readBarrier(requester: Requester, isLeaseEnough: boolean, now: Instant): void {
    const { raft, pending, out, takeId } = this.#parts;
    const { leaseUntilMs, hasCommittedInTerm, commitIndex } = raft.status();
    if (isLeaseEnough && hasCommittedInTerm && now.monotonicMs < leaseUntilMs) {
      out.answer(requester, accepted({ kind: 'current', index: commitIndex }));
      return;
    }
    const readId = takeId();
    pending.waitForRead(readId, requester, now.monotonicMs);
    if (raft.requestRead(readId, now.monotonicMs)) return;
    pending.takeRead(readId);
    out.answer(requester, refused('noLeader', 'This leader cannot confirm reads yet; try again shortly.'));
  }

  #awaitApplied(value: IndexedValue, requester: Requester, now: Instant, untilApplied = true): void {
    this.#parts.pending.waitForApplied(value, requester, untilApplied, now.monotonicMs);
    this.applied();
  }
}
