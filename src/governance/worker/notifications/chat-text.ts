/** What a chat message says: a title, and for each alert one line with a link to its page in the console. */
import { entryOf } from '../../../core/alerts/catalogue.ts';
import { abridged } from '../../../core/primitives/bounded-text.ts';
import { counted } from '../../../core/primitives/figure-text.ts';
import { sortedBy } from '../../../core/primitives/lists.ts';
import type { Notice } from '../../../core/state/applications/notifications.ts';
import { flowLink, linkTo } from '../../../reports/places.ts';
import { OPERATORS, type WebhookCall } from '../../paging/notices.ts';
import { WEBHOOK_LIMITS } from './limits.ts';

export type Line = { readonly text: string; readonly link: string };
export type ChatText = { readonly title: string; readonly lines: readonly Line[] };

function pageOf({ application, name, subject: { group, topic, consumerGroup } }: Notice): string {
  if (name === 'grantRequested' || name === 'approvalRequested') return linkTo(['requests']);
  if (application === OPERATORS)
    return linkTo(group === undefined ? ['alerts'] : ['groups', ...group.split('/')]);
  const [cluster = '', own = ''] = application.split('/');
  return topic === undefined || consumerGroup === undefined
    ? linkTo(['applications', cluster, own])
    : flowLink({ cluster, topic, consumerGroup });
}

const shortened = (text: string, length: number = WEBHOOK_LIMITS.lineCharacters): string =>
  abridged(text.replace(/[\s\p{C}]+/gu, ' '), length);

export function lineOf({ event, notice }: WebhookCall, consoleUrl: string): Line {
  const about = notice.alertId.split('/').slice(2).join('/');
  const whole =
    event === 'raised'
      ? `${notice.severity.toUpperCase()}: ${notice.message}`
      : `RESOLVED: ${entryOf(notice.name)?.meaning ?? notice.name} (${about})`;
  const { criticalCharacters, lineCharacters } = WEBHOOK_LIMITS;
  const length = notice.severity === 'critical' ? criticalCharacters : lineCharacters;
  return { text: shortened(whole, length), link: `${consoleUrl}/${pageOf(notice)}` };
}

/**
 * Returns the line for one alert. Beneath it are at most `most` further lines, one for each kind of alert that follows
 * from this one.
 */
function withConsequences(call: WebhookCall, consoleUrl: string, most: number): Line {
  const { text, link } = lineOf(call, consoleUrl);
  const { consequences = [] } = call;
  const beneath = consequences.slice(0, most).map((line) => shortened(line));
  if (consequences.length > most) beneath.push('And further alerts.');
  return { text: [text, ...beneath].join('\n↳ '), link };
}

/**
 * Chooses the `count` notifications that get a line in the message. Open alerts go before resolved ones, and critical
 * alerts before the others. The notifications about one alert keep their order, so that its last line shows its current
 * state.
 */
function chosenCalls(calls: readonly WebhookCall[], count: number): WebhookCall[] {
  const rankOf = ({ notice }: WebhookCall): number =>
    (notice.cleared === null ? 0 : 2) + Number(notice.severity !== 'critical');
  const chosen = sortedBy(calls, rankOf).slice(0, count);
  return sortedBy(
    calls.filter((call) => chosen.includes(call)),
    ({ notice }) => chosen.findIndex((call) => call.notice.alertId === notice.alertId),
  );
}

function titleOf(calls: readonly WebhookCall[]): string {
  const raised = calls.filter(({ event }) => event === 'raised').length;
  const counts = [
    ...(raised > 0 ? [counted(raised, 'new alert')] : []),
    ...(raised < calls.length ? [`${calls.length - raised} resolved`] : []),
  ];
  return `pollux, for ${calls[0]?.notice.application}: ${counts.join(', ')}`;
}

/** Builds a chat message with lines for `shown` notifications, and a last line that counts the rest. */
export function chatTextOf(calls: readonly WebhookCall[], consoleUrl: string, shown: number): ChatText {
  const kinds = Math.min(shown, WEBHOOK_LIMITS.consequenceLines);
  const lines = chosenCalls(calls, shown).map((call) => withConsequences(call, consoleUrl, kinds));
  if (calls.length > shown)
    lines.push({ text: `And ${calls.length - shown} more.`, link: `${consoleUrl}/${linkTo(['alerts'])}` });
  return { title: titleOf(calls), lines };
}

/** Stands in for a message that a chat has refused for its content. It has no link, and none of the alerts' own text. */
export function summaryOf(calls: readonly WebhookCall[]): ChatText {
  const names = chosenCalls(calls, WEBHOOK_LIMITS.linesPerMessage).map(({ event, notice }) =>
    event === 'raised' ? notice.name : `${notice.name} resolved`,
  );
  const advice = 'This chat refused the full message. `pollux alerts` shows the open alerts.';
  return { title: `${titleOf(calls)} (${[...new Set(names)].join(', ')}). ${advice}`, lines: [] };
}

/**
 * Rewrites a text so that a chat finds no links or mentions in it. Some services have no escaping: they turn anything
 * that looks like a domain into a link, and a tag or an `@` into a mention.
 */
const defanged = (text: string): string =>
  text
    .replaceAll('<', '‹')
    .replaceAll('>', '›')
    .replaceAll('@', '[at]')
    .replaceAll('](', '] (')
    .replaceAll('://', '[:]//')
    .replace(/(?<=\S)\.(?=\p{L}{2}|\d+\.\d+\.\d)/gu, '[.]');

export const plainText = ({ title, lines }: ChatText): string =>
  [defanged(title), ...lines.map(({ text, link }) => `${defanged(text)}\n${link}`)].join('\n\n');
