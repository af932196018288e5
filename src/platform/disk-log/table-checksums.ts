/**
 * Verifies the checksums of LevelDB's tables before LevelDB opens them, because the binding does not have them verified. A
 * flipped bit would end the process by an assertion within LevelDB, without a useful message. Outside of our own records it
 * would go unnoticed.
 *
 * A table, as LevelDB's table_format.md has it: blocks, each followed by a type (1 byte) and a masked CRC-32C over block
 * and type; the last one is the index, whose values say where the other blocks are; then a footer of 48 bytes.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import crc32c from 'crc-32/crc32c.js';

const MASK_DELTA = 0xa282ead8;

/** LevelDB stores CRCs rotated and offset, because a CRC over data that contains CRCs is otherwise weak. */
function maskedCrc32c(bytes: Uint8Array, from: number, to: number): number {
  const sum = crc32c.buf(bytes.subarray(from, to));
  return (((sum >>> 15) | (sum << 17)) + MASK_DELTA) >>> 0;
}

const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const PART = { full: 1, first: 2, middle: 3, last: 4 } as const;

/**
 * Paths of the tables that LevelDB would read: those that its manifest names. None where the manifest cannot be read. Other
 * tables may lie beside them, torn by a power cut before they were named, and mean nothing.
 *
 * A manifest is a log of edits (log_format.md): blocks of 32 KiB, records with a header of masked CRC-32C (4 bytes),
 * length (2) and type (1), long ones in several parts. Reading stops at a record whose checksum does not match. LevelDB
 * itself says whether that is a torn end or damage, when it opens the same file.
 */
export function liveTables(directory: string): readonly string[] {
  const manifest = manifestOf(directory);
  if (manifest === null) return [];
  const live = new Set<number>();
  for (const edit of editsOf(manifest)) {
    try {
      applyEdit(edit, live);
    } catch (error) {
      if (error instanceof RangeError) break;
      throw error;
    }
  }
  return [...live]
    .map((number) => join(directory, `${String(number).padStart(6, '0')}.ldb`))
    .filter(existsSync);
}

function manifestOf(directory: string): Buffer | null {
  try {
    const name = readFileSync(join(directory, 'CURRENT'), 'latin1').trim();
    return /^MANIFEST-\d+$/.test(name) ? readFileSync(join(directory, name)) : null;
  } catch {
    // LevelDB will meet the same error, and report it.
    return null;
  }
}

function* editsOf(manifest: Buffer): Generator<Buffer> {
  let parts: Buffer[] = [];
  let at = 0;
  while (at + HEADER_BYTES <= manifest.length) {
    const leftInBlock = BLOCK_BYTES - (at % BLOCK_BYTES);
    if (leftInBlock < HEADER_BYTES) {
      at += leftInBlock;
      continue;
    }
    const length = manifest.readUInt16LE(at + 4);
    const type = manifest[at + 6];
    const end = at + HEADER_BYTES + length;
    if (end > manifest.length || manifest.readUInt32LE(at) !== maskedCrc32c(manifest, at + 6, end)) return;
    if (type === PART.full || type === PART.first) parts = [];
    parts.push(manifest.subarray(at + HEADER_BYTES, end));
    if (type === PART.full || type === PART.last) yield Buffer.concat(parts);
    at = end;
  }
}

const TAG = {
  comparator: 1,
  logNumber: 2,
  nextFile: 3,
  lastSequence: 4,
  compactPointer: 5,
  deletedFile: 6,
  newFile: 7,
  previousLog: 9,
} as const;

/** Applies a manifest edit to the set of live tables. Throws a RangeError if the bytes are no valid edit. */
function applyEdit(edit: Buffer, live: Set<number>): void {
  const cursor = { at: 0 };
  const number = (): number => readVarint(edit, cursor);
  const passText = (): void => {
    const length = number();
    cursor.at += length;
  };
  while (cursor.at < edit.length) {
    switch (number()) {
      case TAG.comparator:
        passText();
        break;
      case TAG.logNumber:
      case TAG.nextFile:
      case TAG.lastSequence:
      case TAG.previousLog:
        number();
        break;
      case TAG.compactPointer:
        number();
        passText();
        break;
      case TAG.deletedFile:
        number();
        live.delete(number());
        break;
      case TAG.newFile:
        number();
        live.add(number());
        number();
        passText();
        passText();
        break;
      default:
        throw new RangeError('an edit of an unknown kind');
    }
  }
}

/** Reads a varint: seven bits a byte, lowest first. Throws a RangeError at the end of the bytes. */
function readVarint(bytes: Buffer, cursor: { at: number }): number {
  let value = 0;
  for (let factor = 1; factor <= 2 ** 49; factor *= 128) {
    const byte = bytes.readUInt8(cursor.at);
    cursor.at += 1;
    value += (byte & 127) * factor;
    if (byte < 128) return value;
  }
  throw new RangeError('a number of too many bytes');
}

const FOOTER_BYTES = 48;
const MAGIC_LOW = 0x8b80fb57;
const MAGIC_HIGH = 0xdb477524;
const TRAILER_BYTES = 5;
const UNCOMPRESSED = 0;

type Cursor = { at: number };
type Handle = { readonly offset: number; readonly size: number };

/** Null for a sound table, else what is wrong with it. */
export function tableFault(path: string): string | null {
  const table = readFileSync(path);
  const footerAt = table.length - FOOTER_BYTES;
  if (footerAt < 0) return 'a file that is too short for a table';
  const isTable =
    table.readUInt32LE(footerAt + 40) === MAGIC_LOW && table.readUInt32LE(footerAt + 44) === MAGIC_HIGH;
  if (!isTable) return 'a file that does not end like a table';
  try {
    const cursor = { at: footerAt };
    const metaindex = readHandle(table, cursor);
    const index = readHandle(table, cursor);
    for (const handle of [index, metaindex]) {
      if (!isBlockIntact(table, handle)) return `a block at ${handle.offset} whose checksum does not hold`;
    }
    for (const handle of [...handlesIn(table, index), ...handlesIn(table, metaindex)]) {
      if (!isBlockIntact(table, handle)) return `a block at ${handle.offset} whose checksum does not hold`;
    }
    return null;
  } catch (error) {
    if (error instanceof RangeError) return 'a table that points past its own end';
    throw error;
  }
}

/** The values of an index block whose checksum was verified. The prefix-compressed keys are skipped. */
function* handlesIn(table: Buffer, { offset, size }: Handle): Generator<Handle> {
  // We write tables uncompressed. One that another program has compressed is not looked into any further.
  if (table.readUInt8(offset + size) !== UNCOMPRESSED) return;
  const restarts = table.readUInt32LE(offset + size - 4);
  const end = offset + size - 4 * (restarts + 1);
  const cursor = { at: offset };
  while (cursor.at < end) {
    readVarint(table, cursor);
    const keyBytes = readVarint(table, cursor);
    const valueBytes = readVarint(table, cursor);
    cursor.at += keyBytes;
    yield readHandle(table, { at: cursor.at });
    cursor.at += valueBytes;
  }
}

function isBlockIntact(table: Buffer, { offset, size }: Handle): boolean {
  const stored = table.readUInt32LE(offset + size + TRAILER_BYTES - 4);
  return stored === maskedCrc32c(table, offset, offset + size + 1);
}

function readHandle(table: Buffer, cursor: Cursor): Handle {
  return { offset: readVarint(table, cursor), size: readVarint(table, cursor) };
}
