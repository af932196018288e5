import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { fileOutput } from '../../src/platform/line-output.ts';
import { eventually } from '../support/eventually.ts';
import { fullPipe } from '../support/full-pipe.ts';
import { temporaryDirectory } from './temporary-directory.ts';

test('lines wait for a reader up to the limit, whole and in order, and the rest is counted', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => directory.remove());
  const path = join(directory.path, 'pipe');
  const read = fullPipe(t, path);
  const output = fileOutput(path);
  output.onGap = (lines) => output.write(`${lines} dropped\n`);
  const lineBytes = 10_000;
  const fitting = Math.floor(LIMITS.waitingOutputBytes / lineBytes);
  const lines = Array.from({ length: fitting + 7 }, (_, at) => `${String(at).padEnd(lineBytes - 1, '.')}\n`);
  for (const line of lines) output.write(line);
  assert.deepEqual(output.figures(), { waitingBytes: fitting * lineBytes, droppedLines: 7 });
  await eventually('the gap is told', () => read().endsWith('dropped\n'));
  assert.ok(read() === `${lines.slice(0, fitting).join('')}7 dropped\n`);
});
