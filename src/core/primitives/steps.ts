/**
 * Work that is too long for one turn of the event loop, written as a generator that yields often. The caller
 * decides when to resume it.
 */

/** Each yield gives the work done since the last one. The unit is the time needed to encode one byte. */
export type Steps<Result> = Generator<number, Result, void>;

/** The fixed cost of handling one value, in bytes of work. The value's own bytes are added to it. */
export const VALUE_WORK_BYTES = 32;
/** Keys that the engine sorts in one call, and that are merged between two pauses. */
const KEYS_PER_STEP = 1_024;

/** Runs about `workBytes` of the work. Returns the result, or null if the work is not finished. */
export function advance<Result>(steps: Steps<Result>, workBytes: number): { readonly value: Result } | null {
  for (let doneBytes = 0; doneBytes < workBytes; ) {
    const step = steps.next();
    if (step.done === true) return step;
    doneBytes += step.value;
  }
  return null;
}

/** Runs the work to completion, for callers that may block. */
export function finish<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Returns the indexes of `keys`, sorted by key. It is a merge sort, because the built-in sort cannot yield. */
export function* sortedPositions(keys: readonly string[]): Steps<Uint32Array> {
  const isBefore = (one = 0, other = 0): boolean => (keys[one] ?? '') < (keys[other] ?? '');
  let sorted = new Uint32Array(keys.length);
  for (let from = 0; from < keys.length; from += KEYS_PER_STEP) {
    const run = keys.slice(from, from + KEYS_PER_STEP).map((_, position) => from + position);
    run.sort((one, other) => (isBefore(one, other) ? -1 : 1));
    sorted.set(run, from);
    yield run.length * VALUE_WORK_BYTES;
  }
  let merged = new Uint32Array(keys.length);
  for (let width = KEYS_PER_STEP; width < keys.length; width *= 2) {
    for (let from = 0; from < keys.length; from += 2 * width) {
      const middle = from + width;
      const end = middle + width;
      yield* merge(
        sorted.subarray(from, middle),
        sorted.subarray(middle, end),
        merged.subarray(from, end),
        isBefore,
      );
    }
    [sorted, merged] = [merged, sorted];
  }
  return sorted;
}

function* merge(
  left: Uint32Array,
  right: Uint32Array,
  into: Uint32Array,
  isBefore: (one?: number, other?: number) => boolean,
): Steps<void> {
  let fromLeft = 0;
  for (let at = 0; at < into.length; at += 1) {
    const fromRight = at - fromLeft;
    const takesLeft =
      fromRight === right.length || (fromLeft < left.length && isBefore(left[fromLeft], right[fromRight]));
    into[at] = (takesLeft ? left[fromLeft] : right[fromRight]) ?? 0;
    if (takesLeft) fromLeft += 1;
    // Merging takes one comparison per key, so it counts as less work than sorting.
    if (at % KEYS_PER_STEP === 0) yield (KEYS_PER_STEP * VALUE_WORK_BYTES) / 8;
  }
}
