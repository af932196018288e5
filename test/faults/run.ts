/**
 * `npm run -s faults`: tries faults on real processes, one after the other, and ends with a table. Exit code 0 where
 * every row is green, 1 where one is not, 2 for a command line that is none, 3 where it cannot be tried here (1 in
 * continuous integration, which has to be a place where it can). Progress goes to standard error.
 */
import { parseArgs } from 'node:util';
import { whyNoSites } from '../support/sites.ts';
import type { Row } from './attempt.ts';
import { type AnyFault, FAMILIES, FAULTS, PLANTED_FAULTS } from './catalogue.ts';
import { describeOutage, runOutage } from './consumers/outage.ts';
import { CI_FAULTS, SERVER_FAMILIES } from './selections.ts';
import { tableOf } from './table.ts';
import { tryFaults } from './try-faults.ts';

const USAGE = `usage: npm run -s faults [-- OPTIONS]
  --only NAME    this one, or all of this family (may be repeated)
  --shard I/N    every Nth one, beginning with the Ith; with --only, those beside the named ones
  --ci           those of 'deploy/test.sh --all' (selections.ts), as if each were named
  --not-ci       without those
  --of-servers   the families that strike servers, as if each were named
  --lanes N      so many at a time, each on a ground of its own (default 1)
  --outage       instead of the table: IDC A is gone for 30 s under producers and consumers, with plots
  --list         say which there are
  --json         one object as the last line
`;
const EXIT_RED = 1;
const EXIT_USAGE = 2;
const EXIT_IMPOSSIBLE = 3;
const MOST_LANES = 8;

const startedMs = performance.now();
const progress = (line: string): void => {
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
  process.stderr.write(`${seconds.padStart(7)} s  ${line}\n`);
};

function usage(problem: string): never {
  process.stderr.write(`${problem}\n${USAGE}`);
  process.exit(EXIT_USAGE);
}

function parseCall() {
  try {
    return parseArgs({
      options: {
        only: { type: 'string', multiple: true, default: [] },
        shard: { type: 'string' },
        ci: { type: 'boolean', default: false },
        'not-ci': { type: 'boolean', default: false },
        'of-servers': { type: 'boolean', default: false },
        lanes: { type: 'string', default: '1' },
        outage: { type: 'boolean', default: false },
        list: { type: 'boolean', default: false },
        json: { type: 'boolean', default: false },
      },
    }).values;
  } catch (error) {
    return usage(error instanceof Error ? error.message : String(error));
  }
}

function chosen(only: readonly string[], shard: string | undefined): readonly AnyFault[] {
  const unknown = only.filter(
    (word) => ![...FAULTS, ...PLANTED_FAULTS].some(({ name }) => name === word) && !(word in FAMILIES),
  );
  if (unknown.length > 0) usage(`there is no fault ${unknown.join(', ')}`);
  const isNamed = (fault: AnyFault): boolean =>
    only.some((word) => fault.name === word || FAMILIES[word]?.includes(fault) === true);
  if (shard === undefined) return only.length === 0 ? FAULTS : [...FAULTS, ...PLANTED_FAULTS].filter(isNamed);
  const [position = 0, count = 0] = shard.split('/').map(Number);
  if (!(position >= 1 && position <= count)) usage('--shard takes I/N, with 1 <= I <= N');
  return FAULTS.filter((fault, place) => isNamed(fault) || place % count === position - 1);
}

const call = parseCall();
const lanes = Number(call.lanes);
if (!(Number.isInteger(lanes) && lanes >= 1 && lanes <= MOST_LANES))
  usage(`--lanes takes 1 to ${MOST_LANES}`);
const named = [...call.only, ...(call.ci ? CI_FAULTS : []), ...(call['of-servers'] ? SERVER_FAMILIES : [])];
const faults = chosen(named, call.shard).filter(({ name }) => !(call['not-ci'] && CI_FAULTS.includes(name)));
if (call.list) {
  for (const { name, layout, policy, what } of faults)
    process.stdout.write(`${name.padEnd(52)}${layout}  ${policy.padEnd(10)}  ${what}\n`);
  process.exit(0);
}
const why = await whyNoSites();
if (why !== null) {
  process.stderr.write(`LEFT OUT: faults on real processes, because ${why}\n`);
  process.exit(process.env['CI'] === undefined ? EXIT_IMPOSSIBLE : EXIT_RED);
}
if (call.outage) {
  const outage = await runOutage(progress);
  process.stdout.write(`${call.json ? JSON.stringify(outage) : describeOutage(outage)}\n`);
  process.exit(outage.wrong.length === 0 ? 0 : EXIT_RED);
}
const rows: Row[] = await tryFaults(faults, lanes, progress);
const green = rows.filter(({ verdict }) => verdict === 'green').length;
const tookS = Math.round((performance.now() - startedMs) / 1_000);
if (!call.json) process.stdout.write(`${tableOf(rows)}\n`);
for (const { fault, wrong } of rows)
  for (const sentence of wrong) process.stderr.write(`${fault}: ${sentence}\n`);
process.stderr.write(`${green} of ${rows.length} green, ${tookS} s\n`);
if (call.json) process.stdout.write(`${JSON.stringify({ rows, green, tookS })}\n`);
process.exit(green === rows.length && rows.length > 0 ? 0 : EXIT_RED);
