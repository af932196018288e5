/** Runs the work for pages beside the node's loop: one job at a time, in short slices, with a turn of the process after each. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { advance, type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { PULSE_LIMITS } from './limits.ts';

/** The clock is read after this much work. A step that reports it is followed by a look at the clock. */
export const LARGE_STEP = 16 * VALUE_WORK_BYTES;

async function inSlices<Result>(steps: Steps<Result>): Promise<Result> {
  for (;;) {
    await nextTurn();
    const untilMs = performance.now() + PULSE_LIMITS.sliceMs;
    do {
      const done = advance(steps, LARGE_STEP);
      if (done !== null) return done.value;
    } while (performance.now() < untilMs);
  }
}

/** Its callers bound the queue: one frame, one first frame for each reader, and the searches that are admitted. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve();

  run<Result>(steps: Steps<Result>): Promise<Result> {
    const result = this.#last.then(() => inSlices(steps));
    this.#last = result.catch(() => undefined);
    return result;
  }
}
