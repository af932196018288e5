/** Runs simulated clusters on a planted copy, in a process of its own, until the first violation or the end of the bound. */
import { spawn } from 'node:child_process';
import path from 'node:path';
import { z } from 'zod';
import { repositoryRoot } from '../../support/repository.ts';
import { SCENARIO_SEEDS } from '../command/marks.ts';

/**
 * A planted bug may also make a run loop for ever. No oracle has reported a violation then, so it does not count as
 * caught. The limit is on processor time, because the hunt may wait for long behind tests of a higher priority.
 */
const MAX_CPU_SECONDS = 900;

const summarySchema = z.looseObject({
  seeds: z.int(),
  failures: z.array(z.looseObject({ seed: z.int(), property: z.string() })),
});

export type Hunt =
  | { readonly caught: true; readonly seeds: number; readonly seed: number; readonly property: string }
  /** Here, `seeds` counts the runs that passed. */
  | { readonly caught: false; readonly seeds: number; readonly why: string };

async function lives(directory: string, line: readonly string[]): Promise<Hunt> {
  const entry = path.join(directory, 'test', 'simulation', 'run.js');
  const limited = [`--cpu=${MAX_CPU_SECONDS}`, process.execPath, entry, ...line, '--json'];
  const child = spawn('prlimit', limited, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  let errors = '';
  child.stdout.on('data', (chunk) => {
    output += String(chunk);
  });
  child.stderr.on('data', (chunk) => {
    errors = (errors + String(chunk)).slice(-2_000);
  });
  await new Promise((resolve) => child.once('close', resolve));
  const last = output.trim().split('\n').at(-1) ?? '';
  const summary = last.startsWith('{') ? summarySchema.safeParse(JSON.parse(last)) : null;
  if (summary?.success !== true)
    return {
      caught: false,
      seeds: 0,
      why: `it did not run: ${errors.trim().split('\n').slice(0, 4).join(' ')}`,
    };
  const { seeds, failures } = summary.data;
  const [failure] = failures;
  return failure === undefined
    ? { caught: false, seeds, why: 'no violation' }
    : { caught: true, seeds, seed: failure.seed, property: failure.property };
}

/** A run that also breaks a promise without the planted bug shows nothing about it, so the build has to pass its seed. */
async function search(directory: string, plans: readonly string[], seeds: number): Promise<Hunt> {
  const found = await lives(directory, [...plans, '--seeds', String(seeds), '--stop']);
  if (!found.caught) return found;
  const sameSeed = [...plans, '--seeds', '1', '--first', String(found.seed)];
  const control = await lives(path.join(repositoryRoot, 'dist'), sameSeed);
  if (!control.caught && control.seeds === 1) return found;
  const why = `seed ${found.seed} fails without a planted bug, too: ${found.property}`;
  return { caught: false, seeds: found.seeds - 1, why };
}

export const hunt = (directory: string, profile: string, seeds: number): Promise<Hunt> =>
  search(directory, ['--profile', profile], seeds);

/** Searches the plan of a kept scenario, because a change to the product's timing can lead any one seed past the bug. */
export function huntInScenario(directory: string, scenario: string, seeds = SCENARIO_SEEDS): Promise<Hunt> {
  const file = path.join(repositoryRoot, 'test', 'scenarios', `${scenario}.json`);
  return search(directory, ['--replay', file], seeds);
}
