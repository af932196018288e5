/**
 * Judges from a server's counters whether it keeps refusing something, such as writes or connections. A single refusal
 * or a short run of them is a client's problem, and no outage.
 */

/** A streak is an outage once its first and its last refusal are this far apart. */
const LASTING_AFTER_MS = 8_000;
/**
 * A streak ends after this time without a refusal. If the server has accepted nothing since the last refusal, its clients
 * may only be rare, so the streak is kept for longer.
 */
const ENDS_AFTER_MS = { accepting: 6_000, idle: 60_000 } as const;

/** `accepted` is any figure that changes when the server accepts a request. */
type Counters = { readonly refused: number; readonly accepted: number | bigint };

type Streak = { readonly firstMs: number; lastMs: number; refusals: number; hasAcceptedSince: boolean };

export class RefusalStreak {
  #counters: Counters | null = null;
  #streak: Streak | null = null;

  note(counters: Counters, atMs: number): void {
    const before = this.#counters ?? counters;
    this.#counters = counters;
    // `CONFIG RESETSTAT` makes the count fall, which is no refusal.
    if (counters.refused > before.refused) {
      const refusals = (this.#streak?.refusals ?? 0) + counters.refused - before.refused;
      this.#streak = {
        firstMs: this.#streak?.firstMs ?? atMs,
        lastMs: atMs,
        refusals,
        hasAcceptedSince: false,
      };
    } else if (this.#streak !== null) {
      this.#streak.hasAcceptedSince ||= counters.accepted !== before.accepted;
      const quietMs = ENDS_AFTER_MS[this.#streak.hasAcceptedSince ? 'accepting' : 'idle'];
      if (atMs - this.#streak.lastMs >= quietMs) this.end();
    }
  }

  end(): void {
    this.#streak = null;
  }

  /** Whether a streak has just begun. It takes frequent samples to tell it from single refusals. */
  isUndecided(nowMs: number): boolean {
    if (this.#streak === null || this.lasting() !== null) return false;
    return nowMs - this.#streak.lastMs < ENDS_AFTER_MS.accepting;
  }

  /** The streak, if it has lasted long enough to be an outage. */
  lasting(): { readonly refusals: number; readonly forMs: number } | null {
    if (this.#streak === null) return null;
    const { firstMs, lastMs, refusals } = this.#streak;
    return lastMs - firstMs >= LASTING_AFTER_MS ? { refusals, forMs: lastMs - firstMs } : null;
  }
}
