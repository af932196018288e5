/** Look-ups in the reports of drills and rotations, for state rules, the leader and listeners. */
import type { SiteName } from '../../primitives/identifiers.ts';
import { compareText } from '../../primitives/lists.ts';
import { movableKey } from '../site-moves/drill-state.ts';
import type { MetadataState } from '../state.ts';
import type {
  Pause,
  ReportedMove,
  ReportRow,
  RotationStep,
  RotationTerms,
  StoredDrillReport,
  Totals,
} from './report-state.ts';

type Reports = Pick<MetadataState, 'reports'>;
export type Rotation = StoredDrillReport & { readonly terms: RotationTerms };

/** The author that is recorded for automatic actions. */
export const AUTOMATIC_BY = 'pollux';

export const isRotation = (report: StoredDrillReport): report is Rotation => report.terms !== null;

export function runningReport({ reports }: Reports): StoredDrillReport | null {
  const newest = reports.at(-1);
  return newest?.outcome === 'running' ? newest : null;
}

export function runningRotation(state: Reports): Rotation | null {
  const report = runningReport(state);
  return report !== null && isRotation(report) ? report : null;
}

export function lastingPause({ pauses }: StoredDrillReport): Pause | null {
  const newest = pauses.at(-1);
  return newest?.endedWallMs === null ? newest : null;
}

/** Index of the step that runs or comes next; -1 once all have ended. */
export const currentStep = ({ steps }: StoredDrillReport): number =>
  steps.findIndex(({ state }) => state === 'waiting' || state === 'running');

/** Why no move and no step of the rotation may begin at that moment; null where they may. */
export function whyHeld(rotation: StoredDrillReport, wallMs: number): string | null {
  if (lastingPause(rotation) !== null) return `Rotation ${rotation.id} is paused.`;
  const isClosed = rotation.window !== null && wallMs >= rotation.window.closesWallMs;
  return isClosed ? `The window of rotation ${rotation.id} has closed.` : null;
}

/** How much of the time between two moments lies within the step. */
export const overlapMs = (
  { startedWallMs, endedWallMs }: RotationStep,
  fromWallMs: number,
  untilWallMs: number,
) =>
  startedWallMs === null
    ? 0
    : Math.max(0, Math.min(endedWallMs ?? untilWallMs, untilWallMs) - Math.max(startedWallMs, fromWallMs));

export const isAway = ({ began, latest }: ReportRow): boolean =>
  latest !== null && latest.replica !== began.replica;

/** `contract/drill-reports.ts` explains the fields. */
type Gap = {
  readonly longestMs: number | null;
  readonly source: 'producers' | 'tier' | null;
  readonly isProbed?: true;
  readonly isOpen?: true;
};

/** One move's gap by the IDC's own probes, or else by those of another IDC, or else by the time that the leader held writes. */
function gapOfMove({ gaps = [], heldMs, startedWallMs }: ReportedMove, idc: SiteName) {
  const own = gaps.find((gap) => gap.idc === idc);
  const probed = own ?? gaps[0];
  return {
    longestMs: probed?.longestMs ?? heldMs,
    isOpen: probed?.isOpen ?? false,
    isProbed: own !== undefined,
    wasBegun: startedWallMs !== null,
  };
}

/** The group's longest write outage in this IDC. It is unknown after a failover, because only moves are measured. */
export function gapIn(row: ReportRow, idc: SiteName): Gap {
  const reported = row.gaps.find((gap) => gap.idc === idc);
  if (reported !== undefined) return { longestMs: reported.longestMs, source: 'producers' };
  const gaps = row.moves.map((move) => gapOfMove(move, idc));
  if (row.incident !== null || gaps.some(({ longestMs }) => longestMs === null))
    return { longestMs: null, source: null };
  const begun = gaps.filter(({ wasBegun }) => wasBegun);
  return {
    longestMs: Math.max(0, ...gaps.map(({ longestMs }) => longestMs ?? 0)),
    source: 'tier',
    ...(begun.length > 0 && begun.every(({ isProbed }) => isProbed) && { isProbed: true }),
    ...(gaps.some(({ isOpen }) => isOpen) && { isOpen: true }),
  };
}

/** The group's longest write outage over all IDCs. Null if none is known. */
export function longestGapMs(row: ReportRow, idcs: readonly SiteName[]): number | null {
  const known = idcs.flatMap((idc) => gapIn(row, idc).longestMs ?? []);
  return known.length === 0 ? null : Math.max(...known);
}

export const idcsOf = ({ sites }: Pick<MetadataState, 'sites'>): SiteName[] =>
  [...sites.values()].flatMap(({ name, kind }) => (kind === 'idc' ? [name] : [])).sort();

/** The longest write outage of these groups. Null if there are no groups, or if the outage of any is unknown. */
function longestOf(rows: readonly ReportRow[], idcs: readonly SiteName[]): number | null {
  let longestMs: number | null = null;
  for (const row of rows) {
    const gapMs = longestGapMs(row, idcs);
    if (gapMs === null) return null;
    longestMs = Math.max(longestMs ?? 0, gapMs);
  }
  return longestMs;
}

export function totalsOf(rows: readonly ReportRow[], idcs: readonly SiteName[]): Totals {
  const longest = (ofSets: boolean) =>
    longestOf(
      rows.filter(({ isBrokerSet = false }) => isBrokerSet === ofSets),
      idcs,
    );
  return {
    groups: rows.length,
    away: rows.filter(isAway).length,
    longestGapMs: longest(false),
    longestBrokerSetGapMs: longest(true),
    lostBytes: rows.reduce<bigint | null>(
      (sum, { lostBytes }) => (sum === null || lostBytes === null ? null : sum + lostBytes),
      0n,
    ),
  };
}

/**
 * Sorts rows by trouble: losses first, then failures and failed moves, then the longest write outages. The order is
 * the same on every node.
 */
export function troubleFirst(rows: Iterable<ReportRow>, idcs: readonly SiteName[]): ReportRow[] {
  const troubleOf = ({ lostBytes, incident, moves }: ReportRow): number =>
    2 * Number(lostBytes !== 0n) + Number(incident !== null || moves.some(({ state }) => state === 'failed'));
  return [...rows]
    .map((row) => ({ row, trouble: troubleOf(row), gapMs: longestGapMs(row, idcs) ?? Number.MAX_VALUE }))
    .sort(
      (one, other) =>
        other.trouble - one.trouble ||
        other.gapMs - one.gapMs ||
        compareText(movableKey(one.row), movableKey(other.row)),
    )
    .map(({ row }) => row);
}
