/**
 * Accepts a new connection. Its first byte distinguishes plain frames from TLS, so one port serves both, as
 * on stock servers. Any other protocol is rejected, with a reason for the log.
 */
import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket } from 'node:tls';
import { IDLE_MS } from '../wire/connection.ts';
import { foreignProtocolOf, type ListenerTls, type TurnedAway } from './ports.ts';

/** The callbacks for a new connection. At most one of the two is called. A rejected socket is closed. */
type Arrival = {
  /** Gets the socket that carries the frames, none of which has been read yet. */
  readonly onOpen: (stream: Socket) => void;
  readonly onTurnedAway: (reason: TurnedAway) => void;
};

/**
 * Disables TLS session resumption: a resumed session shows no certificate, and would survive a change of the
 * certificate authorities.
 */
const SECURE_OPTIONS = constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION;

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

export class Entrance {
  readonly #tls: ListenerTls | null;
  /**
   * Handshakes in progress, by {@link endsOf}. The listener's budget bounds their number and their duration.
   */
  readonly #handshakes = new Map<string, Arrival>();
  #server: { readonly handshaker: Server; readonly certificates: object } | null = null;

  constructor(tls: ListenerTls | null) {
    this.#tls = tls;
  }

  /** Takes a new socket, from which nothing has been read yet, and detects its protocol. */
  receive(socket: Socket, { onOpen, onTurnedAway }: Arrival): void {
    const end = (): void => void socket.destroy();
    const turnAway = (reason: TurnedAway): void => {
      onTurnedAway(reason);
      end();
    };
    socket.on('error', end);
    socket.setTimeout(IDLE_MS, end);
    socket.once('data', (piece: Buffer) => {
      socket.setTimeout(0, end).pause().unshift(piece);
      const stranger = foreignProtocolOf(piece[0] ?? 0);
      if (stranger === 'tls' && this.#tls !== null)
        this.#shakeHands(socket, this.#tls, { onOpen, onTurnedAway });
      else if (stranger !== null) turnAway({ why: 'stranger', stranger });
      else if (this.#tls?.mode === 'enforcing') turnAway({ why: 'plainText' });
      else {
        onOpen(socket);
        socket.resume();
      }
    });
  }

  #shakeHands(socket: Socket, tls: ListenerTls, arrival: Arrival): void {
    const ends = endsOf(socket);
    this.#handshakes.set(ends, arrival);
    socket.once('close', () => {
      if (this.#handshakes.get(ends) === arrival) this.#handshakes.delete(ends);
    });
    this.#handshaker(tls).emit('connection', socket);
  }

  /**
   * A TLS server that listens on no port, because Node verifies client certificates only in a server. Its
   * handlers destroy only the TLS socket: Node crashes if they destroy the underlying socket first.
   */
  #handshaker(tls: ListenerTls): Server {
    const certificates = tls.certificates();
    if (this.#server?.certificates === certificates) return this.#server.handshaker;
    const handshaker = createServer({
      ...certificates,
      secureOptions: SECURE_OPTIONS,
      requestCert: tls.clientCertificates !== 'none',
      // The certificate is checked below instead, so that the log can give the reason.
      rejectUnauthorized: false,
    });
    handshaker.on('secureConnection', (stream) => {
      const arrival = this.#take(stream);
      const problem = certificateProblem(stream, tls);
      if (arrival !== undefined && problem === null) return arrival.onOpen(stream);
      if (problem !== null) arrival?.onTurnedAway({ why: 'clientCertificate', problem });
      stream.destroy();
    });
    handshaker.on('tlsClientError', ({ code }: NodeJS.ErrnoException, stream) => {
      this.#take(stream)?.onTurnedAway({ why: 'handshake', problem: code ?? 'unknown' });
      stream.destroy();
    });
    this.#server = { handshaker, certificates };
    return handshaker;
  }

  #take(stream: TLSSocket): Arrival | undefined {
    const ends = endsOf(stream);
    const arrival = this.#handshakes.get(ends);
    this.#handshakes.delete(ends);
    return arrival;
  }
}
