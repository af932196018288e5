/**
 * Separates the alerts for operators from the alerts that an application's team has to act on. A team's
 * alerts do not affect the health that the console shows in its headline and in a group's row.
 */
import { type Alert, isNamed } from '../../core/alerts/board.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { isOnlyForTeam } from '../../governance/paging/operator-pages.ts';

/**
 * If the alert is caused by a consumer group's own program, returns that group's `cluster/name`, and
 * otherwise null. The group's owner is notified of such alerts.
 */
function faultyGroupOf(alert: Alert): string | null {
  const { subject } = alert;
  return subject.kind === 'consumerGroup' &&
    isNamed(alert, 'retentionHeld', 'queueStalled', 'subscriptionsDiffer')
    ? `${keyParts(subject.group).cluster}/${subject.consumerGroup}`
    : null;
}

/**
 * Returns the alerts that operators have to act on. They include the alerts about consumer groups that no
 * application owns, because no team is notified of those.
 */
export function* withoutTeamAlerts(
  alerts: readonly Alert[],
  { applications }: MetadataState,
): Steps<Alert[]> {
  const unowned = new Set(alerts.flatMap((alert) => faultyGroupOf(alert) ?? []));
  for (const { cluster, consumerGroups } of applications.values()) {
    if (unowned.size === 0) break;
    for (const { name } of consumerGroups) unowned.delete(`${cluster}/${name}`);
    yield VALUE_WORK_BYTES;
  }
  return alerts.filter((alert) => {
    const faulty = faultyGroupOf(alert);
    return faulty === null ? !isOnlyForTeam(alert) : unowned.has(faulty);
  });
}
