/** The runner itself, on small trees: it must never call a run green in which something was not executed. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { longFile } from '../support/long.ts';
import { repositoryRoot, walkFiles } from '../support/repository.ts';

longFile('tools');

let root = '';
beforeEach(async () => {
  root = await mkdtemp(path.join(tmpdir(), 'pollux-run-'));
  await mkdir(path.join(root, 'test'));
  await writeFile(path.join(root, 'package.json'), '{ "type": "module" }');
});
afterEach(async () => {
  await rm(root, { recursive: true, force: true });
});

type Ended = { readonly code: number | null; readonly output: string };

async function runTests(line: string, variables: Record<string, string> = {}): Promise<Ended> {
  const { NODE_TEST_CONTEXT: _context, POLLUX_TEST_RUN: _length, CI: _ci, ...inherited } = process.env;
  const env = { ...inherited, ...variables };
  const arguments_ = [path.join(repositoryRoot, 'dist/test/run.js'), '--root', root, ...line.split(' ')];
  const child = spawn(process.execPath, arguments_, { cwd: repositoryRoot, env });
  let output = '';
  child.stdout.on('data', (chunk) => (output += String(chunk)));
  child.stderr.on('data', (chunk) => (output += String(chunk)));
  return new Promise((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve({ code, output }));
  });
}

/** Writes a test file, and the same as its build. */
async function plant(file: string, body: string): Promise<void> {
  for (const place of [`test/${file}`, `dist/test/${file.replace(/ts$/, 'js')}`]) {
    await mkdir(path.dirname(path.join(root, place)), { recursive: true });
    await writeFile(path.join(root, place), `import { after, describe, test } from 'node:test';\n${body}\n`);
  }
}

const importOf = (names: string, module: string): string =>
  `import { ${names} } from '${repositoryRoot}/dist/test/support/${module}.js';\n`;

