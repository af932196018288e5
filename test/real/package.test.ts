/**
 * The package as its users get it: installed from a tarball and from git into empty folders, each with a Node of its
 * own. The tier runs by `pollux dev`, the SDK's examples are type-checked, and the program of the
 * start page is run. The manual's programs import `pollux-client`, so that package is installed too.
 * `--all` has only the tarball, because the installation from git installs all tools and builds from nothing.
 */

import assert from 'node:assert/strict';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { examples } from '../sdk/examples.ts';
import { packClient } from '../support/client-package.ts';
import { freeDevPort, startDev } from '../support/dev.ts';
import { long } from '../support/long.ts';
import { startManualPager } from '../support/manual-pager.ts';
import { repositoryRoot } from '../support/repository.ts';
import { copyCheckout, pack, run } from '../support/tarball.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-package-'));
const checkout = join(directory, 'checkout');

/** `node` is a version of the npm package `node`, which `npx` and a program's first line then find first. */
const TARBALL = {
  folder: join(directory, 'from-tarball'),
  source: () => pack(checkout, directory),
  node: '22',
  modules: ['--module', 'nodenext', '--moduleResolution', 'nodenext'],
};
const GIT = {
  folder: join(directory, 'from-git'),
  source: async () => `git+file://${checkout}`,
  node: '24',
  modules: ['--module', 'esnext', '--moduleResolution', 'bundler'],
};
type Installation = typeof TARBALL;

/** The node that the start page's program names. The test replaces it with a node of its own tier. */
const EXAMPLE_URL = 'http://127.0.0.1:7400';

async function install(folder: string, version: string, source: string): Promise<void> {
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  const packages = [`node@${version}`, source, await packClient(directory)];
  await run(folder, 'npm', 'install', '--prefer-offline', '--loglevel=error', ...packages);
}

after(() => rmSync(directory, { recursive: true, force: true }));

/** Writes the start page's program as `example.ts`, and the typed examples beside it. Returns their names. */
function writeExamples(folder: string): string[] {
  const program = codeBlocksOf(readText('docs/start/applications.md')).find((one) => one.language === 'js');
  assert.ok(program !== undefined);
  return [program, ...examples().filter(({ isTyped }) => isTyped)].map(({ code }, nth) => {
    const name = nth === 0 ? 'example.ts' : `example-${nth}.ts`;
    writeFileSync(join(folder, name), code);
    return name;
  });
}

async function assertContents({ folder, node }: Installation): Promise<void> {
  const version = await run(folder, 'npx', 'node', '--version');
  assert.ok(version.startsWith(`v${node}.`), version);
  const installed = join(folder, 'node_modules/pollux');
  const files = (await run(installed, 'find', '.', '-type', 'f')).split('\n');
  assert.ok(files.includes('./dist/command/pollux.js'));
  assert.ok(files.includes('./dist/types/sdk/index.d.ts'));
  assert.ok(files.includes('./docs/start/sentinel.md'));
  // The next tests use Redis alone, without the clients of Kafka and RocketMQ.
  assert.doesNotMatch(await run(folder, 'ls', 'node_modules'), /platformatic|rocketmq/);
  assert.deepEqual(
    files.filter((file) => /\.map$|[^d]\.ts$|tsbuildinfo|\/test\/|\/demo\//.test(file)),
    [],
  );
}

async function checkTypes({ folder, modules }: Installation): Promise<void> {
  const tsc = join(repositoryRoot, 'node_modules/typescript/bin/tsc');
  const entries = ['admin', 'contract'].map((entry) => `export * from 'pollux/${entry}';\n`);
  writeFileSync(join(folder, 'entries.ts'), entries.join(''));
  const options = ['--strict', '--skipLibCheck', 'false', '--target', 'es2023'];
  await run(folder, process.execPath, tsc, ...options, ...modules, ...writeExamples(folder), 'entries.ts');
}

async function followStartPage(t: TestContext, { folder }: Installation): Promise<void> {
  const port = await freeDevPort();
  const url = `http://127.0.0.1:${port}`;
  const bin = join(folder, 'node_modules/.bin');
  const asUser = [
    'env',
    `PATH=${bin}:${process.env['PATH']}`,
    `POLLUX_NODES=${url}`,
    ...(process.getuid?.() === 0 ? ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'] : []),
  ] as const;
  const pollux = (line: string) => run(folder, ...asUser, 'pollux', ...line.split(' '));
  const blockIn = (language: string) =>
    codeBlocksOf(readText('docs/start/applications.md')).find((one) => one.language === language)?.code ?? '';
  chmodSync(directory, 0o755);
  writeFileSync(join(folder, 'app.yaml'), blockIn('yaml'));
  writeFileSync(
    join(folder, 'hello.mjs'),
    blockIn('js')
      .replace(EXAMPLE_URL, url)
      .replace(/\/\/ prints received.*/, 'break;'),
  );
  const pager = await startManualPager('docs/start/applications.md');
  t.after(pager.close);
  const line = [...asUser, 'pollux', 'dev', 'app.yaml', '--port', String(port)];
  const dev = await startDev(t, line, folder, { ...process.env, ...pager.devEnvironment });
  assert.match(await pollux('topic send orders before'), /acknowledged/);
  assert.match(await pollux('topic tail orders --no-follow'), /before\n$/);
  dev.press('1');
  await dev.says(/local-a has the master local-a-[23] .* 1 of 2/);
  assert.match(await pollux('topic send orders after'), /acknowledged/);
  assert.match(await pollux('topic tail orders --no-follow'), /before\n.*after\n$/);
  assert.match(await run(folder, ...asUser, 'node', 'hello.mjs'), /^acknowledged\nreceived /);
  assert.match(await (await fetch(url, { headers: { accept: 'text/html' } })).text(), /<title>/);
  const atGateway = await fetch(`http://127.0.0.1:${port + 80}/v1/topics/orders/messages`, {
    method: 'POST',
    body: '{"body":"x"}',
  });
  assert.match(await atGateway.text(), /acknowledged/);
  const [data] = /\S+(?=, deleted at the end)/.exec(dev.welcome) ?? assert.fail(dev.welcome);
  assert.ok(existsSync(data));
  await pollux('application webhook-test');
  await pager.judge();
  await dev.end();
  assert.ok(!existsSync(data), 'Ctrl-C deletes the data');
}

function testInstallation(installation: Installation): void {
  before(async () => install(installation.folder, installation.node, await installation.source()));
  it('holds what its users need, and no more', () => assertContents(installation));
  it('has types for a strict consumer', () => checkTypes(installation));
  it('runs the start page without root', (t) => followStartPage(t, installation));
}

describe('the package', () => {
  before(() => copyCheckout(checkout));
  describe('installed from a tarball', () => testInstallation(TARBALL));
  describe('installed from git', long('operations'), () => testInstallation(GIT));
});
