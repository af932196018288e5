/** Real time for model servers. Thousands of timers share few wake-ups, which would otherwise be most of their cost. */
import { type SeededRandom, seededRandom } from '../../../../src/core/primitives/seeded-random.ts';
import type { Ground } from '../ground.ts';

/** A shorter delay counts as none, and a longer one ends at the next multiple of this. */
const RESOLUTION_MS = 10;

type Timer = { action: (() => void) | null };

export class RealGround implements Ground {
  readonly random: SeededRandom;
  /** In the order of their calls, which keeps the segments of a connection in order. */
  readonly #immediate: Timer[] = [];
  readonly #byDueMs = new Map<number, Timer[]>();

  constructor(seed: number) {
    this.random = seededRandom(seed);
  }

  nowMs(): number {
    return performance.now();
  }

  after(delayMs: number, action: () => void): () => void {
    const timer: Timer = { action };
    if (delayMs >= RESOLUTION_MS) this.#slotAfter(delayMs).push(timer);
    else if (this.#immediate.push(timer) === 1) setImmediate(() => run(this.#immediate));
    return () => {
      timer.action = null;
    };
  }

  #slotAfter(delayMs: number): Timer[] {
    const dueMs = Math.ceil((this.nowMs() + delayMs) / RESOLUTION_MS) * RESOLUTION_MS;
    const known = this.#byDueMs.get(dueMs);
    if (known !== undefined) return known;
    const slot: Timer[] = [];
    this.#byDueMs.set(dueMs, slot);
    const wake = (): void => {
      // Node's timers can fire early, and a pause of writes would then never end.
      const leftMs = dueMs - this.nowMs();
      if (leftMs > 0) setTimeout(wake, Math.ceil(leftMs) + 1).unref();
      else {
        this.#byDueMs.delete(dueMs);
        run(slot);
      }
    };
    wake();
    return slot;
  }
}

/** Also runs the timers that are added meanwhile. */
function run(timers: Timer[]): void {
  for (const { action } of timers) action?.();
  timers.length = 0;
}
