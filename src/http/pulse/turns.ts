/** Runs the console's work one job at a time, in short slices, so that it does not delay consensus. */

import type { Steps } from '../../core/primitives/steps.ts';
import { inSlices } from '../../platform/turns.ts';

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
