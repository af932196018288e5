/**
 * Spaces the probes that need a new connection. These cost far more than probes on an open connection. After a start, or
 * while an IDC is down, thousands are due at once, and would hold the node's thread until its peers give it up.
 */
import type { ClockPort, TimerPort } from '../core/node/ports.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { RateLimit } from '../core/primitives/rate-limit.ts';

const WINDOW_MS = 100;

type Ports = { readonly clock: ClockPort; readonly timers: TimerPort };

export class DialQueue {
  readonly #ports: Ports;
  readonly #limit: RateLimit;
  /** Oldest first, and at most one for each server. */
  readonly #waiting = new Set<() => void>();
  #isTimerSet = false;

  constructor(ports: Ports, perSecond: number = LIMITS.dialsPerSecond) {
    this.#limit = new RateLimit((perSecond * WINDOW_MS) / 1_000, WINDOW_MS);
    this.#ports = ports;
  }

  /** Runs `dial` now if the limit allows it, and otherwise in its turn. Adding a waiting one again changes nothing. */
  add(dial: () => void): void {
    this.#waiting.add(dial);
    this.#drain();
  }

  remove(dial: () => void): void {
    this.#waiting.delete(dial);
  }

  #drain(): void {
    for (const dial of this.#waiting) {
      if (!this.#limit.take(this.#ports.clock.now())) break;
      this.#waiting.delete(dial);
      dial();
    }
    if (this.#waiting.size === 0 || this.#isTimerSet) return;
    this.#isTimerSet = true;
    this.#ports.timers.after(WINDOW_MS, () => {
      this.#isTimerSet = false;
      this.#drain();
    });
  }
}
