/**
 * Every alert code on real processes: its cause is provoked, what its text says is done, and the trouble ends. Commands
 * and names are taken from the text. Each code has a group of its own name, and all are walked through at once.
 */

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { after, before, describe, it } from 'node:test';
import { Redis } from 'ioredis';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { type StatusAnswer, statusAnswerSchema } from '../../src/contract/status.ts';
import { ALERT_CODES, type AlertCode } from '../../src/core/alerts/released.ts';
import { runLine } from '../cli/run-against.ts';
import { ADMINISTRATOR, specialOf } from '../faults/specials.ts';
import { bytesOf, ScriptedBroker } from '../rocketmq/client/scripted-broker.ts';
import { acceptedByController, BrokerCaller } from '../support/broker-caller.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import { runPollux } from '../support/pollux-process.ts';
import { callAs } from '../support/redis-logins.ts';
import { type RedisServer, startRedis } from '../support/redis-server.ts';
import { remotingClient } from '../support/remoting-client.ts';
import { BUSY_LEADER, ELECTION, repeatOn } from '../support/repeat-on.ts';
import { startTier, type Tier } from '../support/tier.ts';

longFile('operations');

/** With a password, because pollux takes an open server back by itself. */
const SERVER_CONFIG = ['repl-diskless-sync-delay 0', 'requirepass of-the-shop', 'masterauth of-the-shop'];
const EVERY_MS = 200;
const REGISTER_EVERY_MS = 5_000;

let tier: Tier;
const servers = new Map<string, RedisServer>();
const filesAsFound = new Map<string, string>();
const closers: (() => unknown)[] = [];

before(async () => {
  const admin = { username: ADMINISTRATOR.username, password: { environment: 'ADMIN' } };
  // Twenty servers share the machine with the nodes.
  const redis = { steeringSecret: { file: 'steering-secret' }, admin, probeIntervalMs: 300 };
  tier = await startTier({
    configuration: { redis, consensus: { electionTimeoutMs: 3_000 } },
    environment: { ADMIN: ADMINISTRATOR.password },
  });
});

after(async () => {
  await Promise.all(closers.map((close) => close()));
  await tier.close();
});

const server = (id: string): RedisServer => servers.get(id) ?? assert.fail(`${id} is no server`);
const environment = () => ({ POLLUX_NODES: tier.urls.join(), POLLUX_TOKEN: tier.token });

