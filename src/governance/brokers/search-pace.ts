/** Keeps all searches of this node to a small share of each master's time. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClockPort } from '../../core/node/ports.ts';
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';

const { brokerShare, burstMs } = SEARCH_LIMITS;

/** A result, and how much of the master's time it has taken. */
export type Metered<Value> = { readonly value: Value; readonly costMs: number };

export class SearchPace {
  readonly #clock: ClockPort;
  /**
   * For each master, the time until which searches would have to pause to bring their use of the master down to
   * `brokerShare`.
   */
  readonly #paidMs = new Map<string, number>();

  constructor(clock: ClockPort) {
    this.#clock = clock;
  }

  /** Like {@link runMetered}, and charges the work with its duration minus `networkMs`, the round trip to this master. */
  run<Value>(master: string, networkMs: number, work: () => Promise<Value>): Promise<Value> {
    return this.runMetered(master, async () => {
      const startedMs = this.nowMs();
      const value = await work();
      return { value, costMs: this.nowMs() - startedMs - networkMs };
    });
  }

  /** Runs `work`, after a pause if searches have used up their share of the master's time. */
  async runMetered<Value>(master: string, work: () => Promise<Metered<Value>>): Promise<Value> {
    const restMs = (this.#paidMs.get(master) ?? 0) - burstMs / brokerShare - this.nowMs();
    if (restMs > 0) await sleep(restMs);
    const startedMs = this.nowMs();
    const { value, costMs } = await work();
    for (const [other, paidMs] of this.#paidMs) if (paidMs < startedMs) this.#paidMs.delete(other);
    this.#paidMs.set(master, (this.#paidMs.get(master) ?? startedMs) + Math.max(0, costMs) / brokerShare);
    return value;
  }

  nowMs(): number {
    return this.#clock.now().monotonicMs;
  }
}
