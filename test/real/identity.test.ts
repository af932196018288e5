/** Whose server answers at an address: files that are put back, addresses that are given out again, and a second tier. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually, WAIT_LIMIT_MS } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { freePort } from '../support/ports.ts';
import { serverFor } from '../support/redis-group.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

const PASSWORD = 'the-password-of-the-operator';
const ADMIN = { username: 'admin', password: PASSWORD };
const ADMIN_LINE = `user admin on >${PASSWORD} ~* &* +@all`;
const AOF = ['appendonly yes', 'appendfsync always'];
/** A request that was repeated finds its work done. */
const TAKEN = /The server is taken|nothing to do/;
const FENCE = /^replicaof 127.0.0.1 1$/m;

let tier: Tier;

const newTier = (): Promise<Tier> =>
  startTier({
    configuration: {
      redis: {
        steeringSecret: { file: 'steering-secret' },
        admin: { username: 'admin', password: { environment: 'SERVER_PASSWORD' } },
      },
    },
    environment: { SERVER_PASSWORD: PASSWORD },
  });

before(async () => {
  tier = await newTier();
});
after(() => tier?.close());

async function pollux(line: string, of = tier): Promise<string> {
  const env = { POLLUX_NODES: of.urls.join(','), POLLUX_TOKEN: of.token };
  return eventually(`pollux ${line} finds the leader free`, async () => {
    const { stdout, stderr } = await runLine(line.split(' '), { env });
    return /\b(busy|timedOut|brokerUnreachable|not?Leader)\b/.test(stderr) ? null : stdout + stderr;
  });
}

const addLine = (name: string, addresses: readonly string[]): string =>
  `group add ${name} --on-shortage degrade --cooldown 0s --detection 3s ` +
  addresses.map((address, at) => `--server ${address}@${at < 2 ? 'idc-a' : 'idc-b'}`).join(' ');

const shown = async (name: string, of = tier) =>
  groupDetailSchema.parse((await of.call('GET', `/v1/groups/${name}`)).body);

const alertOf = (name: string, cause: string): Promise<string> =>
  eventually(
    `${name} has an alert for ${cause}`,
    async () => (await shown(name)).alerts.find((one) => one.cause === cause)?.message ?? null,
  );

function ask(server: RedisServer, command: string, ...words: string[]): Promise<unknown> {
  const client = server.client(ADMIN);
  return client.call(command, ...words).finally(() => client.disconnect());
}

/** Whole, by the processes that run now. */
const becomesWhole = (name: string, servers: readonly RedisServer[], of = tier) =>
  eventually(`${name} is whole`, async () => {
    const running = (await Promise.all(servers.map((server) => ask(server, 'INFO')))).join();
    const group = await shown(name, of);
    const areCommitted = group.replicas.every(({ incarnation }) => running.includes(`run_id:${incarnation}`));
    return isWhole(group) && areCommitted && !group.alerts.some(({ code }) => code === 'brokerRefused');
  });

async function restartWith(server: RedisServer, fileText: string): Promise<void> {
  await server.kill();
  writeFileSync(server.configFile, fileText);
  await server.start();
}

const atPort = (server: RedisServer, port: number): string =>
  server.fileText().replace(/^port .*/m, `port ${port}`);

async function serverWithTemplate(t: TestContext, config: readonly string[]) {
  const server = await serverFor(t, { config: ['repl-diskless-sync-delay 0', ADMIN_LINE, ...config] });
  return { ...server, template: server.fileText() };
}

/** A whole group that holds one key, which is its name. */
async function groupFor(t: TestContext, name: string, config: readonly string[] = []) {
  const start = () => serverWithTemplate(t, config);
  const servers = await Promise.all([start(), start(), start()]);
  await ask(servers[0], 'SET', name, '1');
  await pollux(
    addLine(
      name,
      servers.map(({ address }) => address),
    ),
  );
  await becomesWhole(name, servers);
  for (const server of servers)
    await eventually('its data is marked, on disk too', async () => {
      const isMarked = String(await ask(server, 'FUNCTION', 'LIST')).includes(name);
      return isMarked && !/aof_rewrite_(in_progress|scheduled):1/.test(String(await ask(server, 'INFO')));
    });
  return servers;
}

const namesNoMaster = (name: string) =>
  eventually('clients are told of no master', async () => {
    const sentinel = new Redis({
      host: '127.0.0.1',
      port: tier.nodes[0].sentinelPort,
      enableReadyCheck: false,
    });
    return (
      (await sentinel
        .call('SENTINEL', 'get-master-addr-by-name', name)
        .finally(() => sentinel.disconnect())) === null
    );
  });

