/**
 * A fast parser for registrations in the exact form that stock brokers write. They are the largest messages
 * that a name server reads: thousands of topics from every broker, whenever one topic changes.
 *
 * Most topics of a body were in an earlier one, even if the broker splits its table at different places each
 * time. So the topics are cut into pieces. The caller caches their checksums, and a known piece is skipped.
 *
 * Invariant: the result equals that of the JSON parser. A body that deviates from the stock form by a single
 * character is left to that parser, which also reports errors.
 */
import { crc32 } from 'node:zlib';
import { sum } from '../../../core/primitives/lists.ts';
import { REFERENCE } from '../fastjson.ts';
import { NO_ATTRIBUTES, TOPIC_FILTER_TYPES, type TopicConfig } from './topics.ts';

const QUOTE = 0x22;
const COMMA = 0x2c;
const CLOSE = 0x7d;

const BEFORE_TOPICS =
  /^\{"filterServerList":\[[^\]\\]*\],"topicConfigSerializeWrapper":\{"dataVersion":\{[^{}\\]*\},(?:"mappingDataVersion":\{[^{}\\]*\},)?"topicConfigTable":\{/;
/** The most bytes that are searched for the start of the topics. Only dozens of filter servers would exceed it. */
const MOST_BYTES_BEFORE = 1_024;
/**
 * If one of these strings follows the topic table, it could refer to topics or replace them, so the fast parser gives
 * up.
 */
const AFFECTS_TOPICS = [`"${REFERENCE}"`, '"topicConfigTable"', '"topicConfigSerializeWrapper"', '\\'];

/** A string without escapes and control characters. U+FFFD is what decoding makes of bytes that are not UTF-8. */
const TEXT = String.raw`[^"\\\x00-\x1f\ufffd]`;
/** A pattern for a JSON key, except `__proto__` and `$ref`, which JavaScript and fastjson treat specially. */
const KEY = String.raw`(?!__proto__"|\$ref")${TEXT}+`;
const ATTRIBUTE = `"${KEY}":"${TEXT}*"`;
/** A pattern for a number of at most nine digits, which always fits into 32 bits. */
const NUMBER = String.raw`(0|[1-9]\d{0,8})`;
/** One topic with its members in the order of stock brokers. Attributes come with release 5. */
const TOPIC = new RegExp(
  String.raw`^"(${KEY})":\{(?:"attributes":\{(${ATTRIBUTE}(?:,${ATTRIBUTE})*)?\},)?"order":(true|false),` +
    `"perm":${NUMBER},"readQueueNums":${NUMBER},"topicFilterType":"(${TOPIC_FILTER_TYPES.join('|')})",` +
    String.raw`"topicName":"${TEXT}*","topicSysFlag":${NUMBER},"writeQueueNums":${NUMBER}\}$`,
);
const LAST_MEMBER = Buffer.from('"writeQueueNums":');
/**
 * The longest topic entry that the fast parser reads. One with the longest name and usual attributes is much shorter.
 */
const MOST_TOPIC_BYTES = 8 * 1024;

/**
 * How many topics form one cached piece. A run of fewer is parsed again each time, so that pieces do not get ever
 * smaller.
 */
export const PIECE_TOPICS = { least: 8, most: 32 } as const;

/** Identifies a run of consecutive topics in a body by its length and checksum. `key` is a hash of the first name. */
export type Piece = { readonly key: number; readonly bytes: number; readonly checksum: number };
export type ParsedPiece = Piece & { readonly names: readonly string[] };
/** Pieces of earlier bodies, by their keys. */
export type KnownPieces<Known> = ReadonlyMap<number, Known>;

export const NO_PIECES: KnownPieces<never> = new Map<number, never>();

type Table<Known> = {
  /** The parsed topics, without those of the pieces that were skipped as already known. */
  readonly topics: ReadonlyMap<string, TopicConfig>;
  readonly skipped: readonly Known[];
  readonly parsed: readonly ParsedPiece[];
  /** Position of the brace that closes the table. */
  readonly end: number;
};

/** `rest`: the body without its topics, for the JSON parser. */
type StockRegistration<Known> = Table<Known> & { readonly rest: Buffer };

/** The position of a parsed topic in the body. */
type Span = { readonly name: string; readonly from: number; readonly to: number };

/** Parses a registration in the exact form that stock brokers write. Null for any other form. */
export function readStockRegistration<Known extends Piece>(
  body: Buffer,
  known: KnownPieces<Known> = NO_PIECES,
): StockRegistration<Known> | null {
  const before = BEFORE_TOPICS.exec(body.toString('latin1', 0, MOST_BYTES_BEFORE))?.[0];
  if (before === undefined || before.includes(`"${REFERENCE}"`)) return null;
  const table = readTable(body, before.length, known);
  if (table === null) return null;
  const behind = body.subarray(table.end);
  if (AFFECTS_TOPICS.some((word) => behind.includes(word))) return null;
  return { ...table, rest: Buffer.concat([body.subarray(0, before.length), behind]) };
}

function readTable<Known extends Piece>(
  body: Buffer,
  firstAt: number,
  known: KnownPieces<Known>,
): Table<Known> | null {
  const topics = new Map<string, TopicConfig>();
  const skipped: Known[] = [];
  /** The parsed topics between skipped pieces. */
  const runs: Span[][] = [];
  let end = firstAt;
  for (let from = firstAt; body[end] !== CLOSE; from = end + 1) {
    const piece = knownPieceAt(body, from, known);
    if (piece === null) {
      const read = topicAt(body, from);
      if (read === null) return null;
      const name = read.topic.topicName;
      topics.set(name, read.topic);
      if (runs.at(-1)?.at(-1)?.to !== end) runs.push([]);
      runs.at(-1)?.push({ name, from, to: read.to });
      end = read.to;
    } else {
      skipped.push(piece);
      end = from + piece.bytes;
    }
    if (body[end] !== COMMA && body[end] !== CLOSE) return null;
  }
  // If a topic name occurs twice, the last entry counts. Cache no pieces then: one that holds the first entry would
  // misstate what was accepted.
  const hasDuplicate = topics.size < sum(runs.map((run) => run.length));
  return { topics, skipped, parsed: hasDuplicate ? [] : runs.flatMap((run) => piecesOf(body, run)), end };
}

/** The CRC-32 of a part of the body, made signed so that V8 stores it as a small integer. */
const checksumOf = (body: Buffer, from: number, to: number): number => crc32(body.subarray(from, to)) | 0;

const keyAt = (body: Buffer, from: number): number => checksumOf(body, from, body.indexOf(QUOTE, from + 1));

function knownPieceAt<Known extends Piece>(
  body: Buffer,
  from: number,
  known: KnownPieces<Known>,
): Known | null {
  const piece = known.size === 0 ? undefined : known.get(keyAt(body, from));
  return piece !== undefined && checksumOf(body, from, from + piece.bytes) === piece.checksum ? piece : null;
}

/** Parses the topic at `from`, and returns it with its end, `to`. Null if it is not in the stock form. */
function topicAt(body: Buffer, from: number): { readonly topic: TopicConfig; readonly to: number } | null {
  const lastAt = body.indexOf(LAST_MEMBER, from);
  const to = lastAt < 0 ? 0 : body.indexOf(CLOSE, lastAt) + 1;
  // Each topic is decoded by itself, so that a name that is kept does not keep the whole body in memory.
  const match = to - from > MOST_TOPIC_BYTES ? null : TOPIC.exec(body.toString('utf8', from, to));
  if (match === null) return null;
  const [, topicName = '', attributes, order, perm, readQueues, filterType, sysFlag, writeQueues] = match;
  const topic: TopicConfig = {
    topicName,
    readQueueNums: Number(readQueues),
    writeQueueNums: Number(writeQueues),
    perm: Number(perm),
    topicFilterType: TOPIC_FILTER_TYPES.find((type) => type === filterType) ?? 'SINGLE_TAG',
    topicSysFlag: Number(sysFlag),
    order: order === 'true',
    attributes:
      attributes === undefined
        ? NO_ATTRIBUTES
        : new Map(Object.entries<string>(JSON.parse(`{${attributes}}`))),
  };
  return { topic, to };
}

/** Cuts topics that were parsed in a row into pieces of equal length. */
function piecesOf(body: Buffer, run: readonly Span[]): ParsedPiece[] {
  const count = run.length < PIECE_TOPICS.least ? 0 : Math.ceil(run.length / PIECE_TOPICS.most);
  const edge = (piece: number): number => Math.floor((piece * run.length) / count);
  return Array.from({ length: count }, (_, piece) => {
    const spans = run.slice(edge(piece), edge(piece + 1));
    const from = spans[0]?.from ?? 0;
    const to = spans.at(-1)?.to ?? 0;
    const names = spans.map(({ name }) => name);
    return { key: keyAt(body, from), bytes: to - from, checksum: checksumOf(body, from, to), names };
  });
}
