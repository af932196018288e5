/**
 * Tells each application's webhook of its raised and cleared alerts. An application has one call under way at a time,
 * so its receiver gets them in order, and a slow receiver delays no other.
 */
import { createHash } from 'node:crypto';
import { type AlertFinding, alertId } from '../../core/alerts/board.ts';
import type { NotificationViews, WebhookCall } from '../../core/applications/notices.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import { callWebhook, objectionTo, secretOf } from './webhook-call.ts';

type Ports = Pick<FeaturePorts, 'applications'> & {
  readonly node: Pick<
    FeaturePorts['node'],
    'waitingCalls' | 'callDelivered' | 'setAlerts' | 'raisedIds' | 'log'
  >;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks'>;
};

type Receiver = Application & { readonly webhook: string };

/** The calls of one URL that have failed in a row. */
type Failure = {
  readonly webhook: string;
  readonly reason: string;
  readonly count: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
};

/** The body of a call. Receivers depend on these fields, which `docs/guides/owner-alerts.md` describes. */
function bodyOf({ event, notice }: WebhookCall, application: Application): string {
  const { alertId: id, name, severity, subject, message, sinceWallMs, cleared } = notice;
  const { cluster, owner, contact, businessLine } = application;
  const owned = {
    cluster,
    application: application.name,
    owner,
    contact,
    businessLine,
    class: application.class,
  };
  const wallMs = event === 'cleared' && cleared !== null ? cleared.wallMs : sinceWallMs;
  return JSON.stringify({
    type: `alert.${event}`,
    timestamp: new Date(wallMs).toISOString(),
    data: { id, name, severity, ...owned, ...subject, message, sinceWallMs },
  });
}

export class Notifier implements Feature {
  readonly views: NotificationViews;
  readonly #ports: Ports;
  /** These maps have at most one entry for each application, by `cluster/name`. */
  #receivers = new Map<string, Receiver>();
  readonly #failures = new Map<string, Failure>();
  /** The deliveries under way, and whether each began as a retry. */
  readonly #calling = new Map<string, boolean>();
  #alerted: { readonly text: string; readonly atMs: number } | null = null;
  /** An error of a delivery, which the next tick throws for the worker to log. */
  #bug: unknown = null;

  constructor(ports: Ports) {
    this.#ports = ports;
    this.views = { webhookSecret: ({ application }) => secretOf(ports.brokers.webhooks, application) };
  }

  async tick(isLeader: boolean): Promise<void> {
    const bug = this.#bug;
    this.#bug = null;
    if (bug !== null) throw bug;
    if (!isLeader) return this.#failures.clear();
    // A delivery that ends while the node answers would make its answer outdated, and the call would be repeated.
    const busy = new Set(this.#calling.keys());
    const waiting = await this.#ports.node.waitingCalls();
    if (waiting === null) return;
    this.#receivers = new Map();
    for (const { webhook, ...one } of this.#ports.applications().all)
      if (webhook !== undefined) this.#receivers.set(`${one.cluster}/${one.name}`, { ...one, webhook });
    for (const [key, { webhook }] of this.#failures)
      if (!waiting.calls.has(key) || webhook !== this.#receivers.get(key)?.webhook)
        this.#failures.delete(key);
    for (const [key, call] of waiting.calls) if (!busy.has(key)) this.#start(key, call, waiting.tierId);
    await this.#setAlerts(waiting.crowded);
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }

  #start(key: string, call: WebhookCall, tierId: string | null): void {
    const failure = this.#failures.get(key);
    const isRetry = failure !== undefined;
    if (isRetry && this.#nowMs() < failure.retryAtMs) return;
    const alike = [...this.#calling.values()].filter((one) => one === isRetry);
    if (alike.length >= WEBHOOK_LIMITS.callsAtOnce) return;
    this.#calling.set(key, isRetry);
    void this.#deliver(key, call, tierId)
      .catch((error: unknown) => {
        this.#bug = error;
      })
      .finally(() => this.#calling.delete(key));
  }

  /** Makes the application's waiting calls one after the other, until one fails. */
  async #deliver(key: string, first: WebhookCall, tierId: string | null): Promise<void> {
    const { node, brokers } = this.#ports;
    const secret = secretOf(brokers.webhooks, key);
    for (let call: WebhookCall | null = first; call !== null; call = await node.callDelivered(call)) {
      const receiver = this.#receivers.get(key);
      if (receiver === undefined) return;
      // The id depends only on the replicated state, so a receiver can recognise a call that a new leader repeats.
      const hash = createHash('sha256').update(`${tierId} ${call.notice.id} ${call.event}`).digest('hex');
      const message = { id: `msg_${hash.slice(0, 32)}`, body: bodyOf(call, receiver), secret };
      const reason = await callWebhook(
        receiver.webhook,
        message,
        brokers.webhooks,
        brokers.clock.now().wallMs,
      );
      if (reason !== null) return this.#failed(key, receiver.webhook, reason);
      this.#failures.delete(key);
    }
  }

  #failed(key: string, webhook: string, reason: string): void {
    const { firstRetryMs, longestRetryMs } = WEBHOOK_LIMITS;
    const before = this.#failures.get(key);
    const { count = 0, sinceMs = this.#nowMs() } = before ?? {};
    const retryAtMs = this.#nowMs() + Math.min(longestRetryMs, firstRetryMs * 2 ** count);
    this.#failures.set(key, { webhook, reason, count: count + 1, sinceMs, retryAtMs });
    if (reason !== before?.reason)
      void this.#ports.node.log('warn', { event: 'webhook.failed', application: key }, reason);
  }

  #problemOf(key: string, { webhook }: Receiver, isRaised: boolean, isCrowded: boolean): string | null {
    const objection = objectionTo(webhook, this.#ports.brokers.webhooks);
    if (objection !== null)
      return `is not called: ${objection}. Change the application's webhook, or the configuration of every node.`;
    const failure = this.#failures.get(key);
    if (failure !== undefined && (isRaised || this.#nowMs() - failure.sinceMs >= WEBHOOK_LIMITS.failingMs))
      return `fails: ${failure.reason}. Repair the receiver; the calls are retried.`;
    return isCrowded
      ? 'is not told of new alerts, because too many are open. `pollux alerts` lists them.'
      : null;
  }

  async #setAlerts(crowded: ReadonlySet<string>): Promise<void> {
    const { node } = this.#ports;
    const raised = this.#failures.size === 0 ? null : await node.raisedIds(['webhookFails']);
    const findings = [...this.#receivers].flatMap(([application, receiver]): AlertFinding[] => {
      const subject = { kind: 'application', application } as const;
      const isRaised = raised?.has(alertId('webhookFails', subject)) ?? false;
      const problem = this.#problemOf(application, receiver, isRaised, crowded.has(application));
      const message = `The webhook of application ${application} ${problem}`;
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
