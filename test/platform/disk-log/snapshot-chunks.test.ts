import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { ClassicLevel } from 'classic-level';
import { nodeName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import type { RaftSnapshot } from '../../../src/core/raft/types.ts';
import { type DiskLog, openDiskLog } from '../../../src/platform/disk-log/disk-log.ts';
import { SnapshotChunks } from '../../../src/platform/disk-log/snapshot-chunks.ts';
import { batchOf, entriesOf, snapshotAt, voted } from '../log-contract.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

const CHUNKS = 4;
const large = (index: number): RaftSnapshot => snapshotAt(index, 1, CHUNKS * LIMITS.snapshotRecordBytes - 1);
const present = large(2);
const own = large(5);
const leaders = large(50);

/** After `work` and a restart, the log has `expected` and no chunk of another snapshot. */
async function assertLeaves(expected: RaftSnapshot, work: (log: DiskLog) => Promise<unknown>): Promise<void> {
  const directory = temporaryDirectory();
  const open = () => openDiskLog({ directory: directory.path, node: nodeName('idc-a-1') });
  try {
    const log = await open();
    await log.load();
    await log.persist(batchOf({ hardState: voted(1, null, 9), entries: entriesOf(1, 9, 1) }));
    await log.persist(batchOf({ snapshot: present }));
    await work(log).finally(() => log.close());
    const again = await open();
    const { snapshot } = await again.load().finally(() => again.close());
    assert.equal(snapshot?.index, expected.index);
    assert.equal(Buffer.compare(snapshot.data, expected.data), 0);
    const database = new ClassicLevel(join(directory.path, 'log'));
    const chunks = await database
      .keys({ gte: 'c', lt: 'd' })
      .all()
      .finally(() => database.close());
    assert.equal(chunks.length, CHUNKS);
  } finally {
    directory.remove();
  }
}

test('a staged snapshot counts once its batch is written', () =>
  assertLeaves(own, (log) =>
    log.stageSnapshot(own.index, own.data).then(() => log.persist(batchOf({ snapshot: own }))),
  ));

test('a staged snapshot whose batch never comes is gone after a restart', () =>
  assertLeaves(present, (log) => log.stageSnapshot(own.index, own.data)));

test('the log closes in the middle of staging', () =>
  assertLeaves(present, (log) => Promise.all([log.stageSnapshot(own.index, own.data), log.close()])));

test('a snapshot of the leader takes the place of one that is being staged', () =>
  assertLeaves(leaders, (log) =>
    Promise.all([log.stageSnapshot(own.index, own.data), log.persist(batchOf({ snapshot: leaders }))]),
  ));

test('a batch does not wait for the end of staging', () =>
  assertLeaves(present, async (log) => {
    const staged = log.stageSnapshot(own.index, own.data).then(() => 'snapshot');
    const persisted = log.persist(batchOf({ entries: entriesOf(10, 10, 1) })).then(() => 'batch');
    assert.equal(await Promise.race([staged, persisted]), 'batch');
  }));

test('the batch of a staged snapshot writes none of its bytes again', async () => {
  const chunks = new SnapshotChunks(0, 0);
  await chunks.stage(own.index, own.data, async () => undefined);
  const put: Buffer[] = [];
  assert.deepEqual([...chunks.replace({ put: (key) => put.push(key), del: () => undefined }, own)], []);
  assert.deepEqual(put.map(String), ['s']);
});
