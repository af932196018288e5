/** Rule 1: the outage of any one witness has a critical alert, and a page. */
import type { SeenAlert, StatusSample, Timeline, Write } from '../timeline.ts';
import {
  type Finding,
  instant,
  lengthOf,
  type Page,
  pagesOf,
  type Span,
  uncovered,
  unreported,
} from './spans.ts';

/** The promise of 10 s of outage and 10 s more, plus the pauses between two writes and between two status samples. */
export const ALERT_WITHIN_MS = 22_000;
/** The pager has an alert within another 10 s. */
export const PAGE_WITHIN_MS = ALERT_WITHIN_MS + 10_000;
/** A holder's witnesses together write several times a second, so this time without a write is an outage. */
export const OUTAGE_MS = 2_000;

function gapsBetween(writes: readonly Write[], endMs: number): Span[] {
  const taken = writes.filter(({ outcome }) => outcome !== 'failed').map(({ atMs }) => instant(atMs));
  return uncovered({ fromMs: writes[0]?.atMs ?? 0, untilMs: endMs }, taken);
}

/** The spans in which no witness in either IDC could write to the holder. */
export function outagesOf({ writes, endMs }: Timeline, holder: string): Span[] {
  const own = writes.filter((write) => write.holder === holder);
  return gapsBetween(own, endMs).filter((gap) => lengthOf(gap) >= OUTAGE_MS);
}

type Outage = Span & { readonly witness: string; readonly idc: string; readonly holder: string };

/** Each witness is judged by itself, because another IDC's writes, or another kind of send, do not help its client. */
function outagesOfWitnesses({ writes, endMs }: Timeline, holder: string): Outage[] {
  const own = writes.filter((write) => write.holder === holder);
  const idcs = new Map(own.map(({ witness, idc }) => [witness, idc]));
  if (idcs.size === 0) return [{ fromMs: 0, untilMs: endMs, witness: 'every witness', idc: '', holder }];
  return [...idcs].flatMap(([witness, idc]) =>
    gapsBetween(
      own.filter((write) => write.witness === witness),
      endMs,
    )
      .filter((gap) => lengthOf(gap) > ALERT_WITHIN_MS)
      .map((gap) => ({ ...gap, witness, idc, holder })),
  );
}

/** Whether an operator learns from this alert that the witness cannot write. */
function explains(
  { statuses }: Timeline,
  { name, about }: Pick<SeenAlert, 'name' | 'about'>,
  outage: Outage,
): boolean {
  if (name === 'idcLost') return about === outage.idc;
  if (name !== 'idcsPartitioned') return about === outage.holder;
  const during = statuses.filter(({ atMs }) => outage.fromMs <= atMs && atMs <= outage.untilMs);
  return during.some(({ masterIdcs }) => masterIdcs[outage.holder] !== outage.idc);
}

/** The moments at which the IDC was lost but drained. An operator may switch such an IDC off, with its clients. */
export function switchedOff({ statuses, faults }: Timeline, idc: string): Span[] {
  const losses = faults.filter(({ lostIdc }) => lostIdc === idc);
  return statuses
    .filter(({ drainedIdcs }) => drainedIdcs.includes(idc))
    .filter(({ atMs }) => losses.some(({ fromMs, untilMs }) => fromMs <= atMs && atMs <= untilMs))
    .map(({ atMs }) => instant(atMs));
}

/** An alert that clears while the outage goes on is as bad as one that comes late. */
function withoutAlert(timeline: Timeline, outage: Outage): Finding[] {
  const isReported = ({ isCritical, alerts }: StatusSample): boolean =>
    isCritical && alerts.some((alert) => alert.isCritical && explains(timeline, alert, outage));
  return unreported(timeline, outage, isReported)
    .flatMap((span) => uncovered(span, switchedOff(timeline, outage.idc)))
    .filter((span) => lengthOf(span) > ALERT_WITHIN_MS)
    .map((span) => ({ ...span, text: `${outage.witness} could not write, and no critical alert said so` }));
}

/** A tier without a majority cannot name the holder, so there its page about the majority is enough. */
function withoutPage(timeline: Timeline, outage: Outage): Finding[] {
  const lacksMajority = timeline.faults.some(
    ({ breaksMajority, fromMs, untilMs }) =>
      breaksMajority && fromMs < outage.untilMs && outage.fromMs < untilMs,
  );
  const isAboutOutage = (page: Page): boolean =>
    page.name === 'noMajority'
      ? lacksMajority
      : page.stopped.includes(outage.holder) || explains(timeline, page, outage);
  return uncovered(outage, [...pagesOf(timeline).filter(isAboutOutage), ...switchedOff(timeline, outage.idc)])
    .filter((span) => lengthOf(span) > PAGE_WITHIN_MS)
    .map((span) => ({
      ...span,
      text: `${outage.witness} could not write, and the pager had no page about it`,
    }));
}

export const silentOutages = (timeline: Timeline): Finding[] =>
  timeline.holders
    .flatMap((holder) => outagesOfWitnesses(timeline, holder))
    .flatMap((outage) => {
      const unalerted = withoutAlert(timeline, outage);
      return unalerted.length > 0 ? unalerted : withoutPage(timeline, outage);
    });
