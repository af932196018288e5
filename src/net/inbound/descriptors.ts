/**
 * Divides the file descriptors of the process. The node exits if a write to its log on disk finds none, so
 * clients get only what the log, the peers and the brokers leave.
 */
import { readFileSync } from 'node:fs';
import { LIMITS } from '../../core/primitives/limits.ts';

/**
 * The descriptors reserved for Node itself, the Raft log, files with old masters' unreplicated writes, and the peer
 * port. At most half of the limit is reserved.
 */
const OWN_DESCRIPTORS = 512;
/** One connection probes a Redis server, and one controls it. */
const DESCRIPTORS_PER_SERVER = 2;
/**
 * Fractions of the descriptors that are not reserved: the maximum for requests to RocketMQ brokers, and the minimum
 * for clients.
 */
const BROKER_REQUESTS_SHARE = 1 / 8;
const CLIENTS_SHARE = 1 / 8;
/** Of the clients' descriptors, this share is kept for each listener, whatever the others hold. */
const LISTENER_SHARE = 1 / 8;

/**
 * The process's limit of open files. Node raises the soft limit to the hard one at start-up. Infinite if the system
 * does not report a limit.
 */
export function readDescriptorLimit(): number {
  try {
    const limit = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'))?.[1];
    return limit === undefined ? Number.POSITIVE_INFINITY : Number(limit);
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

export type DescriptorShares = { readonly brokerRequests: number; readonly clients: number };

export function divideDescriptors(limit: number, redisServers: number): DescriptorShares {
  const left = limit - Math.min(OWN_DESCRIPTORS, Math.ceil(limit / 2));
  const brokerRequests = Math.min(LIMITS.brokerAsksOut, Math.floor(left * BROKER_REQUESTS_SHARE));
  const spare = left - brokerRequests - redisServers * DESCRIPTORS_PER_SERVER;
  return { brokerRequests, clients: Math.max(spare, Math.floor(left * CLIENTS_SHARE)) };
}

/** How many connections a listener may have, given the connection counts of the other listeners. */
export function placesBeside(otherConnections: readonly number[], clients: number): number {
  if (!Number.isFinite(clients)) return clients;
  const kept = Math.floor(clients * LISTENER_SHARE);
  const taken = otherConnections.reduce((sum, connections) => sum + Math.max(connections, kept), 0);
  return Math.max(kept, clients - taken);
}