describe('one tier', { concurrency: 4 }, () => {
  test('a master with its file put back is taken back, although a client wrote to it first', async (t) => {
    const servers = await groupFor(t, 'stray');
    const [master] = servers;
    await restartWith(master, master.template);
    await ask(master, 'SET', 'stray-write', '1').catch(() => 'it was fenced sooner');
    await becomesWhole('stray', servers);
    assert.deepEqual(await ask(master, 'KEYS', '*'), ['stray']);
    assert.match(master.fileText(), FENCE);
  });

  test('all servers boot from their AOFs with their templates: all are fenced, and keep their data', async (t) => {
    const servers = await groupFor(t, 'all', AOF);
    await Promise.all(servers.map((server) => server.kill()));
    const follow = `replicaof 127.0.0.1 ${servers[0].port}\n`;
    for (const server of servers.toReversed())
      await restartWith(server, server.template + (server === servers[0] ? '' : follow));
    for (const server of servers) {
      await eventually('its file fences it', () => FENCE.test(server.fileText()));
      assert.deepEqual(await ask(server, 'KEYS', '*'), ['all']);
    }
  });

  test("a server that has kept pollux's users and lost its fence is prepared anew", async (t) => {
    const servers = await groupFor(t, 'users');
    await restartWith(servers[2], servers[2].fileText().replace(/^(replicaof|min-replicas).*/gm, ''));
    await becomesWhole('users', servers);
    assert.match(servers[2].fileText(), FENCE);
  });

  test('a server with a password waits for the command, unless its template has the printed lines', async (t) => {
    const servers = await groupFor(t, 'locked', ['user default off']);
    const [, , slave] = servers;
    await restartWith(slave, slave.template);
    assert.match(await alertOf('locked', 'lockedOut'), /pollux server take locked locked-3$/);
    assert.match(await pollux('server take locked locked-3'), TAKEN);
    await becomesWhole('locked', servers);
    const lines = await pollux(
      `server config locked locked-3 --secret-file ${join(tier.directory, 'steering-secret')}`,
    );
    await restartWith(slave, slave.template + lines);
    await assert.rejects(ask(slave, 'SET', 'stray-write', '1'), /READONLY/);
    await becomesWhole('locked', servers);
  });

  test("another group's server at a dead master's address is named, hidden, and taken only with --unsafe", async (t) => {
    const [orders, [, , stranger]] = await Promise.all([groupFor(t, 'orders'), groupFor(t, 'billing', AOF)]);
    await pollux('automation pause --group orders --reason test');
    await orders[0].kill();
    await restartWith(stranger, atPort(stranger, orders[0].port));
    assert.match(await alertOf('orders', 'otherGroup'), /orders-1 .* data of group default\/billing/);
    await namesNoMaster('orders');
    assert.match(await pollux('server take orders orders-1 --plan'), /keys: +1\n.*needs --unsafe/s);
    assert.match(await pollux('server take orders orders-1'), /was not taken/);
    assert.deepEqual(await orders[0].client().keys('*'), ['billing']);
    await pollux('group failover orders');
    await pollux('server take orders orders-1 --unsafe');
    await becomesWhole('orders', orders);
    assert.deepEqual(await ask(orders[0], 'KEYS', '*'), ['orders']);
  });

  test('an unknown server that takes writes at the address of a slave is critical', async (t) => {
    const [[, , slave], stranger] = await Promise.all([groupFor(t, 'second'), startRedis()]);
    t.after(() => stranger.stop());
    await slave.kill();
    await stranger.client().set('theirs', '1');
    await stranger.client().config('SET', 'port', slave.port);
    assert.match(await alertOf('second', 'secondMaster'), /second-3 .* without a fence.*unknownData/);
    assert.match(await pollux('alerts'), /secondMaster .*critical/);
  });

  test('slaves that have swapped addresses are taken under their new names, without an administrator', async (t) => {
    const servers = await groupFor(t, 'swapped', AOF);
    const [, one, other] = servers;
    const moved = (server: RedisServer, port: number) =>
      atPort(server, port).replace(/^user \S*admin .*/m, '$& -acl');
    await other.kill();
    await restartWith(one, moved(one, other.port));
    await restartWith(other, moved(other, one.port));
    assert.match(await alertOf('swapped', 'otherReplica'), /swapped addresses/);
    for (const id of ['swapped-2', 'swapped-3'])
      assert.match(await pollux(`server take swapped ${id}`), TAKEN);
    await becomesWhole('swapped', servers);
  });

  test('a running master that loses its users gets them back, and stays the master', async (t) => {
    const servers = await groupFor(t, 'running');
    await servers[0]
      .client(ADMIN)
      .multi()
      .acl('SETUSER', 'default', '+@all')
      .acl('DELUSER', 'pollux-keeper', 'pollux-probe')
      .exec();
    await eventually('the probe user is back', async () =>
      String(await ask(servers[0], 'ACL', 'USERS')).includes('pollux-probe'),
    );
    assert.equal((await shown('running')).epoch, 1);
    assert.equal(await ask(servers[0], 'SET', 'k', '1'), 'OK');
  });

  test('two servers behind one address are refused in preflight, and noticed later', async (t) => {
    const start = () => serverWithTemplate(t, []);
    const [master, slave, behind, twin] = await Promise.all([start(), start(), start(), start()]);
    const balancer = { port: await freePort(), turn: 0, spreads: true };
    const proxy = createServer((near) => {
      balancer.turn += 1;
      const far = connect((balancer.spreads && balancer.turn % 2 === 0 ? twin : behind).port, '127.0.0.1');
      near
        .on('error', () => far.destroy())
        .pipe(far.on('error', () => near.destroy()))
        .pipe(near);
    });
    await once(proxy.listen(balancer.port, '127.0.0.1'), 'listening', {
      signal: AbortSignal.timeout(WAIT_LIMIT_MS),
    });
    t.after(() => void proxy.close());
    const line = addLine('balanced', [master.address, slave.address, `127.0.0.1:${balancer.port}`]);
    assert.match(await pollux(line), /several servers answer at/);
    balancer.spreads = false;
    assert.match(await pollux(line), /is active|already/);
    await becomesWhole('balanced', [master, slave, behind]);
    balancer.spreads = true;
    await eventually('an alert says so', async () =>
      JSON.stringify((await shown('balanced')).alerts).includes('several servers'),
    );
    assert.equal(twin.fileText().includes('pollux-keeper'), false);
  });

  test('a release takes both marks away', async (t) => {
    const servers = await groupFor(t, 'released');
    await pollux('group release released');
    for (const server of servers)
      await eventually(
        'no mark is left',
        async () =>
          !`${await ask(server, 'FUNCTION', 'LIST')}${await ask(server, 'ACL', 'USERS')}`.includes('pollux'),
      );
  });
});

