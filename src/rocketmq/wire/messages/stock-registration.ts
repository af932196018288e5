/**
 * Reads a registration exactly as stock brokers write it. A name server reads nothing larger: thousands of topics from
 * every broker whenever one topic changed.
 *
 * Most topics of a body were in an earlier one, also where a broker splits its table at other places each time. So the
 * topics are cut into pieces. The caller keeps their checksums, and a piece that it knows is skipped.
 *
 * Invariant: the result equals that of the JSON parser. A body that differs in a single character is left to that
 * parser, which also reports damage.
 */
import { crc32 } from 'node:zlib';
import { checksumWith, type Stretch } from '../checksum.ts';
import type { Chunks } from '../chunks.ts';
import { REFERENCE_NAME, TopicReader } from './stock-topics.ts';
import type { TopicConfig } from './topics.ts';

const COMMA = 0x2c;
const CLOSE = 0x7d;
const COMMA_CHECKSUM = crc32(',') | 0;

const BEFORE_TOPICS =
  /^\{"filterServerList":\[[^\]\\]*\],"topicConfigSerializeWrapper":\{"dataVersion":\{[^{}\\]*\},(?:"mappingDataVersion":\{[^{}\\]*\},)?"topicConfigTable":\{/;
/** The list and the versions before the topics are shorter, unless a broker has dozens of filter servers. */
const MOST_BYTES_BEFORE = 1_024;
/** Outside of the topics these words could refer to them or replace them. */
const REFERENCE = `"${REFERENCE_NAME}"`;
const SECOND_THOUGHTS = [REFERENCE, '"topicConfigTable"', '"topicConfigSerializeWrapper"', '\\'];

/** Fewer topics in a row are read again each time, so that pieces do not get ever smaller. */
export const PIECE_TOPICS = { least: 8, most: 32 } as const;

/** The bytes of some topics in a row. `key`: a hash of the first name. */
export type Piece = { readonly key: number; readonly bytes: number; readonly checksum: number };
export type ParsedPiece = Piece & { readonly names: readonly string[] };

type StockRegistration<Known> = {
  /** But for those of skipped pieces. */
  readonly topics: ReadonlyMap<string, TopicConfig>;
  readonly skipped: readonly Known[];
  readonly parsed: readonly ParsedPiece[];
  /** Of the whole body. */
  readonly checksum: number;
  /** The body without its topics, for the JSON parser. One character stands for one byte. */
  readonly rest: string;
};

/** What the caller knows of earlier bodies. */
export type KnownPieces<Known> = {
  readonly byKey: ReadonlyMap<number, Known>;
  /** The one that has most likely changed. It is asked for only after some piece has. */
  readonly suspect: () => Known | undefined;
};

export const NO_PIECES: KnownPieces<never> = { byKey: new Map<number, never>(), suspect: () => undefined };

/** Which pieces are summed before they are skipped: the suspect, and all until so many were found changed. */
type Doubt = { readonly suspect?: Piece; readonly changesSought: number };

const DOUBT = {
  none: { changesSought: 0 },
  oneChange: { changesSought: 1 },
  all: { changesSought: Number.POSITIVE_INFINITY },
} as const satisfies Record<string, Doubt>;

/**
 * Summing each piece takes longer than all the rest. So a piece that ends where a known one begins is skipped unsummed, and the
 * checksum of the whole body shows whether that was right. If not, the body is read again with more doubt.
 */
function doubtAfter(doubt: Doubt, known: KnownPieces<Piece>): Doubt | null {
  if (doubt.changesSought > 0) return doubt === DOUBT.all ? null : DOUBT.all;
  const suspect = doubt === DOUBT.none ? known.suspect() : undefined;
  return suspect === undefined ? DOUBT.oneChange : { suspect, changesSought: 0 };
}

/** Null if it is written in another form. `saidChecksum`: as the sender named it; it saves time. */
export function readStockRegistration<Known extends Piece>(
  body: Chunks,
  known: KnownPieces<Known> = NO_PIECES,
  saidChecksum: number | null = null,
): StockRegistration<Known> | null {
  const before = beforeTopics(body);
  if (before === null) return null;
  const first = saidChecksum === null || known.byKey.size === 0 ? DOUBT.all : DOUBT.none;
  for (let doubt: Doubt | null = first; doubt !== null; doubt = doubtAfter(doubt, known)) {
    const table = new TopicTable(body, known.byKey, doubt);
    const end = table.read(before.length);
    if (end === null) continue;
    const checksum = checksumWith(body, table.summed);
    if (checksum !== saidChecksum && doubt !== DOUBT.all) continue;
    const behind = body.slice(end).toString('latin1');
    if (SECOND_THOUGHTS.some((word) => behind.includes(word))) return null;
    const rest = before + behind;
    return { topics: table.topics, skipped: table.skipped, parsed: table.parsed, checksum, rest };
  }
  return null;
}

/** Null if it is written in another form. */
function beforeTopics(body: Chunks): string | null {
  const before = BEFORE_TOPICS.exec(body.slice(0, MOST_BYTES_BEFORE).toString('latin1'))?.[0];
  return before === undefined || before.includes(REFERENCE) ? null : before;
}

class TopicTable<Known extends Piece> {
  readonly topics = new Map<string, TopicConfig>();
  readonly skipped: Known[] = [];
  readonly parsed: ParsedPiece[] = [];
  /** Skipped pieces, and the commas behind them. */
  readonly summed: Stretch[] = [];
  readonly #body: Chunks;
  readonly #reader: TopicReader;
  readonly #known: ReadonlyMap<number, Known>;
  /** The topics since the last skipped piece. */
  #run: { readonly name: string; readonly from: number; readonly to: number }[] = [];
  #count = 0;
  /** So many more pieces have to be found changed before any is skipped unsummed. */
  #changesSought: number;
  readonly #suspect: Piece | undefined;

  constructor(body: Chunks, known: ReadonlyMap<number, Known>, { suspect, changesSought }: Doubt) {
    this.#body = body;
    this.#reader = new TopicReader(body);
    this.#known = known;
    this.#changesSought = changesSought;
    this.#suspect = suspect;
  }

  /** Tells where the mark stands that ends the table. Null for another form. */
  read(firstAt: number): number | null {
    if (this.#reader.byteAt(firstAt) === CLOSE) return firstAt;
    let from = firstAt;
    let piece = this.#pieceAt(from);
    for (;;) {
      const following = piece === undefined ? undefined : this.#pieceBehind(from + piece.bytes);
      const skipped =
        piece !== undefined && this.#stands(piece, from, following !== undefined) ? piece : null;
      const to = skipped === null ? this.#parse(from) : this.#skip(skipped, from);
      if (to === null) return null;
      const mark = this.#reader.byteAt(to);
      if (mark !== COMMA) return mark === CLOSE ? this.#end(to) : null;
      if (skipped !== null) this.summed.push({ from: to, bytes: 1, checksum: COMMA_CHECKSUM });
      from = to + 1;
      piece = skipped === null ? this.#pieceAt(from) : following;
    }
  }

  /** The known piece that may begin there. */
  #pieceAt(from: number): Known | undefined {
    return this.#known.get(this.#reader.keyAt(from));
  }

  #pieceBehind(end: number): Known | undefined {
    return this.#reader.byteAt(end) === COMMA ? this.#pieceAt(end + 1) : undefined;
  }

  #stands(piece: Piece, from: number, isKnownBehind: boolean): boolean {
    if (this.#changesSought <= 0 && isKnownBehind && piece !== this.#suspect) return true;
    const isSame = this.#body.checksum(from, from + piece.bytes) === piece.checksum;
    if (!isSame) this.#changesSought -= 1;
    return isSame;
  }

  /** Tells where it ends. */
  #skip(piece: Known, from: number): number {
    this.#endRun();
    this.skipped.push(piece);
    this.summed.push({ from, bytes: piece.bytes, checksum: piece.checksum });
    return from + piece.bytes;
  }

  /** Reads one topic, and tells where it ends. */
  #parse(from: number): number | null {
    const read = this.#reader.topicAt(from);
    if (read === null) return null;
    const { topic, to } = read;
    this.topics.set(topic.topicName, topic);
    this.#run.push({ name: topic.topicName, from, to });
    this.#count += 1;
    return to;
  }

  #end(at: number): number {
    this.#endRun();
    // Of two topics with one name the last counts, so a piece with the first would not say what was taken.
    if (this.topics.size < this.#count) this.parsed.length = 0;
    return at;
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
      const [from, to] = [topics[0]?.from ?? 0, topics.at(-1)?.to ?? 0];
      const names = topics.map(({ name }) => name);
      const checksum = this.#body.checksum(from, to);
      this.parsed.push({ key: this.#reader.keyAt(from), bytes: to - from, checksum, names });
    }
  }
}
