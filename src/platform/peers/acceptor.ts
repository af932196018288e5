/**
 * Accepts connections from peers. No message is read from a connection until its node has proven that it knows the
 * secret. At most one connection per node is kept: a second process with the same name is refused while the first is
 * active.
 *
 * Each address of a configured node has its own quota of pending handshakes, and all other addresses share one. When a
 * quota is full, an older handshake is dropped. So unauthenticated clients cannot lock a node out.
 */

import type { Socket } from 'node:net';
import { unreachable } from '../../core/primitives/assert.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { Handshaker, type ListenerTls, tlsRefusalText } from '../../net/inbound/handshaker.ts';
import { createLogThrottle } from '../log-throttle.ts';
import type { Logger } from '../logger.ts';
import { type AnswerTimes, pongFrame } from './answer-times.ts';
import { openPeerConnection, type PeerConnection, type PeerTiming } from './connection.ts';
import { bareFrame, FRAME, frameOf, jsonFrame } from './frames.ts';
import {
  areOfTwoTiers,
  CONFIGURATION_CHECK,
  type Hello,
  isProof,
  objectionTo,
  PEER_REFUSALS,
  type PeerRefusal,
  proofOf,
  readHello,
  readRefusal,
} from './handshake.ts';

const REPEATED_LINE_MS = 10_000;
/** The quota of pending handshakes from one node's address. All nodes of a tier may share one address. */
export const HANDSHAKES_PER_NODE_ADDRESS = 16;
/** The key of the quota that all other addresses share. */
const UNAUTHENTICATED = 'strangers';
/** A node's connection is closed after this many periods of `silenceMs` without a complete frame. */
const SILENT_CHECKS = 3;

export type PeerGuard = {
  readonly onRefusedLogin: () => void;
  readonly onCut: (reason: 'tooManyConnections' | 'slowRequest') => void;
};

/** The socket's remote IP address, without the prefix that a dual-stack socket puts before an IPv4 address. */
const hostOf = (socket: Socket): string => (socket.remoteAddress ?? '').replace(/^::ffff:/, '');

type PeerAcceptorOptions = {
  readonly secret: string;
  readonly tls?: ListenerTls | null | undefined;
  readonly hello: () => Hello;
  readonly isPeer: (node: NodeName) => boolean;
  /** Why this node must not talk to the process that has sent this hello, if there is a reason. */
  readonly objection: (theirs: Hello) => PeerRefusal | null;
  readonly onAdmitted: (theirs: Hello) => void;
  /** Called when a node of another tier has proven the secret. That node is refused. */
  readonly onOtherTier: (theirs: Hello) => void;
  /** True for an IP address at which this node dials a peer. */
  readonly isPeerHost: (host: string) => boolean;
  readonly guard: PeerGuard | undefined;
  /** The round-trip times of this node's own pings. */
  readonly answerTimes: () => AnswerTimes;
  /** Handles one message. Returns null, or why the message is invalid. */
  readonly onMessage: (from: NodeName, payload: Buffer) => string | null;
  readonly timing: PeerTiming;
  readonly logger: Logger;
  readonly nowMs: () => number;
};

type Accepted = { readonly connection: PeerConnection; readonly instance: string; heardMs: number };

type Stage =
  | { readonly kind: 'awaitingHello' }
  | { readonly kind: 'awaitingProof'; readonly own: Hello; readonly theirs: Hello; readonly expected: Buffer }
  | { readonly kind: 'ready'; readonly node: NodeName; readonly accepted: Accepted };

/** An incoming connection, and its stage in the handshake. */
type Incoming = {
  readonly connection: PeerConnection;
  readonly socket: Socket;
  readonly quota: string;
  stage: Stage;
  /** The handshake ended in a refusal, which has its own log line. */
  isRefusalLogged?: true;
};

export class PeerAcceptor {
  readonly #options: PeerAcceptorOptions;
  readonly #mayLog = createLogThrottle(REPEATED_LINE_MS);
  /** Authenticated connections, by node. */
  readonly #ready = new Map<NodeName, Accepted>();
  readonly #incoming = new Set<Incoming>();
  /** The address from which each node last authenticated. Behind NAT it differs from the one at which the node is dialled. */
  readonly #provenHosts = new Map<NodeName, string>();

  /** The sockets that have not finished their TLS handshake, each with its quota. */
  readonly #securing = new Map<Socket, string>();
  readonly #handshaker: Handshaker | null;

  constructor(options: PeerAcceptorOptions) {
    this.#options = options;
    this.#handshaker = options.tls == null ? null : new Handshaker(options.tls);
  }

