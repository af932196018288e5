/**
 * Detects heartbeat reports that cannot be true. It compares each report of a broker process with that
 * process's earlier reports, and with the reports of its master.
 *
 * Heartbeats have no timestamp, and can arrive out of order because they travel through different nodes. So a
 * single pair of offsets proves nothing. A contradiction counts only once it has lasted longer than a
 * heartbeat can be delayed.
 */

import type { Impossibility, ServerReport } from '../core/detection/evidence.ts';
import type { WatchTarget } from '../core/leader/effects.ts';
import type { Incarnation, Lineage, ReplicaId } from '../core/primitives/identifiers.ts';
import type { EpochRecord } from '../core/state/state.ts';

/**
 * How long a contradiction has to last before it counts. This is twice the timeout of an adapter's heartbeat
 * request.
 */
const LASTS_MS = 4_000;
/**
 * The most that the gap between two heartbeats adds to the duration of a contradiction. It is capped because
 * the first heartbeat after a stall may be stale.
 */
const GAP_COUNTS_MS = 1_000;

export class ReportCheck {
  readonly incarnation: Incarnation;
  readonly #replica: ReplicaId;
  /** The address from which the broker's slaves replicate. */
  readonly #address: string;
  #lineage: Lineage;
  /** The highest offset that the process has reported in `#lineage`. */
  #peak: bigint;
  #lastMs: number | null = null;
  /**
   * The total time during which the process has reported its highest offset so far. For a master, this is the
   * clock that measures how long a slave has been ahead of it.
   */
  #atPeakMs = 0;
  #belowPeakMs = 0;
  /**
   * For a slave: the earliest offset that it has reported and its master has not reached yet. `sinceMs` is
   * the master's `#atPeakMs` at the time of that report.
   */
  #claim: { readonly offset: bigint; readonly sinceMs: number } | null = null;
  /**
   * Tracks a slave whose offset does not advance. `masterOffset` is the master's offset when the slave last
   * advanced. `forMs` is how long the master has been ahead of both that offset and the slave.
   */
  #standstill: { readonly masterOffset: bigint; forMs: number } | null = null;
  /**
   * The contradictions found so far. Each stays until a later report disproves it, so it still applies after
   * the master has died.
   */
  readonly #verdicts = new Map<Impossibility['kind'], string>();

  constructor(
    { replica, address, replicationAddress }: WatchTarget,
    { incarnation, lineage, offset }: ServerReport,
  ) {
    this.#replica = replica;
    this.#address = replicationAddress ?? address;
    this.incarnation = incarnation;
    this.#lineage = lineage;
    this.#peak = offset;
  }

  /**
   * Checks the next report of the process. Returns the reason why the report cannot be true, or null. `epoch`
   * is the group's newest epoch.
   */
  judge(
    report: ServerReport,
    epoch: EpochRecord,
    master: ReportCheck | null,
    nowMs: number,
  ): Impossibility | null {
    const gapMs = Math.min(GAP_COUNTS_MS, nowMs - (this.#lastMs ?? nowMs));
    this.#lastMs = nowMs;
    this.#compareWithEarlier(report, gapMs);
    if (this.#replica === epoch.master) {
      // This broker is the master now, so there is no other master to compare it with. If it has verdicts
      // from its time as a slave, an operator has promoted it in spite of them.
      this.#verdicts.delete('ahead');
      this.#verdicts.delete('frozen');
    } else if (master !== null && master.#lineage === report.lineage) {
      this.#compareClaim(report, epoch, master);
      this.#compareProgress(report, epoch, master, gapMs);
    }
    const [lasting = null] = [...this.#verdicts].map(([kind, detail]) => ({ kind, detail }));
    return contradictionOfEpoch(this.#replica, report, epoch) ?? lasting;
  }

  #compareWithEarlier({ lineage, offset }: ServerReport, gapMs: number): void {
    if (lineage !== this.#lineage) {
      // Start the comparison again, because the broker may have truncated its log when it joined the new
      // lineage.
      this.#lineage = lineage;
      this.#peak = offset;
      this.#claim = null;
      this.#standstill = null;
    }
    if (offset < this.#peak) {
      this.#belowPeakMs += gapMs;
      if (this.#belowPeakMs >= LASTS_MS)
        this.#verdicts.set(
          'fallen',
          `its offset has fallen from ${this.#peak} to ${offset} within one lineage`,
        );
      return;
    }
    this.#belowPeakMs = 0;
    this.#atPeakMs += gapMs;
    if (offset === this.#peak) return;
    this.#peak = offset;
    this.#standstill = null;
    this.#verdicts.delete('fallen');
    this.#verdicts.delete('frozen');
  }

  /**
   * Detects a slave that stays ahead of its master. A slave copies all its data from the master, so the
   * master must soon report an offset at least as high.
   */
  #compareClaim({ offset }: ServerReport, epoch: EpochRecord, master: ReportCheck): void {
    if (this.#peak <= master.#peak || (this.#claim !== null && this.#claim.offset <= master.#peak)) {
      this.#verdicts.delete('ahead');
      this.#claim = null;
    }
    // A restarted master may have lost the end of its log, so its slave can legitimately be ahead.
    if (offset <= master.#peak || master.incarnation !== epoch.incarnation) return;
    this.#claim ??= { offset, sinceMs: master.#atPeakMs };
    if (master.#atPeakMs - this.#claim.sinceMs < LASTS_MS) return;
    const detail = `it reported offset ${this.#claim.offset}, and its master ${epoch.master} later only ${master.#peak}`;
    this.#verdicts.set('ahead', detail);
    this.#claim = { offset, sinceMs: master.#atPeakMs };
  }

  /**
   * Detects a frozen offset. While a slave's replication link is up, its offset must advance when the
   * master's offset does.
   */
  #compareProgress(report: ServerReport, epoch: EpochRecord, master: ReportCheck, gapMs: number): void {
    const { offset, follows } = report;
    if (offset < this.#peak) return;
    this.#standstill ??= { masterOffset: master.#peak, forMs: 0 };
    const isLeftBehind = master.#peak > offset && master.#peak > this.#standstill.masterOffset;
    const isServed = follows?.linkUp === true && follows.address === master.#address;
    this.#standstill.forMs = isLeftBehind && isServed ? this.#standstill.forMs + gapMs : 0;
    if (this.#standstill.forMs < LASTS_MS) return;
    const detail = `its offset stays at ${offset} with its link up, while its master ${epoch.master} has reached ${master.#peak}`;
    this.#verdicts.set('frozen', detail);
  }
}

/**
 * Finds a contradiction between a single report and the committed epoch. It counts at once, because a delayed
 * heartbeat cannot explain it.
 */
function contradictionOfEpoch(
  replica: ReplicaId,
  report: ServerReport,
  epoch: EpochRecord,
): Impossibility | null {
  if (report.lineage !== epoch.lineage) return null;
  if (replica !== epoch.master && report.role === 'master')
    return { kind: 'role', detail: `it claims to be the master of a lineage that ${epoch.master} began` };
  if (replica === epoch.master && report.incarnation === epoch.incarnation && report.offset < epoch.cut)
    return {
      kind: 'fallen',
      detail: `it was promoted at offset ${epoch.cut}, and now reports ${report.offset}`,
    };
  return null;
}
