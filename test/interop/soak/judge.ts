/** Compares what the tier said with what its clients got. The verdict is a pure function of the timeline. */

import { leakVerdictsOf } from './leaks.ts';
import {
  type Fault,
  type Procedure,
  type ResourceSample,
  type SeenAlert,
  type StatusSample,
  seconds,
  type Timeline,
  type Write,
} from './timeline.ts';

type Span = { readonly fromMs: number; readonly untilMs: number };
type Finding = Span & { readonly text: string };

/** The promise of 10 s of outage and 10 s more, plus the pauses between two writes and between two status samples. */
const ALERT_WITHIN_MS = 22_000;
const CLEAR_WITHIN_MS = 20_000;
/** A holder's witnesses together write several times a second, so this time without a write is an outage. */
const OUTAGE_MS = 2_000;
/** Two pages may overlap for this time, while one replaces the other or is placed beneath it. */
const PAGES_OVERLAP_MS = 10_000;
/** The time for which a procedure may run without an alert. */
const PROCEDURE_MS: Readonly<Record<Procedure['kind'], number>> = {
  masterChange: 30_000,
  drill: 150_000,
  rotation: 300_000,
  queueChange: 150_000,
};
/** The loss of an IDC commits a few dozen entries. A command that is repeated without a pause commits far more. */
const COMMITS = { most: 200, withinMs: 10_000 };

const lengthOf = ({ fromMs, untilMs }: Span): number => untilMs - fromMs;
const instant = (atMs: number): Span => ({ fromMs: atMs, untilMs: atMs });
/** Whether the span is under way at that time, or ended so recently that its alerts may still stand. */
const isRecent = ({ fromMs, untilMs }: Span, atMs: number): boolean =>
  fromMs <= atMs && atMs <= untilMs + CLEAR_WITHIN_MS;
const isPage = ({ isCritical, causedBy }: SeenAlert): boolean => isCritical && causedBy === null;

