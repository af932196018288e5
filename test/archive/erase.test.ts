import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { parquetReadObjects } from 'hyparquet';
import { compressors } from 'hyparquet-compressors';
import { ArchiveError } from '../../src/archive/archive-error.ts';
import { runLine } from '../cli/run-against.ts';
import { archiveFor, type Fields } from './fixture.ts';

type Archive = ReturnType<typeof archiveFor>;

const SECRET = 'Miller';
const OF_MILLER: Fields[] = [
  { id: 'by-key', key: SECRET, body: 'paid' },
  { id: 'by-other-key', key: 'order-1', properties: { KEYS: `order-1 ${SECRET}` } },
  { id: 'by-property', properties: { 'a/b~"': SECRET } },
  { id: SECRET },
];
const OF_OTHERS: Fields[] = [
  { id: 'without-key' },
  { id: 'other-key', key: 'Smith', properties: { a: 'b\ud83d', b: '\\ud83d', 'a/b~"': 'Smith' } },
];
const SELECTION = ['--key', SECRET, '--id', SECRET, '--property', `a/b~"=${SECRET}`];

const erase = ({ store }: Archive, ...words: string[]) =>
  runLine(['archive', 'erase', '--archive', store.name, ...words], {
    fetch: () => assert.fail('no node is asked'),
  });

/** The names and the decompressed contents of all files, as another implementation of Parquet reads them. */
async function everythingIn({ store }: Archive): Promise<string> {
  const texts: string[] = [];
  for (const name of readdirSync(store.name, { recursive: true, encoding: 'utf8' })) {
    if (statSync(join(store.name, name)).isDirectory()) continue;
    const content = readFileSync(join(store.name, name));
    texts.push(name, content.toString('latin1'));
    const file = new Uint8Array(content).buffer;
    if (name.endsWith('.parquet'))
      texts.push(JSON.stringify(await parquetReadObjects({ file, compressors })));
  }
  return texts.join('\n');
}

async function assertErased(archive: Archive): Promise<void> {
  assert.ok(!(await everythingIn(archive)).includes(SECRET));
  assert.deepEqual((await archive.idsOf()).sort(), ['other-key', 'without-key']);
}

test('an erasure leaves no byte of its messages, keeps all others, and is recorded without them', async (t) => {
  const archive = archiveFor(t);
  await archive.addParquetFile(...OF_MILLER, ...OF_OTHERS);
  await archive.addParquetFile(...OF_MILLER);
  await archive.append(...OF_OTHERS, ...OF_MILLER);
  mkdirSync(join(archive.store.name, '_temporary'), { recursive: true });
  writeFileSync(join(archive.store.name, '_temporary/of-a-killed-archiver'), SECRET);
  const before = await everythingIn(archive);
  assert.match((await erase(archive, ...SELECTION, '--plan')).stdout, /orders +4 +3\n.*only the plan/s);
  assert.equal(await everythingIn(archive), before);

  const { exit, stdout } = await erase(archive, ...SELECTION);
  assert.match(stdout, /erased 4 messages\n$/);
  assert.equal(exit, 0);
  await assertErased(archive);
  assert.match((await erase(archive, ...SELECTION)).stdout, /erased 0 messages\n.*check the spelling/);
  assert.equal((await archive.find()).topics[0]?.erasuresWallMs.length, 1);
});

test('a compaction that has read a message before its erasure does not bring it back', async (t) => {
  for (const step of ['list', 'write'] as const) {
    const archive = archiveFor(t);
    const { store, writer } = archive;
    await archive.append(...OF_MILLER, ...OF_OTHERS);
    const original = store[step];
    const afterErasure = async (...parameters: unknown[]) => {
      assert.equal((await erase(archive, ...SELECTION)).exit, 0);
      return Reflect.apply(original, store, parameters);
    };
    t.mock.method(store, step, afterErasure, { times: 1 });
    while (writer.compactor.hasWork) await writer.compactor.compact();
    await assertErased(archive);
  }
});

test('an erasure that breaks off loses nothing, says so, and is finished by the next one', async (t) => {
  const archive = archiveFor(t);
  await archive.addParquetFile(...OF_MILLER, ...OF_OTHERS);
  const broken = t.mock.method(Object.getPrototypeOf(archive.store), 'remove', async (paths: string[]) => {
    if (paths.some((path) => path.endsWith('.parquet'))) throw new ArchiveError('The disk is read-only.');
  });
  const { exit, stderr } = await erase(archive, ...SELECTION);
  assert.match(
    stderr,
    /erased 0 messages, but .*may still have such messages\n.*\.parquet: The disk is read-only/,
  );
  assert.equal(exit, 1);
  assert.equal((await archive.idsOf()).length, 6);
  const search = ['message', 'find', 'other-key', '--archive', archive.store.name];
  assert.match((await runLine(search, {})).stdout, /UNFINISHED The erasure .* run it again/);
  broken.mock.restore();
  assert.equal((await erase(archive, ...SELECTION)).exit, 0);
  assert.match((await runLine(search, {})).stdout, /has had 2 erasures/);
  await assertErased(archive);
});

test('an erasure names a damaged file, and refuses a selection that is empty', async (t) => {
  const archive = archiveFor(t);
  await archive.addParquetFile(...OF_MILLER);
  truncateSync(join(archive.store.name, (await archive.files())[0]?.path ?? ''), 50);
  for (const [words, exit, pattern] of [
    [SELECTION, 1, /may still have such messages\n.*It is damaged/],
    [[], 2, /say what to erase/],
    [['--key', ''], 2, /not empty/],
    [['--property', 'customer='], 2, /customer=4711/],
    [['--key', 'a', '--topic', 'order'], 1, /has no archive of topic order/],
  ] as const) {
    const said = await erase(archive, ...words);
    assert.match(said.stderr, pattern);
    assert.equal(said.exit, exit);
  }
});
