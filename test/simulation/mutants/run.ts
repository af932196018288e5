/**
 * `npm run -s sim:mutants`: plants one bug after the other, and lets the simulation find it. Exits with 0 if every bug
 * was caught within its bound and the unchanged code passed, with 1 otherwise, and with 2 for wrong arguments.
 */
import { parseArgs } from 'node:util';
import Table from 'cli-table3';
import { repositoryRoot } from '../../support/repository.ts';
import { type Hunt, hunt, huntInScenario } from './hunt.ts';
import { MUTANTS } from './list.ts';
import { DEFAULT_SEEDS, type Mutant } from './mutant.ts';
import { PlantedCopy } from './plant.ts';

const USAGE = `usage: npm run -s sim:mutants [-- OPTIONS]
  --only NAME    this one, or all of this profile (may be repeated)
  --shard I/N    every Nth one, beginning with the Ith
  --list         say which there are
  --json         one object as the last line
`;
const EXIT_USAGE = 2;
/** How many runs the unchanged code has to pass. A few suffice: each hunt has a control of its own. */
const CONTROL_SEEDS = 3;

type Row = { readonly name: string; readonly seconds: number; readonly hunt: Hunt };

function usage(problem: string): never {
  process.stderr.write(`${problem}\n${USAGE}`);
  process.exit(EXIT_USAGE);
}

function parseCall() {
  try {
    return parseArgs({
      options: {
        only: { type: 'string', multiple: true, default: [] },
        shard: { type: 'string', default: '1/1' },
        list: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    return usage(error instanceof Error ? error.message : String(error));
  }
}

function chosen(only: readonly string[], shard: string): readonly Mutant[] {
  const isKnown = (word: string) => MUTANTS.some(({ name, profile }) => word === name || word === profile);
  const unknown = only.filter((word) => !isKnown(word));
  if (unknown.length > 0) usage(`there is no mutant ${unknown.join(', ')}`);
  const [position, count] = shard.split('/').map(Number);
  if (position === undefined || count === undefined || !(position >= 1 && position <= count))
    return usage('--shard takes I/N, with 1 <= I <= N');
  const named = MUTANTS.filter(
    ({ name, profile }) => only.length === 0 || only.includes(name) || only.includes(profile),
  );
  return named.filter((_, place) => place % count === position - 1);
}

const mutantVerdict = (found: Hunt): string =>
  found.caught ? `caught after ${found.seeds} runs: ${found.property}` : `NOT CAUGHT: ${found.why}`;

/** A control that did not run at all proves nothing either. */
const controlFailed = (found: Hunt): boolean => found.caught || found.seeds < CONTROL_SEEDS;

const controlVerdict = (found: Hunt): string =>
  controlFailed(found) ? `FAILED: ${found.caught ? found.property : found.why}` : 'passed';

async function timed(
  name: string,
  verdictOf: (found: Hunt) => string,
  run: () => Promise<Hunt>,
): Promise<Row> {
  const startedMs = performance.now();
  const found = await run();
  const seconds = (performance.now() - startedMs) / 1_000;
  process.stderr.write(`${name}: ${verdictOf(found)} (${seconds.toFixed(1)} s)\n`);
  return { name, seconds, hunt: found };
}

function huntFor(copy: PlantedCopy, { profile, seeds, scenario }: Mutant): Promise<Hunt> {
  if (seeds === undefined && scenario !== undefined) return huntInScenario(copy.directory, scenario);
  return hunt(copy.directory, profile, seeds ?? DEFAULT_SEEDS);
}

async function huntAll(
  copy: PlantedCopy,
  mutants: readonly Mutant[],
): Promise<{ control: Row[]; rows: Row[] }> {
  const control: Row[] = [];
  for (const profile of new Set(mutants.map((mutant) => mutant.profile)))
    control.push(
      await timed(`unchanged code, ${profile}`, controlVerdict, () =>
        hunt(copy.directory, profile, CONTROL_SEEDS),
      ),
    );
  const rows: Row[] = [];
  for (const mutant of mutants) {
    const uproot = copy.plant(mutant);
    rows.push(await timed(mutant.name, mutantVerdict, () => huntFor(copy, mutant)));
    uproot();
  }
  return { control, rows };
}

function print(rows: readonly Row[]): void {
  const table = new Table({
    head: ['planted bug', 'runs', 'violated', 's'],
    style: { head: [], border: [] },
  });
  for (const { name, hunt: found, seconds } of rows)
    table.push([
      name,
      found.seeds,
      found.caught ? found.property : `NOT CAUGHT (${found.why})`,
      seconds.toFixed(1),
    ]);
  process.stdout.write(`${table.toString()}\n`);
}

async function main(): Promise<boolean> {
  const call = parseCall();
  const mutants = chosen(call.only, call.shard);
  if (call.list) {
    for (const { name, file } of mutants) process.stdout.write(`${name}  ${file}\n`);
    return true;
  }
  const copy = new PlantedCopy(repositoryRoot);
  try {
    const { control, rows } = await huntAll(copy, mutants);
    const survivors = rows.filter((row) => !row.hunt.caught).map(({ name }) => name);
    const accused = control.filter(({ hunt: found }) => controlFailed(found));
    if (call.json) {
      const found = rows.map(({ name, hunt: { caught, seeds }, seconds }) => ({
        name,
        caught,
        seeds,
        seconds,
      }));
      const accusedOf = accused.map(({ name }) => name);
      process.stdout.write(
        `${JSON.stringify({ mutants: rows.length, survivors, accused: accusedOf, found })}\n`,
      );
    } else print(rows);
    return rows.length > 0 && survivors.length === 0 && accused.length === 0;
  } finally {
    copy.remove();
  }
}

process.exitCode = (await main()) ? 0 : 1;
