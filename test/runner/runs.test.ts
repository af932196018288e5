/** `deploy/test.sh` and the lists of its runs: no test may fall between them. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { LONG_PARTS } from '../support/long.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { isInRun, NAMED_FILES, RUNS } from './runs.ts';
import { ALONE, BEGIN_FIRST, groupOf, isTestFile } from './test-group.ts';

const SCRIPT = 'deploy/test.sh';
const textOf = (file: string): string => readFileSync(path.join(repositoryRoot, file), 'utf8');
const files = (await walkFiles(repositoryRoot, 'test')).filter(
  (file) => /\.test\.\w+$/.test(file) && !file.startsWith('test/imports/planted/'),
);

const runsOf = (file: string, text = textOf(file)): string[] =>
  RUNS.filter((run) => isInRun(run, file, text));

/** The steps of `--all` in the script. Each takes one group, in one folder or everywhere. */
const steps = [...textOf(SCRIPT).matchAll(/ tests --run all --group (\w+)(?: (test\/[\w/]+))?/g)].map(
  ([, group, folder = 'test']) => ({ group, folder }),
);

test('every test file is in a run, and those of --all are in exactly one of its steps', () => {
  assert.ok(files.length > 100);
  for (const file of files) {
    const text = textOf(file);
    const runs = runsOf(file, text);
    assert.ok(isTestFile(file) && runs.length > 0, `${file} is in no run`);
    if (!runs.includes('all')) continue;
    const own = steps.filter(
      ({ group, folder }) => group === groupOf(file, text) && file.startsWith(`${folder}/`),
    );
    assert.equal(own.length, 1, `${file} is in ${own.length} steps`);
  }
});

test('a long mark stands where the runner finds it: in a test file, with its part as a literal', async () => {
  const modules = (await walkFiles(repositoryRoot, 'test')).filter((file) => file.endsWith('.ts'));
  const marking = modules.filter((file) => /^import .*\blong(File)?[, ].*\/long\.ts';$/m.test(textOf(file)));
  assert.notEqual(marking.length, 0);
  for (const file of marking) {
    assert.ok(isTestFile(file), file);
    assert.doesNotMatch(textOf(file), /\blong(File)?\((?!'[a-z-]+'\))/, file);
  }
});

test('a new file is in --all, and a new unit test in the short run too', () => {
  assert.deepEqual(runsOf('test/real/new.test.ts', ''), ['all']);
  assert.deepEqual(runsOf('test/core/new.test.ts', ''), ['short', 'all']);
});

test('the short run leaves a unit test to --all if it imports something slow, also through a helper', () => {
  const runsWith = (line: string): string[] => runsOf('test/core/new.test.ts', line);
  assert.deepEqual(runsWith("import fc from 'fast-check';"), ['all']);
  assert.deepEqual(runsWith("import {\n  GroupTier,\n} from './failover/redis/adopted-group.ts';"), ['all']);
  assert.deepEqual(runsWith("import type { GroupTier } from './failover/redis/adopted-group.ts';"), [
    'short',
    'all',
  ]);
  assert.deepEqual(runsWith("import { Ledger } from './state/ledger.ts';"), ['short', 'all']);
});

test('a test that tries few cases in --all tries all of them in --long', () => {
  const withCases = files.filter((file) => /\bcases\([\d_]+, /.test(textOf(file)));
  assert.notEqual(withCases.length, 0);
  for (const file of withCases) assert.ok(runsOf(file).includes('simulations'), file);
});

test('the lists name only files that exist', () => {
  const missing = [...NAMED_FILES, ...ALONE, ...BEGIN_FIRST].filter((file) => !files.includes(file));
  assert.deepEqual(missing, []);
});

test('each test file that README.md names for a promise is in --all', () => {
  const [, section = ''] = /\n## Promises\n(.*?)(?:\n## |$)/s.exec(textOf('test/README.md')) ?? [];
  const named = [...section.matchAll(/`(\w+\/[^`*]+\.test\.ts)`/g)].map(([, file]) => `test/${file}`);
  assert.ok(named.length > 20);
  const notInAll = named.filter((file) => !runsOf(file).some((run) => run.startsWith('all')));
  assert.deepEqual(notInAll, []);
});

test('the script explains each part, and refuses a command line that it does not understand', () => {
  const script = (...line: readonly string[]) =>
    spawnSync(path.join(repositoryRoot, SCRIPT), line, { encoding: 'utf8' });
  const help = script('--help');
  assert.equal(help.status, 0);
  const parts = /^known_parts=\((.+)\)$/m.exec(textOf(SCRIPT))?.[1]?.split(' ') ?? assert.fail('no parts');
  for (const part of parts) assert.match(help.stdout, new RegExp(`^ {4}${part} +[A-Z]`, 'm'));
  assert.deepEqual(parts, LONG_PARTS);
  for (const [line, said] of [
    ['--long fault', 'there is no part fault'],
    ['--al', 'there is no option --al'],
    ['faults', 'a part is named after --long'],
  ] as const) {
    const { status, stderr } = script(...line.split(' '));
    assert.equal(status, 2);
    assert.ok(stderr.startsWith(said), stderr);
  }
});
