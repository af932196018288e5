/**
 * The outgoing connection to one peer: it dials, authenticates, sends, and redials when the connection is lost.
 * Messages travel on the connection that their sender dialled, so the other direction has its own.
 *
 * Pings measure the round trip for operators. They also detect connections that died silently, as after a cut cable or
 * a power loss. Such a connection is redialled at once, instead of waiting minutes for TCP's own retries.
 */

import { performance } from 'node:perf_hooks';
import { unreachable } from '../../core/primitives/assert.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { pauseMs } from '../../core/primitives/instant.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { resolver } from '../../net/outbound/resolver.ts';
import type { Logger } from '../logger.ts';
import { type PingAnswers, PingTimes } from './answer-times.ts';
import {
  openPeerConnection,
  type PeerAddress,
  type PeerConnection,
  type PeerTiming,
  type PeerTls,
} from './connection.ts';
import { bareFrame, FRAME, type Frame, frameOf, jsonFrame } from './frames.ts';
import {
  areOfTwoTiers,
  type Hello,
  isProof,
  objectionTo,
  PEER_REFUSALS,
  type PeerRefusal,
  proofOf,
  readHello,
  readRefusal,
} from './handshake.ts';

/**
 * The send queue for one peer, bounded in bytes. The oldest frames are dropped first, because Raft resends what still
 * matters.
 */
type PeerQueue = {
  /** Returns how many older frames were dropped. */
  push(frame: Frame): number;
  /** Takes frames from the front until `bytes` are reached. */
  take(bytes: number): readonly Frame[];
  /** Drops everything; returns how many frames that were. */
  clear(): number;
  bytes(): number;
};

export function createPeerQueue(limitBytes: number = LIMITS.peerQueueBytes): PeerQueue {
  let frames: Frame[] = [];
  let head = 0;
  let bytes = 0;

  const shift = (): Frame | undefined => {
    const frame = frames[head];
    if (frame === undefined) return undefined;
    head += 1;
    bytes -= frame.bytes;
    if (head === frames.length || head > 1_024) {
      frames = frames.slice(head);
      head = 0;
    }
    return frame;
  };

  return {
    push: (frame) => {
      frames.push(frame);
      bytes += frame.bytes;
      let dropped = 0;
      while (bytes > limitBytes && shift() !== undefined) dropped += 1;
      return dropped;
    },
    take: (wanted) => {
      const taken: Frame[] = [];
      for (let takenBytes = 0; takenBytes < wanted; ) {
        const frame = shift();
        if (frame === undefined) break;
        taken.push(frame);
        takenBytes += frame.bytes;
      }
      return taken;
    },
    clear: () => {
      const dropped = frames.length - head;
      frames = [];
      head = 0;
      bytes = 0;
      return dropped;
    },
    bytes: () => bytes,
  };
}

type PeerLinkOptions = {
  readonly peer: NodeName;
  /** The addresses at which the peer may be, the most likely first. Called at every dial. */
  readonly addresses: () => readonly PeerAddress[];
  /** Why this node must not talk to the process that has sent this hello, if there is a reason. */
  readonly objection: (theirs: Hello) => PeerRefusal | null;
  /** Called when the peer, having proven the secret, says that this node was removed or replaced. */
  readonly onRetired: () => void;
  /** Called when a node of another tier answers at the peer's address, and has proven the secret. */
  readonly onOtherTier?: (theirs: Hello) => void;
  /** Called when a dial fails although a process has accepted the connection, and has answered or closed it in time. */
  readonly onTurnedAway?: (why: string) => void;
  /** Called when the peer's host answers a dial, and says that nothing listens at the port. */
  readonly onPortClosed?: () => void;
  readonly secret: string;
  readonly tls?: PeerTls | null | undefined;
  /** A fresh hello, with a nonce of its own. */
  readonly hello: () => Hello;
  readonly timing: PeerTiming;
  readonly logger: Logger;
  /** Uniform in [0, 1), to spread the dials of many nodes. */
  readonly random: () => number;
};

