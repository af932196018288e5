/**
 * Reads the answers of a server (RESP2) within limits. Client libraries trust their server: they buffer a
 * string of any length, and allocate an array of any announced size. A node also talks to whatever listens at
 * a server's address.
 *
 * Invariant: memory and work for one answer are linear in its limit. An announced length is checked before
 * its bytes are read.
 */
import { REDIS_LIMITS } from './limits.ts';

export type AnswerLimit = { readonly bytes: number; readonly values: number };

type Value = string | number | null | readonly Value[];

export type WholeAnswer = {
  readonly kind: 'whole';
  /** An error reply appears as null in this value. */
  readonly value: Value;
  /** The first error, and its position in the outermost list; null where the whole answer is the error. */
  readonly error: { readonly text: string; readonly position: number | null } | null;
};
type Broken = { readonly kind: 'broken'; readonly why: string };
type Reading = WholeAnswer | Broken | { readonly kind: 'unfinished' };

const UNFINISHED = { kind: 'unfinished' } as const;
const broken = (why: string): Broken => ({ kind: 'broken', why });
const NOT_REDIS = broken('the program at this address does not speak the Redis protocol');
const tooLong = ({ bytes }: AnswerLimit): Broken => broken(`its answer is longer than ${bytes} bytes`);
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const LINE_END_BYTES = 2;
const MOST_DIGITS = 19;
const NOTHING = Buffer.alloc(0);

/** The integer between two positions; null for anything else. No string is made, because a long list has thousands. */
function integerIn(bytes: Buffer, from: number, end: number): number | null {
  const isNegative = bytes[from] === 0x2d;
  const first = isNegative ? from + 1 : from;
  if (end <= first || end - first > MOST_DIGITS) return null;
  let number = 0;
  for (let at = first; at < end; at += 1) {
    const digit = (bytes[at] ?? 0) - 0x30;
    if (digit < 0 || digit > 9) return null;
    number = number * 10 + digit;
  }
  if (!Number.isSafeInteger(number)) return Number(bytes.toString('latin1', from, end));
  return isNegative ? -number : number;
}

export class AnswerReader {
  #chunk: Buffer = NOTHING;
  /** The position of the first unread byte in `#chunk`. */
  #at = 0;
  /** The bulk string being read, with room for its line end. */
  #text: { readonly bytes: Buffer; filled: number } | null = null;
  /** The arrays being read, the outermost first. */
  readonly #lists: { readonly length: number; readonly values: Value[] }[] = [];
  #used = { bytes: 0, values: 0 };
  #error: WholeAnswer['error'] = null;
  readonly #encoding: 'utf8' | 'latin1';

  constructor(encoding: 'utf8' | 'latin1' = 'utf8') {
    this.#encoding = encoding;
  }

  take(chunk: Buffer): void {
    this.#chunk = this.hasUnread() ? Buffer.concat([this.#chunk.subarray(this.#at), chunk]) : chunk;
    this.#at = 0;
  }

  hasUnread(): boolean {
    return this.#at < this.#chunk.length;
  }

  /** Continues parsing the current answer. After a `broken` result the reader is unusable. */
  next(limit: AnswerLimit): Reading {
    for (;;) {
      const reading = this.#text === null ? this.#readLine(limit) : this.#readText(this.#text);
      if (reading !== null) return reading;
    }
  }

  /** A chunk that was read is dropped, or one would stay in memory on each of thousands of connections. */
  #skip(bytes: number): void {
    this.#at += bytes;
    if (this.hasUnread()) return;
    this.#chunk = NOTHING;
    this.#at = 0;
  }

  #readText(text: { readonly bytes: Buffer; filled: number }): Reading | null {
    const copied = this.#chunk.copy(text.bytes, text.filled, this.#at);
    this.#skip(copied);
    text.filled += copied;
    if (text.filled < text.bytes.length) return UNFINISHED;
    this.#text = null;
    if (text.bytes.at(-1) !== LINE_FEED) return NOT_REDIS;
    return this.#add(text.bytes.toString(this.#encoding, 0, text.filled - LINE_END_BYTES));
  }

  #readLine(limit: AnswerLimit): Reading | null {
    if (!this.hasUnread()) return UNFINISHED;
    const chunk = this.#chunk;
    const start = this.#at;
    const type = String.fromCharCode(chunk[start] ?? 0);
    if (!'+-:$*'.includes(type)) return NOT_REDIS;
    const last = Math.min(chunk.length, start + REDIS_LIMITS.answerLineBytes + 1);
    let end = start;
    while (end < last && (chunk[end] !== CARRIAGE_RETURN || chunk[end + 1] !== LINE_FEED)) end += 1;
    if (end - start > REDIS_LIMITS.answerLineBytes)
      return broken(`a line of its answer is longer than ${REDIS_LIMITS.answerLineBytes} bytes`);
    if (end === chunk.length) return UNFINISHED;
    this.#skip(end - start + LINE_END_BYTES);
    this.#used.bytes += end - start + LINE_END_BYTES;
    if (this.#used.bytes > limit.bytes) return tooLong(limit);
    if (type === '+') return this.#add(chunk.toString('utf8', start + 1, end));
    if (type === '-') {
      this.#error ??= {
        text: chunk.toString('utf8', start + 1, end),
        position: this.#lists[0]?.values.length ?? null,
      };
      return this.#add(null);
    }
    const number = integerIn(chunk, start + 1, end);
    if (number === null) return NOT_REDIS;
    if (type === ':') return this.#add(number);
    if (number < 0) return this.#add(null);
    return type === '$' ? this.#beginText(number, limit) : this.#beginList(number, limit);
  }

  #beginText(length: number, limit: AnswerLimit): Reading | null {
    this.#used.bytes += length + LINE_END_BYTES;
    if (this.#used.bytes > limit.bytes) return tooLong(limit);
    // Most strings arrive whole, and need no copy.
    if (this.#chunk[this.#at + length + LINE_END_BYTES - 1] === LINE_FEED) {
      const text = this.#chunk.toString(this.#encoding, this.#at, this.#at + length);
      this.#skip(length + LINE_END_BYTES);
      return this.#add(text);
    }
    this.#text = { bytes: Buffer.allocUnsafe(length + LINE_END_BYTES), filled: 0 };
    return null;
  }

  #beginList(length: number, limit: AnswerLimit): Reading | null {
    if (length === 0) return this.#add([]);
    this.#used.values += length;
    if (this.#used.values > limit.values) return broken(`its answer has more than ${limit.values} values`);
    if (this.#lists.length >= REDIS_LIMITS.answerDepth)
      return broken(`its answer has more than ${REDIS_LIMITS.answerDepth} lists within each other`);
    this.#lists.push({ length, values: [] });
    return null;
  }

  /** Puts a finished value into its list. Returns the answer if that value was its last. */
  #add(value: Value): WholeAnswer | null {
    const list = this.#lists.at(-1);
    if (list !== undefined) {
      if (list.values.push(value) < list.length) return null;
      this.#lists.pop();
      return this.#add(list.values);
    }
    const error = this.#error;
    this.#error = null;
    this.#used = { bytes: 0, values: 0 };
    return { kind: 'whole', value, error };
  }
}
