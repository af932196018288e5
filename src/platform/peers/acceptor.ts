/**
 * The side that peers dial. Nothing of a connection is read as a message before its node has proven the secret, and
 * at most one connection per node is kept: a second process of the same name is refused while the first is heard.
 *
 * Each address of a configured node has places of its own for handshakes, and all other addresses share some. Where the
 * places are taken, an older handshake gives way. So strangers cannot keep a node out.
 */

import type { Socket } from 'node:net';
import { unreachable } from '../../core/primitives/assert.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { createLogThrottle } from '../log-throttle.ts';
import type { Logger } from '../logger.ts';
import { type AnswerTimes, pongFrame } from './answer-times.ts';
import { openPeerConnection, type PeerConnection, type PeerTiming } from './connection.ts';
import { bareFrame, FRAME, frameOf, jsonFrame } from './frames.ts';
import {
  type Hello,
  isProof,
  objectionTo,
  PEER_REFUSALS,
  type PeerRefusal,
  proofOf,
  readHello,
  readRefusal,
  toldCode,
} from './handshake.ts';

const REPEATED_LINE_MS = 10_000;
/** Places for the handshakes from one address of a node. All nodes of a tier may stand behind one address. */
export const HANDSHAKES_PER_NODE_ADDRESS = 16;
/** The name of the places that all other addresses share. */
const UNAUTHENTICATED = 'strangers';
/** A node's connection ends after so many times of silence without a complete frame. */
const SILENT_CHECKS = 3;

export type PeerGuard = {
  readonly onRefusedLogin: () => void;
  readonly onCut: (reason: 'tooManyConnections' | 'slowRequest') => void;
};

/** A socket of both families reports an IPv4 address with a prefix. */
const hostOf = (socket: Socket): string => (socket.remoteAddress ?? '').replace(/^::ffff:/, '');

