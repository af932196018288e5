/**
 * Timers for periodic work that may run late. Their actions wait in a queue once they are due, and a few run in each
 * turn of the event loop. Node itself runs all due timers before it reads any socket. A node that has fallen behind would
 * then send thousands of probes, and handle all their answers, before its next Raft heartbeat.
 *
 * The queue needs no limit, because each server has only a few timers.
 */
import type { BackgroundTimerPort, TimerPort } from '../core/node/ports.ts';

/** The most actions in one turn, and the time after which the turn ends anyway. */
const PER_TURN = { actions: 20, ms: 4 } as const;
/** A suspension lasts about as long as a failover. Only one begins in `everyMs`, so a flapping server stops nothing. */
const SUSPENSION = { lastsMs: 300, everyMs: 2_000 } as const;

export class BackgroundTimers implements BackgroundTimerPort {
  readonly #timers: TimerPort;
  readonly #due = new Set<() => void>();
  #isScheduled = false;
  #isSuspended = false;
  #maySuspend = true;

  constructor(timers: TimerPort) {
    this.#timers = timers;
  }

  after(delayMs: number, action: () => void): () => void {
    // Two timers may have the same action, so each needs an entry of its own.
    const run = (): void => action();
    const cancel = this.#timers.after(delayMs, () => {
      this.#due.add(run);
      this.#schedule();
    });
    return () => {
      if (!this.#due.delete(run)) cancel();
    };
  }

  suspend(): void {
    if (!this.#maySuspend) return;
    this.#isSuspended = true;
    this.#maySuspend = false;
    this.#timers.after(SUSPENSION.lastsMs, () => {
      this.#isSuspended = false;
      this.#schedule();
    });
    this.#timers.after(SUSPENSION.everyMs, () => {
      this.#maySuspend = true;
    });
  }

  #schedule(): void {
    if (this.#isScheduled || this.#isSuspended || this.#due.size === 0) return;
    this.#isScheduled = true;
    setImmediate(() => this.#runSome());
  }

  #runSome(): void {
    const untilMs = performance.now() + PER_TURN.ms;
    let left: number = PER_TURN.actions;
    for (const run of this.#due) {
      this.#due.delete(run);
      run();
      left -= 1;
      if (left === 0 || performance.now() >= untilMs) break;
    }
    this.#isScheduled = false;
    this.#schedule();
  }
}
