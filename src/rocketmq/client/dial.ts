/** Opens a connection to a broker, within the allowed address ranges. */
import { isIP, type Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { splitAddress } from '../../core/primitives/address.ts';
import { messageOf } from '../../core/primitives/error-message.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import { OutOfRangeError, resolver } from '../../net/outbound/resolver.ts';

/**
 * A new connection to a broker, or why there is none. Only a refusal by the broker's host is evidence about
 * the broker. A failure of the network, or of this node, is not.
 */
type Dialled =
  | { readonly kind: 'connected'; readonly socket: Socket }
  | { readonly kind: 'refused'; readonly error: string }
  /** The host took the connection, and it ended during the TLS handshake. */
  | { readonly kind: 'disconnected'; readonly error: string }
  /** No connection by the deadline, or the network has no route to the host. */
  | { readonly kind: 'unreachable' }
  | { readonly kind: 'outOfRange' }
  /** Nothing was sent: the address is invalid, no socket is free, or this side closed it. */
  | { readonly kind: 'notTried' };

const REFUSED: ReadonlySet<string> = new Set(['ECONNREFUSED', 'ECONNRESET', 'EPIPE']);
const NO_ROUTE: ReadonlySet<string> = new Set(['EHOSTUNREACH', 'ENETUNREACH', 'EHOSTDOWN', 'ETIMEDOUT']);
const LARGEST_PORT = 65_535;

function failed(error: Error): Dialled {
  if (error instanceof OutOfRangeError) return { kind: 'outOfRange' };
  const code = 'code' in error ? String(error.code) : '';
  if (REFUSED.has(code)) return { kind: 'refused', error: messageOf(error) };
  return NO_ROUTE.has(code) ? { kind: 'unreachable' } : { kind: 'notTried' };
}

export type DialAddress = { readonly host: string; readonly port: number };

/** Parses `host:port`, or returns null. Java writes IPv6 hosts without brackets. */
export function endpointOf(address: string): DialAddress | null {
  const { host, port } = splitAddress(address);
  const isPort = /^\d{1,5}$/.test(port) && Number(port) >= 1 && Number(port) <= LARGEST_PORT;
  return host === '' || /[\s/]/.test(host) || !isPort ? null : { host, port: Number(port) };
}

/**
 * Connects to a broker. Never rejects. `onSocket` gets the socket before it is connected, so that its owner can destroy
 * it.
 */
export function dial(
  endpoint: DialAddress & { readonly tls: ConnectionOptions | null },
  timeoutMs: number,
  mayDial: AddressFilter,
  onSocket: (socket: Socket) => void,
): Promise<Dialled> {
  if (isIP(endpoint.host) !== 0 && !mayDial(endpoint.host)) return Promise.resolve({ kind: 'outOfRange' });
  return new Promise((resolve) => {
    const socket = resolver.dial({ ...endpoint, mayDial });
    let phase: 'connecting' | 'handshake' | 'settled' = 'connecting';
    const settle = (dialled: Dialled): void => {
      phase = 'settled';
      clearTimeout(timer);
      resolve(dialled);
    };
    const late = (): void => {
      if (phase === 'settled') return;
      settle({ kind: resolver.whyUnresolved(socket) === null ? 'unreachable' : 'notTried' });
      socket.destroy();
    };
    // After a stall of this process, timers run before socket events. Let a pending `connect` event go first.
    const timer = setTimeout(() => setImmediate(late), timeoutMs);
    socket.once('connect', () => {
      if (phase === 'connecting') phase = 'handshake';
    });
    socket.once(endpoint.tls === null ? 'connect' : 'secureConnect', () =>
      settle({ kind: 'connected', socket }),
    );
    socket.on('error', (error) =>
      settle(phase === 'handshake' ? { kind: 'disconnected', error: messageOf(error) } : failed(error)),
    );
    socket.once('close', () => settle({ kind: 'notTried' }));
    onSocket(socket);
  });
}
