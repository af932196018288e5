/**
 * Reads a registration exactly as stock brokers write it: members in their order, no spaces, no references. A name
 * server reads nothing larger, thousands of topics from every broker whenever one topic changed. This takes a small
 * part of the time of a JSON parser.
 *
 * Invariant: the result equals that of the JSON parser. A body that differs in a single character is left to that
 * parser, which also reports damage.
 */
import { isUtf8 } from 'node:buffer';
import { crc32 } from 'node:zlib';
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
const COMMA = 0x2c;
const ZERO = 0x30;
const NINE = 0x39;
const BACKSLASH = 0x5c;
const CLOSE = 0x7d;
const SPACE = 0x20;
const FIRST_OF_MORE_BYTES = 0x80;
/** A number with more digits may not fit into 32 bits. */
const MOST_DIGITS = 9;
const MOST_NAME_BYTES = 255;
/** JavaScript treats this name specially, so it is left to the JSON parser. */
const PROTOTYPE = '__proto__';

const BEFORE_TOPICS =
  /^\{"filterServerList":\[[^\]\\]*\],"topicConfigSerializeWrapper":\{"dataVersion":\{[^{}\\]*\},(?:"mappingDataVersion":\{[^{}\\]*\},)?"topicConfigTable":\{$/;
const TABLE = Buffer.from('"topicConfigTable":{');
/** The lists and versions before the topics are shorter. */
const MOST_BYTES_BEFORE = 4096;
/** Outside of the topics these words could refer to them or replace them. */
const REFERENCE_NAME = '$ref';
const REFERENCE = `"${REFERENCE_NAME}"`;
const SECOND_THOUGHTS = [REFERENCE, '"topicConfigTable"', '"topicConfigSerializeWrapper"', '\\'];

type StockRegistration = {
  readonly topics: ReadonlyMap<string, TopicConfig>;
  /** The body without its topics, for the JSON parser. */
  readonly rest: Buffer;
};

/** Null if it is written in another form. */
export function readStockRegistration(body: Buffer): StockRegistration | null {
  const firstAt = firstTopicAt(body);
  if (firstAt === null || !isUtf8(body)) return null;
  const table = new TopicTable(body, firstAt);
  if (!table.read(body.length)) return null;
  const behind = body.subarray(table.at);
  if (SECOND_THOUGHTS.some((word) => behind.includes(word))) return null;
  return { topics: table.topics, rest: Buffer.concat([body.subarray(0, firstAt), behind]) };
}

/** Where the topics begin; null if anything before them is written in another form. */
function firstTopicAt(body: Buffer): number | null {
  const tableAt = body.subarray(0, MOST_BYTES_BEFORE).indexOf(TABLE);
  if (tableAt < 0) return null;
  const before = body.subarray(0, tableAt + TABLE.length);
  return BEFORE_TOPICS.test(before.toString('latin1')) && !before.includes(REFERENCE) ? before.length : null;
}

class TopicTable {
  readonly topics = new Map<string, TopicConfig>();
  readonly #bytes: Buffer;
  #at: number;

  constructor(bytes: Buffer, at: number) {
    this.#bytes = bytes;
    this.#at = at;
  }

  get at(): number {
    return this.#at;
  }

  /**
   * Reads up to the mark that ends the table, or to the end of the topic that reaches `until`. False for another
   * form.
   */
  read(until: number): boolean {
    if (this.#bytes[this.#at] === CLOSE) return true;
    while (this.#topic()) {
      const mark = this.#bytes[this.#at];
      if (mark === CLOSE || this.#at >= until) return true;
      if (mark !== COMMA) return false;
      this.#at += 1;
    }
    return false;
  }

  #topic(): boolean {
    if (this.#bytes[this.#at] !== QUOTE) return false;
    const from = this.#at + 1;
    const isAscii = this.#skipText(from);
    const to = this.#at;
    if (isAscii === null || to === from || to - from > MOST_NAME_BYTES || !this.#takes(LITERAL.open))
      return false;
    const attributes = this.#attributes();
    if (attributes === null || !this.#takes(LITERAL.order)) return false;
    const order = this.#takes(LITERAL.true);
    if (!order && !this.#takes(LITERAL.false)) return false;
    const perm = this.#numberBehind(LITERAL.perm);
    const readQueueNums = this.#numberBehind(LITERAL.readQueues);
    if (!this.#takes(LITERAL.filterType)) return false;
    const topicFilterType = FILTER_TYPES.find(([, letters]) => this.#takes(letters))?.[0];
    if (topicFilterType === undefined || !this.#takes(LITERAL.name)) return false;
    const calledFrom = this.#at;
    if (this.#skipText(calledFrom) === null || this.#at - calledFrom > MOST_NAME_BYTES) return false;
    const topicSysFlag = this.#numberBehind(LITERAL.sysFlag);
    const writeQueueNums = this.#numberBehind(LITERAL.writeQueues);
    if (perm < 0 || readQueueNums < 0 || topicSysFlag < 0 || writeQueueNums < 0) return false;
    if (this.#bytes[this.#at] !== CLOSE) return false;
    this.#at += 1;
    const topicName = this.#bytes.toString(isAscii ? 'latin1' : 'utf8', from, to);
    if (topicName === PROTOTYPE) return false;
    this.topics.set(topicName, {
      topicName,
      readQueueNums,
      writeQueueNums,
      perm,
      topicFilterType,
      topicSysFlag,
      order,
      attributes,
    });
    return true;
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

  /** Goes to the closing quote. Tells whether the text is ASCII; null if it has escapes or control characters. */
  #skipText(from: number): boolean | null {
    const bytes = this.#bytes;
    let isAscii = true;
    for (let at = from; at < bytes.length; at += 1) {
      const byte = bytes[at] ?? 0;
      if (byte === QUOTE) {
        this.#at = at;
        return isAscii;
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

/**
 * Finds the topics that changed between two registrations of one broker, mostly one or two among thousands. Only
 * checksums of the earlier body are kept, one for each piece, counted from the first topic and from the last one.
 * Equal pieces at the beginning and at the end are not parsed again.
 */
const PIECE_BYTES = 4096;
/** How a topic ends and the next one begins, behind the number of its queues. */
const BETWEEN = Buffer.from('},"');
/** How the last topic and the table end. */
const ENDS = Buffer.from('}}');

/** Checksums of a registration. */
export type TopicPrints = {
  /** Length of all topics together. */
  readonly bytes: number;
  /** The last piece is the rest and may be shorter. */
  readonly fromStart: Uint32Array;
  /** Whole pieces only. */
  readonly fromEnd: Uint32Array;
  readonly behind: { readonly bytes: number; readonly sum: number };
};

/** Where the topics begin and end; null if they are written in another form. */
function topicsIn(body: Buffer): { readonly first: number; readonly end: number } | null {
  const first = firstTopicAt(body);
  if (first === null) return null;
  if (body[first] === CLOSE) return { first, end: first };
  const endsAt = body.indexOf(ENDS, first);
  return endsAt < 0 ? null : { first, end: endsAt + 1 };
}

const sumOf = (bytes: Buffer, from: number): number => crc32(bytes.subarray(from, from + PIECE_BYTES));

export function topicPrints(body: Buffer): TopicPrints | null {
  const found = topicsIn(body);
  if (found === null) return null;
  const topics = body.subarray(found.first, found.end);
  const bytes = topics.length;
  const behind = body.subarray(found.end);
  const startOf = (_: unknown, piece: number): number => sumOf(topics, piece * PIECE_BYTES);
  const endOf = (_: unknown, piece: number): number => sumOf(topics, bytes - (piece + 1) * PIECE_BYTES);
  return {
    bytes,
    fromStart: Uint32Array.from({ length: Math.ceil(bytes / PIECE_BYTES) }, startOf),
    fromEnd: Uint32Array.from({ length: Math.floor(bytes / PIECE_BYTES) }, endOf),
    behind: { bytes: behind.length, sum: crc32(behind) },
  };
}

/**
 * The new and changed topics, and some beside them. Null if the whole body has to be parsed, because something other
 * than a topic changed or the form is another one.
 */
export function changedTopics(before: TopicPrints, after: Buffer): ReadonlyMap<string, TopicConfig> | null {
  const found = topicsIn(after);
  if (found === null) return null;
  const { first, end } = found;
  const behind = after.subarray(end);
  if (behind.length !== before.behind.bytes || crc32(behind) !== before.behind.sum) return null;
  const topics = after.subarray(first, end);
  const shorter = Math.min(before.bytes, topics.length);
  const alike = PIECE_BYTES * alikeAtStart(before, topics, Math.floor(shorter / PIECE_BYTES));
  if (isSame(before, topics, alike)) return new Map();
  const alikeAtEnd = PIECE_BYTES * alikeAtTheEnd(before, topics, Math.floor((shorter - alike) / PIECE_BYTES));
  const from = beginningBefore(after, first, first + alike);
  const table = new TopicTable(after, from);
  const until = end - alikeAtEnd;
  if (!table.read(until) || table.at < until) return null;
  return isUtf8(after.subarray(from, table.at)) ? table.topics : null;
}

/** The number of equal pieces, at most `most`. */
function alikeAtStart({ fromStart }: TopicPrints, topics: Buffer, most: number): number {
  let alike = 0;
  while (alike < most && fromStart[alike] === sumOf(topics, alike * PIECE_BYTES)) alike += 1;
  return alike;
}

function alikeAtTheEnd({ fromEnd }: TopicPrints, topics: Buffer, most: number): number {
  const isAlike = (piece: number): boolean =>
    fromEnd[piece] === sumOf(topics, topics.length - (piece + 1) * PIECE_BYTES);
  let alike = 0;
  while (alike < most && isAlike(alike)) alike += 1;
  return alike;
}

/** True if nothing but a shorter, equal piece is left behind the equal ones. */
function isSame({ bytes, fromStart }: TopicPrints, topics: Buffer, alike: number): boolean {
  if (bytes !== topics.length || bytes - alike >= PIECE_BYTES) return false;
  return bytes === alike || fromStart.at(-1) === sumOf(topics, alike);
}

/** Where the topic begins that contains the byte at `at`. */
function beginningBefore(body: Buffer, first: number, at: number): number {
  for (let found = at; found > first; found -= 1) {
    found = body.lastIndexOf(BETWEEN, found - 1);
    if (found <= first) return first;
    const digit = body[found - 1] ?? 0;
    // Empty attributes, `{}`, look the same but for this digit.
    if (digit >= ZERO && digit <= NINE && found + BETWEEN.length <= at) return found + BETWEEN.length - 1;
  }
  return first;
}
