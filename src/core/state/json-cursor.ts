/**
 * Reads a JSON text value by value from its bytes. `JSON.parse` takes a whole text in one call, which blocks the
 * event loop for seconds and fails beyond 2^29 characters. The cursor only finds where a value ends; `JSON.parse`
 * and a schema validate it. Snapshots have no white space between values, so the cursor expects none.
 */
import type { z } from 'zod';
import { parseTaggedBytes } from './tagged-json.ts';

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const opens = (byte: number | undefined): boolean => byte === 0x5b || byte === 0x7b;
const closes = (byte: number | undefined): boolean => byte === 0x5d || byte === 0x7d;

type Punctuation = '[' | ']' | '{' | '}' | ',' | ':';

/** A read position in JSON bytes. Its methods throw on unexpected bytes. */
export class JsonCursor {
  readonly #bytes: Uint8Array;
  #offset: number;

  constructor(bytes: Uint8Array, offset: number) {
    // A view of a Buffer takes longer to make than a view of a plain array.
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    this.#offset = offset;
  }

  get offset(): number {
    return this.#offset;
  }

  /** Steps over the character if it comes next. */
  takes(character: Punctuation): boolean {
    if (this.#bytes[this.#offset] !== character.charCodeAt(0)) return false;
    this.#offset += 1;
    return true;
  }

  expect(character: Punctuation): void {
    if (!this.takes(character)) throw new SyntaxError(`expected ${character}`);
  }

  /** Iterates over the next array, yielding before each element. The caller must read the element. */
  *members(): Generator<void> {
    this.expect('[');
    if (this.takes(']')) return;
    do yield;
    while (this.takes(','));
    this.expect(']');
  }

  value<Value>(schema: z.ZodType<Value>): Value {
    const from = this.#offset;
    this.skip();
    const parsed = schema.safeParse(parseTaggedBytes(this.#bytes.subarray(from, this.#offset)));
    if (parsed.success) return parsed.data;
    const [issue] = parsed.error.issues;
    throw new SyntaxError([issue?.path.join('.'), issue?.message].filter(Boolean).join(': '));
  }

  /** Steps over the value that comes next, without validating it. */
  skip(): void {
    const bytes = this.#bytes;
    let at = this.#offset;
    let depth = 0;
    while (at < bytes.length) {
      const byte = bytes[at];
      if (depth === 0 && (byte === COMMA || closes(byte))) break;
      if (opens(byte)) depth += 1;
      else if (closes(byte)) depth -= 1;
      at = byte === QUOTE ? endOfString(bytes, at) : at + 1;
      if (depth === 0 && byte === QUOTE) break;
    }
    this.#offset = at;
  }
}

function endOfString(bytes: Uint8Array, openingQuote: number): number {
  let at = openingQuote + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at + 1;
}
