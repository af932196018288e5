/** Runs each example of `deploy/examples/gateway` as it is. */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { startGateway } from '../support/gateway.ts';
import { declareConsumerGroup, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';
import { run } from '../support/tarball.ts';

longFile('operations');

const EXAMPLES = {
  curl: ['sh', 'curl.sh'],
  Python: ['python3', 'example.py'],
  Go: ['go', 'run', 'example.go'],
} as const;

const FOLDER = join(repositoryRoot, 'deploy/examples/gateway');
const JACKSON = ['databind', 'core', 'annotations'].map(
  (name) => `com.fasterxml.jackson.core:jackson-${name}:2.19.2`,
);

async function prepare(t: TestContext) {
  const ground = await prepareGround({ layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }] });
  const gateway = await startGateway(ground.tier);
  t.after(() => gateway.process.kill().then(() => ground.close()));
  await declareConsumerGroup(ground.admin, 'billing');
  const env = {
    ...process.env,
    GATEWAY: gateway.url,
    POLLUX_TOKEN: ground.tier.token,
    GOCACHE: join(ground.tier.directory, 'go'),
  };
  const metrics = async (): Promise<string> => (await fetch(`${gateway.url}/metrics`)).text();
  return { ground, env, metrics };
}

test('every short example sends, receives and acknowledges its message', async (t) => {
  const { env, metrics } = await prepare(t);
  for (const [language, [command, ...parameters]] of Object.entries(EXAMPLES)) {
    const { stdout } = await promisify(execFile)(command, parameters, {
      env,
      cwd: FOLDER,
      timeout: WAIT_LIMIT_MS,
    });
    assert.match(stdout, new RegExp(`hello from ${language}`));
  }
  assert.match(await metrics(), /messages_total\{event="acknowledge"\} 3\n/);
});

test('the Java consumer gives a failed message back, and finishes a slow one at its shutdown', async (t) => {
  const { ground, env, metrics } = await prepare(t);
  const libraries = join(ground.tier.directory, 'lib');
  for (const artifact of JACKSON)
    await run(
      ground.tier.directory,
      'mvn',
      '--quiet',
      'dependency:copy',
      `-Dartifact=${artifact}`,
      `-DoutputDirectory=${libraries}`,
    );
  const java = spawn('java', ['-cp', `${libraries}/*`, 'Example.java'], {
    env,
    cwd: FOLDER,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  t.after(() => java.kill('SIGKILL'));
  let printed = '';
  java.stdout.on('data', (chunk) => {
    printed += chunk;
  });
  const says = (text: string) => eventually(`it prints '${text}'`, () => printed.includes(text));
  const send = (body: string) =>
    fetch(`${env.GATEWAY}/v1/topics/orders/messages`, {
      method: 'POST',
      headers: { authorization: `Bearer ${env.POLLUX_TOKEN}` },
      body: JSON.stringify({ body }),
    });
  await says('handling hello from Java, attempt 1');
  await send('');
  await says('handling , attempt 2');
  await send('slow');
  await says('handling slow, attempt 1');
  java.kill('SIGTERM');
  await once(java, 'exit');
  // The handler has needed twice the lease, so only an extended lease can be acknowledged.
  assert.match(await metrics(), /messages_total\{event="acknowledge"\} 2\n/);
  assert.match(await metrics(), /messages_total\{event="give_?[bB]ack"\} [1-9]/);
});
