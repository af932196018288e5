/** Servers and a Sentinel as people have set them up: odd names, slaves that follow a host name, a managed service. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before, test } from 'node:test';
import { Redis } from 'ioredis';
import type { GroupDetail } from '../../src/contract/groups.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { serverFor } from '../support/redis-group.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

const NAME = 'shop café:6379';
const GROUP = 'shop-cafe-6379';

let tier: Tier;
let master: RedisServer;
let slave: RedisServer;
let sentinel: RedisServer;

const pollux = (...line: readonly string[]) =>
  runPollux(line, { POLLUX_NODES: tier.urls.join(','), POLLUX_TOKEN: tier.token });
const adopt = (...line: readonly string[]) =>
  pollux('group', 'adopt', '--sentinel', sentinel.address, '--site', '127.0.0.1=idc-a', ...line);
const group = async (name = GROUP): Promise<GroupDetail> =>
  (await tier.call('GET', `/v1/groups/${name}`)).body as GroupDetail;

async function linked(server: RedisServer): Promise<void> {
  const client = server.client();
  await eventually('the slave has its link', async () => (await client.info()).includes('link_status:up'));
}

before(async () => {
  tier = await startTier();
  master = await startRedis({ config: ['repl-diskless-sync-delay 0'] });
  slave = await startRedis({ config: [`replicaof localhost ${master.port}`] });
  await linked(slave);
  const config = [
    `sentinel monitor "${NAME}" 127.0.0.1 ${master.port} 1`,
    `sentinel down-after-milliseconds "${NAME}" 45000`,
    `sentinel parallel-syncs "${NAME}" 3`,
    'sentinel monitor "not\\xffutf-8" 127.0.0.1 1 1',
  ];
  sentinel = await startRedis({ sentinel: true, config });
  const client = sentinel.client();
  await eventually('the Sentinel has heard the slave', async () =>
    String(await client.call('SENTINEL', 'SLAVES', NAME)).includes('master-host,localhost'),
  );
});

after(async () => {
  await tier.close();
  await Promise.all([sentinel, master, slave].map((server) => server.stop()));
});

test('an odd name is adopted with its settings, and one that cannot be stops no other', async () => {
  const planned = await adopt('--master', NAME, '--as', `${NAME}=shop`, '--plan');
  assert.equal(planned.code, 0, planned.stdout + planned.stderr);
  assert.match(planned.stdout, /^name +shop café:6379 +group shop; clients ask for shop café:6379$/m);
  assert.match(planned.stdout, /^down-after-milliseconds +45000 +busy timeout 45000 ms$/m);
  assert.equal((await adopt('--master', NAME, '--watch-only', '--on-shortage', 'degrade')).code, 0);
  const taken = await adopt('--policy', 'any-one', '--owner', 'shop');
  assert.deepEqual(
    [taken.code, taken.stdout],
    [1, `taken over and active: default/${GROUP}\n`],
    taken.stderr,
  );
  assert.match(taken.stderr, /master: not.utf-8; it stays with its Sentinels/);
  await eventually('the group is whole', async () => isWhole(await group()));
  const { patienceMs, policy, onShortage, owner } = await group();
  assert.deepEqual([patienceMs, policy, onShortage, owner], [45_000, 'any-one', 'degrade', 'shop']);
});

test('clients find it under its old name, in answers and events', async (t) => {
  const sentinels = tier.nodes.map(({ sentinelPort }) => ({ host: '127.0.0.1', port: sentinelPort }));
  const client = new Redis({ name: NAME, sentinels });
  const subscriber = new Redis({ ...sentinels[0] });
  for (const one of [client, subscriber]) t.after(() => one.disconnect());
  client.on('error', () => undefined);
  const events: string[] = [];
  subscriber.on('message', (_, text) => events.push(text));
  await eventually('the node takes a subscriber', () => subscriber.subscribe('+switch-master'));
  await eventually('a write is taken', () => client.set('key', 'value').catch(() => null));
  const moved = await pollux('group', 'switchover', GROUP);
  assert.equal(moved.code, 0, moved.stderr);
  await eventually('the switch is published', () => events.length > 0);
  assert.equal(events[0], `${NAME} 127.0.0.1 ${master.port} 127.0.0.1 ${slave.port}`);
  assert.equal(await client.get('key'), 'value');
});

test('the lines of a release give the Sentinel its name and settings back, with the new master', async () => {
  const { stdout } = await pollux('group', 'release', GROUP);
  const input = `${stdout.match(/SENTINEL .*/g)?.join('\n')}\n`;
  assert.equal(execFileSync('redis-cli', ['-p', String(sentinel.port)], { input }).toString(), 'OK\nOK\n');
  assert.match(
    String(await sentinel.client().call('SENTINEL', 'MASTER', NAME)),
    new RegExp(`port,${slave.port},.*down-after-milliseconds,45000,.*quorum,1,.*parallel-syncs,3`),
  );
});

test('servers that are declared by name and follow a number are fit', async (t) => {
  const first = await serverFor(t, { config: ['repl-diskless-sync-delay 0'] });
  await first.client().set('key', 'value');
  const second = await serverFor(t, { config: [`replicaof 127.0.0.1 ${first.port}`] });
  await linked(second);
  const added = await pollux(
    'group',
    'add',
    'named',
    '--server',
    `localhost:${first.port}@idc-a`,
    '--server',
    `localhost:${second.port}@idc-b`,
  );
  assert.equal(added.code, 0, added.stderr);
});

test('a managed service is refused as one, and can be watched', async (t) => {
  const config = ['CONFIG', 'REPLICAOF', 'SLAVEOF', 'ACL', 'SYNC'].map((name) => `rename-command ${name} ""`);
  const service = await serverFor(t, { config });
  const line = ['group', 'add', 'hosted', '--server', `${service.address}@idc-a`];
  const refused = await pollux(...line);
  assert.equal(refused.code, 1);
  assert.match(refused.stderr, /looks like a managed service.*--watch-only/);
  assert.equal((await pollux(...line, '--watch-only')).code, 0);
  const client = service.client();
  await eventually(
    'every node probes it',
    async () => String(await client.call('CLIENT', 'LIST')).split('cmd=info').length > tier.nodes.length,
  );
  await service.kill();
  await eventually('its death is judged', async () =>
    (await group('hosted')).alerts.some(({ code }) => code === 'wouldHave'),
  );
});
