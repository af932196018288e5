/**
 * Bookkeeping for requests in flight: who waits for what, the commands of the next append, and the effects of one step.
 * Every wait has a deadline, so a caller always gets an answer, even if only that the outcome is unknown.
 */
import type { CoordinatorEffect, Requester } from '../leader/effects.ts';
import type { CoordinatorMessage } from '../leader/messages.ts';
import type { ClientReply, ReplyValue } from '../leader/requests.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { type Result, refused } from '../primitives/refusal.ts';
import type { RaftCore } from '../raft/raft-core.ts';
import type { RaftEnvelope } from '../raft/types.ts';
import type { Command } from '../state/command.ts';
import { encodeCommand } from '../state/command-codec.ts';
import type { NodeEffect } from './ports.ts';

type Waiting = { readonly requester: Requester; readonly deadlineMs: number };
type WaitingForIndex = Waiting & { readonly term: number };
/** A request that was forwarded to the leader. `untilApplied`: it fails unless this node applies the outcome in time. */
type Forwarded = Waiting & { readonly untilApplied: boolean };
export type IndexedValue = ReplyValue & { readonly index: number };
/** A reply that waits until this node has applied its index. At `releaseMs`, if it has one, it is sent anyway. */
type Barrier = Waiting & { readonly value: IndexedValue; readonly releaseMs: number | null };

/**
 * How long a follower holds the reply to a change that it has not applied, unless the request says `untilApplied`. The
 * change is committed, so a follower whose disk hangs must not make it look like a failure.
 */
export const LONGEST_HOLD_MS = 1_000;

type Answer = { readonly requester: Requester; readonly reply: ClientReply };

const outcomeUnknown = (requester: Requester, code: 'timedOut' | 'notLeader'): Answer => ({
  requester,
  reply: refused(
    code,
    code === 'timedOut'
      ? 'No answer in time; the change may or may not have been made. Check the current state before trying again.'
      : 'Leadership moved while the request was under way; the change may or may not have been made. Check the current state before trying again.',
  ),
});

const answerOf = ({ requester, value }: Barrier): Answer => ({ requester, reply: { ok: true, value } });

export type PendingRequests = ReturnType<typeof createPendingRequests>;

export function createPendingRequests(requestTimeoutMs: number) {
  /** Proposed commands by log index. */
  const proposals = new Map<number, WaitingForIndex>();
  /** Requests handed to the leader, by forward id. */
  const forwards = new Map<number, Forwarded>();
  /** Reads that wait for a quorum, by read id. */
  const reads = new Map<number, Waiting>();
  let barriers: Barrier[] = [];
  let nextDeadlineCheckMs = 0;

  const size = (): number => proposals.size + forwards.size + reads.size + barriers.length;

  return {
    /** Whether too many requests are in flight. `unappended` adds the commands that are not in the log yet. */
    isFull: (unappended: number): boolean => size() + unappended >= LIMITS.requestsInFlight,

    waitForCommit(index: number, term: number, requester: Requester, nowMs: number): void {
      proposals.set(index, { requester, term, deadlineMs: nowMs + requestTimeoutMs });
    },

    /**
     * The requester waiting for the entry at `index`. `own` is false if another leader's entry has overwritten its
     * command.
     */
    committed(index: number, term: number): { readonly requester: Requester; readonly own: boolean } | null {
      const waiting = proposals.get(index);
      if (waiting === undefined) return null;
      proposals.delete(index);
      return { requester: waiting.requester, own: waiting.term === term };
    },

    waitForForward(forwardId: number, requester: Requester, untilApplied: boolean, nowMs: number): void {
      forwards.set(forwardId, { requester, untilApplied, deadlineMs: nowMs + requestTimeoutMs });
    },
    takeForward(forwardId: number): Pick<Forwarded, 'requester' | 'untilApplied'> | null {
      const waiting = forwards.get(forwardId);
      forwards.delete(forwardId);
      return waiting ?? null;
    },

    waitForRead(readId: number, requester: Requester, nowMs: number): void {
      reads.set(readId, { requester, deadlineMs: nowMs + requestTimeoutMs });
    },
    takeRead(readId: number): Requester | null {
      const waiting = reads.get(readId);
      reads.delete(readId);
      return waiting?.requester ?? null;
    },

    waitForApplied(value: IndexedValue, requester: Requester, untilApplied: boolean, nowMs: number): void {
      const deadlineMs = untilApplied ? nowMs + requestTimeoutMs : Number.POSITIVE_INFINITY;
      const releaseMs = untilApplied ? null : nowMs + Math.min(LONGEST_HOLD_MS, requestTimeoutMs);
      barriers.push({ value, requester, deadlineMs, releaseMs });
    },
    applied(appliedIndex: number): Answer[] {
      if (barriers.length === 0) return [];
      const reached = barriers.filter(({ value }) => value.index <= appliedIndex);
      if (reached.length > 0) barriers = barriers.filter(({ value }) => value.index > appliedIndex);
      return reached.map(answerOf);
    },
    /** Takes the replies that have been held for `LONGEST_HOLD_MS`. */
    release(nowMs: number): Answer[] {
      const isDue = ({ releaseMs }: Barrier): boolean => releaseMs !== null && releaseMs <= nowMs;
      const due = barriers.filter(isDue);
      if (due.length > 0) barriers = barriers.filter((barrier) => !isDue(barrier));
      return due.map(answerOf);
    },

    /** This node is no longer the leader, so the outcome of its pending proposals and reads is unknown. */
    leadershipLost(): Answer[] {
      const answers = [...proposals.values(), ...reads.values()].map(({ requester }) =>
        outcomeUnknown(requester, 'notLeader'),
      );
      proposals.clear();
      reads.clear();
      return answers;
    },

    expire(nowMs: number): Answer[] {
      if (nowMs < nextDeadlineCheckMs) return [];
      nextDeadlineCheckMs = nowMs + requestTimeoutMs / 20;
      const answers: Answer[] = [];
      for (const waiting of [proposals, forwards, reads]) {
        for (const [key, { requester, deadlineMs }] of waiting) {
          if (deadlineMs > nowMs) continue;
          waiting.delete(key);
          answers.push(outcomeUnknown(requester, 'timedOut'));
        }
      }
      for (const barrier of barriers.filter(({ deadlineMs }) => deadlineMs <= nowMs)) {
        answers.push(outcomeUnknown(barrier.requester, 'timedOut'));
      }
      barriers = barriers.filter(({ deadlineMs }) => deadlineMs > nowMs);
      return answers;
    },
  };
}

