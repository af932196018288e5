/**
 * During a drill, the nodes send probe writes to the groups that are moved. This file keeps each node's newest report
 * of those writes, and derives for how long each move interrupted the writes from each IDC (the gap).
 */
import type { Context } from '../leader/context.ts';
import {
  areMovesProbed,
  type Measurement,
  type MoveProbeResult,
  type MoveProbesReport,
} from '../leader/move-probes.ts';
import { durationText } from '../primitives/figure-text.ts';
import type { NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { runningDrill } from '../state/site-moves/drill-queries.ts';
import { type DrillMove, movableKey, type ProbedGap } from '../state/site-moves/drill-state.ts';

/** A node's report is ignored once it is older than this, because the node has then stopped or is cut off. */
const FRESH_MS = 3_000;
/** A group counts as writable only if it has acknowledged a probe write within this time. */
const ACKNOWLEDGED_WITHIN_MS = 1_000;

type NodeReport = {
  readonly drillId: string;
  readonly idc: SiteName;
  readonly heardMs: number;
  readonly rows: ReadonlyMap<string, MoveProbeResult>;
};

type IdcMeasurement = Measurement & { readonly idc: SiteName };

const isOpenGap = ({ lastEpoch, error, openMs }: Measurement, epoch: number): boolean =>
  lastEpoch < epoch || error !== null || openMs > ACKNOWLEDGED_WITHIN_MS;

const stallText = ({ idc, openMs, error }: IdcMeasurement): string =>
  `has acknowledged no probe write from ${idc} for ${durationText(openMs)}${error === null ? '' : `: ${error}`}`;

function missText(result: MoveProbeResult | undefined): string | null {
  if (result === undefined) return 'gave no result in time';
  if (result.error !== undefined) return `failed (${result.error.replace(/\.$/, '')})`;
  if (result.wasInterrupted) return 'were interrupted';
  return result.measurement === null ? null : 'began too late';
}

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
    const rows = new Map(results.map((result) => [result.row, result]));
    this.#reports.set(node, { drillId, idc: member.site, heardMs: now.monotonicMs, rows });
  }

  /** Whether a running node in an IDC has not yet reported on this move. */
  isReportMissing(move: DrillMove, now: Instant): boolean {
    return this.#probingNodes(now).some(({ name }) => this.#resultOf(name, move, now) === undefined);
  }

  /** Whether some node's probes failed before the move, so that the group may have taken no writes even then. */
  hasFailedProbes(move: DrillMove, now: Instant): boolean {
    return this.#probingNodes(now).some(({ name }) => this.#resultOf(name, move, now)?.error !== undefined);
  }

  /** Says why an IDC that should have measured the move has not. Null if all have, or if the group gets no probes. */
  whyNotMeasured(move: DrillMove, now: Instant): string | null {
    const measured = new Set(this.#wholeMeasurements(move, now).map(({ idc }) => idc));
    const reasons = this.#probingNodes(now).flatMap(({ name, site }) => {
      const reason = measured.has(site) ? null : missText(this.#resultOf(name, move, now));
      return reason === null ? [] : `the probe writes from ${site} ${reason}`;
    });
    return reasons.join('; ') || null;
  }

  /**
   * Returns the longest interruption of probe writes for each IDC that has measured the move. `epoch` is the new
   * master's epoch.
   */
  gapsOf(move: DrillMove, epoch: number, now: Instant): ProbedGap[] {
    const measurements = this.#wholeMeasurements(move, now);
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

  /** The running nodes in the IDCs. The list is empty if the tier does not probe its moves. */
  #probingNodes(now: Instant): { readonly name: NodeName; readonly site: SiteName }[] {
    const context = this.#context;
    const state = context.state();
    if (context.options.probesMoves !== true || !areMovesProbed(state)) return [];
    return [...state.members.values()]
      .filter(({ site }) => state.sites.get(site)?.kind === 'idc')
      .filter(({ name }) => name === context.options.self || context.hears(name, now));
  }

  #resultOf(node: NodeName, move: DrillMove, now: Instant): MoveProbeResult | undefined {
    const report = this.#reports.get(node);
    if (report === undefined || report.drillId !== runningDrill(this.#context.state())?.id) return undefined;
    return now.monotonicMs - report.heardMs < FRESH_MS ? report.rows.get(movableKey(move)) : undefined;
  }

  #measurements(move: DrillMove, now: Instant): IdcMeasurement[] {
    return [...this.#reports].flatMap(([node, { idc }]) => {
      const measurement = this.#resultOf(node, move, now)?.measurement ?? null;
      return measurement === null ? [] : { ...measurement, idc };
    });
  }

  /** If a node's first acknowledgement came from the new master, the node began too late to measure the gap. */
  #wholeMeasurements(move: DrillMove, now: Instant): IdcMeasurement[] {
    return this.#measurements(move, now).filter(({ firstEpoch }) => firstEpoch <= move.epoch);
  }
}
