/** Explains failed connection attempts whose cause is not a dead server: DNS, TLS or file descriptors. */

import type { Socket } from 'node:net';
import type { ConnectionObstacle } from '../core/detection/evidence.ts';
import { resolver } from '../net/outbound/resolver.ts';
import { type TlsFailure, tlsFailureOf } from '../net/outbound/tls-failures.ts';
import type { CallFailure } from './outcome.ts';

const TLS_ADVICE: Readonly<Record<TlsFailure, string>> = {
  ownExpired: "the node's certificate has expired. Renew the files of redis.tls.certificateFile and keyFile",
  ownMissing: 'the server asks for a client certificate. Set redis.tls.certificateFile and keyFile',
  ownRejected:
    "the server rejects the node's certificate. Compare redis.tls.certificateFile with the server's tls-ca-cert-file",
  otherName:
    "the server's certificate is made out to another name. Issue one for this address, or set redis.tls.serverName or redis.tls.verifyName",
  expired:
    "the server's certificate, or that of its authority, has expired. Renew it, and have the server load it",
  notYetValid: "the server's certificate is not valid yet. Check the node's clock",
  unknownAuthority:
    "the server's certificate is self-signed, or of an unknown authority. Add its authority to redis.tls.caFile",
  noTls: "this port does not speak TLS. Declare the server's tls-port",
  handshake: "the TLS handshake failed. Compare redis.tls with the server's tls- settings",
};

export const blockedBy = (obstacle: ConnectionObstacle): CallFailure => ({
  ok: false,
  kind: 'silent',
  detail: obstacle.detail,
  obstacle,
});

/** The file descriptor or certificate problem behind a socket error; null if the error may come from a dead server. */
function obstacleOf({ code = '' }: NodeJS.ErrnoException): ConnectionObstacle | null {
  if (code === 'EMFILE' || code === 'ENFILE')
    return {
      cause: 'noDescriptor',
      detail: `the node has no file descriptor left. Raise its limit of open files (${code})`,
    };
  const failure = tlsFailureOf(code);
  return failure === null ? null : { cause: 'certificate', detail: `${TLS_ADVICE[failure]} (${code})` };
}

const unresolvedName = (why: string): ConnectionObstacle => ({
  cause: 'nameNotResolved',
  detail: `${why}. Check the name, and DNS or the hosts file on the node's machine`,
});

/** Observes a new socket. The returned function adds the observed cause to a connection failure. */
export function followDial(socket: Socket, usesTls: boolean): (failure: CallFailure) => CallFailure {
  let obstacle: ConnectionObstacle | null = null;
  let isInHandshake = false;
  socket.on('error', (error) => {
    obstacle ??= obstacleOf(error);
  });
  socket.once('connect', () => {
    isInHandshake = usesTls;
  });
  socket.once('secureConnect', () => {
    isInHandshake = false;
  });
  return (failure) => {
    const unresolved = resolver.whyUnresolved(socket);
    if (unresolved !== null) return blockedBy(unresolvedName(unresolved));
    if (obstacle !== null) return blockedBy(obstacle);
    if (!isInHandshake || failure.kind !== 'silent') return failure;
    return {
      ...failure,
      detail: 'no answer to the TLS handshake: the server is busy, or this is not its tls-port',
    };
  };
}

/**
 * True if the error suggests a full server. A server at `maxclients` sends an error and closes the connection. The
 * reset may arrive before that error, and with TLS no error is sent.
 */
export const isTurnedAway = (detail: string): boolean =>
  /max number of clients|ECONNRESET|EPIPE|closed by the server/.test(detail);
