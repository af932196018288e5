import assert from 'node:assert/strict';
import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { archiveFor } from '../../archive/fixture.ts';
import { runLine } from '../run-against.ts';

const withoutNodes = (words: string, archive: string) =>
  runLine([...words.split(' '), '--archive', archive], { fetch: () => assert.fail('no node is asked') });

test('a mistake in a command line of the archive is named', async (t) => {
  const { name: empty } = archiveFor(t).store;
  for (const [words, archive, exit, pattern] of [
    ['message find 1', `${empty}/typo`, 1, /typo cannot be read: ENOENT/],
    ['message find 1', empty, 1, /has no archive of any topic of cluster default/],
    ['message find 1', 'https://s3.example/bucket', 1, /AWS_ENDPOINT_URL/],
    ['message find 1', '', 1, /An archive is a folder/],
    ['message find 1 --topic ../orders', empty, 2, /is not the name of a cluster or topic/],
    ['message find --from now --until 2h', empty, 2, /is later than --until/],
    ['message find --delayed', empty, 2, /cannot be used with/],
    ['archive run --consumer-group archive --keep 6m', empty, 2, /m means minutes/],
    ['archive replay orders --to orders', empty, 2, /--from or --key/],
  ] as const) {
    const said = await withoutNodes(words, archive);
    assert.match(said.stderr, pattern);
    assert.equal(said.exit, exit, words);
  }
});

test('a search shows its hits beside a damaged file, and fails', async (t) => {
  const { store, addParquetFile, files } = archiveFor(t);
  await addParquetFile({ key: '4711' });
  const path = join(store.name, (await files())[0]?.path ?? '');
  truncateSync(path, 50);
  await addParquetFile({ key: '4711', body: 'paid \u001b[2J' });
  const { exit, stdout, stderr } = await withoutNodes('message find 4711', store.name);
  assert.match(stdout, /paid \\u001b.*The archive of orders may lack messages/s);
  assert.ok(stderr.includes(`${path}: It is damaged`), stderr);
  assert.equal(exit, 1);
});
