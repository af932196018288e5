/**
 * Requests of producers and consumers that a follower has passed on. The leader holds thousands of them open, so they are
 * counted apart from those of operators and brokers. They change nothing, so their outcome is never in doubt.
 */
import type { Requester } from '../leader/effects.ts';
import type { SessionRequest } from '../leader/session-requests.ts';
import { SESSION_LIMITS } from '../sessions/limits.ts';

export class SessionForwards {
  /** The forwarded requests by forward id, in the order of their deadlines. */
  readonly #waiting = new Map<
    number,
    { readonly requester: Requester; readonly bytes: number; readonly deadlineMs: number }
  >();
  #bytes = 0;

  /** Records a forwarded request. Returns false if too many requests, or too many bytes, are waiting already. */
  add(forwardId: number, requester: Requester, request: SessionRequest, nowMs: number): boolean {
    const bytes = JSON.stringify(request).length;
    if (this.#waiting.size >= SESSION_LIMITS.forwards || this.#bytes + bytes > SESSION_LIMITS.forwardBytes)
      return false;
    this.#bytes += bytes;
    this.#waiting.set(forwardId, { requester, bytes, deadlineMs: nowMs + SESSION_LIMITS.forwardMs });
    return true;
  }

  take(forwardId: number): Requester | null {
    const waiting = this.#waiting.get(forwardId);
    if (waiting === undefined) return null;
    this.#waiting.delete(forwardId);
    this.#bytes -= waiting.bytes;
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
