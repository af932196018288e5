/**
 * Sets of offsets, which record the dead letters that were resent or dropped. They are usually a few long ranges. But
 * the letters of a consumer group's topics interleave in one queue, so those of one topic can be too scattered for
 * ranges. Such offsets are kept in bitmaps until the gaps between them are filled.
 */
import { LIMITS } from './limits.ts';
import { groupBy, sum } from './lists.ts';

/** Ascending ranges of offsets, each with an exclusive end. */
export type Ranges = readonly (readonly [from: number, until: number])[];

/** Each hexadecimal digit of `bits` stands for four offsets, its highest bit for the lowest of them. */
type Bitmap = { readonly from: number; readonly bits: string };

/** No offset is both in a range and in a bitmap. */
export type OffsetSet = { readonly ranges: Ranges; readonly bitmaps?: readonly Bitmap[] | undefined };

export const NO_OFFSETS: OffsetSet = { ranges: [] };

/** A bitmap covers this many offsets, from a multiple of this number on. */
export const BITMAP_OFFSETS = 4_096;

const digitAt = (bits: string, at: number): number => Number.parseInt(bits[at >> 2] ?? '0', 16);
const maskAt = (at: number): number => 8 >> (at % 4);
const bitmapStart = (offset: number): number => offset - (offset % BITMAP_OFFSETS);

function rangesOf({ from, bits }: Bitmap): Ranges {
  const binary = BigInt(`0x${bits}`)
    .toString(2)
    .padStart(4 * bits.length, '0');
  return [...binary.matchAll(/1+/g)].map((run) => [from + run.index, from + run.index + run[0].length]);
}

function withBits({ from, bits }: Bitmap, offsets: readonly number[]): Bitmap {
  let changed = bits.padEnd(BITMAP_OFFSETS / 4, '0');
  for (const at of offsets.map((offset) => offset - from)) {
    const digit = (digitAt(changed, at) | maskAt(at)).toString(16);
    changed = changed.slice(0, at >> 2) + digit + changed.slice((at >> 2) + 1);
  }
  return { from, bits: changed };
}

function merged(ranges: Ranges): Ranges {
  const all: [number, number][] = [];
  for (const [from, until] of ranges.toSorted(([one], [other]) => one - other)) {
    const last = all.at(-1);
    if (last !== undefined && from <= last[1]) last[1] = Math.max(last[1], until);
    else all.push([from, until]);
  }
  return all;
}

/** The first offset from `offset` on that is not in the set. */
export function nextOutside({ ranges, bitmaps = [] }: OffsetSet, offset: number): number {
  for (let next = offset; ; next += 1) {
    next = ranges.find(([from, until]) => from <= next && next < until)?.[1] ?? next;
    const bits = bitmaps.find(({ from }) => from === bitmapStart(next))?.bits ?? '';
    const at = next % BITMAP_OFFSETS;
    if ((digitAt(bits, at) & maskAt(at)) === 0) return next;
  }
}

export function countFrom({ ranges, bitmaps = [] }: OffsetSet, lowest: number): number {
  const countIn = (some: Ranges): number =>
    sum(some.map(([from, until]) => Math.max(0, until - Math.max(from, lowest))));
  return (
    countIn(ranges) +
    sum(bitmaps.map((one) => (one.from + BITMAP_OFFSETS > lowest ? countIn(rangesOf(one)) : 0)))
  );
}

/** The offset after the highest one in the set, or 0 if the set is empty. */
export function endOf({ ranges, bitmaps = [] }: OffsetSet): number {
  const lastRanges = [ranges, ...bitmaps.slice(-1).map(rangesOf)].map((some) => some.at(-1));
  return Math.max(...lastRanges.map((range) => range?.[1] ?? 0));
}

/** Adds offsets, and leaves out the ranges and bitmaps that end before `lowest`. The caller limits the number of bitmaps. */
export function withOffsets(set: OffsetSet, offsets: readonly number[], lowest: number): OffsetSet {
  let ranges: Ranges = set.ranges.filter(([, until]) => until > lowest);
  const bitmaps = new Map(
    set.bitmaps?.filter(({ from }) => from + BITMAP_OFFSETS > lowest).map((one) => [one.from, one]),
  );
  const added = offsets.filter((offset) => !ranges.some(([from, until]) => from <= offset && offset < until));
  for (const [from, some] of groupBy(added, bitmapStart)) {
    const bitmap = withBits(bitmaps.get(from) ?? { from, bits: '' }, some);
    const united = merged([...ranges, ...rangesOf(bitmap)]);
    if (united.length > LIMITS.settledLetterRanges) bitmaps.set(from, bitmap);
    else {
      ranges = united;
      bitmaps.delete(from);
    }
  }
  return bitmaps.size === 0
    ? { ranges }
    : { ranges, bitmaps: [...bitmaps.values()].sort((one, other) => one.from - other.from) };
}
