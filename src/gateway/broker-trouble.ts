/**
 * Distinguishes a broker's persistent error from a transient one. A consumer retries after both, and reports the error
 * again for as long as it lasts.
 */
import type { Refusal } from '../core/primitives/refusal.ts';
import { GATEWAY_LIMITS } from './limits.ts';

export class BrokerTrouble {
  #firstMs = 0;
  #lastMs = Number.NEGATIVE_INFINITY;
  #lasting: Refusal | null = null;

  note(code: string, message: string, nowMs: number): void {
    if (code !== 'brokerRefused' && code !== 'brokerUnreachable') return;
    if (this.#isOver(nowMs)) {
      this.#firstMs = nowMs;
      this.#lasting = null;
    }
    this.#lastMs = nowMs;
    if (nowMs - this.#firstMs >= GATEWAY_LIMITS.troubleMs[code]) this.#lasting = { code, message };
  }

  /** Returns the persistent error, if there is one. A caller gets it instead of an empty list of messages. */
  lasting(nowMs: number): Refusal | null {
    return this.#isOver(nowMs) ? null : this.#lasting;
  }

  #isOver(nowMs: number): boolean {
    return nowMs - this.#lastMs > GATEWAY_LIMITS.troubleMs.over;
  }
}
