/**
 * A leader whose disk writes are slow hands its leadership over. This file puts an exponential backoff between such
 * handovers. When all nodes are short of processor time, each looks slow in turn, and leadership would circle among
 * them while nothing commits. Every node reports the number of recent handovers to the others, so the next leader
 * continues the same backoff.
 */
import type { NodeReport } from '../leader/messages.ts';
import { type Instant, pauseMs } from '../primitives/instant.ts';

const BACKOFF_MS = { first: 120_000, longest: 960_000 } as const;
/** The backoff is reset after this long without a handover for slow disk writes. */
const FORGOTTEN_AFTER_MS = 2 * BACKOFF_MS.longest;

export class HandoverBackoff {
  #count = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  allows(now: Instant): boolean {
    return now.monotonicMs - this.#lastMs >= pauseMs(BACKOFF_MS, this.#count);
  }

  /**
   * Counts an attempt to hand leadership over. A failed attempt counts too, because nothing can be committed during it.
   */
  handedOver(now: Instant): void {
    this.#count = this.#recentCount(now) + 1;
    this.#lastMs = now.monotonicMs;
  }

  report(now: Instant): NodeReport['slowHandovers'] {
    const count = this.#recentCount(now);
    return count === 0 ? undefined : { count, lastMsAgo: Math.round(now.monotonicMs - this.#lastMs) };
  }

  /**
   * Adopts another node's count of handovers, but only if it is higher. The nodes repeat each other's reports, so
   * adopting the time of an equal count would prolong the backoff by the delay of each message.
   */
  receive(reported: NodeReport['slowHandovers'], now: Instant): void {
    if (reported === undefined || reported.count <= this.#recentCount(now)) return;
    this.#count = reported.count;
    this.#lastMs = now.monotonicMs - reported.lastMsAgo;
  }

  #recentCount(now: Instant): number {
    return now.monotonicMs - this.#lastMs < FORGOTTEN_AFTER_MS ? this.#count : 0;
  }
}
