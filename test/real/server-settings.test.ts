/** Servers of one group that differ in their settings. Each test has a group of its own on one tier. */
import assert from 'node:assert/strict';
import { appendFileSync } from 'node:fs';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import type { GroupDetail, GroupPlanAnswer } from '../../src/contract/groups.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { serverFor } from '../support/redis-group.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { ELECTION, repeatOn } from '../support/repeat-on.ts';
import { startTier, type Tier, type TierNode } from '../support/tier.ts';

longFile('operations');

const COMMON = ['user owner on nopass ~* &* +@all', 'repl-diskless-sync-delay 0'];
const SMALL = ['maxmemory 2mb', 'maxmemory-policy allkeys-lru'];
const KEYS = 300;

let tier: Tier;
/** A follower, so that every request also passes between nodes. */
let asked: TierNode;

before(async () => {
  tier = await startTier();
  const leader = await tier.leader();
  asked = tier.nodes.find((node) => node !== leader) ?? leader;
});
after(() => tier.close());

const pollux = (line: string, exitCode = 0): Promise<string> =>
  repeatOn([ELECTION], async () => {
    const { code, stdout, stderr } = await runPollux(line.split(' '), {
      POLLUX_NODES: asked.httpUrl,
      POLLUX_TOKEN: tier.token,
    });
    assert.equal(code, exitCode, stdout + stderr);
    return stdout + stderr;
  });

const asOwner = (server: RedisServer): Redis => server.client({ username: 'owner', password: 'any' });
const settingOf = async (server: RedisServer, name: string): Promise<string | undefined> =>
  ((await asOwner(server).config('GET', name)) as string[])[1];

async function fill(master: RedisServer, waitCount = 2): Promise<void> {
  const client = master.client();
  await eventually('the master takes writes', () => client.set('key-0', ''));
  await Promise.all(Array.from({ length: KEYS }, (_, key) => client.set(`key-${key}`, 'x'.repeat(10_000))));
  assert.ok((await client.wait(waitCount, 0)) >= waitCount);
}

async function groupOn(
  t: TestContext,
  name: string,
  configs: readonly (readonly string[])[] = [],
  terms = {},
) {
  const start = (position: number) => serverFor(t, { config: [...COMMON, ...(configs[position] ?? [])] });
  const [master, near, far] = await Promise.all([start(0), start(1), start(2)]);
  const replicas = [master, near, far].map((server) => ({
    site: server === far ? 'idc-b' : 'idc-a',
    endpoints: { client: server.address },
  }));
  const declaration = { name, replicas, onShortage: 'degrade', detectionMs: 5_000, cooldownMs: 0, ...terms };
  const post = async (path: string, body: object): Promise<string> =>
    JSON.stringify((await tier.call('POST', `/v1/groups${path}`, body, asked)).body);
  const until = (what: string, holds: (group: GroupDetail) => boolean): Promise<GroupDetail> =>
    eventually(`${name}: ${what}`, async () => {
      const group = (await tier.call('GET', `/v1/groups/${name}`, undefined, asked)).body as GroupDetail;
      return holds(group) && group;
    });
  const whole = () => until('whole', isWhole);
  return {
    master,
    near,
    far,
    until,
    whole,
    replicaOptions: replicas.map(({ site, endpoints }) => `--server ${endpoints.client}@${site}`).join(' '),
    order: (action: string, body: object) =>
      eventually(`${action} is answered`, async () => {
        const answer = await post(`/${name}/${action}`, body);
        return !answer.includes('"busy"') && answer;
      }),
    plan: async (more = {}): Promise<GroupPlanAnswer> =>
      JSON.parse(await post('', { ...declaration, ...more, plan: true })).plan,
    add: async () => {
      assert.match(await post('', declaration), /committed/);
      await whole();
    },
    alerts: (words: RegExp) =>
      until(String(words), ({ alerts }) => alerts.some(({ message }) => words.test(message))),
    nextMaster: async () => (await until('another epoch', ({ epoch }) => epoch > 1)).master?.address,
  };
}