/** Collects the effects of one step, in order. Nothing is performed here. */
export class OutgoingEffects {
  #effects: NodeEffect[] = [];

  push(effect: NodeEffect): void {
    this.#effects.push(effect);
  }

  raft(envelopes: readonly RaftEnvelope[]): void {
    for (const { to, message } of envelopes)
      this.push({ kind: 'send', to, message: { kind: 'raft', message } });
  }

  coordinator(to: NodeName, message: CoordinatorMessage): void {
    this.push({ kind: 'send', to, message: { kind: 'coordinator', message } });
  }

  /** Sends the reply to a client of this node, or to the node that forwarded its client's request. */
  answer(requester: Requester, reply: ClientReply): void {
    if (requester.kind === 'local') {
      this.push({ kind: 'reply', requestId: requester.requestId, reply });
      return;
    }
    const message = { kind: 'forwardReply', forwardId: requester.forwardId, reply } as const;
    this.push({ kind: 'send', to: requester.node, message });
  }

  answerAll(answers: readonly { readonly requester: Requester; readonly reply: ClientReply }[]): void {
    for (const { requester, reply } of answers) this.answer(requester, reply);
  }

  take(): readonly NodeEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}

type Proposal = Extract<CoordinatorEffect, { kind: 'propose' }>;

const NONE: readonly Proposal[] = [];

/**
 * Commands that are waiting to be appended to the log. Those of one turn of the event loop are appended together. Each
 * requester then either waits for its log index, or is told at once that Raft did not accept the command.
 */
export class Proposals {
  readonly #checkLevel: (command: Command) => Result<null>;
  #unappended: Proposal[] = [];

  /**
   * `checkLevel` says whether the feature level allows a command, that is, whether all nodes know it. Every command is
   * checked with it before it is appended.
   */
  constructor(checkLevel: (command: Command) => Result<null>) {
    this.#checkLevel = checkLevel;
  }

  get count(): number {
    return this.#unappended.length;
  }

  add(proposal: Proposal): void {
    this.#unappended.push(proposal);
  }

  /** Appends all waiting commands at once. Returns them if Raft did not accept them. */
  appendTo(
    raft: RaftCore,
    pending: PendingRequests,
    out: OutgoingEffects,
    now: Instant,
  ): readonly Proposal[] {
    if (this.count === 0) return NONE;
    const proposals = this.#unappended.filter((proposal) => this.#isKnownToAll(proposal, out));
    this.#unappended = [];
    if (proposals.length === 0) return NONE;
    const encoded = proposals.map(({ command }) => encodeCommand(command));
    const appended = raft.propose(encoded, now.monotonicMs);
    proposals.forEach(({ requester }, position) => {
      if (requester === null) return;
      const index = appended?.indexes[position];
      if (appended === null || index === undefined) {
        const why = 'Leadership moved before the command was accepted; nothing was changed.';
        out.answer(requester, refused('notLeader', why));
      } else pending.waitForCommit(index, appended.term, requester, now.monotonicMs);
    });
    return appended === null ? proposals : NONE;
  }

  /**
   * Whether the feature level allows the command. If not, its requester is refused. Without a requester an error is
   * logged, because the rule that proposed the command should have checked the level.
   */
  #isKnownToAll({ command, requester }: Proposal, out: OutgoingEffects): boolean {
    const checked = this.#checkLevel(command);
    if (checked.ok) return true;
    const fields = { type: command.type, refusal: checked.refusal };
    if (requester === null) out.push({ kind: 'log', level: 'error', event: 'proposal.aboveLevel', fields });
    else out.answer(requester, checked);
    return false;
  }
}
