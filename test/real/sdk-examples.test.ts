/**
 * Every example of the docs runs as a program of its own against one tier. It has to print what its `// prints` comments
 * say, and no failure on standard error. One without a consumer also has to end by itself.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import ts from 'typescript';
import { Producer } from '../../src/sdk/producer.ts';
import { examples } from '../sdk/examples.ts';
import { placeClient } from '../support/client-package.ts';
import { ANSWER_TIMEOUT_MS, eventually } from '../support/eventually.ts';
import { type Ground, operate, prepareGround, taken } from '../support/ground.ts';
import { type ManualPager, startManualPager } from '../support/manual-pager.ts';
import { repositoryRoot } from '../support/repository.ts';

const ORDER = { body: JSON.stringify({ customer: 'c-7', cents: 1200 }) };
/** What a busy machine alone can make a client print. */
const SLOWNESS = /^pollux: (?:noLeader|notLeader|timedOut|brokerUnreachable): .*\n/gm;

/** It has both packages: the manual's examples import `pollux-client`, and those of the comments import `pollux`. */
const project = mkdtempSync(join(tmpdir(), 'pollux-examples-'));
let ground: Ground;
let pager: ManualPager;
let feeder: Producer;

before(async () => {
  await placeClient(project);
  symlinkSync(repositoryRoot, join(project, 'node_modules/pollux'));
  pager = await startManualPager([]);
  ground = await prepareGround({
    layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
    tier: pager.tier,
  });
  feeder = new Producer({ nodes: ground.tier.urls, idc: 'idc-a' });
});
after(async () => {
  await feeder.close();
  await ground.close();
  pager.close();
  rmSync(project, { recursive: true, force: true });
});

/** Gives the example this tier, a patient time limit, and topics and a consumer group that no other example has. */
async function settleIn(code: string, nth: number): Promise<string> {
  const queues = [{ group: 'orders-a', readQueues: 2, writeQueues: 2 }];
  for (const name of [`orders${nth}`, `refunds${nth}`])
    taken(await ground.admin.call('topicAdd', { body: { name, queues } }), name);
  taken(
    await ground.admin.call('consumerGroupAdd', { body: { name: `billing${nth}` } }),
    'consumer-group add',
  );
  const { httpUrl } = await ground.tier.leader();
  return code
    .replace(/(?<=\btimeoutMs: )[\d_]+/, String(ANSWER_TIMEOUT_MS))
    .replace('new RouteClient({', `$& requestTimeoutMs: ${ANSWER_TIMEOUT_MS},`)
    .replace(/https?:\/\/[\w.:-]+/g, httpUrl)
    .replace(/\b(?:orders|refunds|billing)\b(?!-)/g, `$&${nth}`);
}

async function run(t: TestContext, code: string, nth: number): Promise<void> {
  const compilerOptions = { target: ts.ScriptTarget.ES2022, module: ts.ModuleKind.ES2022 };
  const { outputText } = ts.transpileModule(code, { compilerOptions });
  const child = spawn(process.execPath, ['--input-type=module', '-e', outputText], { cwd: project });
  t.after(() => child.kill('SIGKILL'));
  const closed = once(child, 'close');
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name].on('data', (chunk) => {
      printed[name] += String(chunk).replace(SLOWNESS, '');
    });
  }
  const expected = ['\n', ...(code.match(/(?<=\/\/ prints )[^;\n]+/g) ?? [])];
  const missing = (): string[] => expected.filter((text) => !printed.stdout.includes(text));
  const consumes = code.includes('new Consumer');
  await eventually('the example is through', async () => {
    if (consumes && !code.includes('new Producer')) await feeder.send(`orders${nth}`, ORDER);
    return child.exitCode !== null || printed.stderr !== '' || (consumes && missing().length === 0);
  });
  child.kill('SIGKILL');
  await closed;
  assert.equal(printed.stderr, '');
  assert.deepEqual(missing(), [], printed.stdout);
  assert.equal(child.exitCode ?? 0, 0);
}

describe('the examples', () => {
  const all = examples();
  it('are found in pages and in comments', () => {
    for (const file of [
      'docs/start/applications.md',
      'docs/guides/send.md',
      'docs/guides/consume.md',
      'src/sdk/producer.ts',
    ])
      assert.ok(
        all.some(({ place }) => place.startsWith(file)),
        file,
      );
  });
  for (const [nth, { place, code }] of all.entries())
    it(place, async (t) => run(t, await settleIn(code, nth), nth));
  it('page nobody', async () => {
    await operate(ground, 'application webhook-test');
    await pager.judge();
  });
});
