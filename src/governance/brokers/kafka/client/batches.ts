/** Decodes the record batches in the answer to one fetch, within `DECOMPRESSION_LIMITS`. */
import type { Reader } from '@platformatic/kafka';
import { DECOMPRESSION_LIMITS } from '../../../../core/primitives/decompression-limits.ts';
import { groupBy } from '../../../../core/primitives/lists.ts';
import { decompress } from './decompress.ts';
import type { Partition } from './kafka-client.ts';
import type { FetchedPartition, KafkaLibrary } from './library.ts';
import { PROBE_HEADER, type StoredRecord } from './records.ts';

const { kafkaBatchBytes, fetchedBytes, fetchedRecordsAndHeaders } = DECOMPRESSION_LIMITS;

/** The position of each field in a batch. `length` counts the bytes from `leaderEpoch` on. */
const FIELDS = {
  firstOffset: 0,
  length: 8,
  leaderEpoch: 12,
  format: 16,
  attributes: 21,
  lastOffsetDelta: 23,
  firstTimestamp: 27,
  maxTimestamp: 35,
  producerId: 43,
  count: 57,
  records: 61,
} as const;
const FORMAT = 2;
/**
 * The bit in a batch's attributes which says that the broker, and not the producer, has set the records' timestamps.
 */
const LOG_APPEND_TIME = 8;

/**
 * The result of one fetch. `next` is the offset for the next fetch. At the end of the partition or at an open
 * transaction, `next` is the offset that was asked for, and `wallMs` is null.
 */
export type FetchedRecords = {
  readonly records: StoredRecord[];
  readonly next: number;
  readonly wallMs: number | null;
};

type Wanted = Pick<Partition, 'topic' | 'partition'> & { readonly from: number };

function batchOf(bytes: Buffer) {
  if (bytes.readInt8(FIELDS.format) !== FORMAT)
    throw new Error('A batch has the format of Kafka 0.10 or older, which pollux cannot read.');
  const firstOffset = Number(bytes.readBigInt64BE(FIELDS.firstOffset));
  return {
    firstOffset,
    // Take the next offset from the batch's header, because compaction may have removed the batch's last records.
    next: firstOffset + bytes.readInt32BE(FIELDS.lastOffsetDelta) + 1,
    attributes: bytes.readInt16BE(FIELDS.attributes),
    firstWallMs: Number(bytes.readBigInt64BE(FIELDS.firstTimestamp)),
    maxWallMs: Number(bytes.readBigInt64BE(FIELDS.maxTimestamp)),
    producerId: bytes.readBigInt64BE(FIELDS.producerId),
    count: bytes.readInt32BE(FIELDS.count),
    encoded: bytes.subarray(FIELDS.records),
  };
}
type Batch = ReturnType<typeof batchOf>;

/** Leaves out a last batch that the broker has cut off at the fetch's size limit. */
function* batchesIn(bytes: Buffer): Generator<Batch> {
  for (let at = 0; at + FIELDS.leaderEpoch <= bytes.length; ) {
    const end = at + FIELDS.leaderEpoch + bytes.readUInt32BE(at + FIELDS.length);
    if (end > bytes.length) return;
    yield batchOf(bytes.subarray(at, end));
    at = end;
  }
}

/** The next batch of a partition exceeds a limit. Its header still gives its time, and the offset after it. */
export class BatchTooLargeError extends Error {
  readonly next: number;
  readonly wallMs: number;

  constructor({ topic, partition }: Wanted, { firstOffset, next, maxWallMs }: Batch, excess: string) {
    super(
      `pollux does not read the batch at offsets ${firstOffset} to ${next - 1} in partition ${partition} of topic ${topic}, because ${excess}.`,
    );
    this.next = next;
    this.wallMs = Math.max(0, maxWallMs);
  }
}

