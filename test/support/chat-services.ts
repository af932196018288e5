/**
 * Mocks of the chat services on loopback, written from the services' documentation or source. Each mock checks a call's
 * body, size, signature and rate, and refuses a bad call with that service's own error. No real service was called to
 * write them.
 */
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { z } from 'zod';

/**
 * The webhook's secret. It contains `+` and `/`, the characters of base64 that the encoding of a query string would
 * change.
 */
export const CHAT_SECRET = 'SECa+b/c0123456789abcdef01234567';

type Call = {
  readonly json: unknown;
  readonly bytes: number;
  readonly query: URLSearchParams;
  readonly nowMs: number;
};
type Answer = readonly [status: number, body: string | object];
type Service = {
  /** The message format, if this service accepts the format of another service, as Mattermost accepts Slack's. */
  readonly format?: string;
  readonly path?: string;
  readonly rate: readonly [calls: number, withinMs: number];
  readonly accepts: Answer;
  readonly tooFast: Answer;
  readonly revoked: Answer;
  check(call: Call): Answer | null;
};

const hmac = (key: string, signed: string): string =>
  createHmac('sha256', key).update(signed).digest('base64');
const errcode = (code: number, errmsg: string): Answer => [200, { errcode: code, errmsg }];
const HOUR_MS = 3_600_000;

const robotText = z.object({ msgtype: z.literal('text'), text: z.object({ content: z.string().min(1) }) });
const slackText = z.object({ type: z.enum(['plain_text', 'mrkdwn']), text: z.string().min(1).max(3_000) });
const slackBlock = z.union([
  z.object({ type: z.literal('section'), text: slackText }),
  z.object({ type: z.literal('context'), elements: z.array(slackText).max(10) }),
]);
const slackBody = z.object({ text: z.string(), blocks: z.array(slackBlock).max(50) });
const feishuBody = z.object({
  msg_type: z.literal('text'),
  content: z.object({ text: z.string() }),
  timestamp: z.string().optional(),
  sign: z.string().optional(),
});
const card = z.object({
  type: z.literal('AdaptiveCard'),
  version: z.string(),
  body: z.array(z.object({ type: z.string() })),
});
const teamsBody = z.object({
  type: z.literal('message'),
  attachments: z
    .array(z.object({ contentType: z.literal('application/vnd.microsoft.card.adaptive'), content: card }))
    .min(1),
});
const event = z.object({ routing_key: z.literal(CHAT_SECRET), dedup_key: z.string().max(255) });
const payload = z.object({
  summary: z.string().max(1_024),
  source: z.string(),
  severity: z.enum(['critical', 'error', 'warning', 'info']),
});
const pagerdutyBody = z.union([
  event.extend({ event_action: z.literal('resolve') }),
  event.extend({ event_action: z.literal('trigger'), payload }),
]);
const invalidEvent = (error: string): Answer => [
  400,
  { status: 'invalid event', message: 'Event object is invalid', errors: [error] },
];

/** Mattermost and Rocket.Chat read only the `text` of a Slack message, and ignore its `blocks`. */
const textBody = z.object({ text: z.string().min(1) });
/** Mattermost refuses a webhook call with this same answer, whatever the cause. */
const MATTERMOST_REFUSAL: Answer = [
  400,
  {
    id: 'web.incoming_webhook.general.app_error',
    message: 'Failed to handle the payload of media type application/json for incoming webhook credential.',
    status_code: 400,
  },
];

