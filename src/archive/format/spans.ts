/** Sets of whole numbers as sorted spans. The archive uses them for positions in queues, and for the chains of its files. */
import { z } from 'zod';
import { groupBy, sortedBy, sum } from '../../core/primitives/lists.ts';

/** The numbers from the first, which is included, up to the second, which is not. */
export type Span = readonly [from: number, until: number];

/** For each name, spans that are sorted, and neither overlap nor touch. */
export type SpanMap = Readonly<Record<string, readonly Span[]>>;

export const spanMapSchema = z.record(z.string(), z.array(z.tuple([z.int(), z.int()]).readonly()).readonly());

function joined(spans: readonly Span[]): Span[] {
  const result: Span[] = [];
  for (const [from, until] of sortedBy(spans, ([first]) => first)) {
    const last = result.at(-1);
    if (last === undefined || from > last[1]) result.push([from, until]);
    else result[result.length - 1] = [last[0], Math.max(last[1], until)];
  }
  return result;
}

export function spanMapOf(named: Iterable<readonly [name: string, span: Span]>): SpanMap {
  const byName = groupBy(
    [...named].filter(([, [from, until]]) => from < until),
    ([name]) => name,
  );
  return Object.fromEntries([...byName].map(([name, own]) => [name, joined(own.map(([, span]) => span))]));
}

export const namedSpans = (map: SpanMap): (readonly [name: string, span: Span])[] =>
  Object.entries(map).flatMap(([name, spans]) => spans.map((span) => [name, span] as const));

export const unionOf = (maps: readonly SpanMap[]): SpanMap => spanMapOf(maps.flatMap(namedSpans));

/** Leaves out the numbers below `lowestOf` each name. */
export const spansFrom = (map: SpanMap, lowestOf: (name: string) => number): SpanMap =>
  spanMapOf(namedSpans(map).map(([name, [from, until]]) => [name, [Math.max(from, lowestOf(name)), until]]));

/** The parts of `wanted` that are in none of the spans. */
export function holesIn([from, until]: Span, spans: readonly Span[] = []): Span[] {
  const holes: Span[] = [];
  let next = from;
  for (const [first, end] of spans) {
    if (first >= until) break;
    if (first > next) holes.push([next, first]);
    next = Math.max(next, end);
  }
  return next < until ? [...holes, [next, until]] : holes;
}

export const sizeOf = (spans: readonly Span[]): number => sum(spans.map(([from, until]) => until - from));
