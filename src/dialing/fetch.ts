/**
 * Node's `fetch` does not accept a custom DNS resolver. So requests to a host name go through `node:http`, on
 * sockets that pollux's resolver opens.
 */
import { Agent, type ClientRequestArgs, type IncomingMessage, request } from 'node:http';
import { isIP, type Socket } from 'node:net';
import type { Resolver } from './resolver.ts';

/** The connect and idle timeouts, with the same values as in Node's `fetch`. */
const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_MS = 4_000;

const WITHOUT_BODY: readonly number[] = [204, 205, 304];
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];

/** The request has not left this process, so it may be sent to another node. */
export class NeverSentError extends Error {}

class ResolvingAgent extends Agent {
  readonly #resolver: Resolver;
  readonly #isSecure: boolean;

  constructor(resolver: Resolver, protocol: 'http:' | 'https:') {
    super({ keepAlive: true, timeout: IDLE_MS });
    this.#resolver = resolver;
    this.#isSecure = protocol === 'https:';
    Object.assign(this, { protocol, defaultPort: this.#isSecure ? 443 : 80 });
  }

  override createConnection({ host, port }: ClientRequestArgs): Socket {
    const tls = this.#isSecure ? {} : null;
    const socket = this.#resolver.dial({ host: host ?? '', port: Number(port), tls });
    const late = () => socket.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS} ms`));
    const timer = setTimeout(late, CONNECT_TIMEOUT_MS).unref();
    const settled = (): void => clearTimeout(timer);
    return socket.setNoDelay().once('connect', settled).once('close', settled);
  }
}

function send(
  resolver: Resolver,
  agent: Agent,
  url: URL,
  init: RequestInit & { readonly isBackground: boolean },
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const headers = Object.fromEntries(new Headers(init.headers));
    const sent = request(
      url,
      { agent, method: init.method, headers, signal: init.signal ?? undefined },
      resolve,
    );
    let isConnected = sent.reusedSocket;
    sent.once('socket', (socket) => {
      if (init.isBackground) socket.unref();
      if (isConnected) return;
      socket.once(url.protocol === 'https:' ? 'secureConnect' : 'connect', () => {
        isConnected = true;
      });
    });
    sent.on('error', (error: NodeJS.ErrnoException) => {
      if (isConnected) return reject(error);
      const unresolved = sent.socket === null ? null : resolver.whyUnresolved(sent.socket);
      const { message } = error.cause instanceof Error ? error.cause : error;
      reject(new NeverSentError(unresolved ?? (message || error.code)));
    });
    // Node does not set `content-length` by itself for a DELETE.
    if (typeof init.body === 'string') sent.setHeader('content-length', Buffer.byteLength(init.body));
    sent.end(init.body);
  });
}

/**
 * Returns a replacement for `fetch` that resolves host names with `resolver`. It supports only what pollux needs: a
 * request has a method, headers, a signal and a text body, and a response has a status and a body. With
 * `isBackground`, a pending request does not keep the process alive; Node's `fetch` has no such option.
 */
export function fetchThrough(resolver: Resolver, { isBackground = false } = {}): typeof fetch {
  const agents = new Map<string, Agent>(
    (['http:', 'https:'] as const).map((protocol) => [protocol, new ResolvingAgent(resolver, protocol)]),
  );
  return async (input, init = {}) => {
    const url = new URL(String(input));
    const agent = agents.get(url.protocol);
    const isAddress = isIP(url.hostname) !== 0 || url.hostname.startsWith('[');
    if (agent === undefined || (isAddress && !isBackground)) return fetch(url, init);
    const answer = await send(resolver, agent, url, { ...init, isBackground });
    const status = answer.statusCode ?? 0;
    if (!WITHOUT_BODY.includes(status) && !REDIRECTS.includes(status))
      return new Response(answer, { status });
    answer.resume();
    // A redirect can only come from a proxy, which has not forwarded the request. So repeat the request with Node's
    // `fetch`, which knows which headers may follow a redirect.
    return REDIRECTS.includes(status) ? fetch(url, init) : new Response(null, { status });
  };
}
