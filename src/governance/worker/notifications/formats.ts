/** The formats of webhooks. Bodies, signatures, sizes and rates follow each service's documentation. */
import { createHash, createHmac } from 'node:crypto';
import type { Application } from '../../../core/state/applications/application.ts';
import type { WebhookCall } from '../../paging/notices.ts';
import { type ChatText, chatTextOf, lineOf, plainText, summaryOf } from './chat-text.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import {
  dingtalkRefusal,
  feishuRefusal,
  pagerdutyRefusal,
  type RefusalReader,
  slackRefusal,
  standardRefusal,
  teamsRefusal,
  wecomRefusal,
} from './service-refusals.ts';

export const SECRET_PREFIX = 'whsec_';

export type WebhookMessage = {
  readonly calls: readonly [WebhookCall, ...WebhookCall[]];
  /** The application whose webhook is called, or null for the operators' webhook. */
  readonly application: Application | null;
  readonly tierId: string | null;
  readonly consoleUrl: string;
  readonly secret: string | null;
  readonly wallMs: number;
  /** True if the chat has refused the full text, so that this message gives only the names of the alerts. */
  readonly isSummary?: boolean;
};

type Request = {
  readonly body: string;
  readonly headers?: Record<string, string>;
  readonly query?: Record<string, string>;
};

export type WebhookPace = {
  /** The key by which the service limits its rate. Webhooks with the same key share one rate limit. */
  readonly key: string;
  /** The least time between two calls. */
  readonly gapMs: number;
};

export type Format = {
  /** Matches the host and path of the service's URLs. */
  readonly address: RegExp | null;
  /** True for a chat, which gets all pending alerts in one message. Other services get one request for each alert. */
  readonly isChat: boolean;
  paceOf(url: URL, secret: string | null): WebhookPace;
  request(message: WebhookMessage): Request;
  readonly refusalIn: RefusalReader;
};

const digestOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

/** Gives each URL its own rate limit. The URL's fragment is left out of the key, because the service never sees it. */
const paceByUrl = (url: URL, gapMs: number): WebhookPace => ({
  key: url.origin + url.pathname + url.search,
  gapMs,
});

const withinBytes =
  (bytes: number) =>
  (body: object): boolean =>
    Buffer.byteLength(JSON.stringify(body)) <= bytes;

/** Builds the request's body with as many alert lines as the service's size limit allows. */
function fitted<Body extends object>(
  { calls, consoleUrl, isSummary }: WebhookMessage,
  fits: (body: Body) => boolean,
  bodyOf: (text: ChatText) => Body,
): Request {
  if (isSummary) return { body: JSON.stringify(bodyOf(summaryOf(calls))) };
  for (let shown: number = WEBHOOK_LIMITS.linesPerMessage; ; shown -= 1) {
    const body = bodyOf(chatTextOf(calls, consoleUrl, shown));
    if (shown === 0 || fits(body)) return { body: JSON.stringify(body) };
  }
}

