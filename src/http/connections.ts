/**
 * The Node HTTP server below Fastify. It limits the time and memory that a connection may use before a request
 * reaches its handler, and after the answer. It adds no `data` listener, which would take Node's parser off its fast
 * path.
 */
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTcpServer, type Socket, type Server as TcpServer } from 'node:net';
import { LIMITS } from '../core/primitives/limits.ts';
import type { Account, ConnectionMeter, ListenerGuard } from '../net/inbound/budget.ts';
import { Entrance } from '../net/inbound/entrance.ts';
import type { ListenerTls } from '../net/inbound/handshaker.ts';
import { CONNECTION_LIMITS } from '../net/inbound/limits.ts';
import {
  closingRefusal,
  type HealthChecks,
  interceptConnections,
  plainHttpAnswers,
} from '../net/inbound/plain-http.ts';

/** How long an idle connection stays open. It exceeds the usual idle timeout of load balancers, one minute. */
const KEEP_ALIVE_MS = 72_000;
/**
 * The limit of a request's URL and headers. A login proxy adds its cookies and all groups of the user. Each waiting pipelined
 * request counts as this many bytes of its connection's memory.
 */
const HEAD_BYTES = { usual: 16 * 1024, withLoginProxy: 64 * 1024 } as const;

type Handler = (request: IncomingMessage, response: ServerResponse) => void;

type Usage = {
  /** The socket's `bytesRead` when the last head or body was complete. Further bytes belong to an incomplete head. */
  parsedBytes: number;
  /** The total announced size of the request bodies that are still arriving. */
  bodyBytes: number;
  /** The number of requests that wait behind the one that is being answered. */
  pipelined: number;
};

type Client = { readonly account: Account; readonly usage: Usage };

export class HttpConnections {
  readonly #entrance: Entrance;
  readonly #headBytes: number;
  readonly #clients = new WeakMap<Socket, Client>();
  /** Node's own handlers of a new connection, which attach the HTTP parser. */
  #attachParser: (stream: Socket) => void = () => undefined;

  constructor(
    guard: ListenerGuard,
    tls: ListenerTls | null,
    checks: HealthChecks = {},
    hasLoginProxy = false,
  ) {
    this.#headBytes = hasLoginProxy ? HEAD_BYTES.withLoginProxy : HEAD_BYTES.usual;
    const serve = (stream: Socket, account: Account) => this.#serve(stream, account);
    this.#entrance = new Entrance({ tls, guard, serve, ...plainHttpAnswers('node', checks) });
  }

  close(): void {
    this.#entrance.close();
  }

  createServer(handler: Handler): Server {
    const server = createServer({
      requestTimeout: CONNECTION_LIMITS.requestMs,
      // Node swaps `headersTimeout` and `requestTimeout` if the former is longer, as it would be by default.
      headersTimeout: CONNECTION_LIMITS.requestMs,
      connectionsCheckingInterval: CONNECTION_LIMITS.checkIntervalMs,
      keepAliveTimeout: KEEP_ALIVE_MS,
      maxHeaderSize: this.#headBytes,
    });
    this.#attachParser = interceptConnections(server, (socket) => this.#entrance.accept(socket));
    server.on('request', (request, response) => this.#receive(request, response, handler));
    // Node's own refusal of an unknown `Expect` would read a body of any length.
    server.on('checkExpectation', (request, response) =>
      this.#receive(request, response, () => response.writeHead(417).end()),
    );
    return server;
  }

  /** Answers bytes that Node could not parse as a request, or that took too long, and ends the connection. */
  refuseBrokenRequest({ code }: { readonly code?: string }, socket: Socket): void {
    if (code !== 'ECONNRESET' && socket.writable && socket.writableLength === 0)
      socket.write(closingRefusal(...brokenRequestOf(code)));
    // Browsers and pools open spare connections that never send a byte, so those are not logged.
    if (code === TIMED_OUT && socket.bytesRead > 0) this.#clients.get(socket)?.account.cut('slowRequest');
    socket.destroy();
  }

  #serve(socket: Socket, account: Account): ConnectionMeter {
    const usage: Usage = { parsedBytes: 0, bodyBytes: 0, pipelined: 0 };
    this.#clients.set(socket, { account, usage });
    this.#attachParser(socket);
    return {
      heldBytes: () =>
        Math.min(this.#headBytes, socket.bytesRead - usage.parsedBytes) +
        usage.bodyBytes +
        usage.pipelined * this.#headBytes,
      // Node's parser enforces the request timeout, so `ConnectionBudget` need not time incomplete requests.
      awaitsRest: () => false,
    };
  }

  #receive(request: IncomingMessage, response: ServerResponse, handler: Handler): void {
    const { socket, headers } = request;
    const client = this.#clients.get(socket);
    if (client === undefined || socket.destroyed) return;
    client.account.requested();
    client.usage.parsedBytes = socket.bytesRead;
    if (headers['content-length'] !== undefined || headers['transfer-encoding'] !== undefined)
      expectBody(client, request, response);
    if (response.socket === null) answerInTurn(client, response, handler);
    else answer(client, response, handler);
  }
}

