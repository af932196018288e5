/** The archive of topics on Streams, in a folder and in a bucket. `interop/topics/archive.real.test.ts` adds the other kinds. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { streamKey } from '../../src/core/streams/keys.ts';
import { masterOf } from '../interop/governance/streams.ts';
import { ArchiveUser, stop } from '../support/archive/archive-user.ts';
import {
  DISK_MEGABYTES,
  killInOtherSteps,
  killWhileWriting,
  replaysInOrder,
  survivesFullDisk,
  survivesOutage,
} from '../support/archive/cases.ts';
import { startS3, whyNoS3 } from '../support/archive/s3-server.ts';
import { ArchiveTraffic } from '../support/archive/traffic.ts';
import { mountSmallDisk, whyNoMounting } from '../support/disk-fault.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround } from '../support/ground.ts';
import { leftOutIf } from '../support/left-out.ts';
import { long } from '../support/long.ts';
import { sharedSetUp } from '../support/shared-set-up.ts';
import { environmentOf } from '../support/tier.ts';
import { addTeam } from './teams.ts';

const noMounting = await whyNoMounting();

/** A team whose topic, consumer group and archive all have the team's name. A single failed attempt would make a dead letter. */
async function teamFor(t: TestContext, ground: Ground, name: string, group = 'steady') {
  const team = await addTeam(ground, name);
  const again = `${name}-again`;
  const topic = { queues: { [group]: 2 }, order: true };
  const applied = await team.apply({
    topics: { [name]: topic, [again]: topic },
    consumerGroups: {
      [name]: { topics: [name], bounds: { age: '5s' }, retry: { maxAttempts: 1, whenOrdered: 'putAside' } },
      [again]: { topics: [again] },
    },
  });
  assert.equal(applied.code, 0, applied.stderr);
  const { directory, urls } = ground.tier;
  const client = { nodes: urls, token: team.token, idc: 'idc-a' };
  const environment = { ...environmentOf(ground.tier), POLLUX_TOKEN: team.token, TMPDIR: directory };
  const user = new ArchiveUser({ location: join(directory, name), consumerGroup: name, environment });
  const traffic = new ArchiveTraffic(client, [name]);
  const redis = (await masterOf(ground, group)).redis.client();
  t.after(async () => {
    redis.disconnect();
    await Promise.all([user.killAll(), traffic.stop()]);
  });
  const stream = streamKey('default', name, 0);
  const writeAsStock = async (id: string) => {
    const body = randomBytes(100);
    await redis.xadd(stream, '*', 'id', id, 'born', Date.now(), 'body', body);
    return { topic: name, key: null, bodyBase64: body.toString('base64') };
  };
  traffic.acknowledged.push(await writeAsStock('stock'));
  return { user, traffic, client, redis, stream, writeAsStock, replay: { from: name, to: again } };
}

async function survivesFaults(t: TestContext, ground: Ground): Promise<void> {
  const { user, traffic, client, replay, redis } = await teamFor(t, ground, 'faults', 'failing');
  mkdirSync(user.setUp.location);
  const disk = await mountSmallDisk(user.setUp.location, DISK_MEGABYTES);
  t.after(() => disk.unmount());
  await killWhileWriting(user, 'faults');
  const archiver = user.start();
  await user.hasEachOnce(traffic.acknowledged);
  await survivesFullDisk(user, archiver, traffic);
  redis.disconnect();
  await (await masterOf(ground, 'failing')).redis.kill();
  await traffic.flows();
  await traffic.stop();
  await user.isCompleteWith(traffic.acknowledged);
  assert.match(await stop(archiver), /wrote \d+ messages .*\.parquet/);
  await replaysInOrder(user, traffic, client, replay);
}

async function usesBucket(t: TestContext, ground: Ground, fault: 'kill' | 'freeze'): Promise<void> {
  const { user: inFolder, traffic, client, replay } = await teamFor(t, ground, `bucket-${fault}`);
  const s3 = await startS3();
  const environment = { ...inFolder.setUp.environment, ...s3.environment };
  const user = new ArchiveUser({ ...inFolder.setUp, location: s3.url, environment });
  t.after(() => user.killAll().then(s3.close));
  const archiver = user.start();
  await survivesOutage(user, archiver, traffic, s3, fault);
  await traffic.stop();
  await user.isCompleteWith(traffic.acknowledged);
  assert.match(await stop(archiver), /wrote \d+ messages .*\.parquet/);
  await replaysInOrder(user, traffic, client, replay);
}

async function erasesFromVersionedBucket(t: TestContext, ground: Ground): Promise<void> {
  const { user: inFolder, traffic } = await teamFor(t, ground, 'versions');
  const s3 = await startS3();
  await s3.enableVersioning();
  const environment = { ...inFolder.setUp.environment, ...s3.environment };
  const user = new ArchiveUser({ ...inFolder.setUp, location: s3.url, environment });
  t.after(() => user.killAll().then(s3.close));
  await s3.leaveOldVersion(
    'cluster=default/topic=versions/_segments/day=2027-01-01/v1-1-1-ab-00000000.jsonl',
  );
  const first = user.start();
  await traffic.flows();
  await user.hasEachOnce(traffic.acknowledged);
  await stop(first);
  const second = user.start();
  await traffic.flows();
  await traffic.stop();
  await user.hasEachOnce(traffic.acknowledged);
  const { code, stdout, stderr } = await user.erase('--key 订单-0');
  assert.equal(code, 0, stderr);
  assert.match(stdout, /erased [1-9]\d* messages?, and deleted 1 old version/);
  await stop(second);
  assert.deepEqual(await s3.oldVersions(), []);
  assert.match((await user.find('订单-0')).stderr, /no such message.*has had 1 erasure/s);
  await user.hasEachOnce(traffic.acknowledged.filter(({ key }) => key !== '订单-0'));
}

