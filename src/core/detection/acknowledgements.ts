/**
 * Judges from offsets whether a master's writes are acknowledged in time, and which slaves keep the master waiting. A
 * narrow line, a slow disk and packets that vanish all leave a replication link `up`, so only offsets show them.
 *
 * Every delay is a lower bound: an offset is compared with one that the master had certainly reached earlier.
 */

import type { ReplicaId } from '../primitives/identifiers.ts';
import { pauseMs } from '../primitives/instant.ts';
import { OUTAGE_TIMES } from '../primitives/paging-times.ts';
import type { ServerReport } from './evidence.ts';
import { isReceiving } from './suspicion.ts';
import type { OffsetSample } from './write-rates.ts';

/** An acknowledgement is late after this time. Unless a client sends `WAIT`, a slave acknowledges only once a second. */
export const ACKNOWLEDGED_WITHIN_MS = 2_000;
/** Lagging ends after this time without a late acknowledgement, so that a slave which catches up briefly pages only once. */
const RECOVERED_AFTER_MS = 2 * ACKNOWLEDGED_WITHIN_MS;
/** The most waiting time that one sample adds. Two late samples that are far apart may show two separate bursts. */
const LONGEST_STEP_MS = 2_000;
/** How long a slave that was removed for its lag has to keep up before it rejoins. Each further removal doubles that. */
const PROBATION_MS = { first: 10_000, longest: 320_000 } as const;
/** A slave's removals are forgotten once it has been a member for this long. */
const REMOVALS_KEPT_MS = 600_000;
/** The samples of the master's offset that are kept. */
const MARKS = { count: 24, everyMs: 250 } as const;

/** A report that describes some moment between `askedMs` and `answeredMs`. */
export type TimedReport = {
  readonly report: ServerReport;
  readonly askedMs: number;
  readonly answeredMs: number;
};

type SlaveSample = {
  readonly id: ReplicaId;
  readonly address: string;
  readonly isMember: boolean;
  /** Null if no node has a recent report of the slave. */
  readonly seen: TimedReport | null;
};

export type GroupSample = {
  readonly master: TimedReport;
  readonly slaves: readonly SlaveSample[];
  /** How many slaves have to acknowledge a write. */
  readonly needed: number;
  /** How long the group waits for a silent slave. It waits at least as long for a late one. */
  readonly removeAfterMs: number;
};

type Timeliness = 'inTime' | 'late' | 'unknown';

type Probation = { readonly removals: number; keepsUpSinceMs: number; outsideMs: number };

/** A slave that falls far behind is sent a snapshot, and reports its link as down meanwhile. */
const isConnected = ({ seen }: SlaveSample): boolean =>
  seen?.report.follows?.linkUp === true || seen?.report.follows?.syncing === true;

/** Follows one master. It has at most one entry for each slave of the group. */
export class AcknowledgementWatch {
  /** Whether enough slaves acknowledge the master's writes, by the newest sample. */
  verdict: Timeliness = 'unknown';
  /** Whether a member is connected, and still keeps the master waiting. */
  isWaiting = false;
  readonly #marks: OffsetSample[] = [];
  readonly #probations = new Map<ReplicaId, Probation>();
  #lateSlaves: readonly ReplicaId[] = [];
  /** The members that were late when the master last waited. */
  #awaited: readonly ReplicaId[] = [];
  /** Grows while the master waits and shrinks while it does not, so a slave that catches up for a moment is found too. */
  #waitedMs = 0;
  #hasWaitedTooLong = false;
  #sampledMs = 0;

