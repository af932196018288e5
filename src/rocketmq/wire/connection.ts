/**
 * One connection of RocketMQ's remoting protocol over an open socket. Requests and one-ways go in both
 * directions, and answers are matched by opaque. The listener uses it for sockets that it accepted, the
 * client for those that it opened. It never reconnects and never resends.
 *
 * Invariant: everything is bounded. The connection stops reading while the other side reads no answers, or
 * has reached its limit of requests in progress. If answers still pile up, the connection ends. It ends
 * exactly once, with a reason, and every request of this side gets exactly one outcome.
 */
import type { Socket } from 'node:net';
import { assert } from '../../core/primitives/assert.ts';
import { RESPONSE } from './codes.ts';
import { damageText } from './damage.ts';
import { encodeFrame, FrameReader, type PassesOver } from './frames.ts';
import {
  createRequest,
  createResponse,
  type RemotingCommand,
  type RemotingRequestParts,
  type ResponseParts,
} from './remoting-command.ts';

/** Why a connection ended. Code branches on `kind`; the texts are for logs. */
export type ConnectionEnd =
  | { readonly kind: 'closedHere'; readonly why: string }
  /** The other side closed it cleanly. */
  | { readonly kind: 'closedByOther' }
  /** The network or the system broke it, as when a process is killed. */
  | { readonly kind: 'failed'; readonly error: string }
  | { readonly kind: 'malformed'; readonly problem: string }
  | { readonly kind: 'slowReader'; readonly waitingBytes: number }
  | { readonly kind: 'idle'; readonly idleMs: number };

/** Describes why a connection ended, as a clause for log messages. */
export function endText(end: ConnectionEnd): string {
  switch (end.kind) {
    case 'closedHere':
      return `closed here: ${end.why}`;
    case 'closedByOther':
      return 'closed by the other side';
    case 'failed':
      return end.error;
    case 'malformed':
      return `what it sent is no frame: ${end.problem}`;
    case 'slowReader':
      return `it did not read what it was sent: ${end.waitingBytes} bytes wait`;
    case 'idle':
      return `nothing was said for ${end.idleMs} ms`;
  }
}

/** Both sides of the protocol close a connection on which nothing was read or written for this long. */
export const IDLE_MS = 120_000;
/** How long the other side may take to read the rest when this side closes. */
const CLOSING_MS = 500;
/** Small frames are written together up to this size. A larger frame is not copied. */
const GATHERED_BYTES = 64 * 1024;
const LARGEST_OPAQUE = 0x7fff_ffff;

export type ConnectionBounds = {
  /** Largest frame that is read; at most what the protocol allows. */
  readonly frameBytes: number;
  /** Bytes that may be queued for the other side. One more frame beyond that ends the connection. */
  readonly outgoingBytes: number;
  /** Requests of the other side that may be under way. At that number the connection stops reading. */
  readonly served: number;
  /** Requests of this side that may wait for their answers. A further one is not sent. */
  readonly asked: number;
  readonly idleMs: number;
};

export type RequestOutcome =
  | { readonly kind: 'answered'; readonly answer: RemotingCommand }
  | { readonly kind: 'silent'; readonly waitedMs: number }
  | { readonly kind: 'ended'; readonly end: ConnectionEnd }
  /** Not sent: too many requests of this side wait for their answers. */
  | { readonly kind: 'tooMany' };

export type ConnectionHandlers = {
  /** Gives the answer, at once or later. The answer to a one-way is dropped. A throw or a rejection is a bug. */
  onRequest(request: RemotingCommand, keptBytes: number): ResponseParts | Promise<ResponseParts>;
  /** Called after reading and after writing: the connection may hold more bytes than before. */
  onTraffic?(): void;
  /** Called just before the connection ends because too many bytes wait for the other side. */
  onSlowReader?(): void;
  /** Called once the start of a long request has arrived. If absent, every body is read. */
  readonly passesOver?: PassesOver;
  /** Called when `onRequest` throws or rejects. The other side gets an error instead of the answer. */
  onBug(error: Error, request: RemotingCommand): void;
  /** Called once, when the socket is gone, whoever ended it. */
  onEnd(end: ConnectionEnd): void;
};

export type RequestContent = Omit<RemotingRequestParts, 'opaque' | 'isOneWay'>;

