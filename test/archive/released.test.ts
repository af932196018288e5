import assert from 'node:assert/strict';
import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ARCHIVE_LIMITS } from '../../src/archive/limits.ts';
import { runLine } from '../cli/run-against.ts';
import { ARCHIVED_MESSAGES } from '../released/archived-messages.ts';
import { unpackDirectory } from '../released/build.ts';
import { fixturePath } from '../released/releases.ts';
import { archiveFor } from './fixture.ts';

const ARCHIVES = [
  {
    release: 'feeede52',
    version: '0.5.0',
    isProven: false,
    erasures: 0,
    shown: /may lack messages.*NOT PROVEN from .*GAP from /s,
  },
  {
    release: '858cb532',
    version: '0.6.0',
    isProven: true,
    erasures: 1,
    shown: /is complete from .*GAP from .*1 erasure/s,
  },
];

for (const { release, version, isProven, erasures, shown } of ARCHIVES)
  test(`an archive of ${version} is searched, continued and erased from, and its period is ${isProven ? 'proven' : 'not proven'}`, async (t) => {
    const { store, writer, find, files, idsOf } = archiveFor(t);
    unpackDirectory(fixturePath(release, 'archive.tar.gz'), store.name);
    renameSync(join(store.name, 'data/cluster=default'), join(store.name, 'cluster=default'));
    const contents = async () =>
      (await find()).messages.map(({ id, key, body, properties, sentWallMs: bornWallMs }) => ({
        id,
        key,
        body,
        properties,
        bornWallMs,
      }));
    assert.deepEqual(await contents(), ARCHIVED_MESSAGES);
    const [before = assert.fail('no topic')] = (await find()).topics;
    assert.equal(before.complete !== null, isProven);
    assert.equal(before.unproven === null, isProven);
    assert.equal(before.gaps.length, 1);
    assert.equal(before.erasuresWallMs.length, erasures);
    const { stdout } = await runLine(['message', 'find', 'waiting', '--archive', store.name], {});
    assert.match(stdout, shown);

    t.mock.timers.enable({ apis: ['Date'], now: Date.now() + 2 * ARCHIVE_LIMITS.orphanMs });
    await writer.maintain(null);
    await writer.coverage.removeOrphans();
    await writer.compactor.compact();
    assert.deepEqual(
      (await files()).map(({ kind }) => kind),
      ['parquet', 'parquet'],
    );
    assert.deepEqual(await contents(), ARCHIVED_MESSAGES);
    assert.deepEqual((await find()).topics, [before]);

    await runLine(['archive', 'erase', '--property', 'customer=7', '--archive', store.name], {});
    assert.deepEqual(await idsOf(), ['waiting']);
  });
