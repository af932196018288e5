/**
 * Answers of real nodes can be explained while nodes and networks fail. Where a leader or a follower answers reads from its
 * own state at once, the same command finds it.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { MUTANTS } from '../simulation/mutants/list.ts';
import type { Mutant } from '../simulation/mutants/mutant.ts';
import { PlantedCopy } from '../simulation/mutants/plant.ts';
import { repositoryRoot } from '../support/repository.ts';
import { whyNoSites } from '../support/sites.ts';

const run = promisify(execFile);
const FOLDER = 'test/linearizability';
const ENTRY = 'processes/run.js';
const SHORT = ['--seconds', '20'];
/** It ends with the first violation, which the first fault shows unless the machine is too busy; then it is repeated. */
const LONG = ['--seconds', '900', '--only', 'leader hands over, deaf'];

const ON_THE_LEADER = MUTANTS.find(({ name }) => name === 'read-at-once-on-the-leader');
const ON_A_FOLLOWER: Mutant = {
  name: 'read-at-once-on-a-follower',
  file: 'src/core/node/request-router.ts',
  find: 'this.#passOn(requester, request, now);',
  replace:
    "if (request.type === 'readBarrier') out.answer(requester, accepted({ kind: 'current', index: applied.state().appliedIndex })); else this.#passOn(requester, request, now);",
  profile: 'consensus',
};

const why = await whyNoSites();
const inIntegration = process.env['CI'] !== undefined;
if (why !== null) process.stdout.write(`LEFT OUT: linearizability of real nodes, because ${why}\n`);
const named = why === null ? '' : ' (LEFT OUT, see above)';

test(`while nodes fail every answer can be explained${named}`, async () => {
  if (why !== null && !inIntegration) return;
  assert.equal(why, null, 'continuous integration has to be where networks can be cut');
  const entry = path.join(repositoryRoot, 'dist', FOLDER, ENTRY);
  const { stdout } = await run(process.execPath, [entry, ...SHORT]);
  assert.match(stdout, /^no violation$/m);
});

for (const [place, mutant] of Object.entries({ leader: ON_THE_LEADER, follower: ON_A_FOLLOWER })) {
  test(`the same command finds a ${place} that answers reads at once${named}`, async (t) => {
    if (why !== null) return;
    assert.ok(mutant !== undefined, 'the list of planted bugs has it');
    const copy = new PlantedCopy(repositoryRoot);
    try {
      const tools = path.join(copy.directory, FOLDER);
      cpSync(path.join(repositoryRoot, 'dist', FOLDER), tools, { recursive: true });
      copy.plant(mutant);
      const failed = run(process.execPath, [path.join(tools, ENTRY), ...LONG]);
      await assert.rejects(failed, (error: unknown) => {
        assert.ok(error instanceof Error && 'code' in error && 'stdout' in error);
        assert.equal(error.code, 1);
        const [, history] = String(error.stdout).split('VIOLATION: this cannot be explained:\n');
        assert.ok(history !== undefined, String(error.stdout));
        t.diagnostic(history);
        return true;
      });
    } finally {
      copy.remove();
    }
  });
}
