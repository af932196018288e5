/**
 * Reads JSON as fastjson writes it: keys may be numbers without quotes or objects, and a value that occurs twice is a reference
 * to its first place. Whole numbers beyond 2^53 become bigints, so no digit is lost. Texts are copied from the bytes,
 * so that no kept text holds the whole body in memory. Writes JSON in that dialect, or as the standard has it.
 *
 * Invariant: time and memory are linear in the bytes, and bounded by `REMOTING_LIMITS.json*`, references included.
 */

import { isUtf8 } from 'node:buffer';
import { damaged, type Read, read } from './damage.ts';
import { REMOTING_LIMITS } from './limits.ts';

/**
 * fastjson writes `{"$ref":"$.path.to.first"}` for a value that it wrote before, such as attributes that two topics
 * share. The value itself replaces the reference, without a copy. A reference that leads nowhere, to itself or to a
 * parent becomes null.
 */
export const REFERENCE = '$ref';

type Reference = {
  readonly path: string;
  /** Replaces the reference with the value. */
  put(target: unknown): void;
};

type Walk = { values: number; isOpen: boolean };

/** Steps of a path: `.name`, in which a backslash escapes the next character, or `[3]`. */
const STEP = /\.((?:[^.[\]\\]|\\.)+)|\[(\d{1,10})\]/gsy;

function stepsOf(path: string): string[] | null {
  if (!path.startsWith('$')) return null;
  const steps: string[] = [];
  STEP.lastIndex = 1;
  while (STEP.lastIndex < path.length) {
    const [, name, index] = STEP.exec(path) ?? [];
    const step = name?.replace(/\\(.)/gs, '$1') ?? index;
    if (step === undefined || steps.length > REMOTING_LIMITS.jsonDepth) return null;
    steps.push(step);
  }
  return steps;
}

function valueAt(root: unknown, path: string): unknown {
  const steps = stepsOf(path);
  let value: unknown = steps === null ? null : root;
  for (const step of steps ?? []) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, step)) return null;
    value = Reflect.get(value, step);
  }
  return value;
}

/**
 * Counts the values inside. Sets `isOpen` if there is an unresolved reference, or the nesting is too deep.
 */
function walk(value: unknown, depth: number, counted: Walk): void {
  counted.values += 1;
  if (typeof value !== 'object' || value === null || counted.isOpen) return;
  if (depth > REMOTING_LIMITS.jsonDepth || REFERENCE in value) {
    counted.isOpen = true;
    return;
  }
  for (const member of Object.values(value)) {
    if (counted.values > REMOTING_LIMITS.jsonValues) return;
    walk(member, depth + 1, counted);
  }
}

/**
 * False if references repeat too many values in total. They are resolved in the order of the text, because fastjson
 * refers only to values that it wrote before.
 */
function resolveReferences(root: unknown, references: readonly Reference[], values: number): boolean {
  let total = values;
  for (const { path, put } of references) {
    const target = valueAt(root, path);
    const counted = { values: 0, isOpen: false };
    walk(target, 0, counted);
    total += counted.values;
    if (total > REMOTING_LIMITS.jsonValues) return false;
    put(counted.isOpen ? null : target);
  }
  return true;
}

const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const UPPER_E = 0x45;
const OPEN_LIST = 0x5b;
const BACKSLASH = 0x5c;
const CLOSE_LIST = 0x5d;
const LOWER_E = 0x65;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;
const SPACE = 0x20;
const PLUS = 0x2b;

const WORDS = [
  ['true', true],
  ['false', false],
  ['null', null],
] as const;

/** Thrown and caught in this file only. Returning errors as values would clutter every step of the parser. */
class Unreadable extends Error {
  readonly expected: string;
  readonly at: number;

  constructor(expected: string, at: number) {
    super(expected);
    this.expected = expected;
    this.at = at;
  }
}

class Parser {
  readonly #bytes: Buffer;
  #at = 0;
  #values = 0;
  readonly references: Reference[] = [];

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  get values(): number {
    return this.#values;
  }

