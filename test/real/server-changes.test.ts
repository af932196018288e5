/** The servers of a group are restarted, replaced, added and removed by the command line, while two kinds of programs write. */
import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { statusAnswerSchema } from '../../src/contract/status.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, prepareGround } from '../support/ground.ts';
import { readBack } from '../support/read-back.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { startWriteLoad, type WriteLoad } from '../support/write-load.ts';

const GROUP = 'orders';
const LIKE_THE_MASTER = ['maxmemory 200mb', 'user shop on >secret ~* +@all -@dangerous'];

let ground: Ground;
let load: WriteLoad;
/** Server `orders-N` stands at position N - 1. */
const servers: RedisServer[] = [];

before(async () => {
  ground = await prepareGround({
    layout: [{ group: GROUP, sites: ['idc-a', 'idc-a', 'idc-b'] }],
    redisConfig: LIKE_THE_MASTER,
  });
  servers.push(...ground.groups.flatMap((group) => group.servers.map(({ redis }) => redis)));
  load = startWriteLoad(ground.tier.urls);
  await eventually('writes are acknowledged', () => load.acknowledged().length > 100);
});

after(async () => {
  await load.stop();
  await ground.close();
  await Promise.all(servers.slice(3).map((one) => one.stop()));
});

const server = (number: number): RedisServer => servers[number - 1] ?? assert.fail(`no server ${number}`);

async function newServer(...config: readonly string[]): Promise<RedisServer> {
  return server(servers.push(await startRedis({ config: ['repl-diskless-sync-delay 0', ...config] })));
}

async function pollux(line: string, code = 0): Promise<string> {
  const ended = await runLine(line.split(' '), {
    env: {
      POLLUX_NODES: ground.tier.urls.join(','),
      POLLUX_TOKEN: ground.tier.token,
    },
  });
  assert.equal(ended.exit, code, ended.stderr + ended.stdout);
  return ended.stderr + ended.stdout;
}

const whole = () => eventually('the group is whole', async () => isWhole(await ground.group(GROUP)));

/** Prints what the work cost the writers. Returns the errors of a program that never waits for slaves. */
async function refusedDuring(t: TestContext, work: () => Promise<unknown>): Promise<number> {
  const client = server(1).client();
  const plain = { goesOn: true, refused: 0, lastMs: performance.now(), gapMs: 0 };
  const writing = (async () => {
    for (; plain.goesOn; await pause(2)) {
      if ((await client.incr('plain').catch(() => null)) === null) plain.refused += 1;
      else
        Object.assign(plain, {
          gapMs: Math.max(plain.gapMs, performance.now() - plain.lastMs),
          lastMs: performance.now(),
        });
    }
  })();
  for (const traffic of load.idcs) traffic.longestGapMs = 0;
  await work().finally(() => Object.assign(plain, { goesOn: false }));
  await writing;
  const sdkMs = Math.max(...load.idcs.map(({ longestGapMs }) => longestGapMs));
  t.diagnostic(
    `longest gap: SDK ${sdkMs.toFixed(0)} ms; without WAIT ${plain.gapMs.toFixed(0)} ms, ${plain.refused} refused`,
  );
  return plain.refused;
}

test('a drained slave loses its clients, stops without a refused write, and joins again by itself', async (t) => {
  const reading = server(2).client({ retryStrategy: () => null });
  await reading.ping();
  const refused = await refusedDuring(t, async () => {
    assert.match(await pollux('server drain orders orders-2'), /orders-2 is drained/);
    await eventually('its client is sent away', () => reading.status === 'end');
    await server(2).kill();
  });
  assert.equal(refused, 0);
  await refusedDuring(t, () => server(2).start().then(whole));
  assert.equal((await ground.group(GROUP)).serverChanges, undefined);
});