function answer({ account }: Client, response: ServerResponse, handler: Handler): void {
  handler(response.req, response);
  if (!response.writableEnded) response.once('prefinish', account.measure);
  else if (response.writableLength > 0) account.measure();
}

/**
 * Serves pipelined requests one in each turn of the event loop. One packet can hold a thousand, whose answers would all
 * wait in memory, and would keep the node from sending its heartbeats meanwhile.
 */
function answerInTurn(client: Client, response: ServerResponse, handler: Handler): void {
  const { account, usage } = client;
  usage.pipelined += 1;
  if (usage.pipelined > CONNECTION_LIMITS.httpPipelinedRequests) account.cut('slowReader');
  else account.measure();
  response.once('socket', (socket: Socket) => {
    usage.pipelined -= 1;
    if (!socket.destroyed) setImmediate(answer, client, response, handler);
  });
}

/**
 * Counts a request's body towards the connection's memory. If a request is answered before its body has arrived, Node
 * reads and drops the body to keep the connection alive. An oversized body closes the connection instead. A smaller one
 * does not, because closing could reset the connection before the client has read the refusal.
 */
function expectBody({ account, usage }: Client, request: IncomingMessage, response: ServerResponse): void {
  const { socket } = request;
  const announcedBytes = Number(request.headers['content-length'] ?? Number.POSITIVE_INFINITY);
  const bytes = Math.min(announcedBytes, LIMITS.httpBodyBytes);
  const { shouldKeepAlive } = response;
  if (announcedBytes > bytes) response.shouldKeepAlive = false;
  usage.bodyBytes += bytes;
  request.once('end', () => {
    usage.bodyBytes -= bytes;
    usage.parsedBytes = socket.bytesRead;
    if (!response.headersSent) response.shouldKeepAlive = shouldKeepAlive;
  });
  account.measure();
}

const TIMED_OUT = 'ERR_HTTP_REQUEST_TIMEOUT';

function brokenRequestOf(code: string | undefined): readonly [status: string, message: string] {
  if (code === TIMED_OUT) {
    const seconds = CONNECTION_LIMITS.requestMs / 1_000;
    return ['408 Request Timeout', `The request was not complete within ${seconds} s; send it again.`];
  }
  return code === 'HPE_HEADER_OVERFLOW'
    ? [
        '431 Request Header Fields Too Large',
        `URL and headers may have ${HEAD_BYTES.usual} bytes, or ${HEAD_BYTES.withLoginProxy} with access.loginProxy. Have a proxy pass on fewer cookies or groups; POST takes long lists in its body.`,
      ]
    : ['400 Bad Request', 'This is not an HTTP request.'];
}

/**
 * `localhost` may have an address of each family, and a server listens on one. This listens on the other addresses
 * where the system allows it, and hands their connections to that server, so that they have the same limits.
 */
export async function listenOnRestOfLocalhost(server: Server): Promise<readonly TcpServer[]> {
  const bound = server.address();
  if (bound === null || typeof bound === 'string') return [];
  const opened: TcpServer[] = [];
  for (const { address } of await lookup('localhost', { all: true })) {
    if (address === bound.address) continue;
    const other = createTcpServer({ allowHalfOpen: true, noDelay: true }, (socket) =>
      server.emit('connection', socket),
    );
    other.on('error', () => undefined).listen({ host: address, port: bound.port });
    await once(other, 'listening').then(
      () => opened.push(other),
      () => undefined,
    );
  }
  return opened;
}