async function showsGaps(t: TestContext, ground: Ground): Promise<void> {
  const { user, traffic, redis, stream, writeAsStock } = await teamFor(t, ground, 'gaps');
  await traffic.stop();
  const first = user.start();
  await user.isCompleteWith(traffic.acknowledged);
  await stop(first);
  const mistyped = await new ArchiveUser({ ...user.setUp, location: `${user.setUp.location}z` }).start()
    .ended;
  assert.match(mistyped.stderr, /has already read from topic gaps.*folders beside it.*\/gaps\./);
  const skippedWallMs = Date.now();
  await writeAsStock('skipped');
  await operate(ground, 'consumer-group skip gaps --to now');
  const trimmedWallMs = Date.now();
  await writeAsStock('trimmed');
  await redis.xtrim(stream, 'MAXLEN', 0);
  const unreadableWallMs = Date.now();
  await redis.xadd(stream, '*', 'no', 'message');
  user.start();
  for (const wallMs of [skippedWallMs, trimmedWallMs, unreadableWallMs]) await user.showsGap('gaps', wallMs);
  const { code, stderr } = await user.find('trimmed');
  assert.equal(code, 1);
  // A sample of the tier can fall between the three writes. The archive then counts them in separate gaps.
  assert.match(stderr, /no such message.*GAP from .* has passed up to [1-3] messages? in queue 0 of steady/s);
}

async function refusesMisuse(t: TestContext, ground: Ground): Promise<void> {
  const { user, traffic } = await teamFor(t, ground, 'misuse');
  await traffic.stop();
  const unwatched = await new ArchiveUser({ ...user.setUp, consumerGroup: 'misuse-again' }).start().ended;
  assert.match(unwatched.stderr, /nobody would be told.*bounds: \{ age: 5m \}/);
  const { token } = await addTeam(ground, 'outsider');
  const ungranted = await user.replay('misuse --to misuse --from earliest --plan', { POLLUX_TOKEN: token });
  assert.match(ungranted.stderr, /grant/);
  assert.deepEqual([unwatched.code, ungranted.code], [1, 1]);
}

async function sharesQueues(t: TestContext, ground: Ground): Promise<void> {
  const { user, traffic } = await teamFor(t, ground, 'shared');
  mkdirSync(user.setUp.location);
  await killInOtherSteps(user);
  await eventually('the owner is told of the dead archiver', async () => {
    const answer = await ground.admin.call('alertList', {});
    return (
      answer.ok &&
      answer.value.alerts.some(({ name, owner }) => name === 'backlogTooOld' && owner === 'team-shared')
    );
  });
  const archivers = [user.start(), user.start()];
  await user.isCompleteWith(traffic.acknowledged);
  await user.isCompleteWith(traffic.acknowledged);
  const elsewhere = new ArchiveUser({ ...user.setUp, location: `${user.setUp.location}-elsewhere` }).start();
  assert.match((await elsewhere.ended).stderr, /has already read from topic shared, but not for the archive/);
  for (const printed of await Promise.all(archivers.map(stop))) assert.match(printed, /archived [1-9]/);
}

describe('the archive on Streams', { concurrency: true }, () => {
  const ground = sharedSetUp(() =>
    prepareGround({
      layout: [
        { group: 'steady', sites: ['idc-a', 'idc-b'] },
        { group: 'failing', sites: ['idc-a', 'idc-a', 'idc-b'] },
      ],
      tier: { configuration: { access: { enforceGrants: true } } },
    }),
  );
  const needsS3 = leftOutIf(whyNoS3());
  test(
    'kills, a full disk and a failover lose nothing, and a replay keeps the order',
    leftOutIf(noMounting),
    async (t) => survivesFaults(t, await ground.get()),
  );
  test('a dead S3 server loses nothing', needsS3, async (t) => usesBucket(t, await ground.get(), 'kill'));
  test('a silent S3 server loses nothing', { ...needsS3, ...long('topics') }, async (t) =>
    usesBucket(t, await ground.get(), 'freeze'),
  );
  test('no version in a bucket keeps an erased message', needsS3, async (t) =>
    erasesFromVersionedBucket(t, await ground.get()),
  );
  test('a mistyped folder is refused, and skipped, trimmed and unreadable messages are gaps', async (t) =>
    showsGaps(t, await ground.get()));
  test('an archiver needs an alert, and a replay needs a grant', async (t) =>
    refusesMisuse(t, await ground.get()));
  test('archivers die in compactions, are missed, and share queues', long('topics'), async (t) =>
    sharesQueues(t, await ground.get()),
  );
});