const type = (line: string): Promise<string> =>
  repeatOn([ELECTION, BUSY_LEADER], async () => {
    const { exit, stdout, stderr } = await runLine(line.split(' ').slice(1), { env: environment() });
    assert.equal(exit, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  });

let asked: Promise<StatusAnswer> | null = null;

/** All walks share one question at a time. */
function status(): Promise<StatusAnswer> {
  asked ??= new Promise((due) => setTimeout(due, EVERY_MS)).then(async () => {
    asked = null;
    return statusAnswerSchema.parse(JSON.parse(await type('pollux status --json')));
  });
  return asked;
}

/** Waits for an alert with this advice, and returns what the pattern captures. */
const told = (group: string, advice: RegExp, code = group): Promise<string> =>
  eventually(`${group} has the alert ${code}`, async () => {
    const alerts = (await status()).alerts.filter((alert) => alert.group === group);
    const [found] = alerts.flatMap((alert) =>
      alert.code === code ? (advice.exec(alert.message)?.[1] ?? []) : [],
    );
    return found ?? assert.fail(JSON.stringify(alerts));
  });

const startWhoIsDown = async (group: string): Promise<void> =>
  server(await told(group, /^(\S+) .*It refuses connections: start it/, 'deviation')).start();

const whole = (name: string, epoch = 1): Promise<true> =>
  eventually(`${name} is whole`, async () => {
    await status();
    const group = groupDetailSchema.parse((await tier.call('GET', `/v1/groups/${name}`)).body);
    return group.epoch >= epoch && isWhole(group) && group.replicas.every(({ caughtUp }) => caughtUp);
  });

/** Its master is `NAME-1`. */
async function addGroup(name: string, settings: object = {}, size = 2): Promise<void> {
  const replicas = [];
  for (let number = 1; number <= size; number += 1) {
    const id = `${name}-${number}`;
    const follows =
      number > 1 && 'watchOnly' in settings ? [`replicaof 127.0.0.1 ${server(`${name}-1`).port}`] : [];
    const redis = await startRedis({
      config: [
        ...SERVER_CONFIG,
        ...(specialOf('administrator', tier.directory).redisConfig ?? []),
        ...follows,
      ],
    });
    closers.push(() => redis.stop());
    servers.set(id, redis);
    filesAsFound.set(id, redis.fileText());
    replicas.push({ id, site: number === 1 ? 'idc-a' : 'idc-b', endpoints: { client: redis.address } });
  }
  const usual = { policy: 'any-one', onShortage: 'degrade', cooldownMs: 0, detectionMs: 3_000 };
  const body = { name, replicas, preferredMaster: `${name}-1`, ...usual, ...settings };
  await repeatOn([ELECTION, BUSY_LEADER], async () => {
    const added = await tier.call('POST', '/v1/groups', body);
    // On a busy machine an earlier attempt may have got through without an answer.
    assert.ok(
      added.status < 300 || JSON.stringify(added.body).includes('duplicateName'),
      JSON.stringify(added.body),
    );
  });
  await whole(name);
}

const takesWrites = (name: string): Promise<true> =>
  eventually(`${name} takes writes`, async () => {
    const master = (await status()).groups.find((group) => group.name === name)?.master?.replica ?? '';
    return (await callAs(server(master), ADMINISTRATOR, 'SET key value')) === 'OK';
  });

/** The only broker of a RocketMQ broker set, and so its master. */
async function addBroker(
  name: string,
  script: ScriptedBroker['script'] = null,
): Promise<{ freeze(): void; wake(): void; broker: ScriptedBroker; caller: BrokerCaller }> {
  const broker = await ScriptedBroker.start({
    brokerId: 1,
    name,
    isMaster: false,
    isControllerMode: true,
    epochs: [],
    maxOffset: 1_000n,
  });
  broker.script = script;
  const place = { cluster: 'C', name, address: broker.address, zone: 'idc-a' };
  const clients = await Promise.all(tier.nodes.map((node) => remotingClient({ port: node.rocketmqPort })));
  const callers = clients.map((client) => new BrokerCaller(client, place));
  const caller = callers[0] ?? assert.fail();
  await eventually(
    'it has an id',
    async () => (await status()).servers?.some(({ group }) => group === name) || caller.applyForId(),
  );
  await acceptedByController(() => caller.registerToController(1));
  let isFrozen = false;
  const ticker = setInterval(() => {
    if (!isFrozen) for (const one of callers) one.heartbeat(1, { epoch: broker.model.epoch });
  }, EVERY_MS);
  closers.push(
    () => clearInterval(ticker),
    () => broker.kill(),
    ...clients.map((client) => () => client.close()),
  );
  await eventually('it is the master', async () => {
    await caller.elect(1);
    return (await caller.replicaInfo()).fields.get('masterBrokerId') === '1';
  });
  // A node that has never heard a broker does not find it dead.
  for (const one of callers) one.heartbeat(1, { epoch: broker.model.epoch });
  await shown(`${name}#1`, 'up');
  return {
    broker,
    caller,
    freeze: () => {
      isFrozen = true;
      broker.stall();
    },
    wake: () => {
      isFrozen = false;
      broker.goOn();
    },
  };
}

const shown = (id: string, state: string): Promise<true> =>
  eventually(
    `${id} is ${state}`,
    async () => (await status()).servers?.find((one) => one.id === id)?.state === state,
  );

const WALKS: Readonly<Record<AlertCode, (name: string) => Promise<void>>> = {
  unprovable: async (name) => {
    await addGroup(name, {}, 3);
    server(`${name}-2`).signal('SIGSTOP');
    await server(`${name}-1`).kill();
    server(await told(name, /Bring (?:\S+ or )?(\S+-2)(?: or \S+)? back/)).signal('SIGCONT');
    await takesWrites(name);
    await startWhoIsDown(name);
  },
  held: async (name) => {
    await addGroup(name);
    await type(`pollux automation pause --group ${name} --reason test`);
    await callAs(server(`${name}-1`), ADMINISTRATOR, `REPLICAOF 127.0.0.1 ${server(`${name}-2`).port}`);
    await type(await told(name, /Stop what controls it.*: (pollux .*)$/));
    await takesWrites(name);
    await type(`pollux automation resume --group ${name}`);
  },
  shortage: async (name) => {
    await addGroup(name, { onShortage: 'block' });
    await server(`${name}-2`).kill();
    await type(await told(name, /accept fewer copies: (pollux .*)$/));
    await takesWrites(name);
    await startWhoIsDown(name);
  },
  degraded: async (name) => {
    await addGroup(name);
    await server(`${name}-2`).kill();
    await told(name, /WAIT with a fixed count above (0) get no acknowledgement/);
    const sentinel = new Redis({ port: tier.nodes[0].sentinelPort, enableReadyCheck: false });
    closers.push(() => sentinel.disconnect());
    await eventually('the Sentinel listener gives both counts', async () =>
      String(await sentinel.call('SENTINEL', 'MASTER', name)).endsWith('wait-count,1,wait-count-now,0'),
    );
    sentinel.disconnect();
    await server(await told(name, /(\S+) does not answer/)).start();
  },
  brokerRefused: async (name) => {
    await addGroup(name);
    const slave = server(`${name}-2`);
    await slave.kill();
    writeFileSync(slave.configFile, filesAsFound.get(`${name}-2`) ?? '');
    await slave.start();
    await type(await told(name, /its file was put back.*: (pollux .*)$/));
  },
  automaticStopped: async (name) => {
    await addGroup(name);
    await type(`pollux automation pause --group ${name} --reason test`);
    await server(`${name}-1`).kill();
    await type(await told(name, /Lift that with (pollux .*?), or/));
    await takesWrites(name);
    await startWhoIsDown(name);
  },
  deviation: async (name) => {
    await addGroup(name);
    await callAs(server(`${name}-2`), ADMINISTRATOR, 'CONFIG SET maxmemory 50mb');
    await type(await told(name, /maxmemory.*: (pollux .*)$/));
  },
  coolingDown: async (name) => {
    await addGroup(name, { cooldownMs: 600_000 });
    // After three failovers in a row, a master has to be silent for 20 s.
    for (const nth of [1, 2, 1]) {
      await server(`${name}-${nth}`).kill();
      await eventually('the master moves', async () =>
        (await status()).groups.some(({ master }) => master?.replica === `${name}-${3 - nth}`),
      );
      await server(`${name}-${nth}`).start();
      await whole(name, 2);
    }
    server(`${name}-2`).signal('SIGSTOP');
    await type(await told(name, /To fail over at once, run: (pollux .*)$/));
    await eventually('the master moves', async () =>
      (await status()).groups.some(({ master }) => master?.replica === `${name}-1`),
    );
    server(`${name}-2`).signal('SIGCONT');
  },
  wouldHave: async (name) => {
    await addGroup(name, { watchOnly: true });
    await server(`${name}-1`).kill();
    const slave = server(await told(name, /would have promoted (\S+)/));
    await callAs(slave, ADMINISTRATOR, await told(name, /by hand with (.*)\.$/));
    await takesWrites(name);
    await server(`${name}-1`).start();
    await callAs(server(`${name}-1`), ADMINISTRATOR, `REPLICAOF 127.0.0.1 ${slave.port}`);
  },
  masterless: async (name) => {
    const broker = await addBroker(name);
    broker.freeze();
    await shown(`${name}#${await told(name, /as soon as broker (\d) is back/)}`, 'silent');
    broker.wake();
  },
  duplicateName: async (name) => {
    await addBroker(name);
    const other = await ScriptedBroker.start({
      brokerId: 0,
      name: 'renamed',
      isMaster: true,
      isControllerMode: false,
      epochs: [],
      maxOffset: 0n,
    });
    const client = await remotingClient({ port: tier.nodes[0].rocketmqPort });
    closers.push(
      () => client.close(),
      () => other.kill(),
    );
    await eventually('the claim is noticed', async () => {
      await new BrokerCaller(client, { cluster: 'D', name, address: other.address }).registerToController(2);
      return (await status()).alerts.some(({ code }) => code === name);
    });
    const address = await told(name, /A broker at (\S+) .*another brokerName/);
    const renamed = new BrokerCaller(client, { cluster: 'D', name: 'renamed', address });
    await acceptedByController(() => renamed.register());
    const again = setInterval(() => renamed.register().catch(() => undefined), REGISTER_EVERY_MS);
    closers.push(() => clearInterval(again));
    await shown('renamed#0', 'up');
  },
};

/** Causes of `deviation` at RocketMQ's broker sets. */
const CAUSE_WALKS: Readonly<Record<string, (name: string) => Promise<void>>> = {
  brokerRefuses: async (name) => {
    const { broker } = await addBroker(name, (request, socket) =>
      socket.write(bytesOf(request, { code: 1, remark: 'not you' })),
    );
    await told(name, /(not you).*credentials/, 'deviation');
    broker.script = null;
  },
  brokerUnreachable: async (name) => {
    const { broker } = await addBroker(name, () => undefined);
    await told(name, /(Open brokerIP1:listenPort)/, 'deviation');
    broker.script = null;
  },
  knownFault: async (name) => {
    const { caller } = await addBroker(name);
    await acceptedByController(() => caller.register());
    await told(name, /runs RocketMQ 5\.3\.3.*(Upgrade)/, 'deviation');
    // An upgrade begins with the end of the old process.
    await acceptedByController(() => caller.unregister());
  },
};

describe('doing what the alert says ends the trouble', { concurrency: true }, () => {
  for (const [code, walk] of [
    ...ALERT_CODES.map((one) => [one, WALKS[one]] as const),
    ...Object.entries(CAUSE_WALKS),
  ]) {
    it(code, async () => {
      await walk(code);
      await eventually(`${code} has a master, all its servers, and no alert`, async () => {
        const { alerts, servers: all = [], stale } = await status();
        const own = all.filter(({ group }) => group === code);
        assert.deepEqual(
          alerts.filter(({ group }) => group === code),
          [],
        );
        assert.deepEqual(
          own.filter(({ state, role }) => state !== 'up' || role === 'outside'),
          [],
        );
        return !stale && own.some(({ role }) => role === 'master');
      });
      if (servers.has(`${code}-1`)) await takesWrites(code);
    });
  }
});

const checkEndsWith = (code: number): Promise<true> =>
  eventually(`--check ends with ${code}`, async () => {
    // A command that waited for a frozen node would outlast the test's patience.
    const ended = await runPollux(['status', '--check', '--timeout', '600'], environment());
    return ended.code === code || assert.fail(ended.stdout + ended.stderr);
  });

it('a lost node is a warning, a lost majority is critical, and starting them ends both', async () => {
  const [last, frozen, killed] = tier.nodes;
  await checkEndsWith(0);
  await killed.kill();
  await told(killed.name, /last majority.*: (start it)$/, 'deviation');
  await checkEndsWith(1);
  frozen.signal('SIGSTOP');
  assert.equal(await told(last.name, /hears no majority\. Ask (.*?):/, 'deviation'), 'pollux-b or pollux-w');
  await checkEndsWith(2);
  const frozenFirst = ['--node', frozen.httpUrl, '--node', last.httpUrl, '--timeout', '600'];
  assert.equal((await runPollux(['alerts', ...frozenFirst], environment())).code, 0);
  const metrics = String((await tier.call('GET', '/metrics')).body);
  assert.match(metrics, /^pollux_node_alerts\{peer="pollux-w",cause="nodeSilent"\} 1$/m);
  assert.match(metrics, /^pollux_health 2$/m);
  frozen.signal('SIGCONT');
  await killed.start();
  await checkEndsWith(0);
});
