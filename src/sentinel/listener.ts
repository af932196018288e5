/**
 * The Sentinel listener. Redis clients ask any node for their master, as they would ask a Sentinel. Queries are
 * answered from applied state and this node's probe results. Changes are submitted to the node.
 */

import { createServer, type Server, type Socket } from 'node:net';
import type { Actor } from '../core/access/audit.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import { TokenBarrier } from '../core/node/token-barrier.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { grantOf } from '../core/state/tier/tokens.ts';
import type { Account } from '../net/inbound/budget.ts';
import { Entrance } from '../net/inbound/entrance.ts';
import { sharedJobs } from '../platform/turns.ts';
import type { SentinelListenerView } from './commands/command.ts';
import { provesAnyMaster } from './commands/discovery.ts';
import { SentinelConnection } from './connection.ts';
import type { Publication } from './events/group-events.ts';
import { GroupWatch } from './events/group-watch.ts';
import { StaleWatch } from './events/stale-watch.ts';
import { isDetector, SwitchNotices } from './events/switch-notices.ts';
import { GroupDirectory } from './group-directory.ts';
import { HeldReplies } from './held-replies.ts';
import type { SentinelListenerOptions, SentinelListenerPorts } from './ports.ts';
import { ServerSightings } from './ports.ts';
import { quorumOf } from './records.ts';
import { messageText } from './reply-codec.ts';
import type { SentinelSession, SentinelUser } from './users.ts';
import { UserRegistry } from './users.ts';

const actorOf = ({ address, user }: SentinelSession): Actor => ({
  who: user?.token?.id ?? user?.name ?? null,
  role: user?.token === undefined ? null : grantOf(user.token).role,
  address: address.slice(0, address.lastIndexOf(':')),
});

export type SentinelListener = {
  /** Starts to listen and returns the port. Port 0 takes a free port. Rejects if the port is in use. */
  listen(at: { readonly host: string; readonly port: number }): Promise<number>;
  /** Ends all connections and stops listening. */
  close(): Promise<void>;
};

/** After this much idle time, TCP keep-alive checks whether the client is still there. */
const KEEP_ALIVE_MS = 60_000;

function viewOf(
  options: SentinelListenerOptions,
  { nodeApi, clock, sentinels, idcOfAddress, guard }: SentinelListenerPorts,
  connections: ReadonlyMap<number, SentinelConnection>,
): SentinelListenerView {
  return {
    options,
    nodeApi,
    clock,
    sentinels,
    idcOfAddress,
    users: new UserRegistry(options.users, options.needsLogin),
    rates: guard.rates,
    tokenBarrier: new TokenBarrier(nodeApi),
    directory: new GroupDirectory(options.defaultCluster),
    sightings: new ServerSightings(nodeApi, options.self),
    held: new HeldReplies(clock),
    share: sharedJobs(),
    startedMs: clock.now().monotonicMs,
    totals: { connections: 0, rejected: 0, commands: 0, errors: 0, bytesIn: 0, bytesOut: 0 },
    pause: { untilMs: 0 },
    mostConnections: () => guard.budget.mostConnections,
    sessions: function* () {
      for (const { session } of connections.values()) yield session;
    },
    end: (session) => connections.get(session.id)?.end(),
    onRefusedLogin: (session, why) =>
      guard.onRefusedLogin(actorOf(session).address, why, {
        ...actorOf(session),
        operation: session.lastCommand,
      }),
    audit: (session, what) => guard.audit({ ...actorOf(session), ...what }),
  };
}

const NEEDS_TLS = '-ERR this node accepts only TLS connections; switch TLS on in the client\r\n';

function serverOf(
  listener: SentinelListenerView,
  { guard, onBug }: SentinelListenerPorts,
  connections: Map<number, SentinelConnection>,
): { readonly server: Server; readonly entrance: Entrance } {
  const { totals, options } = listener;
  const serve = (socket: Socket, account: Account): SentinelConnection => {
    totals.connections += 1;
    const id = totals.connections;
    const onEnd = (): void => void connections.delete(id);
    const connection = new SentinelConnection(socket, sessionOf(id, socket, listener), {
      listener,
      account,
      onBug,
      onEnd,
    });
    connections.set(id, connection);
    return connection;
  };
  const entrance = new Entrance({ tls: options.tls ?? null, guard, serve, plainRefusal: NEEDS_TLS });
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS },
    (socket) => {
      if (!entrance.accept(socket)) totals.rejected += 1;
    },
  );
  return { server, entrance };
}

