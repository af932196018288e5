/** Makes the waiting calls of webhooks: in order for each receiver, within its rate limit, and with retries. */

import { isNamed } from '../../../core/alerts/board.ts';
import { pauseMs } from '../../../core/primitives/instant.ts';
import { sortedBy } from '../../../core/primitives/lists.ts';
import { PAGE_TIMES } from '../../../core/primitives/paging-times.ts';
import type { Application } from '../../../core/state/applications/application.ts';
import { loadHttpClient } from '../../../net/outbound/post.ts';
import { callKey, OPERATORS, type WebhookCall } from '../../paging/notices.ts';
import type { FeaturePorts } from '../feature.ts';
import type { WaitingCalls } from '../node-side/notifications.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import {
  callWebhook,
  targetOf,
  tryConnection,
  type WebhookFailure,
  type WebhookTarget,
} from './webhook-call.ts';

type Ports = {
  readonly node: Pick<FeaturePorts['node'], 'log'>;
  readonly brokers: Pick<FeaturePorts['brokers'], 'clock' | 'webhooks'>;
};

/** Records that a receiver's calls were delivered or given up, and returns its next calls. */
type Recorder = (key: string, calls: readonly WebhookCall[]) => Promise<readonly WebhookCall[]>;

/** `application` is null for the operators. */
export type WebhookReceiver = { readonly webhook: string; readonly application: Application | null };

/** The calls of one URL that have failed in a row. */
type Failure = {
  readonly webhook: string;
  readonly reason: string;
  readonly count: number;
  readonly sinceMs: number;
  readonly retryAtMs: number;
  readonly isUnanswered: boolean;
};

/** What this node remembers of its calls of one receiver's URL. */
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

export class Deliveries {
  readonly #ports: Ports;
  readonly #record: Recorder;
  /** These maps have at most one entry for each application, by `cluster/name`, and one for the operators. */
  #receivers: ReadonlyMap<string, WebhookReceiver> = new Map();
  readonly #failures = new Map<string, Failure>();
  readonly #histories = new Map<string, CallHistory>();
  /** The deliveries under way, and whether each began as a retry. */
  readonly #calling = new Map<string, boolean>();
  /** When the next call may be made, by the key of the service's rate limit. */
  readonly #pausedUntilMs = new Map<string, number>();
  /** An error of a delivery, which the next tick throws for the worker to log. */
  #bug: unknown = null;

  constructor(ports: Ports, record: Recorder) {
    this.#ports = ports;
    this.#record = record;
  }

  get failures(): ReadonlyMap<string, Failure> {
    return this.#failures;
  }

  forgetFailures(): void {
    this.#failures.clear();
  }

  lastDropped(key: string): CallHistory['dropped'] {
    return this.#histories.get(key)?.dropped ?? null;
  }

