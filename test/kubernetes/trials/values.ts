/** The values are the truth: a change takes effect or fails, and a rollback takes it back. */
import assert from 'node:assert/strict';
import { eventually } from '../../support/eventually.ts';
import { printed } from '../guide.ts';
import type { Installation } from '../installation.ts';
import { Traffic } from '../traffic.ts';
import type { Trial } from './trial.ts';

const ALL_SERVERS = ['a-0', 'a-1', 'b-0', 'b-1'].map((end) => `pollux-redis-${end}`);

async function assertSetting(installation: Installation, name: string, value: string): Promise<void> {
  for (const server of ALL_SERVERS)
    assert.equal(await installation.ask(server, `config get ${name}`), `${name}\n${value}\n`, server);
}

async function refusesMistakes(installation: Installation): Promise<void> {
  const template = () => installation.kubectl('get configmap pollux-redis -o jsonpath={.data}');
  const before = await template();
  const refusals = [
    [{ settings: { 'maxmemory-polcy': 'noeviction' } }, /redis.settings has "maxmemory-polcy"/],
    [{ enabled: false }, /remove all servers of the group main/],
    [{ configuration: 'io-thraeds 2' }, /does not start.*io-thraeds/s],
    [{ settings: { maxmemory: 'plenty' } }, /does not start.*plenty/s],
  ] as const;
  for (const [redis, reason] of refusals) {
    await assert.rejects(installation.upgrade({ redis }), reason);
    assert.equal(await template(), before);
  }
  await assert.rejects(installation.helmTest(), /pollux-test/);
}

async function takesSettingsBack(installation: Installation): Promise<void> {
  await installation.upgrade({ redis: { settings: { maxmemory: '100mb', save: '' } } });
  await assertSetting(installation, 'maxmemory', '104857600');
  await installation.upgrade({ redis: { settings: { 'notify-keyspace-events': 'xE' } } });
  await assertSetting(installation, 'maxmemory', '0');
  await assertSetting(installation, 'save', '3600 1 300 100 60 10000');
  await installation.run(printed('Roll back', 0, { REVISION: '1' }));
  await assertSetting(installation, 'notify-keyspace-events', '');
}

/** The key is older than every removal, so a server that has only continued at its former offset lacks it. */
async function assertWholeCopies(installation: Installation): Promise<void> {
  assert.deepEqual(await installation.servers(), ALL_SERVERS);
  for (const server of ALL_SERVERS)
    assert.equal(await installation.ask(server, 'get early'), 'kept\n', server);
}

/** Kubernetes refuses the new size of the volumes after the first hook has removed the servers, whose pods then keep running. */
async function undoesFailedScaleDown(installation: Installation): Promise<void> {
  await assert.rejects(installation.upgrade({ redis: { serversPerIdc: 1, storage: '5Gi' } }), /Forbidden/);
  assert.equal((await installation.servers()).length, 2);
  await installation.run(printed('Roll back', 0, { REVISION: '1' }));
  await assertWholeCopies(installation);
}

async function scalesDownAndBack(installation: Installation, traffic: Traffic): Promise<void> {
  const { zone } = await installation.master();
  await installation.pollux(`group switchover main --to pollux-redis-${zone}-1`);
  await installation.upgrade({ redis: { serversPerIdc: 1 } });
  assert.deepEqual(await installation.servers(), ['pollux-redis-a-0', 'pollux-redis-b-0']);
  await installation.kubectl('wait --for delete --timeout 2m pod pollux-redis-a-1 pollux-redis-b-1');
  await installation.helmTest();
  await traffic.assertWritesFlow();
  await installation.run(printed('Roll back', 0, { REVISION: '1' }));
  await assertWholeCopies(installation);
  await installation.helmTest();
}

/** The orphan stands for the children of a probe whose shell Kubernetes has killed. */
async function reapsOrphans(installation: Installation): Promise<void> {
  const inPod = (script: string) =>
    installation.kubectl(`exec pollux-redis-a-0 -c redis -- sh -c '${script}'`);
  const orphan = (await inPod('sleep 1 >/dev/null 2>&1 & echo $!')).trim();
  await eventually('the orphan is reaped', () => inPod(`[ ! -e /proc/${orphan} ]`));
}

export const changesOfValues: Trial = async (installation, step) => {
  await installation.createSecrets();
  await installation.install();
  const traffic = await Traffic.start(installation);
  await installation.ask((await installation.master()).pod, 'set early kept');
  await step('no zombie stays under Redis', () => reapsOrphans(installation));
  await step('a mistake fails the upgrade and the test, and reaches no pod', () =>
    refusesMistakes(installation),
  );
  await step('a removed setting and a rollback take effect', () => takesSettingsBack(installation));
  await step("scaling down removes the master's pod, and a rollback brings it back", () =>
    scalesDownAndBack(installation, traffic),
  );
  await step('after a failed scale-down, a rollback gives each server all data', () =>
    undoesFailedScaleDown(installation),
  );
  return traffic;
};
