/** The recipe of docs/guides/haproxy.md, with a real HAProxy, servers with a password, and a client that knows one address. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { Redis } from 'ioredis';
import { groupDetailSchema } from '../../src/contract/groups.ts';
import { runLine } from '../cli/run-against.ts';
import { codeBlocksOf, readText } from '../manual/markdown.ts';
import { eventually } from '../support/eventually.ts';
import { isWhole } from '../support/ground.ts';
import { startManualPager } from '../support/manual-pager.ts';
import { freePort } from '../support/ports.ts';
import { serverFor } from '../support/redis-group.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { GROUP_NOT_READY, repeatOn } from '../support/repeat-on.ts';
import { startTier } from '../support/tier.ts';

const PASSWORD = 'a "password" with #, $ and %';
const WRITES_PER_STEP = 20;

/**
 * Starts HAProxy with the configuration from the guide, in which only the addresses are replaced. Returns
 * HAProxy's port.
 */
async function startHaproxy(
  t: TestContext,
  directory: string,
  servers: readonly RedisServer[],
): Promise<number> {
  const port = await freePort();
  const addresses = [`127.0.0.1:${port}`, ...servers.map(({ address }) => address)];
  const recipe = codeBlocksOf(readText('docs/guides/haproxy.md'))[0]?.code ?? assert.fail('no recipe');
  const configuration = recipe.replace(
    /\S+:\d+/g,
    () => addresses.shift() ?? assert.fail('too many servers'),
  );
  const file = join(directory, 'haproxy.cfg');
  writeFileSync(file, `${configuration}\n`);
  // Without -n, HAProxy sizes its tables by the machine's limit of open files.
  const haproxy = spawn('haproxy', ['-db', '-n', '100', '-f', file], {
    env: { ...process.env, REDIS_PASSWORD: PASSWORD },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  t.after(() => haproxy.kill('SIGKILL'));
  await once(haproxy, 'spawn');
  return port;
}

function connect(t: TestContext, port: number): Redis {
  const client = new Redis({
    host: '127.0.0.1',
    port,
    password: PASSWORD,
    enableReadyCheck: false,
    maxRetriesPerRequest: 0,
    retryStrategy: () => 20,
  }).on('error', () => undefined);
  t.after(() => client.disconnect());
  return client;
}

async function startGroup(t: TestContext) {
  const pager = await startManualPager('docs/guides/haproxy.md');
  t.after(pager.close);
  const tier = await startTier(pager.tier);
  t.after(() => tier.close());
  const quoted = JSON.stringify(PASSWORD);
  const config = ['repl-diskless-sync-delay 0', `requirepass ${quoted}`, `masterauth ${quoted}`];
  const servers = await Promise.all([1, 2, 3].map(() => serverFor(t, { config })));
  const env = { POLLUX_TOKEN: tier.token, POLLUX_NODES: tier.urls.join(',') };
  const pollux = async (line: string): Promise<void> => {
    const { exit, stdout, stderr } = await runLine([...line.split(' '), '--json'], { env });
    // The output is serialized again, because the patterns of `repeatOn` expect JSON without spaces.
    assert.equal(exit, 0, JSON.stringify(JSON.parse(stdout)) + stderr);
  };
  const passwordFile = join(tier.directory, 'redis-password');
  writeFileSync(passwordFile, PASSWORD, { mode: 0o600 });
  const replicas = servers.map(({ address }, at) => `--server ${address}@${at < 2 ? 'idc-a' : 'idc-b'}`);
  await pollux(
    `group add orders ${replicas.join(' ')} --password-file ${passwordFile} --on-shortage degrade --detection 5s --no-wait`,
  );
  const group = async () => groupDetailSchema.parse((await tier.call('GET', '/v1/groups/orders')).body);
  return { tier, pager, servers, pollux, group };
}

test('a client without Sentinel follows a switchover and a failover through HAProxy, and loses no confirmed write', async (t) => {
  const { tier, pager, servers, pollux, group } = await startGroup(t);
  const whole = () => eventually('the group is whole', async () => isWhole(await group()));
  await whole();
  const port = await startHaproxy(t, tier.directory, servers);
  // Use as many clients as servers. HAProxy spreads connections over all servers that pass its health check,
  // so a wrong check would connect some client to a slave.
  const clients = servers.map(() => connect(t, port));
  const confirmed: string[] = [];
  const allClientsWrite = async (when: string, slaves: number): Promise<void> => {
    for (const client of clients)
      await eventually(`a client writes ${when}`, async () => {
        const ids = Array.from({ length: WRITES_PER_STEP }, () => randomUUID());
        const [, copies] = await Promise.all([client.sadd('orders', ids), client.wait(slaves, 1_000)]);
        if (copies < slaves) return false;
        confirmed.push(...ids);
        return true;
      });
  };
  await allClientsWrite('at first', 2);

  await repeatOn([GROUP_NOT_READY], () => pollux('group switchover orders'));
  await whole();
  await allClientsWrite('after the switchover', 2);

  const { master } = await group();
  const killed = servers.find(({ address }) => address === master?.address) ?? assert.fail('no master');
  await killed.kill();
  await allClientsWrite('after the failover', 1);

  await killed.start();
  await whole();
  clients.push(...servers.map(() => connect(t, port)));
  await allClientsWrite('after the former master has returned', 2);
  const stored = new Set(await eventually('the orders are read', async () => clients[0]?.smembers('orders')));
  assert.deepEqual(
    confirmed.filter((id) => !stored.has(id)),
    [],
  );
  await pollux('application webhook-test');
  await pager.judge();
});