  tick(): void {
    const bug = this.#bug;
    this.#bug = null;
    if (bug !== null) throw bug;
    for (const [paceKey, untilMs] of this.#pausedUntilMs)
      if (untilMs <= this.#nowMs()) this.#pausedUntilMs.delete(paceKey);
  }

  /** Asks the node for the waiting calls, starts their delivery, and returns the node's answer. */
  async serve<Waiting extends Pick<WaitingCalls, 'tierId' | 'calls'>>(
    receivers: ReadonlyMap<string, WebhookReceiver>,
    ask: () => Promise<Waiting | null>,
  ): Promise<Waiting | null> {
    // Note the running deliveries before asking the node. If one ends meanwhile, the answer may still list its calls,
    // which must not be made twice.
    const busy = new Set(this.#calling.keys());
    const waiting = await ask();
    if (waiting === null) return null;
    this.#receivers = receivers;
    for (const [key, { webhook }] of this.#failures)
      if (!waiting.calls.has(key) || webhook !== this.#receivers.get(key)?.webhook)
        this.#failures.delete(key);
    for (const [key, { webhook }] of this.#histories)
      if (webhook !== this.#receivers.get(key)?.webhook) this.#histories.delete(key);
    // Serve first the receiver that has waited longest since its last call, so that the retries of broken webhooks
    // cannot use up a shared rate limit.
    const inTurn = sortedBy([...waiting.calls], ([key]) => this.#histories.get(key)?.lastCallMs ?? -1);
    for (const [key, calls] of inTurn) if (!busy.has(key)) this.#start(key, calls, waiting.tierId);
    return waiting;
  }

  /** Whether the service's rate limit allows a call now. If so, that call is counted. */
  takeTurn({ pace }: WebhookTarget): boolean {
    if ((this.#pausedUntilMs.get(pace.key) ?? 0) > this.#nowMs()) return false;
    this.#pausedUntilMs.set(pace.key, this.#nowMs() + pace.gapMs);
    return true;
  }

  #nowMs(): number {
    return this.#ports.brokers.clock.now().monotonicMs;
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
    await loadHttpClient();
    let [first, ...later] = waiting;
    while (first !== undefined) {
      const receiver = this.#receivers.get(key);
      if (receiver === undefined) return;
      const { webhook, application } = receiver;
      const target = targetOf(key, webhook, brokers.webhooks);
      if (!target.ok) return this.#failed(key, webhook, { reason: target.refusal.message });
      if (this.#mayBeOutdated(key, first)) return this.#awaitWayOut(key, webhook, target.value);
      if (!this.takeTurn(target.value)) return;
      const history = this.#noteCall(key, webhook);
      const { isChat } = target.value.format;
      const isSummary = history.refused.has(callKey(first));
      const together = isSummary ? later.filter((call) => history.refused.has(callKey(call))) : later;
      const calls = [first, ...(isChat ? together : [])] as const;
      const { wallMs } = brokers.clock.now();
      const message = { calls, application, tierId: first.tierId ?? tierId, wallMs, isSummary };
      const answered = await callWebhook(target.value, message, brokers.webhooks);
      const wasNotOpen = answered?.mayMeanUnknown === true && calls.every(({ mayBeUnknown }) => mayBeUnknown);
      const failure = wasNotOpen ? null : answered;
      if (failure !== null && !failure.isOfContent) return this.#failed(key, webhook, failure);
      this.#failures.delete(key);
      if (failure !== null && isChat && !isSummary) {
        history.refused = new Set(calls.map(callKey));
        void node.log('warn', { event: 'webhook.refused', application: key }, failure.reason);
        return;
      }
      if (failure !== null) this.#dropped(key, history, calls, failure);
      [first, ...later] = await this.#record(key, calls);
    }
  }

  /**
   * A node that has reached neither an IDC nor the receiver was probably the one that was cut off. Meanwhile that IDC's
   * node may have been recovered, and may have replaced this tier.
   */
  #mayBeOutdated(key: string, { event, notice }: WebhookCall): boolean {
    return event === 'raised' && isNamed(notice, 'idcLost') && this.#failures.get(key)?.isUnanswered === true;
  }

  /** Tries only to connect. Once that works, the call waits until this node can have met a successor. */
  async #awaitWayOut(key: string, webhook: string, target: WebhookTarget): Promise<void> {
    const failure = await tryConnection(target, this.#ports.brokers.webhooks);
    const before = this.#failures.get(key);
    if (failure !== null) this.#failed(key, webhook, failure);
    else if (before !== undefined)
      this.#failures.set(key, {
        ...before,
        isUnanswered: false,
        retryAtMs: this.#nowMs() + PAGE_TIMES.reconnectedMs,
      });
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

  #dropped(
    key: string,
    history: CallHistory,
    calls: readonly WebhookCall[],
    { reason }: WebhookFailure,
  ): void {
    history.dropped = { reason, atMs: this.#nowMs() };
    const alerts = calls.map(({ event, notice }) => `${notice.alertId} ${event}`).join(', ');
    void this.#ports.node.log('warn', { event: 'webhook.dropped', application: key, alerts }, reason);
  }

  #failed(
    key: string,
    webhook: string,
    { reason, retryAfterMs = 0, isUnanswered = false }: WebhookFailure,
  ): void {
    const { firstRetryMs, longestRetryAfterMs } = WEBHOOK_LIMITS;
    const longestRetryMs =
      key === OPERATORS ? WEBHOOK_LIMITS.operatorsRetryMs : WEBHOOK_LIMITS.longestRetryMs;
    const before = this.#failures.get(key);
    const { count = 0, sinceMs = this.#nowMs() } = before ?? {};
    const backoffMs = pauseMs({ first: firstRetryMs, longest: longestRetryMs }, count + 1);
    const retryAtMs = this.#nowMs() + Math.max(backoffMs, Math.min(retryAfterMs, longestRetryAfterMs));
    this.#failures.set(key, { webhook, reason, count: count + 1, sinceMs, retryAtMs, isUnanswered });
    if (reason !== before?.reason)
      void this.#ports.node.log('warn', { event: 'webhook.failed', application: key }, reason);
  }
}
