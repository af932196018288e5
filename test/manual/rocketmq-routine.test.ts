/** The routine page's jobs after a user's mistakes, in a shell that goes on after errors. Every other program is a mock. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { codeBlocksOf, readText } from './markdown.ts';

const BLOCKS = codeBlocksOf(readText('docs/guides/rocketmq-routine.md')).map(({ code }) => code);

const MOCKS = `
  pollux() {
    [ "$1 $2 $3" = 'broker-set show broker-a' ] || { echo "pollux $*" >&3; return 1; }
    printf '%s\\n' BROKERS '1  idc-a  10.1.0.11:10911  master  0' '2  idc-a  10.1.0.12:10911  in sync  0' '3  idc-b  10.2.0.11:10911  in sync  0'
  }
  mqadmin() { echo bootTimestamp; }
  ssh() { case $2 in *commitlog*) return 1 ;; *) echo "ssh $*" >&3 ;; esac; }
  scp() { echo "scp $*" >&3; }
  sleep() { :; }
`;

/** Runs the block that contains `text`, with one part replaced. Returns what it has done to the hosts. */
function changesOf(
  text: string,
  before: string,
  [printed, typed]: readonly [string, string] = ['', ''],
): string[] {
  const block = BLOCKS.find((code) => code.includes(text)) ?? assert.fail(`no block has ${text}`);
  const script = [...BLOCKS.slice(0, 2), MOCKS, before, block.replace(printed, typed)].join('\n');
  const { output } = spawnSync('bash', ['-c', script], {
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    timeout: 30_000,
  });
  return String(output[3]).match(/^(ssh|scp) .*/gm) ?? [];
}

test('a store is emptied only at a slave of the named set', () => {
  assert.match(changesOf('mv -T', '').join('\n'), /^ssh 10\.1\.0\.12 .*stop.*\nssh 10\.1\.0\.12 mv -T/);
  assert.deepEqual(changesOf('mv -T', 'SET=broker-b'), []);
  for (const host of ['10.1.0.11', '10.9.9.9', 'broker-host', ''])
    assert.deepEqual(changesOf('mv -T', '', ['HOST=10.1.0.12', `HOST=${host}`]), [], host);
  assert.doesNotMatch(changesOf('mv -T', 'unset STORE').join(), /mv/);
});

test('no broker is stopped with the hosts of another set, or after a wipe that was refused', () => {
  for (const job of ['roll_set true', 'sleep 35', 'close_set && for host'])
    for (const mistake of ['SET=broker-b', "HOSTS='10.2.0.41 10.2.0.42'"])
      assert.deepEqual(changesOf(job, mistake), [], `${job}: ${mistake}`);
  for (const job of ['sleep 35', 'close_set && for host']) assert.deepEqual(changesOf(job, ''), [], job);
  assert.equal(
    changesOf('sleep 35', 'mqadmin() { echo OK; }').at(-1),
    'ssh 10.1.0.11 sudo systemctl stop rocketmq-broker',
  );
});

test('a new set does not overwrite the file of a broker that has messages', () => {
  assert.deepEqual(changesOf('add_set', ''), []);
});
