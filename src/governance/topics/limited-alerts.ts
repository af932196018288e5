/** Limits the alerts that a rule raises about topics and consumer groups, so that one application cannot hide another's. */
import { type AlertFinding, alertId } from '../../core/alerts/board.ts';
import { takeFairly } from '../../core/primitives/fair-limits.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { type Ownership, partyOf } from '../../core/state/applications/ownership.ts';
import { GOVERNANCE_LIMITS } from './limits.ts';

/** An alert counts towards the owner of its consumer group, or else towards that of its topic. */
export function partyOfAlert(ownership: Ownership, { subject }: AlertFinding): string {
  const { application, group, topic, consumerGroup } = subject;
  if (group === undefined || topic === undefined) return application ?? partyOf(null);
  const { cluster } = keyParts(group);
  const owned =
    consumerGroup === undefined
      ? ownership.ofTopic(cluster, topic)
      : ownership.ofConsumerGroup(cluster, consumerGroup);
  return partyOf(owned?.application);
}

/**
 * Caps the number of alerts with one name. The last one kept says how many were omitted. Alerts about brokers belong to
 * no application, and need no `ownership`.
 */
export function limited<Found extends AlertFinding>(
  alerts: readonly Found[],
  ownership?: Ownership,
): Found[] {
  const idOf = ({ name, subject }: Found): string => alertId(name, subject);
  const shown = takeFairly(alerts.toSorted(byText(idOf)), GOVERNANCE_LIMITS.alertsPerName, (alert) =>
    ownership === undefined ? partyOf(null) : partyOfAlert(ownership, alert),
  );
  const more = alerts.length - shown.length;
  return shown.map((alert) =>
    more > 0 && alert === shown.at(-1)
      ? {
          ...alert,
          message: `${alert.message} ; the same problem was found in ${counted(more, 'more place')}, for which no separate alert is raised.`,
        }
      : alert,
  );
}
