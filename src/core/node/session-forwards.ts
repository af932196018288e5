/**
 * Requests of producers and consumers that a follower has passed on. The leader holds thousands of them open, so they are
 * counted apart from those of operators and brokers. They change nothing, so their outcome is never in doubt.
 */
import type { Requester } from '../leader/effects.ts';
import type { SessionRequest } from '../leader/session-requests.ts';
import { FairQuota } from '../primitives/fair-limits.ts';
import { SESSION_LIMITS } from '../sessions/limits.ts';

export class SessionForwards {
  /** The forwarded requests by forward id, in the order of their deadlines. */
  readonly #waiting = new Map<number, { readonly requester: Requester; readonly deadlineMs: number }>();
  readonly #requests = new FairQuota<number>(SESSION_LIMITS.forwards);
  readonly #bytes = new FairQuota<number>(SESSION_LIMITS.forwardBytes);

  /**
   * Records a forwarded request of the application `party`. Returns the requesters that were evicted to make room for it,
   * or null if the limits on requests and bytes have no room for it.
   */
  add(
    forwardId: number,
    requester: Requester,
    request: SessionRequest,
    party: string,
    nowMs: number,
  ): Requester[] | null {
    const bytes = JSON.stringify(request).length;
    const forCount = this.#requests.evictionsFor(party);
    const forBytes = this.#bytes.evictionsFor(party, bytes);
    if (forCount === null || forBytes === null) return null;
    const evicted = [...forCount, ...forBytes].flatMap((id) => this.take(id) ?? []);
    this.#requests.set(forwardId, party);
    this.#bytes.set(forwardId, party, bytes);
    this.#waiting.set(forwardId, { requester, deadlineMs: nowMs + SESSION_LIMITS.forwardMs });
    return evicted;
  }

  take(forwardId: number): Requester | null {
    const waiting = this.#waiting.get(forwardId);
    if (waiting === undefined) return null;
    this.#waiting.delete(forwardId);
    this.#requests.delete(forwardId);
    this.#bytes.delete(forwardId);
    return waiting.requester;
  }

  takeOverdue(nowMs: number): Requester[] {
    const overdue: Requester[] = [];
    for (const [forwardId, { requester, deadlineMs }] of this.#waiting) {
      if (deadlineMs > nowMs) break;
      this.take(forwardId);
      overdue.push(requester);
    }
    return overdue;
  }

  takeAll(): Requester[] {
    return this.takeOverdue(Number.POSITIVE_INFINITY);
  }
}
