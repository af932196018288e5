/**
 * Tracks the periods in which this node was late, because it was overloaded, throttled or paused. A late node sends its
 * probes late, and leaves answers unread in its sockets. So these periods are subtracted whenever the node measures how
 * long a server or a peer has been silent.
 */

/** A node is late once its last tick is older than this. It is about twice the longest interval between ticks. */
const ON_TIME_MS = 100;
/** The most periods of lateness that are remembered. Two periods are at least `ON_TIME_MS` apart. */
const PERIODS_KEPT = 1_024;

/** `totalMs` is the lateness of this period and all earlier ones. */
type Period = { readonly fromMs: number; untilMs: number; totalMs: number };

/** The time between two moments, without this node's lateness. */
export type Elapsed = (sinceMs: number, nowMs: number) => number;

export class Lateness {
  readonly #periods: Period[] = [];
  #lateFromMs = Infinity;

  /** Call this for every input of the node's loop. Returns for how long the node was late since the previous input. */
  note(nowMs: number, isTick: boolean): number {
    const fromMs = this.#lateFromMs;
    if (isTick) this.#lateFromMs = nowMs + ON_TIME_MS;
    if (nowMs <= fromMs) return 0;
    const last = this.#periods.at(-1);
    const period = last?.fromMs === fromMs ? last : { fromMs, untilMs: fromMs, totalMs: last?.totalMs ?? 0 };
    if (period !== last && this.#periods.push(period) > PERIODS_KEPT) this.#periods.shift();
    const lateMs = nowMs - period.untilMs;
    period.untilMs = nowMs;
    period.totalMs += lateMs;
    return lateMs;
  }

  /** Returns the total time for which this node has been late since `sinceMs`. */
  since(sinceMs: number): number {
    const last = this.#periods.at(-1);
    if (last === undefined || last.untilMs <= sinceMs) return 0;
    const first = this.#periods[this.#periods.findLastIndex(({ untilMs }) => untilMs <= sinceMs) + 1] ?? last;
    return last.totalMs - first.totalMs + first.untilMs - Math.max(first.fromMs, sinceMs);
  }

  readonly elapsed: Elapsed = (sinceMs, nowMs) => nowMs - sinceMs - this.since(sinceMs);
}