describe('settings of servers', { concurrency: 3 }, () => {
  test('drift is an alert, and its remedy ends it', async (t) => {
    const { near, far, add, alerts, until } = await groupOn(t, 'drift');
    await add();
    await asOwner(near).config('SET', 'notify-keyspace-events', 'Ex');
    await far.kill();
    appendFileSync(far.configFile, `${SMALL.join('\n')}\n`);
    await far.start();
    await alerts(/drift-3 .*maxmemory is 2097152 here.*pollux group align drift\..*--set maxmemory=2097152/);
    await alerts(/drift-2 .*notify-keyspace-events/);
    assert.match(await pollux('group align drift --plan'), /drift-3:\n {2}- align: maxmemory /);
    assert.equal(await settingOf(far, 'maxmemory'), '2097152');
    await pollux('group align drift');
    assert.doesNotMatch(far.fileText(), /maxmemory 2mb/);
    assert.match(far.fileText(), /^replicaof 127.0.0.1 1$/m);
    await until('no alert', (group) => group.alerts.length === 0);
  });

  test('a setting is changed for good, also on a master that boots from its old file', async (t) => {
    const { master, near, add, order, until } = await groupOn(t, 'grown', [SMALL, SMALL, SMALL]);
    await add();
    await pollux('group align grown --set maxmemory=64mb --set hz=20');
    assert.match(near.fileText(), /^maxmemory 64mb$/m);
    await fill(master);
    for (const [set, refusal] of [
      [{ maxmemory: '1m' }, /would evict acknowledged keys at once/],
      [{ hz: '30', timeout: 'soon' }, /grown-1 did not confirm/],
      [{ 'min-replicas-to-write': '0' }, /pollux sets it itself/],
      [{ dir: 'elsewhere' }, /belongs to one host/],
      [{ requirepass: 'secret' }, /users and passwords/],
      [{ databases: '4' }, /only when it starts/],
      [{ 'replica-priority': '0' }, /name one with --server/],
      [{ constructor: '1' }, /does not know it/],
    ] as const)
      assert.match(await order('align', { set }), refusal);
    assert.match(master.fileText(), /^maxmemory 2mb$/m);
    await master.kill();
    await master.start();
    await until('all files written', ({ replicas }) =>
      replicas.every((one) => one.alignmentPending !== true),
    );
    assert.match(master.fileText(), /^maxmemory 64mb$/m);
    assert.equal(await settingOf(master, 'hz'), '20');
    assert.equal(await near.client().dbsize(), KEYS);
  });

  test('what would lose data is refused, or carried into memory and files', async (t) => {
    const model = ['maxmemory 64mb', 'notify-keyspace-events Ex'];
    const { near, far, replicaOptions } = await groupOn(t, 'small', [model, SMALL, ['appendonly yes']]);
    const line = `group add small ${replicaOptions} --detection 5s`;
    assert.match(await pollux(line, 1), /small-2: maxmemory is 2097152 here.*--align-settings/);
    assert.match(await pollux(`${line} --align-settings --plan`), /align: notify-keyspace-events/);
    assert.equal(await settingOf(near, 'maxmemory'), '2097152');
    await pollux(`${line} --align-settings`);
    assert.equal(await settingOf(near, 'maxmemory-policy'), 'noeviction');
    assert.match(near.fileText(), /^maxmemory 64mb$/m);
    assert.match(far.fileText(), /^notify-keyspace-events "xE"$/m);
    assert.equal(await settingOf(far, 'appendonly'), 'yes');
  });

  test('a watched group is aligned when it is taken; fewer databases cannot be', async (t) => {
    const fewer = await groupOn(t, 'fewer', [[], ['databases 2']]);
    assert.match(
      (await fewer.plan({ alignSettings: true })).problems[0]?.message ?? '',
      /write databases 16 into its file/,
    );
    const { master, near, far, add, order } = await groupOn(t, 'taken', [[], SMALL], { watchOnly: true });
    for (const slave of [near, far]) await slave.client().replicaof('127.0.0.1', master.port);
    await add();
    assert.match(
      await order('take', { preferredMaster: 'taken-2', alignSettings: true }),
      /begin with taken-1/,
    );
    assert.match(await order('take', {}), /preflightFailed/);
    assert.match(await order('take', { alignSettings: true }), /committed/);
    await eventually('its file has no limit', () => !near.fileText().includes('maxmemory 2mb'));
  });

  test('a slave that has just drifted is aligned before its promotion', async (t) => {
    const { master, near, far, add, nextMaster } = await groupOn(t, 'sudden');
    await add();
    await fill(master);
    for (const slave of [near, far])
      await asOwner(slave).call('CONFIG', 'SET', ...SMALL.join(' ').split(' '));
    await master.kill();
    const promoted = (await nextMaster()) === near.address ? near : far;
    assert.equal(await settingOf(promoted, 'maxmemory'), '0');
    assert.equal(await promoted.client().dbsize(), KEYS);
    await eventually('the history tells of it', async () =>
      /sudden-\d got maxmemory 0/.test(
        JSON.stringify((await tier.call('GET', '/v1/history?group=sudden')).body),
      ),
    );
  });

  test('a slave that has evicted by itself is not promoted', async (t) => {
    const { master, near, far, add, alerts, order, nextMaster } = await groupOn(t, 'holes');
    await add();
    await fill(master);
    await asOwner(near).call(
      'CONFIG',
      'SET',
      'replica-ignore-maxmemory',
      'no',
      ...SMALL.join(' ').split(' '),
    );
    await alerts(/holes-2 .*evicted keys by itself/);
    assert.match(await order('align', {}), /committed/);
    assert.match(await order('failover', { to: 'holes-2' }), /holes-2 is not promoted.*--unsafe/);
    await master.kill();
    assert.equal(await nextMaster(), far.address);
    assert.equal(await far.client().dbsize(), KEYS);
  });

  test('priority 0 waits for an operator where it alone has the newest writes', async (t) => {
    const group = await groupOn(t, 'never', [[], ['replica-priority 0']], { policy: 'any-one' });
    const { master, near, far, order } = group;
    assert.equal((await group.plan()).survives[0]?.outcome, 'stop');
    await group.add();
    assert.match(await order('switchover', { to: 'never-2' }), /replica-priority 0/);
    far.signal('SIGSTOP');
    await asOwner(master).call('CLIENT', 'KILL', 'USER', 'repl-never-3');
    await fill(master, 1);
    await master.kill();
    far.signal('SIGCONT');
    await group.alerts(/replica-priority 0.*pollux group failover never --to never-2$/);
    assert.match(await order('failover', { to: 'never-2' }), /moveStarted/);
    assert.equal(await group.nextMaster(), near.address);
    assert.equal(await near.client().dbsize(), KEYS);
  });

  test('priority and announcement hold, also when they change', async (t) => {
    const { near, far, add, order } = await groupOn(t, 'shy', [[], ['replica-announced no']]);
    await add();
    await pollux('topic add shy --queues shy=1');
    const sentinel = new Redis(asked.sentinelPort, '127.0.0.1', { enableReadyCheck: false });
    t.after(() => sentinel.disconnect());
    const shows = (shown: RedisServer, hidden: RedisServer) =>
      eventually(`only ${shown.address} is shown`, async () =>
        [await sentinel.call('SENTINEL', 'REPLICAS', 'shy'), (await tier.call('GET', '/v1/routes/shy')).body]
          .map((answer) => JSON.stringify(answer))
          .every((text) => text.includes(shown.address) && !text.includes(hidden.address)),
      );
    await shows(far, near);
    await asOwner(near).config('SET', 'replica-announced', 'yes');
    await pollux('group align shy --server shy-3 --set replica-announced=no --set replica-priority=5');
    await shows(near, far);
    assert.match(far.fileText(), /^replica-priority 5$/m);
    assert.match(await pollux('group show shy'), /shy-3 .*not announced.*replica-priority 5/);
    await eventually('it is preferred', async () =>
      /choose shy-3: its replica-priority/.test(await order('switchover', { plan: true })),
    );
  });
});
