/** A master whose disk fills up faster than RocketMQ looks at it. */
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { mountSmallDisk } from '../../../../support/disk-fault.ts';
import { eventually } from '../../../../support/eventually.ts';
import type { Broker } from '../../broker.ts';
import { type Batch, reportOf, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';
import { storedTimerProgressMs } from './store-files.ts';

const DISK_MEGABYTES = 256;
const REACTION_MS = 5_000;
const TIMER_MS = 3_000;
/** For this long after their time, the timers find the disk full. */
const OVERDUE_MS = 2_500;
/** Only compiled code goes on after a failed write, so the broker has to be warm. */
const earlierBatch = (topic: string): Batch => ({ topic, name: 'earlier', count: 600 });
/** Each of these messages needs a new page of the log. */
const laterBatches = (topic: string): Batch[] =>
  Array.from({ length: 12 }, (_, n) => ({ topic, name: `later-${n}`, count: 1, bodyBytes: 5_000 }));

/** Gives a stopped broker an empty disk with its identity. Returns the function that gives it its former store back. */
async function useSmallDisk({ storeDirectory }: Broker): Promise<() => Promise<void>> {
  const former = `${storeDirectory}-former`;
  renameSync(storeDirectory, former);
  mkdirSync(storeDirectory);
  const disk = await mountSmallDisk(storeDirectory, DISK_MEGABYTES);
  cpSync(join(former, 'brokerIdentity'), join(storeDirectory, 'brokerIdentity'));
  return async () => {
    await disk.unmount();
    rmSync(storeDirectory, { recursive: true });
    renameSync(former, storeDirectory);
  };
}

/** Waits until the master has had time to notice the hole, and has then sent a heartbeat. A read of the hole can also crash it. */
async function awaitReaction(stage: Stage): Promise<void> {
  const noticedMs = performance.now() + REACTION_MS;
  await eventually('the master sends a heartbeat', async () => {
    if (!stage.second.isRunning()) return true;
    const askedMs = performance.now();
    const heartbeat = (await stage.detail()).brokers.find(({ role }) => role === 'master')?.heartbeat;
    return heartbeat != null && askedMs - heartbeat.ageMs > noticedMs;
  });
}

/** Returns the function that makes room again. */
function fillDisk({ storeDirectory }: Broker): () => void {
  const filler = join(storeDirectory, 'filler');
  try {
    writeFileSync(filler, Buffer.alloc(DISK_MEGABYTES * 2 ** 20));
  } catch {
    // That write ends when the disk has no block left.
  }
  return () => rmSync(filler);
}

/** Fills the master's disk, and sends to it. Returns the sends that were acknowledged, and the function that makes room again. */
async function sendToFullDisk({ second: master, findings }: Stage, topic: string) {
  await send(master, earlierBatch(topic));
  const makeRoom = fillDisk(master);
  const batches = laterBatches(topic);
  const outcomes = await Promise.allSettled(batches.map((batch) => send(master, batch)));
  const acknowledged = batches.filter((_, at) => outcomes[at]?.status === 'fulfilled');
  findings.figure('acknowledged with a full disk:', `${acknowledged.length} of ${batches.length}`);
  return { acknowledged, makeRoom };
}

async function expectNoLoss(stage: Stage, master: Broker, topic: string, acknowledged: readonly Batch[]) {
  await stage.awaitElected(master);
  await stage.awaitWrites(master);
  const handler = await stage.startHandler({ topic });
  await handler.readToEnd(master);
  await handler.awaitAll(earlierBatch(topic));
  handler.expectAll(earlierBatch(topic), 'messages from before the disk was full');
  for (const batch of acknowledged) handler.expectAll(batch, 'messages that a full disk has not taken');
  const { alerts } = await stage.detail();
  const reportsLoss = alerts.some(({ name }) => name === 'electionLostMessages');
  stage.findings.expect(!reportsLoss, 'the tier reports a loss of messages');
}

/** Runs `work` while the second broker has a small disk, and is in the sync state set. */
async function withSmallDisk(stage: Stage, topic: string, work: () => Promise<void>): Promise<void> {
  const { second } = stage;
  await second.kill();
  const restoreDisk = await useSmallDisk(second);
  try {
    await stage.repair();
    await stage.createTopic(topic);
    await work();
    await stage.repair();
  } finally {
    await second.kill();
    await restoreDisk();
  }
}

function fillDiskBesideSlave(stage: Stage): Promise<void> {
  const topic = 'full-disk-beside-slave';
  return withSmallDisk(stage, topic, async () => {
    await stage.elect(stage.second);
    await stage.awaitMembers(2);
    const { acknowledged, makeRoom } = await sendToFullDisk(stage, topic);
    await expectNoLoss(stage, stage.first, topic, acknowledged);
    makeRoom();
    // The failed write may have ended any thread of that broker.
    await awaitReaction(stage);
    const fault = stage.second.isRunning() ? (await reportOf(stage.second)).fault : 'diskFull';
    stage.findings.expect(fault === 'diskFull', 'the broker counts as fit again without a restart');
    await stage.second.kill();
  });
}

function fillLoneMastersDisk(stage: Stage): Promise<void> {
  const topic = 'full-disk';
  return withSmallDisk(stage, topic, async () => {
    await stage.failOver();
    const { acknowledged, makeRoom } = await sendToFullDisk(stage, topic);
    await awaitReaction(stage);
    await stage.second.kill();
    makeRoom();
    await stage.second.start();
    await expectNoLoss(stage, stage.second, topic, acknowledged);
  });
}

function fillDiskUnderTimers(stage: Stage): Promise<void> {
  const topic = 'full-disk-under-timers';
  const { second: master } = stage;
  return withSmallDisk(stage, topic, async () => {
    await stage.failOver();
    await send(master, earlierBatch(topic));
    const dueMs = Date.now() + TIMER_MS;
    const timers = { topic, name: 'timers', count: 12, bodyBytes: 5_000, dueMs };
    await send(master, timers);
    const makeRoom = fillDisk(master);
    await sleep(dueMs + OVERDUE_MS - Date.now());
    makeRoom();
    await eventually('the master has passed the timers', () => storedTimerProgressMs(master) > dueMs);
    await master.kill();
    await master.start();
    await expectNoLoss(stage, master, topic, [timers]);
  });
}

export const FULL_DISKS: readonly StagedRow[] = [
  {
    name: 'master-with-full-disk-and-slave',
    what: 'the slave of a master whose disk is full replaces it without an operator, and has every acknowledged message',
    run: fillDiskBesideSlave,
  },
  {
    name: 'master-with-full-disk',
    what: 'a master without slaves neither acknowledges nor reports a message that its full disk has not taken',
    run: fillLoneMastersDisk,
  },
];

export const TIMERS_ON_FULL_DISK: StagedRow = {
  name: 'timers-on-full-disk',
  what: 'timers that fall due while the disk is full are delivered, also after a restart',
  run: fillDiskUnderTimers,
};
