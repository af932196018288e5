/**
 * Parses the unreplicated writes of an old master, for operators. They are a piece of a Redis replication stream:
 * consecutive commands, each an array of bulk strings. The piece may end in the middle of a command.
 */
import type { TailCounts } from '../state/state.ts';

export type TailCommand = readonly string[];

export type ParsedTail = {
  /** The first commands, as many as `TailBounds` allows. Keep-alives are left out. */
  readonly commands: readonly TailCommand[];
  /** The number of further commands, which are counted but not decoded. */
  readonly commandsLeft: number;
  /** The number of commands of each kind, decoded or not. */
  readonly counts: TailCounts;
  /** Bytes at the end that are no whole command. */
  readonly leftBytes: number;
};

/** The maximum number of commands to decode, and their total size. */
export type TailBounds = { readonly commands: number; readonly bytes: number };

/** A master sends these commands to its slaves at regular intervals. In the list, they would crowd out the writes. */
const KEEP_ALIVES = new Set(['PING', 'REPLCONF']);

/** Commands that only keep the stream alive, frame other commands or publish. None of them changes data. */
const HOUSEKEEPING = new Set([...KEEP_ALIVES, 'SELECT', 'MULTI', 'EXEC', 'PUBLISH', 'SPUBLISH', 'SCRIPT']);

const ASTERISK = 0x2a;
const DOLLAR = 0x24;
const LINE_FEED = 0x0a;
const decoder = new TextDecoder('utf-8');

/** Parses a RESP length line that starts with `mark`. Null if the line is incomplete or malformed. */
function readCount(bytes: Uint8Array, at: number, mark: number): { count: number; next: number } | null {
  if (bytes[at] !== mark) return null;
  const end = bytes.indexOf(LINE_FEED, at);
  if (end < 0) return null;
  const text = decoder.decode(bytes.subarray(at + 1, end - 1));
  return /^\d{1,10}$/.test(text) ? { count: Number(text), next: end + 1 } : null;
}

/** The byte range of each word of a command, with an exclusive end. */
type Located = { readonly words: readonly (readonly [number, number])[]; readonly next: number };

function locateCommand(bytes: Uint8Array, at: number): Located | null {
  const header = readCount(bytes, at, ASTERISK);
  if (header === null) return null;
  const words: [number, number][] = [];
  let { next } = header;
  for (let word = 0; word < header.count; word += 1) {
    const length = readCount(bytes, next, DOLLAR);
    if (length === null || length.next + length.count + 2 > bytes.length) return null;
    words.push([length.next, length.next + length.count]);
    next = length.next + length.count + 2;
  }
  return { words, next };
}

/** A master replicates the deletion of expired and evicted keys as these commands, which look just like a client's. */
const PERHAPS_EXPIRIES = new Set(['DEL', 'UNLINK']);

/** Long enough for every command name that is classified here. */
const NAME_BYTES = 16;

/** Parses an old master's unreplicated writes incrementally, so that a large amount does not block the event loop. */
export class TailParser {
  readonly #bytes: Uint8Array;
  readonly #bounds: TailBounds;
  readonly #commands: TailCommand[] = [];
  readonly #counts = { writes: 0, perhapsExpiries: 0, others: 0 };
  #at = 0;
  #decodedBytes = 0;
  #commandsLeft = 0;

  constructor(bytes: Uint8Array, bounds: TailBounds) {
    this.#bytes = bytes;
    this.#bounds = bounds;
  }

  /** Parses about this many more bytes. Returns true when no complete command is left. */
  advance(bytes: number): boolean {
    const until = this.#at + bytes;
    while (this.#at < until) {
      const located = locateCommand(this.#bytes, this.#at);
      if (located === null) return true;
      if (located.words.length > 0) this.#take(located);
      this.#at = located.next;
    }
    return false;
  }

  result(): ParsedTail {
    return {
      commands: [...this.#commands],
      commandsLeft: this.#commandsLeft,
      counts: { ...this.#counts },
      leftBytes: this.#bytes.length - this.#at,
    };
  }

  #take({ words, next }: Located): void {
    const [from, to] = words[0] ?? [0, 0];
    const name = decoder.decode(this.#bytes.subarray(from, Math.min(to, from + NAME_BYTES))).toUpperCase();
    this.#count(name, words);
    if (KEEP_ALIVES.has(name)) return;
    const size = next - this.#at;
    const { commands, bytes } = this.#bounds;
    // After the first skipped command, skip all the rest, so that the list has no hidden gaps.
    const isShown =
      this.#commandsLeft === 0 && this.#commands.length < commands && this.#decodedBytes + size <= bytes;
    if (!isShown) {
      this.#commandsLeft += 1;
      return;
    }
    this.#decodedBytes += size;
    this.#commands.push(words.map(([start, end]) => decoder.decode(this.#bytes.subarray(start, end))));
  }

  #count(name: string, words: Located['words']): void {
    if (HOUSEKEEPING.has(name)) this.#counts.others += 1;
    else if (PERHAPS_EXPIRIES.has(name) && words.length === 2) this.#counts.perhapsExpiries += 1;
    else this.#counts.writes += 1;
  }
}

/** Each whole command as its words, which are views of `bytes`. */
export function* commandsOfTail(bytes: Uint8Array): Generator<Uint8Array[]> {
  for (let located = locateCommand(bytes, 0); located !== null; located = locateCommand(bytes, located.next))
    yield located.words.map(([from, to]) => bytes.subarray(from, to));
}
