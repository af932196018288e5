/** The last hour of one flow, in a ring of 7 KB, and of one topic's writes, in a fifth of that. */
import { CAUSES } from '../../primitives/backlog-causes.ts';
import { FLOW_LIMITS } from './limits.ts';
import type { Figures, HistoryPoint, WritePoint } from './views.ts';

const { stepMs, points: POINTS } = FLOW_LIMITS.history;

type Step = { readonly agoMs: number; readonly values: readonly (number | null)[] };

/** Keeps `fields` numbers for each step. NaN stands for null, and fills the steps in which nothing was recorded. */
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

  /** A later call within the same step replaces the values. */
  protected put(values: readonly (number | null)[], nowMs: number): void {
    const step = Math.floor(nowMs / stepMs);
    for (let skipped = Math.max((this.#newestStep ?? step) + 1, step - POINTS); skipped < step; skipped++)
      this.#at(skipped).fill(Number.NaN);
    this.#newestStep = step;
    this.#at(step).set(values.map((value) => value ?? Number.NaN));
  }

  /** The oldest first. */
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

/** A point of a flow is its backlog, age, two rates and cause. */
const FLOW_FIELDS = 5;

export class FlowHistory extends Ring {
  constructor() {
    super(FLOW_FIELDS);
  }

  record({ backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, cause }: Figures, nowMs: number): void {
    this.put([backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, CAUSES.indexOf(cause)], nowMs);
  }

  /** The points, oldest first. */
  points(nowMs: number): HistoryPoint[] {
    return this.steps(nowMs).flatMap(({ agoMs, values }) => {
      const [backlog, oldestAgeMs = null, writtenPerSecond = null, consumedPerSecond = null, code] = values;
      const cause = CAUSES[code ?? -1];
      return cause === undefined
        ? []
        : { agoMs, backlog: backlog ?? 0, oldestAgeMs, writtenPerSecond, consumedPerSecond, cause };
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

  /** The points from the first known rate on. */
  points(nowMs: number): WritePoint[] {
    const points = this.steps(nowMs).map(({ agoMs, values }) => ({
      agoMs,
      writtenPerSecond: values[0] ?? null,
    }));
    const first = points.findIndex(({ writtenPerSecond }) => writtenPerSecond !== null);
    return first < 0 ? [] : points.slice(first);
  }
}
