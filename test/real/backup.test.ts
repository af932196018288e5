/**
 * One platform through a night and three losses of its tier: Redis servers, brokers that register over HTTP, and RocketMQ
 * brokers by a script. A producer runs throughout. Each test goes on from the one before.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { Producer } from '../../src/sdk/producer.ts';
import { ScriptedBroker } from '../rocketmq/client/scripted-broker.ts';
import { BrokerCaller } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import {
  beginSwitchover,
  type Ground,
  type GroundServer,
  isWhole,
  prepareGround,
  TOPIC,
  taken,
} from '../support/ground.ts';
import { HttpBroker } from '../support/http-broker.ts';
import { long } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { freePort } from '../support/ports.ts';
import { readBack } from '../support/read-back.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { environmentOf, foundTier, startTier } from '../support/tier.ts';

const REDIS = 'orders-a';
const HTTP = 'queues-a';
const ROCKETMQ = 'broker-a';
const DETECTION_MS = 3_000;
const KEPT = 2;

let ground: Ground;
const httpBrokers: HttpBroker[] = [];
const rocketmqBrokers: RocketmqBroker[] = [];
let writer: Writer;

const fileOf = (name: string): string => join(ground.tier.directory, name);
const server = (nth: number): GroundServer => ground.groups[0]?.servers[nth - 1] ?? assert.fail();
const run = (...line: string[]) =>
  runPollux(line, { POLLUX_NODES: ground.tier.urls.join(','), POLLUX_TOKEN: ground.tier.token });

async function pollux(...line: string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...line);
  assert.equal(code, 0, stdout + stderr);
  return stdout;
}

/** Sends for as long as the file runs, and notes the epoch of each acknowledgement. */
class Writer {
  readonly acknowledged: { readonly id: string; readonly epoch: number }[] = [];
  readonly #producer: Producer;
  #isOpen = true;

  constructor() {
    this.#producer = new Producer({ nodes: ground.tier.urls, idc: 'idc-a' });
    void this.#write();
  }

  async #write(): Promise<void> {
    while (this.#isOpen) {
      const id = randomUUID();
      const outcome = await this.#producer.send(TOPIC, { id, body: id });
      if (outcome.kind === 'acknowledged') this.acknowledged.push({ id, epoch: outcome.epoch });
      await pause(20);
    }
  }

  close(): Promise<void> {
    this.#isOpen = false;
    return this.#producer.close();
  }
}

/** Like a stock broker, it registers with the controller at its start only, and sends heartbeats from then on. */
class RocketmqBroker {
  readonly server: ScriptedBroker;
  callers: BrokerCaller[] = [];
  readonly #ticker = setInterval(() => {
    const { epoch, state } = this.server.model;
    if (state.brokerId > 0) for (const caller of this.callers) caller.heartbeat(state.brokerId, { epoch });
  }, 200);

  constructor(scripted: ScriptedBroker) {
    this.server = scripted;
  }

  static async join(): Promise<RocketmqBroker> {
    const setup = { name: ROCKETMQ, isMaster: false, isControllerMode: true, epochs: [], maxOffset: 1_000n };
    const broker = new RocketmqBroker(await ScriptedBroker.start({ ...setup, brokerId: 0 }));
    rocketmqBrokers.push(broker);
    await broker.connect();
    const brokerId = (await broker.callers[0]?.applyForId()) ?? assert.fail();
    broker.server.model.state = { ...setup, brokerId };
    await broker.callers[0]?.registerToController(brokerId);
    return broker;
  }

  async connect(): Promise<void> {
    const place = { cluster: 'C', name: ROCKETMQ, address: this.server.address };
    const clients = ground.tier.nodes.map(({ rocketmqPort: port }) => remotingClient({ port }));
    this.callers = (await Promise.all(clients)).map((client) => new BrokerCaller(client, place));
  }

  async elect(): Promise<void> {
    const { model } = this.server;
    const line = ['broker-set', 'elect', ROCKETMQ, '--to', `${model.state.brokerId}`];
    await pollux(...line, '--unsafe');
    await eventually('it was told to epoch', () => model.state.isMaster);
  }

  disconnect(): void {
    for (const { client } of this.callers.splice(0)) client.close();
  }

  close(): Promise<void> {
    clearInterval(this.#ticker);
    this.disconnect();
    return this.server.kill();
  }
}

