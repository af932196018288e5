/** Turns a flow (one consumer group in one topic) into what its page draws: causes over time, and members by queues. */
import type { FlowDetailAnswer } from '../contract/flows.ts';
import type { Cause, DetailedCause } from '../core/primitives/backlog-causes.ts';
import { openTable } from '../core/primitives/unknown-values.ts';
import { byName } from './groups.ts';
import type { Tone } from './words.ts';

export const CAUSE_TONES: Readonly<Record<Cause, Tone>> = openTable(
  {
    noReader: 'critical',
    stuck: 'critical',
    slow: 'warning',
    unknown: 'quiet',
    paused: 'busy',
    catchingUp: 'busy',
    none: 'ok',
  },
  () => 'warning',
);

type Band = DetailedCause & { readonly fromAgoMs: number; readonly toAgoMs: number };

/** Joins neighbouring points that have the same cause. A cause lasts until the next point, and the last one until now. */
export function bandsOf(history: readonly (DetailedCause & { readonly agoMs: number })[]): Band[] {
  const starts = history.filter(
    ({ cause, isRetrying }, at) =>
      cause !== history[at - 1]?.cause || isRetrying !== history[at - 1]?.isRetrying,
  );
  return starts.map(({ cause, isRetrying, agoMs }, at) => ({
    cause,
    ...(isRetrying && { isRetrying }),
    fromAgoMs: agoMs,
    toAgoMs: starts[at + 1]?.agoMs ?? 0,
  }));
}

/** The smallest of 1, 2, 5, 10, 20 and so on that is at least `peak` and `least`, as the top of an axis. */
export function axisTop(peak: number, least = 10): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(peak, least)));
  return power * ([1, 2, 5].find((step) => step * power >= peak) ?? 10);
}

type Point<Value> = { readonly agoMs: number; readonly value: Value };

/** Splits a line at the points without a value. */
export function runsOf(points: readonly Point<number | null>[]): Point<number>[][] {
  const runs: Point<number>[][] = [[]];
  for (const { agoMs, value } of points) {
    if (value === null) runs.push([]);
    else runs.at(-1)?.push({ agoMs, value });
  }
  return runs.filter((run) => run.length > 0);
}

type Member = NonNullable<FlowDetailAnswer['members']>[number];

/** The members by IDC and name. It includes readers that have left the list of members since the sample was taken. */
export function membersOf(flow: {
  readonly members: readonly Member[] | null;
  readonly queues: readonly { readonly readers: readonly Member[] | null }[];
}): Member[] {
  const all = [...flow.queues.flatMap(({ readers }) => readers ?? []), ...(flow.members ?? [])];
  return [...new Map(all.map((one) => [one.member, one])).values()].sort(
    (one, other) => byName(one.idc ?? '', other.idc ?? '') || byName(one.member, other.member),
  );
}
