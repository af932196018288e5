/**
 * One HTTP request to a service outside the tier, on a connection of its own. Import this module only when the first
 * request is due: loading undici takes about 100 ms and 20 MB, and many nodes never call such a service.
 */
import { once } from 'node:events';
import { unescape as percentDecoded } from 'node:querystring';
import { addAbortSignal } from 'node:stream';
import { Client, type Dispatcher, errors, ProxyAgent } from 'undici';
import { ProxyError } from './proxy-environment.ts';
import { resolver } from './resolver.ts';
import { hostOf, isSecure, portOf } from './url-parts.ts';

const PROXY_LOGIN_REQUIRED = 407;

export type OutsideRequest = {
  readonly method: 'GET' | 'POST';
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | null;
  readonly proxy: URL | null;
  /** Reading stops once the response body has more bytes than this. */
  readonly mostBytes: number;
  readonly signal: AbortSignal;
};

export type OutsideAnswer = {
  readonly status: number;
  readonly headers: Dispatcher.ResponseData['headers'];
  readonly body: string;
  /** False if the body broke off, or is longer than `mostBytes`. */
  readonly isComplete: boolean;
};

/** The signal closes the socket itself, because undici does not abort a request that still waits for its connection. */
function clientOptions(to: URL, signal: AbortSignal): Client.Options {
  return {
    pipelining: 0,
    connect: (_options, done) => {
      const socket = resolver.dial({ host: hostOf(to), port: portOf(to), tls: isSecure(to) ? {} : null });
      once(addAbortSignal(signal, socket), isSecure(to) ? 'secureConnect' : 'connect').then(
        () => done(null, socket),
        (error: Error) => done(error, null),
      );
    },
  };
}

/** undici would send no login without a password, and throws for a `%` that is not an escape. */
function loginAt({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {};
  const login = `${percentDecoded(username)}:${percentDecoded(password)}`;
  return { 'proxy-authorization': `Basic ${Buffer.from(login).toString('base64')}` };
}

/** Messages show an error's code, so undici's wrappers get the codes that operators know from other programs. */
function plainError(error: NodeJS.ErrnoException): NodeJS.ErrnoException {
  if (error instanceof errors.SocketError)
    return Object.assign(new Error(error.message), { code: 'ECONNRESET' });
  return error instanceof errors.SecureProxyConnectionError && error.cause instanceof Error
    ? error.cause
    : error;
}

function noAnswerFrom(proxy: URL, url: URL, error: NodeJS.ErrnoException): ProxyError {
  const { code = 'closed' } = plainError(error);
  const cause = code === 'ABORT_ERR' ? 'timed out' : code;
  return new ProxyError(`the proxy ${proxy.host} did not answer the request for ${url.host} (${cause})`);
}

const refusalBy = (proxy: URL, url: URL, status: number): ProxyError =>
  new ProxyError(`the proxy ${proxy.host} refused the connection to ${url.host} with status ${status}`);

function tunnelThrough(proxy: URL, { url, signal }: OutsideRequest): Dispatcher {
  /** Tells the proxy's failures from those of the service behind it. */
  class ProxyClient extends Client {
    override async connect(options: Omit<Dispatcher.ConnectOptions, 'origin'>) {
      const answer = await super.connect(options).catch((error: Error) => {
        throw noAnswerFrom(proxy, url, error);
      });
      if (answer.statusCode === 200) return answer;
      answer.socket.destroy();
      throw refusalBy(proxy, url, answer.statusCode);
    }
  }
  return new ProxyAgent({
    uri: proxy.origin,
    headers: loginAt(proxy),
    clientFactory: (origin) => new ProxyClient(origin, clientOptions(proxy, signal)),
    // Only the signal limits the handshake with the service.
    requestTls: { timeout: 0 },
  });
}

async function send(dispatcher: Dispatcher, path: string, request: OutsideRequest): Promise<OutsideAnswer> {
  const { method, url, headers, body, mostBytes } = request;
  try {
    const response = await dispatcher.request({ origin: url.origin, path, method, headers, body });
    const chunks: Buffer[] = [];
    let bytes = 0;
    let isComplete = false;
    try {
      for await (const chunk of response.body) {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > mostBytes) break;
      }
      isComplete = bytes <= mostBytes;
    } catch {
      // The status has arrived, and the caller decides whether an incomplete body matters.
    }
    const text = Buffer.concat(chunks).toString();
    return { status: response.statusCode, headers: response.headers, body: text, isComplete };
  } finally {
    await dispatcher.destroy();
  }
}

/** Plain HTTP goes to the proxy with its whole URL, because proxies usually allow tunnels only to port 443. */
async function forward(proxy: URL, path: string, request: OutsideRequest): Promise<OutsideAnswer> {
  const { url, signal } = request;
  const client = new Client(proxy.origin, clientOptions(proxy, signal));
  const headers = { ...request.headers, ...loginAt(proxy), host: url.host };
  const answer = await send(client, url.origin + path, { ...request, headers }).catch((error: Error) => {
    throw noAnswerFrom(proxy, url, error);
  });
  if (answer.status === PROXY_LOGIN_REQUIRED) throw refusalBy(proxy, url, answer.status);
  return answer;
}

/** Redirects are not followed, because they could lead to a host that the caller has not allowed. */
export function exchange(request: OutsideRequest): Promise<OutsideAnswer> {
  const { url, proxy, signal } = request;
  const path = url.pathname + url.search;
  if (proxy !== null && !isSecure(url)) return forward(proxy, path, request);
  const dispatcher =
    proxy === null ? new Client(url.origin, clientOptions(url, signal)) : tunnelThrough(proxy, request);
  return send(dispatcher, path, request).catch((error: Error) => {
    throw plainError(error);
  });
}
