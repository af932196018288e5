/**
 * Turns bytes into requests: arrays of bulk strings from client libraries, or lines of words typed by people.
 * Existing libraries parse replies, not requests, and have no limits.
 *
 * Invariant: at most `LIMITS.sentinelRequestBytes` and one chunk are buffered, whatever a client sends. After
 * `broken` the reader is useless, because nobody knows where the next request begins.
 */
import { inlineWords } from '../core/primitives/inline-words.ts';
import { LIMITS } from '../core/primitives/limits.ts';

type ReadOutcome =
  | { readonly kind: 'request'; readonly words: readonly string[] }
  /** More bytes are needed. */
  | { readonly kind: 'incomplete' }
  /** `text` is the server's error line, without its sign. The connection ends after it. */
  | { readonly kind: 'broken'; readonly text: string };

const INCOMPLETE: ReadOutcome = { kind: 'incomplete' };
const EMPTY = Buffer.alloc(0);
const NO_WORDS: string[] = [];
/** Heap overhead of one word, in addition to its characters. */
const WORD_OVERHEAD_BYTES = 32;
const NEWLINE = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const ASTERISK = 0x2a;
const DOLLAR = 0x24;
const ZERO = 0x30;
const LINE_END_BYTES = 2;
/** The most digits that the parser's fast path reads. Longer numbers are rare and go through a regular expression. */
const MOST_PLAIN_DIGITS = 6;
/** The limits of a Redis server for clients that have not logged in. */
const UNAUTHENTICATED_CLIENT = { words: 10, wordBytes: 16 * 1024 } as const;
const COUNT = /^[+-]?\d{1,19}$/;

const brokenBy = (what: string): ReadOutcome => ({ kind: 'broken', text: `ERR Protocol error: ${what}` });

export class RequestReader {
  #bytes: Buffer = EMPTY;
  #at = 0;
  /** Words that the current request still lacks; null between requests. */
  #missing: number | null = null;
  /** Length of the next word; null until its head is read. */
  #wordBytes: number | null = null;
  #words: string[] = [];
  #requestBytes = 0;
  #isTrusted = true;

  /**
   * Sets whether the client has logged in, or needs no login. If not, the smaller limits for unauthenticated
   * clients apply.
   */
  trust(isTrusted: boolean): void {
    this.#isTrusted = isTrusted;
  }