  whole(): unknown {
    const value = this.#value(0);
    if (this.#next() !== -1) throw new Unreadable('the end', this.#at);
    return value;
  }

  /** The byte at which the next token begins; -1 at the end. */
  #next(): number {
    const bytes = this.#bytes;
    for (; this.#at < bytes.length; this.#at += 1) {
      const byte = bytes[this.#at] ?? 0;
      if (byte !== SPACE && (byte > 0x0d || byte < 0x09)) return byte;
    }
    return -1;
  }

  #value(depth: number): unknown {
    this.#count();
    if (depth > REMOTING_LIMITS.jsonDepth) {
      throw new Unreadable(`at most ${REMOTING_LIMITS.jsonDepth} levels`, this.#at);
    }
    const byte = this.#next();
    if (byte === QUOTE) return this.#text();
    if (byte === OPEN_OBJECT) return this.#object(depth);
    if (byte === OPEN_LIST) return this.#list(depth);
    if (byte === MINUS || (byte >= ZERO && byte <= NINE)) return this.#number();
    return this.#word();
  }

  #count(): void {
    this.#values += 1;
    if (this.#values > REMOTING_LIMITS.jsonValues) {
      throw new Unreadable(`at most ${REMOTING_LIMITS.jsonValues} values`, this.#at);
    }
  }

  #object(depth: number): unknown {
    const members: Record<string, unknown> = {};
    this.#at += 1;
    if (this.#closes(CLOSE_OBJECT)) return members;
    do {
      const key = this.#key(depth);
      if (this.#next() !== COLON) throw new Unreadable("':'", this.#at);
      this.#at += 1;
      const value = this.#value(depth + 1);
      // A topic may have this name. Without a property of its own, assigning to it would set the prototype.
      if (key === '__proto__') Object.defineProperty(members, key, { enumerable: true, writable: true });
      this.#set(members, key, value);
    } while (!this.#endsAfterMember(CLOSE_OBJECT));
    return members;
  }

  #set(members: Record<string, unknown>, key: string, value: unknown): void {
    members[key] = value;
    const path = pathOf(value);
    if (path === null) return;
    const put = (target: unknown): void => {
      members[key] = target;
    };
    this.references.push({ path, put });
  }

  #list(depth: number): unknown {
    const items: unknown[] = [];
    this.#at += 1;
    if (this.#closes(CLOSE_LIST)) return items;
    do {
      this.#add(items, this.#value(depth + 1));
    } while (!this.#endsAfterMember(CLOSE_LIST));
    return items;
  }

  #add(items: unknown[], value: unknown): void {
    const at = items.push(value) - 1;
    const path = pathOf(value);
    if (path === null) return;
    const put = (target: unknown): void => {
      items[at] = target;
    };
    this.references.push({ path, put });
  }

  #closes(mark: number): boolean {
    if (this.#next() !== mark) return false;
    this.#at += 1;
    return true;
  }

  #endsAfterMember(mark: number): boolean {
    const byte = this.#next();
    if (byte !== COMMA && byte !== mark) throw new Unreadable("',' or an end", this.#at);
    this.#at += 1;
    return byte === mark;
  }

  /** A key that is an object, such as a queue in a table of offsets, becomes its JSON text. */
  #key(depth: number): string {
    this.#count();
    const byte = this.#next();
    if (byte === QUOTE) return this.#text();
    const from = this.#at;
    if (byte === OPEN_OBJECT) {
      this.#value(depth + 1);
      return this.#bytes.toString('utf8', from, this.#at);
    }
    if (byte === MINUS) this.#at += 1;
    this.#digits();
    if (this.#at === from) throw new Unreadable('a key', from);
    return this.#slice(from);
  }

  #digits(): void {
    for (; this.#at < this.#bytes.length; this.#at += 1) {
      const byte = this.#bytes[this.#at] ?? 0;
      if (byte < ZERO || byte > NINE) return;
    }
  }

  /** The characters of a number. */
  #slice(from: number): string {
    if (this.#at - from > REMOTING_LIMITS.jsonNumberCharacters) {
      throw new Unreadable(`a number of at most ${REMOTING_LIMITS.jsonNumberCharacters} characters`, from);
    }
    return this.#bytes.toString('latin1', from, this.#at);
  }

