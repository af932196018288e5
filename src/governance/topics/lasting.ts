/**
 * Delays each alert until its condition has lasted for `confirmMs`, so that a restart, a failover or a late sample
 * raises no alert.
 */

import type { AlertFinding } from '../../core/alerts/board.ts';
import { alertId } from '../../core/alerts/board.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';

export class LastingAlerts {
  #sinceMs = new Map<string, number>();

  /**
   * Returns the findings that have lasted long enough. The alerts in `raisedIds` are already raised and count as
   * confirmed, so that a new leader or a restarted worker does not clear them.
   */
  confirmed<Found extends AlertFinding>(
    findings: readonly Found[],
    raisedIds: ReadonlySet<string>,
    nowMs: number,
  ): Found[] {
    const before = this.#sinceMs;
    this.#sinceMs = new Map();
    return findings.filter(({ name, subject }) => {
      const id = alertId(name, subject);
      const sinceMs = before.get(id) ?? nowMs;
      this.#sinceMs.set(id, sinceMs);
      return raisedIds.has(id) || nowMs - sinceMs >= GOVERNANCE_LIMITS.confirmMs;
    });
  }
}
