/**
 * The daily work on groups that have their own passwords and only `requirepass`, at nodes that know no Redis login: new
 * servers, an administrator, moves under ioredis clients, TLS, drills, and a lost majority. The cases build on each other.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Redis } from 'ioredis';
import type { GroupDetail } from '../../src/contract/groups.ts';
import { certificatesOf, issue, tlsConfig } from '../support/certificates.ts';
import { eventually } from '../support/eventually.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { acceptedPasswords, callAs } from '../support/redis-logins.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

type Server = RedisServer & { readonly tlsPort: number };

const directory = mkdtempSync(join(tmpdir(), 'pollux-fleet-'));
const servers: Server[] = [];
const passwords = {
  orders: 'password of orders',
  cache: 'pässword-of-cache',
  spare: 'spare',
  renewed: 'renewed',
};
const fileOf = (name: string): string => join(directory, name);
const TLS = `--tls-ca-file ${fileOf('ca.pem')} --tls-certificate-file ${fileOf('node.pem')} --tls-key-file ${fileOf('node.key')} --tls-server-name server`;
let tier: Tier;

async function newServer(password: string, ...config: string[]): Promise<Server> {
  const tlsPort = await freePort();
  const lines = [
    `requirepass "${password}"`,
    'repl-diskless-sync-delay 0',
    ...tlsConfig(directory, tlsPort),
    ...config,
  ];
  const server = Object.assign(await startRedis({ config: lines }), { tlsPort });
  servers.push(server);
  return server;
}

async function pollux(line: string, code = 0): Promise<string> {
  const ended = await runPollux(line.split(' '), {
    POLLUX_NODES: tier.urls.join(','),
    POLLUX_TOKEN: tier.token,
  });
  assert.equal(ended.code, code, `${line}: ${ended.stdout}${ended.stderr}`);
  return ended.stdout + ended.stderr;
}

const group = async (name: string): Promise<GroupDetail> =>
  (await tier.call('GET', `/v1/groups/${name}`)).body as GroupDetail;
const serverAt = (address = ''): Server =>
  servers.find(({ port, tlsPort }) => [port, tlsPort].includes(Number(address.split(':')[1]))) ??
  assert.fail(address);
const masterOf = async (name: string): Promise<Server> => serverAt((await group(name)).master?.address);
const serversOf = async (name: string): Promise<Server[]> =>
  (await group(name)).replicas.map(({ endpoints }) => serverAt(endpoints.client));
const asRoot = (server: RedisServer, line: string, password = passwords.orders) =>
  callAs(server, { username: 'pollux-root', password }, line);

const isWhole = (name: string): Promise<unknown> =>
  eventually(`${name} has all its slaves`, async () => {
    const { phase, replicas, alerts } = await group(name);
    assert.deepEqual(
      alerts.map(({ message }) => message),
      [],
    );
    return phase.kind === 'active' && replicas.every(({ caughtUp }) => caughtUp);
  });

async function replicaOptions(password: string, ...sites: string[]): Promise<string> {
  const options = [];
  for (const site of sites) options.push(`--server ${(await newServer(password)).address}@${site}`);
  return options.join(' ');
}

before(async () => {
  for (const [name, password] of Object.entries(passwords)) writeFileSync(fileOf(name), `${password}\n`);
  for (const [name, by] of [['ca'], ['other-ca'], ['server', 'ca'], ['node', 'ca']] as const)
    issue(directory, name, by);
  tier = await startTier();
});

after(async () => {
  await tier.close();
  await Promise.all(servers.map((server) => server.stop()));
  rmSync(directory, { recursive: true, force: true });
});

test('each group has its own login, and no node restarts for it', async () => {
  const orders = `group add orders ${await replicaOptions(passwords.orders, 'idc-a', 'idc-a', 'idc-b')} --label team=shop`;
  const refused = await pollux(`${orders} --plan --password-file ${fileOf('cache')}`, 1);
  assert.match(refused, /WRONGPASS.*--password-file/);
  assert.doesNotMatch(refused, /zero loss/);
  const plan = await pollux(`${orders} --plan --password-file ${fileOf('orders')}`);
  for (const part of [
    /create user pollux-root/,
    /refuses all writes \(NOREPLICAS\)/,
    /Is this a queue or a cache/,
  ])
    assert.match(plan, part);
  await pollux(
    `${orders} --password-file ${fileOf('orders')} --use queue --on-shortage degrade --cooldown 0s`,
  );
  await pollux(
    `group add cache ${await replicaOptions(passwords.cache, 'idc-a', 'idc-b')} --password-file ${fileOf('cache')} --use cache`,
  );
  const terms = async (name: string) => {
    const { policy, onShortage, timeFenceSeconds } = await group(name);
    return [policy, onShortage, timeFenceSeconds];
  };
  assert.deepEqual(
    [await terms('orders'), await terms('cache')],
    [
      ['cross-idc', 'degrade', 3],
      ['async', 'degrade', 0],
    ],
  );
  await pollux(`tier backup ${fileOf('backup')}`);
  const shown =
    JSON.stringify(await group('orders')) +
    readFileSync(fileOf('backup'), 'latin1') +
    readFileSync(tier.nodes[0].logFile);
  assert.ok(!shown.includes(passwords.orders));
});

test("a new server is prepared with its group's login, or with its own", async () => {
  await isWhole('orders');
  await pollux(`server replace orders orders-3 ${(await newServer(passwords.orders)).address}@idc-b`);
  const spare = await newServer(passwords.spare);
  assert.match(await pollux(`server add cache ${spare.address}@idc-b --align-settings`, 1), /WRONGPASS/);
  await pollux(`server add cache ${spare.address}@idc-b --align-settings --password-file ${fileOf('spare')}`);
  for (const user of ['default', 'pollux-root'])
    await eventually(
      `${user} has the password of the group`,
      async () =>
        (await acceptedPasswords(spare, user, [passwords.spare, passwords.cache])).join() === passwords.cache,
    );
});

test('servers with requirepass alone keep an administrator, through a restart and a new password', async () => {
  const master = await masterOf('cache');
  const [, slave = assert.fail()] = await serversOf('cache');
  await assert.rejects(
    callAs(master, { username: 'default', password: passwords.cache }, 'BGSAVE'),
    /NOPERM/,
  );
  for (const line of ['BGSAVE', 'CLIENT KILL USER default', 'CONFIG GET maxmemory'])
    await asRoot(master, line, passwords.cache);
  await assert.rejects(asRoot(master, 'PSYNC ? -1', passwords.cache), /NOPERM/);
  await pollux(`group password change cache --from ${fileOf('renewed')} --keep-old 0`);
  await slave.kill();
  await slave.start();
  for (const server of await serversOf('cache'))
    assert.deepEqual(await acceptedPasswords(server, 'pollux-root', [passwords.cache, passwords.renewed]), [
      passwords.renewed,
    ]);
  await isWhole('cache');
  await pollux(`server add cache ${(await newServer(passwords.renewed)).address}@idc-a --plan`);
});

test('--all and --label select groups, and a change stops at the first failure', async () => {
  assert.match(await pollux('group align --label team=shop --set maxmemory=200mb'), /1 group, no failure/);
  assert.deepEqual(await asRoot(await masterOf('orders'), 'CONFIG GET maxmemory'), [
    'maxmemory',
    '209715200',
  ]);
  assert.deepEqual(await asRoot(await masterOf('cache'), 'CONFIG GET maxmemory', passwords.renewed), [
    'maxmemory',
    '0',
  ]);
  assert.match(await pollux('group set --label team=shoq --cooldown 0s', 1), /has no group with team=shoq/);
  assert.match(
    await pollux('group align --all --set no-such-setting=1', 1),
    /failed for 1 of 1 group: cache; not begun: orders/,
  );
  assert.match(await pollux('group set cache --all --cooldown 0s', 2), /name one group/);
  await pollux(`group reader add --all metrics --exporter --out ${fileOf('metrics')}`);
  const password = readFileSync(fileOf('metrics'), 'utf8').trim();
  for (const name of ['orders', 'cache'])
    await eventually(`the exporter logs in at ${name}`, async () =>
      callAs(await masterOf(name), { username: 'pollux-exporter-metrics', password }, 'PING'),
    );
});

test('ioredis clients with failoverDetector survive planned moves and killed masters', async (t) => {
  const sentinels = tier.nodes.map(({ sentinelPort: port }) => ({ host: '127.0.0.1', port }));
  const clients = Array.from({ length: 15 }, () =>
    new Redis({ name: 'orders', password: passwords.orders, sentinels, failoverDetector: true }).on(
      'error',
      () => undefined,
    ),
  );
  for (const client of clients) client.setMaxListeners(0);
  t.after(() => clients.map((client) => client.disconnect()));
  const subscribed = () =>
    Promise.all(
      clients.map(
        (client) => new Promise((resolve) => client.once('failoverSubscribed', resolve).once('end', resolve)),
      ),
    );
  await subscribed();
  for (let turn = 0; turn < 12; turn += 1) {
    await isWhole('orders');
    const former = await masterOf('orders');
    const reconnected = subscribed();
    if (turn % 4 === 3) await former.kill();
    else await pollux('group switchover orders');
    await reconnected;
    // Before any assertion, because the later cases need this server.
    if (!former.isRunning()) await former.start();
    assert.deepEqual(
      clients.map(({ status }) => status).filter((status) => status === 'end'),
      [],
      `turn ${turn}`,
    );
    await eventually('all clients write', () => Promise.all(clients.map((client) => client.incr('moves'))));
  }
});

test('a running group moves to TLS without a full resync, and fails over there', async () => {
  await isWhole('orders');
  const { replicas } = await group('orders');
  const ports = (option: string): string =>
    replicas.map(({ id, endpoints }) => `${option} ${id}=${serverAt(endpoints.client).tlsPort}`).join(' ');
  const master = await masterOf('orders');
  const resyncs = async () => /sync_full:\d+/.exec(String(await asRoot(master, 'INFO stats')))?.[0];
  const before = await resyncs();
  assert.match(
    await pollux(`group access orders ${ports('--port')} ${TLS.replace('ca.pem', 'other-ca.pem')}`, 1),
    /Nothing was changed/,
  );
  await pollux(`group access orders ${ports('--port')} ${TLS}`);
  assert.equal((await group('orders')).master?.address, master.address);
  for (const slave of (await serversOf('orders')).filter((one) => one !== master))
    await eventually('the slave replicates over TLS', async () =>
      new RegExp(`master_port:${master.tlsPort}\\s+master_link_status:up`).test(
        String(await asRoot(slave, 'INFO replication')),
      ),
    );
  await isWhole('orders');
  assert.deepEqual([await resyncs(), await masterOf('orders')], [before, master]);
  const spare = await newServer(passwords.orders, 'tls-replication yes');
  await pollux(`server add orders 127.0.0.1:${spare.tlsPort}@idc-b --align-settings --plan`);
  await pollux(`group access orders ${ports('--announce-port')}`);
  await master.kill();
  await eventually('another master', async () => (await masterOf('orders')) !== master);
  await master.start();
  await isWhole('orders');
  const successor = await masterOf('orders');
  assert.equal((await group('orders')).master?.address, `127.0.0.1:${successor.tlsPort}`);
  const tls = { ...certificatesOf(directory, 'node'), servername: 'server' };
  assert.ok(
    Number(
      await successor.client({ port: successor.tlsPort, tls, password: passwords.orders }).get('moves'),
    ) > 0,
  );
  await pollux('topic add events --queues orders=1');
  await pollux('topic retention events');
});

test("an administrator's login alone opens no producers' user, and a wrong login is not stored", async () => {
  const config = [`user admin on >${passwords.renewed} ~* &* +@all`];
  const pair = [await newServer(passwords.spare, ...config), await newServer(passwords.spare, ...config)];
  const replicas = pair.map(({ address }, nth) => `--server ${address}@idc-${'ab'[nth]}`).join(' ');
  await pollux(`group add stock ${replicas} --admin-user admin --admin-password-file ${fileOf('renewed')}`);
  await isWhole('stock');
  const producers = `w-${(await group('stock')).syncSetVersion}`;
  assert.deepEqual(await acceptedPasswords(await masterOf('stock'), producers, ['any', passwords.spare]), [
    passwords.spare,
  ]);
  assert.match(await pollux(`group access stock --password-file ${fileOf('cache')}`, 1), /The login fails/);
  await pollux(`group access stock --password-file ${fileOf('spare')}`);
  const { body } = await tier.call('POST', '/v1/groups/stock/access', { access: { password: 'two\nlines' } });
  assert.doesNotMatch(JSON.stringify(body), /two|index/);
  await pollux('group release stock');
});

test('a group is added over TLS at nodes that have none', async () => {
  const pair = [
    await newServer(passwords.spare, 'tls-replication yes'),
    await newServer(passwords.spare, 'tls-replication yes'),
  ];
  const replicas = pair.map(({ tlsPort }, nth) => `--server 127.0.0.1:${tlsPort}@idc-${'ab'[nth]}`).join(' ');
  await pollux(`group add secure ${replicas} --password-file ${fileOf('spare')} ${TLS}`);
  await isWhole('secure');
  await pollux('group release secure');
});

test('the plan and the report of a drill name the clients with a fixed WAIT, and a missing node prevents it', async () => {
  assert.match(
    await pollux('drill rotation --plan --hold 10m'),
    /fixed WAIT 2 get no acknowledgement .* hold of 10 min, in: default\/orders\./,
  );
  assert.match(
    await pollux('drill rotation --hold 0 --healthy 0'),
    /clients that send a fixed WAIT 2 to default\/orders\./,
  );
  await tier.nodes[2].kill();
  await eventually('the witness is missed', () => pollux('drill rotation --plan', 1));
  assert.match(await pollux('drill rotation', 1), /A node is missing \(pollux-w\)/);
  await pollux('drill rotation --plan --allow-missing-node');
  assert.match(
    await pollux('doctor', 1),
    /PROBLEM +nodes +pollux-w was not checked.*advice +certificates +Not checked on pollux-w.*advice +paging +No operators' webhook is set on pollux-a, pollux-b,/s,
  );
});

test('without a majority, one command lets a master take writes, and the history has it afterwards', async () => {
  await isWhole('orders');
  assert.match(await pollux('group lift-fence orders --unsafe', 1), /have a majority/);
  const [lone, lost] = tier.nodes;
  await lost.kill();
  const master = await masterOf('orders');
  const slave = (await serversOf('orders')).find((one) => one !== master) ?? assert.fail();
  await slave.kill();
  const write = () => callAs(master, { username: 'default', password: passwords.orders }, 'SET written 1');
  await eventually('the master refuses writes', () =>
    write().then(
      () => false,
      (error) => /NOREPLICAS/.test(String(error)),
    ),
  );
  assert.match(
    await eventually('a plan', () =>
      pollux('group lift-fence orders', 1).then((text) => /refuses writes/.test(text) && text),
    ),
    /are lost/,
  );
  await assert.rejects(write(), /NOREPLICAS/);
  assert.match(
    await pollux('group lift-fence --all --unsafe'),
    /has no time fence.*takes writes without its slaves/s,
  );
  await write();
  await lone.kill();
  await Promise.all([slave.start(), lone.start(), lost.start()]);
  await eventually('the history has it', async () =>
    /fenceLifted.*pollux-a had no majority/.test(await pollux('history changes')),
  );
  await eventually('the fence is back', async () =>
    String(await asRoot(master, 'CONFIG GET min-replicas-to-write')).endsWith(',2'),
  );
});
