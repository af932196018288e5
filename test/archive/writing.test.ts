import assert from 'node:assert/strict';
import { existsSync, readFileSync, renameSync, rmSync, truncateSync } from 'node:fs';
import { test } from 'node:test';
import { parquetMetadata, parquetReadObjects } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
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
  const file = new Uint8Array(readFileSync(store.localPath(path))).buffer;
  const [row = {}] = await parquetReadObjects({ file, compressors, utf8: false });
  const expected = { id: 'a', key: '订单', tag: 'paid', body, queue: 3, sent_at: new Date(SENT_WALL_MS) };
  assert.deepEqual(row, { ...row, ...expected });
  const documented = readText('docs/reference/archive-format.md').match(
    /(?<=^\| `)\w+(?=` \| (string|binary|timestamp|int32) )/gm,
  );
  assert.deepEqual(Object.keys(row), documented);
  const { row_groups, key_value_metadata } = parquetMetadata(file);
  assert.equal(row_groups[0]?.columns[0]?.meta_data?.codec, 'ZSTD');
  assert.deepEqual(key_value_metadata, [{ key: 'pollux_archive_format', value: '1' }]);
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

test('an archiver compacts what a dead one has left, except a damaged segment, and keeps its gaps', async (t) => {
  const { store, append, writer, newWriter, files, find } = archiveFor(t);
  await append({ id: 'damaged' });
  truncateSync(store.localPath((await files())[0]?.path ?? ''), 10);
  writer.coverage.noteGap({ cause: 'removed', detail: 'trimmed' });
  await append({ id: 'orphan' });
  const successor = newWriter('successor');
  await successor.maintain(null);
  assert.equal(successor.compactor.hasWork, false, 'the first archiver may still run');
  t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 2 * ARCHIVE_LIMITS.orphanMs });
  await successor.maintain(null);
  await successor.coverage.mergeOthers();
  while (successor.compactor.hasWork) await successor.compactor.compact();
  assert.deepEqual((await files()).map(({ kind }) => kind).sort(), ['parquet', 'segment']);
  assert.equal((await store.list(`${FOLDER}/_coverage`)).length, 1);
  const { messages, problems, topics } = await find();
  assert.deepEqual([messages[0]?.id, problems.length, topics[0]?.gaps[0]?.detail], ['orphan', 1, 'trimmed']);
});

test('whole days expire, with their gaps, and the complete period begins after them', async (t) => {
  t.mock.timers.enable({ apis: ['Date'], now: Date.parse('2026-04-01T23:00Z') });
  const { addParquetFile, writer, find, idsOf } = archiveFor(t);
  writer.coverage.noteGap({ cause: 'removed', detail: 'trimmed' });
  for (const id of ['first day', 'second day']) {
    await addParquetFile({ id });
    t.mock.timers.tick(DAY_MS);
  }
  writer.coverage.confirm(Date.now());
  await writer.maintain(2 * DAY_MS);
  assert.equal((await idsOf()).length, 2);
  await writer.maintain(DAY_MS);
  assert.deepEqual(await idsOf(), ['second day']);
  const complete = { fromWallMs: Date.parse('2026-04-02'), untilWallMs: Date.now() };
  assert.deepEqual((await find()).topics, [{ topic: 'orders', complete, gaps: [] }]);
});

test('a member that writes elsewhere, and an emptied folder, are gaps', async (t) => {
  const { store, writer, newWriter, find } = archiveFor(t);
  const causesWith = async (...members: string[]) => {
    await writer.coverage.checkMembers(members);
    await writer.coverage.save();
    return (await find()).topics[0]?.gaps.map(({ cause }) => cause);
  };
  for (const { coverage } of [writer, newWriter('second')]) await coverage.mergeOthers();
  assert.deepEqual(await causesWith('first', 'second'), []);
  assert.deepEqual(await causesWith('first', 'laptop'), ['otherConsumer']);
  rmSync(store.localPath(FOLDER), { recursive: true });
  assert.deepEqual(await causesWith('first'), ['otherConsumer', 'emptied']);
});
