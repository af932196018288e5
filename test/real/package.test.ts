/**
 * The package as its users get it: installed from a tarball and from git into empty folders, each with a Node of its
 * own. The tier runs by `npx pollux serve`, the SDK's examples are type-checked, and the program of the
 * start page is run.
 * `--all` has only the tarball, because the installation from git installs all tools and builds from nothing.
 */

import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { examples } from '../sdk/examples.ts';
import { type Ground, prepareGround, taken } from '../support/ground.ts';
import { LOOPBACK } from '../support/machine.ts';
import { repositoryRoot } from '../support/repository.ts';
import { firstInAll } from '../support/run-length.ts';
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
const installations = firstInAll([TARBALL, GIT]);

/** The node that the start page's program names. The test replaces it with a node of its own tier. */
const EXAMPLE_URL = 'http://127.0.0.1:7400';

const started = new Set<ChildProcess>();
let ground: Ground | null = null;

async function install(folder: string, version: string, source: string): Promise<void> {
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), '{ "private": true, "type": "module" }');
  await run(folder, 'npm', 'install', '--prefer-offline', '--loglevel=error', `node@${version}`, source);
}

before(async () => {
  await copyCheckout(checkout);
  await Promise.all(
    installations.map(async ({ folder, node, source }) => install(folder, node, await source())),
  );
});

after(async () => {
  for (const child of started) child.kill('SIGKILL');
  await ground?.close();
  rmSync(directory, { recursive: true, force: true });
});

/** Each IDC has a package and a Node of its own; the witness runs on the Node of this machine. */
function nodeCommand(name: string, line: readonly string[]): readonly string[] {
  const serve = line.slice(line.indexOf('serve'));
  if (name === 'pollux-w')
    return [process.execPath, join(TARBALL.folder, 'node_modules/.bin/pollux'), ...serve];
  const { folder } = installations[name === 'pollux-a' ? 0 : 1] ?? TARBALL;
  // The node ends with npx, also where npx is killed.
  const call = `exec setpriv --pdeathsig KILL pollux ${serve.join(' ')}`;
  return ['sh', '-c', 'cd "$0" && exec npx -c "$1"', folder, call];
}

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

describe('the installed package', () => {
  it('holds what its users need, and no more', async () => {
    for (const { folder, node } of installations) {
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
  });

  it('has types for a strict consumer, whichever way modules are resolved', async () => {
    const tsc = join(repositoryRoot, 'node_modules/typescript/bin/tsc');
    const check = async ({ folder, modules }: typeof TARBALL): Promise<void> => {
      const entries = ['admin', 'contract'].map((entry) => `export * from 'pollux/${entry}';\n`);
      writeFileSync(join(folder, 'entries.ts'), entries.join(''));
      const options = ['--strict', '--skipLibCheck', 'false', '--target', 'es2023'];
      await run(
        folder,
        process.execPath,
        tsc,
        ...options,
        ...modules,
        ...writeExamples(folder),
        'entries.ts',
      );
    };
    await Promise.all(installations.map(check));
  });

  it('runs a tier by npx, and sends and receives a message with the example', async () => {
    ground = await prepareGround({
      layout: [{ group: 'orders-a', sites: ['idc-a', 'idc-b'] }],
      tier: {
        machineFor: async (_site, name) => ({ ...LOOPBACK, command: (line) => nodeCommand(name, line) }),
      },
    });
    const [url] = ground.tier.urls;
    assert.ok(url !== undefined);
    for (const [nth, { folder }] of installations.entries()) {
      // In one group, the second consumer would wait for the session of the first to end.
      taken(
        await ground.admin.call('consumerGroupAdd', { body: { name: `billing-${nth}` } }),
        'consumer-group add',
      );
      const program = join(folder, 'example.js');
      const text = readFileSync(program, 'utf8');
      assert.ok(text.includes(EXAMPLE_URL));
      writeFileSync(program, text.replaceAll(EXAMPLE_URL, url).replace('billing', `billing-${nth}`));
      const printed = await printedBy(join(folder, 'node_modules/.bin/node'), program);
      assert.match(printed, /acknowledged/);
      assert.match(printed, /received hello/);
    }
  });
});

/** Until both ends of the example have spoken, or the program has ended. */
async function printedBy(node: string, program: string): Promise<string> {
  const child = spawn(node, [program], { stdio: ['ignore', 'pipe', 'inherit'] });
  started.add(child);
  const gone = once(child, 'exit');
  let printed = '';
  for await (const chunk of child.stdout) {
    printed += String(chunk);
    if (printed.includes('acknowledged') && printed.includes('received hello')) break;
  }
  child.kill('SIGTERM');
  await gone;
  started.delete(child);
  return printed;
}
