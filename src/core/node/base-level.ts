/**
 * What a node does while its tier is below {@link BASE_LEVEL}: it replays its log and votes, and has the level raised.
 * A majority is enough for that. The handshake keeps older releases out, and to wait for a lost node would leave the tier
 * without failovers.
 */
import type { ClientRequest } from '../leader/requests.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import type { Command } from '../state/command.ts';
import type { MetadataState } from '../state/state.ts';
import { BASE_LEVEL } from '../state/state-parts.ts';
import { AWAITS_RAISE, AWAITS_RETENTION, awaitsRetention, isBelowBaseLevel } from '../state/tier/upgrade.ts';

const PROPOSE_AGAIN_MS = 1_000;

/**
 * Refuses work on a state below the base level. A node that has not caught up may be replaying the log of a tier that was
 * raised long ago, so its refusal sends the client to another node.
 */
export function checkBaseLevel(state: MetadataState, isCaughtUp: () => boolean): Result<null> {
  if (!isBelowBaseLevel(state)) return accepted(null);
  return isCaughtUp() && awaitsRetention(state)
    ? refused('upgradeUnfinished', AWAITS_RETENTION)
    : refused('noLeader', AWAITS_RAISE);
}

/**
 * Admits the read barriers by which a node learns that it has caught up, and a raise that trims nothing unasked. The leader
 * checks that too, because the node that took the request may not know the topics yet.
 */
export function isServedBelowBaseLevel(request: ClientRequest, state: MetadataState): boolean {
  if (request.type === 'readBarrier') return true;
  if (request.type !== 'propose' || request.command.type !== 'tier.raiseLevel') return false;
  return !awaitsRetention(state) || request.command.keepAcknowledgedMs !== undefined;
}

export class BaseLevelRaise {
  #dueMs = Number.NEGATIVE_INFINITY;

  /** The command that is due now, if any. Followers propose it too, because a leader of 0.6.0 would wait for its operator. */
  takeCommand(state: MetadataState, nowMs: number): Command | null {
    if (awaitsRetention(state) || nowMs < this.#dueMs) return null;
    this.#dueMs = nowMs + PROPOSE_AGAIN_MS;
    return { type: 'tier.raiseLevel', level: BASE_LEVEL };
  }
}
