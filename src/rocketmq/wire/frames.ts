/**
 * Turns bytes into commands and commands into bytes. A frame is its length (4 bytes), one byte for the form
 * of the header, the length of the header (3 bytes), the header, and the body. If the receiver needs only the
 * beginning of a long body, the rest is dropped as it arrives.
 *
 * Invariant: while `next` is called until it is incomplete, at most one maximum-size frame and one chunk are
 * buffered. Reserved memory is never more than twice what arrived, whatever length a frame claims. After
 * `broken` the reader is useless, because nobody knows where the next frame begins.
 */
import { type Damage, damaged, type Read, read } from './damage.ts';
import { decodeBinaryHeader, decodeJsonHeader, encodeBinaryHeader, encodeJsonHeader } from './headers.ts';
import { REMOTING_LIMITS } from './limits.ts';
import type { RemotingCommand, SerializeType } from './remoting-command.ts';

const LARGEST_BLOCK_BYTES = 64 * 1024;
/** A received chunk of at least this size is kept as it is, instead of being copied into a block. */
const LONG_BYTES = 16 * 1024;

/**
 * Bytes that arrived in pieces and wait until a frame is complete. Long pieces are joined at most once. Short
 * pieces are copied into blocks, so that many of them do not become many objects. Invariant: bytes that were handed
 * out are never overwritten.
 */
export class FramePieces {
  #pieces: Buffer[] = [];
  #bytes = 0;
  /** The block that short pieces are copied into, and how much of it is filled. */
  #block: Buffer | null = null;
  #filled = 0;

  get bytes(): number {
    return this.#bytes;
  }

  push(piece: Buffer): void {
    if (piece.length === 0) return;
    if (this.#bytes === 0 || piece.length >= LONG_BYTES) {
      this.#pieces.push(piece);
      this.#block = null;
    } else this.#gather(piece);
    this.#bytes += piece.length;
  }

