/** Reports of rotations, evacuations and returns, as the HTTP interface shows them. */

import type { DrillReport, ReportGroup, ReportStep, ReportSummary } from '../../contract/drill-reports.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted, durationText } from '../../core/primitives/figure-text.ts';
import type { SiteName } from '../../core/primitives/identifiers.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { sizeText } from '../../core/primitives/size-text.ts';
import { stalledWaitCount } from '../../core/promotion/draining.ts';
import { predictedMsOf } from '../../core/state/rotations/prediction.ts';
import {
  currentStep,
  gapIn,
  idcsOf,
  isAway,
  isRotation,
  lastingPause,
  overlapMs,
  totalsOf,
  troubleFirst,
} from '../../core/state/rotations/report-queries.ts';
import type {
  Pause,
  ReportedMove,
  ReportRow,
  RotationStep,
  RotationTerms,
  StoredDrillReport,
  Totals,
} from '../../core/state/rotations/report-state.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { HttpListenerPorts } from '../endpoint.ts';

export const termsView = (terms: RotationTerms): NonNullable<DrillReport['terms']> => ({
  ...terms,
  idcs: [...terms.idcs],
});

/** `step.pausedMs` holds only finished pauses. For a step that ended during the current pause, add the overlap. */
function stepView(step: RotationStep, pause: Pause | null): ReportStep {
  const { startedWallMs, endedWallMs } = step;
  const lastingMs =
    pause === null || endedWallMs === null ? 0 : overlapMs(step, pause.sinceWallMs, endedWallMs);
  const pausedMs = Math.round(step.pausedMs + lastingMs);
  const hasEnded = startedWallMs !== null && endedWallMs !== null;
  const tookMs = hasEnded ? Math.max(0, Math.round(endedWallMs - startedWallMs - pausedMs)) : null;
  return { ...step, pausedMs, tookMs };
}

function lossDetailOf({ lostBytes, incident, isBrokerSet, moves }: ReportRow): string {
  const outlastedClosure = moves.some(({ heldMs }) => (heldMs ?? 0) > LIMITS.masterClosedMs);
  if (lostBytes === null && incident === null && isBrokerSet && outlastedClosure)
    return `a move took longer than the ${durationText(LIMITS.masterClosedMs)} for which pollux closes the old master, so it is not proven that no send was under way when that broker stepped down; an open transaction can cause this`;
  if (lostBytes === null && incident === null && isBrokerSet)
    return 'each new master was in the sync state set, but brokers newer than 5.3.3 answer SEND_OK to messages that are under way when they step down, and this master is not known to have been closed for sends until then; see the records of its moves';
  if (lostBytes === null) return `the loss is unknown: ${incident ?? 'see the records of its moves'}`;
  if (lostBytes > 0n) return `at most ${sizeText(Number(lostBytes))} were lost: ${incident}`;
  if (incident === null && moves.every(({ recordId }) => recordId === null))
    return 'its master did not change';
  const ground = isBrokerSet
    ? 'each new master was in the sync state set, which holds all that was acknowledged if brokers run with allAckInSyncStateSet=true'
    : 'each new master was proven to hold all that was acknowledged';
  if (incident === null) return ground;
  const exception = isBrokerSet
    ? '; what a master of 5.4.0 or newer acknowledged after it was cut off and replaced is not counted'
    : '';
  return `${ground}${exception}; not planned: ${incident}`;
}

const moveView = ({ changedWallMs, gaps, heldMs, ...move }: ReportedMove): ReportGroup['moves'][number] => ({
  ...move,
  heldMs: gaps === undefined ? heldMs : Math.max(...gaps.map(({ longestMs }) => longestMs)),
  endedWallMs: changedWallMs,
});

const groupView = (row: ReportRow, idcs: readonly SiteName[]): ReportGroup => ({
  ...keyParts(row.group),
  kind: row.kind,
  began: row.began,
  ended: row.latest,
  predictedGapMs: row.isUnmeasured ? null : row.predictedGapMs,
  gaps: idcs.map((idc) => ({ idc, ...gapIn(row, idc) })),
  lostBytes: row.lostBytes?.toString() ?? null,
  lossDetail: lossDetailOf(row),
  moves: row.moves.filter(({ state }) => state !== 'waiting' && state !== 'moving').map(moveView),
});

const sentence = (text: string): string => (text.endsWith('.') ? text : `${text}.`);

function stepText({ kind, idc, state, groups, moved }: RotationStep): string {
  if (state === 'waiting') return `The ${kind} of ${idc} comes next.`;
  if (kind === 'hold') return `Holding ${idc} evacuated.`;
  const doing = kind === 'evacuation' ? 'Evacuating' : 'Returning into';
  return `${doing} ${idc}: ${moved} of ${counted(groups, 'master')} moved.`;
}

function pauseText({ cause, by, detail }: Pause, terms: RotationTerms | null): string {
  if (cause === 'operator' || terms === null)
    return `${sentence(`Paused by ${by}${detail === '' ? '' : `: ${detail}`}`)} It goes on when it is resumed.`;
  const { resumeAfterMs, giveUpAfterMs } = terms.guards;
  const goesOn =
    resumeAfterMs === null
      ? 'when it is resumed'
      : `once all has been well for ${durationText(resumeAfterMs)}`;
  const turns = giveUpAfterMs === null ? '' : `, and turns back after ${durationText(giveUpAfterMs)}`;
  return `${sentence(`Paused: ${detail}`)} It goes on ${goesOn}${turns}.`;
}

const abortText = ({ by, reason }: NonNullable<StoredDrillReport['abort']>): string =>
  sentence(`Aborted by ${by}${reason === '' ? '' : `: ${reason}`}`);

