/**
 * One TCP connection between nodes, as a stream of frames. The dialling and the accepting side both use it. However it
 * ends, `onEnd` is called exactly once. An invalid frame ends it too.
 */

import type { Socket } from 'node:net';
import { type ConnectionOptions, TLSSocket } from 'node:tls';
import { messageOf } from '../../core/primitives/error-message.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type { ListenerTls } from '../../net/inbound/handshaker.ts';
import { createFrameReader, FRAME, type Frame, joinSmallParts, jsonFrame } from './frames.ts';
import { PEER_REFUSALS, type PeerRefusal } from './handshake.ts';

const KEEP_ALIVE_MS = 10_000;
/** How long a graceful close may take to flush the pending writes. */
const CLOSING_MS = 500;

export type PeerConnection = {
  /** `host:port` of the other side. It is still available after the connection has ended. */
  remote(): string;
  /** A value that only the two ends of this TLS session share (RFC 5705); empty without TLS. */
  channelBinding(): string;
  write(frames: readonly Frame[]): void;
  /** Bytes that were written, and that the operating system has not accepted yet. */
  pendingBytes(): number;
  /** Accepts frames of full size from now on. Called once the other side is authenticated. */
  allowLargeFrames(): void;
  /** Refuses the peer for this reason, and tells it so. */
  refuse(code: PeerRefusal): void;
  /** Closes the connection at once, and passes `why` to `onEnd`. */
  destroy(why: string): void;
  /** Flushes the pending writes, and closes the connection. */
  end(): void;
  readonly closed: Promise<void>;
};

type PeerConnectionHandlers = {
  /** Handles a frame's payload. If it returns a string, which says what is wrong, the connection is closed. */
  onFrame(payload: Buffer): string | null;
  onDrain(): void;
  onEnd(why: string): void;
};

const addressOf = (socket: Socket): string =>
  `${socket.remoteAddress ?? 'an unknown address'}:${socket.remotePort ?? 0}`;

export function openPeerConnection(socket: Socket, handlers: PeerConnectionHandlers): PeerConnection {
  const reader = createFrameReader(LIMITS.peerHandshakeFrameBytes);
  let why = 'closed by the other side';
  let isEnding = false;
  let remote = addressOf(socket);
  socket.setNoDelay(true);
  socket.setKeepAlive(true, KEEP_ALIVE_MS);

  const destroy = (reason: string): void => {
    if (!socket.destroyed) why = reason;
    socket.destroy();
  };

  socket.on('data', (piece) => {
    // A refused client may go on sending until the connection is closed.
    if (isEnding) return;
    reader.push(piece);
    while (!socket.destroyed && !isEnding) {
      const payload = reader.next();
      if (payload === null) return;
      const problem =
        payload === 'bad' ? 'a frame of a length that is not allowed' : handlers.onFrame(payload);
      if (problem !== null) destroy(problem);
    }
  });
  socket.on('connect', () => {
    remote = addressOf(socket);
  });
  socket.on('drain', handlers.onDrain);
  socket.on('error', (error) => {
    why = messageOf(error);
  });
  const closed = new Promise<void>((resolve) => {
    socket.on('close', () => {
      handlers.onEnd(why);
      resolve();
    });
  });

  const end = (): void => {
    isEnding = true;
    socket.destroySoon();
    const timer = setTimeout(() => socket.destroy(), CLOSING_MS);
    socket.once('close', () => clearTimeout(timer));
  };

  const write = (frames: readonly Frame[]): void => {
    const pieces = joinSmallParts(frames);
    if (pieces.length > 1) socket.cork();
    for (const piece of pieces) socket.write(piece);
    if (pieces.length > 1) socket.uncork();
  };

  return {
    remote: () => remote,
    channelBinding: () =>
      socket instanceof TLSSocket
        ? socket.exportKeyingMaterial(32, 'EXPORTER-pollux-peer', Buffer.alloc(0)).toString('hex')
        : '',
    write,
    pendingBytes: () => socket.writableLength,
    allowLargeFrames: () => reader.setLimit(LIMITS.peerFrameBytes),
    refuse: (code) => {
      why = `refused: ${PEER_REFUSALS[code]} (${code})`;
      write([jsonFrame(FRAME.refused, { code })]);
      end();
    },
    destroy,
    end,
    closed,
  };
}

/** The address of a peer's port. */
export type PeerAddress = { readonly host: string; readonly port: number };

/** Mutual TLS between nodes. In the mode `permissive`, a node also talks to peers that have no TLS yet. */
export type PeerTls = ListenerTls & { readonly dialOptions: ConnectionOptions };

export type PeerTiming = {
  /** The timeout from the dial to the welcome. Tests shorten this and the other times. */
  readonly handshakeMs: number;
  readonly backoffShortestMs: number;
  readonly backoffLongestMs: number;
  readonly pingEveryMs: number;
  /** After so many pings without an answer a connection is dialled afresh. */
  readonly pingsUnanswered: number;
  /** An accepted connection that is silent for this long counts as dead, so another process of that name may replace it. */
  readonly silenceMs: number;
};

export const PEER_TIMING: PeerTiming = {
  handshakeMs: 2_000,
  backoffShortestMs: 50,
  backoffLongestMs: 1_000,
  pingEveryMs: 1_000,
  pingsUnanswered: 3,
  silenceMs: 3_500,
};
