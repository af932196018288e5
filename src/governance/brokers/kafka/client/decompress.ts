/** Decompresses the records of a Kafka batch within a limit. The library's own decoders have no limit. */
import zlib from 'node:zlib';
import { DECOMPRESSION_LIMITS } from '../../../../core/primitives/decompression-limits.ts';
import { sum } from '../../../../core/primitives/lists.ts';
import type { KafkaLibrary } from './library.ts';

const { kafkaBatchBytes: maxOutputLength } = DECOMPRESSION_LIMITS;

const CODECS = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const;
const XERIAL = { magic: Buffer.from('\x82SNAPPY\0', 'latin1'), headerBytes: 16, lengthBytes: 4 } as const;
const LZ4 = {
  magic: 0x184d_2204,
  flags: { dictionary: 1, contentChecksum: 4, contentSize: 8, blockChecksums: 16 },
  /** The highest bit of a block's length says that the block is not compressed. */
  lengthMask: 0x7fff_ffff,
  highestRatio: 255,
} as const;

function withZlib(decode: typeof zlib.gunzipSync, bytes: Buffer): Buffer | null {
  try {
    return decode(bytes, { maxOutputLength });
  } catch (error) {
    if (error instanceof RangeError && 'code' in error && error.code === 'ERR_BUFFER_TOO_LARGE') return null;
    throw error;
  }
}

function fromZstd(bytes: Buffer): Buffer | null {
  const decode: typeof zlib.gunzipSync | undefined = Reflect.get(zlib, 'zstdDecompressSync');
  if (decode === undefined)
    throw new Error(
      `A batch is compressed with zstd, which Node ${process.versions.node} cannot read. Use Node 22.15 or newer.`,
    );
  return withZlib(decode, bytes);
}

/** Java's producer frames its blocks in the format of xerial's snappy-java. Other producers write one bare block. */
function snappyBlocks(bytes: Buffer): Buffer[] {
  if (!bytes.subarray(0, XERIAL.magic.length).equals(XERIAL.magic)) return [bytes];
  const blocks: Buffer[] = [];
  for (let rest = bytes.subarray(XERIAL.headerBytes); rest.length > 0; ) {
    const end = XERIAL.lengthBytes + rest.readUInt32BE();
    blocks.push(rest.subarray(XERIAL.lengthBytes, end));
    rest = rest.subarray(end);
  }
  return blocks;
}

function fromSnappy({ Reader, compressionsAlgorithms }: KafkaLibrary, bytes: Buffer): Buffer | null {
  const blocks = snappyBlocks(bytes);
  // Each block begins with its decompressed size, which the decoder enforces.
  const size = sum(blocks.map((block) => Number(Reader.from(block).readUnsignedVarInt64())));
  return size > maxOutputLength
    ? null
    : Buffer.concat(blocks.map((block) => compressionsAlgorithms.snappy.decompressSync(block)));
}

/**
 * An upper bound for the decompressed size of LZ4 frames. A frame need not state its size, but it states a maximum for
 * its blocks, which the decoder enforces. Producers fill every block but the last, so the bound is close.
 */
function lz4SizeBound(bytes: Buffer): number {
  let bound = 0;
  for (let at = 0; at < bytes.length; ) {
    if (bytes.readUInt32LE(at) !== LZ4.magic) throw new Error('A batch has a damaged LZ4 frame.');
    const flags = bytes.readUInt8(at + 4);
    const ifSet = (flag: number, size: number): number => (flags & flag ? size : 0);
    const blockMaximum = 256 * 4 ** ((bytes.readUInt8(at + 5) >> 4) & 7);
    at += 7 + ifSet(LZ4.flags.contentSize, 8) + ifSet(LZ4.flags.dictionary, 4);
    while (bytes.readUInt32LE(at) !== 0) {
      const length = bytes.readUInt32LE(at) & LZ4.lengthMask;
      bound += Math.min(blockMaximum, length * LZ4.highestRatio);
      at += 4 + length + ifSet(LZ4.flags.blockChecksums, 4);
    }
    at += 4 + ifSet(LZ4.flags.contentChecksum, 4);
  }
  return bound;
}

/** Returns null if the records would exceed the limit. `attributes` are those of the batch. */
export function decompress(library: KafkaLibrary, attributes: number, bytes: Buffer): Buffer | null {
  const codec = attributes & library.IS_COMPRESSED;
  switch (codec) {
    case CODECS.none:
      return bytes;
    case CODECS.gzip:
      return withZlib(zlib.gunzipSync, bytes);
    case CODECS.snappy:
      return fromSnappy(library, bytes);
    case CODECS.lz4:
      return lz4SizeBound(bytes) > maxOutputLength
        ? null
        : library.compressionsAlgorithms.lz4.decompressSync(bytes);
    case CODECS.zstd:
      return fromZstd(bytes);
    default:
      throw new Error(`A batch has the unknown compression type ${codec}.`);
  }
}
