/**
 * Which modules a command line loads. The server takes a second of processor time to load, and zod with the contract's
 * schemas a fifth of one. The time itself is not measured here, because it depends on the machine.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { after, describe, it } from 'node:test';
import { promisify } from 'node:util';
import { json, startFakeNode } from '../sdk/fake-node.ts';

const directory = mkdtempSync(join(tmpdir(), 'pollux-modules-'));
after(() => rmSync(directory, { recursive: true, force: true }));

/** The sources by the loader that runs this test, or what is built of them. */
const entry = resolve(import.meta.dirname, '../../src/main');
const isBuilt = import.meta.filename.endsWith('.js');
const command = isBuilt ? [join(entry, 'pollux.js')] : ['--import', 'tsx', join(entry, 'pollux.ts')];

let runs = 0;

/** Files below `src` without their endings, and names of npm packages. Node's report of coverage lists what was loaded. */
async function loadedBy(...line: readonly string[]): Promise<ReadonlySet<string>> {
  runs += 1;
  const report = join(directory, String(runs));
  const environment = { PATH: process.env['PATH'], NODE_V8_COVERAGE: report };
  await promisify(execFile)(process.execPath, [...command, ...line], { env: environment }).catch(
    (error: { readonly code: unknown; readonly stderr: unknown }) =>
      // A command line that cannot be understood ends before a node is asked.
      assert.equal(error.code, 2, String(error.stderr)),
  );
  const urls = readdirSync(report).flatMap((file) => {
    const { result }: { result: { url: string }[] } = JSON.parse(readFileSync(join(report, file), 'utf8'));
    return result.map(({ url }) => url);
  });
  const named = urls.map(
    (url) => /node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(url)?.[1] ?? /\/src\/(.+)\.[jt]s/.exec(url)?.[1],
  );
  return new Set(named.filter((name) => name !== undefined));
}

/** All that is loaded before a node is asked. */
const LIGHT =
  /^(@exodus\/bytes|main\/(?:pollux|version)|platform\/engine-flags|cli\/.+|sdk\/.+|net\/outbound\/.+|core\/(?:primitives|alerts)\/.+|core\/access\/roles|contract\/(?:choices|alert-fields|shared-notes|application-text))$/;
/** The contract takes some of its bounds from `core/streams`. */
const SCHEMAS = /^(zod|contract\/.+|core\/streams\/.+)$/;
const heavyOf = (loaded: ReadonlySet<string>): readonly string[] =>
  [...loaded].filter((name) => (name.includes('/') ? !LIGHT.test(name) : name === 'zod'));

describe('a command line loads', () => {
  it('neither the server nor a schema before a node is asked', async () => {
    for (const line of [
      ['--help'],
      ['--version'],
      ['group', '--help'],
      ['serve', '--help'],
      ['status', '--token-file', join(directory, 'nowhere')],
    ]) {
      const loaded = await loadedBy(...line);
      assert.ok(loaded.has('main/pollux'), 'the report lists what was loaded');
      assert.deepEqual(heavyOf(loaded), [], line.join(' '));
    }
  });

  it('the command that it names, and no other', async () => {
    const ofCommands = async (...line: readonly string[]) =>
      [...(await loadedBy(...line))].filter((name) => name.startsWith('cli/commands/')).sort();
    assert.deepEqual(await ofCommands('--help'), []);
    assert.deepEqual(await ofCommands('help', 'lane'), ['cli/commands/lane']);
    assert.deepEqual(await ofCommands('tier', 'token', '--help'), ['cli/commands/token']);
  });

  it('schemas and no server for what a node answers', async () => {
    const node = await startFakeNode(() => json({ groups: [], stale: false }));
    try {
      // The schemas load within the request's time, which a busy machine would use up.
      const loaded = await loadedBy('group', 'list', '--node', node.url, '--timeout', '120');
      assert.equal(node.requests.length, 1);
      assert.ok(loaded.has('contract/endpoints'));
      assert.deepEqual(
        heavyOf(loaded).filter((name) => !SCHEMAS.test(name)),
        [],
      );
    } finally {
      await node.stop();
    }
  });
});
