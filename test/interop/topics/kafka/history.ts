/**
 * Writes a random history of records, and checks that the SDK reads the same records in the same order as Java's
 * consumer with `read_committed`.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import zlib from 'node:zlib';
import { eventually } from '../../../support/eventually.ts';
import type { Check } from '../../governance/results.ts';
import type { Progress } from '../../progress.ts';
import { checked, type KafkaGround, PLACES } from '../ground.ts';
import { type Reader, withReader } from './reader.ts';

const SEED = Number(process.env['HISTORY_SEED'] ?? 65);
const CODECS = ['none', 'gzip', 'snappy', 'lz4', ...('zstdDecompressSync' in zlib ? ['zstd'] : [])].join();
const LIVE = 'postings';
const COMPACTED = 'balances';

const digest = (bytes: Buffer | null | undefined): string =>
  bytes === null
    ? '-'
    : createHash('md5')
        .update(bytes ?? '?')
        .digest('hex')
        .slice(0, 8);

/** The first deliveries, partition by partition, in the form of Java's `dump`. A key stays in one partition. */
const linesOf = ({ got }: Reader): string[] => [
  ...new Set(
    got
      .toSorted((one, other) => one.queue - other.queue)
      .map(({ queue, entryId, bornWallMs, record }) =>
        [
          queue,
          entryId,
          bornWallMs,
          digest(record?.key),
          digest(record?.value),
          ...(record?.headers ?? []).map(([name, bytes]) => `${name}=${digest(bytes)}`),
        ].join(':'),
      ),
  ),
];

async function compare(
  { kafka: { java } }: KafkaGround,
  topic: string,
  reader: Reader,
  progress: Progress,
): Promise<void> {
  await eventually(
    `the SDK has committed the end of ${topic}`,
    async () => (await java('lag', topic)) === '0',
  );
  const expected = (await java('dump', topic)).split(',');
  assert.ok(
    expected.length > 50 && expected.some((line) => line.startsWith('4:')),
    'the added partitions have records',
  );
  assert.deepEqual(linesOf(reader), expected);
  progress(
    `${topic}, seed ${SEED} (${CODECS}): both got the same ${expected.length} records; the SDK repeated ${reader.got.length - expected.length}`,
  );
}

async function tryHistory(ground: KafkaGround, progress: Progress): Promise<void> {
  const { java, brokers, start } = ground.kafka;
  const topics = [LIVE, COMPACTED];
  for (const topic of topics)
    await java(
      'create',
      topic,
      3,
      3,
      'min.insync.replicas=2',
      'segment.ms=1000',
      'min.cleanable.dirty.ratio=0',
    );
  await java('configure', COMPACTED, 'cleanup.policy=compact');
  await ground.apply('books', {
    topics: Object.fromEntries(topics.map((name) => [name, { queues: { [PLACES.kafka]: 3 }, order: true }])),
    consumerGroups: Object.fromEntries(topics.map((name) => [name, { topics: [name] }])),
  });
  const write = (round: number, partitions: number) =>
    java('history', topics.join(), SEED + round, partitions, CODECS);
  await withReader(ground, { topic: LIVE }, async (reader) => {
    await write(0, 3);
    await eventually('the SDK reads', async () => reader.got.length > 0);
    for (const topic of topics) await java('grow', topic, 5);
    await write(1, 5);
    const before = Number(await java('written', LIVE));
    const coordinator = brokers[Number(await java('coordinator', LIVE))];
    const kill = async (): Promise<void> => {
      await eventually('Java writes', async () => Number(await java('written', LIVE)) > before);
      await coordinator?.process.kill();
      progress("killed the broker that coordinates the SDK's group");
    };
    await Promise.all([write(2, 5), kill()]);
    await write(3, 5);
    await compare(ground, LIVE, reader, progress);
    await eventually(
      'Kafka has compacted',
      async () => (await java('dump', COMPACTED)).split(',').length < 0.7 * linesOf(reader).length,
    );
  });
  // Turn compaction off, so that the log no longer changes, and both consumers read the same records.
  await java('configure', COMPACTED, 'cleanup.policy=delete');
  await start();
  await withReader(ground, { topic: COMPACTED }, (reader) => compare(ground, COMPACTED, reader, progress));
}

export const sameHistory = async (ground: KafkaGround, progress: Progress): Promise<Check[]> => [
  await checked(
    "Kafka: the SDK reads what Java's consumer reads, through transactions, compaction, added partitions and a killed broker",
    () => tryHistory(ground, progress),
  ),
];
