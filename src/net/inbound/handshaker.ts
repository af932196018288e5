/**
 * TLS for incoming connections, at every port of a node. The first byte tells TLS from plain text, so one port can serve
 * both while its clients change over.
 */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type SecureContextOptions, type Server, type TLSSocket } from 'node:tls';
import { CONNECTION_LIMITS } from './limits.ts';

export type ListenerTls = {
  /** `permissive` takes plain connections too. */
  readonly mode: 'permissive' | 'enforcing';
  /** With `optional`, a client need not present a certificate, but one that it presents has to be valid. */
  readonly clientCertificates: 'none' | 'optional' | 'require';
  /** Returns the certificates and the key: the same object, until the files are renewed. */
  readonly certificates: () => Pick<SecureContextOptions, 'ca' | 'cert' | 'key'>;
};

export type TlsRefusal =
  | { readonly why: 'plainText' }
  | { readonly why: 'handshake' | 'clientCertificate'; readonly problem: string };

/** A clause for the log about a client that a port with the section `tls` has refused. */
export function tlsRefusalText(refusal: TlsRefusal): string {
  switch (refusal.why) {
    case 'plainText':
      return 'it speaks no TLS, which this listener enforces';
    case 'handshake':
      return `the TLS handshake failed (${refusal.problem}); it may not trust the authority of tls.certificateFile`;
    case 'clientCertificate':
      return `${refusal.problem}; compare its tls.certificateFile with tls.caFile of this node`;
  }
}

export const TLS_FIRST_BYTE = 0x16;

/** What a client without TLS is told at a port that enforces TLS. Its connection is closed afterwards. */
export type PlainAnswers = {
  /** Says in the client's own protocol that it needs TLS. */
  readonly plainRefusal?: string | Buffer | undefined;
  /** Gets the bytes received so far, and returns null if they begin no health check. It decides within a few bytes. */
  readonly answerHealthCheck?:
    | ((received: Buffer) => { readonly answer: string } | 'incomplete' | null)
    | undefined;
};

/** The callbacks for one connection. At most one of `onOpen` and `onRefused` is called. A refused socket is closed. */
export type Arrival = PlainAnswers & {
  /** Gets the socket that carries the protocol, of which nothing has been read yet. */
  readonly onOpen: (stream: Socket) => void;
  readonly onRefused: (refusal: TlsRefusal) => void;
  /** Sees the first byte before anything else is done. If it returns false, the connection is closed. */
  readonly admits?: (firstByte: number) => boolean;
};

/** How long a connection may stay silent before its first byte. Pools and browsers open connections ahead of their use. */
const FIRST_BYTE_MS = 120_000;
/** How long a client without TLS has to read its answer. */
const PLAIN_ANSWER_MS = 1_000;

/** A key that is equal for a socket and for the TLS socket that wraps it. */
const endsOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;

/** Why the client's certificate is refused; null if the client is accepted. */
function certificateProblem(stream: TLSSocket, { clientCertificates }: ListenerTls): string | null {
  if (clientCertificates === 'none') return null;
  if (stream.getPeerX509Certificate() === undefined)
    return clientCertificates === 'require' ? 'it shows no certificate' : null;
  return stream.authorized ? null : `its certificate is not accepted (${stream.authorizationError})`;
}

/** Calls `then` with the first byte of a new socket, which is then paused with all its bytes unread. */
export function peekFirstByte(socket: Socket, then: (firstByte: number) => void): void {
  const end = (): void => void socket.destroy();
  socket.on('error', end).once('end', end).setTimeout(FIRST_BYTE_MS, end);
  socket.once('data', (piece: Buffer) => {
    socket.off('end', end).setTimeout(0, end).pause().unshift(piece);
    then(piece[0] ?? 0);
  });
}

