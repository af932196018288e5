/**
 * Reads single topics of a registration's table, exactly as stock brokers write them: members in their order, no spaces, no
 * references. This takes a small part of the time of a JSON parser. A topic in any other form is not read.
 */
import { isUtf8 } from 'node:buffer';
import type { Chunks } from '../chunks.ts';
import { TOPIC_FILTER_TYPES, type TopicConfig } from './topics.ts';

const LITERAL = {
  noAttributes: Buffer.from('"attributes":{},'),
  attributes: Buffer.from('"attributes":{"'),
  is: Buffer.from('":"'),
  nextAttribute: Buffer.from('","'),
  endOfAttributes: Buffer.from('"},'),
  order: Buffer.from('"order":'),
  true: Buffer.from('true'),
  false: Buffer.from('false'),
  perm: Buffer.from(',"perm":'),
  readQueues: Buffer.from(',"readQueueNums":'),
  filterType: Buffer.from(',"topicFilterType":"'),
  name: Buffer.from('","topicName":"'),
  sysFlag: Buffer.from('","topicSysFlag":'),
  writeQueues: Buffer.from(',"writeQueueNums":'),
  open: Buffer.from('":{'),
} as const;
const FILTER_TYPES = TOPIC_FILTER_TYPES.map((type) => [type, Buffer.from(type)] as const);
const NO_ATTRIBUTES: ReadonlyMap<string, string> = new Map();

const QUOTE = 0x22;
const ZERO = 0x30;
const NINE = 0x39;
const BACKSLASH = 0x5c;
const CLOSE = 0x7d;
const SPACE = 0x20;
const FIRST_OF_MORE_BYTES = 0x80;
/** A number with more digits may not fit into 32 bits. */
const MOST_DIGITS = 9;
/** JavaScript treats this name specially, so it is left to the JSON parser. */
const PROTOTYPE = '__proto__';
export const REFERENCE_NAME = '$ref';
/** A topic with the longest name and usual attributes is shorter. A longer one may be left to the JSON parser. */
const TOPIC_BYTES = 4 * 1024;
const FNV_PRIME = 0x0100_0193;

/** Positions are those in the body. */
export class TopicReader {
  readonly #body: Chunks;
  /** The window in which topics are read, where it begins in the body, and the position in it. */
  #bytes: Buffer = Buffer.alloc(0);
  #windowAt = 0;
  #at = 0;

  constructor(body: Chunks) {
    this.#body = body;
  }

  byteAt(position: number): number | undefined {
    this.#moveTo(position);
    return this.#bytes[this.#at];
  }

  /** A hash of the name that begins there. Looking a number up takes half the time of making a text and looking that up. */
  keyAt(position: number): number {
    this.#moveTo(position);
    const bytes = this.#bytes;
    let key = 0;
    for (let at = this.#at + 1; at < bytes.length && bytes[at] !== QUOTE; at += 1)
      key = Math.imul(key ^ (bytes[at] ?? 0), FNV_PRIME);
    return key;
  }

  /** `to`: where it ends. */
  topicAt(position: number): { readonly topic: TopicConfig; readonly to: number } | null {
    this.#moveTo(position);
    const name = this.#name();
    const topic = name === null ? null : this.#settings(name);
    return topic === null ? null : { topic, to: this.#windowAt + this.#at };
  }

  #moveTo(position: number): void {
    const wantedEnd = Math.min(position + TOPIC_BYTES, this.#body.length);
    if (position < this.#windowAt || wantedEnd > this.#windowAt + this.#bytes.length) {
      this.#bytes = this.#body.window(position, TOPIC_BYTES);
      this.#windowAt = position;
    }
    this.#at = position - this.#windowAt;
  }

  #name(): string | null {
    if (this.#bytes[this.#at] !== QUOTE) return null;
    const from = this.#at + 1;
    const isAscii = this.#skipText(from);
    const to = this.#at;
    if (isAscii === null || to === from || !this.#takes(LITERAL.open)) return null;
    const topicName = this.#bytes.toString(isAscii ? 'latin1' : 'utf8', from, to);
    return topicName === PROTOTYPE ? null : topicName;
  }

  #settings(topicName: string): TopicConfig | null {
    const attributes = this.#attributes();
    if (attributes === null || !this.#takes(LITERAL.order)) return null;
    const order = this.#takes(LITERAL.true);
    if (!order && !this.#takes(LITERAL.false)) return null;
    const perm = this.#numberBehind(LITERAL.perm);
    const readQueueNums = this.#numberBehind(LITERAL.readQueues);
    if (!this.#takes(LITERAL.filterType)) return null;
    const topicFilterType = FILTER_TYPES.find(([, letters]) => this.#takes(letters))?.[0];
    if (topicFilterType === undefined || !this.#takes(LITERAL.name)) return null;
    if (this.#skipText(this.#at) === null) return null;
    const topicSysFlag = this.#numberBehind(LITERAL.sysFlag);
    const writeQueueNums = this.#numberBehind(LITERAL.writeQueues);
    if (perm < 0 || readQueueNums < 0 || topicSysFlag < 0 || writeQueueNums < 0) return null;
    if (this.#bytes[this.#at] !== CLOSE) return null;
    this.#at += 1;
    return {
      topicName,
      readQueueNums,
      writeQueueNums,
      perm,
      topicFilterType,
      topicSysFlag,
      order,
      attributes,
    };
  }

  /** Attributes come with release 5. Null if they are no plain texts, or a reference to those of another topic. */
  #attributes(): ReadonlyMap<string, string> | null {
    if (this.#takes(LITERAL.noAttributes) || !this.#takes(LITERAL.attributes)) return NO_ATTRIBUTES;
    const attributes = new Map<string, string>();
    do {
      const name = this.#text();
      const value = name === null || !this.#takes(LITERAL.is) ? null : this.#text();
      if (name === null || value === null || name === PROTOTYPE || name === REFERENCE_NAME) return null;
      attributes.set(name, value);
    } while (this.#takes(LITERAL.nextAttribute));
    return this.#takes(LITERAL.endOfAttributes) ? attributes : null;
  }

  /** The text from here to its closing quote. */
  #text(): string | null {
    const from = this.#at;
    return this.#skipText(from) === null ? null : this.#bytes.toString('utf8', from, this.#at);
  }

  /** Goes to the closing quote. Tells whether the text is ASCII; null if it has escapes or control characters, or is no UTF-8. */
  #skipText(from: number): boolean | null {
    const bytes = this.#bytes;
    let isAscii = true;
    for (let at = from; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte === QUOTE) {
        this.#at = at;
        return isAscii || isUtf8(bytes.subarray(from, at)) ? isAscii : null;
      }
      if (byte === BACKSLASH || byte < SPACE) return null;
      if (byte >= FIRST_OF_MORE_BYTES) isAscii = false;
    }
    return null;
  }

  #takes(literal: Buffer): boolean {
    const bytes = this.#bytes;
    const at = this.#at;
    for (let position = 0; position < literal.length; position += 1)
      if (bytes[at + position] !== literal[position]) return false;
    this.#at = at + literal.length;
    return true;
  }

  /** Negative if there is no number. */
  #numberBehind(literal: Buffer): number {
    if (!this.#takes(literal)) return -1;
    const bytes = this.#bytes;
    const from = this.#at;
    let value = 0;
    let at = from;
    for (; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte < ZERO || byte > NINE) break;
      value = value * 10 + (byte - ZERO);
    }
    const digits = at - from;
    if (digits === 0 || digits > MOST_DIGITS) return -1;
    this.#at = at;
    return value;
  }
}
