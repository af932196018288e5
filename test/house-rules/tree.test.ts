/** The shape of the tree: a README for every folder, a source file behind every test, and no unused limit or refusal code. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { before, describe, it } from 'node:test';
import { STATE_SHARES } from '../../src/core/primitives/limits.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

/** Folders under src/ that only hold others. */
const PARENTS = ['core', 'core/failover', 'governance', 'net', 'rocketmq'];

const folderOf = (file: string): string => {
  const parts = file.split('/');
  let depth = 2;
  while (PARENTS.includes(parts.slice(1, depth).join('/'))) depth += 1;
  return parts.slice(0, depth).join('/');
};

let files: string[] = [];
let source: string[] = [];

before(async () => {
  files = await walkFiles(repositoryRoot, '.');
  source = files.filter((file) => file.startsWith('src/'));
});

describe('the tree', () => {
  it('has a README in every folder', () => {
    const folders = new Set(source.filter((file) => /\.tsx?$/.test(file)).map(folderOf));
    assert.ok(folders.size > 5);
    const without = [...folders].filter((folder) => !source.includes(`${folder}/README.md`));
    assert.deepEqual(without, []);
  });

  it('keeps the manual in docs, and only READMEs and the proofs of promotion elsewhere', () => {
    const pages = files.filter((file) => /^(src|test|deploy)\/.*\.md$/.test(file));
    const misplaced = pages.filter((file) => !file.endsWith('/README.md'));
    assert.deepEqual(misplaced, ['src/core/promotion/proofs.md']);
  });

  it('has a source file behind every test that mirrors one', () => {
    const mirrors =
      /^test\/(core|governance\/(topics|applications|paging|readiness)|http|heartbeat|sentinel|redis|rocketmq|platform|contract|sdk|cli|console|main)\//;
    // `a-damage.test.ts` is another test of `a.ts`.
    const orphans = files
      .filter((file) => mirrors.test(file) && file.endsWith('.test.ts'))
      .filter((file) => {
        const words = path.posix.basename(file, '.test.ts').split('-');
        const folder = path.posix.dirname(file).replace(/^test\//, 'src/');
        return !words.some((_, index) =>
          ['ts', 'tsx'].some((ending) =>
            source.includes(`${folder}/${words.slice(0, index + 1).join('-')}.${ending}`),
          ),
        );
      });
    assert.deepEqual(orphans, []);
  });

  it('uses every named limit and every refusal code', async () => {
    const primitives = 'src/core/primitives';
    const textOf = (file: string): Promise<string> => readFile(path.join(repositoryRoot, file), 'utf8');
    const keysOf = (text: string): string[] =>
      [...text.matchAll(/^ {2}([A-Za-z]+): /gm)].map((match) => match[1] ?? '');
    const tablesEnd = (text: string): string => text.slice(0, text.indexOf('} as const;'));
    const users = source.filter(
      (file) =>
        file.endsWith('.ts') && file !== `${primitives}/limits.ts` && file !== `${primitives}/refusal.ts`,
    );
    const all = (await Promise.all(users.map(textOf))).join('\n');

    const limits = keysOf(tablesEnd(await textOf(`${primitives}/limits.ts`)));
    assert.ok(limits.length > 10);
    // The budget looks its shares up by name, and budget.test.ts reaches each of them.
    const ofBudget: readonly string[] = ['stateBytes', ...STATE_SHARES];
    const unusedLimits = limits
      .filter((name) => !ofBudget.includes(name))
      .filter((name) => !new RegExp(`\\blimits\\.${name}\\b`, 'i').test(all));
    assert.deepEqual(unusedLimits, [], 'limits that bound nothing');

    const codes = keysOf(tablesEnd(await textOf(`${primitives}/refusal.ts`)));
    assert.ok(codes.length > 10);
    const unusedCodes = codes.filter((code) => !all.includes(`'${code}'`));
    assert.deepEqual(unusedCodes, [], 'refusals that nobody gives');
  });
});
