/**
 * Keeps the figures of the last hour in ring buffers. The history of one flow (a consumer group in a topic) takes 7 KB,
 * and the history of one topic's write rate takes a fifth of that.
 */
import { CAUSES } from '../../../core/primitives/backlog-causes.ts';
import { FLOW_LIMITS } from './limits.ts';
import type { Figures, HistoryPoint, WritePoint } from './views.ts';

const { stepMs, points: POINTS } = FLOW_LIMITS.history;

type Step = { readonly agoMs: number; readonly values: readonly (number | null)[] };

/**
 * A ring buffer with `fields` numbers for each time step. NaN stands for null, and fills the steps in which nothing was
 * recorded.
 */
class Ring {
  readonly #fields: number;
  readonly #values: Float32Array;
  #newestStep: number | null = null;

  constructor(fields: number) {
    this.#fields = fields;
    this.#values = new Float32Array(POINTS * fields).fill(Number.NaN);
  }

  get newestAtMs(): number {
    return (this.#newestStep ?? 0) * stepMs;
  }

  /** Records the values of the current time step. A later call within the same step replaces them. */
  protected put(values: readonly (number | null)[], nowMs: number): void {
    const step = Math.floor(nowMs / stepMs);
    for (let skipped = Math.max((this.#newestStep ?? step) + 1, step - POINTS); skipped < step; skipped++)
      this.#at(skipped).fill(Number.NaN);
    this.#newestStep = step;
    this.#at(step).set(values.map((value) => value ?? Number.NaN));
  }

  /** Returns the values of all time steps in the buffer, the oldest first. */
  protected steps(nowMs: number): Step[] {
    const steps: Step[] = [];
    const newest = this.#newestStep ?? -1;
    for (let step = Math.max(0, newest - POINTS + 1); step <= newest; step++)
      steps.push({
        agoMs: Math.max(0, Math.round(nowMs - step * stepMs)),
        values: [...this.#at(step)].map((value) =>
          Number.isNaN(value) ? null : Math.round(value * 100) / 100,
        ),
      });
    return steps;
  }

  #at(step: number): Float32Array {
    const start = (step % POINTS) * this.#fields;
    return this.#values.subarray(start, start + this.#fields);
  }
}

/**
 * Each point in a flow's history has five numbers: the backlog, the age of the oldest message, the write rate, the
 * consumption rate and the backlog's cause.
 */
const FLOW_FIELDS = 5;
/** A cause is stored as its position in `CAUSES`. This code stands for `slow` with `isRetrying`. */
const RETRYING = CAUSES.length;

export class FlowHistory extends Ring {
  constructor() {
    super(FLOW_FIELDS);
  }

  record(figures: Figures, nowMs: number): void {
    const { backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, cause, isRetrying } = figures;
    const code = isRetrying ? RETRYING : CAUSES.indexOf(cause);
    this.put([backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, code], nowMs);
  }

  /** Returns the recorded points of the flow's history, the oldest first. */
  points(nowMs: number): HistoryPoint[] {
    return this.steps(nowMs).flatMap(({ agoMs, values }): HistoryPoint | [] => {
      const [backlog, oldestAgeMs = null, writtenPerSecond = null, consumedPerSecond = null, code] = values;
      const point = { agoMs, backlog: backlog ?? 0, oldestAgeMs, writtenPerSecond, consumedPerSecond };
      if (code === RETRYING) return { ...point, cause: 'slow', isRetrying: true };
      const cause = CAUSES[code ?? -1];
      return cause === undefined ? [] : { ...point, cause };
    });
  }
}

export class WriteHistory extends Ring {
  constructor() {
    super(1);
  }

  record(writtenPerSecond: number | null, nowMs: number): void {
    this.put([writtenPerSecond], nowMs);
  }

  /** Returns the points of the history, the oldest first. Points before the first known write rate are left out. */
  points(nowMs: number): WritePoint[] {
    const points = this.steps(nowMs).map(({ agoMs, values }) => ({
      agoMs,
      writtenPerSecond: values[0] ?? null,
    }));
    const first = points.findIndex(({ writtenPerSecond }) => writtenPerSecond !== null);
    return first < 0 ? [] : points.slice(first);
  }
}
