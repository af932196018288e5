/**
 * Puts the worker's alerts about Streams on the leader's board. The worker learns of a new topic a second or two late.
 * If an application declares a removed topic again, its owner's webhook would be sent the topic's `undeclaredStreams`
 * alert in that time. So the leader itself clears that alert when it applies the declaration.
 */
import { isNamed } from '../alerts/board.ts';
import type { Context } from '../leader/context.ts';
import { STREAM_ALERTS, type StreamAlert } from '../leader/session-requests.ts';
import type { GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { AppliedCommand } from '../state/apply.ts';
import { findGroup, findTopic } from '../state/queries.ts';
import type { BrokerGroup, MetadataState } from '../state/state.ts';

/** Whether the alert is about a topic that the worker took for undeclared, and that has queues on the group by now. */
function isOutdated(state: MetadataState, group: BrokerGroup, alert: StreamAlert): boolean {
  if (alert.undeclaredTopic === undefined) return false;
  const topic = findTopic(state, group.cluster, alert.undeclaredTopic);
  return topic?.queues.some((queues) => queues.group === group.key) ?? false;
}

/** Replaces all alerts about the Streams of one broker group. */
export function setStreamAlerts(
  context: Context,
  key: GroupKey,
  alerts: readonly StreamAlert[],
  now: Instant,
): void {
  const group = findGroup(context.state(), key);
  if (group === null) return;
  const current = alerts.filter((alert) => !isOutdated(context.state(), group, alert));
  context.alerts.setAll((alert) => isNamed(alert, ...STREAM_ALERTS), current, now, key);
}

/**
 * Clears `undeclaredStreams` for the topics that a command has added. If a topic was added with too few queues, the
 * worker raises the alert again in its next round.
 */
export function clearAlertsOfAddedTopics(context: Context, { command, result }: AppliedCommand): void {
  if (!result.ok || !context.leadership.leading) return;
  const commands = command.type === 'application.transaction' ? command.commands : [command];
  for (const one of commands) {
    if (one.type !== 'topic.add') continue;
    for (const { group } of one.topic.queues)
      context.alerts.clear('undeclaredStreams', { kind: 'topic', group, topic: one.topic.name });
  }
}
