/**
 * Reads the format and the secret from a webhook's URL, and calls the webhook. No error message here names more of a
 * URL than its host, because the rest may be a credential.
 */
import { createHmac } from 'node:crypto';
import { unescape as percentDecoded } from 'node:querystring';
import { durationText } from '../../../core/primitives/figure-text.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import { connectOnly, type PostAnswer, post } from '../../../net/outbound/post.ts';
import { ProxyError } from '../../../net/outbound/proxy-environment.ts';
import { portOf } from '../../../net/outbound/url-parts.ts';
import { OPERATORS } from '../../paging/notices.ts';
import { FORMATS, type Format, SECRET_PREFIX, type WebhookMessage, type WebhookPace } from './formats.ts';
import { WEBHOOK_LIMITS } from './limits.ts';
import type { WebhookSettings } from './settings.ts';

const HOST_FORM = /^(\*\.)?([a-z0-9._-]+|\[[0-9a-f:.]+\])(?::(\d{1,5}))?$/i;

/** The signing secret of the application `cluster/name`. */
export const secretOf = ({ rootKey }: WebhookSettings, application: string): string =>
  SECRET_PREFIX + createHmac('sha256', rootKey).update(application).digest('base64');

/** Returns the test of a URL against one entry of `allowedHosts`, or null if the entry is malformed. */
export function parseAllowedHost(text: string): ((url: URL) => boolean) | null {
  const [, wildcard, host, port] = HOST_FORM.exec(text) ?? [];
  if (host === undefined || !URL.canParse(`http://${host}:${port ?? ''}`)) return null;
  // Normalise the allowed host with the URL parser, so that it is spelled like the host of a webhook's URL.
  const { hostname } = new URL(`http://${host}`);
  return (url) =>
    (wildcard === undefined ? url.hostname === hostname : url.hostname.endsWith(`.${hostname}`)) &&
    (port === undefined || Number(port) === portOf(url));
}

export type WebhookTarget = {
  readonly url: URL;
  readonly formatName: string;
  readonly format: Format;
  readonly secret: string | null;
  readonly pace: WebhookPace;
};

/**
 * Reads an option from the URL's fragment. `URLSearchParams` is not used, because it would turn a `+` in a secret into
 * a space.
 */
const optionOf = ({ hash }: URL, name: string): string | null =>
  percentDecoded(new RegExp(`[#&]${name}=([^&]*)`).exec(hash)?.[1] ?? '') || null;

/**
 * Reads the webhook of `receiver`, an application's `cluster/name` or {@link OPERATORS}, or says why this node does not call it.
 * Format and secret are in the URL's fragment, which is never sent, and is withheld from readers like the rest of the URL.
 */
export function targetOf(
  receiver: string,
  webhook: string,
  settings: WebhookSettings,
): Result<WebhookTarget> {
  const objection = (why: string) => refused('invalidRequest', why);
  const url = URL.canParse(webhook) ? new URL(webhook) : null;
  if (url === null || !['http:', 'https:'].includes(url.protocol) || url.username !== '')
    return objection('it is not an http or https URL without a user name');
  if (receiver !== OPERATORS && !settings.allowedHosts.some((entry) => parseAllowedHost(entry)?.(url)))
    return objection(`${url.host} is not in governance.webhooks.allowedHosts`);
  const formats = new Map(Object.entries(FORMATS));
  const [recognised = 'standard'] =
    [...formats].find(([, { address }]) => address?.test(url.host + url.pathname)) ?? [];
  const formatName = optionOf(url, 'format')?.toLowerCase() ?? recognised;
  const format = formats.get(formatName);
  if (format === undefined) return objection(`its format is none of ${[...formats.keys()].join(', ')}`);
  const secret =
    optionOf(url, 'secret') ?? (format === FORMATS.standard ? secretOf(settings, receiver) : null);
  if (format === FORMATS.pagerduty && secret === null)
    return objection('PagerDuty needs the integration key, so end the URL with #secret=KEY');
  if (format === FORMATS.standard && !secret?.startsWith(SECRET_PREFIX))
    return objection(`a secret of the standard format begins with ${SECRET_PREFIX}`);
  return accepted({ url, formatName, format, secret, pace: format.paceOf(url, secret) });
}

export type WebhookFailure = {
  readonly reason: string;
  readonly retryAfterMs?: number;
  /** Whether the receiver objects to what this message says, so that a retry cannot succeed. */
  readonly isOfContent?: boolean;
  /** Whether the status is one with which a receiver may refuse to resolve an incident that it does not have. */
  readonly mayMeanUnknown?: boolean;
  /** Whether the call got no answer at all, as when this node's site is cut off. */
  readonly isUnanswered?: boolean;
};

/**
 * The HTTP statuses that refuse a message for its content: Content Too Large, and Unprocessable Content. 400 is not
 * among them, because receivers also use it for a wrong secret or a revoked URL.
 */
const CONTENT_STATUSES = [413, 422];
const UNKNOWN_INCIDENT_STATUSES = [400, 404, 409, 410, 422];

function failureIn(answer: PostAnswer, format: Format, host: string): WebhookFailure | null {
  const { status, retryAfterMs, proxy } = answer;
  const refusal = format.refusalIn(answer);
  if (status >= 200 && status < 300 && refusal === null) return null;
  const stated = refusal === null ? '' : ` (${refusal.reason.slice(0, WEBHOOK_LIMITS.refusalCharacters)})`;
  const note = status >= 300 && status < 400 ? ', and redirects are not followed' : stated;
  const sender = proxy === null ? host : `the proxy ${proxy}, or ${host} behind it,`;
  return {
    reason: `${sender} answered with status ${status}${note}`,
    retryAfterMs,
    isOfContent: CONTENT_STATUSES.includes(status) || refusal?.isOfContent === true,
    mayMeanUnknown: UNKNOWN_INCIDENT_STATUSES.includes(status),
  };
}

/** Posts the message. Resolves to null if the receiver has accepted it. */
export async function callWebhook(
  { format, secret, ...target }: WebhookTarget,
  message: Omit<WebhookMessage, 'secret' | 'consoleUrl'>,
  { timeoutMs, consoleUrl }: WebhookSettings,
): Promise<WebhookFailure | null> {
  const { body, headers, query = {} } = format.request({ ...message, secret, consoleUrl });
  const url = new URL(target.url);
  for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const answer = await post(
      { url, body, headers: { ...headers, 'content-type': 'application/json', 'user-agent': 'pollux' } },
      signal,
    );
    return failureIn(answer, format, url.host);
  } catch (error) {
    return unanswered(url, error, signal, timeoutMs);
  }
}

/** Resolves to null if the receiver accepts a connection. */
export function tryConnection(
  { url }: WebhookTarget,
  { timeoutMs }: WebhookSettings,
): Promise<WebhookFailure | null> {
  const signal = AbortSignal.timeout(timeoutMs);
  return connectOnly(url, signal).then(
    () => null,
    (error: unknown) => unanswered(url, error, signal, timeoutMs),
  );
}

function unanswered({ host }: URL, error: unknown, signal: AbortSignal, timeoutMs: number): WebhookFailure {
  if (error instanceof ProxyError) return { reason: error.message, isUnanswered: true };
  const code = error instanceof Error && 'code' in error ? ` (${error.code})` : '';
  const reason = signal.aborted
    ? `${host} did not answer within ${durationText(timeoutMs)}`
    : `the call of ${host} failed${code}`;
  return { reason, isUnanswered: true };
}
