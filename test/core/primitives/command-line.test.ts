import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import path from 'node:path';
import { test } from 'node:test';
import fc from 'fast-check';
import { commandFor, commandLine, shellWord } from '../../../src/core/primitives/command-line.ts';
import { repositoryRoot, walkFiles } from '../../support/repository.ts';

/** The words that a real shell makes of a line. */
const wordsOf = (line: string): string[] =>
  execFileSync('/bin/sh', ['-c', `printf '%s\\0' ${line}`], { encoding: 'utf8' })
    .split('\0')
    .slice(0, -1);

test('a real shell gets every text as it is', () => {
  const drawn = fc.sample(fc.string({ unit: 'grapheme-ascii' }), { seed: 1, numRuns: 300 });
  const texts = [...drawn, "it's", '~', '#1', '$HOME', 'a  b', 'a\nb', 'grüß 你', ''];
  assert.deepEqual(wordsOf(texts.map(shellWord).join(' ')), texts);
});

test('a name with a pipe stays one word, also where the quotes of the sentence are copied with the command', () => {
  const line = commandFor({ name: 'shop2|date|echo', cluster: 'a|b' }, 'failover', { to: 'c|d' });
  assert.deepEqual(wordsOf(line), [
    'pollux',
    'failover',
    'shop2|date|echo',
    '--to',
    'c|d',
    '--cluster',
    'a|b',
  ]);
  assert.deepEqual(wordsOf(`'${line}'`), [line]);
});

test('options that are not set are left out, and a leading hyphen does not make a value an option', () => {
  assert.equal(
    commandLine('group acknowledge', ['a'], { reason: '', cluster: 'default', stay: false }),
    'pollux group acknowledge a',
  );
  assert.equal(
    commandLine('group acknowledge', ['-a'], { reason: '-x y', cluster: 'c' }),
    'pollux group acknowledge --reason="-x y" --cluster c -- -a',
  );
  assert.equal(
    commandLine('group add', ['g'], { server: ['x', 'y'] }),
    'pollux group add g --server x --server y',
  );
});

test('no source file puts a value into a printed command by itself', async () => {
  const read = (file: string): Promise<string> => readFile(path.join(repositoryRoot, file), 'utf8');
  const commands = [...(await read('src/cli/command-tree.ts')).matchAll(/name: '([a-z-]+)'/g)].map(
    ([, name]) => name,
  );
  assert.ok(commands.includes('broker-set') && commands.includes('tail'));
  const byHand = [
    new RegExp(String.raw`pollux (?:${commands.join('|')})(?: [a-z-]+){0,2}(?: [A-Z]+| --[a-z-]+)* \$\{`),
    /\['pollux [a-z]/,
    // An option that is passed as a name would be printed as one.
    /commandFor\([^)]*, ['`]--/,
  ];
  const found: string[] = [];
  for (const file of (await walkFiles(repositoryRoot, 'src')).filter((one) => /\.tsx?$/.test(one))) {
    const text = await read(file);
    found.push(...byHand.flatMap((pattern) => pattern.exec(text) ?? []).map((words) => `${file}: ${words}`));
  }
  assert.deepEqual(found, [], 'make these with commandLine or commandFor');
});
