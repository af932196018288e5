import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import { archiveFor, FOLDER, SENT_WALL_MS } from './fixture.ts';

const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const ODD_KEY = "x' OR 1=1 --\0\n订单";

for (const isCompacted of [false, true])
  test(`${isCompacted ? 'a Parquet file' : 'a segment'} is searched by id, key, trace, time and body`, async (t) => {
    const { append, writer, find, idsOf } = archiveFor(t);
    const binary = Buffer.concat([Buffer.from([0xff, 0, 0xe2]), Buffer.from('Müller')]);
    await append(
      { id: 'odd', key: ODD_KEY, body: binary, properties: { half: '\ud800' } },
      { id: 'text', body: 'to Müller', trace: { traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01` } },
      {
        id: 'keys',
        key: 'order-1',
        properties: { KEYS: 'order-1 customer-7' },
        bornWallMs: SENT_WALL_MS + 1,
      },
      { id: 'nibbles', key: '\ud800', body: Buffer.from([0xf4, 0x1f]), bornWallMs: 1e300 },
    );
    if (isCompacted) await writer.compactor.compact();
    const [odd, ...others] = (await find(ODD_KEY)).messages;
    assert.deepEqual([odd?.body, odd?.properties, others], [binary, { half: '\ud800' }, []]);
    assert.deepEqual(await idsOf('nibbles'), ['nibbles']);
    assert.deepEqual(await idsOf(TRACE_ID), ['text']);
    assert.deepEqual(await idsOf('customer-7'), ['keys']);
    assert.deepEqual(await idsOf('Müller'), []);
    assert.deepEqual(await idsOf('Müller', { inBodies: true }), ['odd', 'text']);
    assert.deepEqual(await idsOf('A', { inBodies: true }), [], 'f4 1f does not contain the byte 41');
    const moment = { fromWallMs: SENT_WALL_MS + 1, untilWallMs: SENT_WALL_MS + 1 };
    assert.deepEqual(await idsOf(undefined, moment), ['keys']);
  });

test('a repeated delivery is found once, and takes no place within the limit', async (t) => {
  const { append, addParquetFile, find } = archiveFor(t);
  await addParquetFile(...Array(30).fill({ id: 'a', body: 'first' }));
  await append({ id: 'a', body: 'first' }, { id: 'a', body: 'reused id' }, { id: 'b', body: 'last' });
  const found = await find(undefined, { limit: 2 });
  assert.deepEqual(
    found.messages.map(({ body }) => String(body)),
    ['first', 'reused id'],
  );
  assert.equal(found.isComplete, false);
  assert.equal((await find(undefined, { limit: 3 })).isComplete, true);
});

test('damaged and unknown files are named, and hide no other file', async (t) => {
  const { store, append, addParquetFile, files, find } = archiveFor(t);
  const pathOf = async (wallMs: number) =>
    must(
      (await files()).find(({ firstSentWallMs }) => firstSentWallMs === wallMs),
      'the file exists',
    ).path;
  await addParquetFile({ id: 'intact', key: 'k' });
  await addParquetFile({ key: 'k', bornWallMs: 1 });
  await addParquetFile({ key: 'k', bornWallMs: 2, body: randomBytes(50_000) });
  await append({ key: 'k', bornWallMs: 3 });
  const [cut = '', flipped = '', emptied = ''] = await Promise.all([1, 2, 3].map(pathOf));
  truncateSync(join(store.name, cut), 100);
  truncateSync(join(store.name, emptied), 0);
  writeFileSync(join(store.name, flipped), readFileSync(join(store.name, flipped)).fill(0, 20_000, 20_010));
  const later = `${FOLDER}/day=2026-03-01/v2-new.parquet`;
  const coverage = `${FOLDER}/_coverage/other.json`;
  for (const path of [later, coverage, `${FOLDER}/.DS_Store`]) await store.write(path, Buffer.from('?'));
  for (const inBodies of [false, true]) {
    const { messages, problems } = await find('k', { inBodies });
    assert.deepEqual(
      messages.map(({ id }) => id),
      ['intact'],
    );
    assert.deepEqual(
      problems.map(({ path }) => path).sort(),
      [cut, flipped, emptied, later, coverage].sort(),
    );
  }
});

test('a search follows messages whose files are compacted after each of two listings', async (t) => {
  const { store, append, writer, find } = archiveFor(t);
  await append({ id: 'moving' });
  const list = store.list.bind(store);
  const listThenCompact = async (folder: string) => {
    const listed = await list(folder);
    await append({});
    await writer.compactor.compact();
    return listed;
  };
  t.mock.method(store, 'list', listThenCompact, { times: 2 });
  const { messages, problems } = await find('moving');
  assert.deepEqual([messages.length, problems], [1, []]);
});

test('a key with spaces at its ends is found, and so is a key that was pasted with spaces', async (t) => {
  const { addParquetFile, idsOf } = archiveFor(t);
  await addParquetFile({ id: 'spaced', key: ' 4711 ' }, { id: 'plain', key: '4711' });
  assert.deepEqual(await idsOf(' 4711 '), ['spaced', 'plain']);
  assert.deepEqual(await idsOf('4711'), ['plain']);
});

test('an archive whose folder has a backslash and a bracket in its name is compacted and searched', async (t) => {
  const { addParquetFile, idsOf } = archiveFor(t, { prefix: 'pollux-a\\b [c]-' });
  await addParquetFile({ id: 'a' });
  assert.deepEqual(await idsOf('a'), ['a']);
});
