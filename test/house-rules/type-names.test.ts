/** One type name has one meaning, so that a reader and an editor's search find the right definition. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { groupBy } from '../../src/core/primitives/lists.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

const EXPORTED_TYPE = /^export (?:declare )?(?:abstract )?(?:type|interface|class|enum) (\w+)/gm;
/** A search that finds fewer types no longer matches the source. */
const FEWEST_TYPES = 500;

it('no two files of src export types or classes of the same name', async () => {
  const files = (await walkFiles(repositoryRoot, 'src')).filter((file) => /\.tsx?$/.test(file));
  const types = files.flatMap((file) => {
    const text = readFileSync(path.join(repositoryRoot, file), 'utf8');
    return [...text.matchAll(EXPORTED_TYPE)].map(([, name = '']) => ({ name, file }));
  });
  assert.ok(types.length >= FEWEST_TYPES, `only ${types.length} types`);
  const shared = [...groupBy(types, ({ name }) => name)]
    .filter(([, alike]) => alike.length > 1)
    .map(([name, alike]) => `${name}: ${alike.map(({ file }) => file).join(', ')}`);
  assert.deepEqual(shared, [], 'Give each of these types a name of its own, or define it once.');
});
