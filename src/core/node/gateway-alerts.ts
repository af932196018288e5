/** At the leader, raises an alert for each broker group or external cluster at which gateways report that they cannot log in. */
import { type AlertFinding, isNamed } from '../alerts/board.ts';
import { aboutGroup } from '../alerts/subject.ts';
import type { Context } from '../leader/context.ts';
import type { ClusterName, GroupKey } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { firstNames, groupBy } from '../primitives/lists.ts';
import type { SessionRegistry } from '../sessions/registry.ts';
import { proxiesOf } from '../state/rocketmq/proxies.ts';
import type { MetadataState } from '../state/state.ts';
import { findTopicView } from '../state/topic-view.ts';

const CHECK_EVERY_MS = 1_000;
const GATEWAYS_NAMED = 5;

/** The broker groups and external clusters through which a gateway reaches the topic. */
function groupsOfTopic(state: MetadataState, cluster: ClusterName, topic: string): GroupKey[] {
  const declared = state.topics.get(`${cluster}/${topic}`);
  if (declared !== undefined) return declared.queues.map(({ group }) => group);
  return findTopicView(state, cluster, topic) === null ? [] : proxiesOf(state, cluster).map(({ key }) => key);
}

export class GatewayAlerts {
  readonly #context: Pick<Context, 'state' | 'alerts' | 'leads'>;
  readonly #sessions: SessionRegistry;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(context: Pick<Context, 'state' | 'alerts' | 'leads'>, sessions: SessionRegistry) {
    this.#context = context;
    this.#sessions = sessions;
  }

  endTick(now: Instant): void {
    if (now.monotonicMs - this.#checkedMs < CHECK_EVERY_MS || !this.#context.leads(now)) return;
    this.#checkedMs = now.monotonicMs;
    const state = this.#context.state();
    // A gateway's report is limited to the topics that its token may use, and only the brokers of those topics count
    // here. So a client cannot raise the alert for other applications' brokers.
    const reports = this.#sessions.refusedLogins().flatMap(({ cluster, topic, gateway, group }) =>
      groupsOfTopic(state, cluster, topic)
        .filter((key) => key === `${cluster}/${group}`)
        .map((key) => ({ key, gateway })),
    );
    const findings = [...groupBy(reports, ({ key }) => key)].map(([key, some]): AlertFinding => {
      const gateways = firstNames([...new Set(some.map(({ gateway }) => gateway))].sort(), GATEWAYS_NAMED);
      return {
        name: 'gatewayLockedOut',
        subject: aboutGroup(key),
        message: `The brokers of ${key} refuse the login of these gateways: ${gateways}. Write the brokers' current password into each gateway's --brokers-file.`,
      };
    });
    this.#context.alerts.setAll((alert) => isNamed(alert, 'gatewayLockedOut'), findings, now);
  }
}
