/** What the report of a drill says, in plain text and without a format. Times are UTC. */

import type { DrillReport, ReportGroup, ReportStep, ReportSummary } from '../contract/drill-reports.ts';
import type { RotationPlanAnswer } from '../contract/rotations.ts';
import { counted, durationText } from '../core/primitives/figure-text.ts';
import { sizeText } from '../core/primitives/size-text.ts';
import { whyMoveIsUnmeasured } from '../core/primitives/stored-details.ts';
import { openTable } from '../core/primitives/unknown-values.ts';

type Tone = 'good' | 'warning' | 'bad' | 'quiet';
export type Cell = { readonly text: string; readonly tone: Tone | null };

export type ReportTable = {
  readonly subject: 'steps' | 'losses' | 'notMoved' | 'pauses' | 'groups' | 'moves' | 'clusters' | 'findings';
  readonly title: string;
  readonly columns: readonly Column[];
  readonly rows: readonly (readonly Cell[])[];
  readonly notes: readonly string[];
};

/** A `figure` column is right-aligned. Only a `sentence` column may wrap. */
type Column = { readonly heading: string; readonly kind: 'word' | 'figure' | 'sentence' };

export type ReportContent = {
  readonly title: string;
  readonly state: Cell;
  readonly headline: string;
  /** The key figures, shown at the top of the report. */
  readonly figures: readonly { readonly label: string; readonly value: Cell; readonly note: string }[];
  readonly facts: readonly (readonly [name: string, value: string])[];
  /** Only the tables that have rows. */
  readonly tables: readonly ReportTable[];
};

export const cell = (text: string, tone: Tone | null = null): Cell => ({ text, tone });
export const columns = (kind: Column['kind'], ...headings: readonly string[]): Column[] =>
  headings.map((heading) => ({ heading, kind }));

export const dateAndTime = (wallMs: number): string =>
  new Date(wallMs).toISOString().slice(0, 19).replace('T', ' ');
const timeOfDay = (wallMs: number | null): string => (wallMs === null ? '' : dateAndTime(wallMs).slice(11));
const knownDuration = (durationMs: number | null): string =>
  durationMs === null ? '' : durationText(Math.round(durationMs));

export const KIND_NAMES = openTable({ redis: 'Redis', http: 'HTTP', rocketmq: 'RocketMQ' }, String);

const STATES: Readonly<Record<ReportSummary['state'] | ReportStep['state'], Cell>> = openTable(
  {
    waiting: cell('waiting', 'quiet'),
    running: cell('running', 'warning'),
    paused: cell('paused', 'bad'),
    goingBack: cell('going back', 'warning'),
    completed: cell('completed', 'good'),
    incomplete: cell('incomplete', 'bad'),
    aborted: cell('aborted', 'warning'),
    skipped: cell('skipped', 'quiet'),
  },
  (state) => cell(state, 'warning'),
);

const MOVE_STATES: Readonly<Record<ReportGroup['moves'][number]['state'], Cell>> = openTable(
  {
    waiting: cell('waiting', 'quiet'),
    moving: cell('moving', 'warning'),
    moved: cell('moved', 'good'),
    failed: cell('failed', 'bad'),
    notBegun: cell('not begun', 'warning'),
    takenBack: cell('taken back', 'warning'),
  },
  (state) => cell(state, 'warning'),
);

export const PAUSE_CAUSES: Readonly<Record<DrillReport['pauses'][number]['cause'], string>> = openTable(
  {
    operator: 'an operator',
    stall: 'stalled acknowledgements',
    lag: 'lag',
    failure: 'a real failure',
    programErrors: 'errors of programs',
    stopped: 'a stop of automatic action',
  },
  String,
);

export const stateOf = ({ state }: Pick<ReportSummary | ReportStep, 'state'>): Cell => STATES[state];

/** Whether moves like each of the plan's were measured. If not, its times are only the defaults that schedules use. */
export const isMeasured = ({ groups }: RotationPlanAnswer): boolean =>
  groups.every(({ to, predictedGapMs }) => to === null || predictedGapMs !== null);

export const stepName = ({ kind, idc }: Pick<ReportStep, 'kind' | 'idc'>): string =>
  openTable(
    { evacuation: `evacuate ${idc}`, hold: `hold ${idc} empty`, return: `return to ${idc}` },
    () => `${kind} ${idc}`,
  )[kind];

export const groupName = ({ cluster, group }: Pick<ReportGroup, 'cluster' | 'group'>): string =>
  `${cluster}/${group}`;

export const placeText = ({ replica, site }: ReportGroup['began'], kind: ReportGroup['kind']): string =>
  `${kind === 'rocketmq' ? 'broker ' : ''}${replica} (${site})`;

