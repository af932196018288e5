/**
 * Runs at the leader. It alerts a topic's owner when the rate limit hook in RocketMQ's brokers refuses sends to the
 * topic.
 */
import { refusedSendAlerts } from '../applications/refused-sends.ts';
import type { Feature, FeaturePorts } from './feature.ts';

const JUDGE_EVERY_MS = 5_000;

type Ports = Pick<FeaturePorts, 'applications'> & {
  readonly node: Pick<FeaturePorts['node'], 'hookedBrokers' | 'setAlerts'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock'>;
};

export class HookReports implements Feature {
  readonly #ports: Ports;
  #judgedMs = Number.NEGATIVE_INFINITY;
  #mayBeRaised = true;

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  async tick(isLeader: boolean): Promise<void> {
    const { node, brokers, applications } = this.#ports;
    const nowMs = brokers.clock.now().monotonicMs;
    this.#mayBeRaised ||= !isLeader;
    if (!isLeader || nowMs - this.#judgedMs < JUDGE_EVERY_MS) return;
    this.#judgedMs = nowMs;
    const hooked = await node.hookedBrokers();
    // A new leader keeps its predecessor's alerts until the hooks have reported to it.
    if (hooked === null) return;
    const alerts = refusedSendAlerts(hooked, applications());
    if (alerts.length > 0 || this.#mayBeRaised) await node.setAlerts(['sendsRefused'], alerts);
    this.#mayBeRaised = alerts.length > 0;
  }
}
