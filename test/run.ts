/**
 * `npm test`: hands the built test files to node:test. It adds what `node --test` lacks: unit tests share processes, real
 * tests begin as the processors have room, and a run fails if a file executed nothing.
 */
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import path from 'node:path';
import { Readable } from 'node:stream';
import { spec } from 'node:test/reporters';
import { Command, Option } from 'commander';
import { runBatch } from './runner/batch.ts';
import { Progress } from './runner/progress.ts';
import { RunTally } from './runner/run-tally.ts';
import { isInRun, lacksOpenssl, RUNS, whySkipped } from './runner/runs.ts';
import { withSourcePlaces } from './runner/source-places.ts';
import {
  batchesOf,
  GROUPS,
  groupOf,
  isTestFile,
  needsTheMachineAlone,
  type TestGroup,
} from './runner/test-group.ts';
import { repositoryRoot, walkFiles } from './support/repository.ts';
import { RUN_VARIABLE } from './support/run-length.ts';
import { type Lanes, sideBySide } from './support/side-by-side.ts';

const EXIT_USAGE = 2;
const LANES: Record<TestGroup, Lanes> = {
  unit: { least: availableParallelism(), most: availableParallelism() + 2 },
  computing: { least: availableParallelism(), most: availableParallelism() },
  real: { least: 2, most: 6 },
};
const ONE_LANE: Lanes = { least: 1, most: 1 };

const command = new Command('npm test --')
  .description(
    'Builds what has changed, and runs tests. Without a path or --run, it runs those of the short run.',
  )
  .argument('[path...]', 'test files, or folders of them')
  .option('--name <pattern>', 'only the cases whose name matches this regular expression')
  .addOption(new Option('--run <run>', 'only what this run of deploy/test.sh holds').choices(RUNS))
  .addOption(new Option('--group <group>', 'only the files of this group').choices(GROUPS))
  .option('--serial', 'one process at a time')
  .option('--list', 'print the files, and run nothing')
  .option('--root <directory>', 'another built checkout', repositoryRoot)
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
  .parse();
const options = command.opts();
const root = path.resolve(options.root);
const run = options.run ?? (command.args.length === 0 ? 'short' : undefined);

const print = (text: string): void => void process.stdout.write(withSourcePlaces(text));

const everyFile = (await walkFiles(root, 'test')).filter(isTestFile);

function filesAt(given: string): readonly string[] {
  const place = path.relative(root, path.resolve(root, given));
  const found = everyFile.filter((file) => file === place || file.startsWith(`${place}/`));
  return found.length > 0 ? found : command.error(`error: ${given} is no test file, and no folder with one`);
}

const tally = new RunTally();
const named = command.args.length === 0 ? everyFile : [...new Set(command.args.flatMap(filesAt))];
const chosen: { readonly file: string; readonly group: TestGroup }[] = [];
for (const file of named) {
  const text = readFileSync(path.join(root, file), 'utf8');
  const group = groupOf(file, text);
  if (options.group !== undefined && options.group !== group) continue;
  if (run !== undefined && !isInRun(run, file, text, root)) {
    if (run === 'short' || run === 'all') tally.skipFile(whySkipped(text));
  } else if (lacksOpenssl(file, text)) {
    tally.leaveOut(file, 'it needs openssl');
  } else {
    chosen.push({ file, group });
  }
}
const files = chosen.map(({ file }) => file);

async function runChosen(): Promise<void> {
  // The processes of the tests inherit it.
  if (run !== undefined) process.env[RUN_VARIABLE] = run;
  const progress = new Progress(files.length, print);
  const runAndShow = async (batch: readonly string[]): Promise<void> => {
    const events = tally.count(batch, runBatch(root, batch, options.name));
    if (files.length > 1) await progress.show(events);
    else for await (const chunk of Readable.from(events).compose(new spec())) print(String(chunk));
  };
  for (const group of GROUPS) {
    const ofGroup = chosen.filter((one) => one.group === group).map(({ file }) => file);
    const together = ofGroup.filter((file) => !needsTheMachineAlone(file));
    await sideBySide(batchesOf(together, group), options.serial ? ONE_LANE : LANES[group], runAndShow);
    for (const file of ofGroup.filter(needsTheMachineAlone)) await runAndShow([file]);
  }
  progress.showSlowest();

  const verdict = tally.verdict({
    filesWithTests: options.name === undefined ? files : [],
    mayLeaveOut: process.env['CI'] === undefined,
  });
  // The spec reporter has just listed the failures of a single file.
  const isBrief = files.length === 1 && run === undefined;
  for (const line of verdict.lines) print(`${isBrief ? line.split('\n')[0] : line}\n`);
  print(`${verdict.counts} in ${files.length} files, ${process.uptime().toFixed(1)} s\n`);
  process.exitCode = verdict.ok ? 0 : 1;
}

if (options.list) print(files.map((file) => `${file}\n`).join(''));
else await runChosen();
