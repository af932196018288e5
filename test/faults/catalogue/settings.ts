/** Slaves whose settings differ from the master's in ways that count only once they are promoted. */
import assert from 'node:assert/strict';
import type { GroundServer } from '../../support/ground.ts';
import { type Fault, type GroundSpec, withAndWithoutDisks } from '../fault.ts';
import { ADMINISTRATOR } from '../specials.ts';

const GROUND: GroundSpec = {
  layout: '2+1',
  policy: 'cross-idc',
  onShortage: 'degrade',
  special: 'administrator',
};

async function configure({ redis }: GroundServer, ...settings: readonly string[]): Promise<void> {
  const client = redis.client(ADMINISTRATOR);
  await client.call('CONFIG', 'SET', ...settings);
  client.disconnect();
}

export const SETTINGS: readonly Fault[] = [
  ...withAndWithoutDisks({
    ...GROUND,
    name: 'slaves-with-less-memory',
    what: 'both slaves get a memory limit that evicts everything, and the master dies with the leading node before any look',
    run: async (scene) => {
      const { epoch } = await scene.group();
      const [master, slaves, leader] = await Promise.all([scene.master(), scene.slaves(), scene.leader()]);
      for (const slave of slaves)
        await configure(slave, 'maxmemory', '100kb', 'maxmemory-policy', 'allkeys-lru');
      await Promise.all([master.redis.kill(), leader.kill()]);
      await scene.failsOver(epoch);
      await scene.acknowledges();
      await scene.alerts(/maxmemory is 102400 here/);
      for (const slave of slaves) await configure(slave, 'maxmemory', '0', 'maxmemory-policy', 'noeviction');
      await Promise.all([master.redis.start(), leader.start()]);
      await scene.isCurrent(leader);
    },
  }),
  ...withAndWithoutDisks({
    ...GROUND,
    name: 'preferred-slave-with-priority-0',
    what: 'the slave beside the master gets replica-priority 0 just before the master dies; the other one is promoted',
    run: async (scene) => {
      const { epoch } = await scene.group();
      const [master, near] = await Promise.all([scene.master(), scene.slaveAt('idc-a')]);
      await configure(near, 'replica-priority', '0');
      await master.redis.kill();
      assert.notEqual((await scene.failsOver(epoch)).id, near.id);
      await scene.acknowledges();
      await configure(near, 'replica-priority', '100');
      await master.redis.start();
    },
  }),
];
