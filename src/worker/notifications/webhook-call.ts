/** One call of a webhook, signed as the Standard Webhooks specification (1.0.0) describes. */
import { createHmac } from 'node:crypto';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { durationText } from '../../core/primitives/figure-text.ts';
import type { WebhookSettings } from './settings.ts';

const SECRET_PREFIX = 'whsec_';
const HOST_FORM = /^(\*\.)?([a-z0-9._-]+|\[[0-9a-f:.]+\])(?::(\d{1,5}))?$/i;

/** The signing secret of the application `cluster/name`. */
export const secretOf = ({ rootKey }: WebhookSettings, application: string): string =>
  SECRET_PREFIX + createHmac('sha256', rootKey).update(application).digest('base64');

/** A message keeps its `id` and `body` in every attempt. */
export type WebhookMessage = { readonly id: string; readonly body: string; readonly secret: string };

export function signedHeaders({ id, body, secret }: WebhookMessage, wallMs: number): Record<string, string> {
  const timestamp = String(Math.floor(wallMs / 1_000));
  const key = Buffer.from(secret.slice(SECRET_PREFIX.length), 'base64');
  const signature = createHmac('sha256', key).update(`${id}.${timestamp}.${body}`).digest('base64');
  return { 'webhook-id': id, 'webhook-timestamp': timestamp, 'webhook-signature': `v1,${signature}` };
}

/** Returns the test of a URL against one entry of `allowedHosts`, or null if the entry is malformed. */
export function parseAllowedHost(text: string): ((url: URL) => boolean) | null {
  const [, wildcard, host, port] = HOST_FORM.exec(text) ?? [];
  if (host === undefined || !URL.canParse(`http://${host}:${port ?? ''}`)) return null;
  // Both names pass through the same parser, so they are spelled alike.
  const { hostname } = new URL(`http://${host}`);
  return (url) =>
    (wildcard === undefined ? url.hostname === hostname : url.hostname.endsWith(`.${hostname}`)) &&
    (port === undefined || Number(port) === Number(url.port || (url.protocol === 'https:' ? 443 : 80)));
}

/**
 * Says why this node may not call the URL, or returns null if it may. Like every text of this file, the answer names
 * only the host, because the other parts of a URL may hold a credential.
 */
export function objectionTo(webhook: string, { allowedHosts }: WebhookSettings): string | null {
  const url = URL.canParse(webhook) ? new URL(webhook) : null;
  if (url === null || !['http:', 'https:'].includes(url.protocol)) return 'it is not an http or https URL';
  return allowedHosts.some((entry) => parseAllowedHost(entry)?.(url))
    ? null
    : `${url.host} is not in governance.webhooks.allowedHosts`;
}

/** Posts the message. Resolves to null if the receiver has accepted it, and otherwise to the reason. */
export async function callWebhook(
  webhook: string,
  message: WebhookMessage,
  settings: WebhookSettings,
  wallMs: number,
): Promise<string | null> {
  const objection = objectionTo(webhook, settings);
  if (objection !== null) return objection;
  const url = new URL(webhook);
  const signal = AbortSignal.timeout(settings.timeoutMs);
  const headers = {
    ...signedHeaders(message, wallMs),
    'content-type': 'application/json',
    'user-agent': 'pollux',
    connection: 'close',
  };
  try {
    const status = await new Promise<number>((resolve, reject) => {
      // These clients follow no redirect, which could lead to a host that is not allowed.
      const send = url.protocol === 'https:' ? httpsRequest : httpRequest;
      send(url, { method: 'POST', headers, signal }, (response) => {
        resolve(response.statusCode ?? 0);
        response.destroy();
      })
        .on('error', reject)
        .on('close', () => reject(new Error('closed')))
        .end(message.body);
    });
    if (status >= 200 && status < 300) return null;
    const note = status >= 300 && status < 400 ? ', and redirects are not followed' : '';
    return `${url.host} answered with status ${status}${note}`;
  } catch (error) {
    if (signal.aborted) return `${url.host} did not answer within ${durationText(settings.timeoutMs)}`;
    const code = error instanceof Error && 'code' in error ? ` (${error.code})` : '';
    return `the call of ${url.host} failed${code}`;
  }
}
