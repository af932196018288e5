/**
 * Runs `deploy/demo.sh` as a user types it. The script's build step finds `dist` up to date, so it rewrites
 * no files that other tests are using.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import { long } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';

/**
 * The timeout is a multiple of the usual limit for one wait, because the demonstration waits for several
 * conditions in turn.
 */
const DEMO_LIMIT_MS = 5 * WAIT_LIMIT_MS;

/** Runs the demonstration once. The promise is rejected unless the exit code is 0. */
const demonstrate = (...options: readonly string[]) =>
  promisify(execFile)('deploy/demo.sh', ['--once', ...options], {
    cwd: repositoryRoot,
    timeout: DEMO_LIMIT_MS,
  });

test('the demonstration kills a master under traffic, reads every write back, and stops its nodes', async (t) => {
  const { stdout, stderr } = await demonstrate();
  t.diagnostic(stdout);
  assert.match(stdout, /writes acknowledged: +[1-9]/);
  assert.match(stdout, /lost, read back from the servers: +0\n/);
  assert.match(stdout, /failover: +orders-a, orders-a-\d -> orders-a-\d/);
  const [consoleUrl] = /(?<=The console: +)http:\S+/.exec(stderr) ?? assert.fail(stderr);
  await assert.rejects(fetch(consoleUrl), /fetch failed/);
});

test('--drill rotation empties each IDC in turn, and loses nothing', long('operations'), async () => {
  const { stdout } = await demonstrate('--drill', 'rotation');
  assert.match(stdout, /lost, read back from the servers:? +0\n/);
});

test('--rocketmq has Java clients read every acknowledged message', long('nearness'), async () => {
  const { stdout } = await demonstrate('--rocketmq');
  assert.match(stdout, /Acknowledged messages: 0 lost, 0 unread/);
});

test('--move takes a topic to Kafka', long('topics'), async () => {
  const { stdout } = await demonstrate('--move');
  assert.match(stdout, /kafka/i);
});
