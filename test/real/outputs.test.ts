/** No full disk under the log file and no reader of a standard stream ends a node or holds it up. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { eventually } from '../support/eventually.ts';
import { fullPipe } from '../support/full-pipe.ts';
import { loneNode } from '../support/lone-node.ts';
import { longFile } from '../support/long.ts';
import { type PolluxProcess, startPollux } from '../support/pollux-process.ts';

longFile('operations');

const redirected = (how: string): readonly string[] => ['bash', '-c', `exec "$@" ${how}`, 'bash'];
/** Descriptor 3 is a pipe whose reader has ended. */
const withoutReader = (how: string): readonly string[] => [
  'bash',
  '-c',
  `exec 3> >(true); wait $!; exec "$@" ${how}`,
  'bash',
];

async function stopsCleanly(started: PolluxProcess): Promise<void> {
  process.kill(started.pid, 'SIGTERM');
  assert.equal((await started.ended).code, 0);
}

test('a node goes on while the disk of its log file is full, and says so once', async (t) => {
  const node = await loneNode(t, { log: { file: '/dev/full' } });
  const started = node.start();
  await node.ready(started);
  assert.match(await (await node.get('/metrics')).text(), /^pollux_logger_waiting_bytes [1-9]/m);
  await stopsCleanly(started);
  assert.equal(started.printed().match(/log\.file: \/dev\/full cannot be written \(ENOSPC/g)?.length, 1);
});

test('a log file that has room again gets every line whole', async (t) => {
  const node = await loneNode(t, { log: { file: 'node.log' } });
  const file = join(node.directory, 'node.log');
  // A limit on the size of files needs no rights. It cuts the first line.
  const limitBytes = 1_000_000;
  writeFileSync(file, Buffer.alloc(limitBytes - 20));
  const started = node.start([], ['prlimit', `--fsize=${limitBytes}:`]);
  await node.ready(started);
  await eventually('the node has met the limit', () => started.printed().includes('EFBIG'));
  execFileSync('prlimit', [`--pid=${started.pid}`, `--fsize=${2 * limitBytes}:`]);
  await eventually('nothing waits', async () =>
    /^pollux_logger_waiting_bytes 0$/m.test(await (await node.get('/metrics')).text()),
  );
  await stopsCleanly(started);
  const lines = readFileSync(file, 'utf8')
    .slice(limitBytes - 20)
    .trim()
    .split('\n');
  assert.ok(lines.map((line) => JSON.parse(line).event).includes('firstStart'));
});

test('a node serves and stops while the reader of its output stands still', async (t) => {
  const node = await loneNode(t);
  const slow = join(node.directory, 'slow');
  const stuck = join(node.directory, 'stuck');
  const read = fullPipe(t, slow);
  fullPipe(t, stuck);
  const started = node.start([], redirected(`2>'${slow}' >'${stuck}'`));
  await node.ready(started);
  await eventually('the lines come once they are read', () => read().includes('"event":"firstStart"'));
  await stopsCleanly(started);
});

test('a first start goes on when the readers of its output have left', async (t) => {
  const node = await loneNode(t);
  const started = node.start([], withoutReader('>&3 2>&3'));
  await node.ready(started);
  assert.match(readFileSync(join(node.directory, 'data/operator-token'), 'utf8'), /^\S{32,}\n$/);
  await stopsCleanly(started);
});

test('a command ends quietly when its reader has left, and fails when its output is lost', async () => {
  assert.deepEqual(await startPollux(['--help'], {}, withoutReader('>&3')).ended, {
    code: 0,
    stdout: '',
    stderr: '',
  });
  const lost = await startPollux(['--help'], {}, redirected('>/dev/full')).ended;
  assert.equal(lost.code, 4);
  assert.match(lost.stderr, /^pollux: standard output cannot be written: ENOSPC.*\n$/);
});
