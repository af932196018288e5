/** The leader's calls of all webhooks, its alerts about those that fail, and test messages. */

import { type AlertFinding, alertId } from '../../../core/alerts/board.ts';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { type Application, applicationKey } from '../../../core/state/applications/application.ts';
import { loadHttpClient } from '../../../net/outbound/post.ts';
import {
  type NotificationViews,
  OPERATORS,
  type WebhookCall,
  type WebhookTest,
} from '../../paging/notices.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { Deliveries, type WebhookReceiver } from './deliveries.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import { callWebhook, secretOf, targetOf, type WebhookFailure, type WebhookTarget } from './webhook-call.ts';

type Ports = Pick<FeaturePorts, 'applications'> & {
  readonly node: Pick<
    FeaturePorts['node'],
    'waitingCalls' | 'callsDelivered' | 'setAlerts' | 'raisedIds' | 'log'
  >;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks' | 'self'>;
};

/**
 * Builds the calls of a webhook test. A receiver that is not a chat also gets the `cleared` event, so that the test
 * leaves no incident open.
 */
function testCalls(
  application: string,
  by: string,
  wallMs: number,
  { format }: WebhookTarget,
): WebhookCall[] {
  const notice = {
    id: `test-${wallMs}`,
    application,
    alertId: `test/application/${application}`,
    name: 'test',
    severity: 'notice',
    subject: {},
    message: `This is a test by ${by}. Alerts arrive here.`,
    sinceWallMs: wallMs,
    raised: null,
    cleared: null,
  };
  return (format.isChat ? (['raised'] as const) : (['raised', 'cleared'] as const)).map((event) => ({
    event,
    notice,
  }));
}

export class Notifier implements Feature {
  readonly views: NotificationViews;
  readonly #ports: Ports;
  readonly #deliveries: Deliveries;
  #alerted: { readonly text: string; readonly atMs: number } | null = null;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.#deliveries = new Deliveries(ports, (key, calls) => ports.node.callsDelivered(key, calls));
    const { webhooks } = ports.brokers;
    this.views = {
      webhookSecret: ({ application }) => secretOf(webhooks, application),
      webhookObjection: ({ application, webhook }) => {
        const target = targetOf(application, webhook, webhooks);
        return target.ok ? null : target.refusal.message;
      },
      webhookTest: ({ application, by }) => this.#test(application, by),
    };
  }

  async tick(isLeader: boolean): Promise<void> {
    this.#deliveries.tick();
    if (!isLeader) return this.#deliveries.forgetFailures();
    const receivers = new Map(
      [null, ...this.#ports.applications().all].flatMap((one) => this.#receiverOf(one)),
    );
    const waiting = await this.#deliveries.serve(receivers, () => this.#ports.node.waitingCalls());
    if (waiting !== null) await this.#setAlerts(receivers, waiting.crowded);
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }

  /**
   * Returns the map entry for an application, or with null for the operators. The list is empty if no webhook is set.
   */
  #receiverOf(application: Application | null): [string, WebhookReceiver][] {
    const webhook = application === null ? this.#ports.brokers.webhooks.operators : application.webhook;
    return webhook == null
      ? []
      : [[application === null ? OPERATORS : applicationKey(application), { webhook, application }]];
  }

  async #test(application: Application | null, by: string): Promise<Result<WebhookTest>> {
    const { webhooks, clock } = this.#ports.brokers;
    const [found] = this.#receiverOf(application);
    const setting =
      application === null
        ? "governance.webhooks.operators in every node's configuration"
        : "`webhook` in the application's file";
    if (found === undefined) return refused('invalidRequest', `There is no webhook to test. Set ${setting}.`);
    const [key, { webhook }] = found;
    const target = targetOf(key, webhook, webhooks);
    if (!target.ok) return refused('invalidRequest', `The webhook is not called: ${target.refusal.message}.`);
    const { url, pace, formatName } = target.value;
    await loadHttpClient();
    if (!this.#deliveries.takeTurn(target.value))
      return refused(
        'limitReached',
        `${url.host} has just been called, and calls have to be ${durationText(pace.gapMs)} apart. Repeat the test after that time.`,
      );
    const { wallMs } = clock.now();
    const settings = { ...webhooks, timeoutMs: Math.min(webhooks.timeoutMs, WEBHOOK_LIMITS.testTimeoutMs) };
    let failure: WebhookFailure | null = null;
    for (const call of testCalls(key, by, wallMs, target.value))
      failure ??= await callWebhook(
        target.value,
        { calls: [call], application, tierId: null, wallMs },
        settings,
      );
    return accepted({ host: url.host, format: formatName, failure: failure?.reason ?? null });
  }

  #problemOf(
    key: string,
    { webhook }: WebhookReceiver,
    isRaised: boolean,
    isCrowded: boolean,
  ): string | null {
    const target = targetOf(key, webhook, this.#ports.brokers.webhooks);
    if (!target.ok)
      return `is not called: ${target.refusal.message}. Change the application's webhook, or the configuration of every node.`;
    const failure = this.#deliveries.failures.get(key);
    if (failure !== undefined && (isRaised || this.#nowMs() - failure.sinceMs >= WEBHOOK_LIMITS.failingMs))
      return `fails: ${failure.reason}. Repair the receiver or the network path to it; the calls are retried.`;
    const dropped = this.#deliveries.lastDropped(key);
    if (dropped && this.#nowMs() - dropped.atMs < WEBHOOK_LIMITS.droppedMs)
      return `refused a message for its content: ${dropped.reason}. That message is not sent again; \`pollux alerts\` lists the open alerts.`;
    return isCrowded
      ? 'is not told of new alerts, because too many alerts are open. `pollux alerts` lists them.'
      : null;
  }

  async #setAlerts(
    receivers: ReadonlyMap<string, WebhookReceiver>,
    crowded: ReadonlySet<string>,
  ): Promise<void> {
    const { node } = this.#ports;
    const raised = this.#deliveries.failures.size === 0 ? null : await node.raisedIds(['webhookFails']);
    const findings = [...receivers].flatMap(([application, receiver]): AlertFinding[] => {
      const isOperators = application === OPERATORS;
      const subject = isOperators
        ? ({ kind: 'node', node: this.#ports.brokers.self } as const)
        : ({ kind: 'application', application } as const);
      const isRaised = raised?.has(alertId('webhookFails', subject)) ?? false;
      const problem = this.#problemOf(application, receiver, isRaised, crowded.has(application));
      const message = `The webhook of ${isOperators ? 'the operators' : `application ${application}`} ${problem}`;
      return problem === null ? [] : [{ name: 'webhookFails', subject, message }];
    });
    const text = findings.map(({ message }) => message).join();
    const last = this.#alerted;
    if (text === last?.text && (text === '' || this.#nowMs() - last.atMs < WEBHOOK_LIMITS.renewAlertsMs))
      return;
    this.#alerted = { text, atMs: this.#nowMs() };
    await node.setAlerts(['webhookFails'], findings);
  }
}
