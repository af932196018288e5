/**
 * Predicts the duration of moves from earlier ones. Both a plan and the report of its run use this. Reports
 * store the prediction in the replicated state, so changing these numbers needs a feature level.
 */

import type { SiteName } from '../../primitives/identifiers.ts';
import { sum } from '../../primitives/lists.ts';
import { assumedUndrainedMoves } from '../earlier/rules.ts';
import { type Standing, standingsIn } from '../site-moves/drill-queries.ts';
import { type Drill, movableKey } from '../site-moves/drill-state.ts';
import type { MetadataState } from '../state.ts';
import { idcsOf, longestGapMs } from './report-queries.ts';
import type { MovedKind, MovePace, ReportRow, RotationStep, RotationTerms } from './report-state.ts';

/**
 * The durations that are assumed until a move has been measured. A schedule needs them to fit a rotation into its
 * window, but plans and reports do not show them as predictions. A new RocketMQ master acknowledges writes only
 * once a slave has connected to it, which slaves try every five seconds.
 */
const FIRST_PACES: Readonly<Record<MovedKind, MovePace>> = {
  redis: { gapMs: 50, moveMs: 200 },
  http: { gapMs: 50, moveMs: 200 },
  rocketmq: { gapMs: 5_000, moveMs: 5_000 },
};

/**
 * The same durations with the wait that begins a RocketMQ move: for producers to poll their routes (30 s by default),
 * and for the slave's next copy of topics and offsets.
 */
const DRAINED_PACES: typeof FIRST_PACES = {
  ...FIRST_PACES,
  rocketmq: { ...FIRST_PACES.rocketmq, moveMs: 43_000 },
};

type Paces = Partial<Record<MovedKind, MovePace>>;
export type Prediction = MovePace & { readonly basis: 'own' | 'alike' | 'default' };

const median = (values: readonly number[]): number =>
  values.toSorted((one, other) => one - other)[Math.floor(values.length / 2)] ?? 0;

/**
 * The measured write outage and duration of one group's moves. Null if a failure or a change of leader interfered,
 * because such figures predict nothing.
 */
function paceOf(row: ReportRow, idcs: readonly SiteName[]): MovePace | null {
  const gapMs = longestGapMs(row, idcs);
  const tookMs = row.moves.flatMap(({ state, startedWallMs, changedWallMs }) =>
    state === 'moved' && startedWallMs !== null ? [Math.max(0, changedWallMs - startedWallMs)] : [],
  );
  const isDisturbed = row.incident !== null || row.moves.some(({ heldMs }) => heldMs === null);
  if (isDisturbed || gapMs === null || tookMs.length === 0) return null;
  return { gapMs, moveMs: Math.round(sum(tookMs) / tookMs.length) };
}

/** The median write outage and move duration for each kind of broker that was moved. */
export function typicalPaces(rows: readonly ReportRow[], idcs: readonly SiteName[]): Paces {
  const typical: Paces = {};
  for (const kind of new Set(rows.map((row) => row.kind))) {
    const paces = rows.filter((row) => row.kind === kind).flatMap((row) => paceOf(row, idcs) ?? []);
    if (paces.length === 0) continue;
    typical[kind] = {
      gapMs: median(paces.map(({ gapMs }) => gapMs)),
      moveMs: median(paces.map(({ moveMs }) => moveMs)),
    };
  }
  return typical;
}

export type Predict = (standing: Standing) => Prediction;

/**
 * Predicts from the group's own moves in the newest report, or else from the newest report with moves of the
 * same kind.
 */
export function predictorOf(state: MetadataState): Predict {
  const idcs = idcsOf(state);
  const older = state.reports.reduce<Paces>((paces, { archive }) => Object.assign(paces, archive?.paces), {});
  const alike = { ...older, ...typicalPaces([...state.reportRows.values()], idcs) };
  return (standing) => {
    const row = state.reportRows.get(movableKey(standing));
    const own = row === undefined ? null : paceOf(row, idcs);
    if (own !== null) return { ...own, basis: 'own' };
    const typical = alike[standing.kind];
    return typical === undefined
      ? {
          ...(assumedUndrainedMoves(state) ? FIRST_PACES : DRAINED_PACES)[standing.kind],
          basis: 'default',
        }
      : { ...typical, basis: 'alike' };
  };
}

const waitingStep = (
  kind: RotationStep['kind'],
  idc: SiteName,
  groups: number,
  predictedMs: number,
): RotationStep => ({
  kind,
  idc,
  state: 'waiting',
  drillId: null,
  predictedMs,
  startedWallMs: null,
  endedWallMs: null,
  pausedMs: 0,
  groups,
  moved: 0,
});

/** A waiting step that evacuates or returns these groups, with its predicted duration. */
export function predictedStep(
  { kind, idc, parallel, healthyMs }: Pick<Drill, 'kind' | 'idc' | 'parallel' | 'healthyMs'>,
  standings: readonly Standing[],
  predict: Predict,
): RotationStep {
  const movesMs = standings.map((standing) => predict(standing).moveMs);
  const longestMs = movesMs.reduce((longest, one) => Math.max(longest, one), 0);
  const sharedMs = sum(movesMs) / parallel;
  const waitMs = kind === 'return' && standings.length > 0 ? healthyMs : 0;
  return waitingStep(kind, idc, standings.length, waitMs + Math.round(Math.max(longestMs, sharedMs)));
}

export function predictedSteps(state: MetadataState, terms: RotationTerms): RotationStep[] {
  const predict = predictorOf(state);
  return terms.idcs.flatMap((idc) => {
    const standings = standingsIn(state, idc);
    return [
      predictedStep({ ...terms, kind: 'evacuation', idc }, standings, predict),
      waitingStep('hold', idc, 0, terms.holdMs),
      predictedStep({ ...terms, kind: 'return', idc }, standings, predict),
    ];
  });
}

export const predictedMsOf = (steps: readonly RotationStep[]): number =>
  sum(steps.map(({ predictedMs }) => predictedMs));
