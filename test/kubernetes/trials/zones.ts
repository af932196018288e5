/** The master's zone loses its power and returns, once under `block` and once under `degrade`. */
import assert from 'node:assert/strict';
import { isIP } from 'node:net';
import { eventually } from '../../support/eventually.ts';
import type { Zone } from '../cluster/cluster.ts';
import { ZONE_LABEL } from '../cluster/machine.ts';
import type { Installation } from '../installation.ts';
import { Traffic } from '../traffic.ts';
import type { Trial } from './trial.ts';

const DROP_DNS = 'INPUT --protocol udp --destination-port 53 --jump DROP';
/** So many writes in a row have to fail before writes count as stopped. */
const FAILED_WRITES = 10;

const serversOutside = (zone: Zone): string[] =>
  [0, 1].map((nth) => `pollux-redis-${zone === 'a' ? 'b' : 'a'}-${nth}`);

async function assertWritesStop(traffic: Traffic): Promise<void> {
  const before = await traffic.totals();
  const after = await eventually('further writes have failed', async () => {
    const now = await traffic.totals();
    return now.failed >= before.failed + FAILED_WRITES && now;
  });
  assert.equal(after.acknowledged, before.acknowledged);
}

async function underBlock(installation: Installation, traffic: Traffic): Promise<void> {
  const { zone } = await installation.master();
  await installation.cluster.cutPower(zone);
  // Until then, Kubernetes could put a hook's pod on a machine without power.
  await installation.run(
    `kubectl wait --for condition=Ready=Unknown --timeout 2m node -l ${ZONE_LABEL}=${zone}`,
  );
  assert.notEqual((await installation.master()).zone, zone);
  await assertWritesStop(traffic);

  await installation.pollux('group set main --on-shortage degrade');
  await traffic.assertWritesFlow();
  const settings = { maxmemory: '100mb' };
  await assert.rejects(installation.upgrade({ redis: { settings } }), /would stop the group's writes/);
  await traffic.assertWritesFlow();
  await installation.upgrade({ redis: { settings, onShortage: 'degrade' } });
  await traffic.assertWritesFlow();

  await installation.cluster.restorePower();
  await installation.awaitHealth();
  await installation.helmTest();
}

async function underDegrade(installation: Installation, traffic: Traffic): Promise<void> {
  const { cluster } = installation;
  const { zone } = await installation.master();
  const survivors = serversOutside(zone);
  const infos = () => Promise.all(survivors.map((server) => installation.ask(server, 'info replication')));
  await eventually('the slaves replicate from an IP address', async () =>
    (await infos()).every((info) => isIP(/master_host:(\S+)/.exec(info)?.[1] ?? '') !== 0),
  );
  await installation.awaitHealth();
  await cluster.control.run(`iptables --insert ${DROP_DNS}`);
  try {
    await cluster.cutPower(zone);
    await eventually('the other zone has a master with a slave, without DNS', async () =>
      (await infos()).some((info) => /role:master.*state=online/s.test(info)),
    );
  } finally {
    await cluster.control.run(`iptables --delete ${DROP_DNS}`);
  }
  await traffic.assertWritesFlow();
  await cluster.restorePower();
  await installation.awaitHealth();
}

export const lossesOfZones: Trial = async (installation, step) => {
  await installation.createSecrets();
  await installation.install();
  const traffic = await Traffic.start(installation);
  await step("under block writes stop, and no upgrade undoes the operator's degrade", () =>
    underBlock(installation, traffic),
  );
  await step('under degrade writes go on, and the failover needs no DNS', () =>
    underDegrade(installation, traffic),
  );
  return traffic;
};
