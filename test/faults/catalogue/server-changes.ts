/** Slaves are restarted and replaced, and an evacuated IDC is switched off. */
import assert from 'node:assert/strict';
import { runLine } from '../../cli/run-against.ts';
import { eventually } from '../../support/eventually.ts';
import { startRedis } from '../../support/redis-server.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import type { Scene } from '../scene.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

async function pollux({ ground: { tier } }: Scene, line: string): Promise<string> {
  const ended = await runLine(line.split(' '), {
    env: {
      POLLUX_NODES: tier.urls.join(','),
      POLLUX_TOKEN: tier.token,
    },
  });
  assert.equal(ended.exit, 0, ended.stderr + ended.stdout);
  return ended.stdout;
}

export const SERVER_CHANGES: readonly Fault[] = [
  {
    ...PLAIN,
    name: 'slaves-drained-and-restarted',
    what: 'each slave in turn is drained and restarted: it joins again by itself',
    run: async (scene) => {
      for (const { id, redis } of await scene.slaves()) {
        await pollux(scene, `server drain ${GROUP} ${id}`);
        await redis.kill();
        await scene.acknowledges();
        await redis.start();
        await scene.whole();
      }
    },
  },
  {
    ...PLAIN,
    // A preflight is refused when its leader loses the lease, which a busy machine causes at the default timeouts.
    special: 'patient',
    name: 'dead-slave-replaced',
    what: 'the only slave of an IDC dies and is replaced by a new host; later the repaired one replaces that',
    run: async (scene) => {
      const { site: home } = await scene.master();
      const { id, site, redis } = await scene.slaveAt(home === 'idc-a' ? 'idc-b' : 'idc-a');
      const machine = await scene.ground.sites.host(site, 'spare');
      const spare = await startRedis({ machine, config: ['repl-diskless-sync-delay 0'] });
      try {
        await redis.kill();
        await pollux(scene, `server replace ${GROUP} ${id} spare=${spare.address}@${site}`);
        await scene.whole();
        await scene.acknowledges();
        await redis.start();
        await pollux(scene, `server replace ${GROUP} spare ${redis.address}@${site}`);
      } finally {
        await spare.stop();
      }
    },
  },
  {
    ...PLAIN,
    layout: '2+2',
    name: 'drained-idc-switched-off',
    what: 'the IDC of the master and the leader is evacuated, called drained, and ended: no failover follows',
    run: async (scene) => {
      const { site } = await scene.master();
      const node = await scene.leads(site);
      assert.match(await pollux(scene, `idc evacuate ${site}`), /is drained, and can be switched off/);
      const { epoch } = await scene.group();
      const processes = [
        node,
        ...(await scene.slaves()).filter((one) => one.site === site).map(({ redis }) => redis),
      ];
      await Promise.all(processes.map((one) => one.kill()));
      await scene.acknowledges(200);
      await scene.keepsEpoch(epoch);
      await Promise.all(processes.map((one) => one.start()));
      await scene.isCurrent(node);
      await eventually('its slaves are needed again', async () =>
        /NOT drained/.test(await pollux(scene, 'status')),
      );
      await pollux(scene, `idc return ${site} --healthy 0s`);
    },
  },
];
