/** The package `pollux-client`, and the small projects in which tests use it as applications do. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { writeClientPackage } from '../../deploy/client/package.ts';
import { writePackageTypes } from '../../deploy/package-types.ts';
import { polluxVersion } from '../../src/main/version.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { buildDeclarations } from './declarations.ts';
import { WAIT_LIMIT_MS } from './eventually.ts';
import { repositoryRoot } from './repository.ts';
import { run } from './tarball.ts';

/** Makes a package of this checkout visible in the folder. */
export function linkPackage(folder: string, name: string): void {
  const link = join(folder, 'node_modules', name);
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(join(repositoryRoot, 'node_modules', name), link);
}

/** Puts the package's code where `npm install` would. This needs neither the compiler nor a registry. */
export async function placeClient(folder: string): Promise<void> {
  await writeClientPackage(repositoryRoot, join(folder, 'node_modules/pollux-client'));
  for (const name of ['ioredis', 'zod']) linkPackage(folder, name);
}

/** Packs the package into `directory`, and returns the tarball's path. */
export async function packClient(directory: string): Promise<string> {
  const built = join(directory, 'built-client');
  await Promise.all([writeClientPackage(repositoryRoot, built), buildDeclarations()]);
  writePackageTypes(repositoryRoot, join(built, 'types'));
  await run(built, 'npm', 'pack', '--loglevel=error', '--pack-destination', directory);
  return join(directory, `pollux-client-${polluxVersion()}.tgz`);
}

/** Makes a new project with these packages and files. */
export async function createProject(
  folder: string,
  packages: readonly string[],
  files: Readonly<Record<string, string>> = {},
): Promise<void> {
  mkdirSync(folder);
  for (const [name, text] of Object.entries({ 'package.json': '{ "private": true }', ...files }))
    writeFileSync(join(folder, name), text);
  await run(folder, 'npm', 'install', '--prefer-offline', '--no-audit', '--loglevel=error', ...packages);
}

/** The options of a program's clients, and its topic. Its consumer group has the name of the topic. */
export type ProgramSettings = {
  readonly nodes: readonly string[];
  readonly topic: string;
  readonly kafka?: object;
};

/**
 * The environment of a program. It has nothing of this test run, and finds a project's own Node first. OpenTelemetry would
 * send metrics and logs to its default port unless they are turned off.
 */
export const environmentFor = (folder: string, settings: ProgramSettings): NodeJS.ProcessEnv => ({
  PATH: `${folder}/node_modules/.bin:${process.env['PATH']}`,
  NO_COLOR: '1',
  OTEL_METRICS_EXPORTER: 'none',
  OTEL_LOGS_EXPORTER: 'none',
  SETTINGS: JSON.stringify({ idc: 'idc-a', sendTimeoutMs: WAIT_LIMIT_MS, ...settings }),
});

/** Runs a command line in a project. It has to succeed, and to end by itself. */
export function runProgram(
  folder: string,
  line: string,
  settings: ProgramSettings,
): Promise<{ stdout: string; stderr: string }> {
  const [command = '', ...words] = line.split(' ');
  const options = { cwd: folder, env: environmentFor(folder, settings), timeout: 2 * WAIT_LIMIT_MS };
  return promisify(execFile)(command, words, options);
}

/** A function that sends a message and receives it. The text is valid as JavaScript and as strict TypeScript. */
export const ROUND_TRIP = `
async function roundTrip() {
  const { topic, ...tier } = JSON.parse(process.env.SETTINGS ?? '');
  const producer = new Producer(tier);
  const outcome = await producer.send(topic, { body: 'hello' });
  await producer.close();
  if (outcome.kind !== 'acknowledged') return JSON.stringify(outcome);
  for await (const message of new Consumer({ ...tier, topic, consumerGroup: topic })) {
    message.acknowledge();
    if (message.id === outcome.id) return 'received ' + message.body;
  }
  return 'the loop has ended';
}
`;

export const ROUND_TRIP_PROGRAM = `import { Consumer, Producer } from 'pollux-client';
${ROUND_TRIP}
roundTrip().then(console.log);
`;

export const BUNDLES = ['app.cjs', 'app.mjs'];

/** Bundles a program by the manual's commands, and copies the bundles into `deployed`, which has no `node_modules`. */
export async function deployBundles(project: string, program: string, deployed: string): Promise<void> {
  writeFileSync(join(project, 'app.js'), program);
  const commands = codeBlocksOf(readText('docs/guides/sdk-projects.md')).filter(({ code }) =>
    code.startsWith('npx esbuild'),
  );
  assert.equal(commands.length, BUNDLES.length);
  // The project needs no esbuild of its own. Any warning fails the build, because users would see it.
  const esbuild = `npx() { shift; '${repositoryRoot}/node_modules/.bin/esbuild' --log-level=warning "$@" 2>&1; }`;
  assert.equal(
    await run(project, 'bash', '-ec', [esbuild, ...commands.map(({ code }) => code)].join('\n')),
    '',
  );
  cpSync(join(project, 'out'), deployed, { recursive: true });
}
