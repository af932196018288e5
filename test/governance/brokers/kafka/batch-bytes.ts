/** Record batches as a broker stores them, encoded by the Kafka library. Their checksums are not kept right. */
import { gzipSync } from 'node:zlib';
import { type CompressionAlgorithmValue, createRecordsBatch, type MessageRecord } from '@platformatic/kafka';

export const MIB = 1024 * 1024;
export const BATCH_WALL_MS = 1;
const HEADER_BYTES = 61;

type Options = {
  readonly offset?: number;
  readonly attributes?: number;
  readonly producerId?: bigint;
  readonly compression?: CompressionAlgorithmValue;
};

export function batchBytes(
  records: readonly Pick<MessageRecord, 'value' | 'headers'>[],
  { offset = 0, attributes = 0, ...options }: Options = {},
): Buffer {
  const messages = records.map((record) => ({ ...record, topic: '', timestamp: BigInt(BATCH_WALL_MS) }));
  const { buffer } = createRecordsBatch(messages, options);
  buffer.writeBigInt64BE(BigInt(offset));
  buffer.writeInt16BE(buffer.readInt16BE(21) | attributes, 21);
  return buffer;
}

/** A batch of one offset, whose content is 800 MiB in under 1 MiB of gzip. */
export function tooLargeBatch(offset: number): Buffer {
  const header = batchBytes([{ value: Buffer.alloc(0) }], { offset, compression: 'gzip' }).subarray(
    0,
    HEADER_BYTES,
  );
  const batch = Buffer.concat([header, ...Array<Buffer>(800).fill(gzipSync(Buffer.alloc(MIB)))]);
  batch.writeInt32BE(batch.length - 12, 8);
  return batch;
}
