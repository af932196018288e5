/** All servers of a group end together. The group goes on by itself where their disks allow it, and else by an operator's word. */
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { AdminClient } from '../../src/sdk/admin-client.ts';
import { ANSWER_TIMEOUT_MS, eventually as lookOften, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { isWhole, taken } from '../support/ground.ts';
import { runPollux } from '../support/pollux-process.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

const WRITES = 50;
const ALWAYS = ['appendonly yes', 'appendfsync always'];

/** Several tests wait at once, and their questions must not keep the nodes busy. */
const eventually: typeof lookOften = (what, look) => lookOften(what, () => pause(200).then(look));

let tier: Tier;
let admin: AdminClient;
const started: RedisServer[] = [];

before(async () => {
  tier = await startTier();
  admin = new AdminClient({ nodes: tier.urls, token: tier.token, timeoutMs: ANSWER_TIMEOUT_MS });
});

after(async () => {
  await tier.close();
  await Promise.all(started.map((server) => server.stop()));
});

const pollux = (...words: readonly string[]) =>
  runPollux(words, { POLLUX_NODES: tier.urls.join(','), POLLUX_TOKEN: tier.token });
const shown = async (group: string) => taken(await admin.call('groupGet', { parameters: { group } }), group);

const whole = (group: string, epoch: number) =>
  eventually(`${group} is whole in epoch ${epoch} or later`, async () => {
    const answer = await admin.call('groupGet', { parameters: { group } });
    return answer.ok && answer.value.epoch >= epoch && isWhole(answer.value);
  });

const alerted = (group: string, text: RegExp) =>
  eventually(
    `an alert like ${text}`,
    async () => (await shown(group)).alerts.find(({ message }) => text.test(message)) ?? null,
  );

const hasMembers = (group: string, count: number) =>
  eventually(`${group} has ${count} members`, async () => {
    const { syncSets } = await shown(group);
    return syncSets.length === 1 && syncSets[0]?.members.length === count;
  });

/** Resolves once the slaves hold the writes, and the leader has seen them on the master. */
async function write(group: string, master: RedisServer, prefix: string, slaves: number): Promise<void> {
  const client = master.client();
  await eventually('the master takes writes', () => client.set(`${prefix}-0`, 'yes').catch(() => null));
  for (let key = 1; key < WRITES; key += 1) await client.set(`${prefix}-${key}`, 'yes');
  assert.equal(await client.wait(slaves, WAIT_LIMIT_MS), slaves);
  const keys = await client.dbsize();
  await eventually('the leader has seen the writes', async () => {
    const plan = await admin.call('failoverPlan', { parameters: { group }, body: {} });
    return plan.ok && plan.value.servers.filter(({ holds }) => holds?.keys === keys).length > slaves;
  });
}

/** A master, a slave beside it and one in the other IDC, with `WRITES` keys each. */
async function declare(name: string, config: readonly string[], onShortage: 'block' | 'degrade' = 'degrade') {
  const start = () => startRedis({ config: ['repl-diskless-sync-delay 0', ...config] });
  const servers = [await start(), await start(), await start()] as const;
  started.push(...servers);
  const replicas = servers.map(({ address }, index) => ({
    site: index < 2 ? 'idc-a' : 'idc-b',
    endpoints: { client: address },
  }));
  const body = { name, replicas, policy: 'cross-idc', onShortage, detectionMs: 2_000 } as const;
  await eventually(`${name} is added`, async () => (await admin.call('groupAdd', { body })).ok);
  await whole(name, 1);
  for (const client of servers.slice(1).map((server) => server.client()))
    await eventually('a slave has written its first file', async () =>
      /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0.*master_link_status:up/s.test(await client.info()),
    );
  await write(name, servers[0], 'first', 2);
  return servers;
}

async function cutPower(servers: readonly RedisServer[]): Promise<void> {
  for (const server of servers) server.signal('SIGSTOP');
  await Promise.all(servers.map((server) => server.kill()));
}

const startAll = (servers: readonly RedisServer[]) => Promise.all(servers.map((server) => server.start()));

async function hold(servers: readonly RedisServer[], keys: number): Promise<void> {
  for (const client of servers.map((server) => server.client()))
    await eventually(
      `a server holds ${keys} keys`,
      async () => (await client.dbsize().catch(() => null)) === keys,
    );
}

function copyFiles({ directory }: RedisServer, from: string, to: string): void {
  rmSync(join(directory, to), { recursive: true, force: true });
  cpSync(join(directory, from), join(directory, to), { recursive: true });
}

async function restartsByItself(name: string, config: readonly string[]): Promise<void> {
  const servers = await declare(name, config, 'block');
  for (const server of servers) process.kill(server.pid(), 'SIGTERM');
  await eventually('all have ended', () => servers.every((server) => !server.isRunning()));
  const { epoch } = await shown(name);
  await startAll(servers);
  await eventually('the history claims no proof', async () => {
    const { records } = taken(await admin.call('historyList', { query: { group: name } }), 'history');
    return records.some(({ outcome, loss }) => outcome === 'completed' && loss.predictedBytes === null);
  });
  await whole(name, epoch + 1);
  await hold(servers, WRITES);
}

describe('after a restart of all servers', { concurrency: true }, () => {
  test('files that sync every write need no operator', () => restartsByItself('always', ALWAYS));
  test('nor do files that sync every second', () => restartsByItself('everysec', ['appendonly yes']));
  test('nor do snapshots saved at shutdown', () => restartsByItself('snapshots', ['save 3600 1']));

  test('a lone master goes on with its own disk, and not with an older one', async () => {
    const [master, ...slaves] = await declare('lone', ALWAYS);
    await cutPower(slaves);
    await hasMembers('lone', 0);
    copyFiles(master, 'appendonlydir', 'older');
    await write('lone', master, 'alone', 0);
    await master.kill();
    copyFiles(master, 'appendonlydir', 'own');
    copyFiles(master, 'older', 'appendonlydir');
    await master.start();
    const { message } = await alerted('lone', /lone-1 has an append-only file that is \d+ bytes shorter/);
    assert.doesNotMatch(message, /lone-1: does not answer|Bring lone-1/);
    await master.kill();
    copyFiles(master, 'own', 'appendonlydir');
    await master.start();
    await write('lone', master, 'again', 0);
    await hold([master], 3 * WRITES);
  });

  test('--unsafe takes the member, and not the server that was away', async () => {
    const [master, away, member] = await declare('least', ALWAYS);
    await away.kill();
    await hasMembers('least', 1);
    await write('least', master, 'paid', 1);
    await cutPower([master, member]);
    await startAll([away, member]);
    await alerted(
      'least',
      /least-2 \(not in the last sync set\) holds 50 keys.*least-3 \(in the last sync set\) holds 100 keys.*Bring least-1 back/,
    );
    const plan = await pollux('group', 'failover', 'least', '--unsafe', '--plan');
    assert.match(
      plan.stdout,
      /least-3 +idc-b +in the last sync set +yes +0 +100 +\d+.*new master: +least-3/s,
    );
    assert.equal((await shown('least')).epoch, 1);
    const forced = await pollux('group', 'failover', 'least', '--unsafe', '--reason', 'power cut');
    assert.equal(forced.code, 0, forced.stderr);
    assert.match(forced.stdout, /least-3 at offset 0; retained: least-1, least-2/);
    await hold([member], 2 * WRITES);
  });
});

test('the only copy outlives a wrong choice and a restart of the nodes, and can still be chosen', async () => {
  const servers = await declare('wrong', ALWAYS, 'block');
  const [master, wiped, member] = servers;
  await cutPower(servers);
  rmSync(join(wiped.directory, 'appendonlydir'), { recursive: true });
  await wiped.start();
  await alerted('wrong', /wrong-2 is empty, and wrong-1 or wrong-3 may hold the data/);
  assert.match((await pollux('group', 'failover', 'wrong', '--unsafe')).stderr, /unprovable: .*--to SERVER/);
  assert.equal((await pollux('group', 'failover', 'wrong', '--unsafe', '--to', 'wrong-2')).code, 0);
  await Promise.all(tier.nodes.map((node) => node.stop()));
  await Promise.all([...tier.nodes.map((node) => node.start()), startAll([master, member])]);
  await alerted(
    'wrong',
    /wrong-1 .* is retained.*holds 50 keys.*--on-shortage degrade.*server resync wrong wrong-1/,
  );
  assert.match((await pollux('server', 'resync', 'wrong', 'wrong-2')).stderr, /is not retained/);
  assert.equal((await pollux('server', 'resync', 'wrong', 'wrong-3')).code, 0);
  await hold([member], 0);
  assert.equal(await master.client().dbsize(), WRITES);

  const undone = await pollux('group', 'failover', 'wrong', '--unsafe', '--to', 'wrong-1');
  assert.equal(undone.code, 0, undone.stderr);
  await hold(servers, WRITES);
  await eventually('no alert is left', async () => (await shown('wrong')).alerts.length === 0);
});