export function createSentinelListener(
  options: SentinelListenerOptions,
  ports: SentinelListenerPorts,
): SentinelListener {
  const { nodeApi, clock, onBug } = ports;
  const connections = new Map<number, SentinelConnection>();
  const listener = viewOf(options, ports, connections);
  const { directory, sightings } = listener;
  const { server, entrance } = serverOf(listener, ports, connections);
  const publish = (publications: readonly Publication[]): void =>
    publishTo(
      [...connections.values()].filter(({ session }) => !isDetector(session)),
      publications,
    );
  const notices = noticesOf(connections, listener);
  const quorum = (): number => quorumOf(options.nodes);
  const hasSubscribers = (): boolean => {
    for (const connection of connections.values()) if (connection.subscriber() !== null) return true;
    return false;
  };
  const watch = new GroupWatch({
    nodeApi,
    directory,
    sightings,
    quorum,
    hasSubscribers,
    publish,
    notices,
    onBug,
  });
  const staleWatch = new StaleWatch({
    nodeApi,
    clock,
    timeoutMs: options.subscriberTimeoutMs,
    provenMasters: () => provenMasters(nodeApi),
    endSubscribers: (which) =>
      endSubscribers(connections.values(), which === 'all' ? () => true : unservedUsers(listener)),
    onEnded: ports.onSubscribersEnded,
  });
  return {
    async listen({ host, port }) {
      const bound = await listening(server, host, port);
      server.on('error', (error) => onBug(error, 'accept'));
      watch.start();
      staleWatch.start();
      return bound;
    },
    close() {
      watch.stop();
      notices.stop();
      staleWatch.stop();
      listener.held.close();
      const closed = new Promise<void>((resolve) => {
        if (server.listening) server.close(() => resolve());
        else resolve();
      });
      entrance.close();
      return closed;
    },
  };
}

const noticesOf = (
  connections: ReadonlyMap<number, SentinelConnection>,
  { nodeApi, options }: SentinelListenerView,
): SwitchNotices =>
  new SwitchNotices({
    isLeader: () => nodeApi.status().role === 'leader',
    detectorsNow: () => {
      const detectors = [...connections.values()].filter(({ session }) => isDetector(session));
      return (publication) =>
        publishTo(
          detectors.filter(({ session }) => connections.has(session.id)),
          [publication],
        );
    },
    hasClosedConnections: (group, { id }) => {
      const rows = nodeApi.evidence(group).filter(({ replica }) => replica === id);
      const own = rows.find(({ observer }) => observer === options.self);
      return own !== undefined && own.outcome.kind !== 'silent';
    },
  });

function provenMasters(nodeApi: NodeApi): ReadonlySet<string> {
  const proven = new Set<string>();
  for (const key of nodeApi.state().groups.keys()) {
    const standing = nodeApi.masterStanding(key);
    if (standing.kind === 'proven') proven.add(`${key} ${standing.master}`);
  }
  return proven;
}

/** Tells the users who see no proven master. Each list of groups is checked once, however many clients have it. */
function unservedUsers(listener: SentinelListenerView): (user: SentinelUser) => boolean {
  const known = new Map<SentinelUser['groups'], boolean>();
  return (user) => {
    const isUnserved = known.get(user.groups) ?? !provesAnyMaster({ listener, user });
    known.set(user.groups, isUnserved);
    return isUnserved;
  };
}

function sessionOf(id: number, socket: Socket, listener: SentinelListenerView): SentinelSession {
  const nowMs = listener.clock.now().monotonicMs;
  return {
    id,
    address: `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`,
    localAddress: `${socket.localAddress ?? ''}:${socket.localPort ?? 0}`,
    sinceMs: nowMs,
    protocol: 2,
    user: listener.users.anonymous,
    name: '',
    library: '',
    libraryVersion: '',
    lastCommand: '',
    lastCommandMs: nowMs,
    channels: new Set(),
    patterns: new Set(),
    hasQueried: false,
    isEnding: false,
  };
}

/** Sends events to all subscribers. Clients with the same subscriptions share one buffer, however many there are. */
function publishTo(connections: Iterable<SentinelConnection>, publications: readonly Publication[]): void {
  const made = new Map<string, Buffer>();
  for (const connection of connections) {
    const subscriber = connection.subscriber();
    if (subscriber === null) continue;
    const bytes = made.get(subscriber.key) ?? Buffer.from(messageText(publications, subscriber), 'latin1');
    made.set(subscriber.key, bytes);
    if (bytes.length > 0) connection.push(bytes);
  }
}

/**
 * Closes subscribers' connections, and returns how many. The batch is limited so that it does not delay
 * consensus, which runs on the same thread.
 */
function endSubscribers(
  connections: Iterable<SentinelConnection>,
  mustLeave: (user: SentinelUser) => boolean,
): number {
  let ended = 0;
  for (const connection of connections) {
    const subscriber = connection.subscriber();
    if (subscriber === null || !mustLeave(subscriber.user)) continue;
    connection.end();
    ended += 1;
    if (ended >= LIMITS.sentinelSentAwayAtOnce) break;
  }
  return ended;
}

function listening(server: Server, host: string, port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen({ host, port }, () => {
      server.removeListener('error', reject);
      const bound = server.address();
      resolve(bound === null || typeof bound === 'string' ? port : bound.port);
    });
  });
}
