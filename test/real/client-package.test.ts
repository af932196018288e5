/**
 * The package `pollux-client`, installed from its tarball into the projects that application teams have. Each project sends a
 * message through a real tier, and receives it. `interop/topics/projects.ts` continues this on Kafka and RocketMQ.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import * as contract from '../../src/contract/index.ts';
import * as admin from '../../src/sdk/admin-client.ts';
import * as sdk from '../../src/sdk/index.ts';
import {
  BUNDLES,
  createProject,
  deployBundles,
  environmentFor,
  type ProgramSettings,
  packClient,
  ROUND_TRIP,
  ROUND_TRIP_PROGRAM,
  runProgram,
} from '../support/client-package.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { declareConsumerGroup, declareTopic, type Ground, prepareGround } from '../support/ground.ts';
import { long } from '../support/long.ts';
import { run } from '../support/tarball.ts';
import { assertOneTrace, installTracedService } from '../support/traced-service.ts';

const GOAL = { packages: 15, bytes: 15_000_000 };
const GROUP = 'orders-a';

const directory = mkdtempSync(join(tmpdir(), 'pollux-client-'));
const plain = join(directory, 'plain');
let tarball: string;
let ground: Ground;
let preparation: Promise<void>;

async function prepare(): Promise<void> {
  ground = await prepareGround({ layout: [{ group: GROUP, sites: ['idc-a', 'idc-b'] }] });
  tarball = await packClient(directory);
  await createProject(plain, [tarball]);
}

before(() => {
  preparation = prepare();
  return preparation;
});
after(async () => {
  // If a pattern selects no test, Node 24 does not wait for `before`. The nodes would then keep this process alive.
  await Promise.allSettled([preparation]);
  await ground.close();
  rmSync(directory, { recursive: true, force: true });
});

async function newTopic(topic: string): Promise<ProgramSettings> {
  await declareTopic(ground.admin, topic, [GROUP], 1);
  await declareConsumerGroup(ground.admin, topic);
  return { nodes: ground.tier.urls, topic };
}

describe('the installed package', () => {
  it('is small, and has no native code and no install script', async (t) => {
    const lock = readFileSync(join(plain, 'package-lock.json'), 'utf8');
    const packages = lock.match(/"node_modules\/[^"]+":/g) ?? [];
    const bytes = Number.parseInt(await run(plain, 'du', '-s', '--block-size=1', 'node_modules'), 10);
    t.diagnostic(`${packages.length} packages, ${(bytes / 1e6).toFixed(1)} MB on disk`);
    assert.ok(packages.length > 1 && packages.length < GOAL.packages, packages.join());
    assert.ok(bytes < GOAL.bytes, `${bytes} bytes`);
    assert.doesNotMatch(lock, /hasInstallScript/);
    assert.equal(await run(plain, 'find', 'node_modules', '-name', '*.node'), '');
  });

  it('has the licences of the packages that are built in', () => {
    const licences = readFileSync(join(plain, 'node_modules/pollux-client/THIRD-PARTY-LICENSES'), 'utf8');
    for (const name of ['@platformatic/kafka', 'ioredis', 'p-limit', 'uuid'])
      assert.match(licences, new RegExp(`^===== ${name} .*\n\n[^=]`, 'm'));
  });

  it('exports what `pollux` does, to `import`, and to a `require` that loads no ES module, as in Jest', async () => {
    const entries = {
      'pollux-client': sdk,
      'pollux-client/admin': admin,
      'pollux-client/contract': contract,
    };
    const program = `(async () => {
      for (const entry of ${JSON.stringify(Object.keys(entries))}) {
        const required = require(entry);
        const imported = await import(entry);
        console.log(Object.keys(required).filter((name) => imported[name] === required[name]).sort().join());
      }
    })()`;
    const printed = await run(plain, process.execPath, '--no-experimental-require-module', '-e', program);
    assert.deepEqual(
      printed.trim().split('\n'),
      Object.values(entries).map((entry) => Object.keys(entry).sort().join()),
    );
  });
});

describe('a bundle without node_modules', () => {
  it('sends and receives, as CommonJS and as an ES module', async () => {
    const deployed = join(directory, 'deployed');
    const settings = await newTopic('bundled');
    await deployBundles(plain, ROUND_TRIP_PROGRAM, deployed);
    for (const bundle of BUNDLES)
      assert.equal((await runProgram(deployed, `node ${bundle}`, settings)).stdout, 'received hello\n');
  });

  it("tells the tier that it has Kafka's client, but not RocketMQ's", async (t) => {
    const deployed = join(directory, 'reporting');
    const program = `import { Consumer } from 'pollux-client';
      const { topic, ...tier } = JSON.parse(process.env.SETTINGS);
      new Consumer({ ...tier, topic, consumerGroup: topic, handler: () => undefined }).start();`;
    await deployBundles(plain, program, deployed);
    const env = environmentFor(deployed, await newTopic('reporting'));
    for (const bundle of BUNDLES) {
      const child = spawn(process.execPath, [bundle], { cwd: deployed, env, stdio: 'inherit' });
      t.after(() => child.kill('SIGKILL'));
    }
    const reports = await eventually('both bundles have reported', async () => {
      const answer = await ground.admin.call('clientList', { query: {} });
      const reported = (answer.ok ? answer.value.clients : []).filter(
        ({ topics, lacksPackages }) => topics.includes('reporting') && lacksPackages !== undefined,
      );
      return reported.length === BUNDLES.length && reported;
    });
    for (const { lacksPackages } of reports) assert.deepEqual(lacksPackages, ['rocketmq']);
  });

  it('renews its lease from a thread while a handler blocks the event loop', async (t) => {
    const deployed = join(directory, 'blocked');
    const settings = await newTopic('blocked');
    const program = `import { Consumer, Producer } from 'pollux-client';
      const { topic, ...tier } = JSON.parse(process.env.SETTINGS);
      const handler = () => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
      new Consumer({ ...tier, topic, consumerGroup: topic, handler }).start();
      new Producer(tier).send(topic, { body: 'hello' });`;
    await deployBundles(plain, program, deployed);
    const env = environmentFor(deployed, settings);
    const child = spawn(process.execPath, ['app.cjs'], { cwd: deployed, env, stdio: 'inherit' });
    t.after(() => child.kill('SIGKILL'));
    const master = (ground.groups[0]?.servers[0] ?? assert.fail('the group has a server')).redis.client();
    await eventually('the thread renews the lease', async () =>
      /name=pollux-consumer-standby-.* cmd=(eval|wait)/.test(String(await master.call('CLIENT', 'LIST'))),
    );
  });
});

describe('in a project', long('operations'), () => {
  const testOf = (imports: string): string => `${imports}
    ${ROUND_TRIP}
    test('a message arrives', async () => {
      expect(await roundTrip()).toBe('received hello');
    }, ${WAIT_LIMIT_MS});`;
  const imports = "import { Consumer, Producer } from 'pollux-client';";

  it('with Jest and no settings, under the name `pollux`', async () => {
    const folder = join(directory, 'jest');
    await createProject(folder, [`pollux@file:${tarball}`, 'jest@30'], {
      'app.test.js': testOf("const { Consumer, Producer } = require('pollux');"),
    });
    const { stderr } = await runProgram(folder, 'jest', await newTopic('jest'));
    assert.match(stderr, /Tests: +1 passed, 1 total/);
  });

  it('with Vitest', async () => {
    const folder = join(directory, 'vitest');
    await createProject(folder, [tarball, 'node@22', 'vitest@5'], {
      'app.test.mjs': testOf(`${imports}\nimport { expect, test } from 'vitest';`),
    });
    const { stdout } = await runProgram(folder, 'vitest run', await newTopic('vitest'));
    assert.match(stdout, /Tests +1 passed/);
  });

  it('with TypeScript 5 and `module: commonjs`, compiled and under ts-jest', async () => {
    const folder = join(directory, 'typescript');
    const compilerOptions = { module: 'commonjs', target: 'es2022', strict: true, esModuleInterop: true };
    const tools = ['typescript@5.9', '@types/node@20', 'jest@30', 'ts-jest@29', '@types/jest@30'];
    await createProject(folder, [tarball, ...tools], {
      'tsconfig.json': JSON.stringify({ compilerOptions, files: ['app.ts', 'entries.ts'] }),
      'app.ts': ROUND_TRIP_PROGRAM,
      'entries.ts': "export * from 'pollux-client/admin';\nexport * from 'pollux-client/contract';",
      'app.test.ts': testOf(imports),
    });
    const settings = await newTopic('typescript');
    await runProgram(folder, 'tsc', settings);
    assert.equal((await runProgram(folder, 'node app.js', settings)).stdout, 'received hello\n');
    const { stderr } = await runProgram(folder, 'jest --preset ts-jest', settings);
    assert.match(stderr, /Tests: +1 passed, 1 total/);
  });

  it("with OpenTelemetry's Node SDK: one trace runs from an HTTP request to the handler", async () => {
    const folder = join(directory, 'traced');
    await installTracedService(folder, tarball);
    await assertOneTrace(folder, await newTopic('traced'));
  });
});
