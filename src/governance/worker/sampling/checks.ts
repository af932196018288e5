/**
 * Runs at the leader. It raises an alert when brokers cannot be sampled, and when a topic has another number of queues
 * on its brokers than is declared.
 */

import type { AlertFinding } from '../../../core/alerts/board.ts';
import { aboutBrokerSet, aboutGroup } from '../../../core/alerts/subject.ts';
import type { BrokerKind } from '../../../core/primitives/broker-kinds.ts';
import { commandFor } from '../../../core/primitives/command-line.ts';
import { counted } from '../../../core/primitives/figure-text.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { keyParts } from '../../../core/primitives/identifiers.ts';
import type { TopicState } from '../../../core/state/topic-view.ts';
import { declaredQueuesAt } from '../../../core/state/topic-view.ts';
import { holderKey } from '../../brokers/host.ts';
import { LastingAlerts } from '../../topics/lasting.ts';
import { limited } from '../../topics/limited-alerts.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import { failureText } from '../../topics/readings.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { HolderState, Readings } from './readings.ts';

const NAMES = ['brokerGroupNotSampled', 'brokerSetNotSampled', 'topicNotAsDeclared'] as const;
const CHECK_EVERY_MS = 5_000;

/**
 * The alert for brokers that cannot be sampled, by kind of broker. Kafka has none here, because `ExternalWatch` reports
 * this together with the cluster's other problems.
 */
const BLIND_ALERTS: Readonly<Record<BrokerKind, (key: GroupKey, why: string) => AlertFinding[]>> = {
  streams: (key, why) => [
    {
      name: 'brokerGroupNotSampled',
      subject: aboutGroup(key),
      message: `Backlogs of broker group ${keyParts(key).group} are unknown. ${why}`,
    },
  ],
  rocketmq: (key, why) => [
    {
      name: 'brokerSetNotSampled',
      subject: aboutBrokerSet(key),
      message: `The consumers and backlogs of broker set ${keyParts(key).group} are unknown. ${why}`,
    },
  ],
  kafka: () => [],
};

function blindAlerts({ holder, problem, reading }: HolderState): AlertFinding[] {
  const why =
    problem ?? reading?.failed?.slice(0, GOVERNANCE_LIMITS.problemsNamed).map(failureText).join(' ');
  return why && holder.hasMaster && holder.onlyTopics === undefined
    ? BLIND_ALERTS[holder.kind](holderKey(holder), why)
    : [];
}

function mismatchAlerts(state: TopicState, { holder, problem, reading }: HolderState): AlertFinding[] {
  const { kind, cluster, group } = holder;
  return (problem === null ? (reading?.topics ?? []) : []).flatMap(({ topic, heldQueues }) => {
    const declared =
      heldQueues === undefined ? null : declaredQueuesAt(state, { kind, cluster, group, topic });
    if (declared === null || declared.queues === heldQueues) return [];
    const command = commandFor({ cluster, name: topic }, 'topic set', {
      queues: `${declared.group}=${heldQueues}`,
    });
    return {
      name: 'topicNotAsDeclared',
      subject: { kind: 'topic', group: holderKey(holder), topic },
      message: `Topic ${topic} has ${counted(heldQueues ?? 0, 'queue')} on ${group}, and is declared with ${declared.queues}. So keys go to other queues than the topic's owner expects. Declare the number of queues that the brokers have: ${command}`,
    };
  });
}

export class SampleChecks implements Feature {
  readonly #ports: FeaturePorts;
  readonly #readings: Pick<Readings, 'states'>;
  readonly #lasting = new LastingAlerts();
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(ports: FeaturePorts, readings: Pick<Readings, 'states'>) {
    this.#ports = ports;
    this.#readings = readings;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, mirror, brokers, applications } = this.#ports;
    const nowMs = brokers.clock.now().monotonicMs;
    if (!isLeader) this.#lasting.confirmed([], new Set(), nowMs);
    if (!isLeader || nowMs - this.#checkedMs < CHECK_EVERY_MS) return;
    this.#checkedMs = nowMs;
    const found = (this.#readings.states() ?? []).flatMap((one) => [
      ...blindAlerts(one),
      ...mismatchAlerts(mirror.state(), one),
    ]);
    const raisedIds = await node.raisedIds(NAMES);
    const alerts = this.#lasting.confirmed(found, raisedIds, nowMs);
    if (alerts.length + raisedIds.size > 0)
      await node.setAlerts(
        NAMES,
        NAMES.flatMap((name) =>
          limited(
            alerts.filter((one) => one.name === name),
            applications(),
          ),
        ),
      );
  }
}
