/**
 * Tests that the scripts of `deploy/` wait for apt's lock. The real apt-get runs here with no package sources
 * and an empty folder of package lists, so it downloads nothing.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { repositoryRoot } from '../support/repository.ts';
import { tierDirectory } from '../support/tier.ts';

/**
 * A Python program holds the lock, because apt uses fcntl locks, which neither Node.js nor flock(1) can take.
 */
const HOLD_LOCK =
  'import fcntl, sys; file = open(sys.argv[1], "w"); fcntl.lockf(file, fcntl.LOCK_EX); print(flush=True); sys.stdin.read()';

test("an installation waits while another program holds apt's lock, and says so", async (t) => {
  const folder = tierDirectory();
  const holder = spawn('python3', ['-c', HOLD_LOCK, join(folder, 'lock')]);
  t.after(() => holder.kill());
  await once(holder.stdout, 'data');
  const options = [
    'Dir::Etc::SourceList=/dev/null',
    'Dir::Etc::SourceParts=/dev/null',
    `Dir::State::Lists=${folder}`,
    `Dir::Cache=${folder}`,
  ].flatMap((option) => ['-o', option]);
  const script = 'set -euo pipefail; . deploy/lib.sh; apt_when_free "$@"';
  const update = spawn('bash', ['-c', script, 'bash', 'update', '-qq', ...options], { cwd: repositoryRoot });
  t.after(() => update.kill());
  const ended = once(update, 'exit');
  let said = '';
  update.stderr.on('data', (chunk) => {
    said += chunk;
  });
  await eventually('the script names the lock', () =>
    assert.match(said, /waiting up to \d+ s for apt's lock/),
  );
  holder.stdin.end();
  assert.deepEqual(await ended, [0, null], said);
});