  note(sample: GroupSample): void {
    const { report, answeredMs } = sample.master;
    const late = sample.slaves.filter((slave) => this.#timelinessOf(slave, sample) === 'late');
    this.#lateSlaves = late.map(({ id }) => id);
    this.verdict = this.#verdictOf(sample);
    this.#noteRemovals(sample);
    this.#noteWaiting(sample);
    this.#noteProbations(sample);
    this.#sampledMs = answeredMs;
    if (answeredMs - (this.#marks.at(-1)?.atMs ?? -Infinity) < MARKS.everyMs) return;
    if (this.#marks.push({ offset: report.offset, atMs: answeredMs }) > MARKS.count) this.#marks.shift();
  }

  isLate(id: ReplicaId): boolean {
    return this.#lateSlaves.includes(id);
  }

  /** Whether this member has kept the master waiting for so long that it counts as missing. */
  isLagging(id: ReplicaId): boolean {
    return this.#hasWaitedTooLong && this.#awaited.includes(id);
  }

  /** For how much longer a slave outside the sync set has to keep up before it may rejoin. */
  probationLeftMs(id: ReplicaId): number {
    const probation = this.#probations.get(id);
    if (probation === undefined) return 0;
    const endsMs = probation.keepsUpSinceMs + pauseMs(PROBATION_MS, probation.removals);
    return Math.max(0, endsMs - this.#sampledMs);
  }

  #timelinessAt(offset: bigint, askedMs: number): Timeliness {
    const due = this.#marks.findLast(({ atMs }) => askedMs - atMs >= ACKNOWLEDGED_WITHIN_MS);
    if (due === undefined) return 'unknown';
    return offset < due.offset ? 'late' : 'inTime';
  }

  /** The master's figure also shows acknowledgements that are held up. But behind NAT or a host name it matches no slave. */
  #timelinessOf({ address, seen }: SlaveSample, { master }: GroupSample): Timeliness {
    const [listed, twin] = master.report.slaveLags?.filter((slave) => slave.address === address) ?? [];
    if (listed !== undefined && twin === undefined)
      return this.#timelinessAt(master.report.offset - BigInt(listed.bytes), master.askedMs);
    if (seen?.report.lineage !== master.report.lineage || seen.report.impossible !== undefined)
      return 'unknown';
    return this.#timelinessAt(seen.report.offset, seen.askedMs);
  }

  #verdictOf({ master, slaves, needed }: GroupSample): Timeliness {
    if (needed === 0) return 'inTime';
    const { offset, slaveLags } = master.report;
    if (slaveLags === undefined) {
      // The slaves' own offsets can prove a delay, but not that their acknowledgements reach the master.
      const others = slaves.filter(({ id, isMember }) => isMember && !this.isLate(id));
      return others.length < needed ? 'late' : 'unknown';
    }
    const lastNeeded = slaveLags.toSorted((one, other) => one.bytes - other.bytes)[needed - 1];
    if (lastNeeded === undefined) return 'late';
    return this.#timelinessAt(offset - BigInt(lastNeeded.bytes), master.askedMs);
  }

  /** Followers begin probations too, so that a new leader continues them. Their count may be behind the leader's. */
  #noteRemovals({ master: { answeredMs }, slaves }: GroupSample): void {
    const removed = slaves.filter(({ id, isMember }) => !isMember && this.#awaited.includes(id));
    this.#awaited = this.#awaited.filter((id) => !removed.some((slave) => slave.id === id));
    for (const { id } of this.#waitedMs >= OUTAGE_TIMES.laggingMs / 2 ? removed : []) {
      const removals = (this.#probations.get(id)?.removals ?? 0) + 1;
      this.#probations.set(id, { removals, keepsUpSinceMs: answeredMs, outsideMs: answeredMs });
    }
    if (removed.length > 0 && this.#awaited.length === 0) this.#waitedMs = 0;
  }

  #noteWaiting({ master, slaves, removeAfterMs }: GroupSample): void {
    const passedMs = master.answeredMs - this.#sampledMs;
    const limitMs = Math.max(OUTAGE_TIMES.laggingMs, removeAfterMs);
    const awaited = slaves.filter(
      ({ id, isMember }) => this.verdict === 'late' && isMember && this.isLate(id),
    );
    const wasWaiting = this.isWaiting;
    // Other rules remove a member without a link. Its time is only kept here, in case the link comes and goes.
    this.isWaiting = awaited.some(isConnected);
    if (awaited.length === 0) this.#waitedMs = Math.max(0, this.#waitedMs - passedMs);
    else this.#awaited = awaited.map(({ id }) => id);
    if (wasWaiting && this.isWaiting)
      this.#waitedMs = Math.min(limitMs, this.#waitedMs + Math.min(LONGEST_STEP_MS, passedMs));
    if (this.#waitedMs >= limitMs) this.#hasWaitedTooLong = true;
    else if (this.#waitedMs <= limitMs - RECOVERED_AFTER_MS) this.#hasWaitedTooLong = false;
  }

  #noteProbations({ master: { answeredMs }, slaves }: GroupSample): void {
    for (const [id, probation] of this.#probations) {
      const slave = slaves.find((one) => one.id === id);
      if (slave === undefined || answeredMs - probation.outsideMs > REMOVALS_KEPT_MS)
        this.#probations.delete(id);
      if (slave?.isMember !== false) continue;
      probation.outsideMs = answeredMs;
      const keepsUp = slave.seen !== null && isReceiving(slave.seen.report) && !this.isLate(id);
      if (!keepsUp) probation.keepsUpSinceMs = answeredMs;
    }
  }
}
