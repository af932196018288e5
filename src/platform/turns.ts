/**
 * Shares the turns of the event loop between consensus and the listeners' long work. The queues here need no limits,
 * because each listener limits the requests that are under way.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { advance, type Steps, VALUE_WORK_BYTES } from '../core/primitives/steps.ts';

/**
 * The length of a time slice: the fraction `shareOfTurn` of the event loop's last turn, within these bounds. If slices
 * stayed short on a busy node, it would answer nothing just when operators need it.
 */
const SLICE_MS = { shortest: 2, longest: 5, shareOfTurn: 0.5 } as const;

/**
 * The amount of work after which a time slice checks whether its time is up. A step yields this value to force that
 * check.
 */
export const LARGE_STEP = 16 * VALUE_WORK_BYTES;

/** The unfinished jobs of this thread. Each does one large step when it is called, and returns whether it has ended. */
const jobs: (() => boolean)[] = [];

/** A turn has one slice, which the jobs get in rotation. So more jobs make each job slower, but no turn longer. */
async function runJobs(): Promise<void> {
  const { shortest, longest, shareOfTurn } = SLICE_MS;
  for (let job = jobs[0]; job !== undefined; job = jobs[0]) {
    const pausedMs = performance.now();
    await nextTurn();
    const startedMs = performance.now();
    const untilMs = startedMs + Math.min(longest, Math.max(shortest, (startedMs - pausedMs) * shareOfTurn));
    let hasEnded = job();
    while (!hasEnded && performance.now() < untilMs) hasEnded = job();
    jobs.shift();
    if (!hasEnded) jobs.push(job);
  }
}

/** Runs `steps` in time slices, beginning in a later turn. */
export function inSlices<Result>(steps: Steps<Result>): Promise<Result> {
  return new Promise((resolve, reject) => {
    const job = (): boolean => {
      try {
        const done = advance(steps, LARGE_STEP);
        if (done !== null) resolve(done.value);
        return done !== null;
      } catch (error) {
        reject(error);
        return true;
      }
    };
    if (jobs.push(job) === 1) void runJobs();
  });
}

/** Like `items.map(convert)`, with a pause after each item. */
export function* mapInSteps<Item, Value>(
  items: readonly Item[],
  convert: (item: Item) => Value,
): Steps<Value[]> {
  const values: Value[] = [];
  for (const item of items) {
    values.push(convert(item));
    yield VALUE_WORK_BYTES;
  }
  return values;
}

/** Like `Buffer.concat`, which takes tens of milliseconds for the largest answers. */
export function* joinInSteps(chunks: readonly Buffer[]): Steps<Buffer> {
  const joined = Buffer.allocUnsafe(chunks.reduce((bytes, { length }) => bytes + length, 0));
  let at = 0;
  for (const chunk of chunks) {
    at += chunk.copy(joined, at);
    yield chunk.length;
  }
  return joined;
}

/**
 * Runs jobs in the order of their arrival, with a turn of the event loop before each. A job that waits has built nothing yet,
 * so it holds no memory.
 */
export function oneAtATime(): <Value>(job: () => Promise<Value>) => Promise<Value> {
  let last: Promise<unknown> = Promise.resolve();
  return (job) => {
    const result = last.then(() => nextTurn()).then(job);
    // The result is dropped here, or the last answer would stay in memory.
    last = result.then(
      () => undefined,
      () => undefined,
    );
    return result;
  };
}

/**
 * Like {@link oneAtATime}, but callers that wait with the same key share one job. Nobody joins a job that has begun, so
 * no result is older than its request. The callers resume in separate turns, because each then writes to a socket.
 */
export function sharedJobs<Value>(): (key: string, job: () => Promise<Value>) => Promise<Value> {
  const inTurn = oneAtATime();
  const handOut = oneAtATime();
  const waiting = new Map<string, Promise<Value>>();
  return async (key, job) => {
    const result =
      waiting.get(key) ??
      inTurn(() => {
        waiting.delete(key);
        return job();
      });
    waiting.set(key, result);
    const value = await result;
    return handOut(async () => value);
  };
}
