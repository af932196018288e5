/**
 * Whether this node's tier has been replaced by a recovered or restored one. A node that meets a running successor acts at
 * once, because it may have no majority with which to commit that. It then manages nothing, probes no Redis server and names
 * no master, until an operator resumes the tier.
 */

import { commandLine } from '../primitives/command-line.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Command } from '../state/command.ts';
import type { MetadataState } from '../state/state.ts';
import { isSucceededBy } from '../state/tier/succession.ts';
import type { Successor } from '../state/tier/succession-state.ts';
import type { ClientRequest } from './requests.ts';

const PROPOSE_AGAIN_MS = 1_000;
/** A node dials its peers every second. So a successor that it has not met for this time no longer runs at their addresses. */
const GONE_AFTER_MS = 5_000;

export class Replacement {
  readonly #state: () => MetadataState;
  #met: Successor | null = null;
  #metMs = Number.NEGATIVE_INFINITY;
  #predecessorMetMs = Number.NEGATIVE_INFINITY;
  #proposeDueMs = Number.NEGATIVE_INFINITY;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  /** Takes the authenticated rank of another tier that runs. This tier stops if that tier succeeds it. */
  meet(other: Successor, nowMs: number): void {
    this.noteRunning(other.rank.id, nowMs);
    if (!isSucceededBy(this.#state(), other.rank)) return;
    this.#met = other;
    this.#metMs = nowMs;
  }

  /** Notes that a node of another tier runs. Unlike {@link meet}, this never stops this tier. */
  noteRunning(tierId: string, nowMs: number): void {
    if (this.#state().predecessors.includes(tierId)) this.#predecessorMetMs = nowMs;
  }

  /** Whether a node of a tier that this one has replaced runs, and reaches this node. */
  meetsPredecessor(nowMs: number): boolean {
    return nowMs - this.#predecessorMetMs < GONE_AFTER_MS;
  }

  /** Ends a stop that is not committed. A successor that still runs is soon met again. */
  forgetMeeting(): void {
    this.#met = null;
  }

  successor(): Successor | null {
    const state = this.#state();
    // A node that is still replaying its log may learn only later that its own tier has the higher rank.
    if (this.#met !== null && !isSucceededBy(state, this.#met.rank)) this.#met = null;
    // From the commit on only the state counts, so that a snapshot can end the stop too.
    if (state.successor !== null) this.#met = null;
    return state.successor ?? this.#met;
  }

  /** A stopped node refuses every request but those of `pollux tier resume`, and those too while it meets the successor. */
  admit(self: NodeName, request: ClientRequest, nowMs: number): Result<null> {
    const successor = this.successor();
    if (successor === null) return accepted(null);
    const type = request.type === 'propose' ? request.command.type : null;
    if (type !== 'tier.resume' && type !== 'tier.raiseLevel')
      return refused('noLeader', replacedText(self, successor));
    if (nowMs - this.#metMs < GONE_AFTER_MS)
      return refused(
        'preflightFailed',
        `This tier stays stopped, because ${self} has just met its successor. Stop all nodes of that tier, and try again in a moment.`,
      );
    // A stop that this node has not committed yet must not follow the operator's command into the log.
    this.#proposeDueMs = nowMs + PROPOSE_AGAIN_MS;
    return accepted(null);
  }

  /** The command that tells the other nodes, if it is due. */
  takeCommand(nowMs: number): Command | null {
    const successor = this.successor();
    if (successor === null || this.#state().successor !== null) return null;
    if (nowMs < this.#proposeDueMs) return null;
    this.#proposeDueMs = nowMs + PROPOSE_AGAIN_MS;
    return { type: 'tier.noteSuccessor', successor };
  }
}

export const replacedText = (node: NodeName, { rank, provenBy }: Successor): string =>
  `Node ${node} names no master and manages nothing, because a recovery or restore has replaced its tier with tier ${rank.id}, as ${provenBy} has proven. ` +
  "If that tier is in use, stop this node, move its data directory away, and add it to that tier with 'pollux member add'. " +
  `If that tier was a rehearsal or was given up, stop its nodes, and then run: ${commandLine('tier resume', [rank.id])}`;
