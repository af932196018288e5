/** All servers of the group end together, and start again. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import { type GroundServer, taken } from '../../support/ground.ts';
import { type Fault, type GroundSpec, ON_DISK, withAndWithoutDisks } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

/** All stand still before the first one ends, so that no failover comes between. */
async function cutPower(servers: readonly GroundServer[]): Promise<void> {
  for (const { redis } of servers) redis.signal('SIGSTOP');
  await Promise.all(servers.map(({ redis }) => redis.kill()));
}

const restartsAll =
  (end: (servers: readonly GroundServer[]) => Promise<void>) =>
  async (scene: Scene): Promise<void> => {
    const { epoch } = await scene.group();
    const servers = [...(await scene.slaves()), await scene.master()];
    await end(servers);
    await Promise.all(servers.map(({ redis }) => redis.start()));
    await scene.failsOver(epoch);
  };

async function shutDown(servers: readonly GroundServer[]): Promise<void> {
  for (const { redis } of servers) process.kill(redis.pid(), 'SIGTERM');
  await eventually('all servers have ended', () => servers.every(({ redis }) => !redis.isRunning()));
}

async function forcesPastAnEmptyMaster(scene: Scene): Promise<void> {
  const { epoch } = await scene.group();
  const master = await scene.master();
  const slaves = await scene.slaves();
  const request = { parameters: { group: GROUP }, body: { unsafe: true } };
  for (const { redis } of slaves) redis.signal('SIGSTOP');
  await master.redis.kill();
  for (const name of ['appendonlydir', 'dump.rdb'])
    rmSync(join(master.redis.directory, name), { recursive: true, force: true });
  await master.redis.start();
  await scene.alerts(
    new RegExp(`${master.id} is empty, and ${slaves.map(({ id }) => id).join(' or ')} may hold`),
  );
  const { chosen } = taken(await scene.ground.admin.call('failoverPlan', request), 'the plan');
  const forced = await scene.ground.admin.call('failover', request);
  for (const { redis } of slaves) redis.signal('SIGCONT');
  if (forced.ok || chosen !== null) throw new Error('the empty server was chosen');
  await scene.failsOver(epoch);
}

export const RESTARTS: readonly Fault[] = [
  ...withAndWithoutDisks({
    ...PLAIN,
    name: 'unsafe-with-an-empty-server',
    what: 'only the master answers, restarted and empty: --unsafe is refused, and a slave takes over once it answers',
    run: forcesPastAnEmptyMaster,
  }),
  {
    ...PLAIN,
    redisConfig: ON_DISK,
    name: 'all-servers-killed-on-disk',
    what: 'kill -9 of all servers, which sync every write: the group goes on without an operator',
    run: restartsAll(cutPower),
  },
  {
    ...PLAIN,
    redisConfig: ['save 3600 1'],
    name: 'all-servers-shut-down',
    what: 'all servers save a snapshot, end and start again: the group goes on without an operator',
    run: restartsAll(shutDown),
  },
];
