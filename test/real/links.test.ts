/** Slaves that do not get into the sync set: pollux ends the trouble, or its alert names the cause. */
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { after, before, describe, it } from 'node:test';
import { must } from '../../src/core/primitives/assert.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, isWhole, prepareGround } from '../support/ground.ts';
import { longFile } from '../support/long.ts';
import type { RedisServer } from '../support/redis-server.ts';

longFile('operations');

let ground: Ground;

before(async () => {
  ground = await prepareGround({
    layout: ['dead', 'buffer', 'disk', 'full', 'apart'].map((group) => ({
      group,
      sites: group === 'dead' ? ['idc-a', 'idc-a', 'idc-b'] : ['idc-a', 'idc-b'],
    })),
    redisConfig: ['user admin on >secret ~* &* +@all'],
  });
});
after(() => ground.close());

function pairOf(name: string) {
  const [master, slave] = must(
    ground.groups.find((one) => one.name === name),
    name,
  ).servers;
  return { master: must(master, 'a master').redis, slave: must(slave, 'a slave').redis };
}

/** With the file of its last resync, a slave would need no snapshot. */
async function killWithItsData(server: RedisServer): Promise<void> {
  await server.kill();
  rmSync(`${server.directory}/dump.rdb`, { force: true });
}

const adminOf = (server: RedisServer) => server.client({ username: 'admin', password: 'secret' });

const alertOf = (group: string, cause: string): Promise<string> =>
  eventually(`${group} has the alert ${cause}`, async () => {
    const { alerts } = await ground.group(group);
    return must(
      alerts.find((alert) => alert.cause === cause),
      JSON.stringify(alerts),
    ).message;
  });

const recovers = (name: string) =>
  eventually(`${name} is whole, and no alert misses a server`, async () => {
    const group = await ground.group(name);
    return isWhole(group) && !group.alerts.some(({ message }) => /sync set|acknowledge/.test(message));
  });

describe('a slave outside of the sync set', { concurrency: true }, () => {
  it('is named while the policy is met', async () => {
    const { slave } = pairOf('dead');
    await slave.kill();
    assert.match(await alertOf('dead', 'noAnswer'), /^dead-2 .* start it/);
    assert.equal((await ground.group('dead')).degraded, false);
    await slave.start();
    await recovers('dead');
  });

  it('resyncs without end, until the output buffer has the size that the alert names', async (t) => {
    const { master, slave } = pairOf('buffer');
    const admin = adminOf(master);
    await admin.eval("for key = 1, 1000 do redis.call('set', key, 'x') end", 0);
    await admin.config('SET', 'rdb-key-save-delay', '2000', 'repl-backlog-size', '16kb');
    await admin.config('SET', 'client-output-buffer-limit', 'replica 64kb 0 0');
    // With a second connection for the snapshot, the slave buffers the stream instead.
    await admin.config('SET', 'repl-rdb-channel', 'no').catch(() => null);
    await killWithItsData(slave);
    const writing = setInterval(() => void admin.set('hot', 'y'.repeat(20_000)).catch(() => null), 50);
    t.after(() => clearInterval(writing));
    await slave.start();
    const [, name = '', value = ''] = /--set "(.+)=(.+)"/.exec(await alertOf('buffer', 'outputBuffer')) ?? [];
    await eventually('the alert of the group names the slave', async () =>
      (await ground.group('buffer')).alerts.some(({ message }) =>
        /master alone\..* buffer-2 resyncs/.test(message),
      ),
    );
    await admin.config('SET', name, value);
    await recovers('buffer');
  });

  it('cannot store the snapshot', async () => {
    const { master, slave } = pairOf('disk');
    const admin = adminOf(master);
    await admin.config('SET', 'repl-diskless-sync-delay', '600');
    await killWithItsData(slave);
    await slave.start();
    rmSync(slave.directory, { recursive: true });
    await admin.config('SET', 'repl-diskless-sync-delay', '0');
    assert.match(await alertOf('disk', 'snapshotNotLoaded'), /its disk and its directory/);
  });

  it('gets into a full master, which keeps its limit and its clients', async (t) => {
    const { master, slave } = pairOf('full');
    const admin = adminOf(master);
    await slave.kill();
    const standing: Socket[] = Array.from({ length: 10 }, () => connect(master.port, '127.0.0.1').resume());
    t.after(() => standing.map((socket) => socket.destroy()));
    for (const socket of standing) socket.write('PING\r\n');
    await eventually('all clients are served', () => standing.every(({ bytesRead }) => bytesRead > 0));
    await admin.config('SET', 'maxclients', '10');
    await slave.start();
    const own = slave.client();
    await eventually('it is linked', async () => (await own.info('replication')).includes('link_status:up'));
    await recovers('full');
    await eventually('the limit is back', async () => /maxclients:10\r/.test(await admin.info('clients')));
    assert.ok(standing.every(({ destroyed }) => !destroyed));
  });

  it('cannot reach its master', async () => {
    const { master, slave } = pairOf('apart');
    const admin = adminOf(master);
    await admin.config('SET', 'bind', '127.0.0.2');
    await slave.kill();
    await slave.start();
    assert.match(await alertOf('apart', 'upstreamUnreachable'), /network from its host to apart-1/);
    await admin.config('SET', 'bind', '127.0.0.1');
    await recovers('apart');
  });
});
