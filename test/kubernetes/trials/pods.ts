/** Pods lose their machines and their volumes. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { printed } from '../guide.ts';
import type { Installation } from '../installation.ts';
import { Traffic } from '../traffic.ts';
import type { Trial } from './trial.ts';

async function drains(installation: Installation): Promise<void> {
  const { pod, zone } = await installation.master();
  const pods = [0, 1].map((nth) => `pollux-redis-${zone}-${nth}`);
  const machineCount = async () =>
    new Set(await Promise.all(pods.map((one) => installation.machineOf(one)))).size;
  assert.equal(await machineCount(), 2, "the IDC's servers share a machine");
  const machine = await installation.machineOf(pod);
  await installation.run(printed('Drain a machine', 0, { MACHINE: machine }));
  await installation.awaitHealth();
  assert.equal(await machineCount(), 1);

  await installation.run(printed('Drain a machine', 1, { MACHINE: machine }));
  const master = await installation.master();
  await installation.kubectl(`delete pod ${pods.find((one) => one !== master.pod)}`);
  await installation.awaitHealth();
  assert.equal(await machineCount(), 2);
}

async function losesVolumeOfMaster(installation: Installation): Promise<void> {
  const { pod } = await installation.master();
  await installation.run(printed('Replace a lost volume', 0, { POD: pod }));
  await installation.awaitHealth();
}

async function losesVolumeOfNode(installation: Installation): Promise<void> {
  await installation.run(printed('Replace a lost volume', 0, { POD: 'pollux-b-0' }));
  await eventually('the node refuses to run without its data', async () =>
    /member replace/.test(await installation.kubectl('logs pollux-b-0')),
  );
  await installation.run(printed('Replace a lost volume', 1));
  await installation.awaitHealth();
}

/** All nodes and all servers stop at once, and begin again at new addresses. */
async function reinstalls(installation: Installation): Promise<void> {
  await installation.run(printed('Uninstall', 0));
  await installation.kubectl("wait --for delete --timeout 2m pod -l 'app in (pollux, pollux-redis)'");
  await installation.install();
}

export const lossesOfPods: Trial = async (installation, step) => {
  await installation.createSecrets();
  await installation.install();
  const traffic = await Traffic.start(installation);
  const steps = {
    "the master's machine is drained, and the servers spread again": drains,
    "the master's volume is lost": losesVolumeOfMaster,
    "a node's volume is lost": losesVolumeOfNode,
    'the chart is uninstalled, and installed on the kept volumes': reinstalls,
  };
  for (const [name, run] of Object.entries(steps))
    await step(name, async () => {
      await run(installation);
      await traffic.assertWritesFlow();
    });
  return traffic;
};
