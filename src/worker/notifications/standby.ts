/**
 * Calls the operators' webhook when the leader does not (`core/applications/standby-pager.ts`). It is apart from the
 * notifier, whose tick waits for a majority.
 */
import { OPERATORS, type WebhookCall } from '../../core/applications/notices.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { Deliveries } from './deliveries.ts';
import { targetOf } from './webhook-call.ts';

type Ports = {
  readonly node: Pick<FeaturePorts['node'], 'standbyCalls' | 'standbyDelivered' | 'log'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks'>;
};

export class StandbyNotifier implements Feature {
  readonly #ports: Ports;
  readonly #deliveries: Deliveries;
  readonly #gapMs: number;

  constructor(ports: Ports) {
    const { webhooks } = ports.brokers;
    const target = webhooks.operators === null ? null : targetOf(OPERATORS, webhooks.operators, webhooks);
    this.#ports = ports;
    this.#gapMs = target?.ok ? target.value.pace.gapMs : 0;
    this.#deliveries = new Deliveries(ports, (_key, calls) => this.#record(calls));
  }

  async tick(): Promise<void> {
    const { node, brokers } = this.#ports;
    const webhook = brokers.webhooks.operators;
    if (webhook === null) return;
    this.#deliveries.tick();
    await this.#deliveries.serve(new Map([[OPERATORS, { webhook, application: null }]]), async () => {
      const { tierId, calls } = await node.standbyCalls(this.#gapMs);
      return { tierId, calls: new Map(calls.length === 0 ? [] : [[OPERATORS, calls]]) };
    });
  }

  async #record(calls: readonly WebhookCall[]): Promise<readonly WebhookCall[]> {
    const { node } = this.#ports;
    const alerts = calls.map(({ event, notice }) => `${notice.alertId} ${event}`).join(', ');
    void node.log(
      'warn',
      { event: 'webhook.standby', alerts },
      "This node has called the operators' webhook, because no leader did.",
    );
    return (await node.standbyDelivered(calls)) ? (await node.standbyCalls(this.#gapMs)).calls : [];
  }
}