type PeerAcceptorOptions = {
  readonly secret: string;
  readonly hello: () => Hello;
  readonly isPeer: (node: NodeName) => boolean;
  /** True for an IP address at which this node dials a peer. */
  readonly isPeerHost: (host: string) => boolean;
  readonly guard: PeerGuard | undefined;
  /** Of this node's own pings. */
  readonly answerTimes: () => AnswerTimes;
  /** One message; a returned string says why it makes no sense. */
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

/** A connection and how far it has come. */
type Guest = {
  readonly connection: PeerConnection;
  readonly socket: Socket;
  readonly places: string;
  stage: Stage;
};

export class PeerAcceptor {
  readonly #options: PeerAcceptorOptions;
  readonly #mayLog = createLogThrottle(REPEATED_LINE_MS);
  /** Connections that have proven themselves, by node. */
  readonly #ready = new Map<NodeName, Accepted>();
  readonly #guests = new Set<Guest>();
  /** Where each node last proved itself from. Behind address translation that is not where it is dialled. */
  readonly #provenHosts = new Map<NodeName, string>();

  constructor(options: PeerAcceptorOptions) {
    this.#options = options;
  }

  accept(socket: Socket): void {
    const host = hostOf(socket);
    const isOfNode = this.#options.isPeerHost(host) || [...this.#provenHosts.values()].includes(host);
    const places = isOfNode ? host : UNAUTHENTICATED;
    this.#makeRoom(places);
    const connection = openPeerConnection(socket, {
      onFrame: (payload) => this.#receive(guest, payload),
      onDrain: () => undefined,
      onEnd: (why) => {
        clearTimeout(timer);
        this.#ended(guest, why);
      },
    });
    const guest: Guest = { connection, socket, places, stage: { kind: 'awaitingHello' } };
    const timeLimit = (): void => {
      if (guest.stage.kind === 'ready') return;
      this.#options.guard?.onCut('slowRequest');
      connection.destroy('it did not prove itself in time');
    };
    const timer = setTimeout(timeLimit, this.#options.timing.handshakeMs);
    this.#guests.add(guest);
  }

  async close(): Promise<void> {
    const closing = [...this.#guests].map(({ connection }) => connection);
    for (const connection of closing) connection.destroy('this node closes');
    await Promise.all(closing.map(({ closed }) => closed));
  }

  #makeRoom(places: string): void {
    const rivals = [...this.#guests].filter(
      (guest) => guest.places === places && guest.stage.kind !== 'ready' && !guest.socket.destroyed,
    );
    if (rivals.length < (places === UNAUTHENTICATED ? LIMITS.peerHandshakes : HANDSHAKES_PER_NODE_ADDRESS)) return;
    // A node says hello at once, so the oldest that has not is the least likely to be one.
    const oldest = rivals.find(({ stage }) => stage.kind === 'awaitingHello') ?? rivals[0];
    this.#options.guard?.onCut('tooManyConnections');
    oldest?.connection.destroy('too many have not proven yet that they are nodes');
  }

  /** Only complete frames count, so that one which never ends does not keep its memory. */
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

  /** Says what is wrong with a frame; null for one that is in order. */
  #receive(guest: Guest, payload: Buffer): string | null {
    const { connection, stage } = guest;
    switch (stage.kind) {
      case 'awaitingHello':
        return this.#greet(guest, payload);
      case 'awaitingProof':
        if (payload[0] === FRAME.refused) return this.#refusedBy(guest, stage.theirs, payload);
        if (payload[0] !== FRAME.proof) return 'an answer that is no proof';
        if (isProof(payload, stage.expected)) this.#admit(guest, stage.own, stage.theirs);
        else this.#refuse(guest, stage.theirs, 'wrongSecret');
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

  #greet(guest: Guest, payload: Buffer): string | null {
    const { secret, hello } = this.#options;
    const theirs = payload[0] === FRAME.hello ? readHello(payload) : null;
    if (theirs === null) return 'a greeting that is no hello';
    const own = { ...hello(), to: theirs.node };
    const frame = jsonFrame(FRAME.hello, own);
    const hellos = { dialler: payload, acceptor: Buffer.concat(frame.parts.slice(1)) };
    const proof = proofOf(secret, 'acceptor', hellos);
    guest.connection.write([frame, frameOf([Buffer.from([FRAME.proof]), proof])]);
    guest.stage = { kind: 'awaitingProof', own, theirs, expected: proofOf(secret, 'dialler', hellos) };
    return null;
  }

  /** Judges a node that has proven the secret. */
  #admit(guest: Guest, own: Hello, theirs: Hello): void {
    const { isPeer, nowMs, timing, logger } = this.#options;
    const { connection, socket } = guest;
    const { node, instance } = theirs;
    const former = this.#ready.get(node);
    const isHeard = former !== undefined && nowMs() - former.heardMs < timing.silenceMs;
    let objection = objectionTo(own, theirs);
    if (objection === null && theirs.to !== own.node) objection = 'otherNode';
    if (objection === null && !isPeer(node)) objection = 'unknownNode';
    if (objection === null && isHeard && former.instance !== instance) objection = 'duplicateName';
    if (objection !== null) {
      this.#refuse(guest, theirs, objection);
      return;
    }
    former?.connection.destroy('replaced by a newer connection');
    const accepted = { connection, instance, heardMs: nowMs() };
    this.#ready.set(node, accepted);
    guest.stage = { kind: 'ready', node, accepted };
    connection.allowLargeFrames();
    connection.write([bareFrame(FRAME.welcome)]);
    this.#provenHosts.set(node, hostOf(socket));
    this.#endWhenSilent(socket, accepted);
    logger.info({ peer: node, remote: connection.remote() }, `${node} is connected`);
  }

  #refuse({ connection }: Guest, theirs: Hello, code: PeerRefusal): void {
    const remote = connection.remote();
    const { node } = theirs;
    const meaning =
      code === 'duplicateName'
        ? `two nodes call themselves ${node}; the one at ${remote} was refused, the other stays`
        : `refused a connection from ${remote}, which calls itself ${node}: ${PEER_REFUSALS[code]}`;
    this.#noteRefusal({ peer: node, remote, code }, meaning);
    connection.refuse(code, toldCode(code, theirs));
  }

  /** The dialler saw first what is wrong. */
  #refusedBy({ connection }: Guest, theirs: Hello, payload: Buffer): string {
    const code = readRefusal(payload);
    const remote = connection.remote();
    const meaning = code === null ? 'no reason that is known here' : PEER_REFUSALS[code];
    const who = code === 'duplicateName' ? `two nodes call themselves ${theirs.node}; ` : '';
    const message = `${who}${theirs.node} at ${remote} refused this node: ${meaning}`;
    this.#noteRefusal({ peer: theirs.node, remote, code }, message);
    return 'refused by the other side';
  }

  #ended(guest: Guest, why: string): void {
    const { stage, connection } = guest;
    const remote = connection.remote();
    this.#guests.delete(guest);
    if (stage.kind === 'ready') {
      if (this.#ready.get(stage.node) === stage.accepted) this.#ready.delete(stage.node);
      const message = `the connection from ${stage.node} has ended: ${why}`;
      this.#options.logger.info({ peer: stage.node, remote, why }, message);
    } else if (!why.startsWith('refused')) {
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
    // A stranger may give another name each time.
    const key = `${fields.code} ${isPeer(fields.peer) ? fields.peer : ''}`;
    this.#warn(key, { event: 'login.refused', listener: 'peer', ...fields }, message);
  }

  #warn(key: string, fields: object, message: string): void {
    if (this.#mayLog(key, this.#options.nowMs())) this.#options.logger.warn(fields, message);
  }
}
