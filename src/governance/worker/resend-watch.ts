/** Runs at the leader. It alerts to resent messages that nobody reads, because they expire and no backlog shows them. */

import type { AlertFinding } from '../../core/alerts/board.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { type GroupKey, keyParts } from '../../core/primitives/identifiers.ts';
import type { UnreadResend } from '../brokers/port.ts';
import { limited } from '../topics/limited-alerts.ts';
import type { Feature, FeaturePorts } from './feature.ts';

const CHECK_EVERY_MS = 60_000;
/** A copy that waits this long has outlasted a rollout of its consumers. */
const OVERDUE_MS = 900_000;

const alertOf = (group: GroupKey, { topic, consumerGroup, isCertain }: UnreadResend): AlertFinding => ({
  name: 'resendsUnread',
  subject: { kind: 'consumerGroup', group, topic, consumerGroup },
  message: `Consumer group ${consumerGroup} ${isCertain ? 'has' : 'may have'} unfinished messages of topic ${topic} that were resent more than ${durationText(OVERDUE_MS)} ago. They are not in its backlog, and expire six days after the resend. Run a member with the SDK or the gateway.`,
});

export class ResendWatch implements Feature {
  readonly #ports: FeaturePorts;
  #alerts = new Map<GroupKey, readonly AlertFinding[]>();
  #dueMs = 0;

  constructor(ports: FeaturePorts) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers, withBrokers, applications } = this.#ports;
    const { monotonicMs, wallMs } = brokers.clock.now();
    if (!isLeader || monotonicMs < this.#dueMs) return;
    this.#dueMs = monotonicMs + CHECK_EVERY_MS;
    const before = this.#alerts;
    this.#alerts = new Map();
    for (const { external, topics } of await node.externalTasks(null)) {
      if (topics.length === 0) continue;
      const { kind, key } = external;
      const found = await withBrokers(async (brokerOf) =>
        brokerOf(kind).unreadResends?.({ kind, ...keyParts(key) }, wallMs - OVERDUE_MS),
      );
      // A cluster that cannot be read keeps its alerts. `ExternalWatch` reports its problem.
      this.#alerts.set(
        key,
        found?.ok ? found.value.map((one) => alertOf(key, one)) : (before.get(key) ?? []),
      );
    }
    await node.setAlerts(['resendsUnread'], limited([...this.#alerts.values()].flat(), applications()));
  }
}
