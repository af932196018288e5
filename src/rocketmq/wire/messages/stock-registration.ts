/**
 * Reads a registration exactly as stock brokers write it: members in their order, no spaces, no references. A name
 * server reads nothing larger, thousands of topics from every broker whenever one topic changed. This takes a small
 * part of the time of a JSON parser.
 *
 * Most topics of a body were in an earlier one, also where a broker splits its table at other places each time. So the
 * topics are cut into pieces. The caller keeps their checksums, and a piece that it knows is skipped.
 *
 * Invariant: the result equals that of the JSON parser. A body that differs in a single character is left to that
 * parser, which also reports damage.
 */
import { isUtf8 } from 'node:buffer';
import { crc32 } from 'node:zlib';
import type { Stretch } from '../checksum.ts';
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

/** Fewer topics in a row are read again each time, so that pieces do not get ever smaller. */
export const PIECE_TOPICS = { least: 16, most: 64 } as const;

/** The bytes of some topics in a row. */
export type Piece = { readonly bytes: number; readonly checksum: number };
export type ParsedPiece = Piece & { readonly names: readonly string[] };

type StockRegistration<Known> = {
  /** But for those of skipped pieces. */
  readonly topics: ReadonlyMap<string, TopicConfig>;
  readonly skipped: readonly Known[];
  readonly parsed: readonly ParsedPiece[];
  /** Where the skipped pieces stand. */
  readonly summed: readonly Stretch[];
  /** The body without its topics, for the JSON parser. */
  readonly rest: Buffer;
};

/** Whether the body has the checksum that its sender named, if these stretches have theirs. */
export type AddsUp = (summed: readonly Stretch[]) => boolean;

/**
 * Summing each piece takes longer than all the rest. So a piece that ends where a known one begins is skipped unsummed, and the
 * checksum of the whole body shows whether that was right. If not, pieces are summed up to the first changed one, and then all.
 */
const CHANGES_SOUGHT = [0, 1] as const;

function readTable<Known extends Piece>(
  body: Buffer,
  firstAt: number,
  known: ReadonlyMap<string, Known>,
  addsUp: AddsUp | null,
): TopicTable<Known> | null {
  if (addsUp !== null && known.size > 0)
    for (const changesSought of CHANGES_SOUGHT) {
      const trusting = new TopicTable(body, firstAt, known, changesSought);
      if (trusting.read() && addsUp(trusting.summed)) return trusting;
    }
  const table = new TopicTable(body, firstAt, known, Number.POSITIVE_INFINITY);
  return table.read() ? table : null;
}

/** Null if it is written in another form. `known`: pieces by the name of their first topic. */
export function readStockRegistration<Known extends Piece>(
  body: Buffer,
  known: ReadonlyMap<string, Known> = new Map(),
  addsUp: AddsUp | null = null,
): StockRegistration<Known> | null {
  const firstAt = firstTopicAt(body);
  const table = firstAt !== null && isUtf8(body) ? readTable(body, firstAt, known, addsUp) : null;
  if (firstAt === null || table === null) return null;
  const behind = body.subarray(table.at);
  if (SECOND_THOUGHTS.some((word) => behind.includes(word))) return null;
  const { topics, skipped, parsed, summed } = table;
  return { topics, skipped, parsed, summed, rest: Buffer.concat([body.subarray(0, firstAt), behind]) };
}

/** Where the topics begin; null if anything before them is written in another form. */
function firstTopicAt(body: Buffer): number | null {
  const tableAt = body.subarray(0, MOST_BYTES_BEFORE).indexOf(TABLE);
  if (tableAt < 0) return null;
  const before = body.subarray(0, tableAt + TABLE.length);
  return BEFORE_TOPICS.test(before.toString('latin1')) && !before.includes(REFERENCE) ? before.length : null;
}

class TopicTable<Known extends Piece> {
  readonly topics = new Map<string, TopicConfig>();
  readonly skipped: Known[] = [];
  readonly parsed: ParsedPiece[] = [];
  readonly summed: Stretch[] = [];
  readonly #bytes: Buffer;
  readonly #known: ReadonlyMap<string, Known>;
  /** The topics since the last skipped piece. */
  #run: { readonly name: string; readonly from: number; readonly to: number }[] = [];
  #count = 0;
  #at: number;
  /** So many more pieces have to be found changed before any is skipped unsummed. */
  #changesSought: number;

