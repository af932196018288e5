/** The life of a group with outside replicas, a backup and an exporter, from its plan to its release. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { promisify } from 'node:util';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { must } from '../../src/core/primitives/assert.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

let tier: Tier;
const servers: RedisServer[] = [];
let members: readonly [RedisServer, RedisServer, RedisServer];
/** Outside replicas: one of the master, and one of a slave that asks for a password. */
let reports: RedisServer;
let locked: RedisServer;
const LOCK = { password: 'of-the-locked-replica' };

async function start(...config: readonly string[]): Promise<RedisServer> {
  const server = await startRedis({ config: ['repl-diskless-sync-delay 0', ...config] });
  servers.push(server);
  return server;
}

const replicaOf = ({ port }: RedisServer): string => `replicaof 127.0.0.1 ${port}`;

before(async () => {
  const first = await start();
  members = [first, await start(replicaOf(first)), await start(replicaOf(first))];
  reports = await start(replicaOf(first), 'masteruser default', 'masterauth former');
  locked = await start(replicaOf(members[1]), `requirepass ${LOCK.password}`);
  tier = await startTier();
  for (const server of servers) await receives(server, first);
});

after(async () => {
  await tier.close();
  await Promise.all(servers.map((server) => server.stop()));
});

async function pollux(...line: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runPollux(line, {
    POLLUX_NODES: tier.urls.join(','),
    POLLUX_TOKEN: tier.token,
  });
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

const group = async () => groupDetailSchema.parse((await tier.call('GET', '/v1/groups/orders')).body);
const fileOf = (name: string): string => join(tier.directory, name);
const passwordOf = (name: string): string => readFileSync(fileOf(name), 'utf8').trim();

let serial = 0;
async function receives(reader: RedisServer, master: RedisServer): Promise<void> {
  serial += 1;
  const writing = master.client();
  const reading = reader.client(reader === locked ? LOCK : {});
  await eventually('the master takes a write', () => writing.set('serial', serial));
  await eventually(
    `${reader.address} receives`,
    async () => (await reading.get('serial')) === String(serial),
  );
  for (const client of [writing, reading]) client.disconnect();
}

async function redisCli({ port }: RedisServer, user: string, ...line: readonly string[]): Promise<string> {
  const env = { ...process.env, REDISCLI_AUTH: passwordOf(user.replace(/.*-/, '')) };
  const { stdout, stderr } = await promisify(execFile)(
    'redis-cli',
    ['-p', String(port), '--user', user, ...line],
    { env },
  );
  return stderr + stdout;
}

const backUp = (server: RedisServer) =>
  redisCli(server, 'pollux-reader-backup', '--rdb', fileOf('backup.rdb'));
const asExporter = (server: RedisServer, ...line: readonly string[]) =>
  redisCli(server, 'pollux-exporter-metrics', ...line);
const admitsExporter = async (server: RedisServer) => (await asExporter(server, 'PING')) === 'PONG\n';

test('the plan names every reader, and an outside replica goes on receiving', async () => {
  const client = members[0].client();
  await Promise.all([client.slowlog('LEN'), client.save()]);
  const add = ['group', 'add', 'orders', '--on-shortage', 'degrade', '--detection', '5s'];
  add.push(...members.flatMap(({ address }, at) => ['--server', `${address}@${at < 2 ? 'idc-a' : 'idc-b'}`]));
  const plan = await pollux(...add, '--plan');
  const named = [...plan.matchAll(/The replica (\S+) replicates/g)].map(([, address]) => address);
  assert.deepEqual(named, [reports.address, locked.address]);
  assert.match(plan, /reader add orders backup --stream/);
  assert.match(plan, /reader add orders metrics --exporter/);
  await pollux(...add);
  await receives(reports, members[0]);
});

test('a backup reads from slaves only; an exporter reads all servers, but no password', async () => {
  await pollux('group', 'reader', 'add', 'orders', 'backup', '--stream', '--out', fileOf('backup'));
  await pollux('group', 'reader', 'add', 'orders', 'metrics', '--exporter', '--out', fileOf('metrics'));
  for (const server of members) await eventually('the exporter logs in', () => admitsExporter(server));
  await eventually('a backup is taken', () => backUp(members[1]));
  assert.match(readFileSync(fileOf('backup.rdb'), 'latin1'), /serial/);
  await assert.rejects(backUp(members[0]), /WRONGPASS/);
  for (const line of ['INFO ALL', 'SLOWLOG GET 1', 'LATENCY LATEST', 'CLIENT LIST', 'STRLEN serial'])
    assert.doesNotMatch(await asExporter(members[1], ...line.split(' ')), /^NOPERM/);
  for (const line of ['CONFIG GET *', 'SET a b', 'GET serial'])
    assert.match(await asExporter(members[1], ...line.split(' ')), /^NOPERM/);
});

test('a replica that asks for a password has an alert, whose command ends the trouble', async () => {
  const cutOff = async () =>
    (await group()).alerts.find(({ message }) => message.includes(locked.address))?.message ?? null;
  const [, command = ''] = /login there: pollux (.*) FILE/.exec(await eventually('an alert', cutOff)) ?? [];
  assert.match(await pollux('group', 'reader', 'list', 'orders'), /cannot be pointed to a slave/);
  const printed = await pollux(...command.split(' '), fileOf('locked'));
  const [, rules = ''] = /ACL (SETUSER .*)/.exec(printed) ?? [];
  await locked.client(LOCK).call('ACL', ...rules.replace('PASSWORD', passwordOf('locked')).split(' '));
  await receives(locked, members[0]);
  await eventually('the alert ends', async () => (await cutOff()) === null);
});

let master: RedisServer;

test('readers go on through a failover and restarts, and never count for WAIT', async () => {
  await eventually('the group is whole', async () => isWhole(await group()));
  await Promise.all([members[0].kill(), reports.kill()]);
  master = await eventually('another master', async () => {
    const now = await group();
    return members.slice(1).find(({ address }) => address === now.master?.address) ?? null;
  });
  await reports.start();
  for (const reader of [reports, locked]) await receives(reader, master);
  const client = master.client();
  await client.set('counted', '1');
  assert.ok((await client.wait(2, 200)) <= 1);
  await assert.rejects(backUp(master), /WRONGPASS/);
  await members[0].start();
  await eventually('the exporter logs in', () => admitsExporter(members[0]));
  await eventually('a backup is taken', () => backUp(members[0]));
});

test('neither the state nor a log holds a password or its hash', async () => {
  await pollux('tier', 'backup', fileOf('state'));
  const texts = [fileOf('state'), ...tier.nodes.map(({ logFile }) => logFile)].map((file) =>
    readFileSync(file, 'latin1'),
  );
  assert.match(must(texts[0], 'the state'), /sealedPassword/);
  for (const password of ['backup', 'metrics', 'locked'].map(passwordOf))
    for (const secret of [password, createHash('sha256').update(password).digest('hex')])
      assert.ok(!texts.join().includes(secret));
});

test('a removed reader loses its user; a release gives a replica its former login back', async () => {
  await pollux('group', 'reader', 'remove', 'orders', 'metrics');
  for (const server of members)
    await eventually('the user is gone', async () => !(await admitsExporter(server)));
  await pollux('group', 'release', 'orders');
  const own = reports.client();
  await eventually('it follows the master', async () =>
    (await own.info('replication')).includes(`master_port:${master.port}`),
  );
  assert.match(JSON.stringify(await own.config('GET', 'masterauth')), /"former"/);
  await receives(reports, master);
});