  accept(socket: Socket): void {
    const host = hostOf(socket);
    const isOfNode = this.#options.isPeerHost(host) || [...this.#provenHosts.values()].includes(host);
    const quota = isOfNode ? host : UNAUTHENTICATED;
    this.#makeRoom(quota);
    if (this.#handshaker === null) this.#open(socket, quota);
    else this.#secure(this.#handshaker, socket, quota);
  }

  #secure(handshaker: Handshaker, socket: Socket, quota: string): void {
    const { guard, timing } = this.#options;
    const remote = hostOf(socket);
    const timer = setTimeout(() => socket.destroy(), timing.handshakeMs);
    const settle = (): void => {
      clearTimeout(timer);
      this.#securing.delete(socket);
    };
    this.#securing.set(socket.once('close', settle), quota);
    handshaker.receive(socket, {
      plainRefusal: Buffer.concat(jsonFrame(FRAME.refused, { code: 'needsTls' }).parts),
      onOpen: (stream) => {
        settle();
        this.#open(stream, quota);
      },
      onRefused: (refusal) => {
        guard?.onRefusedLogin();
        const fields = { event: 'login.refused', listener: 'peer', remote, ...refusal };
        this.#warn(refusal.why, fields, `refused a connection from ${remote}: ${tlsRefusalText(refusal)}`);
      },
    });
  }

  #open(socket: Socket, quota: string): void {
    const connection = openPeerConnection(socket, {
      onFrame: (payload) => this.#receive(incoming, payload),
      onDrain: () => undefined,
      onEnd: (why) => {
        clearTimeout(timer);
        this.#ended(incoming, why);
      },
    });
    const incoming: Incoming = { connection, socket, quota, stage: { kind: 'awaitingHello' } };
    const timeLimit = (): void => {
      if (incoming.stage.kind === 'ready') return;
      this.#options.guard?.onCut('slowRequest');
      connection.destroy('it did not prove itself in time');
    };
    const timer = setTimeout(timeLimit, this.#options.timing.handshakeMs);
    this.#incoming.add(incoming);
  }

  /** Ends the node's connection, so that its next handshake is judged anew. */
  disconnect(node: NodeName, why: string): void {
    this.#ready.get(node)?.connection.destroy(why);
    this.#ready.delete(node);
    this.#provenHosts.delete(node);
  }

  async close(): Promise<void> {
    const closing = [...this.#incoming].map(({ connection }) => connection);
    for (const connection of closing) connection.destroy('this node closes');
    for (const socket of this.#securing.keys()) socket.destroy();
    await Promise.all(closing.map(({ closed }) => closed));
  }

  #makeRoom(quota: string): void {
    const rivals = [...this.#incoming].filter(
      (incoming) => incoming.quota === quota && incoming.stage.kind !== 'ready' && !incoming.socket.destroyed,
    );
    const securing = [...this.#securing].flatMap(([socket, of]) =>
      of === quota && !socket.destroyed ? socket : [],
    );
    const most = quota === UNAUTHENTICATED ? LIMITS.peerHandshakes : HANDSHAKES_PER_NODE_ADDRESS;
    if (rivals.length + securing.length < most) return;
    // A real node sends its hello at once, so drop the oldest connection that has sent none.
    const oldest = rivals.find(({ stage }) => stage.kind === 'awaitingHello') ?? rivals[0];
    this.#options.guard?.onCut('tooManyConnections');
    if (securing.length > 0) securing[0]?.destroy();
    else oldest?.connection.destroy('too many have not proven yet that they are nodes');
  }

  /**
   * Closes the connection when it stays silent. Only complete frames count as activity, so that a frame that never ends
   * cannot hold its memory forever.
   */
  #endWhenSilent(socket: Socket, accepted: Accepted): void {
    let { heardMs } = accepted;
    let silentChecks = 0;
    const timer = setInterval(() => {
      silentChecks = accepted.heardMs === heardMs ? silentChecks + 1 : 0;
      heardMs = accepted.heardMs;
      if (silentChecks >= SILENT_CHECKS) accepted.connection.destroy('it fell silent');
    }, this.#options.timing.silenceMs);
    socket.once('close', () => clearInterval(timer));
  }

  /** Handles a frame. Returns what is wrong with it, or null if it is valid. */
  #receive(incoming: Incoming, payload: Buffer): string | null {
    const { connection, stage } = incoming;
    switch (stage.kind) {
      case 'awaitingHello':
        return this.#greet(incoming, payload);
      case 'awaitingProof':
        if (payload[0] === FRAME.refused) return this.#refusedBy(incoming, stage.theirs, payload);
        if (payload[0] !== FRAME.proof) return 'an answer that is no proof';
        if (isProof(payload, stage.expected)) this.#admit(incoming, stage.own, stage.theirs);
        else this.#refuse(incoming, stage.theirs, 'wrongSecret');
        return null;
      case 'ready':
        stage.accepted.heardMs = this.#options.nowMs();
        if (payload[0] !== FRAME.ping) return this.#options.onMessage(stage.node, payload);
        if (connection.pendingBytes() > LIMITS.peerHandshakeFrameBytes)
          return 'pings whose answers are not read';
        connection.write([pongFrame(this.#options.answerTimes())]);
        return null;
      default:
        return unreachable(stage);
    }
  }

  #greet(incoming: Incoming, payload: Buffer): string | null {
    const { secret, hello } = this.#options;
    const theirs = payload[0] === FRAME.hello ? readHello(payload) : null;
    if (theirs === null) return 'a greeting that is no hello';
    const own = { ...hello(), to: theirs.node };
    const frame = jsonFrame(FRAME.hello, own);
    const hellos = { dialler: payload, acceptor: Buffer.concat(frame.parts.slice(1)) };
    const binding = incoming.connection.channelBinding();
    const proof = proofOf(secret, 'acceptor', hellos, binding);
    incoming.connection.write([frame, frameOf([Buffer.from([FRAME.proof]), proof])]);
    incoming.stage = {
      kind: 'awaitingProof',
      own,
      theirs,
      expected: proofOf(secret, 'dialler', hellos, binding),
    };
    return null;
  }

  /** Admits or refuses a node that has proven the secret. */
  #admit(incoming: Incoming, own: Hello, theirs: Hello): void {
    const { nowMs, timing, logger } = this.#options;
    const { connection, socket } = incoming;
    const { node, instance } = theirs;
    if (node === CONFIGURATION_CHECK) {
      // The check has read the hello, which is all that it wants. It is no refused login.
      incoming.isRefusalLogged = true;
      connection.end();
      return;
    }
    const former = this.#ready.get(node);
    const isHeard = former !== undefined && nowMs() - former.heardMs < timing.silenceMs;
    if (areOfTwoTiers(own, theirs)) this.#options.onOtherTier(theirs);
    let objection = objectionTo(own, theirs);
    if (objection === null && theirs.to !== own.node) objection = 'otherNode';
    objection ??= this.#options.objection(theirs);
    if (objection === null && isHeard && former.instance !== instance) objection = 'duplicateName';
    if (objection !== null) {
      this.#refuse(incoming, theirs, objection);
      return;
    }
    former?.connection.destroy('replaced by a newer connection');
    const accepted = { connection, instance, heardMs: nowMs() };
    this.#ready.set(node, accepted);
    incoming.stage = { kind: 'ready', node, accepted };
    connection.allowLargeFrames();
    connection.write([bareFrame(FRAME.welcome)]);
    this.#provenHosts.set(node, hostOf(socket));
    this.#endWhenSilent(socket, accepted);
    logger.info({ peer: node, remote: connection.remote() }, `${node} is connected`);
    this.#options.onAdmitted(theirs);
  }

  #refuse(incoming: Incoming, theirs: Hello, code: PeerRefusal): void {
    const { connection } = incoming;
    const remote = connection.remote();
    const { node } = theirs;
    const meaning =
      code === 'duplicateName'
        ? `two nodes call themselves ${node}; the one at ${remote} was refused, the other stays`
        : `refused a connection from ${remote}, which calls itself ${node}: ${PEER_REFUSALS[code]}`;
    this.#noteRefusal({ peer: node, remote, code }, meaning);
    incoming.isRefusalLogged = true;
    connection.refuse(code);
  }

