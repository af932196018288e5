/** Compares the raised alerts with what the webhooks have been told, and finds each webhook's next call. */

import { type Alert, isCritical } from '../../core/alerts/board.ts';
import { entryOf, RECHECK_MS } from '../../core/alerts/catalogue.ts';
import { hasConsequences } from '../../core/alerts/consequences.ts';
import { pageText } from '../../core/alerts/page-text.ts';
import { abridged } from '../../core/primitives/bounded-text.ts';
import type { Instant } from '../../core/primitives/instant.ts';
import { groupBy, sortedBy } from '../../core/primitives/lists.ts';
import { PAGE_TIMES } from '../../core/primitives/paging-times.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import type { Application } from '../../core/state/applications/application.ts';
import type { NoticeChanges } from '../../core/state/applications/notification-commands.ts';
import {
  NOTIFICATION_LIMITS,
  type Notice,
  type NoticedAlert,
} from '../../core/state/applications/notifications.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { ownerOfAlerts, silenceOfAlerts } from './alert-owners.ts';
import { consequenceLines, OperatorPages } from './operator-pages.ts';

type State = Pick<MetadataState, 'applications' | 'silences' | 'notices'>;

/** The key of the operators' webhook. The key of every other webhook is its application's `cluster/name`. */
export const OPERATORS = 'operators';

/** The result of sending a test message to a webhook. `failure` is null if the receiver has accepted the message. */
export type WebhookTest = { readonly host: string; readonly format: string; readonly failure: string | null };

export type NotificationViews = {
  /** Returns the secret that signs the calls to an application's webhook. `application` is its `cluster/name`. */
  webhookSecret(query: { readonly application: string }): string;
  /** Returns the reason why this node would refuse to call the webhook's URL, or null if it would call it. */
  webhookObjection(query: { readonly application: string; readonly webhook: string }): string | null;
  /** Sends a test message to the application's webhook, or to the operators' webhook if `application` is null. */
  webhookTest(query: {
    readonly application: Application | null;
    readonly by: string;
  }): Promise<Result<WebhookTest>>;
};

/** A call that a webhook has not accepted yet. */
export type WebhookCall = {
  readonly event: 'raised' | 'cleared';
  readonly notice: Notice;
  /** The tier that has opened the page, if the call is not from the replicated queue. It may be a replaced one. */
  readonly tierId?: string;
  /** The call resolves a page that the receiver may not know. It is not repeated if the receiver rejects it. */
  readonly mayBeUnknown?: boolean;
  /**
   * Lines for a chat message that list the alerts which this alert has caused, as of the time of the call. Those alerts
   * get no webhook calls of their own.
   */
  readonly consequences?: readonly string[];
};

const keyOf = (application: string, alertId: string): string => `${application} ${alertId}`;

export const callKey = ({ event, notice }: WebhookCall): string => `${notice.id} ${event}`;

/** A page is the notice of a critical alert for the operators. */
export const isPage = ({ application, severity }: Pick<Notice, 'application' | 'severity'>): boolean =>
  application === OPERATORS && severity === 'critical';

export const noticed = (application: string, alert: Alert): NoticedAlert => {
  const { group, topic, consumerGroup } = alert.subject;
  return {
    application,
    alertId: alert.id,
    name: alert.name,
    severity: alert.severity,
    subject: { ...(group && { group }), ...(topic && { topic }), ...(consumerGroup && { consumerGroup }) },
    message: abridged(pageText(alert, group), NOTIFICATION_LIMITS.messageCharacters),
    sinceWallMs: alert.sinceWallMs,
  };
};

/**
 * Returns the ids of the notices that can be dropped. These are all notices whose receiver has no webhook. Of the
 * alerts that were raised and cleared again while a webhook was failing, each receiver keeps only the newest
 * `missedPerApplication`.
 */
function dispensable({ notices }: State, hasWebhook: (receiver: string) => boolean): string[] {
  const missed = new Map<string, number>();
  return [...notices.values()]
    .filter((one) => (one.raised && one.cleared) || !hasWebhook(one.application))
    .sort((one, other) => (other.cleared?.order ?? 0) - (one.cleared?.order ?? 0))
    .flatMap(({ id, application }) => {
      const count = (missed.get(application) ?? 0) + 1;
      missed.set(application, count);
      return hasWebhook(application) && count <= NOTIFICATION_LIMITS.missedPerApplication ? [] : id;
    });
}

/**
 * Compares the raised alerts with the notices that are stored for the webhooks. A leader uses one instance for one
 * term.
 */
export class NoticeWatch {
  readonly #startedMs: number;
  /** When this leader last saw the alert of each open notice. */
  #seenMs = new Map<string, number>();
  readonly #pages = new OperatorPages();
  readonly #tellsOperators: boolean;

  constructor(now: Instant, tellsOperators: boolean) {
    this.#tellsOperators = tellsOperators;
    this.#startedMs = now.monotonicMs;
  }

