/** Planned moves under programs that a move could hurt without losing a write. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';
import { ADMINISTRATOR } from '../specials.ts';

const GROUND: GroundSpec = {
  layout: '2+1',
  policy: 'cross-idc',
  onShortage: 'degrade',
  special: 'administrator',
};
/** More than the buffers of two sockets hold. */
const JOB_BYTES = 16_000_000;

const askForMove = (scene: Scene) =>
  scene.ground.admin.call('switchover', { parameters: { group: GROUP }, body: {} });

async function move(scene: Scene): Promise<void> {
  const { epoch } = await scene.group();
  await eventually('the move begins', async () => (await askForMove(scene)).ok);
  await scene.failsOver(epoch);
}

export const MOVES: readonly Fault[] = [
  {
    ...GROUND,
    name: 'job-on-its-way-in-a-planned-move',
    what: 'a worker has popped a large job and reads it late; the master stays until the job has arrived',
    run: async (scene) => {
      const worker = (await scene.master()).redis.client({ retryStrategy: null });
      await worker.rpush('jobs', Buffer.alloc(JOB_BYTES));
      worker.stream.pause();
      const job = worker.lpopBuffer('jobs').catch(() => null);
      assert.equal((await askForMove(scene)).ok, false, 'the move is given up');
      const moved = move(scene);
      worker.stream.resume();
      await moved;
      assert.equal((await job)?.length, JOB_BYTES);
    },
  },
  {
    ...GROUND,
    name: 'full-master-in-a-planned-move',
    what: 'the master is at maxmemory and may evict nothing; a planned move brings a master that takes writes',
    run: async (scene) => {
      const { redis } = await scene.master();
      await redis.client(ADMINISTRATOR).config('SET', 'maxmemory', '100kb');
      await move(scene);
      await scene.acknowledges();
      await redis.client(ADMINISTRATOR).config('SET', 'maxmemory', '0');
    },
  },
];