const whole = (name: string) =>
  eventually(`${name} is whole`, async () => {
    const group = await ground.group(name);
    return isWhole(group) && group;
  });

const epochRecordAfter = (name: string, epoch: number) =>
  eventually(`${name} is active above epoch ${epoch}`, async () => {
    const group = await ground.group(name);
    return group.phase.kind === 'active' && group.epoch > epoch && group;
  });

const acknowledgedIn = (epoch: number) =>
  eventually(
    `every producer writes in epoch ${epoch}`,
    () => (writer.acknowledged.at(-1)?.epoch ?? 0) >= epoch,
  );

async function switchOver(): Promise<void> {
  const { epoch } = await ground.group(REDIS);
  await beginSwitchover(ground.tier, REDIS);
  await acknowledgedIn((await epochRecordAfter(REDIS, epoch)).epoch);
}

/** Everything that may only grow. */
async function counters() {
  const redis = await ground.group(REDIS);
  const http = await ground.group(HTTP);
  const sentinel = new Redis({
    port: ground.tier.nodes[0].sentinelPort,
    host: '127.0.0.1',
    protocol: 2,
    enableReadyCheck: false,
  });
  const fields = await eventually(
    'Sentinel answers',
    async () => (await sentinel.call('SENTINEL', 'MASTER', REDIS)) as string[],
  );
  sentinel.disconnect();
  return {
    term: taken(await ground.admin.call('status', {}), 'status').node.term,
    redisEpoch: redis.epoch,
    redisSyncSet: redis.syncSets.at(-1)?.version ?? 0,
    httpEpoch: http.epoch,
    sentinelEpoch: Number(fields[fields.indexOf('config-epoch') + 1]),
  };
}

async function assertGoesOn(earlier: Awaited<ReturnType<typeof counters>>): Promise<void> {
  await Promise.all([whole(REDIS), whole(HTTP)]);
  const now: Record<string, number> = await counters();
  for (const [name, value] of Object.entries(earlier))
    assert.ok((now[name] ?? 0) > value, `${name} went from ${value} to ${now[name]}`);
  await acknowledgedIn(earlier.redisEpoch + 1);
  const promised = [...writer.acknowledged];
  const kept = await readBack(ground);
  assert.deepEqual(
    promised.filter(({ id }) => !kept.has(id)),
    [],
  );
  const epochs = promised.map(({ epoch }) => epoch);
  assert.deepEqual(
    epochs,
    epochs.toSorted((one, other) => one - other),
  );
}

async function replaceTier(): Promise<void> {
  const { nodes } = ground.tier;
  for (const broker of rocketmqBrokers) broker.disconnect();
  await Promise.all(nodes.map((node) => node.kill()));
  for (const { dataDirectory } of nodes) rmSync(dataDirectory, { recursive: true });
  await Promise.all(nodes.map((node) => node.start()));
  await eventually('the new tier is founded', async () => {
    return taken(await ground.admin.call('upgrade', {}), 'upgrade').finished;
  });
}

before(async () => {
  ground = await prepareGround({
    layout: [{ group: REDIS, sites: ['idc-a', 'idc-a', 'idc-b', 'idc-b'] }],
    detectionMs: DETECTION_MS,
    redisConfig: ['user owner on >owner ~* &* +@all'],
    tier: { configuration: { backups: { directory: 'scheduled', intervalSeconds: 1, keep: KEPT } } },
  });
  writer = new Writer();
  for (const [nth, site] of ['idc-a', 'idc-a', 'idc-b'].entries())
    new HttpBroker(
      ground.tier,
      HTTP,
      { id: `q${nth}`, site, address: `127.0.0.1:${await freePort()}` },
      httpBrokers,
    ).start();
  const replicas = httpBrokers.map(({ id, site, address }) => ({ id, site, endpoints: { client: address } }));
  const body = { name: HTTP, kind: 'http', policy: 'any-one', detectionMs: DETECTION_MS, replicas } as const;
  taken(await ground.admin.call('groupAdd', { body }), 'group add');
  await (await RocketmqBroker.join()).elect();
  await RocketmqBroker.join();
  await whole(HTTP);
});

