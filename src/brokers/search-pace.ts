/** Keeps all searches of this node to a small share of each master's time. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClockPort } from '../core/node/ports.ts';
import { SEARCH_LIMITS } from '../core/primitives/message-life.ts';

const { brokerShare, burstMs } = SEARCH_LIMITS;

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

  /**
   * Runs `work`, after a pause if searches have used up their share of the master's time. The work is charged with its
   * duration minus `networkMs`, the round trip to this master.
   */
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
