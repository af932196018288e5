/**
 * Headers for browsers: CORS, and the console's content security policy. The console switches to another node when
 * its own node dies, so the nodes allow each other's origins and no others.
 */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { isIP } from 'node:net';
import { type Refusal, refused } from '../core/primitives/refusal.ts';

/** One node as the configuration names it. `otherHosts` are further names and addresses of its machine. */
export type NodePlace = { readonly httpUrl: string; readonly otherHosts: readonly string[] };

const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '[::1]'];
/** How long browsers may cache the answer to a CORS preflight. This is the maximum that Chromium accepts. */
const PREFLIGHT_SECONDS = 7_200;

/**
 * The origins under which a node's console can be opened: its URL, and its port at every other name of its machine.
 * An https URL is valid only under the name in its certificate, so only that one origin counts.
 */
export function originsOfNode({ httpUrl, otherHosts }: NodePlace): string[] {
  const { origin, protocol, port } = new URL(httpUrl);
  if (protocol !== 'http:') return [origin];
  const hosts = [
    ...otherHosts.map((host) => (/^[^[].*:|^:/.test(host) ? `[${host}]` : host)),
    ...LOOPBACK_HOSTS,
  ];
  const urls = hosts.map((host) => `http://${host}:${port}`).filter((url) => URL.canParse(url));
  return [origin, ...urls.map((url) => new URL(url).origin)];
}

/**
 * A node's URL as a source for the content security policy. A policy cannot name an IPv6 address or a host with an
 * underscore, so for those the source allows any host at the node's port.
 */
function sourceOf(httpUrl: string): string {
  const { origin, protocol, hostname, port } = new URL(httpUrl);
  return /^[a-z0-9.-]+$/.test(hostname) ? origin : `${protocol}//*${port === '' ? '' : `:${port}`}`;
}

/** The console's content security policy. `data:` is allowed because the page generates its tab icon itself. */
export const consolePolicy = (httpUrls: Iterable<string>): string =>
  [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self' data:",
    ['connect-src', "'self'", ...new Set([...httpUrls].map(sourceOf))].join(' '),
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');

/**
 * Sets the headers that every answer has for browsers, refusals and streams included. No answer allows credentials:
 * the token travels in a header that the page sets itself, and there are no cookies.
 */
export function setBrowserHeaders(
  { method, headers: { origin } }: IncomingMessage,
  response: ServerResponse,
  isOwnOrigin: (origin: string) => boolean,
): void {
  response.setHeader('x-content-type-options', 'nosniff');
  response.setHeader('x-frame-options', 'DENY');
  response.setHeader('vary', 'Origin');
  if (origin === undefined || !isOwnOrigin(origin)) return;
  response.setHeader('access-control-allow-origin', origin);
  if (method !== 'OPTIONS') return;
  response.setHeader('access-control-allow-methods', 'GET, HEAD, POST, PATCH, DELETE');
  response.setHeader('access-control-allow-headers', 'authorization, content-type');
  response.setHeader('access-control-max-age', PREFLIGHT_SECONDS);
}

/**
 * Refuses a browser that reaches this node under a foreign name. A page can point its own name at a node (DNS rebinding),
 * and the browser then lets it read every answer. Programs may use any name, and an IP address cannot be rebound.
 */
export function refuseForeignHost(
  { headers }: IncomingMessage,
  isOwnHost: (hostname: string) => boolean,
): Refusal | null {
  const isBrowser =
    headers['user-agent']?.startsWith('Mozilla/') === true ||
    (headers.origin ?? headers.referer ?? headers['sec-fetch-site']) !== undefined;
  if (!isBrowser) return null;
  const hostname = (headers.host ?? '').toLowerCase().replace(/\.?(:\d*)?$/, '');
  if (hostname === 'localhost' || isIP(hostname.replace(/^\[|\]$/g, '')) !== 0 || isOwnHost(hostname))
    return null;
  return refused(
    'notPermitted',
    'This node does not know the host name under which the browser has reached it. List that URL in console.origins on every node.',
  ).refusal;
}
