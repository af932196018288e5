/**
 * Admits the connections of a clients' listener. A connection counts towards the listener's budget from its first
 * moment, and its TLS handshake counts as a partly received request.
 */
import type { Socket } from 'node:net';
import type { Account, ConnectionMeter, ListenerGuard } from './budget.ts';
import {
  Handshaker,
  type ListenerTls,
  type PlainAnswers,
  TLS_FIRST_BYTE,
  type TlsRefusal,
  tlsRefusalText,
} from './handshaker.ts';
import { CONNECTION_LIMITS } from './limits.ts';

type EntranceOptions = PlainAnswers & {
  readonly tls: ListenerTls | null;
  readonly guard: ListenerGuard;
  /** Serves a connection whose handshake, if any, is done, and returns how to measure it. */
  readonly serve: (stream: Socket, account: Account) => Pick<ConnectionMeter, 'heldBytes' | 'awaitsRest'>;
  /** By default a refusal is counted and logged as a refused login. */
  readonly onRefused?: (socket: Socket, refusal: TlsRefusal) => void;
  /** Judges the first byte of a connection without TLS. If it returns false, the connection is closed. */
  readonly admitsPlain?: (socket: Socket, firstByte: number) => boolean;
};

export class Entrance {
  readonly #options: EntranceOptions;
  readonly #handshaker: Handshaker;
  readonly #sockets = new Set<Socket>();

  constructor(options: EntranceOptions) {
    this.#options = options;
    this.#handshaker = new Handshaker(options.tls);
  }

  /** Takes a new socket. Returns false if the listener is full, and has closed it. */
  accept(socket: Socket): boolean {
    const { tls, guard, serve, plainRefusal, answerHealthCheck, onRefused, admitsPlain } = this.#options;
    let stream = socket;
    let meter: ReturnType<typeof serve> | null = null;
    const account = guard.budget.admit(socket, {
      heldBytes: () => meter?.heldBytes() ?? 0,
      awaitsRest: () => meter?.awaitsRest() ?? socket.bytesRead > 0,
      unsentBytes: () => stream.writableLength,
      carriesTls: () => stream !== socket,
    });
    if (account === null) return false;
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    const onOpen = (opened: Socket): void => {
      stream = opened;
      meter = serve(opened, account);
    };
    const host = socket.remoteAddress ?? '';
    if (tls === null && admitsPlain === undefined) onOpen(socket);
    else
      this.#handshaker.receive(socket, {
        onOpen,
        plainRefusal,
        answerHealthCheck,
        admits: (firstByte) =>
          tls !== null && firstByte === TLS_FIRST_BYTE
            ? guard.rates.takeForAddress(host, 'client', CONNECTION_LIMITS.requestsPerHandshake) === null
            : (admitsPlain?.(socket, firstByte) ?? true),
        onRefused: (refusal) =>
          onRefused === undefined
            ? guard.onRefusedLogin(host, tlsRefusalText(refusal))
            : onRefused(socket, refusal),
      });
    return true;
  }

  /** Ends all connections, also those that are still in their handshake. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
