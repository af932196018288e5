/**
 * Collects the write gaps that producers measure for drills: the times in which they waited for a broker group without
 * an acknowledgement. Producers report gaps only while the leader asks for them, because nodes of earlier releases
 * refuse the field.
 */
import { type ClusterName, type GroupKey, groupKey, groupName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { findGroup } from '../state/queries.ts';
import type { MetadataState } from '../state/state.ts';
import type { SessionReport } from '../streams/session-messages.ts';
import { SESSION_LIMITS } from './limits.ts';

export type MeasuredGap = {
  readonly group: GroupKey;
  /** The producer's IDC; null if it is unknown. */
  readonly idc: string | null;
  /** The application that has reported the gap. */
  readonly application: string;
  readonly durationMs: number;
  /** When the gap ended, by the leader's clock. For a gap that is still open, this is the time of the report. */
  readonly endedWallMs: number;
  readonly isOpen: boolean;
};

export type GapListener = {
  /**
   * Whether producers should report gaps. It may be true only at a feature level at which all nodes accept such
   * reports.
   */
  wantsGaps(): boolean;
  /**
   * Receives the measured gaps. The same gap may be passed several times: reports repeat their gaps, so that an
   * election loses none.
   */
  heardGaps(gaps: readonly MeasuredGap[], now: Instant): void;
};

export class ProducerGaps {
  readonly #state: () => MetadataState;
  #listener: GapListener | null = null;
  /** When each session last reported gaps. An entry is removed when its session ends. */
  readonly #heardWallMs = new Map<string, number>();
  /** Since when producers have been asked to report gaps; null while they are not. */
  #askedSinceMs: number | null = null;

  constructor(state: () => MetadataState) {
    this.#state = state;
  }

  listen(listener: GapListener): void {
    this.#listener = listener;
  }

  get areWanted(): boolean {
    return this.#askedSinceMs !== null;
  }

  /** Asks the listener whether it wants gaps. Returns true if that has changed, so that producers must be notified. */
  refresh(nowMs: number): boolean {
    const areWanted = this.#listener?.wantsGaps() ?? false;
    if (areWanted === this.areWanted) return false;
    this.clear();
    if (areWanted) this.#askedSinceMs = nowMs;
    return true;
  }

  /** Whether every measuring producer has reported after `wallMs`, or has been waited for long enough. */
  areHeardUpTo(wallMs: number, now: Instant): boolean {
    if (this.#askedSinceMs === null) return true;
    // Just after it starts asking, the leader does not know all producers yet, so it cannot tell which are missing.
    if (now.monotonicMs - this.#askedSinceMs < SESSION_LIMITS.silenceMs) return false;
    if (now.wallMs - wallMs >= SESSION_LIMITS.silenceMs) return true;
    return [...this.#heardWallMs.values()].every((heardWallMs) => heardWallMs > wallMs);
  }

  take(
    session: string,
    cluster: ClusterName,
    { gaps, idc, application, isLeaving }: SessionReport,
    now: Instant,
  ): void {
    if (gaps === undefined || !this.areWanted) return;
    if (isLeaving) this.forget(session);
    else this.#heardWallMs.set(session, now.wallMs);
    const measured = gaps.flatMap(({ group: name, ended, openMs }): MeasuredGap[] => {
      const group = groupKey(cluster, groupName(name));
      if (findGroup(this.#state(), group) === null) return [];
      const gap = (durationMs: number, endedMsAgo: number, isOpen: boolean): MeasuredGap => ({
        group,
        idc,
        application,
        durationMs,
        endedWallMs: now.wallMs - endedMsAgo,
        isOpen,
      });
      const over = ended.map(({ durationMs, endedMsAgo }) => gap(durationMs, endedMsAgo, false));
      return openMs === null ? over : [...over, gap(openMs, 0, true)];
    });
    if (measured.length > 0) this.#listener?.heardGaps(measured, now);
  }

  forget(session: string): void {
    this.#heardWallMs.delete(session);
  }

  clear(): void {
    this.#heardWallMs.clear();
    this.#askedSinceMs = null;
  }
}
