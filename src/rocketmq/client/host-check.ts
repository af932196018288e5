/** Checks whether a broker's host is there. It uses bare TCP, because a TLS handshake needs the broker itself. */
import type { Socket } from 'node:net';
import type { HostState } from '../../core/detection/evidence.ts';
import { checkHost } from '../../core/detection/host-check.ts';
import type { TimerPort } from '../../core/node/ports.ts';
import type { AddressFilter } from '../../net/inbound/address-ranges.ts';
import { type DialAddress, dial } from './dial.ts';

const ATTEMPT_EVERY_MS = 100;
/** It bounds the open sockets of a check. A host that is further away never counts as reachable, and so keeps its detection time. */
const ATTEMPT_TIMEOUT_MS = 250;

/** Resolves with null if this node could not dial the host. */
export function checkBrokerHost(
  timers: TimerPort,
  endpoint: DialAddress,
  withinMs: number,
  mayDial: AddressFilter,
  onSocket: (socket: Socket) => void,
): Promise<HostState | null> {
  const attemptsAtMs = Array.from(
    { length: Math.ceil(withinMs / ATTEMPT_EVERY_MS) },
    (_, nth) => nth * ATTEMPT_EVERY_MS,
  );
  const attempt = async (atMs: number): Promise<HostState | null> => {
    const timeoutMs = Math.min(ATTEMPT_TIMEOUT_MS, withinMs - atMs);
    const dialled = await dial({ ...endpoint, tls: null }, timeoutMs, mayDial, onSocket);
    if (dialled.kind === 'connected') dialled.socket.destroy();
    if (dialled.kind === 'unreachable') return 'gone';
    return dialled.kind === 'outOfRange' || dialled.kind === 'notTried' ? null : 'there';
  };
  return new Promise((resolve) => checkHost(timers, attemptsAtMs, attempt, resolve));
}
