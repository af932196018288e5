/**
 * During a drill, the nodes send probe writes to the groups that are moved. This file keeps each node's newest report
 * of those writes, and derives for how long each move interrupted the writes from each IDC (the gap).
 */
import type { Context } from '../../../leader/context.ts';
import { areMovesProbed, type Measurement, type MoveProbesReport } from '../../../leader/move-probes.ts';
import { durationText } from '../../../primitives/figure-text.ts';
import type { NodeName, SiteName } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { runningDrill } from '../../../state/site-moves/drill-queries.ts';
import { type DrillMove, movableKey, type ProbedGap } from '../../../state/site-moves/drill-state.ts';

/** A node's report is ignored once it is older than this, because the node has then stopped or is cut off. */
const FRESH_MS = 3_000;
/** A group counts as writable only if it has acknowledged a probe write within this time. */
const ACKNOWLEDGED_WITHIN_MS = 1_000;

type NodeReport = {
  readonly drillId: string;
  readonly idc: SiteName;
  readonly heardMs: number;
  readonly rows: ReadonlyMap<string, Measurement | null>;
};

type IdcMeasurement = Measurement & { readonly idc: SiteName };

const isOpenGap = ({ lastEpoch, error, openMs }: Measurement, epoch: number): boolean =>
  lastEpoch < epoch || error !== null || openMs > ACKNOWLEDGED_WITHIN_MS;

const stallText = ({ idc, openMs, error }: IdcMeasurement): string =>
  `has acknowledged no probe write from ${idc} for ${durationText(openMs)}${error === null ? '' : `: ${error}`}`;

export class ProbedGaps {
  readonly #context: Context;
  /** The newest report of each node of the tier. */
  readonly #reports = new Map<NodeName, NodeReport>();

  constructor(context: Context) {
    this.#context = context;
  }

  clear(): void {
    this.#reports.clear();
  }

  heard({ node, drillId, results }: MoveProbesReport, now: Instant): void {
    const member = this.#context.state().members.get(node);
    if (member === undefined) return;
    const rows = new Map(results.map(({ row, measurement }) => [row, measurement]));
    this.#reports.set(node, { drillId, idc: member.site, heardMs: now.monotonicMs, rows });
  }

  /** Whether a running node in an IDC has not yet reported on this move. */
  isReportMissing(move: DrillMove, now: Instant): boolean {
    const context = this.#context;
    const state = context.state();
    if (context.options.probesMoves !== true || !areMovesProbed(state)) return false;
    return [...state.members.values()]
      .filter(({ site }) => state.sites.get(site)?.kind === 'idc')
      .filter(({ name }) => name === context.options.self || context.hears(name, now))
      .some(({ name }) => this.#freshReport(name, now)?.rows.has(movableKey(move)) !== true);
  }

  /**
   * Returns the longest interruption of probe writes for each IDC that has measured the move. `epoch` is the new
   * master's epoch.
   */
  gapsOf(move: DrillMove, epoch: number, now: Instant): ProbedGap[] {
    const measurements = this.#measurements(move, now);
    const idcs = [...new Set(measurements.map(({ idc }) => idc))].sort();
    return idcs.map((idc) => {
      const ofIdc = measurements.filter((one) => one.idc === idc);
      return {
        idc,
        longestMs: Math.max(...ofIdc.map(({ longestMs }) => longestMs)),
        isOpen: ofIdc.some((one) => isOpenGap(one, epoch)),
      };
    });
  }

  /**
   * Says why the master of `epoch` is not yet writable from every IDC, or returns null if it is. The caller puts the
   * group's name in front of the text.
   */
  whyNotWritable(move: DrillMove, epoch: number, now: Instant): string | null {
    const open = this.#measurements(move, now).find((one) => isOpenGap(one, epoch));
    return open === undefined ? null : stallText(open);
  }

  /**
   * Like `whyNotWritable`, but reports only probe writes that have been interrupted for longer than `stallMs`, in any
   * epoch.
   */
  whyStalled(move: DrillMove, stallMs: number, now: Instant): string | null {
    const stalled = this.#measurements(move, now).find(({ openMs }) => openMs > stallMs);
    return stalled === undefined ? null : stallText(stalled);
  }

  #freshReport(node: NodeName, now: Instant): NodeReport | null {
    const report = this.#reports.get(node);
    if (report === undefined || report.drillId !== runningDrill(this.#context.state())?.id) return null;
    return now.monotonicMs - report.heardMs < FRESH_MS ? report : null;
  }

  #measurements(move: DrillMove, now: Instant): IdcMeasurement[] {
    return [...this.#reports].flatMap(([node, { idc }]) => {
      const measurement = this.#freshReport(node, now)?.rows.get(movableKey(move)) ?? null;
      // If a node's first probe write already reached the new master, the node began too late to measure the
      // interruption.
      return measurement === null || measurement.firstEpoch > move.epoch ? [] : { ...measurement, idc };
    });
  }
}
