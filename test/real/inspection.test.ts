/** Probe messages at real servers: what they show, and what they leave untouched. */
import assert from 'node:assert/strict';
import { after, before, it } from 'node:test';
import type { Redis } from 'ioredis';
import type { InspectionAnswer } from '../../src/contract/inspection.ts';
import { runLine } from '../cli/run-against.ts';
import { eventually } from '../support/eventually.ts';
import { type Ground, prepareGround, TOPIC, taken } from '../support/ground.ts';
import { OBSERVER } from '../support/server-picture.ts';

type Probe = InspectionAnswer['groups'][number]['probes'][number];

let ground: Ground;

const serverOf = (group: number, number = 1) =>
  ground.groups[group]?.servers[number - 1]?.redis ?? assert.fail('no such server');

/** Asks a node that does not lead. */
async function pollux(line: string): Promise<string> {
  const leader = await ground.tier.leader();
  const url = ground.tier.urls.find((one) => one !== leader.httpUrl);
  const said = await runLine(line.split(' '), {
    env: { POLLUX_NODES: url, POLLUX_TOKEN: ground.tier.token },
  });
  assert.equal(said.exit, 0, `${line}: ${said.stdout}${said.stderr}`);
  return said.stdout;
}

const probesAre = (what: string, isSo: (probe: Probe) => boolean): Promise<InspectionAnswer> =>
  eventually(`the probes from both IDCs ${what}`, async () => {
    const answer = taken(await ground.admin.call('inspectionGet', { query: {} }), 'the inspection');
    const probes = answer.groups.find(({ group }) => group === 'orders-a')?.probes ?? [];
    return probes.length === 2 && probes.every(isSo) ? answer : null;
  });

const changesAt = async (server: Redis): Promise<number> =>
  Number(/rdb_changes_since_last_save:(\d+)/.exec(await server.info('persistence'))?.[1]);

before(async () => {
  ground = await prepareGround({
    layout: [
      { group: 'orders-a', sites: ['idc-a', 'idc-a', 'idc-b'] },
      { group: 'cache', sites: ['idc-b', 'idc-a'] },
    ],
    redisConfig: [OBSERVER],
  });
  await pollux(`topic remove ${TOPIC}`);
  await pollux('topic add payments --queues orders-a=1');
});
after(() => ground.close());

it('writes nothing to a master whose snapshot is complete', async () => {
  await probesAre('are dry runs', ({ light, isDryRun }) => light === 'ok' && isDryRun);
  assert.equal(await changesAt(serverOf(0).client()), 0);
});

it('writes and consumes a message, leaves no key, and never touches a cache', async (t) => {
  const [master, cache] = [serverOf(0).client(), serverOf(1).client()];
  await eventually('writes are taken', () => Promise.all([master.set('one', '1'), cache.set('one', '1')]));
  const cacheChanges = await changesAt(cache);
  const { groups } = await probesAre('are real', ({ light, isDryRun }) => light === 'ok' && !isDryRun);
  assert.deepEqual(
    groups.map(({ group, brokers }) => ({ group, ...brokers })),
    [{ group: 'orders-a', present: 3, expected: 3 }],
  );
  assert.ok((await changesAt(master)) > 1);
  assert.deepEqual(await master.keys('*probe*'), []);
  assert.deepEqual(await cache.keys('*'), ['one']);
  // Replication pings move the offset of an idle master too, so the count of changes is compared.
  assert.equal(await changesAt(cache), cacheChanges);
  assert.doesNotMatch(await cache.info('commandstats'), /cmdstat_xadd/);

  const text = await eventually('a follower shows the probes', async () => {
    const said = await pollux('inspect now');
    return /orders-a +idc-a +ok [\d.]+ ms +ok [\d.]+ ms\n/.test(said) ? said : null;
  });
  t.diagnostic(`\n${text}`);
  const metrics = await (await fetch(`${(await ground.tier.leader()).httpUrl}/metrics`)).text();
  assert.match(metrics, /pollux_inspection_probe_success\{group="default\/orders-a",idc="idc-b"\} 1/);
});

it('follows the master through a switchover', async () => {
  await pollux('group switchover orders-a --to orders-a-2');
  await eventually('the new master is probed', async () =>
    /cmdstat_eval:/.test(await serverOf(0, 2).client().info('commandstats')),
  );
  await probesAre('succeed', ({ light }) => light === 'ok');
});

it('fails while the write policy cannot be met', async (t) => {
  await Promise.all([serverOf(0, 1).stop(), serverOf(0, 3).stop()]);
  await probesAre('fail', ({ light }) => light === 'failed');
  t.diagnostic(`\n${await pollux('inspect now')}`);
});
