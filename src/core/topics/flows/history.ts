/** The last hour of one flow, in a ring of 7 KB. */
import { CAUSES } from '../../primitives/backlog-causes.ts';
import { FLOW_LIMITS } from './limits.ts';
import type { Figures, HistoryPoint } from './views.ts';

const { stepMs, points: POINTS } = FLOW_LIMITS.history;
/** A point is its backlog, age, two rates and cause. NaN stands for null, and for the cause of a step without a point. */
const FIELDS = 5;

export class FlowHistory {
  readonly #ring = new Float32Array(POINTS * FIELDS).fill(Number.NaN);
  #newestStep: number | null = null;

  get newestAtMs(): number {
    return (this.#newestStep ?? 0) * stepMs;
  }

  /** A later call within the same step replaces the point. */
  record(figures: Figures, nowMs: number): void {
    const step = Math.floor(nowMs / stepMs);
    for (let skipped = Math.max((this.#newestStep ?? step) + 1, step - POINTS); skipped < step; skipped++)
      this.#pointAt(skipped).fill(Number.NaN);
    this.#newestStep = step;
    const { backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, cause } = figures;
    const values = [backlog, oldestAgeMs, writtenPerSecond, consumedPerSecond, CAUSES.indexOf(cause)];
    this.#pointAt(step).set(values.map((value) => value ?? Number.NaN));
  }

  /** The points, oldest first. */
  points(nowMs: number): HistoryPoint[] {
    const points: HistoryPoint[] = [];
    const newest = this.#newestStep ?? -1;
    for (let step = Math.max(0, newest - POINTS + 1); step <= newest; step++) {
      const [backlog, oldestAgeMs = null, writtenPerSecond = null, consumedPerSecond = null, code] = [
        ...this.#pointAt(step),
      ].map((value) => (Number.isNaN(value) ? null : Math.round(value * 100) / 100));
      const cause = CAUSES[code ?? -1];
      if (cause === undefined) continue;
      const agoMs = Math.max(0, Math.round(nowMs - step * stepMs));
      points.push({ agoMs, backlog: backlog ?? 0, oldestAgeMs, writtenPerSecond, consumedPerSecond, cause });
    }
    return points;
  }

  #pointAt(step: number): Float32Array {
    const start = (step % POINTS) * FIELDS;
    return this.#ring.subarray(start, start + FIELDS);
  }
}
