/**
 * Writes a small archive with the writer of a release:
 *
 *     node --import tsx test/released/make-archive.ts CHECKOUT NAME
 *
 * makes `test/released/NAME/archive.tar.gz`. It has a Parquet file, a segment, and a coverage file with a gap. The calls
 * are those of 0.5.0.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ARCHIVED_MESSAGES } from './archived-messages.ts';
import { packDirectory } from './build.ts';

const [checkout = '', name = ''] = process.argv.slice(2);
const ofRelease = (file: string) => import(path.resolve(checkout, 'src', file));
const { FolderStore } = await ofRelease('archive/stores/folder-store.ts');
const { TopicWriter } = await ofRelease('archive/writing/topic-writer.ts');
const { testDelivery } = await ofRelease('sdk/test-delivery.ts');

const directory = mkdtempSync(path.join(tmpdir(), 'pollux-released-'));
mkdirSync(path.join(directory, 'data'));
const context = {
  store: new FolderStore(path.join(directory, 'data')),
  topic: 'orders',
  folder: 'cluster=default/topic=orders',
  log: { info: () => undefined, warn: () => undefined },
};
const { segments, compactor, coverage } = new TopicWriter(context, 'released', false);
const [compacted, waiting] = ARCHIVED_MESSAGES.map((fields) => testDelivery(fields));
await segments.append([compacted]);
await compactor.compact();
await segments.append([waiting]);
coverage.noteGap({ cause: 'removed', detail: 'Retention has removed 1 message.' });
await sleep(1_000);
coverage.confirm(Date.now());
await coverage.save();
packDirectory(directory, path.join(import.meta.dirname, name, 'archive.tar.gz'));
rmSync(directory, { recursive: true });