function lossText({ lostBytes }: Totals): string {
  if (lostBytes === null) return 'It is unknown whether acknowledged writes were lost.';
  if (lostBytes === 0n) return 'Nothing acknowledged was lost.';
  return `At most ${sizeText(Number(lostBytes))} of acknowledged writes were lost.`;
}

function mastersText(
  report: StoredDrillReport,
  { away, groups }: Totals,
  rows: readonly ReportRow[],
): string {
  if (!isRotation(report)) return `${report.steps[0]?.moved} of ${counted(groups, 'master')} moved.`;
  if (away === 0) return 'Every master is where it began.';
  const home = rows.find((row) => isAway(row) && row.latest?.site !== row.began.site)?.began.site;
  const next = home === undefined ? '' : ` (${commandLine('idc return', [home])})`;
  return `${counted(away, 'master is not where it began', 'masters are not where they began')}${next}.`;
}

function headlineOf(report: StoredDrillReport, totals: Totals, rows: readonly ReportRow[]): string {
  const { outcome, abort, steps, terms } = report;
  const step = steps[currentStep(report)];
  const pause = lastingPause(report);
  if (outcome === 'running') {
    if (pause !== null) return pauseText(pause, terms);
    const doing = step === undefined ? 'All steps have ended.' : stepText(step);
    return abort === null ? doing : `${abortText(abort)} ${doing}`;
  }
  const short = steps.find(({ state }) => state === 'incomplete');
  const hasOpenGap = rows.some(({ moves }) =>
    moves.some(({ gaps = [] }) => gaps.some(({ isOpen }) => isOpen)),
  );
  const left = hasOpenGap ? 'left a group that took no writes' : 'left masters behind';
  const why = short === undefined ? '' : `: the ${short.kind} of ${short.idc} ${left}`;
  const end =
    outcome === 'completed' ? 'Completed.' : abort === null ? `Incomplete${why}.` : abortText(abort);
  return `${end} ${mastersText(report, totals, rows)} ${lossText(totals)}`;
}

function stateOf(report: StoredDrillReport): ReportSummary['state'] {
  if (report.outcome !== 'running') return report.outcome;
  if (lastingPause(report) !== null) return 'paused';
  return report.abort === null ? 'running' : 'goingBack';
}

const rowsOf = (state: MetadataState, { archive }: StoredDrillReport): readonly ReportRow[] =>
  archive?.rows ?? [...state.reportRows.values()];

export function reportSummaryView(state: MetadataState, report: StoredDrillReport): ReportSummary {
  const { id, kind, by, window, startedWallMs, endedWallMs, abort } = report;
  const rows = rowsOf(state, report);
  const totals = report.archive?.totals ?? totalsOf(rows, idcsOf(state));
  const pause = lastingPause(report);
  const isGuess = ({ groups }: RotationStep): boolean =>
    groups > 0 && rows.some(({ isUnmeasured }) => isUnmeasured);
  const steps = report.steps.map((step) => ({
    ...stepView(step, pause),
    ...(isGuess(step) && { predictedMs: null }),
  }));
  const index = currentStep(report);
  return {
    id,
    kind,
    by,
    startedWallMs,
    endedWallMs,
    steps,
    pause,
    schedule: window?.schedule ?? null,
    state: stateOf(report),
    headline: headlineOf(report, totals, rows),
    windowClosesWallMs: window?.closesWallMs ?? null,
    step: index < 0 ? null : index,
    abort: abort && { by: abort.by, reason: abort.reason, wallMs: abort.wallMs },
    totals: {
      ...totals,
      predictedMs: report.steps.some(isGuess) ? null : predictedMsOf(report.steps),
      tookMs: endedWallMs === null ? null : steps.reduce((sum, { tookMs }) => sum + (tookMs ?? 0), 0),
      lostBytes: totals.lostBytes?.toString() ?? null,
    },
  };
}

/** The newest rotation, which is still running if its `endedWallMs` is null. */
export function newestRotationView(state: MetadataState): ReportSummary | null {
  const rotation = state.reports.findLast(isRotation);
  return rotation === undefined ? null : reportSummaryView(state, rotation);
}

export function reportView(state: MetadataState, report: StoredDrillReport): DrillReport {
  const summary = reportSummaryView(state, report);
  const idcs = idcsOf(state);
  const evacuated = report.steps
    .filter(({ kind, state }) => kind === 'evacuation' && state !== 'waiting')
    .map(({ idc }) => idc);
  const groups = troubleFirst(rowsOf(state, report), idcs).map((row) => {
    const count = stalledWaitCount(state.groups.get(row.group), evacuated);
    return { ...groupView(row, idcs), ...(count !== null && { stalledWaitCount: count }) };
  });
  return {
    ...summary,
    terms: report.terms && termsView(report.terms),
    idcs,
    pauses: [...report.pauses],
    groups,
    leftOff: summary.totals.groups - groups.length,
  };
}

/**
 * Finds a report by the id of a rotation or a drill. A drill that is a step of a rotation gets the rotation's report.
 */
export async function reportOf({ nodeApi }: HttpListenerPorts, id: string): Promise<Result<DrillReport>> {
  const find = () =>
    nodeApi.state().reports.find((one) => one.id === id || one.steps.some(({ drillId }) => drillId === id));
  // A follower may not have applied a drill that has just begun.
  if (find() === undefined) await nodeApi.submit({ type: 'readBarrier' });
  const report = find();
  return report === undefined
    ? refused('unknownRecord', `No report ${id} is kept; \`pollux drill list\` shows all.`, { field: 'id' })
    : accepted(reportView(nodeApi.state(), report));
}
