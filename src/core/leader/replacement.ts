/**
 * Whether this node's tier has been replaced by a recovered or restored one. A node acts on a proof at once, because it may
 * have no majority with which to commit it. From then on it manages nothing, probes no Redis server and names no master.
 */

import type { NodeName } from '../primitives/identifiers.ts';
import type { Command } from '../state/command.ts';
import type { MetadataState } from '../state/state.ts';
import { isSucceededBy } from '../state/tier/succession.ts';
import { SUCCESSION_LEVEL, type Successor } from '../state/tier/succession-state.ts';

const PROPOSE_AGAIN_MS = 1_000;

export class Replacement {
  readonly #state: () => MetadataState;
  #met: Successor | null = null;
  #proposeDueMs = Number.NEGATIVE_INFINITY;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  /** Takes the authenticated rank of another tier. Returns whether that tier succeeds this one. */
  meet(other: Successor): boolean {
    if (!isSucceededBy(this.#state(), other.rank)) return false;
    this.#met = other;
    return true;
  }

  successor(): Successor | null {
    const state = this.#state();
    // A node that is still replaying its log may learn only later that its own tier has the higher rank.
    if (this.#met !== null && !isSucceededBy(state, this.#met.rank)) this.#met = null;
    return state.successor ?? this.#met;
  }

  /** The command that tells the other nodes, if it is due. */
  takeCommand(nowMs: number): Command | null {
    const successor = this.successor();
    const state = this.#state();
    if (successor === null || state.successor !== null || state.featureLevel < SUCCESSION_LEVEL) return null;
    if (nowMs < this.#proposeDueMs) return null;
    this.#proposeDueMs = nowMs + PROPOSE_AGAIN_MS;
    return { type: 'tier.noteSuccessor', successor };
  }
}

export const replacedText = (node: NodeName, { rank, provenBy }: Successor): string =>
  `Node ${node} names no master and manages nothing, because a recovery or restore has replaced its tier with tier ${rank.id}, as ${provenBy} has proven. ` +
  "Stop the node, move its data directory away, and add it to that tier with 'pollux member add'.";
