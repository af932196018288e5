/** What an archive has to survive on every kind of broker. Each case ends with every acknowledged message in the archive. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { groupBy } from '../../../src/core/primitives/lists.ts';
import { Consumer, type ProducerOptions } from '../../../src/sdk/index.ts';
import { eventually } from '../eventually.ts';
import type { PolluxProcess } from '../pollux-process.ts';
import { type ArchiveUser, says } from './archive-user.ts';
import type { S3Server } from './s3-server.ts';
import type { ArchiveTraffic, SentMessage } from './traffic.ts';

/** The size of the disk that {@link survivesFullDisk} fills. */
export const DISK_MEGABYTES = 64;

const startDoomed = (user: ArchiveUser, step: string): PolluxProcess =>
  user.start({ NODE_OPTIONS: `--import ${join(import.meta.dirname, 'dies-in-step.js')}`, TEST_DEATH: step });

async function dies(archiver: PolluxProcess): Promise<void> {
  const { code } = await eventually('the archiver reaches the step', () =>
    Promise.race([archiver.ended, null]),
  );
  assert.equal(code, null, archiver.printed());
}

/** Kills an archiver just before a segment of the topic is in place, and another one before it acknowledges a segment. */
export async function killWhileWriting(user: ArchiveUser, topic: string): Promise<void> {
  for (const moment of ['before', 'after'])
    await dies(startDoomed(user, `^${moment} rename .*topic=${topic}/_segments`));
}

/** Kills an archiver while it writes its coverage, and one in each step of a compaction. */
export async function killInOtherSteps(user: ArchiveUser): Promise<void> {
  const segments = (): number =>
    readdirSync(user.setUp.location, { recursive: true, encoding: 'utf8' }).filter((path) =>
      path.endsWith('.jsonl'),
    ).length;
  await dies(startDoomed(user, '^before rename .*_coverage'));
  for (const step of ['^before rename .*parquet', '^after rename .*parquet', '^after rm .*jsonl']) {
    const before = segments();
    const archiver = startDoomed(user, step);
    await eventually('the archiver has written segments', () => segments() > before + 1);
    // An archiver compacts its segments when it stops.
    process.kill(archiver.pid, 'SIGTERM');
    await dies(archiver);
  }
}

export async function survivesFullDisk(
  user: ArchiveUser,
  archiver: PolluxProcess,
  traffic: ArchiveTraffic,
): Promise<void> {
  const filler = join(user.setUp.location, 'filler');
  assert.throws(() => writeFileSync(filler, Buffer.alloc(DISK_MEGABYTES * 1024 * 1024)), /ENOSPC/);
  await says(archiver, /wait at the brokers.*ENOSPC/);
  await traffic.flows();
  rmSync(filler);
  await says(archiver, /is archived again/);
  await user.hasEachOnce(traffic.acknowledged);
}

export async function survivesOutage(
  user: ArchiveUser,
  archiver: PolluxProcess,
  traffic: ArchiveTraffic,
  s3: S3Server,
  fault: 'kill' | 'freeze',
): Promise<void> {
  await user.hasEachOnce(traffic.acknowledged);
  await s3[fault]();
  await says(archiver, /wait at the brokers.*s3:.*cannot be written/);
  await traffic.flows();
  await s3.restart();
  await user.hasEachOnce(traffic.acknowledged);
}

/** Replays the SDK's keys of `from`. The consumer group `to` reads the ordered topic of that name. */
export async function replaysInOrder(
  user: ArchiveUser,
  traffic: ArchiveTraffic,
  client: ProducerOptions,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  const sent = traffic.acknowledged.filter(({ topic, id }) => topic === from && id !== undefined);
  const expected = groupBy(sent, ({ key }) => key);
  const keys = [...expected.keys()].map((key) => `--key ${key}`);
  const { code, stdout, stderr } = await user.replay(`${from} --to ${to} ${keys.join(' ')}`);
  assert.equal(code, 0, stdout + stderr);
  const open = new Set(sent.map(({ id }) => id));
  const handled: SentMessage[] = [];
  const consumer = new Consumer({
    ...client,
    topic: to,
    consumerGroup: to,
    handler: ({ id, key, properties, body }) => {
      if (open.delete(id))
        handled.push({ topic: from, id, key, properties, bodyBase64: body.toString('base64') });
    },
  });
  consumer.start();
  await eventually('a handler gets the replay', () => open.size === 0).finally(() => consumer.close());
  assert.deepEqual(
    groupBy(handled, ({ key }) => key),
    expected,
  );
}