export const CHAT_SERVICES = {
  slack: {
    rate: [1, 1_000],
    accepts: [200, 'ok'],
    tooFast: [429, 'rate_limited'],
    revoked: [404, 'no_service'],
    check: ({ json }) => (slackBody.safeParse(json).success ? null : [400, 'invalid_blocks']),
  },
  mattermost: {
    format: 'slack',
    path: '/hooks/credential',
    rate: [10, 1_000],
    accepts: [200, 'ok'],
    tooFast: [429, 'limit exceeded'],
    revoked: MATTERMOST_REFUSAL,
    check: ({ json }) => (textBody.safeParse(json).success ? null : MATTERMOST_REFUSAL),
  },
  rocketchat: {
    format: 'slack',
    path: '/hooks/id/credential',
    rate: [10, 60_000],
    accepts: [200, { success: true }],
    tooFast: [429, { success: false, error: 'error-too-many-requests' }],
    revoked: [404, { success: false, error: 'Invalid integration id or token provided.' }],
    check: ({ json }) =>
      textBody.parse(json).text.length > 5_000
        ? [400, { success: false, error: 'error-message-size-exceeded' }]
        : null,
  },
  dingtalk: {
    rate: [20, 60_000],
    accepts: errcode(0, 'ok'),
    tooFast: errcode(410100, 'send too fast'),
    revoked: errcode(300005, 'token is not exist'),
    check({ json, bytes, query, nowMs }) {
      const timestamp = Number(query.get('timestamp'));
      if (
        Math.abs(timestamp - nowMs) > HOUR_MS ||
        query.get('sign') !== hmac(CHAT_SECRET, `${timestamp}\n${CHAT_SECRET}`)
      )
        return errcode(310000, 'sign not match');
      if (bytes > 20_000) return errcode(460101, 'message too long');
      return robotText.safeParse(json).success ? null : errcode(400105, 'unsupported message type');
    },
  },
  wecom: {
    rate: [20, 60_000],
    accepts: errcode(0, 'ok'),
    tooFast: errcode(45009, 'api freq out of limit'),
    revoked: errcode(93000, 'invalid webhook url'),
    check({ json }) {
      const content = robotText.safeParse(json).data?.text.content;
      if (content === undefined) return errcode(40008, 'invalid message type');
      return Buffer.byteLength(content) > 2_048 ? errcode(40058, 'text.content exceed max length') : null;
    },
  },
  feishu: {
    rate: [100, 60_000],
    accepts: [200, { code: 0, msg: 'success' }],
    tooFast: [200, { code: 11232, msg: 'frequency limited' }],
    revoked: [200, { code: 19001, msg: 'incoming webhook access token invalid' }],
    check({ json, bytes, nowMs }) {
      const { data } = feishuBody.safeParse(json);
      if (data === undefined || bytes > 20_480) return [200, { code: 9499, msg: 'Bad Request' }];
      const isSigned =
        data.sign === hmac(`${data.timestamp}\n${CHAT_SECRET}`, '') &&
        Math.abs(Number(data.timestamp) * 1_000 - nowMs) <= HOUR_MS;
      return isSigned ? null : [200, { code: 19021, msg: 'sign match fail' }];
    },
  },
  teams: {
    rate: [25, 300_000],
    accepts: [202, ''],
    tooFast: [429, ''],
    revoked: [400, { error: { code: 'WorkflowTriggerIsNotEnabled' } }],
    check: ({ json, bytes }) =>
      teamsBody.safeParse(json).success && bytes <= 28_000
        ? null
        : [400, { error: { code: 'TriggerInputSchemaMismatch' } }],
  },
  pagerduty: {
    rate: [120, 60_000],
    accepts: [202, { status: 'success' }],
    tooFast: [429, ''],
    revoked: [400, 'Invalid routing key'],
    check: ({ json }) =>
      pagerdutyBody.safeParse(json).success ? null : invalidEvent('a field is missing or invalid'),
  },
} as const satisfies Record<string, Service>;
export type ChatName = keyof typeof CHAT_SERVICES;

type ContentFilter = { readonly pattern: RegExp; readonly answer: Answer };

/**
 * Starts the mock of one chat service. Its list `taken` holds each accepted message, without the fields that the
 * service ignores.
 */
export async function startChat(name: ChatName, now: () => number = Date.now) {
  const service: Service = CHAT_SERVICES[name];
  const chat = {
    taken: [] as string[],
    refusals: [] as Answer[],
    isRevoked: false,
    filter: null as ContentFilter | null,
  };
  const times: number[] = [];
  const server = createServer(async (request, response) => {
    const body = await text(request);
    const nowMs = now();
    const query = new URL(request.url ?? '', 'http://chat.test').searchParams;
    const [calls, withinMs] = service.rate;
    const isTooFast = times.filter((atMs) => nowMs - atMs < withinMs).length >= calls;
    times.push(nowMs);
    const checked = isTooFast
      ? service.tooFast
      : service.check({ json: JSON.parse(body), bytes: Buffer.byteLength(body), query, nowMs });
    const filtered = chat.filter?.pattern.test(body) ? chat.filter.answer : null;
    const refusal =
      chat.isRevoked || query.get('key') !== 'credential' ? service.revoked : (checked ?? filtered);
    if (refusal === null)
      chat.taken.push(service.format === 'slack' ? JSON.stringify(textBody.parse(JSON.parse(body))) : body);
    else chat.refusals.push(refusal);
    const [status, answer] = refusal ?? service.accepts;
    response.writeHead(status).end(typeof answer === 'string' ? answer : JSON.stringify(answer));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { path = '/send', format = name } = service;
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}?key=credential#format=${format}&secret=${CHAT_SECRET}`;
  return Object.assign(chat, { url, close: (): void => void server.close().closeAllConnections() });
}
