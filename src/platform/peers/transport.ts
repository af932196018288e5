/**
 * The TransportPort over TCP. Each node dials every peer, and sends on the connection that it dialled. So a pair of
 * nodes has two connections, and they need not agree on who dials. Invalid bytes close a connection, and never end the
 * process.
 */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { performance } from 'node:perf_hooks';
import type { PeerMessage, TransportPort } from '../../core/node/ports.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { FEATURE_LEVEL } from '../../core/state/state-parts.ts';
import type { Logger } from '../logger.ts';
import { PeerAcceptor, type PeerGuard } from './acceptor.ts';
import type { AnswerTimes } from './answer-times.ts';
import { decodePeerMessage, encodePeerMessage, PROTOCOL_VERSION } from './codec.ts';
import { PEER_TIMING, type PeerAddress, type PeerTiming } from './connection.ts';
import { FRAME, fitsIntoFrame, frameOf } from './frames.ts';
import type { Hello } from './handshake.ts';
import { PeerLink, type PeerLinkStatus } from './link.ts';

/**
 * An append without entries only announces a commit, or is a heartbeat. It can wait until clients have their answers,
 * and is then often written together with the next entries.
 */
const isNews = (message: PeerMessage): boolean =>
  message.kind === 'raft' && message.message.type === 'append' && message.message.entries.length === 0;

const BULK_QUEUED_BYTES = 256 * 1024;

export type TcpTransportOptions = {
  readonly node: NodeName;
  readonly listen: PeerAddress;
  /** The set of peers is read once, and their addresses at every dial. An entry for this node itself is ignored. */
  readonly peers: ReadonlyMap<NodeName, PeerAddress>;
  /** The peer secret, which is the same on all nodes. It should have at least 16 random bytes. */
  readonly secret: string;
  /** Returns the id of this node's Raft group; null until the node has applied the group's first command. */
  readonly tierId: () => string | null;
  /** Version of this program. */
  readonly release: string;
  /** Returns the feature level that is in force. Peers whose release does not support it are refused. */
  readonly tierLevel: () => number;
  readonly logger: Logger;
  /** Counts the connections that are refused or cut off at the port. */
  readonly guard?: PeerGuard;
  readonly timing?: Partial<PeerTiming>;
};

export type TcpTransport = TransportPort & {
  /**
   * Sends bytes between governance workers. They are dropped while the link is busy, so that Raft never waits behind
   * them.
   */
  sendBulk(to: NodeName, bytes: Uint8Array): void;
  onBulk(handler: (from: NodeName, bytes: Uint8Array) => void): void;
  /** The address on which the transport listens; null before `start` has resolved. */
  address(): PeerAddress | null;
  peers(): ReadonlyMap<NodeName, PeerLinkStatus>;
  /** Round-trip times by the node that measured them: this one, and each peer as of its last pong. */
  answerTimes(): ReadonlyMap<NodeName, AnswerTimes>;
};

function ownAnswerTimes(links: ReadonlyMap<NodeName, PeerLink>): AnswerTimes {
  const times = new Map<string, number | null>();
  for (const [peer, link] of links) {
    const answers = link.answers();
    if (answers === null) times.set(peer, null);
    else if (answers.answerMs !== undefined) times.set(peer, answers.answerMs);
  }
  return times;
}

const allAnswerTimes = (self: NodeName, links: ReadonlyMap<NodeName, PeerLink>): Map<NodeName, AnswerTimes> =>
  new Map([
    [self, ownAnswerTimes(links)],
    ...[...links].map(([peer, link]) => [peer, link.answers()?.told ?? new Map()] as const),
  ]);

type Handlers = {
  message: Parameters<TcpTransport['onMessage']>[0];
  bulk: Parameters<TcpTransport['onBulk']>[0];
};

/** Passes a peer's frame to its handler. Returns what is wrong with the frame, if anything. */
function dispatch(
  handlers: Handlers,
  from: NodeName,
  payload: Buffer,
  logger: TcpTransportOptions['logger'],
): string | null {
  if (payload[0] === FRAME.bulk) {
    handlers.bulk(from, payload.subarray(1));
    return null;
  }
  const decoded = decodePeerMessage(payload);
  if (!decoded.ok) {
    logger.warn({ peer: from }, `${from} sent ${decoded.problem}`);
    return decoded.problem;
  }
  handlers.message(from, decoded.message);
  return null;
}

/** `start` rejects with the system's error if the port cannot be listened on. */
export function tcpTransport(options: TcpTransportOptions): TcpTransport {
  const { node, secret, logger } = options;
  const timing = { ...PEER_TIMING, ...options.timing };
  const instance = randomBytes(16).toString('hex');
  const links = new Map<NodeName, PeerLink>();
  const handlers: Handlers = { message: () => undefined, bulk: () => undefined };

  const helloTo = (to: string): Hello => ({
    protocolVersion: PROTOCOL_VERSION,
    node,
    to,
    tierId: options.tierId(),
    release: options.release,
    featureLevel: FEATURE_LEVEL,
    tierLevel: options.tierLevel(),
    instance,
    nonce: randomBytes(32).toString('hex'),
  });

  const acceptor = new PeerAcceptor({
    secret,
    timing,
    logger,
    hello: () => helloTo(''),
    isPeer: (name) => links.has(name),
    isPeerHost: (host) => [...links.values()].some((link) => link.isAt(host)),
    guard: options.guard,
    answerTimes: () => ownAnswerTimes(links),
    nowMs: () => performance.now(),
    onMessage: (from, payload) => dispatch(handlers, from, payload, logger),
  });
  const server = createServer({ noDelay: true }, (socket) => acceptor.accept(socket));

  for (const peer of options.peers.keys()) {
    if (peer === node) continue;
    const address = (): PeerAddress | null => options.peers.get(peer) ?? null;
    const link = { peer, address, secret, hello: () => helloTo(peer), timing, logger, random: Math.random };
    links.set(peer, new PeerLink(link));
  }

  return {
    send: (to, message) => {
      const link = links.get(to);
      if (link === undefined) return;
      const frame = frameOf(encodePeerMessage(message));
      if (!fitsIntoFrame(frame)) {
        logger.error(
          { peer: to, kind: message.kind, bytes: frame.bytes },
          'a message too large for a frame was dropped',
        );
        return;
      }
      link.send(frame, isNews(message));
    },
    onMessage: (next) => {
      handlers.message = next;
    },
    sendBulk: (to, bytes) => {
      const link = links.get(to);
      if (link !== undefined && link.status().queuedBytes <= BULK_QUEUED_BYTES)
        link.send(frameOf([Buffer.from([FRAME.bulk]), bytes]), true);
    },
    onBulk: (next) => {
      handlers.bulk = next;
    },
    start: async () => {
      server.listen({ host: options.listen.host, port: options.listen.port });
      await once(server, 'listening');
      server.on('error', (error) =>
        logger.error({ err: error }, 'the peer port could not accept a connection'),
      );
      for (const link of links.values()) link.start();
    },
    address: () => {
      const bound = server.address();
      return bound === null || typeof bound === 'string' ? null : { host: bound.address, port: bound.port };
    },
    peers: () => new Map([...links].map(([name, link]) => [name, link.status()])),
    answerTimes: () => allAnswerTimes(node, links),
    close: async () => {
      handlers.message = () => undefined;
      handlers.bulk = () => undefined;
      const stopped = server.listening ? once(server, 'close') : Promise.resolve();
      server.close();
      await Promise.all([acceptor.close(), ...[...links.values()].map((link) => link.close())]);
      await stopped;
    },
  };
}
