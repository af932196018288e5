/**
 * Loads a disk log, and verifies everything against its head record. The checks form a chain of trust: the marker file
 * (the count of acknowledged batches) vouches for the head, the head for the snapshot and the last entry, and each
 * entry for the one before it.
 */
import type { ClassicLevel } from 'classic-level';
import type { RaftEntry, RaftSnapshot, RestoredLog } from '../../core/raft/types.ts';
import { emptyExtent, extend, type LogExtent, lastTerm } from './log-extent.ts';
import {
  blockKey,
  chunkKey,
  decodeBlock,
  decodeChunk,
  decodeHead,
  decodeSnapshotRecord,
  firstIndexOfBlockKey,
  HEAD_KEY,
  isIntact,
  kindOfKey,
  type LogHead,
  SNAPSHOT_KEY,
} from './records.ts';

const REJOIN_ADVICE =
  'This node must not vote from damaged state. What to do: move the directory away and start this node once with ' +
  '`pollux serve --rejoin` while the other nodes run; it takes everything from them.';

type LogDamage = {
  readonly directory: string;
  /** The damaged record, such as `entry 17`, `the hard state` or `chunk 3 of the snapshot at 900`. */
  readonly record: string;
  readonly expected: string;
  readonly found: string;
  /** What the operator should do; without it, the advice to rejoin with an empty directory. */
  readonly advice?: string;
};

/**
 * A node that votes from a log which lost something can elect a leader that lacks a committed entry. So a damaged log is
 * never repaired, and no part of it is skipped: loading throws this error, and the process ends.
 */
export class DamagedLogError extends Error {
  override readonly name = 'DamagedLogError';
  readonly damage: LogDamage;

  constructor(damage: LogDamage, cause?: unknown) {
    super(
      `The log in ${damage.directory} cannot be trusted: ${damage.record}: expected ${damage.expected}, ` +
        `found ${damage.found}. ${damage.advice ?? REJOIN_ADVICE}`,
      cause === undefined ? undefined : { cause },
    );
    this.damage = damage;
  }
}

/** Another process (or another node of this one) holds the directory. Nothing was read or changed. */
export class LogInUseError extends Error {
  override readonly name = 'LogInUseError';

  constructor(directory: string, cause: unknown) {
    super(
      `The log in ${directory} is held by another process. Two nodes never share a data directory: ` +
        'stop the other process, or give this node a directory of its own.',
      { cause },
    );
  }
}

/**
 * The disk failed to write a batch, or the log cannot be opened. The log may be intact, and nothing unwritten was
 * acknowledged.
 */
export class UnusableDiskError extends Error {
  override readonly name = 'UnusableDiskError';

  constructor(directory: string, how: 'written' | 'used', cause: unknown) {
    const why = cause instanceof Error ? cause.message : String(cause);
    const remedy = /too many open files/i.test(why)
      ? 'raise the limit of open files (LimitNOFILE, ulimit -n)'
      : 'see to the disk (space, mount, the system log)';
    super(
      `The log in ${directory} cannot be ${how}: ${why}. Nothing was promised that is not on disk, and the other ` +
        `nodes go on. What to do: ${remedy}, leave the directory as it is, and ` +
        'start this node again: it takes what it missed from the others.',
      { cause },
    );
  }
}

/** Records fetched from LevelDB at a time. */
const RECORDS_PER_READ = 1_000;

type ReadBack = {
  readonly restored: RestoredLog;
  readonly extent: LogExtent;
  readonly sequence: number;
  readonly snapshotChunks: number;
  /** The first index of each block of entries that is kept. */
  readonly blocks: readonly number[];
};

type Damage = (record: string, expected: string, found: string) => DamagedLogError;
type Database = ClassicLevel<Buffer, Buffer>;

const BAD_CHECKSUM = 'a record whose checksum does not hold';

/**
 * Reads and verifies the whole log, or throws {@link DamagedLogError}. `acknowledged` is the batch number in the marker
 * file (see `readMarker`). `isBound` says whether the identity record has a tier id.
 */
