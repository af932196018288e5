import { type AlertFinding, alertId } from '../../core/alerts/board.ts';
import {
  type NotificationViews,
  OPERATORS,
  type WebhookCall,
  type WebhookTest,
} from '../../core/applications/notices.ts';
import { durationText } from '../../core/primitives/figure-text.ts';
import { sortedBy } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { type Application, applicationKey } from '../../core/state/applications/application.ts';
import type { Feature, FeaturePorts } from '../feature.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import { type CallFailure, callWebhook, secretOf, type Target, targetOf } from './webhook-call.ts';

type Ports = Pick<FeaturePorts, 'applications'> & {
  readonly node: Pick<
    FeaturePorts['node'],
    'waitingCalls' | 'callsDelivered' | 'setAlerts' | 'raisedIds' | 'log'
  >;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks' | 'self'>;
};

/** `application` is null for the operators. */
type Receiver = { readonly webhook: string; readonly application: Application | null };

/** The calls of one URL that have failed in a row. */
type Failure = {
  readonly webhook: string;
  readonly reason: string;
  readonly count: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
};

/** What the leader remembers of its calls of one receiver's URL. */
type CallHistory = {
  readonly webhook: string;
  lastCallMs: number;
  /**
   * The keys of the notifications in a message that the chat has refused for its content. They are sent again as a
   * summary.
   */
  refused: ReadonlySet<string>;
  /** Why and when a message was last dropped, because the receiver refused its content. */
  dropped: { readonly reason: string; readonly atMs: number } | null;
};

const callKey = ({ event, notice }: WebhookCall): string => `${notice.id} ${event}`;

/**
 * Builds the calls of a webhook test. A receiver that is not a chat also gets the `cleared` event, so that the test
 * leaves no incident open.
 */
