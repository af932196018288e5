/**
 * Caches which registrations this node has already compared with the replicated state, as checksums of whole bodies and
 * of pieces (runs of topics). A known body is discarded as it arrives, and a known piece is not parsed.
 *
 * Invariant: the state has every topic of a cached body or piece, with the same settings. Adding a topic preserves
 * that. Changing or removing a topic invalidates its piece and all whole bodies of the set. The cache is bounded, and
 * evicts the set that registered longest ago.
 */

import type { GroupName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { nameHash } from '../../core/primitives/name-hash.ts';
import type { DataVersion, NamedSet } from '../../core/state/rocketmq/broker-set-state.ts';
import { isSameVersion, type RegistrationHead } from '../../core/state/rocketmq/registration-rules.ts';
import { rewrittenBetween } from '../../core/state/rocketmq/topic-places.ts';
import type { MetadataState } from '../../core/state/state.ts';
import {
  type KnownPieces,
  NO_PIECES,
  type ParsedPiece,
  PIECE_TOPICS,
  type Piece,
} from '../wire/messages/stock-registration.ts';

/** The estimated memory of each kind of cache entry. */
const BYTES = { set: 512, piece: 416, body: 32 } as const;
/**
 * Most cached bodies of one data version (parts of a split registration, and increments). Further ones are
 * parsed each time.
 */
const MOST_BODIES = 8_192;

export type KnownPiece = Piece & { readonly hashes: readonly number[] };

type Kept = {
  /** The set as it was when the cache was last validated. */
  set: NamedSet;
  /** The cached pieces (runs of topics), by `Piece.key`. */
  readonly pieces: Map<number, KnownPiece>;
  dataVersion: DataVersion;
  /** Checksums of whole bodies of that version. */
  readonly bodies: Set<number>;
  countedBytes: number;
};

type Head = Pick<RegistrationHead, 'name' | 'dataVersion'>;

/** The parts of a body that were just found to match the state. */
type Compared = {
  readonly skipped: readonly KnownPiece[];
  readonly parsed: readonly ParsedPiece[];
  /** The checksum of the whole body; null if the state lacks some of its topics. */
  readonly checksum: number | null;
};

const nothingKept = (set: NamedSet, dataVersion: DataVersion): Kept => ({
  set,
  pieces: new Map(),
  dataVersion,
  bodies: new Set(),
  countedBytes: 0,
});

export class ReadBodies {
  readonly #mostBytes: number;
  readonly #kept = new Map<GroupName, Kept>();
  #bytes = 0;

  constructor(mostBytes: number = LIMITS.rocketmqPrintBytes) {
    this.#mostBytes = mostBytes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  has(state: MetadataState, { name, dataVersion }: Head, checksum: number): boolean {
    const kept = this.#current(state, name);
    return kept !== null && isSameVersion(kept.dataVersion, dataVersion) && kept.bodies.has(checksum);
  }

  pieces(state: MetadataState, name: GroupName): KnownPieces<KnownPiece> {
    return this.#current(state, name)?.pieces ?? NO_PIECES;
  }

  keep(state: MetadataState, { name, dataVersion }: Head, compared: Compared): void {
    const { skipped, parsed, checksum } = compared;
    const set = state.namedSets.get(name);
    if (set === undefined) return;
    const kept = this.#current(state, name) ?? nothingKept(set, dataVersion);
    const { pieces, bodies } = kept;
    if (!isSameVersion(kept.dataVersion, dataVersion)) bodies.clear();
    kept.dataVersion = dataVersion;
    // A topic that was skipped may have changed while the rest was committed.
    const isWhole = checksum !== null && skipped.every((piece) => pieces.get(piece.key) === piece);
    if (isWhole && bodies.size < MOST_BODIES) bodies.add(checksum);
    // More pieces than the set's topics can fill must overlap: they are left over from bodies that were split at other
    // places.
    if (pieces.size > set.topics / PIECE_TOPICS.least) pieces.clear();
    for (const { key, bytes, checksum: sum, names } of parsed)
      pieces.set(key, { key, bytes, checksum: sum, hashes: names.map(nameHash) });
    this.#drop(name);
    kept.countedBytes = BYTES.set + pieces.size * BYTES.piece + bodies.size * BYTES.body;
    if (kept.countedBytes > this.#mostBytes) return;
    for (const oldest of this.#kept.keys()) {
      if (this.#bytes + kept.countedBytes <= this.#mostBytes) break;
      this.#drop(oldest);
    }
    this.#kept.set(name, kept);
    this.#bytes += kept.countedBytes;
  }

  /** The set's cache entry, after invalidating whatever the state has changed since the last call. */
  #current(state: MetadataState, name: GroupName): Kept | null {
    const kept = this.#kept.get(name);
    const set = state.namedSets.get(name);
    const rewritten = kept === undefined || set === undefined ? null : rewrittenBetween(kept.set, set);
    if (kept === undefined || set === undefined || rewritten === null) {
      this.#drop(name);
      return null;
    }
    kept.set = set;
    if (rewritten.length === 0) return kept;
    kept.bodies.clear();
    for (const { key, hashes } of kept.pieces.values())
      if (rewritten.some((hash) => hashes.includes(hash))) kept.pieces.delete(key);
    return kept;
  }

  #drop(name: GroupName): void {
    this.#bytes -= this.#kept.get(name)?.countedBytes ?? 0;
    this.#kept.delete(name);
  }
}