/** The parts of `whole` that none of the spans covers. */
function uncovered(whole: Span, spans: readonly Span[]): Span[] {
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
function stretches(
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
function unreported(
  { statuses, faults }: Timeline,
  span: Span,
  isReported: (sample: StatusSample) => boolean,
): Span[] {
  const reports = statuses.filter(isReported).map(({ atMs }) => instant(atMs));
  return uncovered(span, [...reports, ...faults.filter(({ breaksMajority }) => breaksMajority)]);
}

/** The spans in which no witness in either IDC could write to the holder. */
export function outagesOf({ writes, endMs }: Timeline, holder: string): Span[] {
  const own = writes.filter((write) => write.holder === holder);
  const taken = own.filter(({ outcome }) => outcome !== 'failed').map(({ atMs }) => instant(atMs));
  return uncovered({ fromMs: own[0]?.atMs ?? 0, untilMs: endMs }, taken).filter(
    (gap) => lengthOf(gap) >= OUTAGE_MS,
  );
}

/** An alert that clears while the outage goes on is as bad as one that comes late. */
function silentOutages(timeline: Timeline): Finding[] {
  return timeline.holders.flatMap((holder) => {
    const namesHolder = (sample: StatusSample): boolean =>
      sample.isCritical && sample.alerts.some(({ isCritical, about }) => isCritical && about === holder);
    return outagesOf(timeline, holder)
      .flatMap((outage) => unreported(timeline, outage, namesHolder))
      .filter((span) => lengthOf(span) > ALERT_WITHIN_MS)
      .map((span) => ({ ...span, text: `${holder} took no writes, and no critical alert named it` }));
  });
}

function explains(alert: SeenAlert, { kind, name }: Procedure): boolean {
  if (kind === 'masterChange') return alert.isCritical && alert.about === name;
  return alert.name === 'procedureStalled';
}

function silentProcedures(timeline: Timeline): Finding[] {
  const labelOf = ({ kind, name }: Procedure): string => `${kind} ${name}`;
  const all = new Map(
    timeline.statuses.flatMap(({ procedures }) => procedures).map((one) => [labelOf(one), one]),
  );
  const runs = stretches(timeline.statuses, ({ procedures }) => procedures.map(labelOf));
  return [...all].flatMap(([label, procedure]) =>
    runs
      .filter(({ text }) => text === label)
      .flatMap((run) =>
        unreported(timeline, run, ({ alerts }) => alerts.some((alert) => explains(alert, procedure))),
      )
      .filter((span) => lengthOf(span) > PROCEDURE_MS[procedure.kind])
      .map((span) => ({ ...span, text: `${label} neither ended nor raised an alert` })),
  );
}

function floodsOfCommands({ statuses }: Timeline): Finding[] {
  let recent: StatusSample[] = [];
  return stretches(statuses, (sample) => {
    recent = [...recent.filter(({ atMs }) => atMs >= sample.atMs - COMMITS.withinMs), sample];
    const isFlood = recent.some(({ commitIndex }) => sample.commitIndex - commitIndex > COMMITS.most);
    return isFlood
      ? [`the log grew by more than ${COMMITS.most} entries in ${seconds(COMMITS.withinMs)}`]
      : [];
  });
}

const missingRecoveries = ({ stuck }: Timeline): Finding[] =>
  stuck.map(({ atMs, text }) => ({ ...instant(atMs), text: `the run could not go on: ${text}` }));

/** A cause is a fault that affects the alert's subject, or writes that really failed or stalled there. */
function alertsWithoutCause(timeline: Timeline): Finding[] {
  const causesOf = (subject: string): Span[] => {
    const faults = timeline.faults.filter(({ affects }) => affects.includes(subject));
    if (!timeline.holders.includes(subject)) return faults;
    const failed = timeline.writes.filter(
      ({ holder, outcome }) => holder === subject && outcome === 'failed',
    );
    // A write's trouble begins before its client has the result.
    const failures = failed.map(({ atMs }) => ({ fromMs: atMs - OUTAGE_MS, untilMs: atMs }));
    return [...faults, ...outagesOf(timeline, subject), ...failures];
  };
  const subjects = new Set(timeline.statuses.flatMap(({ alerts }) => alerts.map(({ about }) => about)));
  const causes = new Map([...subjects].map((subject) => [subject, causesOf(subject)]));
  return stretches(timeline.statuses, ({ atMs, alerts }) =>
    alerts
      .filter(
        ({ isCritical, about }) => isCritical && !causes.get(about)?.some((cause) => isRecent(cause, atMs)),
      )
      .map(({ id }) => `${id} had no cause in the last ${seconds(CLEAR_WITHIN_MS)}`),
  );
}

function unreportedIdc(timeline: Timeline, { lostIdc, fromMs, repairMs }: Fault): Finding[] {
  if (lostIdc === undefined) return [];
  const isReported = ({ alerts, drainedIdcs }: StatusSample): boolean =>
    drainedIdcs.includes(lostIdc) ||
    alerts.some((alert) => isPage(alert) && alert.name === 'idcLost' && alert.about === lostIdc);
  return unreported(timeline, { fromMs, untilMs: repairMs }, isReported)
    .filter((span) => lengthOf(span) > ALERT_WITHIN_MS)
    .map((span) => ({ ...span, text: `${lostIdc} was lost, and no alert idcLost said so` }));
}

/** A lost IDC is one page in all. Any other fault is at most one page for each holder or node that it affects. */
function surplusPages({ statuses }: Timeline, fault: Fault): Finding[] {
  const during = statuses.filter(({ atMs }) => fault.fromMs <= atMs && atMs <= fault.repairMs);
  const scopes = fault.lostIdc === undefined ? fault.affects.map((subject) => [subject]) : [fault.affects];
  return stretches(during, ({ alerts }) =>
    scopes
      .filter((scope) => alerts.filter((alert) => isPage(alert) && scope.includes(alert.about)).length > 1)
      .map((scope) => `one failure (${fault.what}) was several pages about ${scope.join(', ')}`),
  ).filter((span) => lengthOf(span) > PAGES_OVERLAP_MS);
}

export function lostWrites({ writes, readBack }: Timeline): Write[] {
  const kept = new Map(
    Object.entries(readBack ?? {}).map(([witness, numbers]) => [witness, new Set(numbers)]),
  );
  return writes.filter(
    ({ outcome, witness, number }) => outcome === 'acknowledged' && !kept.get(witness)?.has(number),
  );
}

function losses(timeline: Timeline): Finding[] {
  if (timeline.readBack === null)
    return [{ ...instant(timeline.endMs), text: 'the writes could not be read back' }];
  const lost = lostWrites(timeline);
  const firsts = new Map(lost.toReversed().map((write) => [write.witness, write]));
  return [...firsts].map(([witness, first]) => {
    const count = lost.filter((write) => write.witness === witness).length;
    return {
      ...instant(first.atMs),
      text: `${witness} lost ${count} of its acknowledged writes, first number ${first.number}`,
    };
  });
}

const leaksOfProcess = (samples: readonly ResourceSample[]): Finding[] =>
  leakVerdictsOf(samples)
    .filter(({ isLeak }) => isLeak)
    .map(({ text }) => ({ ...instant(samples.at(-1)?.atMs ?? 0), text }));

/** The samples of each process that a node has had. */
export function processesOf({ resources }: Timeline): ResourceSample[][] {
  const pids = new Set(resources.map(({ pid }) => pid));
  return [...pids].map((pid) => resources.filter((sample) => sample.pid === pid));
}

export type Breach = Finding & { readonly rule: string };

export function judge(timeline: Timeline): Breach[] {
  const findings = {
    'rule 1': silentOutages(timeline),
    'rule 2': [...silentProcedures(timeline), ...floodsOfCommands(timeline), ...missingRecoveries(timeline)],
    'rule 3': alertsWithoutCause(timeline),
    'rule 4': timeline.faults.flatMap((fault) => [
      ...unreportedIdc(timeline, fault),
      ...surplusPages(timeline, fault),
    ]),
    'no loss': losses(timeline),
    'no leak': processesOf(timeline).flatMap(leaksOfProcess),
  };
  return Object.entries(findings)
    .flatMap(([rule, found]) => found.map((finding) => ({ rule, ...finding })))
    .sort((one, other) => one.fromMs - other.fromMs);
}