/** Reads a record from its key on. Returns null if it has too many headers. */
function readContent(reader: Reader, offset: number, wallMs: number): StoredRecord | null {
  const key = reader.readVarIntBytes();
  const value = reader.readVarIntBytes();
  const count = reader.readVarInt();
  if (count > fetchedRecordsAndHeaders) return null;
  const headers: [string, Buffer | null][] = [];
  while (headers.length < count) headers.push([String(reader.readVarIntBytes()), reader.readVarIntBytes()]);
  return { key, value, headers, offset, wallMs: Math.max(0, wallMs) };
}

/** One instance decodes all partitions of one answer, so that they share the limits. */
export class FetchDecoder {
  readonly #library: KafkaLibrary;
  #bytes = 0;
  #recordsAndHeaders = 0;

  constructor(library: KafkaLibrary) {
    this.#library = library;
  }

  /**
   * Returns the fetched records without transaction markers, records of aborted transactions and the nodes' probe
   * records. It throws only if no record precedes the batch that cannot be read.
   */
  committedRecords(part: Pick<FetchedPartition, 'batches' | 'aborted'>, wanted: Wanted): FetchedRecords {
    const { IS_CONTROL, IS_TRANSACTIONAL } = this.#library;
    // The broker lists where each aborted transaction begins. The transaction ends at its producer's next marker, perhaps
    // in a later fetch.
    const aborted = groupBy(part.aborted, ({ producerId }) => producerId);
    const records: StoredRecord[] = [];
    let next = wanted.from;
    let firstBatchMs: number | null = null;
    try {
      for (const batch of batchesIn(part.batches)) {
        if (this.#bytes >= fetchedBytes || this.#recordsAndHeaders >= fetchedRecordsAndHeaders) break;
        const { attributes, firstOffset, producerId } = batch;
        firstBatchMs ??= batch.maxWallMs;
        const ofProducer = aborted.get(producerId) ?? [];
        const isMarker = (attributes & IS_CONTROL) !== 0;
        const isAborted =
          (attributes & IS_TRANSACTIONAL) !== 0 && ofProducer.some((one) => one.firstOffset < batch.next);
        if (isMarker)
          aborted.set(
            producerId,
            ofProducer.filter((one) => one.firstOffset > firstOffset),
          );
        next = isMarker || isAborted ? batch.next : this.#decodeInto(records, batch, wanted);
      }
    } catch (error) {
      const last = records.at(-1);
      if (last === undefined) throw error;
      next = Math.max(next, last.offset + 1);
    }
    return { records, next, wallMs: records[0]?.wallMs ?? firstBatchMs };
  }

  /** Returns the offset for the next fetch, which lies within the batch if the limit on records is reached. */
  #decodeInto(records: StoredRecord[], batch: Batch, wanted: Wanted): number {
    const bytes = decompress(this.#library, batch.attributes, batch.encoded);
    // A batch that is too large counts too, because finding that out takes time.
    this.#bytes += bytes?.length ?? kafkaBatchBytes;
    if (bytes === null)
      throw new BatchTooLargeError(
        wanted,
        batch,
        `it decompresses to more than ${kafkaBatchBytes / 1024 ** 2} MiB`,
      );
    const reader = this.#library.Reader.from(bytes);
    for (let left = batch.count; left > 0; left -= 1) {
      const length = reader.readVarInt();
      if (length <= 0) throw new Error(`The batch at offset ${batch.firstOffset} has a damaged record.`);
      const end = reader.position + length;
      // The first byte holds the record's attributes, which Kafka does not use.
      const createdMs = batch.firstWallMs + Number(reader.skip(1).readVarInt64());
      const offset = batch.firstOffset + reader.readVarInt();
      if (offset >= wanted.from) {
        if (this.#recordsAndHeaders >= fetchedRecordsAndHeaders) return offset;
        const record = readContent(
          reader,
          offset,
          batch.attributes & LOG_APPEND_TIME ? batch.maxWallMs : createdMs,
        );
        if (record === null)
          throw new BatchTooLargeError(
            wanted,
            batch,
            `a record has more than ${fetchedRecordsAndHeaders} headers`,
          );
        this.#recordsAndHeaders += 1 + record.headers.length;
        if (record.headers.at(-1)?.[0] !== PROBE_HEADER) records.push(record);
      }
      reader.position = end;
    }
    return batch.next;
  }
}
