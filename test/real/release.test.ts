/** Servers as operators harden them, from `group add` over failovers and restarts to `group release`. */
import assert from 'node:assert/strict';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { eventually } from '../support/eventually.ts';
import { beginSwitchover, isWhole } from '../support/ground.ts';
import { runPollux } from '../support/pollux-process.ts';
import { serverFor } from '../support/redis-group.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

const ADMIN = { username: 'operator', password: 'password-of-the-operator' };
const USERS = [
  `user operator on >${ADMIN.password} ~* &* +@all`,
  'user copier on >password-of-the-copier +psync +replconf +ping',
  'user shop on >password-of-the-shop ~shop:* +@read +@write (~cart:* +get)',
];
const SETTINGS = [
  'min-replicas-*',
  'repl-backlog-ttl',
  'repl-ping-replica-period',
  'replica-serve-stale-data',
];

let tier: Tier;

before(async () => {
  tier = await startTier({
    configuration: {
      redis: {
        steeringSecret: { file: 'steering-secret' },
        admin: { username: ADMIN.username, password: { environment: 'ADMIN_PASSWORD' } },
      },
    },
    environment: { ADMIN_PASSWORD: ADMIN.password },
  });
});
after(() => tier.close());

async function pollux(...words: string[]): Promise<string> {
  const ran = await runPollux(words, { POLLUX_NODES: tier.urls.join(','), POLLUX_TOKEN: tier.token });
  assert.equal(ran.code, 0, ran.stderr);
  return ran.stdout;
}

async function ask(server: RedisServer, name: string, ...words: string[]): Promise<unknown> {
  const client = server.client({ ...ADMIN, retryStrategy: null });
  return await client.call(name, ...words).finally(() => client.disconnect());
}

const usersAndSettings = async (server: RedisServer) => ({
  // Redis adds this flag to a user that it reads from a file. Each process of 7.0 has its own order of commands.
  users: String(await ask(server, 'ACL', 'LIST'))
    .replaceAll(' sanitize-payload', '')
    .split(',')
    .map((line) => line.split(' ').sort().join(' ')),
  settings: String(await ask(server, 'CONFIG', 'GET', ...SETTINGS))
    .match(/[^,]+,[^,]+/g)
    ?.sort(),
});

async function replicatingServers(t: TestContext, linesOf: (position: number) => readonly string[]) {
  const start = (position: number, more: readonly string[]) =>
    serverFor(t, { config: ['repl-diskless-sync-delay 0', ...more, ...linesOf(position)] });
  const master = await start(0, []);
  const follow = [
    `replicaof 127.0.0.1 ${master.port}`,
    'masteruser copier',
    'masterauth password-of-the-copier',
  ];
  const servers = [master, await start(1, follow), await start(2, follow)] as const;
  await replicates(master, 2);
  return servers;
}

const replicates = (master: RedisServer, slaves: number) =>
  eventually(`${slaves} slaves follow ${master.address}`, async () => {
    const info = String(await ask(master, 'INFO', 'replication'));
    return info.includes('role:master') && info.match(/state=online/g)?.length === slaves;
  });

function fileWith(name: string, lines: readonly string[]): string {
  const file = join(tier.directory, name);
  writeFileSync(file, `${lines.join('\n')}\n`);
  return file;
}

const declare = (name: string, servers: readonly RedisServer[], more: object = {}) =>
  tier.call('POST', '/v1/groups', {
    name,
    onShortage: 'degrade',
    detectionMs: 10_000,
    replicas: servers.map(({ address }, at) => ({
      site: at < 2 ? 'idc-a' : 'idc-b',
      endpoints: { client: address },
    })),
    ...more,
  });

const whole = (name: string, epoch = 1) =>
  eventually(`${name} is whole`, async () => {
    const group = groupDetailSchema.parse((await tier.call('GET', `/v1/groups/${name}`)).body);
    return group.epoch >= epoch && isWhole(group);
  });

async function manage(name: string, servers: readonly RedisServer[], more: object = {}): Promise<void> {
  const { status, body } = await declare(name, servers, more);
  assert.equal(status, 201, JSON.stringify(body));
  await whole(name);
}

async function restart(...servers: readonly RedisServer[]): Promise<void> {
  for (const server of servers) await server.kill().then(() => server.start());
}

const alerts = (words: RegExp, isUp = true) =>
  eventually(`an alert like ${words} is ${isUp ? 'up' : 'gone'}`, async () => {
    const { body } = await tier.call('GET', '/v1/status');
    return words.test(JSON.stringify(body)) === isUp;
  });

