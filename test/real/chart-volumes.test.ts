/**
 * Tests the chart's script that prepares a volume for `appendonly`, with a real Redis server that starts
 * fenced, as it does in a pod.
 */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { readText } from '../manual/markdown.ts';
import { serverFor } from '../support/redis-group.ts';
import type { RedisServer } from '../support/redis-server.ts';
import { repositoryRoot } from '../support/repository.ts';

const SCRIPT = join(repositoryRoot, 'deploy/kubernetes/files/snapshot-to-aof.sh');

const prepareVolume = ({ configFile }: RedisServer) => execFileSync('sh', [SCRIPT, configFile]);

/**
 * Returns a stopped server whose volume has only an RDB snapshot, as the chart of 0.3.0 left it, and whose
 * configuration file now turns `appendonly` on.
 */
async function upgradedServer(t: TestContext, config: readonly string[] = []): Promise<RedisServer> {
  const server = await serverFor(t, { config });
  const client = server.client();
  await client.rpush('orders', 'old');
  await client.save();
  await server.kill();
  appendFileSync(
    server.configFile,
    `appendonly yes\nappendfsync always\n${readText('deploy/redis/fenced.conf')}`,
  );
  return server;
}

async function ordersAfterStart(server: RedisServer): Promise<string[]> {
  await server.start();
  return server.client().lrange('orders', 0, -1);
}

test('without the script, a server with appendonly ignores its snapshot', async (t) => {
  assert.deepEqual(await ordersAfterStart(await upgradedServer(t)), []);
});

for (const [names, config] of Object.entries({
  default: [],
  other: ['dbfilename "my dump.rdb"', 'appendfilename log.aof', 'appenddirname logs'],
}))
  test(`the snapshot is kept, and never replaces later writes, with ${names} file names`, async (t) => {
    const server = await upgradedServer(t, config);
    prepareVolume(server);
    // An init container may run again before the server has started.
    prepareVolume(server);
    assert.deepEqual(await ordersAfterStart(server), ['old']);
    const client = server.client();
    await client.replicaof('NO', 'ONE');
    await client.config('SET', 'min-replicas-to-write', '0');
    await client.rpush('orders', 'new');
    await server.kill();
    assert.equal(String(prepareVolume(server)), '');
    assert.deepEqual(await ordersAfterStart(server), ['old', 'new']);
  });

test('a new volume, and one of a server without appendonly, stay as they are', async (t) => {
  const fresh = await serverFor(t);
  appendFileSync(fresh.configFile, 'appendonly yes\n');
  const switchedOff = await upgradedServer(t);
  appendFileSync(switchedOff.configFile, 'appendonly no\n');
  for (const server of [fresh, switchedOff]) {
    const before = readdirSync(server.directory);
    prepareVolume(server);
    assert.deepEqual(readdirSync(server.directory), before);
  }
});
