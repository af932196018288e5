import assert from 'node:assert/strict';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { BackupSchedule } from '../../src/backup/schedule.ts';
import { fakeNode } from '../http/fake-node.ts';
import { recordingLogger } from '../platform/recording-logger.ts';
import { temporaryDirectory } from '../platform/temporary-directory.ts';
import { eventually } from '../support/eventually.ts';

test('a backup that a wrong clock dated ahead displaces no later one', async (t) => {
  const { path: directory, remove } = temporaryDirectory();
  t.after(remove);
  const years = [2090, 2030, 2031];
  const schedule = new BackupSchedule(
    { directory, intervalSeconds: 60, keep: 2 },
    {
      nodeApi: fakeNode(),
      release: '1',
      wallMs: () => Date.UTC(years[0] ?? 2031),
      onNewest: (wallMs) => wallMs > 0 && years.shift(),
      logger: recordingLogger(),
    },
  );
  await eventually('three backups are taken', () => years.length === 0).finally(() => schedule.close());
  assert.deepEqual(
    readdirSync(directory)
      .sort()
      .join()
      .match(/\d{4}(?=0101T)/g),
    ['2030', '2031'],
  );
});

test('a backup that has never worked is an alert, until one is written', async (t) => {
  const { path, remove } = temporaryDirectory();
  const directory = join(path, 'backups');
  writeFileSync(directory, 'a file in the way');
  const ports = {
    nodeApi: fakeNode(),
    release: '1',
    wallMs: Date.now,
    onNewest: () => undefined,
    logger: recordingLogger(),
  };
  const schedule = new BackupSchedule({ directory, intervalSeconds: 0.05, keep: 2 }, ports);
  t.after(() => schedule.close().then(remove));
  const { name, message } = await eventually('the alert is raised', () => schedule.findings()[0] ?? null);
  assert.match(`${name}: ${message}`, /^backupFails: .*EEXIST.*no earlier backup/);
  rmSync(directory);
  await eventually('the alert is cleared', () => schedule.findings().length === 0);
});
