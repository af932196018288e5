/** `pollux broker-set config`, without a tier. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { runLine, type Said } from '../run-against.ts';

const NODES = '10.1.0.5:9876;10.2.0.5:9876;10.3.0.5:9876';
const directory = mkdtempSync(join(tmpdir(), 'pollux-broker-conf-'));
after(() => rmSync(directory, { recursive: true }));

const config = (...words: string[]): Promise<Said> =>
  runLine(['broker-set', 'config', '--name-servers', NODES, ...words], {
    fetch: () => assert.fail('the command asked a node'),
  });

function check(content: string | Buffer, ...words: string[]): Promise<Said> {
  const file = join(directory, 'broker.conf');
  writeFileSync(file, content);
  return config(file, ...words);
}

const ADVISED = (await config()).stdout;

test('the printed lines, appended to a file of fixed roles, pass the check', async () => {
  for (const words of [[], ['--without-plug-in'], ['--release', '5.3.3'], ['--brokers', 'x=1']]) {
    const { stdout } = await config(...words);
    const said = await check(`brokerRole=ASYNC_MASTER\nminInSyncReplicas=3${stdout}`, ...words);
    assert.match(said.stdout, /^\S+ has the advised settings\./, words.join(' '));
    assert.equal(said.exit, 0);
  }
});

test('the advice follows the release, the plug-in, the size and the policy', async () => {
  const cases: [words: string, minimum: string, housekeeping: boolean, plugIn: boolean][] = [
    ['--release V5_5_0', '1', false, true],
    ['--without-plug-in', '2', true, false],
    ['--release 5.3.3', '2', false, false],
    ['--release 5.6 --without-plug-in', '2', true, false],
    ['--release 5.3.3 --brokers a=1,b=1', '1', false, false],
    ['--release 5.3.3 --brokers a=1,b=1 --on-shortage block', '2', false, false],
    ['--without-plug-in --brokers a=1,b=1', '2', true, false],
    ['--without-plug-in --brokers a=1', '1', true, false],
  ];
  for (const [words, minimum, housekeeping, plugIn] of cases) {
    const { settings } = JSON.parse((await config('--json', ...words.split(' '))).stdout);
    assert.deepEqual(
      [settings.minInSyncReplicas, 'haHousekeepingInterval' in settings, settings.messageStorePlugIn],
      // An empty value is printed too, because it has to override an earlier line that names the plug-in.
      [minimum, housekeeping, plugIn ? 'pollux.rocketmq.LosslessPlugIn' : ''],
      words,
    );
  }
});

test('the lines without the plug-in switch it off in a file that had it', async () => {
  const { stdout } = await config('--without-plug-in');
  assert.equal((await check(ADVISED, '--without-plug-in')).exit, 1);
  assert.equal((await check(`${ADVISED}${stdout}`, '--without-plug-in')).exit, 0);
});

test("a misspelt name of the plug-in's class is not taken for another plug-in", async () => {
  const said = await check(`${ADVISED}messageStorePlugIn=pollux.rocketmq.LosslessPlugin\n`);
  assert.equal(said.exit, 1);
  assert.match(said.stdout, /^messageStorePlugIn=pollux\.rocketmq\.LosslessPlugIn$/m);
});

test('a minimum of two is right only where it stops no further writes', async () => {
  const exitWith = async (...words: string[]) =>
    (await check(`${ADVISED}minInSyncReplicas=2`, ...words)).exit;
  assert.equal(await exitWith(), 1);
  assert.equal(await exitWith('--brokers', 'a=2,b=2'), 0);
  assert.equal(await exitWith('--on-shortage', 'block'), 0);
});

test('a wrong value is shown with its line, its cost and the line that corrects it', async () => {
  const { stdout, stderr, exit } = await check(`${ADVISED}messageStorePlugIn=com.example.Tiered\n`);
  assert.match(
    stdout,
    /^PROBLEM {2}line 23: messageStorePlugIn is com\.example\.Tiered\. This line overrides line 11\./,
  );
  assert.match(stdout, /can acknowledge messages that are then lost/);
  assert.match(stdout, /^messageStorePlugIn=pollux\.rocketmq\.LosslessPlugIn,com\.example\.Tiered$/m);
  assert.match(stderr, /has 1 problem/);
  assert.equal(exit, 1);
});

test('a wrong period is only advice', async () => {
  const { stdout, exit } = await check(ADVISED.replace(/^syncBrokerMetadataPeriod.*$/m, ''));
  assert.match(stdout, /^advice {3}syncBrokerMetadataPeriod is not set, so it is 5000\. Set it to 1000\./);
  assert.equal(exit, 0);
});

test('every spelling that Java reads is accepted', async () => {
  const spellings = [
    ADVISED.replaceAll('\n', '\r\n'),
    ADVISED.replaceAll('\n', '\r'),
    ADVISED.replace(/^(\w+)=/gm, '  $1 : '),
    ADVISED.replace(/^(\w+)=/gm, '$1\t'),
    ADVISED.replaceAll(';', ';\\\n    ').replaceAll(':9876', '\\:9876'),
    ADVISED.replaceAll('=true', '=TRUE').replace('PlugIn\n', 'PlugIn  \n'),
    `\ufeff# 主节点\n! allAckInSyncStateSet=false \\\n${ADVISED.trim()}`,
    `${ADVISED}# a comment is not continued \\\nminInSync\\u0052eplicas=+1\nstorePathRootDir=C:\\\\users\\\\`,
  ];
  for (const text of spellings) assert.match((await check(text)).stdout, /has the advised settings/, text);
});

test('a line that looks right, but that the broker misreads, is explained', async () => {
  const line = 'allAckInSyncStateSet=true';
  const cases: [string | Buffer, RegExp][] = [
    [
      ADVISED.replace(line, `${line} `),
      /takes allAckInSyncStateSet as false, because the value ends with a space/,
    ],
    [ADVISED.replace(line, `${line} # safe`), /a comment needs a line of its own/],
    [ADVISED.replace(line, 'allAckInSyncStateSet="true"'), /cannot parse '"true"'/],
    [ADVISED.replace(line, line.toLowerCase()), /line 12: .*its key is not spelled exactly/],
    [ADVISED.replace(line, `storePathRootDir=D:\\\n${line}`), /allAckInSyncStateSet is not set/],
    [`\ufeffbrokerName=a${ADVISED}`, /line 1: The broker ignores brokerName, because a byte order mark/],
    [Buffer.from(`\ufeff${ADVISED}`, 'utf16le'), /UTF-16/],
    [Buffer.from(ADVISED, 'utf16le'), /Save the file as UTF-8/],
    [`${ADVISED}storePathRootDir=C:\\users`, /line 23: The broker does not start/],
    [ADVISED.replace(/;10.3.0.5:9876\nenable/, '\nenable'), /line 7: controllerAddr is/],
  ];
  for (const [content, expected] of cases) {
    const { stdout, exit } = await check(content);
    assert.match(stdout, expected);
    assert.equal(exit, 1, stdout);
  }
});

test('options that describe no set are refused with the cause', async () => {
  const cases: [string[], RegExp][] = [
    [['--release', '4.9.7'], /cannot fail over/],
    [['--release', 'latest'], /not a release/],
    [['--brokers', '3'], /Name each IDC once/],
    [['--name-servers', 'node-a'], /HOST:PORT/],
    [[join(directory, 'missing.conf')], /cannot read/],
  ];
  for (const [words, expected] of cases) {
    const { stderr, exit } = await config(...words);
    assert.match(stderr, expected);
    assert.equal(exit, 2);
  }
});
