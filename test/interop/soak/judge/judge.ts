/** Compares what the tier said and paged with what its clients got. The verdict is a pure function of the timeline. */

import {
  type Fault,
  type Procedure,
  type ResourceSample,
  type SeenAlert,
  type StatusSample,
  seconds,
  type Timeline,
  type Write,
} from '../timeline.ts';
import { leakVerdictsOf } from './leaks.ts';
import {
  ALERT_WITHIN_MS,
  OUTAGE_MS,
  outagesOf,
  PAGE_WITHIN_MS,
  silentOutages,
  switchedOff,
} from './outages.ts';
import {
  type Finding,
  instant,
  lengthOf,
  pagesOf,
  type Span,
  stretches,
  uncovered,
  unreported,
} from './spans.ts';

const CLEAR_WITHIN_MS = 20_000;
/** If the leader cannot reach the pager, another node resolves a page only after some tens of seconds. */
const RESOLVE_WITHIN_MS = 60_000;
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

/** Whether the span is under way at that time, or ended so recently that its alerts may still stand. */
const isRecent = ({ fromMs, untilMs }: Span, atMs: number): boolean =>
  fromMs <= atMs && atMs <= untilMs + CLEAR_WITHIN_MS;
const isPage = ({ isCritical, causedBy }: SeenAlert): boolean => isCritical && causedBy === null;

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

/** A page needs a critical alert, or a node that was cut off, shortly before it arrives and before it is resolved. */
function pagesWithoutCause(timeline: Timeline): Finding[] {
  // A node can also be left without a leader when the link between the IDCs fails.
  const isolations = timeline.faults.filter(({ affects }) =>
    affects.some((one) => !timeline.holders.includes(one)),
  );
  return pagesOf(timeline).flatMap((page) => {
    const alerted = timeline.statuses.filter(({ alerts }) => alerts.some(({ id }) => id === page.id));
    const causes =
      page.name === 'noMajority'
        ? isolations
        : alerted.map(({ atMs }) => ({ fromMs: atMs - PAGES_OVERLAP_MS, untilMs: atMs }));
    if (!causes.some((cause) => isRecent(cause, page.fromMs)))
      return [{ ...instant(page.fromMs), text: `the page ${page.id} had no cause` }];
    return uncovered(page, causes)
      .filter((span) => lengthOf(span) > RESOLVE_WITHIN_MS)
      .map((span) => ({ ...span, text: `the page ${page.id} was not resolved` }));
  });
}

function unreportedIdc(timeline: Timeline, { lostIdc, fromMs, repairMs }: Fault): Finding[] {
  if (lostIdc === undefined) return [];
  const isReported = ({ alerts, drainedIdcs }: StatusSample): boolean =>
    drainedIdcs.includes(lostIdc) ||
    alerts.some((alert) => isPage(alert) && alert.name === 'idcLost' && alert.about === lostIdc);
  const loss = { fromMs, untilMs: repairMs };
  const unalerted = unreported(timeline, loss, isReported)
    .filter((span) => lengthOf(span) > ALERT_WITHIN_MS)
    .map((span) => ({ ...span, text: `${lostIdc} was lost, and no alert idcLost said so` }));
  if (unalerted.length > 0) return unalerted;
  const pages = pagesOf(timeline).filter(({ name, about }) => name === 'idcLost' && about === lostIdc);
  return uncovered(loss, [...pages, ...switchedOff(timeline, lostIdc)])
    .filter((span) => lengthOf(span) > PAGE_WITHIN_MS)
    .map((span) => ({ ...span, text: `${lostIdc} was lost, and the pager had no page idcLost` }));
}

/**
 * A lost IDC is one page in all. Any other fault is at most one page for each holder or node that it affects. What a
 * second fault affects may have another page.
 */
function surplusPages(timeline: Timeline, fault: Fault): Finding[] {
  const during = timeline.statuses.filter(({ atMs }) => fault.fromMs <= atMs && atMs <= fault.repairMs);
  const ofOthers = timeline.faults
    .filter((other) => other !== fault && other.fromMs < fault.repairMs && fault.fromMs < other.repairMs)
    .flatMap(({ affects }) => affects);
  const subjects = fault.affects.filter((subject) => !ofOthers.includes(subject));
  const scopes = fault.lostIdc === undefined ? subjects.map((subject) => [subject]) : [subjects];
  const pages = pagesOf(timeline).filter(({ fromMs }) => fromMs >= fault.fromMs);
  return stretches(during, ({ atMs, alerts }) => {
    const paged = alerts.filter(({ id }) => pages.some((page) => page.id === id && page.fromMs <= atMs));
    return scopes
      .filter((scope) => paged.filter(({ about }) => scope.includes(about)).length > 1)
      .map((scope) => `one failure (${fault.what}) was several pages about ${scope.join(', ')}`);
  }).filter((span) => lengthOf(span) > PAGES_OVERLAP_MS);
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

const breachesOf = (findings: Readonly<Record<string, readonly Finding[]>>): Breach[] =>
  Object.entries(findings).flatMap(([rule, found]) => found.map((finding) => ({ rule, ...finding })));

/** The breaches of the four rules. Unlike losses and leaks, they can be judged while the run goes on. */
export const brokenRules = (timeline: Timeline): Breach[] =>
  breachesOf({
    'rule 1': silentOutages(timeline),
    'rule 2': [...silentProcedures(timeline), ...floodsOfCommands(timeline), ...missingRecoveries(timeline)],
    'rule 3': [...alertsWithoutCause(timeline), ...pagesWithoutCause(timeline)],
    'rule 4': timeline.faults.flatMap((fault) => [
      ...unreportedIdc(timeline, fault),
      ...surplusPages(timeline, fault),
    ]),
  });

export function judge(timeline: Timeline): Breach[] {
  const ofWholeRun = breachesOf({
    'no loss': losses(timeline),
    'no leak': processesOf(timeline).flatMap(leaksOfProcess),
  });
  return [...brokenRules(timeline), ...ofWholeRun].sort((one, other) => one.fromMs - other.fromMs);
}