test('a second tier is refused while the first lives, follows it once it is gone, and the first then stands off', async (t) => {
  const [servers, second] = await Promise.all([groupFor(t, 'twice'), newTier()]);
  t.after(() => second.close());
  const [master, slave] = servers;
  const line = addLine(
    'twice',
    servers.map(({ address }) => address),
  );
  const sessions = async () => String(await ask(master, 'CLIENT', 'LIST')).match(/^id=\d+(?=.* user=ns-)/gm);
  // Without an administrator's rights the plan has to go through the keeper.
  for (const server of servers) await ask(server, 'ACL', 'SETUSER', 'admin', '-config');
  const sessionsBefore = await sessions();
  const firstFile = slave.fileText();
  assert.match(await pollux(`${line} --plan`, second), /another tier manages this server/);
  assert.match(await pollux(line, second), /another tier manages this server/);
  assert.deepEqual(await sessions(), sessionsBefore);

  await Promise.all(tier.nodes.map((node) => node.kill()));
  for (const server of servers) await ask(server, 'ACL', 'SETUSER', 'ns-900');
  await pollux(line, second);
  await becomesWhole('twice', servers, second);
  await eventually('the slave follows', async () =>
    String(await ask(slave, 'INFO')).includes('master_link_status:up'),
  );
  await ask(slave, 'SAVE');
  await restartWith(slave, firstFile);
  await becomesWhole('twice', servers, second);
  await pollux('group switchover twice --to twice-3', second);

  await Promise.all(tier.nodes.map((node) => node.start()));
  assert.match(await alertOf('twice', 'otherTier'), /belongs to another tier/);
  await namesNoMaster('twice');
  assert.match(await pollux('server take twice twice-1 --unsafe'), /another tier manages this server/);
  await becomesWhole('twice', servers, second);
  assert.deepEqual(await ask(servers[2], 'KEYS', '*'), ['twice']);
});
