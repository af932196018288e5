/** What a node without a majority tells unmodified clients. */
import assert from 'node:assert/strict';
import { askSentinel } from '../../interop/sentinel/sentinel-question.ts';
import { eventually } from '../../support/eventually.ts';
import type { GroundServer } from '../../support/ground.ts';
import type { TierNode } from '../../support/tier.ts';
import type { Fault, GroundSpec } from '../fault.ts';
import { GROUP } from '../fault-ground.ts';
import { pause, type Scene } from '../scene.ts';

const PLAIN: GroundSpec = { layout: '2+1', policy: 'cross-idc', onShortage: 'degrade', special: 'plain' };

/** Longer than a proof lasts. */
const PROOF_OVER_MS = 600;

async function masterAt({ httpUrl, sentinelPort: port }: TierNode): Promise<string> {
  const listener = { host: new URL(httpUrl).hostname, port };
  const answer = await askSentinel(listener, 'SENTINEL', 'GET-MASTER-ADDR-BY-NAME', GROUP);
  return Array.isArray(answer) ? answer.join(':') : '';
}

async function namesAlone({ ground }: Scene, node: TierNode, master: GroundServer): Promise<void> {
  await eventually(`${node.name} is not current, and names ${master.id}`, async () => {
    const { status } = await ground.tier.call('GET', '/readyz', undefined, node);
    return status !== 200 && (await masterAt(node)) === master.redis.address;
  });
}

export const DISCOVERY: readonly Fault[] = [
  {
    ...PLAIN,
    name: 'one-node-left',
    what: 'IDC B dies, and later the witness: the last node names the master to new clients, also after its own restart',
    run: async (scene) => {
      const master = await scene.master();
      const far = await scene.slaveAt('idc-b');
      const last = scene.nodeAt('idc-a');
      const other = scene.nodeAt('idc-b');
      const witness = scene.nodeAt('witness');
      await Promise.all([other.kill(), far.redis.kill()]);
      await eventually('the group goes on without IDC B', async () =>
        (await scene.group()).syncSets.every(({ degraded }) => degraded),
      );
      await witness.kill();
      await namesAlone(scene, last, master);
      await last.kill();
      await last.start();
      await namesAlone(scene, last, master);
      await scene.acknowledges();
      await Promise.all([other.start(), witness.start(), far.redis.start()]);
    },
  },
  {
    ...PLAIN,
    name: 'node-cut-off-with-its-master',
    what: 'a node loses the others and names the master; then its whole IDC is cut off, and it does not name the deposed one',
    run: async (scene) => {
      const { sites } = scene.ground;
      const { epoch } = await scene.group();
      const node = scene.nodeAt('idc-a');
      await sites.cut(node.name, [scene.nodeAt('idc-b').name, scene.nodeAt('witness').name]);
      await namesAlone(scene, node, await scene.master());
      await sites.cut('idc-a', ['idc-b', 'witness']);
      await pause(PROOF_OVER_MS);
      await scene.failsOver(epoch);
      const answer = await eventually(`${node.name} answers`, () =>
        masterAt(node).catch((error: unknown) => /LOADING/.test(String(error)) && 'nobody'),
      );
      assert.equal(answer, 'nobody');
      await sites.heal();
    },
  },
];
