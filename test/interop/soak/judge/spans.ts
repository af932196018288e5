/** Spans of time in a timeline. */
import type { PagerCall, StatusSample, Timeline } from '../timeline.ts';

export type Span = { readonly fromMs: number; readonly untilMs: number };
export type Finding = Span & { readonly text: string };

export const lengthOf = ({ fromMs, untilMs }: Span): number => untilMs - fromMs;
export const instant = (atMs: number): Span => ({ fromMs: atMs, untilMs: atMs });

/** The parts of `whole` that none of the spans covers. */
export function uncovered(whole: Span, spans: readonly Span[]): Span[] {
  const gaps: Span[] = [];
  let fromMs = whole.fromMs;
  for (const span of [...spans, instant(whole.untilMs)].sort((one, other) => one.fromMs - other.fromMs)) {
    const untilMs = Math.min(span.fromMs, whole.untilMs);
    if (untilMs > fromMs) gaps.push({ fromMs, untilMs });
    fromMs = Math.max(fromMs, span.untilMs);
  }
  return gaps;
}

/** Joins the consecutive samples for which `describe` returns the same text. */
export function stretches(
  samples: readonly StatusSample[],
  describe: (sample: StatusSample) => readonly string[],
): Finding[] {
  const found: Finding[] = [];
  let open = new Map<string, Finding>();
  for (const sample of samples) {
    const next = new Map<string, Finding>();
    for (const text of describe(sample))
      next.set(text, { text, fromMs: open.get(text)?.fromMs ?? sample.atMs, untilMs: sample.atMs });
    found.push(...[...open.values()].filter(({ text }) => !next.has(text)));
    open = next;
  }
  return [...found, ...open.values()];
}

/** The parts of the span in which the tier had a majority, and no sample satisfied `isReported`. */
export function unreported(
  { statuses, faults }: Timeline,
  span: Span,
  isReported: (sample: StatusSample) => boolean,
): Span[] {
  const reports = statuses.filter(isReported).map(({ atMs }) => instant(atMs));
  return uncovered(span, [...reports, ...faults.filter(({ breaksMajority }) => breaksMajority)]);
}

export type Page = Span & PagerCall;

/** The pages that the receiver got, each from its call until the call that resolved it. */
export const pagesOf = ({ calls, endMs }: Timeline): Page[] =>
  calls.flatMap((call, index) => {
    if (!call.isRaised) return [];
    const resolved = calls.slice(index).find(({ id, isRaised }) => id === call.id && !isRaised);
    return [{ ...call, fromMs: call.atMs, untilMs: resolved?.atMs ?? endMs }];
  });