  /**
   * Finds the notices to add, to clear and to drop. `crowded` lists the receivers that have an alert whose notice
   * cannot be stored, because a limit on the number of notices is reached.
   */
  compare(state: State, alerts: readonly Alert[], now: Instant): NoticeChanges & { crowded: Set<string> } {
    const { notices, noticesPerApplication, noticesPerCommand } = NOTIFICATION_LIMITS;
    const open = new Map<string, Notice>();
    const counts = new Map<string, number>();
    for (const notice of state.notices.values()) {
      counts.set(notice.application, (counts.get(notice.application) ?? 0) + 1);
      if (notice.cleared === null) open.set(keyOf(notice.application, notice.alertId), notice);
    }
    const ownerOf = ownerOfAlerts(state, now.wallMs);
    const seenMs = new Map<string, number>();
    const crowded = new Set<string>();
    const raised: NoticedAlert[] = [];
    const hasWebhook = (receiver: string): boolean =>
      receiver === OPERATORS ? this.#tellsOperators : state.applications.get(receiver)?.webhook !== undefined;
    const tell = (receiver: string, alert: Alert, isDue: boolean): void => {
      if (!hasWebhook(receiver)) return;
      const key = keyOf(receiver, alert.id);
      seenMs.set(key, now.monotonicMs);
      if (open.has(key) || !isDue || raised.length === noticesPerCommand) return;
      const count = counts.get(receiver) ?? 0;
      counts.set(receiver, count + 1);
      // Open warnings must leave room for a page.
      const isFull =
        count >= noticesPerApplication && !isPage({ application: receiver, severity: alert.severity });
      if (isFull || state.notices.size >= notices) crowded.add(receiver);
      else raised.push(noticed(receiver, alert));
    };
    const dueForOperators = this.#pages.due(alerts, now.wallMs);
    // The board lists the newest alert first, and a webhook hears of the oldest first. Critical alerts go before
    // the others, because one command holds only a few notices.
    for (const alert of sortedBy(alerts.toReversed(), (one) => Number(!isCritical(one)))) {
      const owner = alert.name === 'webhookFails' ? null : ownerOf(alert);
      if (owner !== null) tell(owner.key, alert, owner.silence === null);
      tell(OPERATORS, alert, dueForOperators.has(alert));
    }
    const absent = [...open].filter(([key]) => !seenMs.has(key));
    for (const [key, atMs] of this.#seenMs) if (open.has(key) && !seenMs.has(key)) seenMs.set(key, atMs);
    this.#seenMs = seenMs;
    const cleared = absent.filter(([key, notice]) => this.#isOver(notice, seenMs.get(key), now));
    return {
      raised,
      cleared: cleared.slice(0, noticesPerCommand).map(([, { id }]) => id),
      dropped: dispensable(state, hasWebhook).slice(0, noticesPerCommand),
      crowded,
    };
  }

  /** Whether the webhook may be told that an alert has cleared, which this leader last saw at `seenMs`. */
  #isOver(notice: Notice, seenMs: number | undefined, { monotonicMs }: Instant): boolean {
    const entry = entryOf(notice.name);
    // An alert that this leader has never seen may have been lost with the previous leader, or in a restart of all
    // nodes. So its notice stays open for the alert's recheck time, in which the alert can be raised again.
    if (seenMs === undefined) return monotonicMs - this.#startedMs >= (entry?.recheckMs ?? RECHECK_MS);
    if (!isPage(notice)) return true;
    if (this.#pages.standsForOutage(notice.alertId)) return false;
    return entry?.mayFlap !== true || monotonicMs - seenMs >= PAGE_TIMES.flappingMs;
  }
}

function withConsequences(call: WebhookCall, alerts: () => readonly Alert[]): WebhookCall {
  if (call.event !== 'raised' || !hasConsequences(call.notice)) return call;
  return { ...call, consequences: consequenceLines(call.notice.alertId, alerts()) };
}

/**
 * Returns the oldest undelivered calls of each receiver, in order. If an alert was silenced before its first delivery,
 * its calls are held back while the silence lasts. Pages go first, so that they do not wait behind hundreds of warnings
 * at a service with a rate limit.
 */
export function nextCalls(
  { notices, silences }: State,
  wallMs: number,
  alerts: () => readonly Alert[],
): Map<string, WebhookCall[]> {
  const silenceOf = silenceOfAlerts(silences.values(), wallMs);
  const orderOf = ({ event, notice }: WebhookCall): number => notice[event]?.order ?? 0;
  const calls = [...notices.values()]
    .filter((notice) => notice.raised === null || silenceOf(notice.application, notice) === null)
    .flatMap((notice) =>
      (['raised', 'cleared'] as const).flatMap((event) => (notice[event] === null ? [] : { event, notice })),
    )
    .map((call) => withConsequences(call, alerts))
    .sort(
      (one, other) =>
        Number(isPage(other.notice)) - Number(isPage(one.notice)) || orderOf(one) - orderOf(other),
    );
  const byReceiver = [...groupBy(calls, ({ notice }) => notice.application)];
  return new Map(
    byReceiver.map(([receiver, all]) => [receiver, all.slice(0, NOTIFICATION_LIMITS.callsPerMessage)]),
  );
}
