/** The benchmarks as a command; whether they run is tried in test/real, how fast is for whoever asks. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import { longFile } from '../support/long.ts';
import { repositoryRoot } from '../support/repository.ts';
import { BENCHMARKS } from './catalogue.ts';

longFile('tools');

const names = Object.keys(BENCHMARKS);

type Ended = { readonly code: number | null; readonly stdout: string; readonly stderr: string };

async function run(...words: readonly string[]): Promise<Ended> {
  const file = path.join(repositoryRoot, 'test/bench/run.ts');
  const child = spawn(process.execPath, ['--import', 'tsx', file, ...words], { cwd: repositoryRoot });
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk) => (stdout += String(chunk)));
  child.stderr.on('data', (chunk) => (stderr += String(chunk)));
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, stdout, stderr }));
  });
}

test('what is no benchmark ends with 2 and the names of those that are', async () => {
  for (const words of [
    ['constructor'],
    [],
    ['routes', 'tls'],
    ['routes', '--jsno'],
    ['watching', '--only', '41'],
    ['failover', '--layout', 'near'],
    ['watching', '--layout', 'far'],
  ]) {
    const { code, stdout, stderr } = await run(...words);
    assert.equal(code, 2, words.join(' '));
    assert.equal(stdout, '');
    for (const name of names) assert.match(stderr, new RegExp(`^ {2}${name} `, 'm'));
  }
});

test('the README has a row for each benchmark and for nothing else', async () => {
  const text = await readFile(path.join(repositoryRoot, 'test/bench/README.md'), 'utf8');
  const [firstSection = ''] = text.split('\n## ');
  const rows = [...firstSection.matchAll(/^\| `([a-z-]+)` \|/gm)].map((match) => match[1]);
  assert.deepEqual(rows.sort(), [...names].sort());
});
