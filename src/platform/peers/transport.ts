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
import { NO_ROUND } from '../../core/raft/types.ts';
import { FEATURE_LEVEL } from '../../core/state/state-parts.ts';
import type { Logger } from '../logger.ts';
import { PeerAcceptor, type PeerGuard } from './acceptor.ts';
import type { AnswerTimes } from './answer-times.ts';
import { decodePeerMessage, encodePeerMessage, PROTOCOL_VERSION } from './codec.ts';
import { PEER_TIMING, type PeerAddress, type PeerTiming, type PeerTls } from './connection.ts';
import { FRAME, fitsIntoFrame, frameOf } from './frames.ts';
import type { Hello } from './handshake.ts';
import { PeerLink, type PeerLinkStatus } from './link.ts';
import { type KnownMembers, PeerRoster } from './roster.ts';

/**
 * An append that only announces a commit can wait until clients have their answers, and is then often written together
 * with the next entries. A heartbeat must not wait for the end of a long turn.
 */
const isNews = (message: PeerMessage): boolean =>
  message.kind === 'raft' && message.message.type === 'append' && message.message.round === NO_ROUND;

const BULK_QUEUED_BYTES = 256 * 1024;

export type TcpTransportOptions = {
  readonly node: NodeName;
  readonly listen: PeerAddress;
  /** The nodes in the configuration file. An entry for this node itself is ignored. */
  readonly peers: ReadonlyMap<NodeName, PeerAddress>;
  /** Without this, the peers are those of the file. */
  readonly membership?: {
    readonly known: () => KnownMembers;
    /** What this node says of itself in a handshake. */
    readonly own: () => Pick<Hello, 'admittedIndex' | 'address' | 'rank'>;
    /** Called when a peer says that this node was removed or replaced. */
    readonly onRetired: (saidBy: NodeName) => void;
  };
  /** Called when this node dials a peer, and a node of another tier proves the secret there. */
  readonly onOtherTier?: (peer: NodeName, theirs: Hello) => void;
  /**
   * Called when a node of another tier dials this one, and proves the secret. That must never stop this tier, because a
   * rehearsal with copies of the configuration files dials the production nodes.
   */
  readonly onDialledByOtherTier?: (theirs: Hello) => void;
  /** The peer secret, which is the same on all nodes. It should have at least 16 random bytes. */
  readonly secret: string;
  readonly tls?: PeerTls | null;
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
  /** Opens and closes links if the replicated members have changed. */
  followMembers(): void;
  /** Repeats all handshakes, because what this node says of itself has changed. */
  reconnect(): void;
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

const UNCHANGING: NonNullable<TcpTransportOptions['membership']> = {
  known: () => ({ members: new Map(), appliedIndex: 0 }),
  own: () => ({ admittedIndex: null, address: null }),
  onRetired: () => undefined,
};

/** `start` rejects with the system's error if the port cannot be listened on. */
export const tcpTransport = (options: TcpTransportOptions): TcpTransport => new Transport(options);

class Transport implements TcpTransport {
  readonly #options: TcpTransportOptions;
  readonly #membership: typeof UNCHANGING;
  readonly #timing: PeerTiming;
  readonly #instance = randomBytes(16).toString('hex');
  readonly #links = new Map<NodeName, PeerLink>();
  readonly #handlers: Handlers = { message: () => undefined, bulk: () => undefined };
  readonly #roster: PeerRoster;
  readonly #acceptor: PeerAcceptor;
  readonly #server = createServer({ noDelay: true }, (socket) => this.#acceptor.accept(socket));
  /** The members that the links were last adjusted to. */
  #members: KnownMembers['members'];

  constructor(options: TcpTransportOptions) {
    const { node, secret, tls, logger, guard } = options;
    this.#options = options;
    this.#membership = options.membership ?? UNCHANGING;
    this.#timing = { ...PEER_TIMING, ...options.timing };
    this.#roster = new PeerRoster(node, options.peers, this.#membership.known);
    this.#members = new Map();
    this.#acceptor = new PeerAcceptor({
      secret,
      tls,
      logger,
      guard,
      timing: this.#timing,
      hello: () => this.#helloTo(''),
      isPeer: (name) => this.#links.has(name),
      objection: (theirs) => this.#roster.objectionTo(theirs),
      onAdmitted: (theirs) => {
        this.#roster.heard(theirs);
        this.#adjustLinks();
      },
      onOtherTier: (theirs) => options.onDialledByOtherTier?.(theirs),
      isPeerHost: (host) => [...this.#links.values()].some((link) => link.isAt(host)),
      answerTimes: () => ownAnswerTimes(this.#links),
      nowMs: () => performance.now(),
      onMessage: (from, payload) => dispatch(this.#handlers, from, payload, logger),
    });
  }

  send(to: NodeName, message: PeerMessage): void {
    const link = this.#links.get(to);
    if (link === undefined) return;
    const frame = frameOf(encodePeerMessage(message));
    if (fitsIntoFrame(frame)) link.send(frame, isNews(message));
    else {
      const fields = { peer: to, kind: message.kind, bytes: frame.bytes };
      this.#options.logger.error(fields, 'a message too large for a frame was dropped');
    }
  }

  onMessage(handler: Handlers['message']): void {
    this.#handlers.message = handler;
  }

  sendBulk(to: NodeName, bytes: Uint8Array): void {
    const link = this.#links.get(to);
    if (link !== undefined && link.status().queuedBytes <= BULK_QUEUED_BYTES)
      link.send(frameOf([Buffer.from([FRAME.bulk]), bytes]), true);
  }

  onBulk(handler: Handlers['bulk']): void {
    this.#handlers.bulk = handler;
  }

  async start(): Promise<void> {
    const { listen, logger } = this.#options;
    this.#server.listen({ host: listen.host, port: listen.port });
    await once(this.#server, 'listening');
    this.#server.on('error', (error) =>
      logger.error({ err: error }, 'the peer port could not accept a connection'),
    );
    this.#members = this.#membership.known().members;
    this.#adjustLinks();
  }

  address(): PeerAddress | null {
    const bound = this.#server.address();
    return bound === null || typeof bound === 'string' ? null : { host: bound.address, port: bound.port };
  }

  peers(): ReadonlyMap<NodeName, PeerLinkStatus> {
    return new Map([...this.#links].map(([name, link]) => [name, link.status()]));
  }

  answerTimes(): ReadonlyMap<NodeName, AnswerTimes> {
    return allAnswerTimes(this.#options.node, this.#links);
  }

  followMembers(): void {
    const before = this.#members;
    const { members } = this.#membership.known();
    if (members === before) return;
    this.#members = members;
    for (const [name, link] of this.#links) {
      const former = before.get(name);
      const present = members.get(name);
      // The process at the other end may be the one that was replaced.
      if ((former?.sinceIndex ?? 0) !== (present?.sinceIndex ?? 0))
        this.#reconnect(name, 'the members have changed');
      else if (former?.addresses?.peer !== present?.addresses?.peer && !link.status().connected)
        link.redial('its address has changed');
    }
    this.#adjustLinks();
  }

  reconnect(): void {
    for (const name of this.#links.keys()) this.#reconnect(name, 'this node was admitted');
  }

  async close(): Promise<void> {
    this.#handlers.message = () => undefined;
    this.#handlers.bulk = () => undefined;
    const stopped = this.#server.listening ? once(this.#server, 'close') : Promise.resolve();
    this.#server.close();
    await Promise.all([this.#acceptor.close(), ...[...this.#links.values()].map((link) => link.close())]);
    await stopped;
  }

  #reconnect(peer: NodeName, why: string): void {
    this.#acceptor.disconnect(peer, why);
    this.#links.get(peer)?.redial(why);
  }

  #adjustLinks(): void {
    if (!this.#server.listening) return;
    const { secret, tls, logger } = this.#options;
    const peers = this.#roster.peers();
    for (const [peer, link] of this.#links) {
      if (peers.has(peer)) continue;
      this.#links.delete(peer);
      this.#acceptor.disconnect(peer, 'it is no node of this tier');
      void link.close();
    }
    for (const peer of peers) {
      if (this.#links.has(peer)) continue;
      const link = new PeerLink({
        peer,
        secret,
        tls,
        logger,
        timing: this.#timing,
        random: Math.random,
        addresses: () => this.#roster.addressesOf(peer),
        hello: () => this.#helloTo(peer),
        objection: (theirs) => this.#roster.retirementOf(theirs),
        onOtherTier: (theirs) => this.#options.onOtherTier?.(peer, theirs),
        onRetired: () => this.#membership.onRetired(peer),
      });
      this.#links.set(peer, link);
      link.start();
    }
  }

  #helloTo(to: string): Hello {
    const { node, release, tierId, tierLevel } = this.#options;
    return {
      protocolVersion: PROTOCOL_VERSION,
      node,
      to,
      release,
      featureLevel: FEATURE_LEVEL,
      tierId: tierId(),
      tierLevel: tierLevel(),
      ...this.#membership.own(),
      instance: this.#instance,
      nonce: randomBytes(32).toString('hex'),
    };
  }
}
