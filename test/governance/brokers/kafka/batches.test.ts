import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as library from '@platformatic/kafka';
import { DECOMPRESSION_LIMITS } from '../../../../src/core/primitives/decompression-limits.ts';
import { BatchTooLargeError, FetchDecoder } from '../../../../src/governance/brokers/kafka/client/batches.ts';
import { FirstMessages } from '../../../../src/governance/brokers/kafka/first-messages.ts';
import { BATCH_WALL_MS, batchBytes, MIB, tooLargeBatch } from './batch-bytes.ts';

const { kafkaBatchBytes, fetchedBytes, fetchedRecordsAndHeaders } = DECOMPRESSION_LIMITS;
const SMALL = { value: Buffer.from('click') };

const decode = (batches: readonly Buffer[], from = 0, decoder = new FetchDecoder(library)) =>
  decoder.committedRecords(
    { batches: Buffer.concat(batches), aborted: [] },
    { topic: 'clicks', partition: 0, from },
  );

for (const compression of ['gzip', 'snappy', 'lz4', 'zstd'] as const)
  if (library.compressionsAlgorithms[compression].available)
    test(`${compression} is read up to the limit, and no further`, () => {
      const value = Buffer.alloc(5 * MIB, 'click');
      assert.ok(decode([batchBytes([{ value }], { compression })]).records[0]?.value?.equals(value));
      const tooLarge = batchBytes([{ value: Buffer.alloc(kafkaBatchBytes) }], { compression });
      assert.throws(() => decode([tooLarge]), BatchTooLargeError);
    });

test('the records before a batch that is too large, or that the broker has cut off, are delivered', () => {
  for (const second of [tooLargeBatch(1), batchBytes([SMALL], { offset: 1 }).subarray(0, -1)]) {
    const { records, next } = decode([batchBytes([SMALL]), second]);
    assert.deepEqual([records.length, next], [1, 1]);
  }
});

test('the batches and partitions of one fetch share a limit, and the rest is left to the next fetch', () => {
  const large = batchBytes([{ value: Buffer.alloc(fetchedBytes) }], { compression: 'gzip' });
  const decoder = new FetchDecoder(library);
  assert.equal(decode([large, batchBytes([SMALL], { offset: 1 })], 0, decoder).next, 1);
  assert.deepEqual(decode([batchBytes([SMALL])], 0, decoder), { records: [], next: 0, wallMs: null });
});

test('a batch with very many records and headers is read in several fetches', () => {
  const headers = new Map(Array.from({ length: 999 }, () => [Buffer.alloc(0), Buffer.alloc(0)]));
  const fitting = fetchedRecordsAndHeaders / 1_000;
  const batches = [
    batchBytes(Array(fitting + 1).fill({ ...SMALL, headers })),
    batchBytes([SMALL], { offset: fitting + 1 }),
  ];
  const { records, next } = decode(batches);
  assert.deepEqual([records.length, next], [fitting, fitting]);
  assert.deepEqual(
    decode(batches, next).records.map(({ offset }) => offset),
    [fitting, fitting + 1],
  );
});

test('a backlog that begins with a batch that is too large keeps its size and its age', async () => {
  const log = { read: async () => decode([tooLargeBatch(3)], 3) };
  const partition = { topicId: 'id', partition: 0, leaderEpoch: 0 };
  assert.deepEqual(await new FirstMessages().find(log, partition, { from: 3, end: 4 }), {
    offset: 3,
    wallMs: BATCH_WALL_MS,
  });
});