  constructor(bytes: Buffer, at: number, known: ReadonlyMap<string, Known>, changesSought: number) {
    this.#changesSought = changesSought;
    this.#bytes = bytes;
    this.#at = at;
    this.#known = known;
  }

  get at(): number {
    return this.#at;
  }

  /** Reads up to the mark that ends the table. False for another form. */
  read(): boolean {
    if (this.#bytes[this.#at] === CLOSE) return true;
    while (this.#next()) {
      const mark = this.#bytes[this.#at];
      if (mark === CLOSE) {
        this.#endRun();
        // Of two topics with one name the last counts, so a piece with the first would not say what was taken.
        if (this.topics.size < this.#count) this.parsed.length = 0;
        return true;
      }
      if (mark !== COMMA) return false;
      this.#at += 1;
    }
    return false;
  }

  /** Skips the known piece that begins with this topic, or reads the topic. */
  #next(): boolean {
    const from = this.#at;
    const name = this.#name();
    if (name === null) return false;
    const piece = this.#known.get(name);
    if (piece !== undefined && this.#standsAt(from, piece)) {
      this.#endRun();
      this.skipped.push(piece);
      this.summed.push({ from, bytes: piece.bytes, checksum: piece.checksum });
      this.#at = from + piece.bytes;
      return true;
    }
    if (!this.#settings(name)) return false;
    this.#run.push({ name, from, to: this.#at });
    this.#count += 1;
    return true;
  }

  #standsAt(from: number, piece: Piece): boolean {
    const to = from + piece.bytes;
    if (this.#changesSought <= 0 && this.#isKnownBehind(to)) return true;
    const isSame = piece.checksum === crc32(this.#bytes.subarray(from, to));
    if (!isSame) this.#changesSought -= 1;
    return isSame;
  }

  #isKnownBehind(end: number): boolean {
    if (this.#bytes[end] !== COMMA) return false;
    const at = this.#at;
    this.#at = end + 1;
    const name = this.#name();
    this.#at = at;
    return name !== null && this.#known.has(name);
  }

  /** Cuts the topics that were read in a row into pieces of equal length. */
  #endRun(): void {
    const run = this.#run;
    if (run.length === 0) return;
    this.#run = [];
    const pieces = run.length < PIECE_TOPICS.least ? 0 : Math.ceil(run.length / PIECE_TOPICS.most);
    const edge = (piece: number): number => Math.floor((piece * run.length) / pieces);
    for (let piece = 0; piece < pieces; piece += 1) {
      const topics = run.slice(edge(piece), edge(piece + 1));
      const bytes = this.#bytes.subarray(topics[0]?.from, topics.at(-1)?.to);
      this.parsed.push({
        names: topics.map(({ name }) => name),
        bytes: bytes.length,
        checksum: crc32(bytes),
      });
    }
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

  #settings(topicName: string): boolean {
    const attributes = this.#attributes();
    if (attributes === null || !this.#takes(LITERAL.order)) return false;
    const order = this.#takes(LITERAL.true);
    if (!order && !this.#takes(LITERAL.false)) return false;
    const perm = this.#numberBehind(LITERAL.perm);
    const readQueueNums = this.#numberBehind(LITERAL.readQueues);
    if (!this.#takes(LITERAL.filterType)) return false;
    const topicFilterType = FILTER_TYPES.find(([, letters]) => this.#takes(letters))?.[0];
    if (topicFilterType === undefined || !this.#takes(LITERAL.name)) return false;
    if (this.#skipText(this.#at) === null) return false;
    const topicSysFlag = this.#numberBehind(LITERAL.sysFlag);
    const writeQueueNums = this.#numberBehind(LITERAL.writeQueues);
    if (perm < 0 || readQueueNums < 0 || topicSysFlag < 0 || writeQueueNums < 0) return false;
    if (this.#bytes[this.#at] !== CLOSE) return false;
    this.#at += 1;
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
