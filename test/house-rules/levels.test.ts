/**
 * A tier works only at `BASE_LEVEL` or above. A comparison with that level or a lower one is therefore dead code, unless it
 * serves the replay of old logs or the upgrade itself.
 */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

type SourceFile = { readonly file: string; readonly text: string };

const KNOWS_OLD_LEVELS = /^src\/core\/state\/(earlier\/|tier\/upgrade\.ts$)/;
/** The other files that may compare with `BASE_LEVEL`. Each refuses a tier or a node that is too old. */
const KNOWS_BASE_LEVEL = [
  'src/backup/restore-plan.ts',
  'src/main/upgrade-check.ts',
  'src/platform/peers/handshake.ts',
];

const CONSTANT = /\bconst ([A-Z_]+) = (\d+|[A-Z_]+);/g;
const COMPARISON =
  /\b(?:feature|tier)Level\s+(?:[<>]=?|[=!]==)\s+(\w+)|(\w+)\s+(?:[<>]=?|[=!]==)\s+[\w.()#?]*\b(?:feature|tier)Level\b/g;

function oldComparisons(sources: readonly SourceFile[]): string[] {
  const constants = new Map(
    sources.flatMap(({ text }) =>
      [...text.matchAll(CONSTANT)].map(([, name, value]) => [name, value] as const),
    ),
  );
  const levelOf = (operand: string | undefined): number =>
    constants.has(operand) ? levelOf(constants.get(operand)) : Number(operand);
  return sources
    .filter(({ file }) => !KNOWS_OLD_LEVELS.test(file))
    .flatMap(({ file, text }) =>
      [...text.matchAll(COMPARISON)].flatMap(([comparison, right, left]) => {
        const operand = right ?? left;
        const isAllowed = operand === 'BASE_LEVEL' && KNOWS_BASE_LEVEL.includes(file);
        return levelOf(operand) <= BASE_LEVEL && !isAllowed ? [`${file}: ${comparison}`] : [];
      }),
    );
}

test('only the rules for old logs and the upgrade compare with a released feature level', async () => {
  const files = (await walkFiles(repositoryRoot, 'src')).filter((file) => /\.tsx?$/.test(file));
  const sources = await Promise.all(
    files.map(async (file) => ({ file, text: await readFile(path.join(repositoryRoot, file), 'utf8') })),
  );
  assert.ok(KNOWS_BASE_LEVEL.every((file) => files.includes(file)));
  assert.deepEqual(oldComparisons(sources), []);
});

test('planted comparisons are found, and one with the new level is allowed', () => {
  const constants = `const BASE_LEVEL = ${BASE_LEVEL}; const OLD_LEVEL = BASE_LEVEL; const NEW_LEVEL = ${FEATURE_LEVEL};`;
  const old = ['featureLevel < 7', 'featureLevel >= BASE_LEVEL', 'OLD_LEVEL <= state().featureLevel'];
  const text = [constants, ...old, 'featureLevel >= NEW_LEVEL'].join(';\n');
  assert.deepEqual(
    oldComparisons([{ file: 'src/planted.ts', text }]),
    old.map((comparison) => `src/planted.ts: ${comparison}`),
  );
});
