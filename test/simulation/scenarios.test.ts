/** Replays the kept scenarios: each has to reach its marks, and a bug that one of them found must not come back. */
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import { longFile } from '../support/long.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';
import { SCENARIO_SEEDS, startCoverage } from './command/marks.ts';
import type { Scenario } from './command/scenario.ts';

longFile('simulations');

const missedMarks = await startCoverage();
const { outcomeOf } = await import('./command/live-seed.ts');
const { firstSeedOf, formatScenario, lifeOf, parseScenario } = await import('./command/scenario.ts');
const { profileOf } = await import('./profiles/registry.ts');

/** Tries seeds until a run reaches all marks, and returns the number of runs. A violation on any seed fails at once. */
async function runsToReachMarks(scenario: Scenario, seeds = SCENARIO_SEEDS): Promise<number> {
  assert.ok(scenario.reaches.length > 0, 'a kept scenario names a branch in "reaches"');
  const missed = new Set<string>();
  for (let tried = 0; tried < seeds; tried += 1) {
    const seed = firstSeedOf(scenario) + tried;
    const marks = await missedMarks(scenario.reaches, async () => {
      const outcome = await outcomeOf(lifeOf(scenario, seed));
      assert.ok(outcome.ok, outcome.ok ? '' : `seed ${seed}: ${outcome.detail}`);
    });
    if (marks.length === 0) return tried + 1;
    for (const { file, code } of marks) missed.add(`${file}: ${code}`);
  }
  return assert.fail(`none of ${seeds} seeds reaches all marks. Missed:\n${[...missed].join('\n')}`);
}

const files = (await walkFiles(repositoryRoot, 'test/scenarios')).filter((file) => file.endsWith('.json'));
assert.ok(files.length > 0, 'scenarios are kept in test/scenarios');

for (const file of files) {
  const scenario = parseScenario(await readFile(path.join(repositoryRoot, file), 'utf8'));
  test(`${path.basename(file, '.json')}: ${scenario.story}`, async (context) => {
    assert.ok(scenario.story.length > 20, 'a kept scenario says what it is about');
    const runs = await runsToReachMarks(scenario);
    if (runs > 1) context.diagnostic(`${file} needed ${runs} of ${SCENARIO_SEEDS} seeds`);
  });
}

test('a scenario fails if it misses its mark, or has none', async () => {
  const read = async (name: string) =>
    parseScenario(await readFile(path.join(repositoryRoot, `test/scenarios/${name}.json`), 'utf8'));
  const withoutBrokers = await read('leader-on-a-suspended-machine');
  const { reaches } = await read('master-that-dies');
  await assert.rejects(runsToReachMarks({ ...withoutBrokers, reaches }, 2), /none of 2 seeds reaches/);
  await assert.rejects(runsToReachMarks({ ...withoutBrokers, reaches: [] }), /names a branch/);
});

test('a scenario is read as it was written, a fault a line', () => {
  const profile = profileOf(3);
  const { plan } = profile.prepare(3);
  const scenario = {
    story: 'A run that was written down.',
    reaches: [],
    profile: profile.name,
    plan,
    transcript: ['a', 'b'],
  };
  const text = formatScenario(scenario);
  assert.deepEqual(parseScenario(text), JSON.parse(JSON.stringify(scenario)));
  for (const line of text.split('\n').filter((candidate) => candidate.includes('"atMs"')))
    assert.match(line, /^ +\{ "atMs": .* \},?$/);
});

test('a file of a profile that does not exist is refused', () => {
  const empty = { story: '', reaches: [], transcript: [] };
  assert.throws(() => lifeOf({ ...empty, profile: 'none', plan: {} }), /there is no profile/);
  assert.throws(() => lifeOf({ ...empty, profile: 'consensus', plan: { seed: 'x' } }));
});
