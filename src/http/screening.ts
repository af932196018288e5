/** What happens to every request before Fastify sees it: the headers for browsers, the rate of its address, and its `Host`. */
import type { RequestListener, ServerResponse } from 'node:http';
import { ENDPOINTS } from '../contract/endpoints.ts';
import { type Refusal, refused } from '../core/primitives/refusal.ts';
import { JSON_TYPE } from '../net/inbound/plain-http.ts';
import { refuseForeignHost, setBrowserHeaders } from './browsers.ts';
import type { HttpListenerPorts } from './endpoint.ts';
import { REFUSAL_STATUS } from './refusals.ts';

const ROUTES_PREFIX = ENDPOINTS.route.path.slice(0, ENDPOINTS.route.path.indexOf(':'));
/** Load balancers check health under any name, and some of them say that they are a browser. */
const HEALTH_PAGES: ReadonlySet<string> = new Set(['/healthz', '/readyz']);

function refuse(response: ServerResponse, error: Refusal): void {
  const retry = error.code === 'rateLimited' ? { 'retry-after': '1' } : {};
  const body = JSON.stringify({ error });
  const headers = { 'content-type': JSON_TYPE, 'content-length': Buffer.byteLength(body), ...retry };
  response.writeHead(REFUSAL_STATUS[error.code], headers).end(body);
}

export function screened(
  { guard: { rates }, console: own }: Pick<HttpListenerPorts, 'guard' | 'console'>,
  handler: RequestListener,
): RequestListener {
  const { isOwnOrigin = () => false, isOwnHost = () => false } = own ?? {};
  return (request, response) => {
    const { url = '', headers, socket } = request;
    // Route requests without an origin come from applications. They get no browser headers, which would slow the answer.
    if (headers.origin !== undefined || !url.startsWith(ROUTES_PREFIX))
      setBrowserHeaders(request, response, isOwnOrigin);
    const sender = url.startsWith(ENDPOINTS.heartbeat.path) ? 'broker' : 'client';
    const excess = rates.takeForAddress(socket.remoteAddress ?? '', sender);
    if (excess !== null) {
      void rates.pause().then(() => refuse(response, refused('rateLimited', excess).refusal));
      return;
    }
    const foreign = refuseForeignHost(request, isOwnHost);
    if (foreign === null || HEALTH_PAGES.has(url)) handler(request, response);
    else refuse(response, foreign);
  };
}