  /** Memory held by requests that `next` has not returned yet. */
  get heldBytes(): number {
    if (this.#missing === null) return this.#bytes.length;
    const wordsBytes = this.#requestBytes - (this.#wordBytes ?? 0) + this.#words.length * WORD_OVERHEAD_BYTES;
    return this.#bytes.length + wordsBytes;
  }

  get hasBegun(): boolean {
    return this.#missing !== null || this.#at < this.#bytes.length;
  }

  push(piece: Buffer): void {
    this.#bytes =
      this.#at === this.#bytes.length ? piece : Buffer.concat([this.#bytes.subarray(this.#at), piece]);
    this.#at = 0;
  }

  /** The next request. Empty ones are skipped without a reply, as on a server. */
  next(): ReadOutcome {
    for (;;) {
      const outcome = this.#missing === null ? this.#begin() : this.#readWords(this.#missing);
      if (outcome === null) continue;
      if (outcome.kind === 'request' && outcome.words.length === 0) continue;
      // An idle connection must not keep its last request in memory.
      if (this.#at === this.#bytes.length) this.push(EMPTY);
      return outcome;
    }
  }

  /** Reads the head of a request. Null if it was read and words follow. */
  #begin(): ReadOutcome | null {
    if (this.#at >= this.#bytes.length) return INCOMPLETE;
    if (this.#bytes[this.#at] !== ASTERISK) return this.#readInline();
    const count = this.#takeCount();
    if (count === 'tooLong') return brokenBy('too big mbulk count string');
    if (count === null) return INCOMPLETE;
    if (!(count <= LIMITS.sentinelRequestWords)) return brokenBy('invalid multibulk length');
    if (!this.#isTrusted && count > UNAUTHENTICATED_CLIENT.words)
      return brokenBy('unauthenticated multibulk length');
    if (count <= 0) return null;
    this.#missing = count;
    this.#words = [];
    this.#requestBytes = 0;
    return null;
  }

  #readWords(missing: number): ReadOutcome | null {
    if (this.#wordBytes === null) {
      const problem = this.#readWordHead();
      if (problem !== null) return problem;
    }
    const length = this.#wordBytes ?? 0;
    if (this.#bytes.length - this.#at < length + LINE_END_BYTES) return INCOMPLETE;
    this.#words.push(this.#bytes.toString('latin1', this.#at, this.#at + length));
    // The two bytes behind a word are skipped unread, as on a server.
    this.#at += length + LINE_END_BYTES;
    this.#wordBytes = null;
    this.#missing = missing - 1;
    if (missing > 1) return null;
    this.#missing = null;
    const words = this.#words;
    this.#words = NO_WORDS;
    return { kind: 'request', words };
  }

  #readWordHead(): ReadOutcome | null {
    if (this.#bytes[this.#at] !== DOLLAR) return this.#notWord();
    const length = this.#takeCount();
    if (length === 'tooLong') return brokenBy('too big bulk count string');
    if (length === null) return INCOMPLETE;
    if (!(length >= 0)) return brokenBy('invalid bulk length');
    if (!this.#isTrusted && length > UNAUTHENTICATED_CLIENT.wordBytes)
      return brokenBy('unauthenticated bulk length');
    this.#requestBytes += length + LINE_END_BYTES;
    if (this.#requestBytes > LIMITS.sentinelRequestBytes) return brokenBy('invalid bulk length');
    this.#wordBytes = length;
    return null;
  }

  #notWord(): ReadOutcome {
    const line = this.#takeLine();
    if (line === 'tooLong') return brokenBy('too big bulk count string');
    return line === null ? INCOMPLETE : brokenBy(`expected '$', got '${line.charAt(0)}'`);
  }

  /** Reads the number in a `*<count>` or `$<length>` line. NaN if it is invalid, null if its line is incomplete. */
  #takeCount(): number | 'tooLong' | null {
    const plain = this.#takePlainCount();
    if (plain !== null) return plain;
    const line = this.#takeLine();
    if (line === null || line === 'tooLong') return line;
    return COUNT.test(line.slice(1)) ? Number(line.slice(1)) : Number.NaN;
  }

  /** Fast path of `#takeCount` for plain digits, which creates no string. This is the parser's hot spot. */
  #takePlainCount(): number | null {
    const bytes = this.#bytes;
    const first = this.#at + 1;
    let at = first;
    let count = 0;
    for (; at < first + MOST_PLAIN_DIGITS; at += 1) {
      const digit = (bytes[at] ?? 0) - ZERO;
      if (digit < 0 || digit > 9) break;
      count = count * 10 + digit;
    }
    if (at === first || bytes[at] !== CARRIAGE_RETURN || bytes[at + 1] !== NEWLINE) return null;
    this.#at = at + LINE_END_BYTES;
    return count;
  }

  #readInline(): ReadOutcome {
    const line = this.#takeLine();
    if (line === 'tooLong') return brokenBy('too big inline request');
    if (line === null) return INCOMPLETE;
    const words = inlineWords(line);
    if (words === null) return brokenBy('unbalanced quotes in request');
    if (words.length > LIMITS.sentinelRequestWords) return brokenBy('too big inline request');
    return { kind: 'request', words };
  }

  /** The text up to the next newline, without a carriage return before it; null if there is none yet. */
  #takeLine(): string | 'tooLong' | null {
    const end = this.#bytes.indexOf(NEWLINE, this.#at);
    const length = (end < 0 ? this.#bytes.length : end) - this.#at;
    if (length > LIMITS.sentinelLineBytes) return 'tooLong';
    if (end < 0) return null;
    const stop = end > this.#at && this.#bytes[end - 1] === CARRIAGE_RETURN ? end - 1 : end;
    const line = this.#bytes.toString('latin1', this.#at, stop);
    this.#at = end + 1;
    return line;
  }
}
