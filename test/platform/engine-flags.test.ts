import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { WAIT_LIMIT_MS } from '../support/eventually.ts';
import { repositoryRoot } from '../support/repository.ts';

/** Poses as a version of Node, sets a flag whose effect is visible, and prints whether it took effect. */
const PROBE = `
  import { runInNewContext } from 'node:vm';
  Object.defineProperty(process.versions, 'node', { value: process.argv[2] });
  const { setEngineFlag } = await import(process.argv[1]);
  setEngineFlag('--expose-gc');
  console.log(runInNewContext('typeof gc') === 'function');`;

function isSetOn(version: string): boolean {
  const built = pathToFileURL(join(repositoryRoot, 'dist/src/platform/engine-flags.js')).href;
  const line = ['--input-type=module', '--eval', PROBE, built, version];
  return execFileSync(process.execPath, line, { encoding: 'utf8', timeout: WAIT_LIMIT_MS }) === 'true\n';
}

test('a flag of V8 is set only on major versions of Node that were tried', () => {
  const versions = ['20.19.0', '22.12.0', '23.1.0', '24.0.1', '26.0.0'];
  assert.deepEqual(versions.filter(isSetOn), ['20.19.0', '22.12.0', '24.0.1']);
});
