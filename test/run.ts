/**
 * Runs the tests of one group: `node --import tsx test/run.ts unit|real [--run NAME] [--root DIRECTORY] [FILE...]`.
 * `--run` takes only the files of that run of `deploy/test.sh` (`runner/runs.ts`). Run from
 * `dist` it runs what was compiled of the same files, for to compile each by itself costs a third of all unit tests' time.
 *
 * The list of files is explicit, and a run in which nothing was executed fails: the runner of Node alone calls an
 * empty run, and a file without tests, a success. `unit` is everything that is quick and in one process; `real`
 * (test/real/) starts processes. Most of those wait for most of their time, so several files run at once; those that
 * measure, or need all processors themselves, come after the others and one after the other.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import path from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { Progress } from './runner/progress.ts';
import { RunTally } from './runner/run-tally.ts';
import { isInRun, RUNS, type Run } from './runner/runs.ts';
import { batchesOf, groupOfTestFile, needsTheMachineAlone } from './runner/test-group.ts';
import { repositoryRoot, walkFiles } from './support/repository.ts';
import { RUN_VARIABLE } from './support/run-length.ts';
import { type Lanes, sideBySide } from './support/side-by-side.ts';

const REAL_FILES_AT_ONCE: Lanes = { least: 2, most: 6 };
const UNIT_BATCHES_AT_ONCE: Lanes = { least: availableParallelism(), most: availableParallelism() + 2 };
/** These runs only compute, and stand beside other steps: they get one core at most. */
const IN_BACKGROUND: readonly (Run | undefined)[] = ['few-seeds', 'simulations', 'planted-bugs'];
/** For a process that hangs; each wait within a test has a limit of its own that is shorter. */
const PROCESS_TIMEOUT_MS = 1_800_000;

const { values, positionals } = parseArgs({
  options: {
    root: { type: 'string', default: repositoryRoot },
    run: { type: 'string' },
  },
  allowPositionals: true,
});
const [group, ...chosen] = positionals;
const runName = RUNS.find((name) => name === values.run);
if ((group !== 'unit' && group !== 'real') || runName !== values.run) {
  process.stderr.write(
    `usage: node --import tsx test/run.ts unit|real [--run ${RUNS.join('|')}] [--root DIRECTORY] [FILE...]\n`,
  );
  process.exit(2);
}

const found = (await walkFiles(values.root, 'test'))
  .filter((file) => groupOfTestFile(file) === group)
  .filter(
    (file) =>
      runName === undefined || isInRun(runName, file, readFileSync(path.join(values.root, file), 'utf8')),
  );
const wanted = chosen.map((file) => path.relative(values.root, path.resolve(file)));
const unknown = wanted.filter((file) => !found.includes(file));
if (unknown.length > 0) {
  process.stderr.write(`not test files of the group '${group}': ${unknown.join(', ')}\n`);
  process.exit(2);
}
const files = wanted.length > 0 ? wanted : found;
if (files.length === 0) {
  process.stderr.write(
    `no test file of the group '${group}' below ${values.root}/test: nothing was tested\n`,
  );
  process.exit(1);
}
// Processes that run tests inherit it.
if (runName !== undefined) process.env[RUN_VARIABLE] = runName;

/** The file that is run for one of the source tree. */
function executable(file: string): string {
  const isCompiled = import.meta.dirname === path.join(values.root, 'dist', 'test');
  return path.join(values.root, isCompiled ? path.join('dist', file.replace(/\.ts$/, '.js')) : file);
}

const scratch = mkdtempSync(path.join(tmpdir(), 'pollux-test-run-'));
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));

let lastBatch = 0;
/** A module that runs these files, each as a suite of its own: hooks of one do not reach another. */
function moduleOf(batch: readonly string[]): string {
  lastBatch += 1;
  const module = path.join(scratch, `${lastBatch}.mjs`);
  const suites = batch.map((file) => {
    const url = pathToFileURL(executable(file)).href;
    return `describe(${JSON.stringify(file)}, async () => { await import(${JSON.stringify(url)}); });\n`;
  });
  writeFileSync(module, `import { describe } from 'node:test';\n${suites.join('')}`);
  return module;
}

const tally = new RunTally();
const progress = new Progress(group, files.length, (text) => process.stdout.write(text));
const startedMs = performance.now();

const batches = batchesOf(files, group);

async function runBatch(batch: readonly string[]): Promise<void> {
  const events = run({ files: [moduleOf(batch)], timeout: PROCESS_TIMEOUT_MS });
  events.on('test:pass', (event) => tally.add('pass', event));
  events.on('test:fail', (event) => tally.add('fail', event));
  if (batches.length > 1) for await (const event of events) progress.show(event);
  // Of a single file each test is of interest.
  else for await (const chunk of events.compose(new spec())) process.stdout.write(String(chunk));
}

const isAlone = (batch: readonly string[]): boolean => batch.some(needsTheMachineAlone);
const lanes = group === 'real' ? REAL_FILES_AT_ONCE : UNIT_BATCHES_AT_ONCE;
await sideBySide(
  batches.filter((batch) => !isAlone(batch)),
  IN_BACKGROUND.includes(runName) ? { least: 1, most: 1 } : lanes,
  runBatch,
);
for (const batch of batches.filter(isAlone)) await runBatch(batch);

progress.showSlowest();
// Source maps name the file of the source tree, whichever is run.
const verdict = tally.verdict(files.map((file) => path.join(values.root, file)));
const seconds = ((performance.now() - startedMs) / 1000).toFixed(1);
for (const failure of verdict.failures) process.stdout.write(`${group}: FAILED: ${failure}\n`);
process.stdout.write(`${group}: ${verdict.line} in ${files.length} files, ${seconds} s\n`);
for (const problem of verdict.problems) process.stdout.write(`${group}: ${problem}\n`);
process.exitCode = verdict.ok ? 0 : 1;