export function lossOf(lostBytes: string | null): Cell {
  if (lostBytes === null) return cell('unknown', 'bad');
  return lostBytes === '0' ? cell('nothing', 'good') : cell(`at most ${sizeText(Number(lostBytes))}`, 'bad');
}

export function longestGapOf({ gaps }: ReportGroup): number | null {
  const known = gaps.flatMap(({ longestMs }) => longestMs ?? []);
  return known.length === 0 ? null : Math.max(...known);
}

export function termsFacts(terms: NonNullable<DrillReport['terms']>): ReportContent['facts'] {
  const { idcs, holdMs, parallel, resyncs, healthyMs, guards } = terms;
  const { stallMs, lagBytes, resumeAfterMs, giveUpAfterMs } = guards;
  const resumes =
    resumeAfterMs === null
      ? 'when an operator says so'
      : `once all is well for ${durationText(resumeAfterMs)}`;
  const givesUp =
    giveUpAfterMs === null
      ? 'never turns back by itself'
      : `turns back after a pause of ${durationText(giveUpAfterMs)}`;
  return [
    ['order', `${idcs.join(', then ')}; each stays empty for ${durationText(holdMs)}`],
    [
      'limits',
      `${counted(parallel, 'move')} and ${counted(resyncs, 'full resync')} at once; a master returns after ${durationText(healthyMs)} of health`,
    ],
    [
      'pauses at',
      `${durationText(stallMs)} without an acknowledgement, ${sizeText(lagBytes)} of lag, or a real failure`,
    ],
    ['goes on', `${resumes}; ${givesUp}`],
  ];
}

function titleOf({ kind, idcs, terms, steps: [first] }: DrillReport): string {
  if (kind === 'rotation') return `Rotation of ${(terms?.idcs ?? idcs).join(' and ')}`;
  return kind === 'evacuation' ? `Evacuation of ${first?.idc}` : `Return to ${first?.idc}`;
}

function figuresOf({ totals, groups, endedWallMs }: DrillReport): ReportContent['figures'] {
  const gap = (label: string, longestMs: number | null, isBrokerSet: boolean): ReportContent['figures'] => {
    const ofKind = groups.filter(({ kind }) => (kind === 'rocketmq') === isBrokerSet);
    const seenMs = Math.max(
      0,
      ...ofKind.flatMap((one) => [longestGapOf(one) ?? 0, ...one.moves.map(({ heldMs }) => heldMs ?? 0)]),
    );
    if (longestMs === null && seenMs > 0)
      return [
        {
          label,
          value: cell('not measured', 'warning'),
          note: `one gap or more is unknown, and may be far above the ${knownDuration(seenMs)} of the measured moves`,
        },
      ];
    if (longestMs === null)
      return ofKind.length === 0 ? [] : [{ label, value: cell('not measured', 'quiet'), note: '' }];
    const stalled = ofKind.find(({ gaps }) => gaps.some(({ isOpen }) => isOpen));
    if (stalled !== undefined) {
      const value = cell(`at least ${knownDuration(longestMs)}`, 'bad');
      return [{ label, value, note: `${groupName(stalled)} still took no writes at the end of its move` }];
    }
    const worst = ofKind.find((group) => longestGapOf(group) === longestMs);
    const predicted =
      worst?.predictedGapMs == null ? '' : `, predicted ${knownDuration(worst.predictedGapMs)}`;
    const note = worst === undefined ? '' : `${groupName(worst)}${predicted}`;
    return [{ label, value: cell(knownDuration(longestMs)), note }];
  };
  const soFar = endedWallMs === null ? ' so far' : '';
  return [
    {
      label: `lost${soFar}`,
      value: lossOf(totals.lostBytes),
      note: `of what ${counted(totals.groups, 'group')} acknowledged`,
    },
    ...gap('longest gap', totals.longestGapMs, false),
    ...gap('longest gap, RocketMQ', totals.longestBrokerSetGapMs, true),
    {
      label: 'took',
      value: totals.tookMs === null ? cell('not over yet', 'quiet') : cell(knownDuration(totals.tookMs)),
      note: totals.predictedMs === null ? '' : `predicted ${knownDuration(totals.predictedMs)}`,
    },
  ];
}

