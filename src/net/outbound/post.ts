/**
 * Sends a POST request to a service outside the tier, through an HTTP proxy if the environment variables name
 * one.
 */
import { once } from 'node:events';
import { proxyFor } from './proxy-environment.ts';
import { resolver } from './resolver.ts';
import { hostOf, isSecure, portOf } from './url-parts.ts';

/** Reading of a response body stops after this many bytes. */
const ANSWER_BYTES = 16_384;

export type Post = {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
};
export type PostAnswer = {
  readonly status: number;
  readonly body: string;
  readonly retryAfterMs: number;
  /**
   * The proxy's host, if a plain HTTP request went through a proxy. The response may then come from the proxy
   * instead of the service.
   */
  readonly proxy: string | null;
};

/** Resolves once the service, or the proxy that leads to it, has accepted a connection. Nothing is sent on it. */
export async function connectOnly(url: URL, signal: AbortSignal): Promise<void> {
  const next = proxyFor(url, process.env) ?? url;
  const socket = resolver.dial({ host: hostOf(next), port: portOf(next), tls: null });
  socket.on('error', () => undefined);
  await once(socket, 'connect', { signal }).finally(() => socket.destroy());
}

let loading: Promise<typeof import('./exchange.ts')> | undefined;

/**
 * Loads the HTTP client. A caller that keeps a gap between its calls awaits this first, because a first call that the
 * loading delays would arrive too shortly before the second.
 */
export function loadHttpClient(): Promise<typeof import('./exchange.ts')> {
  loading ??= import('./exchange.ts');
  return loading;
}

/** Sends the request, and follows no redirect. */
export async function post(request: Post, signal: AbortSignal): Promise<PostAnswer> {
  const proxy = proxyFor(request.url, process.env);
  const { exchange } = await loadHttpClient();
  const answer = await exchange({ ...request, method: 'POST', proxy, mostBytes: ANSWER_BYTES, signal });
  return {
    status: answer.status,
    body: answer.body,
    retryAfterMs: 1_000 * (Number(answer.headers['retry-after']) || 0),
    // A response through a TLS tunnel always comes from the service.
    proxy: proxy === null || isSecure(request.url) ? null : proxy.host,
  };
}
