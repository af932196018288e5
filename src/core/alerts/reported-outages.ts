/**
 * Remembers which groups the page about a lost IDC or a cut line has reported as taking no writes. Only their critical alerts count as
 * consequences of that failure. A group that stops later is news to the operators, and pages them again.
 */
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { OUTAGE_TIMES } from '../primitives/paging-times.ts';
import { type Alert, isCritical } from './board.ts';
import { pageDelayMsOf } from './consequences.ts';

export class ReportedOutages {
  /** When each reported group was last seen to take no writes. The limit of groups bounds this map. */
  readonly #stoppedMs = new Map<GroupKey, number>();
  #isPaged = false;

  /** A new leader learns from the inherited `alerts` what its predecessor has reported. */
  constructor(cause: Alert, alerts: readonly Alert[], now: Instant) {
    for (const { subject, causedBy } of alerts.filter(isCritical))
      if (causedBy === cause.id && subject.group !== undefined)
        this.#stoppedMs.set(subject.group, now.monotonicMs);
  }

  /** `stopped` are the groups that the present message of `cause` reports. */
  update(cause: Alert, stopped: readonly GroupKey[], now: Instant): void {
    this.#isPaged ||= now.wallMs - cause.sinceWallMs >= pageDelayMsOf(cause);
    if (!this.#isPaged) this.#stoppedMs.clear();
    for (const group of stopped) if (this.isReported(group)) this.#stoppedMs.set(group, now.monotonicMs);
    for (const [group, stoppedMs] of this.#stoppedMs)
      if (now.monotonicMs - stoppedMs >= OUTAGE_TIMES.longestBreakMs) this.#stoppedMs.delete(group);
  }

  /** Whether the page has reported the group's outage, or can still do so. */
  isReported(group: GroupKey): boolean {
    return !this.#isPaged || this.#stoppedMs.has(group);
  }
}
