/** Runs the console's work one job at a time, in short slices, so that it does not delay consensus. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { advance, type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { PULSE_LIMITS } from './limits.ts';

/**
 * The amount of work after which a time slice checks whether its time is up. A step yields this value to force that
 * check.
 */
export const LARGE_STEP = 16 * VALUE_WORK_BYTES;

/**
 * Runs `steps` in time slices, which get longer when the event loop is busy. If they stayed short, a busy node would
 * send no frames just when operators need them.
 */
export async function inSlices<Result>(steps: Steps<Result>): Promise<Result> {
  const { shortest, longest, shareOfTurn } = PULSE_LIMITS.sliceMs;
  for (;;) {
    const pausedMs = performance.now();
    await nextTurn();
    const startedMs = performance.now();
    const untilMs = startedMs + Math.min(longest, Math.max(shortest, (startedMs - pausedMs) * shareOfTurn));
    do {
      const done = advance(steps, LARGE_STEP);
      if (done !== null) return done.value;
    } while (performance.now() < untilMs);
  }
}

type Job = () => Promise<void>;

/**
 * Runs the console's jobs one at a time. Its queues need no limit, because callers add at most one periodic frame, one
 * first frame for new readers, and the admitted searches.
 */
export class Turns {
  readonly #waiting: Record<'frame' | 'search', Job[]> = { frame: [], search: [] };
  #isRunning = false;

  /** Frames run before searches, because the console treats a missing frame as a dead node. */
  run<Result>(kind: 'frame' | 'search', steps: Steps<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#waiting[kind].push(() => inSlices(steps).then(resolve, reject));
      if (!this.#isRunning) void this.#work();
    });
  }

  async #work(): Promise<void> {
    this.#isRunning = true;
    const next = (): Job | undefined => this.#waiting.frame.shift() ?? this.#waiting.search.shift();
    for (let job = next(); job !== undefined; job = next()) await job();
    this.#isRunning = false;
  }
}
