/**
 * What `npm run -s sim:mutants` does not try. It replays a bug's kept scenario only where the bug has no `seeds`, so the
 * scenarios of the other bugs are replayed here; and it plants no harmless change.
 */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { hunt, huntInScenario } from '../simulation/mutants/hunt.ts';
import { MUTANTS } from '../simulation/mutants/list.ts';
import type { Mutant } from '../simulation/mutants/mutant.ts';
import { PlantedCopy } from '../simulation/mutants/plant.ts';
import { longFile } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';

longFile('planted-bugs');

const LIVES = 10;

let copy: PlantedCopy | null = null;
before(() => {
  copy = new PlantedCopy(repositoryRoot);
});
after(() => copy?.remove());

async function huntFor(mutant: Mutant) {
  assert.ok(copy !== null);
  const uproot = copy.plant(mutant);
  const found = await hunt(copy.directory, mutant.profile, LIVES);
  uproot();
  return found;
}

for (const mutant of MUTANTS) {
  const { name, scenario, seeds } = mutant;
  if (scenario === undefined || seeds === undefined) continue;
  test(`${scenario} shows: ${name}`, async () => {
    assert.ok(copy !== null);
    const uproot = copy.plant(mutant);
    const found = await huntInScenario(copy.directory, scenario);
    uproot();
    assert.ok(found.caught, found.caught ? '' : found.why);
  });
}

test('a change that breaks nothing is not called a bug', async () => {
  const harmless: Mutant = {
    name: 'harmless',
    file: 'src/core/raft/quorum.ts',
    find: 'Math.floor(voters / 2) + 1',
    replace: '1 + Math.floor(voters / 2)',
    profile: 'consensus',
  };
  const found = await huntFor(harmless);
  assert.deepEqual(found, { caught: false, seeds: LIVES, why: 'no violation' });
  assert.ok(copy !== null);
  const replayed = await huntInScenario(copy.directory, 'master-that-dies', 2);
  assert.deepEqual(replayed, { caught: false, seeds: 2, why: 'no violation' });
});
