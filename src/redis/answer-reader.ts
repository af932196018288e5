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
const LINE_END = Buffer.from('\r\n');
const LINE_END_BYTES = LINE_END.length;
const NOTHING = Buffer.alloc(0);

export class AnswerReader {
  #unread: Buffer = NOTHING;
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
    this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
  }

  hasUnread(): boolean {
    return this.#unread.length > 0;
  }

  /** Continues parsing the current answer. After a `broken` result the reader is unusable. */
  next(limit: AnswerLimit): Reading {
    for (;;) {
      const reading = this.#text === null ? this.#readLine(limit) : this.#readText(this.#text);
      if (reading !== null) return reading;
    }
  }

  /** An empty view would keep its whole chunk in memory, on each of thousands of connections. */
  #skip(bytes: number): void {
    this.#unread = bytes === this.#unread.length ? NOTHING : this.#unread.subarray(bytes);
  }

  #readText(text: { readonly bytes: Buffer; filled: number }): Reading | null {
    const copied = this.#unread.copy(text.bytes, text.filled);
    this.#skip(copied);
    text.filled += copied;
    if (text.filled < text.bytes.length) return UNFINISHED;
    this.#text = null;
    if (text.bytes.at(-1) !== LINE_FEED) return NOT_REDIS;
    return this.#add(text.bytes.toString(this.#encoding, 0, text.filled - LINE_END_BYTES));
  }

  #readLine(limit: AnswerLimit): Reading | null {
    if (!this.hasUnread()) return UNFINISHED;
    const type = String.fromCharCode(this.#unread[0] ?? 0);
    if (!'+-:$*'.includes(type)) return NOT_REDIS;
    const end = this.#unread.indexOf(LINE_END);
    if ((end < 0 ? this.#unread.length : end) > REDIS_LIMITS.answerLineBytes)
      return broken(`a line of its answer is longer than ${REDIS_LIMITS.answerLineBytes} bytes`);
    if (end < 0) return UNFINISHED;
    const line = this.#unread.toString('utf8', 1, end);
    this.#skip(end + LINE_END_BYTES);
    this.#used.bytes += end + LINE_END_BYTES;
    if (this.#used.bytes > limit.bytes) return tooLong(limit);
    if (type === '+') return this.#add(line);
    if (type === '-') {
      this.#error ??= { text: line, position: this.#lists[0]?.values.length ?? null };
      return this.#add(null);
    }
    if (!/^-?\d{1,19}$/.test(line)) return NOT_REDIS;
    const number = Number(line);
    if (type === ':') return this.#add(number);
    if (number < 0) return this.#add(null);
    return type === '$' ? this.#beginText(number, limit) : this.#beginList(number, limit);
  }

  #beginText(length: number, limit: AnswerLimit): Reading | null {
    this.#used.bytes += length + LINE_END_BYTES;
    if (this.#used.bytes > limit.bytes) return tooLong(limit);
    // Most strings arrive whole, and need no copy.
    if (this.#unread[length + LINE_END_BYTES - 1] === LINE_FEED) {
      const text = this.#unread.toString(this.#encoding, 0, length);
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
