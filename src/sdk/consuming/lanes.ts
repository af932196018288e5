/**
 * The messages of one topic at an external cluster that are in this process. On an ordered topic they form lanes, and a
 * message runs only after, or in one batch with, those before it in its lane.
 */
import type { Fetched } from '../external/port.ts';

export type LaneJob = {
  readonly fetched: Fetched;
  attempt: number;
  /** Set after a failure, so that the next one can be blamed on this message. */
  runsAlone: boolean;
  /** Whether no earlier message of its lane is left. On an unordered topic that is always so. */
  isFirst: boolean;
  next: LaneJob | null;
};

export class Lanes {
  readonly load = { messages: 0, bytes: 0 };
  readonly #isOrdered: boolean;
  readonly #lastOfLane = new Map<string, LaneJob>();
  /** The first job of each lane, unless it runs or waits for a retry. */
  readonly #ready = new Set<LaneJob>();

  constructor(isOrdered: boolean) {
    this.#isOrdered = isOrdered;
  }

  add(fetched: Fetched, attempt: number): void {
    const last = this.#lastOfLane.get(fetched.lane);
    const job: LaneJob = { fetched, attempt, runsAlone: false, isFirst: last === undefined, next: null };
    this.load.messages += 1;
    this.load.bytes += fetched.message.body.length;
    if (this.#isOrdered) this.#lastOfLane.set(fetched.lane, job);
    if (last === undefined) this.#ready.add(job);
    else last.next = job;
  }

  /** Takes up to `most` jobs that may run together. With `isGrowing`, it takes none if later messages could join them. */
  takeBatch(most: number, isGrowing: boolean): readonly LaneJob[] {
    const { jobs, isComplete } = this.#nextBatch(most);
    if (isGrowing && !isComplete) return [];
    for (const job of jobs) this.#ready.delete(job);
    return jobs;
  }

  /** Lets the first job of a lane run again. */
  retry(job: LaneJob): void {
    this.#ready.add(job);
  }

  /** Removes jobs, which must be the first ones of their lanes, in their order. */
  remove(jobs: readonly LaneJob[]): void {
    for (const [at, { fetched, next }] of jobs.entries()) {
      this.load.messages -= 1;
      this.load.bytes -= fetched.message.body.length;
      if (next === null) this.#lastOfLane.delete(fetched.lane);
      else if (next !== jobs[at + 1]) {
        next.isFirst = true;
        this.#ready.add(next);
      }
    }
  }

  #nextBatch(most: number): { readonly jobs: readonly LaneJob[]; readonly isComplete: boolean } {
    const jobs: LaneJob[] = [];
    for (const first of this.#ready) {
      if (first.fetched.isLost()) {
        this.#ready.delete(first);
        this.remove([first]);
        continue;
      }
      if (first.runsAlone) return { jobs: jobs.length > 0 ? jobs : [first], isComplete: true };
      for (let job: LaneJob | null = first; job !== null; job = job.next) {
        if (job.runsAlone || job.fetched.isLost()) break;
        if (jobs.push(job) === most) return { jobs, isComplete: true };
      }
    }
    return { jobs, isComplete: false };
  }
}