function factsOf(report: DrillReport): ReportContent['facts'] {
  const { id, by, schedule, startedWallMs, endedWallMs, windowClosesWallMs, abort, terms, totals } = report;
  const utc = (wallMs: number | null): string => (wallMs === null ? '' : `${dateAndTime(wallMs)} UTC`);
  const reason = abort === null || abort.reason === '' ? '' : `: ${abort.reason}`;
  const isRotation = report.kind === 'rotation';
  const away =
    totals.away === 0 ? 'all where they were' : `${totals.away} of ${totals.groups} not where they were`;
  const facts: ReportContent['facts'] = [
    ['drill', id],
    ['by', schedule === null ? by : `schedule ${schedule}`],
    ['began', utc(startedWallMs)],
    ['ended', utc(endedWallMs)],
    ['window closes', utc(windowClosesWallMs)],
    ['aborted', abort === null ? '' : `${utc(abort.wallMs)} by ${abort.by}${reason}`],
    ['masters', isRotation ? away : ''],
    ...(terms === null ? [] : termsFacts(terms)),
  ];
  return facts.filter(([, value]) => value !== '');
}

const stepsTable = ({ steps }: DrillReport): ReportTable => ({
  subject: 'steps',
  title: 'Steps',
  columns: [
    ...columns('word', 'step', 'state', 'began'),
    ...columns('figure', 'masters moved', 'predicted', 'took', 'paused'),
  ],
  rows: steps.map((step, index) => [
    cell(`${index + 1} ${stepName(step)}`),
    stateOf(step),
    cell(timeOfDay(step.startedWallMs)),
    cell(step.kind === 'hold' ? '' : `${step.moved} of ${step.groups}`),
    cell(knownDuration(step.predictedMs)),
    cell(knownDuration(step.tookMs)),
    step.pausedMs === 0 ? cell('') : cell(knownDuration(step.pausedMs), 'warning'),
  ]),
  notes: [],
});

const lossesTable = ({ groups }: DrillReport): ReportTable => ({
  subject: 'losses',
  title: 'Losses',
  columns: [...columns('word', 'group', 'lost'), ...columns('sentence', 'what is known')],
  rows: groups
    .filter(({ lostBytes }) => lostBytes !== '0')
    .map((group) => [cell(groupName(group)), lossOf(group.lostBytes), cell(group.lossDetail)]),
  notes: [],
});

const pausesTable = ({ pauses }: DrillReport): ReportTable => ({
  subject: 'pauses',
  title: 'Pauses',
  columns: [
    ...columns('word', 'since', 'step', 'lasted', 'cause', 'ended by'),
    ...columns('sentence', 'why'),
  ],
  rows: pauses.map(({ cause, detail, by, step, sinceWallMs, endedWallMs, endedBy }) => [
    cell(timeOfDay(sinceWallMs)),
    cell(String(step + 1)),
    endedWallMs === null ? cell('until now', 'bad') : cell(knownDuration(endedWallMs - sinceWallMs)),
    cell(cause === 'operator' ? `operator ${by}` : PAUSE_CAUSES[cause]),
    cell(endedBy ?? ''),
    cell(detail),
  ]),
  notes: [],
});

type Gap = ReportGroup['gaps'][number];

const isSurprise = ({ predictedGapMs }: ReportGroup, { longestMs }: Gap): boolean =>
  longestMs !== null && predictedGapMs !== null && longestMs > 2 * predictedGapMs;

/** Whether the figure comes from something else than writes from the gap's IDC. */
export const isInferred = ({ source, isProbed }: Gap): boolean => source === 'tier' && isProbed !== true;

function gapCell(group: ReportGroup, gap: Gap): Cell {
  if (gap.longestMs === null) return cell('not measured', 'quiet');
  const marks = `${isSurprise(group, gap) ? '(!) ' : ''}${isInferred(gap) ? '(t) ' : ''}`;
  if (gap.isOpen) return cell(`${marks}at least ${knownDuration(gap.longestMs)}`, 'bad');
  return cell(`${marks}${knownDuration(gap.longestMs)}`, isSurprise(group, gap) ? 'warning' : null);
}

function masterCell({ began, ended, kind }: ReportGroup): Cell {
  const from = placeText(began, kind);
  if (ended?.replica === began.replica) return cell(from);
  return ended === null ? cell(`${from} -> none`, 'bad') : cell(`${from} -> ${placeText(ended, kind)}`);
}

function fixedWaitNotes(groups: readonly ReportGroup[]): string[] {
  const counts = new Set(groups.flatMap(({ stalledWaitCount }) => stalledWaitCount ?? []));
  return [...counts].map((count) => {
    const names = groups.filter(({ stalledWaitCount }) => stalledWaitCount === count).map(groupName);
    const named =
      names.length === groups.length && names.length > 1 ? 'any of these groups' : names.join(', ');
    return `The gaps leave out clients that send a fixed WAIT ${count} to ${named}. Too few slaves acknowledge for them from an evacuation until its return, the whole hold included.`;
  });
}

const UNMEASURED_MOVES_NAMED = 5;

