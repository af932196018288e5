/** Compares the raised alerts with what the webhooks have been told, and finds each webhook's next call. */
import type { Alert } from '../alerts/board.ts';
import { entryOf, RECHECK_MS } from '../alerts/catalogue.ts';
import type { Instant } from '../primitives/instant.ts';
import type { NoticeChanges } from '../state/applications/notification-commands.ts';
import { NOTIFICATION_LIMITS, type Notice, type NoticedAlert } from '../state/applications/notifications.ts';
import type { MetadataState } from '../state/state.ts';
import { ownerOfAlerts, silenceOfAlerts } from './alert-owners.ts';

type State = Pick<MetadataState, 'applications' | 'silences' | 'notices'>;

export type NotificationViews = {
  /** The secret with which the calls of the webhook of the application `cluster/name` are signed. */
  webhookSecret(query: { readonly application: string }): string;
};

/** A call that a webhook has not accepted yet. */
export type WebhookCall = { readonly event: 'raised' | 'cleared'; readonly notice: Notice };

const keyOf = (application: string, alertId: string): string => `${application} ${alertId}`;

const noticed = (application: string, alert: Alert): NoticedAlert => {
  const { group, topic, consumerGroup } = alert.subject;
  return {
    application,
    alertId: alert.id,
    name: alert.name,
    severity: alert.severity,
    subject: { ...(group && { group }), ...(topic && { topic }), ...(consumerGroup && { consumerGroup }) },
    message: alert.message.slice(0, NOTIFICATION_LIMITS.messageCharacters),
    sinceWallMs: alert.sinceWallMs,
  };
};

/** The notices of applications without a webhook, and the oldest alerts that came and went while a webhook failed. */
function dispensable({ applications, notices }: State): string[] {
  const missed = new Map<string, number>();
  return [...notices.values()]
    .filter((one) => (one.raised && one.cleared) || applications.get(one.application)?.webhook === undefined)
    .sort((one, other) => (other.cleared?.order ?? 0) - (one.cleared?.order ?? 0))
    .flatMap(({ id, application }) => {
      const count = (missed.get(application) ?? 0) + 1;
      missed.set(application, count);
      const hasWebhook = applications.get(application)?.webhook !== undefined;
      return hasWebhook && count <= NOTIFICATION_LIMITS.missedPerApplication ? [] : id;
    });
}

/** The comparison of one leader, for one term. */
export class NoticeWatch {
  readonly #startedMs: number;
  /** The open notices whose alert this leader has seen. */
  #seen = new Set<string>();

  constructor(now: Instant) {
    this.#startedMs = now.monotonicMs;
  }

  /** `crowded` has the applications with alerts for which the state has no room. */
  compare(state: State, alerts: readonly Alert[], now: Instant): NoticeChanges & { crowded: Set<string> } {
    const { notices, noticesPerApplication, noticesPerCommand } = NOTIFICATION_LIMITS;
    const [open, counts] = [new Map<string, Notice>(), new Map<string, number>()];
    for (const notice of state.notices.values()) {
      counts.set(notice.application, (counts.get(notice.application) ?? 0) + 1);
      if (notice.cleared === null) open.set(keyOf(notice.application, notice.alertId), notice);
    }
    const ownerOf = ownerOfAlerts(state, now.wallMs);
    const [seen, crowded] = [new Set<string>(), new Set<string>()];
    const raised: NoticedAlert[] = [];
    // The board lists the newest alert first, and a webhook hears of the oldest first.
    for (const alert of alerts.toReversed()) {
      const owner = alert.name === 'webhookFails' ? null : ownerOf(alert);
      if (owner?.application.webhook === undefined) continue;
      const key = keyOf(owner.key, alert.id);
      seen.add(key);
      if (open.has(key) || owner.silence !== null || raised.length === noticesPerCommand) continue;
      const count = counts.get(owner.key) ?? 0;
      counts.set(owner.key, count + 1);
      if (count >= noticesPerApplication || state.notices.size >= notices) crowded.add(owner.key);
      else raised.push(noticed(owner.key, alert));
    }
    // An alert that this leader has never seen may have been lost with the last leader, or in a restart of all nodes.
    // Its rule gets the time to raise it again, so that the webhook hears of no false clearing.
    const isOver = (key: string, { name }: Notice): boolean =>
      this.#seen.has(key) || now.monotonicMs - this.#startedMs >= (entryOf(name)?.recheckMs ?? RECHECK_MS);
    const cleared = [...open].filter(([key, notice]) => !seen.has(key) && isOver(key, notice));
    this.#seen = new Set([...seen, ...cleared.map(([key]) => key)]);
    return {
      raised,
      cleared: cleared.slice(0, noticesPerCommand).map(([, { id }]) => id),
      dropped: dispensable(state).slice(0, noticesPerCommand),
      crowded,
    };
  }
}

/** The oldest waiting call of each application. An alert that was silenced before its first delivery keeps waiting. */
export function nextCalls({ notices, silences }: State, wallMs: number): Map<string, WebhookCall> {
  const silenceOf = silenceOfAlerts(silences.values(), wallMs);
  const orderOf = ({ raised, cleared }: Notice): number => raised?.order ?? cleared?.order ?? 0;
  const calls = new Map<string, WebhookCall>();
  for (const notice of notices.values()) {
    const { application, raised, cleared } = notice;
    if (raised === null ? cleared === null : silenceOf(application, notice) !== null) continue;
    const first = calls.get(application);
    if (first === undefined || orderOf(notice) < orderOf(first.notice))
      calls.set(application, { event: raised === null ? 'cleared' : 'raised', notice });
  }
  return calls;
}