export type PeerLinkStatus = {
  readonly connected: boolean;
  /** The id of the peer's Raft group at the last handshake; null before the first, or if the peer has none yet. */
  readonly tierId: string | null;
  /** The peer's release at the last handshake; see {@link Hello}. */
  readonly release: string | null;
  readonly featureLevel: number | null;
  readonly queuedBytes: number;
  readonly sentMessages: number;
  readonly droppedMessages: number;
  /** Why there is no connection; null while there is one. */
  readonly problem: string | null;
  /** Why the connection is in plain text although this node has TLS; absent otherwise. */
  readonly whyPlain?: string;
};

type Stage =
  | { readonly kind: 'idle' }
  | { readonly kind: 'greeting'; readonly hello: Buffer }
  | { readonly kind: 'proving'; readonly hello: Buffer; readonly theirs: Hello; readonly theirHello: Buffer }
  | { readonly kind: 'awaitingWelcome'; readonly theirs: Hello }
  | { readonly kind: 'ready' };

/** After this many failed dials, the backoff is at its longest. */
const MOST_FAILURES = 16;
const IDLE: Stage = { kind: 'idle' };

export class PeerLink {
  readonly #options: PeerLinkOptions;
  readonly #queue = createPeerQueue();
  #stage: Stage = IDLE;
  #connection: PeerConnection | null = null;
  /** The timer for the next dial, or the timeout of the current handshake. */
  #timer: NodeJS.Timeout | undefined;
  #pingTimer: NodeJS.Timeout | undefined;
  #unansweredPings = 0;
  #pings = new PingTimes();
  #failures = 0;
  /** Which of the peer's addresses is dialled. A dial that fails moves on to the next one. */
  #attempt = 0;
  /** Why the last TLS handshake failed, while this link uses plain text instead. Each new connection tries TLS first. */
  #whyPlain: string | null = null;
  #flushIsDue = false;
  #lateFlush: NodeJS.Immediate | undefined;
  #isClosed = false;
  #problem: string | null = 'not dialled yet';
  /** What the peer said at the last handshake that succeeded. */
  #said: Hello | null = null;
  #sentMessages = 0;
  #droppedMessages = 0;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
  }

  start(): void {
    this.#dial();
  }

  /**
   * Queues the frame, or drops it if there is no connection. A frame that `mayWait` is written after this turn's
   * answers to clients, together with whatever is queued by then. Any other frame is written at the end of the current
   * callback.
   */
  send(frame: Frame, mayWait: boolean): void {
    if (this.#stage.kind !== 'ready') {
      this.#droppedMessages += 1;
      return;
    }
    this.#droppedMessages += this.#queue.push(frame);
    // One write for everything that is sent within one turn.
    if (mayWait) this.#lateFlush ??= setImmediate(() => this.#flush());
    else if (!this.#flushIsDue) {
      this.#flushIsDue = true;
      process.nextTick(() => this.#flush());
    }
  }

  /** True for an IP address at which the peer is dialled. */
  isAt(host: string): boolean {
    return this.#options
      .addresses()
      .some((declared) => declared.host === host || resolver.knownAddresses(declared.host).includes(host));
  }

  /** Ends the connection, if there is one, and dials the peer's first address without the backoff. */
  redial(why: string): void {
    this.#failures = 0;
    this.#attempt = this.#stage.kind === 'idle' || this.#stage.kind === 'ready' ? 0 : -1;
    if (this.#connection !== null) this.#connection.destroy(why);
    else if (!this.#isClosed) {
      clearTimeout(this.#timer);
      this.#dial();
    }
  }

  status(): PeerLinkStatus {
    return {
      connected: this.#stage.kind === 'ready',
      tierId: this.#said?.tierId ?? null,
      release: this.#said?.release ?? null,
      featureLevel: this.#said?.featureLevel ?? null,
      queuedBytes: this.#queue.bytes() + (this.#connection?.pendingBytes() ?? 0),
      sentMessages: this.#sentMessages,
      droppedMessages: this.#droppedMessages,
      problem: this.#problem,
      ...(this.#stage.kind === 'ready' && this.#whyPlain !== null && { whyPlain: this.#whyPlain }),
    };
  }

  /** The latest round-trip times, or null while the peer does not answer pings. */
  answers(): PingAnswers | null {
    return this.#stage.kind === 'ready' ? this.#pings.answers() : null;
  }

  /** Closes the link, after a brief attempt to write out what is queued. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#flush();
    const connection = this.#connection;
    if (this.#stage.kind === 'ready') connection?.end();
    else connection?.destroy('this node closes');
    await connection?.closed;
  }

  #flush(): void {
    this.#flushIsDue = false;
    clearImmediate(this.#lateFlush);
    this.#lateFlush = undefined;
    if (this.#connection === null || this.#stage.kind !== 'ready') return;
    const frames = this.#queue.take(LIMITS.peerBytesInSocket - this.#connection.pendingBytes());
    if (frames.length === 0) return;
    this.#connection.write(frames);
    this.#sentMessages += frames.length;
  }

  #dial(): void {
    const { hello, timing, tls } = this.#options;
    const addresses = this.#options.addresses();
    const target = addresses[this.#attempt % addresses.length];
    if (target === undefined) {
      this.#ended('its address is not known');
      return;
    }
    const frame = jsonFrame(FRAME.hello, hello());
    const isSecure = tls != null && this.#whyPlain === null;
    const socket = resolver.dial({ ...target, tls: isSecure ? tls.dialOptions : null });
    // A peer without TLS closes the connection at once. One that is down or silent says nothing about its TLS.
    let isAccepted = false;
    socket.once('connect', () => {
      isAccepted = true;
    });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED') this.#options.onPortClosed?.();
    });
    const connection = openPeerConnection(socket, {
      onFrame: (payload) => this.#receive(connection, payload),
      onDrain: () => this.#flush(),
      onEnd: (why) => {
        if (isAccepted && this.#stage.kind !== 'ready') this.#options.onTurnedAway?.(why.trim());
        if (isAccepted && isSecure && this.#stage.kind === 'greeting') this.#failedWithTls(why);
        else this.#ended(resolver.whyUnresolved(socket) ?? why);
      },
    });
    this.#connection = connection;
    this.#stage = { kind: 'greeting', hello: Buffer.concat(frame.parts.slice(1)) };
    connection.write([frame]);
    this.#timer = setTimeout(() => {
      isAccepted = false;
      connection.destroy(`no answer from ${target.host}:${target.port}`);
    }, timing.handshakeMs);
  }

  #failedWithTls(why: string): void {
    const problem = `TLS failed (${why.trim()}); check the section tls of both nodes`;
    if (this.#options.tls?.mode !== 'permissive' || this.#isClosed || this.#attempt < 0) {
      this.#ended(problem);
      return;
    }
    clearTimeout(this.#timer);
    this.#whyPlain = problem;
    this.#dial();
  }

  #ended(why: string): void {
    const { peer, timing, logger, random } = this.#options;
    clearTimeout(this.#timer);
    clearInterval(this.#pingTimer);
    this.#pings = new PingTimes();
    this.#whyPlain = null;
    this.#droppedMessages += this.#queue.clear();
    const wasReady = this.#stage.kind === 'ready';
    if (!wasReady) this.#attempt += 1;
    this.#stage = IDLE;
    this.#connection = null;
    if (this.#isClosed) return;
    // Report the problem of the first address, and log it only when it changes, not at every attempt.
    if (wasReady || (this.#attempt - 1) % Math.max(1, this.#options.addresses().length) === 0) {
      if (wasReady || this.#problem !== why) logger.warn({ peer, why }, `no connection to ${peer}: ${why}`);
      this.#problem = why;
    }
    const backoffMs = pauseMs(
      { first: timing.backoffShortestMs, longest: timing.backoffLongestMs },
      this.#failures + 1,
    );
    this.#failures = Math.min(this.#failures + 1, MOST_FAILURES);
    this.#timer = setTimeout(() => this.#dial(), backoffMs * (0.5 + random() / 2));
  }

  /** Handles a frame. Returns what is wrong with it, or null if it is valid. */
  #receive(connection: PeerConnection, payload: Buffer): string | null {
    if (payload[0] === FRAME.refused) return this.#refusedBy(payload);
    const stage = this.#stage;
    switch (stage.kind) {
      case 'idle':
        return 'a frame out of turn';
      case 'greeting': {
        const theirs = payload[0] === FRAME.hello ? readHello(payload) : null;
        if (theirs === null) return 'an answer that is no hello';
        this.#stage = { kind: 'proving', hello: stage.hello, theirs, theirHello: payload };
        return null;
      }
      case 'proving':
        if (payload[0] !== FRAME.proof) return 'an answer that is no proof';
        this.#prove(connection, stage, payload);
        return null;
      case 'awaitingWelcome':
        if (payload[0] !== FRAME.welcome) return 'an answer that is no welcome';
        this.#welcomed(connection, stage.theirs);
        return null;
      case 'ready':
        if (payload[0] !== FRAME.pong) return 'a frame out of turn';
        this.#unansweredPings = 0;
        this.#pings.answered(payload, performance.now());
        return null;
      default:
        return unreachable(stage);
    }
  }

  #prove(connection: PeerConnection, stage: Extract<Stage, { kind: 'proving' }>, payload: Buffer): void {
    const { secret, peer, hello } = this.#options;
    const hellos = { dialler: stage.hello, acceptor: stage.theirHello };
    const binding = connection.channelBinding();
    const isProven = isProof(payload, proofOf(secret, 'acceptor', hellos, binding));
    const proof = frameOf([Buffer.from([FRAME.proof]), proofOf(secret, 'dialler', hellos, binding)]);
    if (isProven && areOfTwoTiers(hello(), stage.theirs)) {
      this.#options.onOtherTier?.(stage.theirs);
      // Both sides refuse the connection. The proof is still sent, because a recovered tier dials no former node, and has
      // no other way to learn that one runs.
      connection.write([proof]);
    }
    const objection = !isProven
      ? 'wrongSecret'
      : (objectionTo(hello(), stage.theirs) ??
        (stage.theirs.node === peer ? this.#options.objection(stage.theirs) : 'otherNode'));
    if (objection !== null) {
      this.#failures = MOST_FAILURES;
      connection.refuse(objection);
      return;
    }
    connection.write([proof]);
    this.#stage = { kind: 'awaitingWelcome', theirs: stage.theirs };
  }

  #refusedBy(payload: Buffer): string {
    const code = readRefusal(payload);
    this.#failures = MOST_FAILURES;
    if (code === 'retired' && this.#stage.kind === 'awaitingWelcome') this.#options.onRetired();
    if (code === null) return 'it refused for a reason that is not known here';
    const who = code === 'duplicateName' ? `two nodes call themselves ${this.#options.hello().node}; ` : '';
    return `${who}it refused: ${PEER_REFUSALS[code]} (${code})`;
  }

  #welcomed(connection: PeerConnection, theirs: Hello): void {
    const { peer, timing, logger } = this.#options;
    clearTimeout(this.#timer);
    this.#stage = { kind: 'ready' };
    this.#failures = 0;
    this.#unansweredPings = 0;
    this.#problem = null;
    this.#said = theirs;
    logger.info({ peer, remote: connection.remote() }, `connected to ${peer}`);
    this.#pingTimer = setInterval(() => {
      // Counted by pings, not by time, so that a stall of this process does not look like silence of the peer.
      if (this.#unansweredPings >= timing.pingsUnanswered) {
        connection.destroy('it answers no pings');
        return;
      }
      this.#unansweredPings += 1;
      this.#pings.sent(performance.now());
      connection.write([bareFrame(FRAME.ping)]);
    }, timing.pingEveryMs);
  }
}
