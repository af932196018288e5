/**
 * Calls the operators' webhook when the leader does not (`governance/paging/standby-pager.ts`). It is apart from the
 * notifier, whose tick waits for a majority.
 */
import { OPERATORS, type WebhookCall } from '../../paging/notices.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import type { ReceiverTraits } from '../node-side/notifications.ts';
import { Deliveries } from './deliveries.ts';
import { targetOf } from './webhook-call.ts';

type Ports = {
  readonly node: Pick<FeaturePorts['node'], 'standbyCalls' | 'standbyDelivered' | 'log'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks'>;
};

export class StandbyNotifier implements Feature {
  readonly #ports: Ports;
  readonly #deliveries: Deliveries;
  readonly #receiver: ReceiverTraits;

  constructor(ports: Ports) {
    const { webhooks } = ports.brokers;
    const target = webhooks.operators === null ? null : targetOf(OPERATORS, webhooks.operators, webhooks);
    this.#ports = ports;
    this.#receiver = target?.ok
      ? { gapMs: target.value.pace.gapMs, isChat: target.value.format.isChat }
      : { gapMs: 0, isChat: false };
    this.#deliveries = new Deliveries(ports, (_key, calls) => this.#record(calls));
  }

  async tick(): Promise<void> {
    const { node, brokers } = this.#ports;
    const webhook = brokers.webhooks.operators;
    if (webhook === null) return;
    this.#deliveries.tick();
    await this.#deliveries.serve(new Map([[OPERATORS, { webhook, application: null }]]), async () => {
      const { tierId, calls, isStopping } = await node.standbyCalls(this.#receiver);
      // The backoff after a failed call could outlast the process.
      if (isStopping) this.#deliveries.forgetFailures();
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
    const isRecorded = await node.standbyDelivered(calls);
    // A queued call whose record has failed would be repeated at once.
    if (!isRecorded && calls.some(({ tierId }) => tierId === undefined)) return [];
    return (await node.standbyCalls(this.#receiver)).calls;
  }
}