async function givesEverythingBack(t: TestContext): Promise<void> {
  const lines = [
    ...USERS,
    'user default on nopass ~public:* +get +ping',
    'min-replicas-to-write 1',
    'repl-backlog-ttl 77',
  ];
  const servers = await replicatingServers(t, () => lines);
  const found = await Promise.all(servers.map(usersAndSettings));
  await manage('hardened', servers);
  await beginSwitchover(tier, 'hardened', 'hardened-3');
  await whole('hardened', 2);
  const backup = join(tier.directory, 'hardened.backup');
  await pollux('tier', 'backup', backup);
  const plan = await pollux('group', 'release', 'hardened', '--plan');
  assert.match(plan, /user copier gets its commands back: .*\+psync/);
  assert.doesNotMatch(plan + readFileSync(backup, 'latin1'), /password-of-the/);
  assert.match(await pollux('group', 'release', 'hardened'), /3 of 3 servers are given back/);
  await replicates(servers[2], 2);
  assert.deepEqual(await Promise.all(servers.map(usersAndSettings)), found);
  await restart(...servers.toReversed());
  await replicates(servers[2], 2);
  assert.deepEqual(await Promise.all(servers.map(usersAndSettings)), found);
}

async function learnsOfIncludes(t: TestContext): Promise<void> {
  const include = `include ${fileWith('some-users.conf', USERS.slice(1))}`;
  const servers = await replicatingServers(t, () => [...USERS.slice(0, 1), include]);
  const found = await Promise.all(servers.map(usersAndSettings));
  assert.match(JSON.stringify((await declare('mixed', servers, { plan: true })).body), /usersMayBeIncluded/);
  await manage('mixed', servers);
  await restart(servers[1]);
  await eventually('the restart has shown the included users', async () => {
    const { body } = await tier.call('GET', '/v1/groups/mixed/release');
    return JSON.stringify(body).includes('included files declare copier, shop');
  });
  await servers[2].kill();
  assert.match(
    await pollux('group', 'release', 'mixed'),
    /2 of 3 servers[\s\S]*mixed-3 .* is not given back/,
  );
  await alerts(/mixed-3 \S+ is not given back/);
  await servers[2].start();
  await alerts(/mixed-3 \S+ is not given back/, false);
  await restart(...servers);
  await replicates(servers[0], 2);
  assert.deepEqual(await Promise.all(servers.map(usersAndSettings)), found);
}

async function stopsAtAnUnwritableFile(t: TestContext): Promise<void> {
  const include = `include ${fileWith('all-users.conf', USERS)}`;
  const servers = await replicatingServers(t, () => [include]);
  const [master, first, second] = servers;
  const masterFile = master.fileText();
  const whileUnwritable = async <Value>(work: () => Promise<Value>): Promise<Value> => {
    renameSync(second.directory, `${second.directory}-away`);
    return await work().finally(() => renameSync(`${second.directory}-away`, second.directory));
  };
  const refused = await whileUnwritable(() => declare('told', servers, { usersIn: 'include' }));
  assert.match(JSON.stringify(refused.body), /told-3: .* cannot be written/);
  assert.equal(master.fileText(), masterFile);
  await restart(first);
  await replicates(master, 2);
  await manage('told', servers, { usersIn: 'include' });
  assert.match(await whileUnwritable(() => pollux('group', 'release', 'told')), /told-3 .* notWritable/);
  assert.match(await pollux('group', 'release', 'told'), /3 of 3 servers are given back/);
  await restart(...servers);
  await replicates(master, 2);
}

async function noticesAnOverriddenFence(t: TestContext): Promise<void> {
  const servers = await replicatingServers(t, (at) => [
    ...USERS,
    `include ${fileWith(`role-${at}.conf`, [])}`,
  ]);
  await manage('overridden', servers);
  fileWith('role-1.conf', [`replicaof 127.0.0.1 ${servers[0].port}`]);
  await restart(servers[1]);
  await alerts(/overridden-2 \S+ booted without its fence/);
  fileWith('role-1.conf', []);
  await restart(servers[1]);
  await alerts(/overridden-2 \S+ booted without its fence/, false);
  assert.match(servers[1].fileText(), /^user shop /m, 'the restart has shown that no user is included');
}

async function survivesAclLoad(t: TestContext): Promise<void> {
  const lines = [...USERS, 'user default off'];
  const servers = await replicatingServers(t, (at) => [`aclfile ${fileWith(`${at}.acl`, lines)}`]);
  const found = await Promise.all(servers.map(usersAndSettings));
  await manage('loaded', servers);
  await replicates(servers[0], 2);
  // Redis 7.0 ends the connection that asks.
  await ask(servers[0], 'ACL', 'LOAD').catch(() => undefined);
  // A grant may come before the check that would raise an alert.
  await eventually('the grants are back', async () =>
    String(await ask(servers[0], 'ACL', 'USERS')).includes('repl-'),
  );
  await replicates(servers[0], 2);
  await pollux('group', 'release', 'loaded');
  await restart(...servers);
  await replicates(servers[0], 2);
  assert.deepEqual(await Promise.all(servers.map(usersAndSettings)), found);
}

describe('files and releases', { concurrency: true }, () => {
  test(
    'after a move, users and settings are as found, and the former master replicates',
    givesEverythingBack,
  );
  test(
    'included users keep no server from starting, and a server that is away is given back later',
    learnsOfIncludes,
  );
  test(
    'a file that cannot be written stops an adoption early, and a release until it is repeated',
    stopsAtAnUnwritableFile,
  );
  test('an included file that overrides the fence raises an alert', noticesAnOverriddenFence);
  test('an aclfile can be loaded again, and is given back', survivesAclLoad);
});
