/**
 * Exponential backoff between handovers for slow writes. When all nodes are short of processor time, each looks slow in
 * turn, and leadership would circle among them while nothing commits. The backoff holds for the whole tier: every node
 * repeats the count in its report, so that a successor knows why it leads.
 */
import type { NodeReport } from '../leader/messages.ts';
import { type Instant, pauseMs } from '../primitives/instant.ts';

const BACKOFF_MS = { first: 120_000, longest: 960_000 } as const;
/** After this long without such a handover, the count starts again. */
const FORGOTTEN_AFTER_MS = 2 * BACKOFF_MS.longest;

export class HandoverBackoff {
  #count = 0;
  #lastMs = Number.NEGATIVE_INFINITY;

  allows(now: Instant): boolean {
    return now.monotonicMs - this.#lastMs >= pauseMs(BACKOFF_MS, this.#count);
  }

  /** A transfer that fails counts too, because nothing commits while it is tried. */
  handedOver(now: Instant): void {
    this.#count = this.#recentCount(now) + 1;
    this.#lastMs = now.monotonicMs;
  }

  report(now: Instant): NodeReport['slowHandovers'] {
    const count = this.#recentCount(now);
    return count === 0 ? undefined : { count, lastMsAgo: Math.round(now.monotonicMs - this.#lastMs) };
  }

  /** Only a higher count is news. Taking the time of an echoed report would prolong the backoff by each message's delay. */
  receive(reported: NodeReport['slowHandovers'], now: Instant): void {
    if (reported === undefined || reported.count <= this.#recentCount(now)) return;
    this.#count = reported.count;
    this.#lastMs = now.monotonicMs - reported.lastMsAgo;
  }

  #recentCount(now: Instant): number {
    return now.monotonicMs - this.#lastMs < FORGOTTEN_AFTER_MS ? this.#count : 0;
  }
}
