/** What an archive has to survive on every kind of broker. Each case ends with every acknowledged message in the archive. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { groupBy } from '../../../src/core/primitives/lists.ts';
import { Consumer, type Delivery, Producer, type ProducerOptions } from '../../../src/sdk/index.ts';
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

const keysOf = (messages: readonly SentMessage[]): string[] => [
  ...new Set(messages.flatMap(({ key }) => key ?? [])),
];

const keyOptions = (messages: readonly SentMessage[]): string =>
  keysOf(messages)
    .map((key) => `--key ${key}`)
    .join(' ');

/** Replays the SDK's keys of `from`. The consumer group `to` reads the ordered topic of that name. */
export async function replaysInOrder(
  user: ArchiveUser,
  traffic: ArchiveTraffic,
  client: ProducerOptions,
  { from, to }: { readonly from: string; readonly to: string },
): Promise<void> {
  const sent = traffic.acknowledged.filter(({ topic, id }) => topic === from && id !== undefined);
  const expected = groupBy(sent, ({ key }) => key);
  const beganWallMs = Date.now();
  const { code, stdout, stderr } = await user.replay(`${from} --to ${to} ${keyOptions(sent)}`);
  assert.equal(code, 0, stdout + stderr);
  const handler = handlerOfReplay(client, { topic: to, consumerGroup: to });
  try {
    const handled = await handler.gets(sent);
    assert.deepEqual(
      groupBy(handled, ({ key }) => key),
      expected,
    );
    assert.ok(handler.deliveries.every(({ isResent, bornWallMs }) => isResent && bornWallMs < beganWallMs));
  } finally {
    await handler.close();
  }
}

/** Collects what a consumer gets. `gets` waits for the messages, and returns their first deliveries in their order. */
function handlerOfReplay(client: ProducerOptions, names: { topic: string; consumerGroup: string }) {
  const deliveries: Delivery[] = [];
  const consumer = new Consumer({ ...client, ...names, handler: (message) => void deliveries.push(message) });
  consumer.start();
  return {
    deliveries,
    close: () => consumer.close(),
    async gets(sent: readonly SentMessage[]): Promise<SentMessage[]> {
      await eventually('a handler gets the replay', () =>
        sent.every((one) => deliveries.some(({ id }) => id === one.id)),
      );
      const open = new Map(sent.map(({ id, topic }) => [id, topic]));
      return deliveries.flatMap(({ id, key, properties, body }) => {
        const topic = open.get(id);
        open.delete(id);
        return topic === undefined ? [] : { topic, id, key, properties, bodyBase64: body.toString('base64') };
      });
    },
  };
}

/** Replays the topic's messages to the consumer group `repaired`, while `other` reads the same topic and must get none. */
export async function replaysToOneGroup(
  user: ArchiveUser,
  traffic: ArchiveTraffic,
  client: ProducerOptions,
  { topic, repaired, other }: Readonly<Record<'topic' | 'repaired' | 'other', string>>,
): Promise<void> {
  const sent = traffic.acknowledged.filter((one) => one.topic === topic && one.id !== undefined);
  const target = handlerOfReplay(client, { topic, consumerGroup: repaired });
  const bystander = handlerOfReplay(client, { topic, consumerGroup: other });
  const producer = new Producer(client);
  try {
    const firsts = await target.gets(sent);
    const firstTimes = new Map(target.deliveries.splice(0).map(({ id, bornWallMs }) => [id, bornWallMs]));
    // On Kafka, a member begins to read resent messages a moment after it has joined its group.
    await eventually('the group takes a replay', async () => {
      const { code, stderr } = await user.replay(`${topic} --to-group ${repaired} ${keyOptions(sent)}`);
      assert.ok(code === 0 || /No member of/.test(stderr), stderr);
      return code === 0;
    });
    const byId = (messages: readonly SentMessage[]) => groupBy(messages, ({ id }) => id);
    assert.deepEqual(byId(await target.gets(sent)), byId(firsts));
    for (const { id, isResent, bornWallMs } of target.deliveries)
      assert.deepEqual([isResent, bornWallMs], [true, firstTimes.get(id) ?? bornWallMs], id);
    const later = await producer.sendBatch(
      topic,
      keysOf(sent).map((key) => ({ key, body: 'after the replay' })),
    );
    await bystander.gets(later.map(({ id }) => ({ topic, id, key: null, bodyBase64: '' })));
    assert.ok(!bystander.deliveries.some(({ isResent }) => isResent));
  } finally {
    await Promise.all([target.close(), bystander.close(), producer.close()]);
  }
}
