/** A master whose disk fills up faster than RocketMQ looks at it. */
import { cpSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mountSmallDisk } from '../../../../support/disk-fault.ts';
import type { Broker } from '../../broker.ts';
import { type Batch, send } from './requests.ts';
import type { Stage, StagedRow } from './stage.ts';

const DISK_MEGABYTES = 256;
const TOPIC = 'full-disk';
/** Only compiled code goes on after a failed write, so the broker has to be warm. */
const EARLIER: Batch = { topic: TOPIC, name: 'earlier', count: 600 };
/** Each of these messages needs a new page of the log. */
const LATER: readonly Batch[] = Array.from({ length: 12 }, (_, n) => ({
  topic: TOPIC,
  name: `later-${n}`,
  count: 1,
  bodyBytes: 5_000,
}));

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

/** Returns the batches that the master has acknowledged while its disk was full. */
async function sendToFullDisk(master: Broker): Promise<Batch[]> {
  const filler = join(master.storeDirectory, 'filler');
  try {
    writeFileSync(filler, Buffer.alloc(DISK_MEGABYTES * 2 ** 20));
  } catch {
    // That write ends when the disk has no block left.
  }
  const outcomes = await Promise.allSettled(LATER.map((batch) => send(master, batch)));
  await master.kill();
  rmSync(filler);
  return LATER.filter((_, at) => outcomes[at]?.status === 'fulfilled');
}

async function fillMastersDisk(stage: Stage): Promise<void> {
  const { second } = stage;
  await second.kill();
  const restoreDisk = await useSmallDisk(second);
  try {
    await stage.repair();
    await stage.createTopic(TOPIC);
    await stage.failOver();
    await send(second, EARLIER);
    const acknowledged = await sendToFullDisk(second);
    stage.findings.figure('acknowledged with a full disk:', `${acknowledged.length} of ${LATER.length}`);
    await second.start();
    await stage.awaitElected(second);
    await stage.awaitWrites(second);
    const handler = await stage.startHandler({ topic: TOPIC });
    await handler.readToEnd(second);
    await handler.awaitAll(EARLIER);
    handler.expectAll(EARLIER, 'messages from before the disk was full');
    for (const batch of acknowledged) handler.expectAll(batch, 'messages that a full disk has not taken');
    await stage.repair();
  } finally {
    await second.kill();
    await restoreDisk();
  }
}

export const FULL_DISK: StagedRow = {
  name: 'master-with-full-disk',
  what: 'a master without slaves acknowledges no message that its full disk has not taken',
  run: fillMastersDisk,
};