export async function readBack(
  database: Database,
  directory: string,
  acknowledged: number | 'damaged' | null,
  isBound: boolean,
): Promise<ReadBack> {
  const damage: Damage = (record, expected, found) =>
    new DamagedLogError({ directory, record, expected, found });
  try {
    const head = await readHead(database, damage);
    checkMarker(head, acknowledged, damage);
    if (head.isBound && !isBound) throw damage('the identity record', 'the tier of this log', 'none');
    const { snapshot, chunks } = await readSnapshot(database, head, damage);
    const extent: LogExtent = {
      ...emptyExtent(),
      hardState: head.hardState,
      snapshot: head.snapshot,
      oldestStored: head.snapshot.index + 1,
      compactBelow: head.snapshot.index + 1,
      lastIndex: head.snapshot.index,
    };
    const { entries, blocks } = await readEntries(database, head, extent, damage);
    checkHardState(head, damage);
    // Entries before the snapshot are not needed after a restart. If a power cut undoes this deletion, the next start
    // repeats it.
    await database.clear({ gte: blockKey(0), lt: blockKey(blocks[0] ?? head.lastIndex + 1) });
    // Also delete the chunks of a snapshot that was staged, but whose batch was never written.
    await database.clear({ gte: chunkKey(head.snapshot.index, chunks), lt: blockKey(0) });
    const restored = { hardState: head.hardState, snapshot, entries };
    return { restored, extent, sequence: head.sequence, snapshotChunks: chunks, blocks };
  } catch (error) {
    if (error instanceof DamagedLogError) throw error;
    const found = error instanceof Error ? error.message : String(error);
    throw new DamagedLogError(
      { directory, record: 'the files of the log', expected: 'records that can be read', found },
      error,
    );
  }
}

async function readHead(database: Database, damage: Damage): Promise<LogHead> {
  const expected = 'the record that is in every batch';
  const value = await database.get(HEAD_KEY);
  if (value === undefined) throw damage('the hard state', expected, 'none');
  if (!isIntact(HEAD_KEY, value)) throw damage('the hard state', expected, BAD_CHECKSUM);
  const head = decodeHead(value);
  if (head === null) throw damage('the hard state', expected, 'a record of an unknown format');
  return head;
}

function checkMarker(head: LogHead, acknowledged: number | 'damaged' | null, damage: Damage): void {
  const record = 'the count of acknowledged batches';
  const expected = `at most ${head.sequence}, the newest batch of the log`;
  // The first start was interrupted after its only batch, before it wrote the marker file.
  if (acknowledged === null && head.sequence === 0) return;
  if (acknowledged === null) throw damage(record, expected, 'no such file');
  if (acknowledged === 'damaged') throw damage(record, expected, 'a file that makes no sense');
  if (acknowledged > head.sequence) {
    throw damage(record, expected, `${acknowledged}: batches that were acknowledged are gone`);
  }
}

async function readSnapshot(
  database: Database,
  head: LogHead,
  damage: Damage,
): Promise<{ snapshot: RaftSnapshot | null; chunks: number }> {
  const { index, term } = head.snapshot;
  const record = `the snapshot at ${index}`;
  const value = await database.get(SNAPSHOT_KEY);
  if (index === 0) {
    if (value !== undefined) throw damage('the snapshot', 'none', 'one that the hard state does not know');
    return { snapshot: null, chunks: 0 };
  }
  const expected = `a snapshot of term ${term}`;
  if (value === undefined) throw damage(record, expected, 'none');
  if (!isIntact(SNAPSHOT_KEY, value)) throw damage(record, expected, BAD_CHECKSUM);
  const found = decodeSnapshotRecord(value);
  if (found === null) throw damage(record, expected, 'a record of an unknown format');
  if (found.index !== index || found.term !== term) {
    throw damage(record, expected, `a snapshot at ${found.index} of term ${found.term}`);
  }
  const data = Buffer.alloc(found.bytes);
  let bytes = 0;
  for (let chunk = 0; chunk < found.chunks; chunk += 1) {
    const key = chunkKey(index, chunk);
    const part = await database.get(key, { fillCache: false });
    const name = `chunk ${chunk} of the snapshot at ${index}`;
    if (part === undefined) throw damage(name, 'a part of the snapshot', 'none');
    if (!isIntact(key, part)) throw damage(name, 'a part of the snapshot', BAD_CHECKSUM);
    const content = decodeChunk(part);
    content.copy(data, bytes);
    bytes += content.length;
  }
  if (bytes !== found.bytes) throw damage(record, `${found.bytes} bytes`, `${bytes} bytes`);
  return { snapshot: { index, term, data }, chunks: found.chunks };
}

/**
 * Reads the log's entries. It iterates over all keys after the snapshot's chunks, so that a record of an unknown kind
 * is noticed too.
 */
