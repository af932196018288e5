/** Sets of offsets as ascending ranges, each with an exclusive end. */
export type Ranges = readonly (readonly [from: number, until: number])[];

/** The first offset from `offset` on that is in no range. */
export const nextOutside = (ranges: Ranges, offset: number): number =>
  ranges.find(([from, until]) => from <= offset && offset < until)?.[1] ?? offset;

export const countFrom = (ranges: Ranges, lowest: number): number =>
  ranges.reduce((count, [from, until]) => count + Math.max(0, until - Math.max(from, lowest)), 0);

/** Adds offsets, merges neighbours, and leaves out the ranges that end before `lowest`. */
export function withOffsets(ranges: Ranges, offsets: readonly number[], lowest: number): [number, number][] {
  const merged: [number, number][] = [];
  const all = [...ranges, ...offsets.map((offset) => [offset, offset + 1] as const)];
  for (const [from, until] of all.filter(([, end]) => end > lowest).sort(([one], [other]) => one - other)) {
    const last = merged.at(-1);
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], until);
    else merged.push([from, until]);
  }
  return merged;
}
