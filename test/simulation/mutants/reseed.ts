/**
 * A kept plan leaves delays and the order of events to its seed. So a change of the product's timing can lead a scenario
 * past its planted bug. This finds a seed on which the same faults show the bug again.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { huntInScenario, scenarioFile } from './hunt.ts';
import { MUTANTS } from './list.ts';
import type { PlantedCopy } from './plant.ts';

const SEEDS_TRIED = 40;

async function showsItsBugs(copy: PlantedCopy, scenario: string): Promise<boolean> {
  for (const mutant of MUTANTS.filter((one) => one.scenario === scenario)) {
    const uproot = copy.plant(mutant);
    const { caught } = await huntInScenario(copy.directory, scenario);
    uproot();
    if (!caught) return false;
  }
  return true;
}

/** Leaves the file as it was if it shows all its planted bugs, or if no seed does. */
export async function reseed(copy: PlantedCopy, scenario: string): Promise<void> {
  if (await showsItsBugs(copy, scenario)) return;
  const file = scenarioFile(scenario);
  const text = readFileSync(file, 'utf8');
  for (let seed = 1; seed <= SEEDS_TRIED; seed += 1) {
    process.stderr.write(`${scenario}: trying seed ${seed} of ${SEEDS_TRIED}\n`);
    writeFileSync(file, text.replace(/"seed": \d+/, `"seed": ${seed}`));
    if (await showsItsBugs(copy, scenario)) return;
  }
  writeFileSync(file, text);
}