  /** The dialling node found a problem first, and has refused this node. */
  #refusedBy(incoming: Incoming, theirs: Hello, payload: Buffer): string {
    const code = readRefusal(payload);
    const remote = incoming.connection.remote();
    const meaning = code === null ? 'no reason that is known here' : PEER_REFUSALS[code];
    const who = code === 'duplicateName' ? `two nodes call themselves ${theirs.node}; ` : '';
    const message = `${who}${theirs.node} at ${remote} refused this node: ${meaning}`;
    this.#noteRefusal({ peer: theirs.node, remote, code }, message);
    incoming.isRefusalLogged = true;
    return 'refused by the other side';
  }

  #ended(incoming: Incoming, why: string): void {
    const { stage, connection } = incoming;
    const remote = connection.remote();
    this.#incoming.delete(incoming);
    if (stage.kind === 'ready') {
      if (this.#ready.get(stage.node) === stage.accepted) this.#ready.delete(stage.node);
      const message = `the connection from ${stage.node} has ended: ${why}`;
      this.#options.logger.info({ peer: stage.node, remote, why }, message);
    } else if (incoming.isRefusalLogged !== true) {
      const message = `a connection from ${remote} was closed before it proved itself: ${why}`;
      this.#warn(`unproven ${why}`, { remote, why }, message);
    }
  }

  #noteRefusal(
    fields: { readonly peer: NodeName; readonly remote: string; readonly code: PeerRefusal | null },
    message: string,
  ): void {
    const { guard, isPeer } = this.#options;
    guard?.onRefusedLogin();
    // An unauthenticated client may claim a new name each time, so unknown names share one key.
    const key = `${fields.code} ${isPeer(fields.peer) ? fields.peer : ''}`;
    this.#warn(key, { event: 'login.refused', listener: 'peer', ...fields }, message);
  }

  #warn(key: string, fields: object, message: string): void {
    if (this.#mayLog(key, this.#options.nowMs())) this.#options.logger.warn(fields, message);
  }
}
