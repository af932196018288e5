/** Checks that the leader's critical alerts about a broker set agree with whether its producers get acknowledgements. */
import assert from 'node:assert/strict';
import { type Alert, isCritical } from '../../../../src/core/alerts/board.ts';
import { recheckMsOf } from '../../../../src/core/alerts/catalogue.ts';
import type { LoopHarness } from '../../node/loop-harness.ts';

/** An outage that lasts 10 s must have raised its alert within another 10 s. */
const ALERTED_WITHIN_MS = 20_000;
const CLEARED_WITHIN_MS = 10_000;
/** When the cause of an outage changes, this much time may pass between the end of one alert and the start of the next. */
const BETWEEN_ALERTS_MS = 5_000;
/** Producers count as served while their acknowledgements are at most this far apart. */
const SERVED_MS = 1_000;

/**
 * What really happens in the simulated broker set. `isObservable` is true if the elected master is running and reaches
 * a node that follows the leader. Otherwise the tier cannot know that the master takes writes.
 */
type Truth = { readonly acknowledged: number; readonly isObservable: boolean; describe(): string };

export class AlertJudge {
  /** The names of the alerts that were raised during a long outage. */
  readonly explaining = new Set<string>();
  #acknowledged = 0;
  #acknowledgedMs = Infinity;
  #servedSinceMs = 0;
  #alertedMs = -Infinity;
  #leader = { term: 0, sinceMs: 0 };

  look(tier: LoopHarness, truth: Truth): void {
    const nowMs = tier.now.monotonicMs;
    if (truth.acknowledged > this.#acknowledged) this.#acknowledgedMs = nowMs;
    this.#acknowledged = truth.acknowledged;
    if (nowMs - this.#acknowledgedMs > SERVED_MS || !truth.isObservable) this.#servedSinceMs = nowMs;
    const [leader, rival] = tier.leaders();
    if (leader === undefined || rival !== undefined) return;
    const { term } = tier.loop(leader).status(tier.now);
    if (term !== this.#leader.term) this.#leader = { term, sinceMs: nowMs };
    const ledMs = nowMs - this.#leader.sinceMs;
    const alerts = tier
      .loop(leader)
      .alerts()
      .filter((alert) => isCritical(alert) && alert.subject.kind === 'brokerSet');
    if (alerts.length > 0) this.#alertedMs = nowMs;
    if (Math.min(ledMs, nowMs - this.#acknowledgedMs) > ALERTED_WITHIN_MS) {
      if (nowMs - this.#alertedMs > BETWEEN_ALERTS_MS)
        assert.fail(`an outage has no critical alert; ${truth.describe()}`);
      for (const { name } of alerts) this.explaining.add(name);
    }
    const mayBeInherited = ({ name }: Alert): boolean => ledMs < recheckMsOf(name, 0) + SERVED_MS;
    const stale = alerts.find((alert) => !mayBeInherited(alert));
    if (stale !== undefined && nowMs - this.#servedSinceMs > CLEARED_WITHIN_MS)
      assert.fail(`${stale.name} is raised although writes are acknowledged; ${truth.describe()}`);
  }
}
