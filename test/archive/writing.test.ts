import assert from 'node:assert/strict';
import {
  chmodSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
} from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
import { ArchiveError } from '../../src/archive/archive-error.ts';
import { ARCHIVE_LIMITS, DAY_MS } from '../../src/archive/limits.ts';
import { readText } from '../manual/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { archiveFor, FOLDER, SENT_WALL_MS } from './fixture.ts';

test('another implementation of Parquet reads the columns that the reference lists', async (t) => {
  const { store, addParquetFile, files } = archiveFor(t);
  const body = Uint8Array.from({ length: 256 }, (_, byte) => byte);
  await addParquetFile({ id: 'a', key: '订单', tag: 'paid', body, queue: 3 });
  const [{ path = '' } = {}] = await files();
  assert.match(path, /^cluster=default\/topic=orders\/day=\d{4}-\d\d-\d\d\/v1-[^/]+\.parquet$/);
  const file = new Uint8Array(readFileSync(join(store.name, path))).buffer;
  const [row = {}] = await parquetReadObjects({ file, compressors, utf8: false });
  const expected = { id: 'a', key: '订单', tag: 'paid', body, queue: 3, sent_at: new Date(SENT_WALL_MS) };
  assert.deepEqual(row, { ...row, ...expected });
  const documented = readText('docs/reference/archive-format.md').match(
    /(?<=^\| `)\w+(?=` \| (string|binary|timestamp|int32) )/gm,
  );
  assert.deepEqual(Object.keys(row), documented);
  const { row_groups, key_value_metadata } = parquetMetadata(file);
  assert.equal(row_groups[0]?.columns[0]?.meta_data?.codec, 'ZSTD');
  assert.deepEqual(
    key_value_metadata?.map(({ key }) => key),
    ['pollux_archive_format', 'pollux_positions'],
  );
});

test('a batch waits while the folder is gone, and fails only if its signal is aborted', async (t) => {
  const { store, append, warnings, idsOf } = archiveFor(t);
  renameSync(store.name, `${store.name}-unmounted`);
  const lost = new AbortController();
  const handedOver = append({ id: 'lost', signal: lost.signal });
  const waiting = append({ id: 'kept' });
  await eventually('the failure is logged', () => warnings.length > 0);
  assert.equal(await Promise.race([waiting, 'waits']), 'waits');
  assert.equal(existsSync(store.name), false);
  lost.abort();
  renameSync(`${store.name}-unmounted`, store.name);
  await assert.rejects(handedOver);
  await waiting;
  assert.deepEqual(await idsOf(), ['kept']);
});

test('small files are merged, also after a failure in each step of a compaction', async (t) => {
  const { store, append, writer, files, idsOf } = archiveFor(t);
  t.mock.timers.enable({ apis: ['Date'], now: SENT_WALL_MS + DAY_MS });
  const steps = ['read', 'write', 'remove'] as const;
  for (const step of steps) {
    await append({ id: step });
    t.mock.method(store, step, () => Promise.reject(new Error('the store fails')), { times: 1 });
    await assert.rejects(writer.compactor.compact(), /the store fails/);
    await writer.compactor.compact();
    assert.deepEqual(
      (await files()).map(({ kind }) => kind),
      ['parquet'],
    );
  }
  assert.deepEqual(await idsOf(), steps);
});

test('a body of many megabytes is compacted and found', async (t) => {
  const { addParquetFile, find } = archiveFor(t);
  const body = Buffer.alloc(20 * 1024 * 1024, 'large');
  await addParquetFile({ id: 'large', body });
  assert.ok((await find('large')).messages[0]?.body.equals(body));
});

test('an archiver compacts what a dead one has left, except a damaged segment, and takes over its coverage', async (t) => {
  const { store, append, writer, newWriter, files, find } = archiveFor(t);
  await append({ id: 'damaged' });
  truncateSync(join(store.name, (await files())[0]?.path ?? ''), 10);
  await append({ id: 'orphan' });
  await writer.coverage.save();
  const successor = newWriter('successor');
  await successor.maintain(null);
  assert.equal(successor.compactor.hasWork, false, 'the first archiver may still run');
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 2 * ARCHIVE_LIMITS.orphanMs });
  await successor.maintain(null);
  await successor.coverage.removeOrphans();
  while (successor.compactor.hasWork) await successor.compactor.compact();
  assert.deepEqual((await files()).map(({ kind }) => kind).sort(), ['parquet', 'segment']);
  assert.equal((await store.list(`${FOLDER}/_coverage`)).length, 1);
  const { messages, problems } = await find();
  assert.deepEqual([messages[0]?.id, problems.length], ['orphan', 1]);
});

test('whole days expire', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.parse('2026-04-01T23:00Z') });
  const { addParquetFile, writer, idsOf } = archiveFor(t);
  for (const id of ['first day', 'second day']) {
    await addParquetFile({ id });
    t.mock.timers.tick(DAY_MS);
  }
  await writer.maintain(2 * DAY_MS);
  assert.equal((await idsOf()).length, 2);
  await writer.maintain(DAY_MS);
  assert.deepEqual(await idsOf(), ['second day']);
});

test('messages whose producer has a slow clock are written together', async (t) => {
  const { append, files } = archiveFor(t, { lingerMs: 500 });
  await append({ id: 'first' });
  const second = append({ id: 'second' });
  await sleep(100);
  await Promise.all([second, append({ id: 'third' })]);
  assert.equal((await files()).length, 2);
});

test('segments are written while compactions fail, however many wait', async (t) => {
  const { store, append, writer, files, idsOf } = archiveFor(t);
  t.mock.method(store, 'remove', () => Promise.reject(new ArchiveError('The login may not delete.')));
  await append({ id: 'first' });
  const [segment = assert.fail()] = await files();
  await assert.rejects(writer.compactor.compact(), /may not delete/);
  for (let count = 0; count <= ARCHIVE_LIMITS.uncompactedSegments; count += 1)
    writer.compactor.add({ ...segment, path: `${segment.path}-${count}` });
  await append({ id: 'second' });
  assert.deepEqual(await idsOf(), ['first', 'second']);
});

test('other users cannot read the messages in a folder that is open to them, or are named in a warning', async (t) => {
  const { store, addParquetFile } = archiveFor(t);
  chmodSync(store.name, 0o755);
  await addParquetFile({ id: 'a' });
  for (const path of readdirSync(store.name, { recursive: true, encoding: 'utf8' }))
    assert.equal(statSync(join(store.name, path)).mode & 0o007, 0, path);
  assert.deepEqual(await store.checkRights(), []);
  chmodSync(join(store.name, 'cluster=default'), 0o755);
  assert.match((await store.checkRights()).join(), /Other users .*cluster=default.*chmod -R o-rwx/);
});
