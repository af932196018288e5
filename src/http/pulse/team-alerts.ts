/** Tells the operators' alerts from those that a team has to act on. The latter colour neither the headline nor a group's row. */
import { type Alert, isNamed } from '../../core/alerts/board.ts';
import { isOnlyForTeam } from '../../core/applications/operator-pages.ts';
import { keyParts } from '../../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import type { MetadataState } from '../../core/state/state.ts';

/** The `cluster/name` of a consumer group whose own program is at fault, or null. Its owner hears of these alerts. */
function faultyGroupOf(alert: Alert): string | null {
  const { subject } = alert;
  return subject.kind === 'consumerGroup' &&
    isNamed(alert, 'retentionHeld', 'queueStalled', 'subscriptionsDiffer')
    ? `${keyParts(subject.group).cluster}/${subject.consumerGroup}`
    : null;
}

/** A consumer group without an application has nobody but the operators. */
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
