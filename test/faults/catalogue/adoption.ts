/** What servers and Sentinels were told before pollux came, or behind its back. */
import assert from 'node:assert/strict';
import { appendFileSync, writeFileSync } from 'node:fs';
import { eventually } from '../../support/eventually.ts';
import { QUEUES_PER_GROUP, TOPIC, taken } from '../../support/ground.ts';
import { startRedis } from '../../support/redis-server.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import { pause, type Scene } from '../scene.ts';

const GROUND: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };
const MASTER_NAME = 'orders:6379';
/** Longer than the default patience. */
const STALL_MS = 8_000;

async function restartWithoutPsync(scene: Scene): Promise<void> {
  const { epoch } = await scene.group();
  const [master, { id, redis }] = await Promise.all([scene.master(), scene.slaveAt('idc-a')]);
  await redis.kill();
  const file = redis.fileText();
  appendFileSync(redis.configFile, '\nrename-command PSYNC ""\n');
  await redis.start();
  await scene.alerts(/does not know PSYNC.*Remove rename-command/);
  await scene.acknowledges();
  await master.redis.kill();
  assert.notEqual((await scene.failsOver(epoch)).id, id);
  await scene.acknowledges();
  await redis.kill();
  writeFileSync(redis.configFile, file);
  await Promise.all([redis.start(), master.redis.start()]);
}

/** Gives the group to a Sentinel that waits a minute for its master, and adopts it from there. */
async function adoptFromSentinel(scene: Scene): Promise<void> {
  const { admin, sites } = scene.ground;
  const [master, slaves] = await Promise.all([scene.master(), scene.slaves()]);
  const parameters = { group: GROUP };
  taken(await admin.call('topicRemove', { parameters: { topic: TOPIC } }), 'topic remove');
  taken(await admin.call('groupRemove', { parameters }), 'group release');
  await eventually('all servers are given back', async () =>
    taken(await admin.call('releaseGet', { parameters }), 'the release').servers.every(({ done }) => done),
  );
  const sentinel = await startRedis({
    sentinel: true,
    machine: await sites.host('idc-a', 'sentinel'),
    config: [
      `sentinel monitor ${MASTER_NAME} ${master.redis.address.replace(':', ' ')} 1`,
      `sentinel down-after-milliseconds ${MASTER_NAME} 60000`,
    ],
  });
  try {
    const body = {
      sentinel: sentinel.address,
      master: MASTER_NAME,
      name: GROUP,
      onShortage: GROUND.onShortage,
      sites: Object.fromEntries([master, ...slaves].map(({ redis, site }) => [redis.address, site])),
    };
    await eventually('the Sentinel knows all slaves', async () => {
      const plan = taken(await admin.call('groupAdopt', { body: { ...body, plan: true } }), 'the plan');
      return plan.kind === 'plan' && plan.fit && plan.adoption.servers.length > slaves.length;
    });
    taken(await admin.call('groupAdopt', { body }), 'group adopt');
  } finally {
    await sentinel.stop();
  }
  await scene.whole();
  const queues = [{ group: GROUP, readQueues: QUEUES_PER_GROUP, writeQueues: QUEUES_PER_GROUP }];
  taken(await admin.call('topicAdd', { body: { name: TOPIC, queues } }), 'topic add');
}

export const ADOPTION: readonly Fault[] = [
  {
    ...GROUND,
    name: 'slave-restarts-with-a-command-renamed',
    what: 'the slave beside the master restarts without PSYNC, then the master dies: an alert names the command, and the other slave is promoted',
    run: restartWithoutPsync,
  },
  {
    ...GROUND,
    name: 'adopted-master-stands-still',
    what: 'a master is adopted from a Sentinel with down-after 60 s, and stands still for 8 s: it stays the master',
    usesUp: true,
    run: async (scene) => {
      const { redis } = await scene.master();
      await adoptFromSentinel(scene);
      await scene.acknowledges();
      const { epoch } = await scene.group();
      redis.signal('SIGSTOP');
      await pause(STALL_MS);
      redis.signal('SIGCONT');
      await scene.acknowledges();
      await scene.keepsEpoch(epoch);
    },
  },
];