after(async () => {
  await Promise.all([writer, ...rocketmqBrokers].map((one) => one?.close()));
  await Promise.all(httpBrokers.map((broker) => broker.silence()));
  await ground?.close();
});

test('a backup holds no secret, and brings a deleted topic back after showing a plan', async () => {
  await pollux('topic', 'add', 'refunds', '--queues', `${REDIS}=2`);
  assert.match(await pollux('tier', 'backup', fileOf('night')), /confirmed: +by a majority/);
  assert.equal(statSync(fileOf('night')).mode & 0o777, 0o600);
  for (const secret of ['operator-token', 'peer-secret', 'steering-secret'])
    assert.ok(!readFileSync(fileOf('night')).includes(readFileSync(fileOf(secret), 'utf8').trim()), secret);
  const route = async () =>
    (await ground.tier.call('GET', '/v1/routes/refunds?consistency=linearizable')).status;
  await ground.tier.call('DELETE', '/v1/topics/refunds');
  assert.match(
    await pollux('tier', 'restore', fileOf('night')),
    /the same tier.*add +topic +default\/refunds/s,
  );
  assert.equal(await route(), 404);
  assert.match(await pollux('tier', 'restore', fileOf('night'), '--apply'), /Restored: 1 change\./);
  assert.equal(await route(), 200);
});

test('a restore into other nodes is refused with another steering secret, and while this tier runs', async (t) => {
  const spare = await startTier({ configuration: { redis: { steeringSecret: { file: 'peer-secret' } } } });
  t.after(() => spare.close());
  const refusal = async () =>
    (await runPollux(['tier', 'restore', fileOf('night'), '--apply'], environmentOf(spare))).stderr;
  assert.match(await refusal(), /No server accepts the steering secret/);
  await Promise.all(spare.nodes.map((node) => node.kill()));
  copyFileSync(fileOf('steering-secret'), join(spare.directory, 'peer-secret'));
  await foundTier(spare.nodes, spare);
  assert.match(await refusal(), /The steering secret is right, but .* is in use/);
});

const scheduled = (): string[] =>
  readdirSync(fileOf('scheduled'))
    .filter((name) => /-pollux-a-.*\.backup$/.test(name))
    .sort();

test('scheduled backups are limited in number, and a metric tells the last one', async () => {
  const oldest = await eventually('there is one', () => scheduled()[0] ?? null);
  await eventually('it makes room', () => scheduled().length === KEPT && !scheduled().includes(oldest));
  const sinceSeconds = Date.now() / 1_000;
  await eventually('the metric moves', async () => {
    const { body } = await ground.tier.call('GET', '/metrics');
    return Number(/^pollux_backup_last_success_seconds (\S+)/m.exec(String(body))?.[1]) > sinceSeconds;
  });
});

/** The master leaves for a port that nobody knows, and writes more than all others. Returns what brings it back. */
async function strandRedisMaster(): Promise<() => Promise<void>> {
  const { master, epoch } = await whole(REDIS);
  const { redis } = ground.groups[0]?.servers.find(({ id }) => id === master?.replica) ?? assert.fail();
  const owner = redis.client({ username: 'owner', password: 'owner' });
  await owner.config('SET', 'port', await freePort());
  for (const type of ['normal', 'replica']) await owner.call('CLIENT', 'KILL', 'TYPE', type);
  await owner.config('SET', 'min-replicas-to-write', 0);
  await owner.set('never acknowledged', 'x'.repeat(4_000_000));
  await acknowledgedIn((await epochRecordAfter(REDIS, epoch)).epoch);
  return async () => {
    assert.equal((await owner.role())[0], 'master');
    await owner.config('SET', 'port', redis.port);
    owner.disconnect();
  };
}

