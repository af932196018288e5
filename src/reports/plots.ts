/**
 * The plots of a report as SVG. Bars and labels are positioned in percent of the width, so that text keeps its size on
 * every page.
 */
import type { DrillReport, ReportGroup, ReportStep } from '../contract/drill-reports.ts';
import { counted, durationText } from '../core/primitives/figure-text.ts';
import { groupName, longestGapOf, stepName } from './content.ts';
import { html, type Markup } from './markup.ts';

const PLOT_LIMITS = {
  /** The most groups that get bars of their own. With more groups, a histogram of all of them is added. */
  groups: 12,
  nameCharacters: 44,
  ticks: 5,
  histogramBins: 20,
} as const;

/** Heights in pixels. */
const AXIS = 22;
const BAR = 12;
const LABEL = 20;

type Scale = { readonly endMs: number; readonly tickMs: number; readonly at: (ms: number) => string };

/** Candidate tick intervals: round durations that `durationText` prints exactly. */
const TICKS_MS = [
  1,
  2,
  5,
  10,
  20,
  50,
  100,
  200,
  500,
  ...[1, 2, 5, 10, 20, 60, 120, 300, 600, 1_200, 3_600, 7_200].map((seconds) => seconds * 1_000),
];

/** Builds the time axis. The longest bar takes three quarters of the width, which leaves room for its label. */
function scaleFor(longestMs: number): Scale {
  const roughMs = Math.max(1, longestMs) / PLOT_LIMITS.ticks;
  const tickMs = TICKS_MS.find((one) => one >= roughMs) ?? Math.ceil(roughMs / 3_600_000) * 3_600_000;
  const endMs = Math.max(1, longestMs);
  return { endMs, tickMs, at: (ms) => `${((Math.max(0, ms) / endMs) * 75).toFixed(2)}%` };
}

function frame(
  description: string,
  { endMs, tickMs, at }: Scale,
  height: number,
  marks: readonly Markup[],
): Markup {
  const ticks = Array.from({ length: Math.floor((1.25 * endMs) / tickMs) + 1 }, (_, index) => {
    const x = at(index * tickMs);
    const label = index === 0 ? '0' : durationText(index * tickMs).replace('.0 ', ' ');
    return html`<line class="grid" x1="${x}" x2="${x}" y2="${height + 4}"/><text class="axis" x="${x}" y="${height + 17}" text-anchor="${index === 0 ? 'start' : 'middle'}">${label}</text>`;
  });
  return html`<svg role="img" aria-label="${description}" width="100%" height="${height + AXIS}">${ticks}${marks}</svg>`;
}

type Key = readonly [mark: string, meaning: string];

const figure = (title: string, keys: readonly Key[], plot: Markup): Markup =>
  html`<figure><figcaption><b>${title}</b>${keys.map(([mark, meaning]) => html`<span><svg width="18" height="${BAR}" aria-hidden="true"><rect class="${mark}" width="18" height="${BAR}"/></svg> ${meaning}</span>`)}</figcaption>${plot}</figure>\n`;

function shortened(text: string): string {
  const half = PLOT_LIMITS.nameCharacters / 2;
  return text.length <= 2 * half ? text : `${text.slice(0, half)}…${text.slice(1 - half)}`;
}

const label = (text: string, y: number): Markup => html`<text y="${y + LABEL - 5}">${shortened(text)}</text>`;

/** The minimum length of a bar, as a fraction of the axis, so that a 50 ms move is visible beside a step of an hour. */
const SHORTEST_BAR = 1 / 300;

const bar = ({ at, endMs }: Scale, mark: string, fromMs: number, lengthMs: number, y: number): Markup =>
  html`<rect class="${mark}" x="${at(fromMs)}" y="${y}" width="${at(Math.max(lengthMs, endMs * SHORTEST_BAR))}" height="${BAR}"/>`;

const behind = ({ at }: Scale, atMs: number, y: number, text: string): Markup =>
  html`<text class="axis" x="${at(atMs)}" dx="6" y="${y + BAR - 2}">${text}</text>`;

const stepMarks = ({ kind }: ReportStep): string => (kind === 'hold' ? 'held' : 'first');