function testCalls(application: string, by: string, wallMs: number, { format }: Target): WebhookCall[] {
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
  /** These maps have at most one entry for each application, by `cluster/name`, and one for the operators. */
  #receivers = new Map<string, Receiver>();
  readonly #failures = new Map<string, Failure>();
  readonly #histories = new Map<string, CallHistory>();
  /** The deliveries under way, and whether each began as a retry. */
  readonly #calling = new Map<string, boolean>();
  /** When the next call may be made, by the key of the service's rate limit. */
  readonly #pausedUntilMs = new Map<string, number>();
  #alerted: { readonly text: string; readonly atMs: number } | null = null;
  /** An error of a delivery, which the next tick throws for the worker to log. */
  #bug: unknown = null;

  constructor(ports: Ports) {
    this.#ports = ports;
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
    const bug = this.#bug;
    this.#bug = null;
    if (bug !== null) throw bug;
    for (const [paceKey, untilMs] of this.#pausedUntilMs)
      if (untilMs <= this.#nowMs()) this.#pausedUntilMs.delete(paceKey);
    if (!isLeader) return this.#failures.clear();
    // Note the running deliveries before asking the node. If one ends meanwhile, the answer may still list its calls,
    // which must not be made twice.
    const busy = new Set(this.#calling.keys());
    const waiting = await this.#ports.node.waitingCalls();
    if (waiting === null) return;
    this.#receivers = new Map(
      [null, ...this.#ports.applications().all].flatMap((one) => this.#receiverOf(one)),
    );
    for (const [key, { webhook }] of this.#failures)
      if (!waiting.calls.has(key) || webhook !== this.#receivers.get(key)?.webhook)
        this.#failures.delete(key);
    for (const [key, { webhook }] of this.#histories)
      if (webhook !== this.#receivers.get(key)?.webhook) this.#histories.delete(key);
    // Serve first the receiver that has waited longest since its last call, so that the retries of broken webhooks
    // cannot use up a shared rate limit.
    const inTurn = sortedBy([...waiting.calls], ([key]) => this.#histories.get(key)?.lastCallMs ?? -1);
    for (const [key, calls] of inTurn) if (!busy.has(key)) this.#start(key, calls, waiting.tierId);
    await this.#setAlerts(waiting.crowded);
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
  }

  /**
   * Returns the map entry for an application, or with null for the operators. The list is empty if no webhook is set.
   */
  #receiverOf(application: Application | null): [string, Receiver][] {
    const webhook = application === null ? this.#ports.brokers.webhooks.operators : application.webhook;
    return webhook == null
      ? []
      : [[application === null ? OPERATORS : applicationKey(application), { webhook, application }]];
  }

  /** Whether the service's rate limit allows a call now. If so, that call is counted. */
  #takeTurn({ pace }: Target): boolean {
    if ((this.#pausedUntilMs.get(pace.key) ?? 0) > this.#nowMs()) return false;
    this.#pausedUntilMs.set(pace.key, this.#nowMs() + pace.gapMs);
    return true;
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
    if (!this.#takeTurn(target.value))
      return refused(
        'limitReached',
        `${url.host} has just been called, and calls have to be ${durationText(pace.gapMs)} apart. Repeat the test after that time.`,
      );
    const { wallMs } = clock.now();
    const settings = { ...webhooks, timeoutMs: Math.min(webhooks.timeoutMs, WEBHOOK_LIMITS.testTimeoutMs) };
    let failure: CallFailure | null = null;
    for (const call of testCalls(key, by, wallMs, target.value))
      failure ??= await callWebhook(
        target.value,
        { calls: [call], application, tierId: null, wallMs },
        settings,
      );
    return accepted({ host: url.host, format: formatName, failure: failure?.reason ?? null });
  }

  #start(key: string, calls: readonly WebhookCall[], tierId: string | null): void {
    const failure = this.#failures.get(key);
    const isRetry = failure !== undefined;
    if (isRetry && this.#nowMs() < failure.retryAtMs) return;
    const alike = [...this.#calling.values()].filter((one) => one === isRetry);
    if (alike.length >= WEBHOOK_LIMITS.callsAtOnce) return;
    this.#calling.set(key, isRetry);
    void this.#deliver(key, calls, tierId)
      .catch((error: unknown) => {
        this.#bug = error;
      })
      .finally(() => this.#calling.delete(key));
  }

  /** Makes the receiver's waiting calls one after the other, until one fails or its rate limit is reached. */
  async #deliver(key: string, waiting: readonly WebhookCall[], tierId: string | null): Promise<void> {
    const { node, brokers } = this.#ports;
    let [first, ...later] = waiting;
    while (first !== undefined) {
      const receiver = this.#receivers.get(key);
      if (receiver === undefined) return;
      const { webhook, application } = receiver;
      const target = targetOf(key, webhook, brokers.webhooks);
      if (!target.ok) return this.#failed(key, webhook, { reason: target.refusal.message });
      if (!this.#takeTurn(target.value)) return;
      const history = this.#noteCall(key, webhook);
      const { isChat } = target.value.format;
      const isSummary = history.refused.has(callKey(first));
      const together = isSummary ? later.filter((call) => history.refused.has(callKey(call))) : later;
      const calls = [first, ...(isChat ? together : [])] as const;
      const { wallMs } = brokers.clock.now();
      const message = { calls, application, tierId, wallMs, isSummary };
      const failure = await callWebhook(target.value, message, brokers.webhooks);
      if (failure !== null && !failure.isOfContent) return this.#failed(key, webhook, failure);
      this.#failures.delete(key);
      if (failure !== null && isChat && !isSummary) {
        history.refused = new Set(calls.map(callKey));
        void node.log('warn', { event: 'webhook.refused', application: key }, failure.reason);
        return;
      }
      if (failure !== null) this.#dropped(key, history, calls, failure);
      [first, ...later] = await node.callsDelivered(key, calls);
    }
  }

  #noteCall(key: string, webhook: string): CallHistory {
    const history = this.#histories.get(key) ?? {
      webhook,
      lastCallMs: 0,
      refused: new Set<string>(),
      dropped: null,
    };
    history.lastCallMs = this.#nowMs();
    this.#histories.set(key, history);
    return history;
  }

  #dropped(key: string, history: CallHistory, calls: readonly WebhookCall[], { reason }: CallFailure): void {
    history.dropped = { reason, atMs: this.#nowMs() };
    const alerts = calls.map(({ event, notice }) => `${notice.alertId} ${event}`).join(', ');
    void this.#ports.node.log('warn', { event: 'webhook.dropped', application: key, alerts }, reason);
  }

  #failed(key: string, webhook: string, { reason, retryAfterMs = 0 }: CallFailure): void {
    const { firstRetryMs, longestRetryMs, longestRetryAfterMs } = WEBHOOK_LIMITS;
    const before = this.#failures.get(key);
    const { count = 0, sinceMs = this.#nowMs() } = before ?? {};
    const backoffMs = Math.min(longestRetryMs, firstRetryMs * 2 ** count);
    const retryAtMs = this.#nowMs() + Math.max(backoffMs, Math.min(retryAfterMs, longestRetryAfterMs));
    this.#failures.set(key, { webhook, reason, count: count + 1, sinceMs, retryAtMs });
    if (reason !== before?.reason)
      void this.#ports.node.log('warn', { event: 'webhook.failed', application: key }, reason);
  }

  #problemOf(key: string, { webhook }: Receiver, isRaised: boolean, isCrowded: boolean): string | null {
    const target = targetOf(key, webhook, this.#ports.brokers.webhooks);
    if (!target.ok)
      return `is not called: ${target.refusal.message}. Change the application's webhook, or the configuration of every node.`;
    const failure = this.#failures.get(key);
    if (failure !== undefined && (isRaised || this.#nowMs() - failure.sinceMs >= WEBHOOK_LIMITS.failingMs))
      return `fails: ${failure.reason}. Repair the receiver or the network path to it; the calls are retried.`;
    const dropped = this.#histories.get(key)?.dropped;
    if (dropped && this.#nowMs() - dropped.atMs < WEBHOOK_LIMITS.droppedMs)
      return `refused a message for its content: ${dropped.reason}. That message is not sent again; \`pollux alerts\` lists the open alerts.`;
    return isCrowded
      ? 'is not told of new alerts, because too many alerts are open. `pollux alerts` lists them.'
      : null;
  }

  async #setAlerts(crowded: ReadonlySet<string>): Promise<void> {
    const { node } = this.#ports;
    const raised = this.#failures.size === 0 ? null : await node.raisedIds(['webhookFails']);
    const findings = [...this.#receivers].flatMap(([application, receiver]): AlertFinding[] => {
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
