/**
 * `npm run -s bench -- NAME [--json]`: measures, prints, and ends with 0 whether or not the goal is met, with 1 where
 * nothing could be measured, and with 2 for a name that is none. Progress goes to standard error; with `--json` one
 * object is the last line of standard output. It runs from compiled code, which is what is deployed.
 */

import { existsSync } from 'node:fs';
import { availableParallelism, cpus } from 'node:os';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { CONTROLLERS } from '../interop/rocketmq/stock-tier.ts';
import type { Benchmark, Outcome, Selection, Size } from './benchmark.ts';
import { BENCHMARKS } from './catalogue.ts';
import { describeLayout, LAYOUT_NAMES } from './distance/layouts.ts';
import { rounded } from './samples.ts';
import { needPrograms } from './tools.ts';

const EXIT_USAGE = 2;
const NAME_WIDTH = 20;
const OPTION_USAGE = {
  only: '--only PART,...',
  seconds: '--seconds N',
  rounds: '--rounds N',
  groups: '--groups N',
  topics: '--topics N',
  alone: '--alone',
  block: '--block',
  layout: `--layout ${LAYOUT_NAMES.join('|')}`,
  controller: `--controller ${CONTROLLERS.join('|')}`,
  plot: '--plot FILE.svg',
} as const;

const optionsOf = ({ parts, options = [] }: Benchmark): readonly (keyof typeof OPTION_USAGE)[] =>
  parts === undefined ? options : ['only', ...options];

function usage(problem: string): never {
  const lines = [problem, 'usage: npm run -s bench -- NAME [--json] [--tiny]'];
  for (const [name, benchmark] of Object.entries(BENCHMARKS)) {
    lines.push(`  ${name.padEnd(NAME_WIDTH)}${benchmark.summary}`);
    const options = optionsOf(benchmark).map((option) => `[${OPTION_USAGE[option]}]`);
    if (options.length > 0) lines.push(`  ${' '.repeat(NAME_WIDTH)}${options.join(' ')}`);
  }
  process.stderr.write(`${lines.join('\n')}\n`);
  process.exit(EXIT_USAGE);
}

type Asked = {
  readonly name: string;
  readonly benchmark: Benchmark;
  readonly json: boolean;
  readonly size: Size;
  readonly selection: Selection;
};

function countOf(option: string, text: string | undefined): number | null {
  if (text === undefined) return null;
  return /^[1-9]\d*$/.test(text)
    ? Number(text)
    : usage(`--${option} takes a positive whole number, not '${text}'`);
}

const choiceOf = <Choice extends string>(option: string, text: string, choices: readonly Choice[]): Choice =>
  choices.find((choice) => choice === text) ??
  usage(`--${option} takes one of ${choices.join(', ')}, not '${text}'`);

function parse(): Asked {
  try {
    const { values, positionals } = parseArgs({
      options: {
        json: { type: 'boolean', default: false },
        /** Small sizes: shows that a benchmark runs, not how fast. */
        tiny: { type: 'boolean', default: false },
        only: { type: 'string' },
        seconds: { type: 'string' },
        rounds: { type: 'string' },
        groups: { type: 'string' },
        topics: { type: 'string' },
        alone: { type: 'boolean' },
        block: { type: 'boolean' },
        layout: { type: 'string' },
        controller: { type: 'string' },
        plot: { type: 'string' },
      },
      allowPositionals: true,
    });
    const [name, ...more] = positionals;
    if (name === undefined || more.length > 0) return usage('exactly one benchmark is run at a time');
    const benchmark = Object.hasOwn(BENCHMARKS, name) ? BENCHMARKS[name] : undefined;
    if (benchmark === undefined) return usage(`there is no benchmark '${name}'`);
    const { json, tiny, ...selecting } = values;
    const { parts: known = [] } = benchmark;
    const taken: readonly string[] = optionsOf(benchmark);
    const refused = Object.keys(selecting).find((option) => !taken.includes(option));
    if (refused !== undefined) return usage(`${name} does not take --${refused}`);
    if (values.plot !== undefined && !existsSync(dirname(values.plot)))
      return usage(`--plot names a file in '${dirname(values.plot)}', and that folder does not exist`);
    const parts = values.only?.split(',') ?? known;
    const unknown = parts.find((part) => !known.includes(part));
    if (unknown !== undefined) return usage(`${name} has no part '${unknown}'; it has ${known.join(', ')}`);
    const selection = {
      parts,
      seconds: countOf('seconds', values.seconds),
      rounds: countOf('rounds', values.rounds),
      groups: countOf('groups', values.groups),
      topics: countOf('topics', values.topics),
      alone: values.alone === true,
      block: values.block === true,
      layout: choiceOf('layout', values.layout ?? 'usual', LAYOUT_NAMES),
      controller: choiceOf('controller', values.controller ?? 'DLedger', CONTROLLERS),
      plot: values.plot ?? null,
    };
    return { name, benchmark, json, size: tiny ? 'tiny' : 'full', selection };
  } catch (error) {
    return usage(error instanceof Error ? error.message : String(error));
  }
}

const shown = (value: number, unit = ''): string =>
  Number.isNaN(value) ? 'not measured' : `${rounded(value)} ${unit}`.trimEnd();

function print(name: string, outcome: Outcome): void {
  const { figure, peer, ratio, unit, met, goal, comparedWith, details, table } = outcome;
  const lines = [
    `${name}: ${shown(figure, unit)}`,
    `  compared with ${comparedWith}: ${shown(peer, unit)}`,
    `  ratio ${shown(ratio)}`,
    `  goal ${met ? 'met' : 'NOT MET'}: ${goal}`,
    ...(
      table?.split('\n') ?? Object.entries(details).map(([key, value]) => `${key}: ${JSON.stringify(value)}`)
    ).map((line) => `  ${line}`),
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
}

const { name, benchmark, json, size, selection } = parse();

const startedMs = performance.now();
const progress = (line: string): void => {
  const seconds = ((performance.now() - startedMs) / 1_000).toFixed(1);
  process.stderr.write(`${seconds.padStart(6)} s  ${line}\n`);
};
try {
  needPrograms(benchmark.needs ?? [], size === 'full', progress);
} catch (error) {
  process.stderr.write(`${name}: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exit(1);
}
const outcome = await benchmark.measure(size, progress, selection);
const machine = `${availableParallelism()} x ${cpus()[0]?.model.trim() ?? 'unknown processor'}, Node ${process.version}`;
const { figure, peer, ratio, table: _forPeople, ...rest } = outcome;
const layout = benchmark.options?.includes('layout') ? describeLayout(selection.layout) : undefined;
if (json) {
  const numbers = { figure: rounded(figure), peer: rounded(peer), ratio: rounded(ratio) };
  process.stdout.write(`${JSON.stringify({ name, size, ...numbers, ...rest, layout, machine })}\n`);
} else {
  print(name, outcome);
  if (layout !== undefined) process.stdout.write(`  layout: ${layout}\n`);
  process.stdout.write(
    `  machine: ${machine}${size === 'tiny' ? '; tiny sizes, the figures mean nothing' : ''}\n`,
  );
}