/** Signs as the Standard Webhooks specification (1.0.0) describes. */
export function signedHeaders(
  { id, body, secret }: Readonly<Record<'id' | 'body' | 'secret', string>>,
  wallMs: number,
): Record<string, string> {
  const timestamp = String(Math.floor(wallMs / 1_000));
  const key = Buffer.from(secret.slice(SECRET_PREFIX.length), 'base64');
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` };
}

/** Receivers depend on these fields, which `docs/guides/owner-alerts.md` describes. */
function alertData({ calls: [{ notice }], application: of }: WebhookMessage): object {
  const { alertId: id, name, severity, subject, message, sinceWallMs } = notice;
  const owned = of && {
    cluster: of.cluster,
    application: of.name,
    owner: of.owner,
    contact: of.contact,
    businessLine: of.businessLine,
    class: of.class,
  };
  return { id, name, severity, ...owned, ...subject, message, sinceWallMs };
}

const standard: Format = {
  address: null,
  isChat: false,
  paceOf: (url) => paceByUrl(url, 0),
  request(message) {
    const [{ event, notice }] = message.calls;
    const atMs = event === 'cleared' && notice.cleared !== null ? notice.cleared.wallMs : notice.sinceWallMs;
    const body = JSON.stringify({
      type: `alert.${event}`,
      timestamp: new Date(atMs).toISOString(),
      data: alertData(message),
    });
    // The id depends only on the replicated state, so a receiver can recognise a call that a new leader repeats.
    const id = `msg_${digestOf(`${message.tierId} ${notice.id} ${event}`)}`;
    return { body, headers: signedHeaders({ id, body, secret: message.secret ?? '' }, message.wallMs) };
  },
  refusalIn: standardRefusal,
};

type SlackBody = { readonly text: string; readonly blocks: readonly object[] };

/** Slack shows the blocks. Mattermost and Rocket.Chat show only `text`, so `text` contains the whole message too. */
function slackBody(chatText: ChatText): SlackBody {
  // Slack finds neither mentions nor links in `plain_text`.
  const section = (text: string) => ({ type: 'section', text: { type: 'plain_text', text, emoji: false } });
  const linked = chatText.lines.flatMap(({ text, link }) => [
    section(text),
    { type: 'context', elements: [{ type: 'mrkdwn', text: `<${link}|Open in pollux>` }] },
  ]);
  return { text: plainText(chatText), blocks: [section(chatText.title), ...linked] };
}

/**
 * By default Rocket.Chat takes 10 calls a minute. It is recognised by its webhook paths, which end with an id and a
 * token, while Mattermost's end with an id alone.
 */
const ROCKET_CHAT = { path: /\/hooks\/[^/]+\/[^/]+$/, gapMs: 6_500, characters: 5_000 } as const;

const fitsSlack = ({ text, blocks }: SlackBody): boolean =>
  text.length <= ROCKET_CHAT.characters && withinBytes(12_000)(blocks);

const slack: Format = {
  address: /^hooks\.slack(-gov)?\.com\/services\//,
  isChat: true,
  paceOf: (url) => paceByUrl(url, ROCKET_CHAT.path.test(url.pathname) ? ROCKET_CHAT.gapMs : 1_000),
  request: (message) => fitted(message, fitsSlack, slackBody),
  refusalIn: slackRefusal,
};

/** DingTalk and WeCom take 20 messages a minute, and DingTalk blocks a robot that sends more for ten minutes. */
const robot = { isChat: true, paceOf: (url: URL) => paceByUrl(url, 3_200) };
const robotBody = (text: ChatText) => ({ msgtype: 'text', text: { content: plainText(text) } });

const dingtalk: Format = {
  ...robot,
  address: /^oapi\.dingtalk\.(com|io)\/robot\//,
  request(message) {
    const { secret, wallMs } = message;
    const timestamp = String(Math.floor(wallMs));
    const query =
      secret === null
        ? {}
        : {
            timestamp,
            sign: createHmac('sha256', secret).update(`${timestamp}\n${secret}`).digest('base64'),
          };
    return { ...fitted(message, withinBytes(20_000), robotBody), query };
  },
  refusalIn: dingtalkRefusal,
};

const wecom: Format = {
  ...robot,
  address: /^qyapi\.weixin\.qq\.com\/cgi-bin\/webhook\//,
  request: (message) => fitted(message, withinBytes(2_048), robotBody),
  refusalIn: wecomRefusal,
};

const feishu: Format = {
  address: /^open\.(feishu\.cn|larksuite\.com)\/open-apis\/bot\//,
  isChat: true,
  paceOf: (url) => paceByUrl(url, 1_000),
  request(message) {
    const timestamp = String(Math.floor(message.wallMs / 1_000));
    // Unlike DingTalk, Feishu uses the timestamp and the secret as the HMAC key, and signs an empty message.
    const signed = message.secret !== null && {
      timestamp,
      sign: createHmac('sha256', `${timestamp}\n${message.secret}`).digest('base64'),
    };
    return fitted(message, withinBytes(20_000), (text) => ({
      ...signed,
      msg_type: 'text',
      content: { text: plainText(text) },
    }));
  },
  refusalIn: feishuRefusal,
};

const teams: Format = {
  address: /^[^/]+\.api\.powerplatform\.com\//,
  isChat: true,
  // The workflows of one account may post 25 times in 300 s together. A URL does not name the account, so calls are
  // limited by host, which names the environment that holds the account's workflows.
  paceOf: ({ host }) => ({ key: host, gapMs: 12_500 }),
  request: (message) =>
    fitted(message, withinBytes(14_000), ({ title, lines }) => {
      // A `TextBlock` would read its text as Markdown, and a `TextRun` does not.
      const block = (...runs: object[]) => ({
        type: 'RichTextBlock',
        inlines: runs.map((run) => ({ type: 'TextRun', ...run })),
      });
      const linked = lines.map(({ text, link: url }) =>
        block(
          { text: `${text} ` },
          { text: 'Open in pollux', selectAction: { type: 'Action.OpenUrl', url } },
        ),
      );
      const content = {
        type: 'AdaptiveCard',
        version: '1.2',
        body: [block({ text: title, weight: 'Bolder' }), ...linked],
      };
      return {
        type: 'message',
        attachments: [{ contentType: 'application/vnd.microsoft.card.adaptive', contentUrl: null, content }],
      };
    }),
  refusalIn: teamsRefusal,
};

/** PagerDuty gets one event for each alert, because each incident is resolved by its own `dedup_key`. */
const pagerduty: Format = {
  address: /^events(\.eu)?\.pagerduty\.com\/v2\/enqueue/,
  isChat: false,
  paceOf: ({ host }, integrationKey) => ({ key: `${host} ${integrationKey}`, gapMs: 600 }),
  request(message) {
    const [call] = message.calls;
    const { alertId, application, severity, name } = call.notice;
    const event = {
      routing_key: message.secret,
      dedup_key: digestOf(`${message.tierId} ${application} ${alertId}`),
    };
    if (call.event === 'cleared') return { body: JSON.stringify({ ...event, event_action: 'resolve' }) };
    const { text: summary, link: href } = lineOf(call, message.consoleUrl);
    const payload = {
      summary,
      source: 'pollux',
      severity: severity === 'notice' ? 'info' : severity,
      group: application,
      class: name,
      custom_details: alertData(message),
    };
    return {
      body: JSON.stringify({
        ...event,
        event_action: 'trigger',
        payload,
        links: [{ href, text: 'Open in pollux' }],
      }),
    };
  },
  refusalIn: pagerdutyRefusal,
};

export const FORMATS = { standard, slack, dingtalk, wecom, feishu, teams, pagerduty } as const;
