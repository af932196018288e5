/**
 * The Sentinel listener. Redis clients ask any node for their master, as they would ask a Sentinel. Queries are
 * answered from applied state and this node's evidence. Changes are submitted to the node.
 */
import { createServer, type Server, type Socket } from 'node:net';
import { TokenBarrier } from '../core/node/token-barrier.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import type { ListenerView } from './commands/command.ts';
import { Connection } from './connection.ts';
import type { Publication } from './events/group-events.ts';
import { GroupWatch } from './events/group-watch.ts';
import { StaleWatch } from './events/stale-watch.ts';
import { GroupDirectory } from './group-directory.ts';
import type { SentinelListenerOptions, SentinelListenerPorts } from './ports.ts';
import { Sightings } from './ports.ts';
import { quorumOf } from './records.ts';
import { messageText } from './reply-codec.ts';
import type { Session } from './users.ts';
import { UserRegistry } from './users.ts';

export type SentinelListener = {
  /** Starts to listen and returns the port. Port 0 takes a free port. Rejects if the port is in use. */
  listen(at: { readonly host: string; readonly port: number }): Promise<number>;
  /** Ends all connections and stops listening. */
  close(): Promise<void>;
};

/** After this long a silence the kernel checks whether a client is still there. */
const KEEP_ALIVE_MS = 60_000;

export function createSentinelListener(
  options: SentinelListenerOptions,
  ports: SentinelListenerPorts,
): SentinelListener {
  const { face, clock, sentinels, idcOfAddress, onBug, guard } = ports;
  const connections = new Map<number, Connection>();
  const directory = new GroupDirectory(options.defaultCluster);
  const sightings = new Sightings(face, clock, options.self);
  const users = new UserRegistry(options.users);
  const listener: ListenerView = {
    options,
    face,
    clock,
    sentinels,
    idcOfAddress,
    users,
    tokenBarrier: new TokenBarrier(face),
    directory,
    sightings,
    startedMs: clock.now().monotonicMs,
    sessions: function* () {
      for (const { session } of connections.values()) yield session;
    },
    end: (session) => connections.get(session.id)?.end(),
    onRefusedLogin: ({ address }, why) =>
      guard.onRefusedLogin(address.slice(0, address.lastIndexOf(':')), why),
  };
  let nextId = 1;
  const accept = (socket: Socket): void => {
    const id = nextId;
    nextId += 1;
    const session = sessionOf(id, socket, listener);
    const onEnd = (): void => void connections.delete(id);
    connections.set(id, new Connection(socket, session, { listener, budget: guard.budget, onBug, onEnd }));
  };
  const server = createServer(
    { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS },
    accept,
  );
  const publish = (publications: readonly Publication[]): void =>
    publishTo(connections.values(), publications);
  const quorum = quorumOf(options.nodes);
  const hasSubscribers = (): boolean => [...connections.values()].some((one) => one.subscriber() !== null);
  const watch = new GroupWatch({ face, directory, sightings, quorum, hasSubscribers, publish, onBug });
  const staleWatch = new StaleWatch({
    face,
    clock,
    patienceMs: options.subscriberPatienceMs,
    endSubscribers: () => endSubscribers(connections.values()),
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
      staleWatch.stop();
      const closed = new Promise<void>((resolve) => {
        if (server.listening) server.close(() => resolve());
        else resolve();
      });
      for (const connection of connections.values()) connection.end();
      return closed;
    },
  };
}

function sessionOf(id: number, socket: Socket, listener: ListenerView): Session {
  const nowMs = listener.clock.now().monotonicMs;
  return {
    id,
    address: `${socket.remoteAddress ?? ''}:${socket.remotePort ?? 0}`,
    sinceMs: nowMs,
    protocol: 2,
    user: listener.users.stranger,
    name: '',
    library: '',
    lastCommand: '',
    lastCommandMs: nowMs,
    channels: new Set(),
    patterns: new Set(),
    isEnding: false,
  };
}

/** Clients with the same subscriptions share one buffer, however many there are. */
function publishTo(connections: Iterable<Connection>, publications: readonly Publication[]): void {
  const made = new Map<string, Buffer>();
  for (const connection of connections) {
    const subscriber = connection.subscriber();
    if (subscriber === null) continue;
    const bytes = made.get(subscriber.key) ?? Buffer.from(messageText(publications, subscriber), 'latin1');
    made.set(subscriber.key, bytes);
    if (bytes.length > 0) connection.push(bytes);
  }
}

/** The number of connections that can end at once without delaying consensus, which runs on the same thread. */
function endSubscribers(connections: Iterable<Connection>): number {
  let ended = 0;
  for (const connection of connections) {
    if (connection.subscriber() === null) continue;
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
