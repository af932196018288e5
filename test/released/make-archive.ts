/**
 * Writes a small archive with the writer of a release:
 *
 *     node --import tsx test/released/make-archive.ts CHECKOUT NAME
 *
 * makes `test/released/NAME/archive.tar.gz`. It has a Parquet file, a segment, the record of an erasure, and a coverage
 * file with a proof and a gap. The calls are those of 0.6.0.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { ARCHIVED_MESSAGES } from './archived-messages.ts';
import { packDirectory } from './build.ts';

const [checkout = '', name = ''] = process.argv.slice(2);
const ofRelease = (file: string) => import(path.resolve(checkout, 'src', file));
const { FolderStore } = await ofRelease('archive/stores/folder-store.ts');
const { TopicWriter } = await ofRelease('archive/writing/topic-writer.ts');
const { testDelivery } = await ofRelease('sdk/test-delivery.ts');
const { POSITION } = await ofRelease('sdk/consuming/positions.ts');

const directory = mkdtempSync(path.join(tmpdir(), 'pollux-released-'));
const folder = path.join(directory, 'data');
mkdirSync(folder);
const context = {
  store: new FolderStore(folder),
  cluster: 'default',
  topic: 'orders',
  consumerGroup: 'archive',
  folder: 'cluster=default/topic=orders',
  lingerMs: 0,
  log: { info: () => undefined, warn: () => undefined },
};
const { segments, compactor, coverage } = new TopicWriter(context, 'released', false);
const queue = { group: 'orders-a', queue: 0 };
const prove = (end: number, askedWallMs: number): Promise<void> => {
  const queues = [{ ...queue, master: 'orders-a-1', end, done: end, backlog: 0 }];
  return coverage.prove({
    positions: { sampledMsAgo: 0, hasRead: true, queues },
    askedWallMs,
    patienceMs: 0,
  });
};
const [erased, compacted, waiting] = [{ id: 'erased', bornWallMs: 1e12 }, ...ARCHIVED_MESSAGES].map(
  (fields, offset) => ({ ...testDelivery(fields), [POSITION]: { ...queue, offset } }),
);
await prove(0, Date.now() - 600_000);
await segments.append([erased, compacted]);
await compactor.compact();
await segments.append([waiting]);
await prove(3, Date.now());
coverage.noteLoss('Retention has removed 1 message.', Date.now());
await coverage.save();
const entry = path.resolve(checkout, 'dist/src/main/pollux.js');
execFileSync(process.execPath, [entry, 'archive', 'erase', '--id', 'erased', '--archive', folder]);
packDirectory(directory, path.join(import.meta.dirname, name, 'archive.tar.gz'));
rmSync(directory, { recursive: true });