  #gather(piece: Buffer): void {
    if (this.#block === null || this.#block.length - this.#filled < piece.length) {
      const bytes = Math.min(LARGEST_BLOCK_BYTES, 2 * (this.#bytes + piece.length));
      this.#block = Buffer.allocUnsafe(Math.max(bytes, piece.length));
      this.#filled = 0;
      this.#pieces.push(this.#block.subarray(0, 0));
    }
    const last = this.#pieces.length - 1;
    const begin = this.#filled - (this.#pieces[last]?.length ?? 0);
    this.#filled += piece.copy(this.#block, this.#filled);
    this.#pieces[last] = this.#block.subarray(begin, this.#filled);
  }

  /** Returns at least the first `bytes` bytes in one buffer, without removing them. That many must have arrived. */
  peek(bytes: number): Buffer {
    const [first] = this.#pieces;
    if (first !== undefined && first.length >= bytes) return first;
    const { joined, whole } = this.#join(bytes);
    this.#pieces.splice(0, whole, joined);
    if (this.#pieces.length === 1) this.#block = null;
    return joined;
  }

  /** Removes and returns the first `bytes` bytes. That many must have arrived. */
  take(bytes: number): Buffer {
    const taken = this.peek(bytes).subarray(0, bytes);
    this.drop(bytes);
    return taken;
  }

  drop(bytes: number): void {
    this.#bytes -= bytes;
    let left = bytes;
    let whole = 0;
    for (const piece of this.#pieces) {
      if (piece.length > left) break;
      left -= piece.length;
      whole += 1;
    }
    this.#pieces.splice(0, whole);
    const [first] = this.#pieces;
    if (first === undefined) this.#block = null;
    else if (left > 0) this.#pieces[0] = first.subarray(left);
  }

  clear(): void {
    // Empty the array instead of replacing it. A discarded array in V8's old generation would keep its pieces
    // alive until a major collection.
    this.drop(this.#bytes);
  }

  #join(bytes: number): { readonly joined: Buffer; readonly whole: number } {
    let found = 0;
    let whole = 0;
    for (const piece of this.#pieces) {
      if (found >= bytes) break;
      found += piece.length;
      whole += 1;
    }
    return { joined: Buffer.concat(this.#pieces.slice(0, whole), found), whole };
  }
}

type FrameOutcome =
  /** The body shares its memory with the pieces that it arrived in, which are never overwritten. */
  | { readonly kind: 'command'; readonly command: RemotingCommand }
  /** More bytes are needed. */
  | { readonly kind: 'incomplete' }
  /** The connection has to be closed. */
  | { readonly kind: 'broken'; readonly damage: Damage };

const INCOMPLETE: FrameOutcome = { kind: 'incomplete' };
const LENGTH_BYTES = 4;
/** The byte for the form of the header, and the header's length. */
const HEAD_BYTES = 4;
const HEADER_AT = LENGTH_BYTES + HEAD_BYTES;
/** How much of a long body the callback `passesOver` sees, in order to decide whether the rest is discarded. */
const BEGINNING_BYTES = 1_024;

const SERIALIZE_TYPES: readonly SerializeType[] = ['json', 'rocketmq'];

type Head = {
  readonly frameBytes: number;
  readonly serializeType: SerializeType;
  readonly headerEnd: number;
};

/**
 * Gets a command with the beginning of its long body, and the length of its whole frame. If true, the rest of the body is dropped as
 * it arrives.
 */
export type PassesOver = (begun: RemotingCommand, frameBytes: number) => boolean;

export class FrameReader {
  readonly #limitBytes: number;
  readonly #passesOver: PassesOver;
  readonly #pieces = new FramePieces();
  /** The frame that is arriving, once its beginning is there. */
  #arriving: RemotingCommand | null = null;
  /** Bytes still to come of a body that is being discarded. */
  #missingBytes = 0;
  #broken: FrameOutcome | null = null;

  /** `limitBytes`: the longest frame that is accepted, where less than the protocol allows is enough. */
  constructor(limitBytes: number = REMOTING_LIMITS.frameBytes, passesOver: PassesOver = () => false) {
    this.#limitBytes = Math.min(limitBytes, REMOTING_LIMITS.frameBytes);
    this.#passesOver = passesOver;
  }

  /** Bytes that arrived and were neither handed out nor dropped yet. */
  get waitingBytes(): number {
    return this.#pieces.bytes;
  }

  get hasBegun(): boolean {
    return this.#arriving !== null || this.waitingBytes > 0;
  }

  push(piece: Buffer): void {
    if (this.#broken !== null) return;
    const droppedBytes = Math.min(this.#missingBytes, piece.length);
    this.#missingBytes -= droppedBytes;
    if (droppedBytes < piece.length)
      this.#pieces.push(droppedBytes === 0 ? piece : piece.subarray(droppedBytes));
  }

  next(): FrameOutcome {
    if (this.#broken !== null) return this.#broken;
    const arriving = this.#arriving;
    if (arriving?.isPassedOver === true) return this.#missingBytes > 0 ? INCOMPLETE : this.#end(arriving);
    if (this.waitingBytes < LENGTH_BYTES) return INCOMPLETE;
    const head = this.#readHead();
    if (head === null) return INCOMPLETE;
    if (head.kind === 'damaged') return this.#breakBy(head.damage);
    const { frameBytes } = head.value;
    if (this.waitingBytes < frameBytes) return arriving === null ? this.#begin(head.value) : INCOMPLETE;
    const command = readCommand(this.#pieces.take(frameBytes), head.value);
    return command.kind === 'damaged' ? this.#breakBy(command.damage) : this.#end(command.value);
  }

  /** Asks `passesOver` whether the rest of a frame is needed: once for each frame, when its beginning has arrived. */
  #begin(head: Head): FrameOutcome {
    const { frameBytes, headerEnd } = head;
    const seenBytes = headerEnd + BEGINNING_BYTES;
    if (this.waitingBytes < seenBytes) return INCOMPLETE;
    // This is a copy, so that the pieces can be freed.
    const seen = Buffer.from(this.#pieces.peek(seenBytes).subarray(0, seenBytes));
    const command = readCommand(seen, head);
    if (command.kind === 'damaged') return this.#breakBy(command.damage);
    this.#arriving = command.value;
    if (this.#passesOver(command.value, frameBytes)) {
      this.#arriving = Object.assign(command.value, { isPassedOver: true as const });
      this.#missingBytes = frameBytes - this.waitingBytes;
      this.#pieces.clear();
    }
    return INCOMPLETE;
  }

  #end(command: RemotingCommand): FrameOutcome {
    this.#arriving = null;
    return { kind: 'command', command };
  }

  /** Reads a frame's lengths and header type. Null until they have arrived. An invalid one is reported at once. */
  #readHead(): Read<Head> | null {
    const bytes = this.#pieces.peek(Math.min(HEADER_AT, this.waitingBytes));
    const length = bytes.readInt32BE(0);
    if (length < HEAD_BYTES || length > this.#limitBytes) {
      return damaged(`a frame of ${HEAD_BYTES} to ${this.#limitBytes} bytes`, `${length}`);
    }
    if (this.waitingBytes <= LENGTH_BYTES) return null;
    const typeByte = bytes[LENGTH_BYTES] ?? 0;
    const serializeType = SERIALIZE_TYPES[typeByte];
    if (serializeType === undefined) return damaged('a header of type 0 or 1', `${typeByte}`);
    if (this.waitingBytes < HEADER_AT) return null;
    const headerBytes = bytes.readUIntBE(LENGTH_BYTES + 1, 3);
    const mostBytes = Math.min(length - HEAD_BYTES, REMOTING_LIMITS.headerBytes);
    if (headerBytes > mostBytes) return damaged(`a header of at most ${mostBytes} bytes`, `${headerBytes}`);
    const value = { frameBytes: LENGTH_BYTES + length, serializeType, headerEnd: HEADER_AT + headerBytes };
    return { kind: 'read', value };
  }

  #breakBy(damage: Damage): FrameOutcome {
    this.#broken = { kind: 'broken', damage };
    this.#pieces.clear();
    return this.#broken;
  }
}

/** Decodes a command. `frame` is a whole frame, or its beginning. */
function readCommand(frame: Buffer, { serializeType, headerEnd }: Head): Read<RemotingCommand> {
  const bytes = frame.subarray(HEADER_AT, headerEnd);
  const header = serializeType === 'rocketmq' ? decodeBinaryHeader(bytes) : decodeJsonHeader(bytes);
  if (header.kind === 'damaged') return header;
  const { code, language, version, opaque, isResponse, isOneWay, remark, fields } = header.value;
  const body = frame.subarray(headerEnd);
  // Written member by member because spreading creates a new object shape, which is slower.
  return read({ code, language, version, opaque, isResponse, isOneWay, remark, fields, body, serializeType });
}

/**
 * Encodes a command. Returns `tooLarge` if a Java peer would close the connection because of the frame's size. The
 * sender then has to answer with an error instead.
 */
export function encodeFrame(command: RemotingCommand): Buffer | 'tooLarge' {
  return command.serializeType === 'json' ? jsonFrame(command) : binaryFrame(command);
}

function jsonFrame(command: RemotingCommand): Buffer | 'tooLarge' {
  const header = encodeJsonHeader(command);
  // Without a remark or fields, a header is pure ASCII.
  const isPlain = command.remark === null && command.fields.size === 0;
  const encoding = isPlain ? 'latin1' : 'utf8';
  const headerBytes = isPlain ? header.length : Buffer.byteLength(header);
  const frame = frameFor(command, headerBytes);
  if (frame !== 'tooLarge') frame.write(header, HEADER_AT, headerBytes, encoding);
  return frame;
}

function binaryFrame(command: RemotingCommand): Buffer | 'tooLarge' {
  const header = encodeBinaryHeader(command);
  const frame = frameFor(command, header.length);
  if (frame !== 'tooLarge') header.copy(frame, HEADER_AT);
  return frame;
}

/** Allocates the whole frame as one buffer, and fills in all but the header, so that the body is copied only once. */
function frameFor({ body, serializeType }: RemotingCommand, headerBytes: number): Buffer | 'tooLarge' {
  const length = HEAD_BYTES + headerBytes + body.length;
  if (length > REMOTING_LIMITS.frameBytes) return 'tooLarge';
  const frame = Buffer.allocUnsafe(LENGTH_BYTES + length);
  frame.writeInt32BE(length, 0);
  frame.writeUInt8(SERIALIZE_TYPES.indexOf(serializeType), LENGTH_BYTES);
  frame.writeUIntBE(headerBytes, LENGTH_BYTES + 1, HEAD_BYTES - 1);
  body.copy(frame, HEADER_AT + headerBytes);
  return frame;
}