  #number(): number | bigint {
    const from = this.#at;
    let isWhole = true;
    for (; this.#at < this.#bytes.length; this.#at += 1) {
      const byte = this.#bytes[this.#at] ?? 0;
      if (byte >= ZERO && byte <= NINE) continue;
      if (byte === DOT || byte === LOWER_E || byte === UPPER_E || byte === PLUS) isWhole = false;
      else if (byte !== MINUS) break;
    }
    const text = this.#slice(from);
    const value = Number(text);
    if (Number.isNaN(value)) throw new Unreadable('a number', from);
    return isWhole && !Number.isSafeInteger(value) ? BigInt(text) : value;
  }

  #word(): boolean | null {
    for (const [word, value] of WORDS) {
      if (this.#bytes.toString('latin1', this.#at, this.#at + word.length) !== word) continue;
      this.#at += word.length;
      return value;
    }
    throw new Unreadable('a value', this.#at);
  }

  #text(): string {
    const bytes = this.#bytes;
    const from = this.#at;
    let isPlain = true;
    for (let at = from + 1; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte === QUOTE) {
        this.#at = at + 1;
        return isPlain ? bytes.toString('utf8', from + 1, at) : this.#unescaped(from);
      }
      if (byte === BACKSLASH) {
        isPlain = false;
        at += 1;
      } else if (byte < SPACE) throw new Unreadable('no control character in a text', at);
    }
    throw new Unreadable('the end of a text', from);
  }

  /** A text with escapes. fastjson writes only the escapes that JSON has. */
  #unescaped(from: number): string {
    try {
      const value: unknown = JSON.parse(this.#bytes.toString('utf8', from, this.#at));
      if (typeof value === 'string') return value;
    } catch {
      // The error is reported below.
    }
    throw new Unreadable("a text with JSON's escapes", from);
  }
}

function pathOf(value: unknown): string | null {
  if (typeof value !== 'object' || value === null || !(REFERENCE in value)) return null;
  const path = value[REFERENCE];
  return typeof path === 'string' ? path : null;
}

/** How much of a damaged body a message repeats. */
const SHOWN_BYTES = 24;

export function decodeFastjson(bytes: Buffer): Read<unknown> {
  if (!isUtf8(bytes)) return damaged('a body in UTF-8', `${bytes.length} other bytes`);
  const parser = new Parser(bytes);
  try {
    const root = parser.whole();
    const isWithinBounds = resolveReferences(root, parser.references, parser.values);
    return isWithinBounds
      ? read(root)
      : damaged(`at most ${REMOTING_LIMITS.jsonValues} values`, 'more, by references');
  } catch (error) {
    if (!(error instanceof Unreadable)) throw error;
    const { at, expected } = error;
    const shown = bytes.toString('utf8', at, at + SHOWN_BYTES);
    return damaged(`${expected} at byte ${at}`, at >= bytes.length ? 'the end' : shown);
  }
}

/**
 * How keys that are numbers are written. `unquoted` is fastjson's `{0:"host:port"}`, which is no JSON. Some clients read
 * nothing else: client-go up to v2.1.1 takes every quoted key for 0, the master.
 */
export type NumberKeys = 'quoted' | 'unquoted';

/** A map is written as an object, in its own order. Members that are undefined are left out. */
export const encodeFastjson = (value: unknown, numberKeys: NumberKeys): Buffer =>
  Buffer.from(textOf(value, numberKeys));

function textOf(value: unknown, numberKeys: NumberKeys): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item, numberKeys)).join(',')}]`;
  const members: string[] = [];
  for (const [key, member] of value instanceof Map ? value : Object.entries(value)) {
    if (member === undefined) continue;
    const isBare = typeof key === 'number' && numberKeys === 'unquoted';
    members.push(`${isBare ? key : JSON.stringify(String(key))}:${textOf(member, numberKeys)}`);
  }
  return `{${members.join(',')}}`;
}