/** Gives a client without TLS its one answer, and closes the connection. */
export function answerPlainText(
  socket: Socket,
  answers: PlainAnswers,
  onRefused?: Arrival['onRefused'],
): void {
  const end = (): void => void socket.destroy();
  let received = Buffer.alloc(0);
  const take = (piece: Buffer): void => {
    received = Buffer.concat([received, piece]);
    const check = answers.answerHealthCheck?.(received) ?? null;
    if (check === 'incomplete') return;
    if (check === null) onRefused?.({ why: 'plainText' });
    // Closing a socket with unread bytes resets it, and the client would not see the answer. So the rest is discarded.
    socket.off('data', take).off('end', end);
    socket.end(check?.answer ?? answers.plainRefusal ?? '');
    setTimeout(end, PLAIN_ANSWER_MS).unref();
  };
  socket.on('data', take).once('end', end).setTimeout(CONNECTION_LIMITS.requestMs, end).resume();
}

export class Handshaker {
  readonly #tls: ListenerTls | null;
  /** Handshakes that wait or are in progress, by {@link endsOf}. The caller bounds their number and their duration. */
  readonly #handshakes = new Map<string, Arrival>();
  /** The sockets whose handshake has not begun, oldest first. */
  readonly #waiting = new Set<Socket>();
  #turn: NodeJS.Immediate | null = null;
  #server: { readonly server: Server; readonly certificates: object } | null = null;

  constructor(tls: ListenerTls | null) {
    this.#tls = tls;
  }

  /** Takes a new socket, from which nothing has been read yet. */
  receive(socket: Socket, arrival: Arrival): void {
    peekFirstByte(socket, (firstByte) => {
      if (arrival.admits?.(firstByte) === false) socket.destroy();
      else if (firstByte === TLS_FIRST_BYTE && this.#tls !== null) this.#enqueue(socket, this.#tls, arrival);
      else if (this.#tls?.mode === 'enforcing') answerPlainText(socket, arrival, arrival.onRefused);
      else {
        arrival.onOpen(socket);
        socket.resume();
      }
    });
  }

  #enqueue(socket: Socket, tls: ListenerTls, arrival: Arrival): void {
    const ends = endsOf(socket);
    this.#handshakes.set(ends, arrival);
    this.#waiting.add(socket);
    socket.once('close', () => {
      this.#waiting.delete(socket);
      if (this.#handshakes.get(ends) === arrival) this.#handshakes.delete(ends);
    });
    this.#turn ??= setImmediate(() => this.#beginSome(tls));
  }

  #beginSome(tls: ListenerTls): void {
    let left: number = CONNECTION_LIMITS.handshakesPerTurn;
    for (const socket of this.#waiting) {
      this.#waiting.delete(socket);
      if (!socket.destroyed) this.#serverOf(tls).emit('connection', socket);
      left -= 1;
      if (left === 0) break;
    }
    this.#turn = this.#waiting.size === 0 ? null : setImmediate(() => this.#beginSome(tls));
  }

  /**
   * A TLS server that listens on no port, because Node verifies client certificates only in a server. Its
   * handlers destroy only the TLS socket: Node crashes if they destroy the underlying socket first.
   */
  #serverOf(tls: ListenerTls): Server {
    const certificates = tls.certificates();
    if (this.#server?.certificates === certificates) return this.#server.server;
    const requestCert = tls.clientCertificates !== 'none';
    const server = createServer({
      ...certificates,
      // A resumed session shows no certificate, and would survive a change of the certificate authorities.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
      requestCert,
      // The certificate is checked below instead, so that the log can give the reason.
      rejectUnauthorized: false,
    });
    server.on('secureConnection', (stream) => {
      const arrival = this.#take(stream);
      const problem = certificateProblem(stream, tls);
      if (arrival !== undefined && problem === null) return arrival.onOpen(stream);
      if (problem !== null) arrival?.onRefused({ why: 'clientCertificate', problem });
      stream.destroy();
    });
    server.on('tlsClientError', ({ code = 'unknown' }: NodeJS.ErrnoException, stream) => {
      const arrival = this.#take(stream);
      // A client that cancels its request closes the connection, which is no refusal.
      if (code !== 'ECONNRESET') arrival?.onRefused({ why: 'handshake', problem: code });
      stream.destroy();
    });
    this.#server = { server, certificates };
    return server;
  }

  #take(stream: TLSSocket): Arrival | undefined {
    const ends = endsOf(stream);
    const arrival = this.#handshakes.get(ends);
    this.#handshakes.delete(ends);
    return arrival;
  }
}
