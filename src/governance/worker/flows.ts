/** Follows backlogs and rates from the readings, and raises the alerts of owners. */

import { whyNot } from '../../core/primitives/broker-kinds.ts';
import { takeFairly } from '../../core/primitives/fair-limits.ts';
import { JUDGED_ALERTS, OwnerAlarms } from '../applications/owner-alarms.ts';
import { flowViews } from '../topics/flows/answers.ts';
import { FLOW_LIMITS } from '../topics/flows/limits.ts';
import { LOSS_ALERTS } from '../topics/flows/losses.ts';
import { uncoveredFlows } from '../topics/flows/lost-grants.ts';
import { sumOf } from '../topics/flows/meter.ts';
import { FlowTracker } from '../topics/flows/tracker.ts';
import type { FlowViews, MasterRate, QualifiedTopicName, TopicActivity } from '../topics/flows/views.ts';
import { partyOfAlert } from '../topics/limited-alerts.ts';
import type { Feature, FeaturePorts } from './feature.ts';
import type { Readings } from './sampling/readings.ts';

type FlowPorts = Pick<FeaturePorts, 'applications'> & {
  readonly node: Pick<FeaturePorts['node'], 'deniedFlows' | 'idcLosses' | 'raisedIds' | 'setAlerts'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock'>;
};

export class Flows implements Feature {
  readonly views: FlowViews;
  readonly #ports: FlowPorts;
  readonly #readings: Pick<Readings, 'takeNew' | 'sources'>;
  readonly #tracker = new FlowTracker();
  /** Decides which alerts the owners get. It is null unless this node leads. */
  #alarms: OwnerAlarms | null = null;
  #joinedAtMs = -Infinity;
  #overLimit = new Set<string | undefined>();
  /**
   * Whether any alerts to owners may be raised at present. If none are, and none are found, the call to the node's
   * thread is skipped.
   */
  #mayBeRaised = true;
  #hadLosses = false;

  constructor(ports: FlowPorts, readings: Pick<Readings, 'takeNew' | 'sources'>) {
    this.#ports = ports;
    this.#readings = readings;
    this.views = flowViews(this.#tracker, ports.applications, () => this.#nowMs());
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, applications } = this.#ports;
    if (!isLeader) this.#alarms = null;
    for (const reading of this.#readings.takeNew()) this.#tracker.add(reading);
    const sources = this.#readings.sources();
    const nowMs = this.#nowMs();
    const { perTopicMs, longestMs } = FLOW_LIMITS.judgingPause;
    const pauseMs = Math.min(longestMs, perTopicMs * this.#tracker.topics().length);
    if (sources === null || nowMs - this.#joinedAtMs < Math.max(FLOW_LIMITS.judgeEveryMs, pauseMs)) return;
    this.#joinedAtMs = nowMs;
    const uncovered = uncoveredFlows(this.#tracker.topics(), applications());
    const denied = uncovered.length === 0 ? [] : await node.deniedFlows(uncovered);
    this.#tracker.join(sources, applications(), nowMs, denied, await node.idcLosses());
    if (!isLeader) return;
    if (this.#alarms === null) {
      this.#alarms = new OwnerAlarms(await node.raisedIds(JUDGED_ALERTS), nowMs);
      this.#mayBeRaised = true;
    }
    const findings = this.#alarms.find(this.#tracker, applications(), nowMs);
    if (findings.length > 0 || this.#mayBeRaised) await node.setAlerts(JUDGED_ALERTS, findings);
    this.#mayBeRaised = findings.length > 0;
    const losses = takeFairly(this.#tracker.lossAlerts(), FLOW_LIMITS.alerts.all, (alert) =>
      partyOfAlert(applications(), alert),
    );
    // Replace only the alerts about consumer groups, because the maintenance of Streams raises alerts of the same names
    // about topics.
    if (losses.length > 0 || this.#hadLosses) await node.setAlerts(LOSS_ALERTS, losses, 'consumerGroup');
    this.#hadLosses = losses.length > 0;
    this.#overLimit = new Set(
      findings.flatMap((one) => (one.name === 'productionOverLimit' ? one.subject.topic : [])),
    );
  }

  /** The topics that can be stopped and are alerted for their rate, with their rate between the last two samples. */
  overLimit(): (QualifiedTopicName & { readonly perSecond: number })[] {
    return (this.#overLimit.size === 0 ? [] : this.#tracker.topics())
      .filter(({ kind, topic }) => whyNot(kind, 'stopOverLimit') === null && this.#overLimit.has(topic))
      .map(({ cluster, topic, queues }) => ({
        cluster,
        topic,
        perSecond: sumOf(queues, (one) => one.latestPerSecond) ?? 0,
      }));
  }

  masterRates(): MasterRate[] {
    return this.#tracker.masterRates();
  }

  topicActivity(): TopicActivity[] {
    return this.#tracker.topicActivity(this.#nowMs());
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }
}