test('a dead machine is replaced by one command; the new server is like the master, also after a restart', async (t) => {
  const { address } = await newServer();
  const line = `server replace orders orders-3 ${address}@idc-b`;
  assert.match(await pollux(line, 1), /shop.*--align-settings/);
  await refusedDuring(t, async () => {
    await server(3).kill();
    assert.match(
      await pollux(`${line} --align-settings`),
      /orders-4 is in the sync set\norders-3 is removed; it did not answer/,
    );
    await whole();
  });
  await server(4).kill();
  await server(4).start();
  await eventually('its user logs in, and it follows the master with its memory limit', async () => {
    const client = server(4).client();
    const info = await client.info();
    return (
      /maxmemory:209715200.*master_link_status:up/s.test(info) &&
      (await client.auth('shop', 'secret').catch(() => null)) === 'OK'
    );
  });
  await whole();
});

test('a removed server that returns is given back on request, and takes no write', async () => {
  await server(3).start();
  assert.match(await pollux('group show orders'), /orders-3 .* away .*pollux server remove orders orders-3/);
  await pollux('server remove orders orders-3');
  assert.doesNotMatch(server(3).fileText(), /user pollux/);
  await assert.rejects(server(3).client().set('stray', '1'), /READONLY/);
});

test('a server with other data is refused; attached by hand it is added, and removed as it was found', async (t) => {
  const added = await newServer(...LIKE_THE_MASTER, 'repl-backlog-ttl 77');
  const line = `server add orders ${added.address}@idc-a`;
  await added.client().set('other', '1');
  assert.match(await pollux(line, 1), /holdsOtherData/);
  await added.client().replicaof('127.0.0.1', server(1).port);
  await refusedDuring(t, () => pollux(line).then(whole));
  assert.equal(await refusedDuring(t, () => pollux('server remove orders orders-5')), 0);
  const client = added.client();
  assert.deepEqual(await client.config('GET', 'repl-backlog-ttl'), ['repl-backlog-ttl', '77']);
  assert.equal(await client.exists('plain'), 1);
  await assert.rejects(client.set('stray', '1'), /READONLY/);
});

/** The drained slave in idc-b is in no sync set, but it is the group's only running server while those in idc-a fail. */
async function needsIdcWhileOthersAreFrozen(): Promise<void> {
  await pollux('automation pause --all --reason test');
  for (const number of [1, 2]) server(number).signal('SIGSTOP');
  try {
    await eventually('idc-b is needed again', async () => {
      const { idcs } = statusAnswerSchema.parse((await ground.tier.call('GET', '/v1/status')).body);
      const needs = idcs.flatMap(({ neededBy = [] }) => neededBy);
      return needs.some(({ message }) => message.includes('without idc-b the group may take no writes'));
    });
  } finally {
    for (const number of [1, 2]) server(number).signal('SIGCONT');
  }
  const acknowledged = load.acknowledged().length;
  await eventually('writes go on', () => load.acknowledged().length > acknowledged + 100);
  await pollux('automation resume --all');
}

test('a group that blocks on shortage keeps the slave and the IDC that it needs, and says so', async () => {
  await pollux('group set orders --on-shortage block');
  assert.match(await pollux('server drain orders orders-4', 1), /cross-idc cannot be met without orders-4/);
  assert.match(
    await pollux('idc evacuate idc-b'),
    /idc-b is NOT drained.*\n.*without orders-4.*--on-shortage degrade/,
  );
  assert.ok(isWhole(await ground.group(GROUP)));
  await pollux('group set orders --on-shortage degrade');
  assert.match(await pollux('idc evacuate idc-b'), /idc-b is drained, and can be switched off/);
  assert.notEqual((await ground.tier.leader()).site, 'idc-b');
  await needsIdcWhileOthersAreFrozen();
  await pollux('idc return idc-b');
  await whole();
});

test('nothing that was acknowledged is missing on the new server', async () => {
  await load.stop();
  await pollux('group switchover orders --to orders-4');
  const kept = await readBack({
    ...ground,
    groups: [{ name: GROUP, servers: [{ id: 'orders-4', site: 'idc-b', redis: server(4) }] }],
  });
  assert.deepEqual(
    load.acknowledged().filter((id) => !kept.has(id)),
    [],
  );
});
