/** Two archives of three ordered topics, one on each kind of broker, go through every fault under traffic. */
import { test } from 'node:test';
import { Dice } from '../../simulation/profiles/dice.ts';
import { streamsOf } from '../../simulation/world/streams.ts';
import { ArchiveUser, stop } from '../../support/archive/archive-user.ts';
import {
  DISK_MEGABYTES,
  killInOtherSteps,
  killWhileWriting,
  survivesFullDisk,
  survivesOutage,
} from '../../support/archive/cases.ts';
import { type MishapStage, reportsEveryHole } from '../../support/archive/mishaps.ts';
import { startS3, whyNoS3 } from '../../support/archive/s3-server.ts';
import { mountSmallDisk } from '../../support/disk-fault.ts';
import { eventually } from '../../support/eventually.ts';
import { taken } from '../../support/ground.ts';
import { leftOutIf } from '../../support/left-out.ts';
import { longFile } from '../../support/long.ts';
import { sharedSetUp } from '../../support/shared-set-up.ts';
import { ENVIRONMENT } from '../environment.ts';
import { masterOf } from '../governance/streams.ts';
import { fetchedJars, NEEDS_JAVA } from '../java-suite.ts';
import { progress } from '../progress.ts';
import { archivedTopics } from './archive.ts';
import { type Ground, PLACES, startGround } from './ground.ts';
import { stockClientsOf } from './stock.ts';

longFile('topics');

const MOVE_MS = 300_000;
const NEXT_KIND = { streams: 'rocketmq', rocketmq: 'kafka', kafka: 'streams' } as const;

async function killMasters({ redis, rocketmq, kafka }: Ground): Promise<void> {
  const master = (await masterOf(redis, PLACES.streams)).redis;
  await Promise.all([
    master.kill(),
    (await rocketmq.master('set-a')).kill(),
    kafka.brokers[0]?.process.kill(),
  ]);
  await master.start();
}

async function moveEachTopic({ pollux, redis }: Ground): Promise<void> {
  for (const [from, to] of Object.entries(NEXT_KIND))
    await pollux(`topic move hard-${from} --to ${PLACES[to]} --no-wait`);
  for (const from of Object.keys(NEXT_KIND)) {
    const parameters = { topic: `hard-${from}` };
    const hasEnded = async () =>
      taken(await redis.admin.call('queueChangeGet', { parameters }), 'the move').change === null;
    await eventually(`the move from ${from} ends`, hasEnded, MOVE_MS);
  }
}

const shared = sharedSetUp(async () => startGround(await fetchedJars(), ENVIRONMENT.INTEROP_KEEP, progress));

test('gaps: messages that a broker deletes while no archiver runs', NEEDS_JAVA, async (t) => {
  const ground = await shared.get();
  const { user, traffic } = await archivedTopics(t, ground, 'holed', false);
  await killWhileWriting(user, 'holed-rocketmq');
  const archiver = user.start();
  await traffic.stop();
  await user.isCompleteWith(traffic.acknowledged);
  await stop(archiver);
  const sentWallMs = Date.now();
  for (const stock of stockClientsOf(ground)) {
    const topic = `holed-${stock.kind}`;
    await stock.writeBytes(topic, Buffer.from('doomed'));
    const query = { topic, consumerGroup: 'holed' };
    await eventually(
      'the tier has seen the message',
      async () => taken(await ground.redis.admin.call('flowGet', { query }), topic).backlog > 0,
    );
    await stock.wipe(topic);
  }
  user.start();
  for (const topic of traffic.topics) await user.showsGap(topic, sentWallMs);
  progress((await user.find('doomed --in-bodies')).stderr);
});

test('mishaps: every acknowledged message is found, or lies in a reported gap', NEEDS_JAVA, async (t) => {
  const ground = await shared.get();
  const { user, traffic, client } = await archivedTopics(t, ground, 'unlucky', false);
  const stage: MishapStage = {
    user,
    traffic,
    client,
    progress,
    skip: () => ground.pollux('consumer-group skip unlucky --to now'),
    removeMessages: () =>
      Promise.all(stockClientsOf(ground).map((stock) => stock.wipe(`unlucky-${stock.kind}`))),
  };
  t.diagnostic(`seed ${ENVIRONMENT.INTEROP_SEED}`);
  await reportsEveryHole(stage, new Dice(streamsOf(ENVIRONMENT.INTEROP_SEED)('mishaps')));
});

// This test comes last, because it leaves brokers dead.
test('faults: every acknowledged message is found once', {
  ...NEEDS_JAVA,
  ...leftOutIf(whyNoS3()),
}, async (t) => {
  const ground = await shared.get();
  const { user, traffic, replaysEachKind } = await archivedTopics(t, ground, 'hard', true, [
    'hard',
    'bucket',
  ]);
  const disk = await mountSmallDisk(user.setUp.location, DISK_MEGABYTES);
  t.after(() => disk.unmount());
  for (const topic of traffic.topics) await killWhileWriting(user, topic);
  await killInOtherSteps(user);
  const archiver = user.start();
  await user.hasEachOnce(traffic.acknowledged);
  progress('the kills have lost nothing');
  await survivesFullDisk(user, archiver, traffic);
  progress('the full disk has lost nothing');

  const s3 = await startS3();
  const environment = { ...user.setUp.environment, ...s3.environment };
  const inBucket = new ArchiveUser({ ...user.setUp, location: s3.url, consumerGroup: 'bucket', environment });
  t.after(() => inBucket.killAll().then(s3.close));
  await survivesOutage(inBucket, inBucket.start(), traffic, s3, 'kill');
  progress('the outage of S3 has lost nothing');

  await moveEachTopic(ground);
  progress('each topic has moved to another kind');
  await killMasters(ground);
  await traffic.flows();
  await traffic.stop();
  for (const one of [user, inBucket]) await one.isCompleteWith(traffic.acknowledged);
  progress(`both archives have each of ${traffic.acknowledged.length} messages once`);
  await stop(archiver);
  await replaysEachKind();
});
