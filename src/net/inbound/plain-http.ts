/**
 * Answers plain-text requests on an HTTP port that enforces TLS. The health checks of Kubernetes, Docker and
 * load balancers use plain HTTP and have no certificate, so they get their status code. Every other request
 * is refused.
 *
 * Only the request line is read, and the connection is closed after the answer. So plain text never reaches
 * the HTTP server.
 */
import type { Server, Socket } from 'node:net';
import { refused } from '../../core/primitives/refusal.ts';
import type { PlainAnswers } from './handshaker.ts';

export const JSON_TYPE = 'application/json; charset=utf-8';

/** Maps the URL path of each health check to a function that tells whether the check passes now. */
export type HealthChecks = Readonly<Record<string, () => boolean>>;

const closingHead = (status: string, headers: string): string =>
  `HTTP/1.1 ${status}\r\n${headers}\r\nconnection: close\r\n\r\n`;

/** Returns the complete text of an HTTP error response, for a connection that is closed afterwards. */
export function closingRefusal(status: string, message: string): string {
  const body = JSON.stringify({ error: refused('invalidRequest', message).refusal });
  return `${closingHead(status, `content-type: ${JSON_TYPE}\r\ncontent-length: ${Buffer.byteLength(body)}`)}${body}`;
}

/**
 * Builds the plain-text responses. `server` is the word by which the refusal refers to this process. A health
 * check gets only a status code, because the body that it has over TLS would reveal the leader's name.
 */
export function plainHttpAnswers(server: 'node' | 'gateway', checks: HealthChecks): PlainAnswers {
  const probes = Object.entries(checks).flatMap(([path, passes]) =>
    ['GET', 'HEAD', 'OPTIONS'].map((method) => ({ line: `${method} ${path} HTTP/1.`, passes })),
  );
  return {
    plainRefusal: closingRefusal(
      '400 Bad Request',
      `This ${server} accepts only TLS. Use https:// in its URL, and replace a token that was just sent in plain text.`,
    ),
    answerHealthCheck: (received) => {
      const probe = probes.find(({ line }) => line.startsWith(received.toString('latin1', 0, line.length)));
      if (probe === undefined) return null;
      if (received.length < probe.line.length) return 'incomplete';
      return {
        answer: closingHead(probe.passes() ? '200 OK' : '503 Service Unavailable', 'content-length: 0'),
      };
    },
  };
}

/**
 * Routes the new connections of an HTTP or HTTPS server to `accept`, and returns a function that hands a
 * connection on to the server. A separate TCP listener would not do, because Node.js enforces request
 * timeouts only on a server that listens itself.
 */
export function interceptConnections(
  server: Server,
  accept: (socket: Socket) => void,
): (stream: Socket) => void {
  const handlers = server.listeners('connection');
  server.removeAllListeners('connection').on('connection', accept);
  return (stream) => {
    for (const handler of handlers) handler.call(server, stream);
  };
}
