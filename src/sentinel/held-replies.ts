/**
 * Replies that are held until a condition is true. One timer polls all of them. A connection has at most one,
 * which bounds their number.
 */

import type { ClockPort } from '../core/node/ports.ts';

const LOOK_INTERVAL_MS = 5;

type Held = { readonly isReady: () => boolean; readonly untilMs: number; readonly release: () => void };

export class HeldReplies {
  readonly #clock: ClockPort;
  readonly #held = new Set<Held>();
  #timer: NodeJS.Timeout | undefined;

  constructor(clock: ClockPort) {
    this.#clock = clock;
  }

  /** Resolves once `isReady` holds, or after `longestMs`. */
  until(isReady: () => boolean, longestMs: number): Promise<void> {
    if (isReady()) return Promise.resolve();
    return new Promise((release) => {
      this.#held.add({ isReady, untilMs: this.#clock.now().monotonicMs + longestMs, release });
      this.#timer ??= setInterval(() => this.#look(), LOOK_INTERVAL_MS);
    });
  }

  /** Drops all held replies, because their connections have been closed. */
  close(): void {
    this.#held.clear();
  }

  #look(): void {
    const nowMs = this.#clock.now().monotonicMs;
    for (const held of this.#held) {
      if (nowMs < held.untilMs && !held.isReady()) continue;
      this.#held.delete(held);
      held.release();
    }
    if (this.#held.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
