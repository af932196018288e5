/**
 * Sends a POST request to a service outside the tier, through an HTTP proxy if the environment variables name
 * one.
 */
import { once } from 'node:events';
import { type IncomingMessage, type RequestOptions, request } from 'node:http';
import { isIP, type Socket } from 'node:net';
import { unescape as percentDecoded } from 'node:querystring';
import { connect as connectTls } from 'node:tls';
import { ProxyError, proxyFor } from './proxy-environment.ts';
import { resolver } from './resolver.ts';
import { hostOf, isSecure, portOf } from './url-parts.ts';

/** Reading of a response body stops after this many bytes. */
const ANSWER_BYTES = 16_384;
const PROXY_LOGIN_REQUIRED = 407;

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

const dial = (url: URL): Socket =>
  resolver.dial({ host: hostOf(url), port: portOf(url), tls: isSecure(url) ? {} : null });

function loginAt({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  const login = `${percentDecoded(username)}:${percentDecoded(password)}`;
  return { 'proxy-authorization': `Basic ${Buffer.from(login).toString('base64')}` };
}

function noAnswerFrom(proxy: URL, url: URL, { code = 'closed' }: NodeJS.ErrnoException): ProxyError {
  const cause = code === 'ABORT_ERR' ? 'timed out' : code;
  return new ProxyError(`the proxy ${proxy.host} did not answer the request for ${url.host} (${cause})`);
}

const refusalBy = (proxy: URL, url: URL, status: number | undefined): ProxyError =>
  new ProxyError(`the proxy ${proxy.host} refused the connection to ${url.host} with status ${status}`);

async function tunnel(proxy: URL, url: URL, signal: AbortSignal): Promise<Socket> {
  const path = `${url.hostname}:${portOf(url)}`;
  const headers = { host: path, ...loginAt(proxy) };
  const asked = request({
    method: 'CONNECT',
    path,
    headers,
    signal,
    createConnection: () => dial(proxy),
  }).end();
  const [{ statusCode }, socket] = (await once(asked, 'connect').catch((error: NodeJS.ErrnoException) => {
    throw noAnswerFrom(proxy, url, error);
  })) as [IncomingMessage, Socket];
  const host = hostOf(url);
  if (statusCode === 200) return connectTls({ socket, host, ...(isIP(host) === 0 && { servername: host }) });
  socket.destroy();
  throw refusalBy(proxy, url, statusCode);
}

async function routeTo(url: URL, proxy: URL | null, signal: AbortSignal): Promise<RequestOptions> {
  const path = url.pathname + url.search;
  if (proxy !== null && !isSecure(url))
    return { path: url.origin + path, headers: loginAt(proxy), createConnection: () => dial(proxy) };
  const socket = proxy === null ? dial(url) : await tunnel(proxy, url, signal);
  return { path, createConnection: () => socket };
}

/** Resolves once the service, or the proxy that leads to it, has accepted a connection. Nothing is sent on it. */
export async function connectOnly(url: URL, signal: AbortSignal): Promise<void> {
  const next = proxyFor(url, process.env) ?? url;
  const socket = resolver.dial({ host: hostOf(next), port: portOf(next), tls: null });
  socket.on('error', () => undefined);
  await once(socket, 'connect', { signal }).finally(() => socket.destroy());
}

/**
 * Sends the request. Redirects are not followed, because they could lead to a host that the caller has not
 * allowed.
 */
export async function post({ url, headers, body }: Post, signal: AbortSignal): Promise<PostAnswer> {
  const proxy = proxyFor(url, process.env);
  // A proxy can answer in the service's place only for plain HTTP. A response through a TLS tunnel always
  // comes from the service.
  const forwarder = isSecure(url) ? null : proxy;
  const route = await routeTo(url, proxy, signal);
  const answer = await new Promise<IncomingMessage>((resolve, reject) => {
    request(
      {
        ...route,
        method: 'POST',
        signal,
        headers: { ...route.headers, ...headers, host: url.host, connection: 'close' },
      },
      resolve,
    )
      .on('error', reject)
      .on('close', () => reject(new Error('closed')))
      .end(body);
  }).catch((error: NodeJS.ErrnoException) => {
    throw forwarder === null ? error : noAnswerFrom(forwarder, url, error);
  });
  if (forwarder !== null && answer.statusCode === PROXY_LOGIN_REQUIRED) {
    answer.destroy();
    throw refusalBy(forwarder, url, answer.statusCode);
  }
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of answer) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length >= ANSWER_BYTES) break;
    }
  } catch {
    // Ignore an error while reading the body. The status has arrived, and the caller decides whether an
    // incomplete body matters.
  }
  return {
    status: answer.statusCode ?? 0,
    body: bytes.toString(),
    retryAfterMs: 1_000 * (Number(answer.headers['retry-after']) || 0),
    proxy: forwarder?.host ?? null,
  };
}
