/** Keeps all searches of this node to a small share of each master's time. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClockPort } from '../core/node/ports.ts';
import { SEARCH_LIMITS } from '../core/primitives/message-life.ts';

const { brokerShare, burstMs } = SEARCH_LIMITS;

export class SearchPace {
  readonly #clock: ClockPort;
  /** For each master, the time at which its searches will have paid for their work by resting. */
  readonly #paidMs = new Map<string, number>();

  constructor(clock: ClockPort) {
    this.#clock = clock;
  }

  /** The cost of `work` is its duration without the `networkMs` that any request to this master takes. */
  async run<Value>(master: string, networkMs: number, work: () => Promise<Value>): Promise<Value> {
    const restMs = (this.#paidMs.get(master) ?? 0) - burstMs / brokerShare - this.nowMs();
    if (restMs > 0) await sleep(restMs);
    const startedMs = this.nowMs();
    const value = await work();
    const endedMs = this.nowMs();
    for (const [other, paidMs] of this.#paidMs) if (paidMs < startedMs) this.#paidMs.delete(other);
    const costMs = Math.max(0, endedMs - startedMs - networkMs);
    this.#paidMs.set(master, (this.#paidMs.get(master) ?? startedMs) + costMs / brokerShare);
    return value;
  }

  nowMs(): number {
    return this.#clock.now().monotonicMs;
  }
}
