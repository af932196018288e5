import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import { repositoryRoot } from '../support/repository.ts';

/** Keeps many new objects alive, as a backlog does, and prints the size of the young generation. */
const PROBE = `
  import { getHeapSpaceStatistics } from 'node:v8';
  const { keepHeapSmall } = await import(process.argv[1]);
  if (process.argv[2] === 'tuned') keepHeapSmall();
  const messages = Array.from({ length: 500_000 }, (_, nth) => ({ id: String(nth) }));
  console.log(messages.length && getHeapSpaceStatistics().find((one) => one.space_name === 'new_space').space_size);`;

function youngBytes(mode: 'tuned' | 'default'): number {
  const built = pathToFileURL(join(repositoryRoot, 'dist/src/archive/writing/heap.js')).href;
  const line = ['--input-type=module', '--eval', PROBE, built, mode];
  return Number(execFileSync(process.execPath, line, { encoding: 'utf8', timeout: WAIT_LIMIT_MS }));
}

test("an archiver's young generation does not grow with the messages that it holds", () => {
  assert.ok(youngBytes('tuned') < youngBytes('default') / 2);
});
