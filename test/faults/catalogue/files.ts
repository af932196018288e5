/** Servers whose users stand in an included file, while they are managed and when they are given back. */
import { join } from 'node:path';
import { eventually } from '../../support/eventually.ts';
import { QUEUES_PER_GROUP, TOPIC, taken } from '../../support/ground.ts';
import { repositoryRoot } from '../../support/repository.ts';
import { type Fault, type GroundSpec, withAndWithoutDisks } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';

const INCLUDING: GroundSpec = {
  layout: '2+1',
  policy: 'cross-idc',
  onShortage: 'degrade',
  special: 'plain',
  redisConfig: [`include "${join(repositoryRoot, 'test/faults/catalogue/included-users.conf')}"`],
};

async function restartMaster(scene: Scene): Promise<void> {
  const { epoch } = await scene.group();
  const { redis } = await scene.master();
  await redis.kill();
  await scene.failsOver(epoch);
  await redis.start();
  await scene.whole();
}

async function releaseAndAddAgain(scene: Scene): Promise<void> {
  const { admin } = scene.ground;
  const { replicas, policy, onShortage, cooldownMs } = await scene.group();
  const slaves = await scene.slaves();
  const parameters = { group: GROUP };
  taken(await admin.call('topicRemove', { parameters: { topic: TOPIC } }), 'topic remove');
  taken(await admin.call('groupRemove', { parameters }), 'group release');
  await eventually('all servers are given back', async () =>
    taken(await admin.call('releaseGet', { parameters }), 'the release').servers.every(({ done }) => done),
  );
  for (const { id, redis } of slaves) {
    await redis.kill();
    await redis.start();
    const client = redis.client();
    await eventually(`${id} replicates`, async () => (await client.info()).includes('master_link_status:up'));
    client.disconnect();
  }
  const declared = replicas.map(({ id, site, endpoints }) => ({ id, site, endpoints }));
  taken(
    await admin.call('groupAdd', {
      body: { name: GROUP, replicas: declared, policy, onShortage, cooldownMs },
    }),
    'group add',
  );
  await scene.whole();
  const queues = [{ group: GROUP, readQueues: QUEUES_PER_GROUP, writeQueues: QUEUES_PER_GROUP }];
  taken(await admin.call('topicAdd', { body: { name: TOPIC, queues } }), 'topic add');
}

export const FILES: readonly Fault[] = [
  ...withAndWithoutDisks({
    ...INCLUDING,
    name: 'master-with-included-users-killed',
    what: 'an included file declares users, and the master is killed: it starts again and returns as a slave',
    run: restartMaster,
  }),
  ...withAndWithoutDisks({
    ...INCLUDING,
    name: 'released-after-a-failover',
    what: 'the group is released after a failover: its slaves restart and replicate, and it can be added again',
    usesUp: true,
    run: async (scene) => {
      await restartMaster(scene);
      await releaseAndAddAgain(scene);
    },
  }),
];