async function readEntries(
  database: Database,
  head: LogHead,
  extent: LogExtent,
  damage: Damage,
): Promise<{ readonly entries: readonly RaftEntry[]; readonly blocks: readonly number[] }> {
  const chain: Chain = { head, extent, damage, entries: [], blocks: [] };
  /** A block is read only once the next one is known, because that one may override its tail. */
  let held: Block | null = null;
  const iterator = database.iterator({ gt: Buffer.from('d') });
  try {
    for (;;) {
      const records = await iterator.nextv(RECORDS_PER_READ);
      if (records.length === 0) break;
      for (const [key, value] of records) {
        const first = firstIndexOf(key, damage);
        if (first === null) continue;
        if (first > head.lastIndex) throw damage(`entry ${first}`, `no entry after ${head.lastIndex}`, 'one');
        if (held !== null) readBlock(held, first - 1, chain);
        held = { first, key, value };
      }
    }
  } finally {
    await iterator.close();
  }
  if (held !== null) readBlock(held, head.lastIndex, chain);
  if (extent.lastIndex !== head.lastIndex) {
    throw damage(`entry ${extent.lastIndex + 1}`, `entries up to ${head.lastIndex}`, 'none');
  }
  if (lastTerm(extent) !== head.lastTerm) {
    throw damage(`entry ${head.lastIndex}`, `term ${head.lastTerm}`, `term ${lastTerm(extent)}`);
  }
  return chain;
}

type Block = { readonly first: number; readonly key: Buffer; readonly value: Buffer };

/** What was read so far. */
type Chain = {
  readonly head: LogHead;
  readonly extent: LogExtent;
  readonly damage: Damage;
  readonly entries: RaftEntry[];
  readonly blocks: number[];
};

/** The first entry index of the block under this key. Null for a record that holds no entries. */
function firstIndexOf(key: Buffer, damage: Damage): number | null {
  const kind = kindOfKey(key);
  if (kind === 'h' || kind === 'i' || kind === 's') return null;
  const index = kind === 'e' ? firstIndexOfBlockKey(key) : null;
  if (index === null)
    throw damage(`record ${key.toString('hex')}`, 'a kind of record that is known', 'another');
  return index;
}

/** Reads a block's entries up to `last`. Any beyond that were truncated later. */
function readBlock({ first, key, value }: Block, last: number, chain: Chain): void {
  const { head, extent, damage, entries, blocks } = chain;
  const record = `entry ${first}`;
  // The block lies wholly before the snapshot, and is only waiting to be deleted.
  if (last <= head.snapshot.index) return;
  const next = extent.lastIndex + 1;
  if (first > next) throw damage(`entry ${next}`, 'entries without a gap', `entry ${first} in its place`);
  if (!isIntact(key, value)) throw damage(record, 'a block of entries', BAD_CHECKSUM);
  const block = decodeBlock(first, value);
  if (block === null) throw damage(record, 'a block of entries', 'a record of an unknown format');
  blocks.push(first);
  if (first === next) checkFollows(`entry ${first - 1}`, block.previousTerm, first, chain);
  for (const entry of block.entries) {
    if (entry.index > last) return;
    if (entry.index < head.snapshot.index) continue;
    if (entry.index === head.snapshot.index) checkFollows(`entry ${entry.index}`, entry.term, first, chain);
    else takeEntry(entry, entries, extent, damage);
  }
}

/** The last entry read so far must have the term that the block records for its predecessor. */
function checkFollows(record: string, term: number, first: number, { extent, damage }: Chain): void {
  const previous = lastTerm(extent);
  if (term !== previous)
    throw damage(record, `term ${term}, which entry ${first} was appended after`, `term ${previous}`);
}

function takeEntry(entry: RaftEntry, entries: RaftEntry[], extent: LogExtent, damage: Damage): void {
  const previous = lastTerm(extent);
  if (entry.term < previous) {
    throw damage(
      `entry ${entry.index}`,
      `a term of at least ${previous}, that of the entry before`,
      `term ${entry.term}`,
    );
  }
  extend(extent, entry.index, entry.term);
  entries.push(entry);
}

function checkHardState(head: LogHead, damage: Damage): void {
  const { term, commitIndex } = head.hardState;
  if (commitIndex > head.lastIndex) {
    throw damage('the hard state', `a commit index of at most ${head.lastIndex}`, `${commitIndex}`);
  }
  if (term < head.lastTerm) throw damage('the hard state', `a term of at least ${head.lastTerm}`, `${term}`);
}
