/**
 * Adds the producers' measurements to the newest drill report: the longest gap between acknowledgements for each group
 * and IDC. The commands that do so are rate-limited.
 */
import type { Context } from '../../../leader/context.ts';
import { type GroupKey, type SiteName, siteName } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { LIMITS } from '../../../primitives/limits.ts';
import { currentStep, isRotation } from '../../../state/rotations/report-queries.ts';
import type { Report } from '../../../state/rotations/report-state.ts';

const NOTE_EVERY_MS = 250;
const COMMANDS_AT_ONCE = 8;
/**
 * How long an ended evacuation or return still accepts gaps. Producers report the gap of its last move only afterwards.
 */
const LATE_MS = 6_000;

export type HeardGap = {
  readonly group: GroupKey;
  readonly idc: string | null;
  readonly application: string;
  readonly durationMs: number;
  readonly endedWallMs: number;
};

type Longest = { readonly group: GroupKey; readonly idc: SiteName; readonly longestMs: number };

/** The part of a gap that lies within the drill. No producer can make a drill look worse than its own duration. */
export const duringDrillMs = ({ startedWallMs }: Report, { durationMs, endedWallMs }: HeardGap): number =>
  Math.min(durationMs, endedWallMs - startedWallMs);

/** When the last step of the report's drill ended. Null while a step is left. */
export const stepsEndedWallMs = (report: Report): number | null =>
  currentStep(report) >= 0
    ? null
    : Math.max(report.startedWallMs, ...report.steps.map(({ endedWallMs }) => endedWallMs ?? 0));

export class MeasuredGaps {
  readonly #context: Context;
  #reportId = '';
  /**
   * Measured gaps that are longer than those in the report, and not yet committed. At most one for each group and IDC.
   */
  readonly #unnoted = new Map<string, Longest>();
  #notedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
  }

  clear(): void {
    this.#unnoted.clear();
  }

  /** The drill report to which measured gaps are added now, or null. */
  openReport(now: Instant): Report | null {
    const report = this.#context.state().reports.at(-1);
    if (report === undefined || report.endedWallMs === null) return report ?? null;
    return !isRotation(report) && Math.abs(now.wallMs - report.endedWallMs) < LATE_MS ? report : null;
  }

  heard(gaps: readonly HeardGap[], now: Instant): void {
    const report = this.openReport(now);
    if (report === null) return;
    if (report.id !== this.#reportId) this.clear();
    this.#reportId = report.id;
    const untilWallMs = stepsEndedWallMs(report) ?? Number.POSITIVE_INFINITY;
    for (const heard of gaps) {
      const { group, idc, durationMs, endedWallMs } = heard;
      if (idc === null || endedWallMs < report.startedWallMs || endedWallMs - durationMs > untilWallMs)
        continue;
      const gap = { group, idc: siteName(idc), longestMs: Math.ceil(duringDrillMs(report, heard)) };
      const key = `${group} ${idc}`;
      if (this.#isNews(gap) && gap.longestMs > (this.#unnoted.get(key)?.longestMs ?? -1))
        this.#unnoted.set(key, gap);
    }
  }

  /** Proposes the gaps that the report lacks. Returns true once it lacks none. */
  note(now: Instant): boolean {
    if (this.#context.state().reports.at(-1)?.id !== this.#reportId) this.clear();
    if (this.#unnoted.size === 0) return true;
    if (now.monotonicMs - this.#notedMs < NOTE_EVERY_MS) return false;
    this.#notedMs = now.monotonicMs;
    for (const [key, gap] of this.#unnoted) if (!this.#isNews(gap)) this.#unnoted.delete(key);
    const news = [...this.#unnoted.values()].slice(0, COMMANDS_AT_ONCE * LIMITS.gapsPerCommand);
    for (let first = 0; first < news.length; first += LIMITS.gapsPerCommand) {
      const gaps = news.slice(first, first + LIMITS.gapsPerCommand);
      const command = { type: 'report.noteGaps', reportId: this.#reportId, gaps } as const;
      this.#context.emit({ kind: 'propose', command, requester: null });
    }
    return news.length === 0;
  }

  #isNews({ group, idc, longestMs }: Longest): boolean {
    const { reportRows, sites } = this.#context.state();
    const row = reportRows.get(group);
    if (row === undefined || !sites.has(idc)) return false;
    return longestMs > (row.gaps.find((gap) => gap.idc === idc)?.longestMs ?? -1);
  }
}
