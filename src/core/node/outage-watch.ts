/**
 * Raises `takesNoWrites` for a group whose outage lasts, unless another critical alert explains it. Also raises
 * `masterFull` and `someRequestsRefused`, which follow from the master's counters.
 * Followers time outages too, so that a change of leader does not delay the alert.
 */

import { isNamed } from '../alerts/board.ts';
import { isOutage } from '../alerts/outages.ts';
import { aboutGroup } from '../alerts/subject.ts';
import { outageOf } from '../failover/redis/detection/outage.ts';
import { progressOf, recordProgress } from '../failover/redis/detection/progress.ts';
import {
  fullMasterText,
  refusingMasterText,
  trickleText,
} from '../failover/redis/detection/refusing-master.ts';
import type { Context } from '../leader/context.ts';
import { GroupSweep } from '../leader/rules.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { OUTAGE_TIMES, PROMISED } from '../primitives/paging-times.ts';
import type { BrokerGroup } from '../state/state.ts';
import { awaitsFirstProbes } from './watching.ts';

const SWEEP_EVERY_MS = 250;
const GROUPS_AT_ONCE = 25;

/**
 * `forMs` grows while the group takes no writes, and shrinks at the same rate while the group seems writable. It is not
 * reset, so an outage is also found if each attempt to repair it looks like a success for a moment.
 */
type Outage = { forMs: number; checkedMs: number };

export class OutageWatch {
  readonly #context: Context;
  readonly #sweep = new GroupSweep();
  readonly #outages = new Map<GroupKey, Outage>();
  #sweptMs = Number.NEGATIVE_INFINITY;

  constructor(context: Context) {
    this.#context = context;
  }

  tick(now: Instant, isCurrent: boolean): void {
    // A node that is cut off would take its own isolation for an outage of the groups.
    if (!isCurrent || now.monotonicMs - this.#sweptMs < SWEEP_EVERY_MS) return;
    const { groups } = this.#context.state();
    if (now.monotonicMs - this.#sweptMs > PROMISED.outageMs) this.#outages.clear();
    this.#sweptMs = now.monotonicMs;
    for (const group of this.#sweep.next(groups, GROUPS_AT_ONCE))
      if (!awaitsFirstProbes(this.#context, group, now)) this.#check(group, now);
  }

  groupRemoved({ key }: BrokerGroup): void {
    this.#outages.delete(key);
    this.#context.progress.delete(key);
  }

  restored(): void {
    this.#context.progress.clear();
    for (const key of this.#outages.keys())
      if (!this.#context.state().groups.has(key)) this.#outages.delete(key);
  }

  #check(group: BrokerGroup, now: Instant): void {
    const context = this.#context;
    const subject = aboutGroup(group.key);
    const progress = progressOf(context, group);
    if (recordProgress(context, group, now) !== null && context.leads(now))
      context.alerts.set('masterFull', subject, fullMasterText(group, progress), now);
    const message = outageOf(context, group, now);
    const raised = context.alerts.about(subject).filter(isOutage);
    const isExplained = raised.some((alert) => !isNamed(alert, 'takesNoWrites'));
    const mostMs = isExplained ? PROMISED.outageMs - OUTAGE_TIMES.graceMs : PROMISED.outageMs;
    const forMs = this.#measure(group.key, message !== null, mostMs, now);
    // A shortage or a failing disk makes the master refuse writes too. Those refusals must not page once it has ended.
    if (isExplained || message !== null) progress.otherRefusals.end();
    if (!context.leads(now)) return;
    const refusing = isExplained ? null : refusingMasterText(group, progress);
    const isOut = raised.length > 0 || refusing !== null;
    context.alerts.set('someRequestsRefused', subject, isOut ? null : trickleText(group, progress), now);
    const isDue =
      forMs >= PROMISED.outageMs && now.monotonicMs - context.leadingSinceMs >= OUTAGE_TIMES.graceMs;
    if (refusing !== null) context.alerts.raise('takesNoWrites', subject, refusing, now);
    else if (isExplained || (message === null && forMs <= PROMISED.outageMs - OUTAGE_TIMES.graceMs))
      context.alerts.clear('takesNoWrites', subject);
    else if (message !== null && (isDue || raised.length > 0))
      context.alerts.raise('takesNoWrites', subject, message, now);
  }

  #measure(key: GroupKey, isOut: boolean, mostMs: number, { monotonicMs }: Instant): number {
    const outage = this.#outages.get(key);
    if (outage === undefined) {
      if (isOut) this.#outages.set(key, { forMs: 0, checkedMs: monotonicMs });
      return 0;
    }
    const passedMs = this.#context.lateness.elapsed(outage.checkedMs, monotonicMs);
    outage.checkedMs = monotonicMs;
    outage.forMs = Math.min(mostMs, outage.forMs + (isOut ? passedMs : -passedMs));
    if (outage.forMs < 0) this.#outages.delete(key);
    return outage.forMs;
  }
}