type Asked = { readonly settle: (outcome: RequestOutcome) => void; readonly stopTimer: () => void };

const BUG: ResponseParts = {
  code: RESPONSE.systemError,
  remark: 'this node met a bug of its own; its log says more',
};
const TOO_LARGE: ResponseParts = {
  code: RESPONSE.systemError,
  remark: 'the answer is larger than a frame may be',
};

export class RemotingConnection {
  readonly #socket: Socket;
  readonly #bounds: ConnectionBounds;
  readonly #handlers: ConnectionHandlers;
  readonly #reader: FrameReader;
  readonly #asked = new Map<number, Asked>();
  #opaque = 0;
  #served = 0;
  /** Frames that wait to be written together, and their bytes. */
  #gathered: Buffer[] = [];
  #gatheredBytes = 0;
  #isFlushDue = false;
  #isReading = false;
  #end: ConnectionEnd | null = null;

  /** The socket is connected, and nothing has been read from it yet. */
  constructor(socket: Socket, bounds: ConnectionBounds, handlers: ConnectionHandlers) {
    this.#socket = socket;
    this.#bounds = bounds;
    this.#handlers = handlers;
    const passesOver: PassesOver = (begun, frameBytes) =>
      !begun.isResponse && handlers.passesOver?.(begun, frameBytes) === true;
    this.#reader = new FrameReader(bounds.frameBytes, passesOver);
    socket.setNoDelay(true);
    socket.setTimeout(bounds.idleMs, () => this.#finish({ kind: 'idle', idleMs: bounds.idleMs }));
    socket.on('data', (piece: Buffer) => {
      this.#reader.push(piece);
      this.#read();
    });
    socket.on('drain', () => this.#read());
    socket.on('end', () => this.#finish({ kind: 'closedByOther' }));
    socket.on('error', (error) => this.#finish({ kind: 'failed', error: error.message }));
    socket.on('close', () => this.#closed());
  }

  isOpen(): boolean {
    return this.#end === null;
  }

  /** Bytes that arrived and were not served yet. */
  heldBytes(): number {
    return this.#reader.waitingBytes;
  }

  /** True if a frame is partly read, and this side is not the one that has paused reading. */
  awaitsRest(): boolean {
    return this.#reader.hasBegun && this.#hasRoom();
  }

  /** Resolves with the answer, at the deadline, or with the end of the connection. Never rejects. */
  request(content: RequestContent, timeoutMs: number): Promise<RequestOutcome> {
    if (this.#end !== null) return Promise.resolve({ kind: 'ended', end: this.#end });
    if (this.#asked.size >= this.#bounds.asked) return Promise.resolve({ kind: 'tooMany' });
    const opaque = this.#nextOpaque();
    return new Promise((settle) => {
      const late = (): void => this.#settle(opaque, { kind: 'silent', waitedMs: timeoutMs });
      // After a stall of this process timers run before sockets are read. An answer that has arrived by then counts
      // as in time.
      const timer = setTimeout(() => setImmediate(late), timeoutMs);
      this.#asked.set(opaque, { settle, stopTimer: () => clearTimeout(timer) });
      this.#ask({ ...content, opaque });
    });
  }

  /** Sends a one-way. A connection that has ended drops it. */
  tell(content: RequestContent): void {
    this.#ask({ ...content, opaque: this.#nextOpaque(), isOneWay: true });
  }

  /** Flushes the queued frames, gives the other side a moment to read them, and closes. */
  close(why: string): void {
    if (this.#end !== null) return;
    this.#flush();
    this.#end = { kind: 'closedHere', why };
    this.#socket.destroySoon();
    const timer = setTimeout(() => this.#socket.destroy(), CLOSING_MS);
    this.#socket.once('close', () => clearTimeout(timer));
  }

  /** Closes at once, and drops the queued frames. */
  destroy(why: string): void {
    this.#finish({ kind: 'closedHere', why });
  }

  #finish(end: ConnectionEnd): void {
    this.#end ??= end;
    this.#socket.destroy();
  }

  #closed(): void {
    this.#end ??= { kind: 'closedByOther' };
    for (const opaque of [...this.#asked.keys()]) this.#settle(opaque, { kind: 'ended', end: this.#end });
    this.#handlers.onEnd(this.#end);
  }

  /** Serves the requests that were read, as long as there is room for their answers. */
  #read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    let isMore = true;
    while (isMore && this.#hasRoom()) isMore = this.#readNext();
    this.#isReading = false;
    if (this.#hasRoom()) this.#socket.resume();
    else this.#socket.pause();
    this.#handlers.onTraffic?.();
  }

  #readNext(): boolean {
    const bytesBefore = this.#reader.waitingBytes;
    const next = this.#reader.next();
    switch (next.kind) {
      case 'command':
        this.#receive(next.command, bytesBefore - this.#reader.waitingBytes);
        return true;
      case 'incomplete':
        return false;
      case 'broken':
        this.#finish({ kind: 'malformed', problem: damageText(next.damage) });
        return false;
    }
  }

  #hasRoom(): boolean {
    const { destroyed, writableNeedDrain } = this.#socket;
    return this.#end === null && this.#served < this.#bounds.served && !writableNeedDrain && !destroyed;
  }

  #receive(command: RemotingCommand, keptBytes: number): void {
    // An answer that arrives after its timeout is ignored.
    if (command.isResponse) this.#settle(command.opaque, { kind: 'answered', answer: command });
    else this.#serve(command, keptBytes);
  }

  #serve(request: RemotingCommand, keptBytes: number): void {
    let answer: ResponseParts | Promise<ResponseParts>;
    try {
      answer = this.#handlers.onRequest(request, keptBytes);
    } catch (cause) {
      answer = this.#bug(cause, request);
    }
    if (answer instanceof Promise) this.#await(request, answer);
    else this.#answer(request, answer);
  }

  #await(request: RemotingCommand, answer: Promise<ResponseParts>): void {
    this.#served += 1;
    answer
      .catch((cause: unknown) => this.#bug(cause, request))
      .then((parts) => {
        this.#served -= 1;
        this.#answer(request, parts);
        this.#read();
      });
  }

  #bug(cause: unknown, request: RemotingCommand): ResponseParts {
    this.#handlers.onBug(cause instanceof Error ? cause : new Error(String(cause)), request);
    return BUG;
  }

  #answer(request: RemotingCommand, parts: ResponseParts): void {
    if (request.isOneWay || this.#end !== null) return;
    const frame = encodeFrame(createResponse(request, parts));
    if (frame === 'tooLarge') this.#answer(request, TOO_LARGE);
    else this.#send(frame);
  }

  #ask(parts: RemotingRequestParts): void {
    const frame = encodeFrame(createRequest(parts));
    assert(frame !== 'tooLarge', 'requests of this side are small');
    this.#send(frame);
  }

  #settle(opaque: number, outcome: RequestOutcome): void {
    const asked = this.#asked.get(opaque);
    if (asked === undefined) return;
    this.#asked.delete(opaque);
    asked.stopTimer();
    asked.settle(outcome);
  }

  #nextOpaque(): number {
    do this.#opaque = this.#opaque === LARGEST_OPAQUE ? 0 : this.#opaque + 1;
    while (this.#asked.has(this.#opaque));
    return this.#opaque;
  }

  /** Writes the small frames of one turn of the event loop together. */
  #send(frame: Buffer): void {
    if (this.#end !== null) return;
    const waitingBytes = this.#socket.writableLength + this.#gatheredBytes;
    if (waitingBytes > this.#bounds.outgoingBytes) {
      this.#handlers.onSlowReader?.();
      this.#finish({ kind: 'slowReader', waitingBytes });
      return;
    }
    if (frame.length >= GATHERED_BYTES) {
      this.#flush();
      this.#socket.write(frame);
      return;
    }
    this.#gathered.push(frame);
    this.#gatheredBytes += frame.length;
    if (this.#gatheredBytes >= GATHERED_BYTES) this.#flush();
    else if (!this.#isFlushDue) {
      this.#isFlushDue = true;
      process.nextTick(() => {
        this.#isFlushDue = false;
        this.#flush();
      });
    }
  }

  #flush(): void {
    if (this.#gathered.length === 0 || this.#end !== null) return;
    const only = this.#gathered.length === 1 ? this.#gathered[0] : undefined;
    const bytes = only ?? Buffer.concat(this.#gathered, this.#gatheredBytes);
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#socket.write(bytes);
    this.#handlers.onTraffic?.();
  }
}
