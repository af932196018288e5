/**
 * The Raft log on LevelDB. One `persist` is one synced batch. Every batch also writes the head record, which states
 * what the log must contain, so that loading can verify it.
 *
 * Nothing is ever repaired: a log that does not match its head causes a {@link DamagedLogError}. A data directory holds
 * `log/` (LevelDB, with the records of records.ts) and `acknowledged` (see {@link openMarker}).
 *
 * LevelDB maps its tables into memory, so a disk that fails under one of them ends the process with SIGBUS and no
 * message.
 */

import { randomUUID } from 'node:crypto';
import {
  closeSync,
  existsSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import type { LogPort } from '../../core/node/ports.ts';
import { assert, must } from '../../core/primitives/assert.ts';
import type { NodeName } from '../../core/primitives/identifiers.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import type {
  PersistBatch,
  RaftEntry,
  RaftSnapshot,
  RestoredLog,
  SnapshotMeta,
} from '../../core/raft/types.ts';
import { nameKeeper, syncDirectory } from './durable-names.ts';
import { advanceExtent, emptyExtent, type LogExtent, lastTerm } from './log-extent.ts';
import { DamagedLogError, LogInUseError, readBack, UnusableDiskError } from './reader.ts';
import {
  blockKey,
  decodeIdentity,
  type EntryBlock,
  encodeBlock,
  encodeHead,
  encodeIdentity,
  FORMAT_VERSION,
  IDENTITY_KEY,
  isIntact,
  type KeyValue,
  type LogIdentity,
} from './records.ts';
import { SnapshotChunks } from './snapshot-chunks.ts';
import { liveTables, tableFault } from './table-checksums.ts';

const MARKER_BYTES = 16;
const MAGIC = 0x706c7831;

/**
 * A small file next to the log that counts the acknowledged batches. LevelDB silently drops a damaged tail of its
 * write-ahead log, as it would after a torn write. But an acknowledged batch was synced, and other nodes rely on its
 * votes and entries. The marker tells the two cases apart: it is written after the sync, so it may lag behind the log,
 * but is never ahead of an undamaged one.
 *
 * The marker itself is not synced, because a second sync would halve the write rate. So it misses only damage to the
 * last batches before a power cut, where a torn tail is expected anyway.
 */
type AcknowledgedMarker = {
  /** Records that the batch of this number is on disk. */
  advance(sequence: number): void;
  close(): void;
};

function encode(sequence: number): Buffer {
  const bytes = Buffer.alloc(MARKER_BYTES);
  bytes.writeUInt32BE(MAGIC, 0);
  bytes.writeBigUInt64BE(BigInt(sequence), 4);
  bytes.writeUInt32BE(crc32(bytes.subarray(0, 12)), 12);
  return bytes;
}

/** The batch number in the marker file; null if the file is missing, `damaged` if its content is invalid. */
export function readMarker(path: string): number | 'damaged' | null {
  if (!existsSync(path)) return null;
  const bytes = readFileSync(path);
  const sound =
    bytes.length === MARKER_BYTES &&
    bytes.readUInt32BE(0) === MAGIC &&
    bytes.readUInt32BE(12) === crc32(bytes.subarray(0, 12));
  return sound ? Number(bytes.readBigUInt64BE(4)) : 'damaged';
}

/** Opens the marker, or creates it. A new one is synced before it is renamed, so that a power cut cannot leave it empty. */
export function openMarker(path: string, sequence: number): AcknowledgedMarker {
  const isNew = !existsSync(path);
  const unfinished = `${path}.new`;
  const file = openSync(isNew ? unfinished : path, isNew ? 'w+' : 'r+');
  writeSync(file, encode(sequence), 0, MARKER_BYTES, 0);
  if (isNew) {
    fsyncSync(file);
    renameSync(unfinished, path);
    syncDirectory(dirname(path));
  }
  return {
    advance: (reached) => {
      writeSync(file, encode(reached), 0, MARKER_BYTES, 0);
    },
    close: () => {
      closeSync(file);
    },
  };
}

/**
 * The blocks of entries in a disk log, by their first index. Entries that are written together share one block, which
 * is cheaper than a record each. A block is never rewritten: if the log is truncated inside one, the next block begins
 * there and overrides its tail.
 */
