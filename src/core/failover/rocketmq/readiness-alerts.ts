/** The alerts about a slave that is not ready to be the master, and about such a broker once it has been elected. */

import type { Instant } from '../../primitives/instant.ts';
import { dropsSlavesUnasked, hasNewMaster, masterBrokerOf } from '../../state/rocketmq/broker-set-queries.ts';
import type { Broker, BrokerSet } from '../../state/rocketmq/broker-set-state.ts';
import { findingsText, type ReadinessGap } from '../../state/rocketmq/readiness.ts';
import { type AlertRule, applyAlertRules } from './alert-rules.ts';
import { heardGapsOf } from './objections.ts';
import type { SetContext } from './set-context.ts';

/**
 * The worker reads a new master at once. Until it has, the record of that broker may predate an operator's repair, and a
 * page would be false.
 */
const READ_AGAIN_WITHIN_MS = 10_000;

/** `plugInOutdated` and `brokerDropsSlaves` report these gaps, and name the losses too. */
const hasOwnAlert = (sets: SetContext, broker: Broker, { kind }: ReadinessGap): boolean =>
  kind === 'outdatedPlugIn' || (kind === 'plugIn' && dropsSlavesUnasked(sets.context.state(), broker));

function successorUnready(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const findings = [...set.brokers.values()].flatMap((broker) => {
    // A broker that is down has an alert of its own.
    if (broker.id === set.master || !sets.isHeard(set, sets.refOf(set, broker), now)) return [];
    const gaps = heardGapsOf(sets, set, broker).filter((gap) => !hasOwnAlert(sets, broker, gap));
    if (gaps.length === 0) return [];
    const remedies = [...new Set(gaps.map(({ remedy }) => remedy))].join(' ');
    return `Broker ${broker.id} (${broker.address}) of broker set ${set.name} ${findingsText(gaps)}. ${remedies}`;
  });
  if (findings.length === 0) return null;
  return `${findings.join(' ')} A failover elects such a broker if no better member is left.`;
}

function clientsLockedOut(sets: SetContext, set: BrokerSet, now: Instant): string | null {
  const master = masterBrokerOf(set);
  if (master?.gaps?.lockouts === undefined) return null;
  if (hasNewMaster(sets.context.state(), set.name, now.wallMs, READ_AGAIN_WITHIN_MS)) return null;
  const gap = heardGapsOf(sets, set, master).find(({ kind }) => kind === 'users');
  if (gap === undefined) return null;
  return `Master ${master.id} (${master.address}) of broker set ${set.name} ${gap.finding}, so it refuses clients that its predecessor served. ${gap.remedy}`;
}

const RULES: readonly AlertRule[] = [
  { name: 'successorUnready', messageOf: successorUnready },
  { name: 'clientsLockedOut', messageOf: clientsLockedOut },
];

/** Raises and clears the alerts of this file. Called on the leader only. */
export function setReadinessAlerts(sets: SetContext, now: Instant): void {
  applyAlertRules(sets, RULES, sets.context.state().brokerSets.values(), now);
}
