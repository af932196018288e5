import assert from 'node:assert/strict';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { temporaryDirectory } from '../../platform/temporary-directory.ts';
import { runLine } from '../run-against.ts';

const directory = temporaryDirectory();
after(() => directory.remove());

test('a new token is on disk before it is sent, and stays there when the answer gets lost', async () => {
  const file = join(directory.path, 'lost');
  let wasKept = false;
  const said = await runLine(['tier', 'token', 'rotate', 'ann', '--out', file], {
    fetch: async (_url, sent) => {
      wasKept = sent?.body === JSON.stringify({ token: readFileSync(file, 'utf8').trim() });
      throw new Error('other side closed');
    },
  });
  assert.deepEqual([said.exit, wasKept, statSync(file).mode & 0o777], [4, true, 0o600]);
  assert.match(said.stderr, /keep .*lost: an admin's 'pollux tier token list'/);
});

test("a refusal leaves no file behind, and a file of the operator's is never touched", async () => {
  const file = join(directory.path, 'refused');
  const fetch = async () =>
    Response.json({ error: { code: 'unknownToken', message: 'No.' } }, { status: 404 });
  const exitOf = async (...options: string[]) =>
    (await runLine(['tier', 'token', 'rotate', 'ann', ...options], { fetch })).exit;
  assert.deepEqual([await exitOf(), await exitOf('--out', file), existsSync(file)], [2, 1, false]);
  writeFileSync(file, 'sesame');
  assert.deepEqual([await exitOf('--out', file), await exitOf('--from', file)], [2, 1]);
  assert.equal(readFileSync(file, 'utf8'), 'sesame');
});
