/** Coverage marks tell a branch that ran from one that did not, and each kept scenario names branches that exist. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import { z } from 'zod';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { locate, markSchema, startCoverage } from './command/marks.ts';

const file = 'test/support/long.ts';

test('every kept scenario has a mark, and each mark finds its one place in the code', async () => {
  // `parseScenario` would load the whole simulator.
  const withMarks = z.object({ reaches: z.array(markSchema) });
  for (const scenario of await walkFiles(repositoryRoot, 'test/scenarios')) {
    const text = await readFile(path.join(repositoryRoot, scenario), 'utf8');
    const { reaches } = withMarks.parse(JSON.parse(text));
    assert.ok(reaches.length > 0, `${scenario} names no branch in "reaches"`);
    for (const mark of reaches) assert.doesNotThrow(() => locate(mark), scenario);
  }
});

test('a mark is reached only by a run that takes its branch', async () => {
  const missedMarks = await startCoverage();
  const { includesPart } = await import('../support/long.ts');
  const first = { file, code: 'run === undefined' };
  const second = { file, code: 'run === undefined || run === part' };
  const missedBy = (run: () => unknown) => missedMarks([first, second], async () => void run());
  assert.deepEqual(await missedBy(() => includesPart('all', 'soak')), []);
  assert.deepEqual(await missedBy(() => includesPart(undefined, 'soak')), [second]);
  assert.deepEqual(await missedBy(() => null), [first, second]);
});

test('a mark that has no place, several, or only a type is refused', () => {
  assert.throws(() => locate({ file, code: 'no such code' }), /occurs 0 times/);
  assert.throws(() => locate({ file, code: 'export' }), /times in .*, not once/);
  assert.throws(() => locate({ file, code: 'export type LongPart' }), /executable code/);
});