describe('test/run.ts', () => {
  it('passes when everything passed, and says how much that was', async () => {
    await plant('a.test.ts', "test('one', () => {}); test('two', () => {});");
    await plant('real/b.test.ts', "test('not of this group', () => { throw new Error('must not run'); });");
    const { code, output } = await runTests('test --group unit');
    assert.equal(code, 0, output);
    assert.match(output, /2 passed, 0 failed in 1 files/);
  });

  it('runs the real group apart', async () => {
    await plant('real/b.test.ts', "test('broken', () => { throw new Error('broken on purpose'); });");
    const { code, output } = await runTests('test/real');
    assert.equal(code, 1, output);
    assert.match(output, /broken on purpose/);
    assert.match(output, /0 passed, 1 failed/);
  });

  it('says at the end, after all other output, what failed, where and why', async () => {
    await plant('a.test.ts', "test('broken', () => { throw new Error('broken on purpose'); });");
    await plant('b.test.ts', "test('whole', () => {});");
    const { output } = await runTests('test');
    const summary = output.slice(output.lastIndexOf('passed test/b.test.ts'));
    assert.match(summary, /FAILED: broken \(.*a\.test\.ts\)\nError: broken on purpose/);
    assert.doesNotMatch(summary, /FAILED: whole/);
  });

  it('runs two files of the real group at once, and what needs the machine alone after them', async () => {
    const meets = (own: string, other: string): string => `
      import { existsSync, writeFileSync } from 'node:fs';
      const mark = (name) => new URL(name, import.meta.url);
      test('meets the other file', async () => {
        writeFileSync(mark('${own}.began'), '');
        while (!existsSync(mark('${other}.began'))) await new Promise((done) => setTimeout(done, 20));
        await new Promise((done) => setTimeout(done, 200));
        writeFileSync(mark('${own}.ended'), '');
      });`;
    await plant('real/a.test.ts', meets('a', 'b'));
    await plant('real/b.test.ts', meets('b', 'a'));
    await plant(
      'real/full-state.test.ts',
      `import { existsSync } from 'node:fs';
      test('comes last', () => {
        for (const name of ['a.ended', 'b.ended'])
          if (!existsSync(new URL(name, import.meta.url))) throw new Error('not alone');
      });`,
    );
    const { code, output } = await runTests('test/real');
    assert.equal(code, 0, output);
    assert.match(output, /3 passed, 0 failed in 3 files/);
  });

  it('names the slowest files at the end, the slowest first', async () => {
    await plant('a.test.ts', "test('quick', () => {});");
    await plant('b.test.ts', "test('slow', () => new Promise((done) => setTimeout(done, 1_500)));");
    const { output } = await runTests('test');
    const slow = [...output.matchAll(/^slow: +([\d.]+) s {2}(\S+)$/gm)];
    assert.deepEqual(slow.map(([, , file]) => file).sort(), ['test/a.test.ts', 'test/b.test.ts']);
    assert.ok(Number(slow[0]?.[1]) >= Math.max(1, Number(slow[1]?.[1])), output);
  });

  it('runs files of one folder in one process, and hooks of one do not reach the others', async () => {
    const hooks = `import { beforeEach } from 'node:test';
      beforeEach(() => { globalThis.hooked = (globalThis.hooked ?? 0) + 1; });`;
    await plant('core/a.test.ts', `${hooks} test('hooked', () => {});`);
    const looks = "if (globalThis.hooked !== 1) throw new Error('hooked: ' + globalThis.hooked);";
    await plant('core/b.test.ts', `test('not hooked', () => { ${looks} });`);
    const { code, output } = await runTests('test');
    assert.equal(code, 0, output);
    assert.match(output, /2 passed, 0 failed in 2 files/);
  });

  it('finds hooks in test files alone: a shared module is loaded once for all files of a process', async () => {
    const shared = (await walkFiles(repositoryRoot, 'test')).filter(
      (file) => file.endsWith('.ts') && !file.endsWith('.test.ts') && !file.startsWith('test/http/'),
    );
    for (const file of shared) {
      const text = await readFile(path.join(repositoryRoot, file), 'utf8');
      assert.doesNotMatch(text, /^(before|after)(Each)?\(/m, file);
    }
  });

  it('tells tests of a short run to try fewer cases, and leaves out what is not in it', async () => {
    const looks = "if (process.env['POLLUX_TEST_RUN'] !== 'short') throw new Error('a long run');";
    await plant('a.test.ts', `test('short', () => { ${looks} });`);
    await plant('real/b.test.ts', "test('long', () => {});");
    assert.equal((await runTests('--group unit --run short')).code, 0);
    assert.equal((await runTests('test')).code, 1);
    assert.match((await runTests('--group real --run short')).output, /nothing was tested/);
  });

  it('gets all results of a process that is starved after its last test', async () => {
    const manyTests = "for (let nth = 0; nth < 3000; nth += 1) test('case ' + nth, () => {});";
    const block = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 11000)';
    await plant('a.test.ts', `${manyTests} after(() => void setImmediate(() => ${block}));`);
    assert.match((await runTests('test')).output.slice(-200), /3000 passed, 0 failed/);
  });

  it('fails on a tree without test files', async () => {
    const { code, output } = await runTests('--run all');
    assert.equal(code, 1, output);
    assert.match(output, /nothing was tested/);
  });

  it('fails when one file executes no test, though others do', async () => {
    await plant('a.test.ts', "test('one', () => {});");
    await plant('empty.test.ts', 'void test;');
    const { code, output } = await runTests('test');
    assert.equal(code, 1, output);
    assert.match(output, /no test was executed in .*empty\.test\.ts/);
  });

  it('fails when a file cannot be loaded', async () => {
    await plant('a.test.ts', "test('one', () => {});");
    await plant('broken.test.ts', "import './absent.ts'; void test;");
    const { code, output } = await runTests('test');
    assert.equal(code, 1, output);
  });

  it('fails when a test is skipped in another way', async () => {
    await plant('a.test.ts', "test('one', () => {}); test('later', { ['sk' + 'ip']: true }, () => {});");
    const { code, output } = await runTests('test');
    assert.equal(code, 1, output);
    assert.match(output, /FAILED: later/);
  });

  it('reports long cases and files as skipped, and runs them in their part and by hand', async () => {
    const marks = importOf('long, longFile', 'long');
    await plant('a.test.ts', `${marks} test('short', () => {}); test('slow', long('tools'), () => {});`);
    await plant('b.test.ts', `${marks}\nlongFile('tools');\ntest('slow', () => {});`);
    const { code, output } = await runTests('--run all');
    assert.equal(code, 0, output);
    assert.match(output, /1 of the files; .* --long tools\n.*1 of the cases; .* --long tools\n1 passed/);
    assert.match((await runTests('--run tools')).output, /^3 passed/m);
    assert.match((await runTests('test')).output, /^3 passed/m);
  });

  it('names what the machine cannot run, which fails only in continuous integration', async () => {
    await plant(
      'a.test.ts',
      `${importOf('leftOutIf', 'left-out')}describe('cuts', leftOutIf('it needs root'), () => {});`,
    );
    const { code, output } = await runTests('test');
    assert.equal(code, 0, output);
    assert.match(output, /^LEFT OUT: cuts \(test\/a.test.ts\), because it needs root$/m);
    assert.equal((await runTests('test', { CI: 'true' })).code, 1);
  });

  it('adds up repeats by their condition', async () => {
    const repeats = "test('one', () => { countRepeat('no leader'); countRepeat('no leader'); });";
    await plant('a.test.ts', importOf('countRepeat', 'repeats') + repeats);
    assert.match((await runTests('test')).output, /^repeats: 2, because no leader$/m);
  });

  it('picks cases by name, and fails if no name matches', async () => {
    await plant(
      'one.test.ts',
      "test('one', () => {}); test('two', () => { throw new Error('not picked'); });",
    );
    const { code, output } = await runTests('test/one.test.ts --name one');
    assert.equal(code, 0, output);
    assert.equal((await runTests('test/one.test.ts --name three')).code, 1);
  });

  it('fails when a hook fails, and ends a process that is left with a timer', async () => {
    const hook = "after(() => { throw new Error('not cleaned up'); });";
    await plant(
      'a.test.ts',
      `describe('suite', () => { ${hook} test('one', () => void setInterval(() => {}, 100)); });`,
    );
    const { code, output } = await runTests('--run all');
    assert.equal(code, 1, output);
    assert.match(output, /^FAILED: suite .*\nError: not cleaned up/m);
  });

  it('fails when a process dies after a test that passed', async () => {
    const dies = "() => new Promise(() => setTimeout(() => process.kill(process.pid, 'SIGKILL'), 200))";
    await plant('a.test.ts', `test('one', () => {}); test('dies', ${dies});`);
    assert.equal((await runTests('test')).code, 1);
  });

  it('refuses a group, a run and a file that it does not know', async () => {
    for (const line of ['--group everything', '--run none', 'test/none.test.ts']) {
      assert.equal((await runTests(line)).code, 2, line);
    }
  });
});
