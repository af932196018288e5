/**
 * The requests of the SDK, the command line and the gateway to the nodes. Node's `fetch` accepts neither a custom DNS
 * resolver nor a certificate authority, so they go through `node:http`, on sockets that pollux's resolver opens. The
 * package undici would add 1.1 MB to each entry of the client package, and 100 ms to each command.
 */

import { Agent, type ClientRequestArgs, type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import type { Resolver } from './resolver.ts';
import { type TlsFailure, tlsFailureOf } from './tls-failures.ts';

/** The connect and idle timeouts, with the same values as in Node's `fetch`. */
const CONNECT_TIMEOUT_MS = 10_000;
const IDLE_MS = 4_000;

const WITHOUT_BODY: readonly number[] = [204, 205, 304];
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];

/** The request has not left this process, so it may be sent to another node. */
export class NeverSentError extends Error {}

/** The other side runs, but its TLS handshake or its certificate was refused. */
export class TlsRefusedError extends NeverSentError {}

class ResolvingAgent extends Agent {
  readonly #resolver: Resolver;
  #tls: ConnectionOptions | null;

  constructor(resolver: Resolver, protocol: 'http:' | 'https:', tls: ConnectionOptions) {
    super({ keepAlive: true, timeout: IDLE_MS });
    this.#resolver = resolver;
    this.#tls = protocol === 'https:' ? tls : null;
    Object.assign(this, { protocol, defaultPort: this.#tls === null ? 80 : 443 });
  }

  override createConnection({ host, port }: ClientRequestArgs): Socket {
    // Parsing the certificates takes longer than a handshake, so all connections share one context.
    if (this.#tls !== null && this.#tls.secureContext === undefined)
      this.#tls = { ...this.#tls, secureContext: createSecureContext(this.#tls) };
    const socket = this.#resolver.dial({ host: host ?? '', port: Number(port), tls: this.#tls });
    const late = () => socket.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS} ms`));
    const timer = setTimeout(late, CONNECT_TIMEOUT_MS).unref();
    const settled = (): void => clearTimeout(timer);
    return socket.setNoDelay().once('connect', settled).once('close', settled);
  }
}

const TLS_ADVICE: Readonly<Partial<Record<TlsFailure, string>>> = {
  unknownAuthority:
    "its certificate is of an unknown authority; name the tier's ca.pem in POLLUX_CA_FILE, or in the SDK's option nodeTls",
  otherName:
    "its certificate is made out to another name; use the node's own URL, or renew the certificate with this name",
  expired: 'its certificate has expired',
  noTls: 'it speaks no TLS; use http:// in its URL',
};

function tlsProblemOf({ code = '', message }: NodeJS.ErrnoException): string | undefined {
  const failure = tlsFailureOf(message.includes('wrong version number') ? 'WRONG_VERSION_NUMBER' : code);
  return failure === null ? undefined : TLS_ADVICE[failure];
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
      const Failure = tlsFailureOf(error.code ?? '') === null ? NeverSentError : TlsRefusedError;
      reject(new Failure(unresolved ?? tlsProblemOf(error) ?? (message || error.code)));
    });
    // Node does not set `content-length` by itself for a DELETE.
    if (typeof init.body === 'string') sent.setHeader('content-length', Buffer.byteLength(init.body));
    sent.end(init.body);
  });
}

/**
 * Returns a replacement for `fetch` that resolves host names with `resolver`. It supports only what pollux needs: a
 * request has a method, headers, a signal and a text body, and a response has a status and a body. It follows no
 * redirect. With `isBackground`, a pending request does not keep the process alive.
 */
export function fetchThrough(
  resolver: Resolver,
  {
    isBackground = false,
    tls = {},
  }: { readonly isBackground?: boolean; readonly tls?: ConnectionOptions | undefined } = {},
): typeof fetch {
  const plain = new ResolvingAgent(resolver, 'http:', tls);
  const secure = new ResolvingAgent(resolver, 'https:', tls);
  return async (input, init = {}) => {
    const url = new URL(String(input));
    const agent = url.protocol === 'https:' ? secure : plain;
    const answer = await send(resolver, agent, url, { ...init, isBackground });
    const status = answer.statusCode ?? 0;
    if (!WITHOUT_BODY.includes(status) && !REDIRECTS.includes(status))
      return new Response(answer, { status });
    answer.resume();
    if (WITHOUT_BODY.includes(status)) return new Response(null, { status });
    // A redirect can only come from a proxy, which has not forwarded the request.
    throw new NeverSentError(
      `it answers with a redirect (status ${status}); use the URL that it redirects to`,
    );
  };
}