/** A Gantt chart: for each step, a bar for the predicted time above a bar for the actual time. */
export function stepsPlot({ steps, pauses, startedWallMs }: DrillReport): Markup {
  let dueMs = 0;
  const rows = steps.map((step) => {
    dueMs += step.predictedMs ?? 0;
    return { step, predictedFromMs: dueMs - (step.predictedMs ?? 0) };
  });
  const moments = [...steps, ...pauses].map(({ endedWallMs }) => (endedWallMs ?? 0) - startedWallMs);
  const beginnings = steps.map((step) => (step.startedWallMs ?? 0) - startedWallMs);
  const scale = scaleFor(Math.max(dueMs, ...moments, ...beginnings));
  const rowHeight = LABEL + 2 * (BAR + 2) + 4;
  const marks = rows.flatMap(({ step, predictedFromMs }, index) => {
    const top = index * rowHeight;
    const above = top + LABEL;
    const below = top + LABEL + BAR + 2;
    const row = [
      html`<line class="grid" x2="100%" y1="${top}" y2="${top}"/>`,
      label(`${index + 1} ${stepName(step)}`, top),
    ];
    if (step.predictedMs !== null)
      row.push(
        bar(scale, 'predicted', predictedFromMs, step.predictedMs, above),
        behind(scale, predictedFromMs + step.predictedMs, above, durationText(Math.round(step.predictedMs))),
      );
    if (step.startedWallMs === null) return row;
    const fromMs = step.startedWallMs - startedWallMs;
    const toMs = (step.endedWallMs ?? step.startedWallMs) - startedWallMs;
    const paused = pauses.flatMap(({ step: of, sinceWallMs, endedWallMs }) =>
      of === index && endedWallMs !== null && step.endedWallMs !== null
        ? [bar(scale, 'paused', sinceWallMs - startedWallMs, endedWallMs - sinceWallMs, below)]
        : [],
    );
    const took = step.tookMs === null ? step.state : durationText(Math.round(step.tookMs));
    return [
      ...row,
      bar(scale, stepMarks(step), fromMs, toMs - fromMs, below),
      ...paused,
      behind(scale, toMs, below, took),
    ];
  });
  const keys: Key[] = [
    ['predicted', 'predicted'],
    ['first', 'masters move'],
  ];
  if (steps.some(({ kind }) => kind === 'hold')) keys.push(['held', 'hold']);
  if (pauses.length > 0) keys.push(['paused', 'paused']);
  const description = 'Predicted and real time of each step. The table below has the figures.';
  return figure('Time since the beginning', keys, frame(description, scale, steps.length * rowHeight, marks));
}

/** Plots each group's longest gap in acknowledged writes: a bar for the prediction, then a bar for each IDC. */
function gapBars(title: string, groups: readonly ReportGroup[]): Markup {
  const scale = scaleFor(
    Math.max(...groups.flatMap((group) => [longestGapOf(group) ?? 0, group.predictedGapMs ?? 0])),
  );
  const markOf = (position: number): string => (position % 2 === 0 ? 'first' : 'second');
  const marks: Markup[] = [];
  let y = 0;
  const add = (mark: string, durationMs: number | null, suffix: string): void => {
    if (durationMs === null) return;
    marks.push(
      bar(scale, mark, 0, durationMs, y),
      behind(scale, durationMs, y, `${durationText(Math.round(durationMs))}${suffix}`),
    );
    y += BAR + 2;
  };
  for (const group of groups) {
    marks.push(label(groupName(group), y));
    y += LABEL;
    add('predicted', group.predictedGapMs, '');
    for (const [position, { idc, longestMs }] of group.gaps.entries())
      add(markOf(position), longestMs, ` ${idc}`);
    y += 2;
  }
  const keys = (groups[0]?.gaps ?? []).map(({ idc }, position): Key => [markOf(position), `in ${idc}`]);
  return figure(
    title,
    [['predicted', 'predicted'], ...keys],
    frame(`${title}. The table below has the figures.`, scale, y, marks),
  );
}

function histogram(title: string, gapsMs: readonly number[]): Markup {
  const scale = scaleFor(Math.max(...gapsMs));
  const binMs = Math.ceil(scale.endMs / PLOT_LIMITS.histogramBins);
  const counts = new Array<number>(PLOT_LIMITS.histogramBins).fill(0);
  for (const gapMs of gapsMs) {
    const bin = Math.max(0, Math.ceil(gapMs / binMs) - 1);
    counts[bin] = (counts[bin] ?? 0) + 1;
  }
  const height = 110;
  const most = Math.max(...counts);
  const marks = counts.flatMap((count, bin) => {
    if (count === 0) return [];
    const high = Math.max(2, Math.round((count / most) * (height - LABEL)));
    return html`<rect class="first" x="${scale.at((bin + 0.05) * binMs)}" y="${height - high}" width="${scale.at(0.9 * binMs)}" height="${high}"/><text class="axis count" x="${scale.at((bin + 0.5) * binMs)}" y="${height - high - 4}" text-anchor="middle">${count}</text>`;
  });
  return figure(title, [], frame(title, scale, height, marks));
}

/**
 * Plots the gaps in acknowledged writes. RocketMQ broker sets get separate plots, because their gaps last seconds and
 * would dwarf those of the other groups.
 */
export function gapPlots({ groups }: DrillReport): Markup[] {
  return [false, true].flatMap((areBrokerSets) => {
    const noun = areBrokerSets ? 'RocketMQ broker set' : 'group';
    const measured = groups
      .filter((group) => (group.kind === 'rocketmq') === areBrokerSets && longestGapOf(group) !== null)
      .sort((one, other) => (longestGapOf(other) ?? 0) - (longestGapOf(one) ?? 0));
    if (measured.length === 0) return [];
    if (measured.length <= PLOT_LIMITS.groups) return [gapBars(`Longest gap of each ${noun}`, measured)];
    return [
      histogram(
        `${counted(measured.length, noun)} by their longest gap`,
        measured.map((group) => longestGapOf(group) ?? 0),
      ),
      gapBars(
        `The ${counted(PLOT_LIMITS.groups, noun)} with the longest gaps`,
        measured.slice(0, PLOT_LIMITS.groups),
      ),
    ];
  });
}