test("a tier restored from last night's backup takes its brokers back, with the masters of today", async () => {
  const staleHttp = httpBrokers.find(({ role }) => role === 'master') ?? assert.fail();
  await staleHttp.silence();
  staleHttp.write(9_000n);
  await switchOver();
  const bringBack = await strandRedisMaster();
  await switchOver();
  const [staleRocketmq = assert.fail(), second = assert.fail()] = rocketmqBrokers;
  const asMaster = { ...staleRocketmq.server.model.state, maxOffset: 9_000n };
  await second.elect();
  const newcomer = await RocketmqBroker.join();
  await newcomer.elect();
  const told = newcomer.server.model.told.at(-1) ?? assert.fail();
  await epochRecordAfter(HTTP, staleHttp.epoch);
  httpBrokers.find((one) => one !== staleHttp && one.role === 'master')?.write(500n);
  const masters = () => Promise.all([REDIS, HTTP].map(async (name) => (await ground.group(name)).master));
  const today = await masters();
  const earlier = await counters();

  await replaceTier();
  await bringBack();
  staleHttp.start();
  staleRocketmq.server.model.state = asMaster;
  await pollux('tier', 'restore', fileOf('night'), '--apply');
  await Promise.all(rocketmqBrokers.map((broker) => broker.connect()));

  await assertGoesOn(earlier);
  assert.deepEqual(await masters(), today);
  await eventually('all HTTP brokers hold the same', () =>
    httpBrokers.every(({ offset }) => offset === 500n),
  );
  await eventually('the stale RocketMQ master is deposed', () => !staleRocketmq.server.model.state.isMaster);
  const next = staleRocketmq.server.model.told.at(-1) ?? assert.fail();
  assert.equal(next.masterBrokerId, told.masterBrokerId);
  assert.ok(next.masterEpoch > told.masterEpoch && next.syncStateSetEpoch > told.syncStateSetEpoch);
  assert.match(await pollux('tier', 'restore', fileOf('night')), /nothing to restore/);
  assert.ok(scheduled().length >= 2 * KEPT, 'the backups of the lost tier stay');
});

test(
  'a second restore of the same backup goes on above the first, and holds while a server is missing',
  long('operations'),
  async () => {
    await switchOver();
    const master = (await whole(REDIS)).master?.replica ?? assert.fail();
    const earlier = await counters();
    await replaceTier();
    const missing = server(master === server(4).id ? 3 : 4);
    await missing.redis.kill();
    await pollux('tier', 'restore', fileOf('night'), '--apply');
    const advice = new RegExp(
      `: ${missing.id} cannot be read.*${master} is a master of sync set.*--to SERVER`,
    );
    await eventually('an alert names the next step', async () =>
      (await ground.group(REDIS)).alerts.some(({ message }) => advice.test(message)),
    );
    const force = ['group', 'failover', REDIS, '--unsafe', '--reason', 'its rack is gone'];
    assert.match((await run(...force)).stderr, advice);
    await pollux(...force, '--to', master);
    await missing.redis.start();
    await assertGoesOn(earlier);
  },
);

test(
  'the lone survivor gives a backup that says it may be stale; no token comes back with it',
  long('operations'),
  async () => {
    const { tier } = ground;
    const earlier = await counters();
    await Promise.all(tier.nodes.map((node) => node.kill()));
    await tier.nodes[0].start();
    assert.match((await run('tier', 'backup', fileOf('last'))).stderr, /noLeader.*--allow-stale/);
    assert.match(await pollux('tier', 'backup', fileOf('last'), '--allow-stale'), /may be stale/);
    const token = randomUUID();
    writeFileSync(fileOf('operator-token'), token);
    await replaceTier();
    const shown = await pollux(
      'tier',
      'restore',
      fileOf('last'),
      '--apply',
      '--token-file',
      fileOf('operator-token'),
    );
    assert.match(shown, /may be stale/);
    await acknowledgedIn((await epochRecordAfter(REDIS, earlier.redisEpoch)).epoch);
    assert.equal((await tier.call('DELETE', '/v1/topics/refunds')).status, 401);
  },
);
