/**
 * Maintains the newest report. The rules of drills, failovers and elections call these functions. They never
 * refuse, and do nothing if no report is running.
 */
import type { SiteName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { keptLossUnknown, omittedUnmeasuredMark } from '../earlier/rules.ts';
import { setSlavesDrained } from '../groups/sync-set.ts';
import { type Standing, standingOf } from '../site-moves/drill-queries.ts';
import { type Drill, type DrillMove, type Movable, movableKey } from '../site-moves/drill-state.ts';
import type { MutableMetadata } from '../state.ts';
import { patched } from '../tier/patches.ts';
import { type Predict, predictedStep, predictorOf, typicalPaces } from './prediction.ts';
import {
  currentStep,
  idcsOf,
  isRotation,
  lastingPause,
  overlapMs,
  runningReport,
  totalsOf,
  troubleFirst,
} from './report-queries.ts';
import type { Abort, ReportedMove, ReportRow, RotationStep, StoredDrillReport } from './report-state.ts';

export function changeReport(
  store: MutableMetadata,
  change: (report: StoredDrillReport) => StoredDrillReport,
): void {
  const newest = store.reports.at(-1);
  if (newest !== undefined) store.reports = store.reports.with(-1, change(newest));
}

export function changeStep(store: MutableMetadata, index: number, change: Partial<RotationStep>): void {
  changeReport(store, (report) => ({
    ...report,
    steps: report.steps.map((step, position) => (position === index ? { ...step, ...change } : step)),
  }));
}

const rowOf = (store: MutableMetadata, standing: Standing, predict: Predict): ReportRow => ({
  group: standing.group,
  ...(standing.isBrokerSet && { isBrokerSet: true }),
  kind: standing.kind,
  began: standing.master,
  latest: standing.master,
  predictedGapMs: predict(standing).gapMs,
  ...(!omittedUnmeasuredMark(store) && predict(standing).basis === 'default' && { isUnmeasured: true }),
  gaps: [],
  lostBytes: 0n,
  incident: null,
  moves: [],
});

/** Drops the oldest reports. Rotations have their own quota, so reports of automatic returns never push one out. */
function withinLimits(reports: readonly StoredDrillReport[]): StoredDrillReport[] {
  const kept = new Set([
    ...reports.filter(isRotation).slice(-LIMITS.rotationsKept),
    ...reports.filter((report) => !isRotation(report)).slice(-LIMITS.drillReportsKept),
  ]);
  return reports.filter((report) => kept.has(report));
}

type Beginning = Pick<
  StoredDrillReport,
  'id' | 'kind' | 'by' | 'terms' | 'window' | 'startedWallMs' | 'steps'
>;

export function beginReport(store: MutableMetadata, head: Beginning, standings: readonly Standing[]): void {
  const predict = predictorOf(store);
  const rows = new Map(standings.map((standing) => [movableKey(standing), rowOf(store, standing, predict)]));
  const idcs = idcsOf(store);
  const former = troubleFirst(store.reportRows.values(), idcs);
  const archive = {
    rows: former.slice(0, LIMITS.reportGroupsKept),
    totals: totalsOf(former, idcs),
    paces: typicalPaces(former, idcs),
  };
  changeReport(store, (report) => ({ ...report, archive }));
  const fresh = { outcome: 'running', endedWallMs: null, pauses: [], abort: null, archive: null } as const;
  store.reports = withinLimits([...store.reports, { ...head, ...fresh }]);
  store.reportRows = rows;
}

/** Records the start of a drill: as the next step of the running rotation, or else in a new report. */
export function reportDrillBegun(store: MutableMetadata, drill: Drill, standings: readonly Standing[]): void {
  const { id, kind, by, startedWallMs } = drill;
  const begun = { state: 'running', drillId: id, startedWallMs, groups: standings.length } as const;
  const predict = predictorOf(store);
  const rotation = runningReport(store);
  if (rotation === null) {
    const steps = [{ ...predictedStep(drill, standings, predict), ...begun }];
    beginReport(store, { id, kind, by, terms: null, window: null, startedWallMs, steps }, standings);
    return;
  }
  changeStep(store, currentStep(rotation), begun);
  // Add rows for groups that were declared after the rotation began.
  for (const standing of standings.filter((one) => !store.reportRows.has(movableKey(one))))
    store.reportRows.set(movableKey(standing), rowOf(store, standing, predict));
}

const stepOfDrill = (store: MutableMetadata, drill: Drill): number =>
  runningReport(store)?.steps.findIndex(({ drillId }) => drillId === drill.id) ?? -1;

export type MeasuredMove = Pick<ReportedMove, 'gaps'> & {
  /** For how long the leader has held writes since its last `drill.note`, or null if it cannot know. */
  readonly heldMs?: number | null | undefined;
};

/** Copies the progress of a move into the report. */
export function reportMove(
  store: MutableMetadata,
  drill: Drill,
  move: DrillMove,
  { heldMs = 0, gaps = [] }: MeasuredMove = {},
): void {
  const step = stepOfDrill(store, drill);
  const row = store.reportRows.get(movableKey(move));
  if (step < 0 || row === undefined) return;
  const before = row.moves.find((one) => one.step === step);
  const { state, from, to, detail, changedWallMs } = move;
  const beginsTry = state === 'moving' && before?.state !== 'moving';
  const reported: ReportedMove = {
    step,
    state,
    from,
    to,
    detail,
    changedWallMs,
    heldMs: heldMs === null || before?.heldMs === null ? null : Math.max(heldMs, before?.heldMs ?? 0),
    ...(gaps.length > 0 && { gaps }),
    recordId: before?.recordId ?? null,
    startedWallMs: beginsTry ? changedWallMs : (before?.startedWallMs ?? null),
  };
  const moves = [...row.moves.filter((one) => one !== before), reported];
  store.reportRows.set(movableKey(row), { ...row, moves });
  if (state === 'moved') changeStep(store, step, { moved: drill.counts.moved });
}

export function reportDrillEnded(store: MutableMetadata, drill: Drill): void {
  const { outcome, endedWallMs } = drill;
  const step = stepOfDrill(store, drill);
  if (step < 0) return;
  changeStep(store, step, { state: outcome, endedWallMs });
  const abort = drill.abort && { ...drill.abort, reason: '', stay: true };
  if (drill.rotationId === undefined)
    changeReport(store, (report) => ({ ...report, outcome, endedWallMs, abort }));
  else if (drill.kind === 'return' && outcome === 'incomplete') skipSteps(store, () => true);
}

type MasterChange = {
  readonly recordId: string;
  readonly reason: string;
  readonly isPlanned: boolean;
  readonly lostBytes: bigint | null;
};

/** Records that a group or broker set has a new master, whatever the cause. */
export function reportMaster(store: MutableMetadata, movable: Movable, change: MasterChange): void {
  const row = store.reportRows.get(movableKey(movable));
  if (row === undefined || runningReport(store) === null) return;
  const { recordId, reason, isPlanned, lostBytes } = change;
  const isIncident = (lostBytes ?? 0n) > 0n || (!isPlanned && (lostBytes === null || row.incident === null));
  const mayBeProven = !keptLossUnknown(store) && row.isBrokerSet && isPlanned && lostBytes === null;
  store.reportRows.set(movableKey(row), {
    ...patched(row, { lostBytesIfClosed: mayBeProven ? row.lostBytes : null }),
    latest: standingOf(store, movable)?.master ?? null,
    lostBytes: row.lostBytes === null || lostBytes === null ? null : row.lostBytes + lostBytes,
    incident: isIncident ? `${reason}, record ${recordId}` : row.incident,
    moves: row.moves.map((move) => (move.state === 'moving' ? { ...move, recordId } : move)),
  });
}

/** Records that the planned election with this history record lost nothing, because its old master was closed for sends. */
export function reportClosedMaster(store: MutableMetadata, movable: Movable, recordId: string): void {
  const row = store.reportRows.get(movableKey(movable));
  if (row?.lostBytesIfClosed === undefined || row.moves.at(-1)?.recordId !== recordId) return;
  const { lostBytesIfClosed: lostBytes, ...rest } = row;
  store.reportRows.set(movableKey(row), { ...rest, lostBytes });
}

/** Records in the running report that a group or broker set was removed. */
export function reportRemoval(store: MutableMetadata, movable: Movable): void {
  const row = store.reportRows.get(movableKey(movable));
  if (row !== undefined && runningReport(store) !== null)
    store.reportRows.set(movableKey(row), { ...row, latest: null });
}

function skipSteps(store: MutableMetadata, isSkipped: (step: RotationStep) => boolean): void {
  changeReport(store, (report) => ({
    ...report,
    steps: report.steps.map((step) =>
      step.state === 'waiting' && isSkipped(step) ? { ...step, state: 'skipped' } : step,
    ),
  }));
}

export function endPause(store: MutableMetadata, by: string, wallMs: number): void {
  changeReport(store, (report) => {
    const pause = lastingPause(report);
    if (pause === null) return report;
    return {
      ...report,
      pauses: report.pauses.with(-1, { ...pause, endedWallMs: wallMs, endedBy: by }),
      steps: report.steps.map((step) => ({
        ...step,
        pausedMs: step.pausedMs + overlapMs(step, pause.sinceWallMs, wallMs),
      })),
    };
  });
}

export function openIdc(store: MutableMetadata, idc: SiteName): void {
  store.idcStates.delete(idc);
  setSlavesDrained(store, idc, false);
}

/**
 * Abandons the rest of a rotation. The evacuated IDC is reopened at once, even while moves are in progress.
 * The only remaining step is the return to that IDC, unless the masters are to stay.
 */
export function turnBack(store: MutableMetadata, rotation: StoredDrillReport, abort: Abort): void {
  endPause(store, abort.by, abort.wallMs);
  changeReport(store, (report) => ({ ...report, abort }));
  const index = currentStep(rotation);
  const step = rotation.steps[index];
  if (step === undefined) return;
  const hasLeft = step.kind !== 'evacuation' || step.state === 'running';
  if (hasLeft) openIdc(store, step.idc);
  if (step.kind === 'hold' && step.state === 'running')
    changeStep(store, index, { state: 'aborted', endedWallMs: abort.wallMs });
  skipSteps(store, ({ kind, idc }) => abort.stay || !hasLeft || kind !== 'return' || idc !== step.idc);
}