export class LogBlocks {
  readonly #firsts: number[];

  /** `firsts` are the first indexes of the blocks, in ascending order. */
  constructor(firsts: readonly number[]) {
    this.#firsts = [...firsts];
  }

  add(first: number): void {
    this.#firsts.push(first);
  }

  /** Removes and returns the blocks that begin at or after `index`, where the log was truncated. */
  cutFrom(index: number): readonly number[] {
    let kept = this.#firsts.length;
    while (kept > 0 && (this.#firsts[kept - 1] ?? 0) >= index) kept -= 1;
    return this.#firsts.splice(kept);
  }

  /** Removes the blocks that lie wholly below `index`. The last block always stays, because its end is not known here. */
  dropBelow(index: number): readonly number[] {
    let dropped = 0;
    while ((this.#firsts[dropped + 1] ?? Number.POSITIVE_INFINITY) <= index) dropped += 1;
    return this.#firsts.splice(0, dropped);
  }
}

/** Splits the entries of one batch into blocks of bounded size. A larger entry is a block of its own. */
export function blocksOf(entries: readonly RaftEntry[], previousTerm: number): readonly EntryBlock[] {
  const blocks: EntryBlock[] = [];
  let from = 0;
  let bytes = 0;
  entries.forEach(({ data }, position) => {
    if (position > from && bytes + data.length > LIMITS.logBlockBytes) {
      blocks.push({
        previousTerm: entries[from - 1]?.term ?? previousTerm,
        entries: entries.slice(from, position),
      });
      from = position;
      bytes = 0;
    }
    bytes += data.length;
  });
  if (entries.length > 0)
    blocks.push({ previousTerm: entries[from - 1]?.term ?? previousTerm, entries: entries.slice(from) });
  return blocks;
}

/**
 * Runs writes one at a time, in the order of the calls. Once a write has failed, all later ones fail too, because the
 * log must not have a gap.
 */
export class WriteQueue {
  #waiting = 0;
  #hasFailed = false;
  #last: Promise<void> = Promise.resolve();

  /** If the queue is empty, the write starts within this call, so that the disk works in parallel with the caller. */
  add(write: () => Promise<void>): Promise<void> {
    assert(this.#waiting < LIMITS.persistsWaiting, 'too many batches wait for the disk');
    const isNext = this.#waiting === 0 && !this.#hasFailed;
    this.#waiting += 1;
    const done = (isNext ? write() : this.#last.then(write)).then(
      () => {
        this.#waiting -= 1;
      },
      (error: unknown) => {
        this.#waiting -= 1;
        this.#hasFailed = true;
        throw error;
      },
    );
    this.#last = done;
    return done;
  }

  /** Settles when the last queued write does. */
  settled(): Promise<void> {
    return this.#last;
  }
}

type LogDatabase = ClassicLevel<Buffer, Buffer>;

type DiskLogOptions = { readonly directory: string; readonly node: NodeName };

export type DiskLog = LogPort & {
  /** The node and the tier that this log belongs to. `tierId` is null until {@link DiskLog.bindTier}. */
  identity(): LogIdentity;
  /**
   * Durably records the id of the tier (the Raft group). A directory of another tier is refused with DamagedLogError.
   */
  bindTier(tierId: string): Promise<void>;
  /** Durably records the entry that admitted this node. The node takes part only afterwards. */
  recordAdmission(admission: SnapshotMeta): Promise<void>;
  /** Replaces the whole log by the first snapshot of another tier, of which this node is the founder, in one write. */
  refound(tierId: string, snapshot: RaftSnapshot): Promise<void>;
};

const databasePath = (directory: string): string => join(directory, 'log');
/** Where a first start builds the log, before it is renamed. */
const unfinishedPath = (directory: string): string => join(directory, 'log.new');
const markerPath = (directory: string): string => join(directory, 'acknowledged');

/**
 * True if this directory has never held a log: either a first start, or a lost disk. Only the peers can tell which. A
 * member of a bootstrapped tier must not start empty under its old name, because it could vote twice.
 */
export function diskLogIsEmpty(directory: string): boolean {
  if (existsSync(markerPath(directory))) return false;
  const path = databasePath(directory);
  // LevelDB's first steps leave some of its files behind when they are interrupted, but none that holds a record.
  return (
    !existsSync(path) ||
    !readdirSync(path).some((file) => file === 'CURRENT' || /\.(log|ldb|sst)$/.test(file))
  );
}

/**
 * Opens the log of `node` in `directory`, which is made where it does not exist. `load` must be called before the
 * first `persist`. Throws {@link LogInUseError} where another process holds the directory, {@link DamagedLogError}
 * for what cannot be trusted, and the system's own error where the directory cannot be used at all.
 */
export async function openDiskLog(options: DiskLogOptions): Promise<DiskLog> {
  const { directory } = options;
  if (diskLogIsEmpty(directory)) await initialise(directory, options.node);
  checkFiles(directory);
  const database = await openDatabase(directory, databasePath(directory), false);
  try {
    const identity = await readIdentity(database, options);
    return new LevelLog(database, directory, identity);
  } catch (error) {
    await database.close();
    throw error;
  }
}

/**
 * Checks all files before LevelDB opens them, because its handling of damage cannot be undone. It drops what it cannot
 * read of its write-ahead log, writes the rest to a table, and deletes that log. And a table with a damaged block
 * crashes the process.
 */
function checkFiles(directory: string): void {
  const path = databasePath(directory);
  try {
    const files = existsSync(path) ? readdirSync(path) : [];
    for (const file of files) passOver(join(path, file));
    passOver(markerPath(directory));
  } catch (error) {
    throw new UnusableDiskError(directory, 'used', error);
  }
  for (const table of liveTables(path)) {
    const found = tableFault(table);
    if (found === null) continue;
    const record = `the table ${basename(table)}`;
    throw new DamagedLogError({ directory, record, expected: 'blocks whose checksums hold', found });
  }
}

/** Reads a whole file, only to detect I/O errors. A missing file is no error here. */
function passOver(path: string): void {
  try {
    readFileSync(path);
  } catch (error) {
    if (!(error instanceof Error && 'code' in error && error.code === 'ENOENT')) throw error;
  }
}

/** System errors that do not mean that the log is damaged. */
const SYSTEM_REFUSAL =
  /permission denied|too many open files|no space left|read-only file system|input\/output error/i;

async function openDatabase(directory: string, path: string, createIfMissing: boolean): Promise<LogDatabase> {
  const database: LogDatabase = new ClassicLevel(path, {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer',
    compression: false,
    // Where there should be a log, LevelDB must not make an empty one in its place.
    createIfMissing,
  });
  try {
    await database.open();
    return database;
  } catch (error) {
    const cause = error instanceof Error ? error.cause : undefined;
    const code = cause instanceof Error && 'code' in cause ? cause.code : undefined;
    if (code === 'LEVEL_LOCKED') throw new LogInUseError(directory, error);
    const found = cause instanceof Error ? cause.message : String(error);
    if (SYSTEM_REFUSAL.test(found)) throw new UnusableDiskError(directory, 'used', cause);
    throw new DamagedLogError(
      {
        directory,
        record: 'the files of the log',
        expected: 'a log that opens',
        found,
      },
      error,
    );
  }
}

/**
 * Creates the log at a first start. A power cut must leave either nothing or a valid log, because a partial one would
 * look like damage. So the log is built under another name, and renamed once all of it is on disk.
 */
async function initialise(directory: string, node: NodeName): Promise<void> {
  const unfinished = unfinishedPath(directory);
  const database = await openUnfinished(directory, unfinished);
  try {
    const batch = database.batch();
    const identity = encodeIdentity({
      formatVersion: FORMAT_VERSION,
      tierId: null,
      node,
      directoryId: randomUUID(),
    });
    batch.put(identity.key, identity.value);
    const head = encodeHead(headOf(emptyExtent(), 0, false));
    batch.put(head.key, head.value);
    await batch.write({ sync: true });
  } finally {
    await database.close();
  }
  syncDirectory(unfinished);
  if (!diskLogIsEmpty(directory)) {
    throw new LogInUseError(directory, new Error('another process made its first start here meanwhile'));
  }
  // An interrupted start may have left LevelDB files without records under the final name, which would block the rename.
  rmSync(databasePath(directory), { recursive: true, force: true });
  renameSync(unfinished, databasePath(directory));
  syncDirectory(directory);
  syncDirectory(dirname(directory));
  openMarker(markerPath(directory), 0).close();
}

/** Reopens the remains of an interrupted first start, or starts afresh if they cannot be opened. */
async function openUnfinished(directory: string, unfinished: string): Promise<LogDatabase> {
  mkdirSync(unfinished, { recursive: true, mode: 0o700 });
  try {
    return await openDatabase(directory, unfinished, true);
  } catch (error) {
    if (!(error instanceof DamagedLogError)) throw error;
    rmSync(unfinished, { recursive: true });
    mkdirSync(unfinished, { mode: 0o700 });
    return openDatabase(directory, unfinished, true);
  }
}

async function readIdentity(database: LogDatabase, options: DiskLogOptions): Promise<LogIdentity> {
  const { directory, node } = options;
  const record = 'the identity record';
  const expected = `the identity of node ${node} in format ${FORMAT_VERSION}`;
  const value = await database.get(IDENTITY_KEY).catch((error: unknown) => {
    const found = error instanceof Error ? error.message : String(error);
    throw new DamagedLogError({ directory, record, expected, found }, error);
  });
  if (value === undefined) throw new DamagedLogError({ directory, record, expected, found: 'none' });
  if (!isIntact(IDENTITY_KEY, value)) {
    throw new DamagedLogError({
      directory,
      record,
      expected,
      found: 'a record whose checksum does not hold',
    });
  }
  const identity = decodeIdentity(value);
  if (identity === null || identity.formatVersion !== FORMAT_VERSION) {
    throw new DamagedLogError({
      directory,
      record,
      expected,
      found: identity === null ? 'a record of an unknown format' : `format ${identity.formatVersion}`,
      advice: 'Nothing was changed. Start the version of pollux that wrote this directory.',
    });
  }
  if (identity.node !== node) {
    throw new DamagedLogError({
      directory,
      record,
      expected,
      found: `the log of node ${identity.node}`,
      advice: `Nothing was changed. Point node ${node} at its own data directory, or call this node ${identity.node}.`,
    });
  }
  return identity;
}

const headOf = (extent: LogExtent, sequence: number, isBound: boolean) => ({
  sequence,
  hardState: extent.hardState,
  snapshot: extent.snapshot,
  lastIndex: extent.lastIndex,
  lastTerm: lastTerm(extent),
  isBound,
});

type Records = ReturnType<LogDatabase['batch']>;

/** Adds a block of entries to the LevelDB batch, and returns the block's first index. */
function putBlock(records: Records, block: EntryBlock): number {
  const { key, value } = encodeBlock(block);
  records.put(key, value);
  return must(block.entries[0], 'a block holds an entry').index;
}

/**
 * LevelDB keeps the tables that it has read mapped into memory. After loading more snapshot chunks than this, it is
 * reopened to unmap them.
 */
const MAPPED_CHUNKS = 16;

class LevelLog implements DiskLog {
  #database: LogDatabase;
  readonly #directory: string;
  readonly #writes = new WriteQueue();
  readonly #keepNames: () => Promise<void>;
  #identity: LogIdentity;
  #extent: LogExtent | null = null;
  #marker: AcknowledgedMarker | null = null;
  #sequence = 0;
  #chunks = new SnapshotChunks(0, 0);
  #blocks = new LogBlocks([]);
  #isClosed = false;

  constructor(database: LogDatabase, directory: string, identity: LogIdentity) {
    this.#database = database;
    this.#directory = directory;
    this.#identity = identity;
    this.#keepNames = nameKeeper(databasePath(directory));
  }

  identity(): LogIdentity {
    return this.#identity;
  }

  async load(): Promise<RestoredLog> {
    this.#chunks.stopStaging();
    await this.#writes.settled();
    const acknowledged = readMarker(markerPath(this.#directory));
    const found = await readBack(
      this.#database,
      this.#directory,
      acknowledged,
      this.#identity.tierId !== null,
    );
    if (found.snapshotChunks > MAPPED_CHUNKS) {
      await this.#database.close();
      this.#database = await openDatabase(this.#directory, databasePath(this.#directory), false);
    }
    this.#extent = found.extent;
    this.#sequence = found.sequence;
    this.#chunks = new SnapshotChunks(found.extent.snapshot.index, found.snapshotChunks);
    this.#blocks = new LogBlocks(found.blocks);
    this.#marker ??= openMarker(markerPath(this.#directory), found.sequence);
    return found.restored;
  }

  persist(batch: PersistBatch): Promise<void> {
    return this.#persist(batch, null);
  }

  refound(tierId: string, snapshot: RaftSnapshot): Promise<void> {
    const { index, term } = snapshot;
    const hardState = { term, votedFor: null, commitIndex: index };
    this.#identity = { ...this.#identity, tierId, admission: undefined };
    const batch = { hardState, snapshot, truncateFrom: null, entries: [], compactBelow: index + 1 };
    return this.#persist(batch, encodeIdentity(this.#identity));
  }

  async #persist(batch: PersistBatch, identity: KeyValue | null): Promise<void> {
    const extent = this.#writableExtent();
    const blocks = this.#blocks;
    const { cutFrom, previousTerm, appended } = advanceExtent(extent, batch);
    const records = this.#database.batch();
    if (identity !== null) records.put(identity.key, identity.value);
    const gone = cutFrom === null ? [] : blocks.cutFrom(cutFrom);
    for (const first of [...gone, ...blocks.dropBelow(extent.oldestStored)]) records.del(blockKey(first));
    const ahead = batch.snapshot === null ? [] : this.#chunks.replace(records, batch.snapshot);
    for (const block of blocksOf(appended, previousTerm)) blocks.add(putBlock(records, block));
    await this.#commit(records, ahead);
  }

  async stageSnapshot(index: number, data: Uint8Array): Promise<void> {
    this.#writableExtent();
    await this.#chunks.stage(index, data, (record) => this.#writes.add(() => this.#put(record)));
  }

  async bindTier(tierId: string): Promise<void> {
    assert(!this.#isClosed, 'the log is closed');
    if (this.#identity.tierId === tierId) return;
    if (this.#identity.tierId !== null) {
      throw new DamagedLogError({
        directory: this.#directory,
        record: 'the identity record',
        expected: `tier ${tierId}`,
        found: `tier ${this.#identity.tierId}`,
        advice: 'Nothing was changed. Give each tier directories of its own.',
      });
    }
    await this.#setIdentity({ ...this.#identity, tierId });
  }

  recordAdmission(admission: SnapshotMeta): Promise<void> {
    return this.#setIdentity({ ...this.#identity, admission });
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#chunks.stopStaging();
    // A failed write has already been reported to its caller.
    await this.#writes.settled().catch(() => undefined);
    await this.#database.close();
    this.#marker?.close();
  }

  #setIdentity(identity: LogIdentity): Promise<void> {
    this.#identity = identity;
    const { key, value } = encodeIdentity(identity);
    return this.#commit(this.#database.batch().put(key, value), []);
  }

  #writableExtent(): LogExtent {
    assert(!this.#isClosed, 'the log is closed');
    return must(this.#extent, 'a log is loaded before it is written');
  }

  /** Adds the head record to the batch, and writes the batch with a sync, after first writing the records `ahead`. */
  #commit(records: Records, ahead: Iterable<KeyValue>): Promise<void> {
    this.#sequence += 1;
    const reached = this.#sequence;
    const head = encodeHead(headOf(this.#writableExtent(), reached, this.#identity.tierId !== null));
    records.put(head.key, head.value);
    return this.#writes.add(async () => {
      for (const record of ahead) await this.#put(record);
      await this.#durable(records.write({ sync: true }));
      must(this.#marker, 'a loaded log has its marker').advance(reached);
    });
  }

  #put({ key, value }: KeyValue): Promise<void> {
    return this.#durable(this.#database.put(key, value, { sync: true }));
  }

  /**
   * Resolves when the write is on disk, and the names of any new files are too. A failure ends the process. The next
   * start rewrites the write-ahead log into a synced table, so pages that the system dropped after a failed sync never
   * count as durable.
   */
  async #durable(write: Promise<void>): Promise<void> {
    try {
      await write;
      await this.#keepNames();
    } catch (error) {
      throw new UnusableDiskError(this.#directory, 'written', error);
    }
  }
}