function unmeasuredNotes(groups: readonly ReportGroup[]): string[] {
  const notes = groups.flatMap((group) =>
    group.moves.flatMap(({ step, state, detail, heldMs }) => {
      const isUntimed = state === 'moved' && heldMs === null;
      const why =
        whyMoveIsUnmeasured(detail) ??
        (isUntimed ? 'it had no probe writes, and no leader timed it from start to end' : null);
      return why === null
        ? []
        : `The move of ${groupName(group)} in step ${step + 1} was not measured, because ${why}.`;
    }),
  );
  const further = notes.length - UNMEASURED_MOVES_NAMED;
  return further > 0
    ? [...notes.slice(0, UNMEASURED_MOVES_NAMED), `The same holds for ${counted(further, 'more move')}.`]
    : notes;
}

function groupsTable({ groups, idcs, leftOff }: DrillReport): ReportTable {
  const gapCells = groups.map((group) => group.gaps.map((gap) => gapCell(group, gap)));
  const has = (isIt: (group: ReportGroup, gap: Gap) => boolean): boolean =>
    groups.some((group) => group.gaps.some((gap) => isIt(group, gap)));
  const notes = [
    'A gap is the longest time in which the group acknowledged no write from that IDC. Clients need additional time to find the new master.',
    has((_, gap) => isInferred(gap)) &&
      "(t) Probe writes from that IDC did not measure every move. The servers' own figures, or another IDC's probes, stand in.",
    has(isSurprise) && '(!) More than twice the prediction.',
    ...unmeasuredNotes(groups),
    ...fixedWaitNotes(groups),
    groups.some(({ kind }) => kind === 'rocketmq') &&
      'One-way sends to a RocketMQ set vanish during its gap. They are never acknowledged, so they do not count as lost.',
    leftOff > 0 &&
      `${counted(leftOff, 'more group')} ${leftOff === 1 ? 'is' : 'are'} not kept in this report. The figures at the top count all.`,
  ];
  return {
    subject: 'groups',
    title: 'Groups',
    columns: [
      ...columns('word', 'group', 'kind', 'master'),
      ...columns('figure', 'predicted gap', ...idcs.map((idc) => `gap in ${idc}`)),
      ...columns('word', 'lost'),
    ],
    rows: groups.map((group, index) => [
      cell(groupName(group)),
      cell(KIND_NAMES[group.kind]),
      masterCell(group),
      cell(knownDuration(group.predictedGapMs)),
      ...(gapCells[index] ?? []),
      lossOf(group.lostBytes),
    ]),
    notes: notes.filter((note) => note !== false),
  };
}

function moveTables({ groups }: DrillReport): {
  readonly notMoved: ReportTable;
  readonly moves: ReportTable;
} {
  const all = groups
    .flatMap((group) => group.moves.map((move) => ({ group, move })))
    .sort((one, other) => one.move.step - other.move.step || one.move.endedWallMs - other.move.endedWallMs);
  const notMoved: ReportTable = {
    subject: 'notMoved',
    title: 'Not moved',
    columns: [...columns('word', 'group', 'step', 'state'), ...columns('sentence', 'why')],
    rows: all
      .filter(({ move }) => move.state !== 'moved')
      .map(({ group, move }) => [
        cell(groupName(group)),
        cell(String(move.step + 1)),
        MOVE_STATES[move.state],
        cell(move.detail),
      ]),
    notes: [],
  };
  const moves: ReportTable = {
    subject: 'moves',
    title: 'Moves',
    columns: [
      ...columns('word', 'step', 'began', 'group', 'move'),
      ...columns('figure', 'stalled for'),
      ...columns('word', 'record'),
    ],
    rows: all
      .filter(({ move }) => move.state === 'moved')
      .map(({ group, move }) => [
        cell(String(move.step + 1)),
        cell(timeOfDay(move.startedWallMs)),
        cell(groupName(group)),
        cell(`${group.kind === 'rocketmq' ? 'broker ' : ''}${move.from} -> ${move.to ?? '?'}`),
        cell(knownDuration(move.heldMs)),
        cell(move.recordId ?? '', 'quiet'),
      ]),
    notes: ['A group is stalled while it acknowledges no writes. The history lists each move.'],
  };
  return { notMoved, moves };
}

export function reportContent(report: DrillReport): ReportContent {
  const { notMoved, moves } = moveTables(report);
  const tables = [
    lossesTable(report),
    notMoved,
    stepsTable(report),
    pausesTable(report),
    groupsTable(report),
    moves,
  ];
  return {
    title: titleOf(report),
    state: stateOf(report),
    headline: report.headline,
    figures: figuresOf(report),
    facts: factsOf(report),
    tables: tables.filter(({ rows }) => rows.length > 0),
  };
}
