/** `docs/guides/disaster.md` with a broker set under stock clients, and then a restore of a backup from before that recovery. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { AnswerOf } from '../../../../src/contract/endpoints.ts';
import { must } from '../../../../src/core/primitives/assert.ts';
import { DisasterPage } from '../../../support/disaster-page.ts';
import { eventually } from '../../../support/eventually.ts';
import { IDCS, operate } from '../../../support/ground.ts';
import { repeatOn } from '../../../support/repeat-on.ts';
import { COLD_CLIENT } from '../../conditions.ts';
import { CLIENT_IDC, type RocketmqGround } from '../ground.ts';
import type { SetClients } from '../lost-idc/clients.ts';
import { advisedGround, SET_OF_THREE } from '../lost-idc/ground.ts';
import { startClients } from '../lost-idc/scene.ts';
import { withManualPager } from '../manual-pager.ts';
import { polluxOf } from '../near/ground.ts';
import { replicationOf } from '../replication.ts';
import type { Findings, Row } from '../row.ts';
import { topicOf } from '../topics.ts';

const SET = SET_OF_THREE.name;
const IN_FLIGHT_MS = 5_000;
const OLD_CONNECTION = {
  because: "the reader's connection was to a broker's earlier process",
  pattern: /RemotingSendRequestException/,
};

const pager = withManualPager(['docs/guides/disaster.md'], advisedGround(SET_OF_THREE));

/** The cut-off majority elects twice, so that its epoch is above the next one that the survivor knows of. */
async function oldTierGoesOn(
  ground: RocketmqGround,
  page: DisasterPage,
  ids: readonly number[],
): Promise<void> {
  const [node] = page.lost;
  const tier = { ...polluxOf(ground), urls: [node.httpUrl] };
  for (const id of ids) {
    await eventually('both brokers of idc-a are in sync', async () => {
      const { controlled } = await page.get<AnswerOf<'brokerSetGet'>>(`/v1/broker-sets/${SET}`, node);
      return controlled?.syncStateSet.join() === ids.toSorted().join();
    });
    await operate({ tier }, `broker-set elect ${SET} --unsafe --to ${id}`);
  }
}

async function followPage(ground: RocketmqGround, clients: SetClients, findings: Findings): Promise<void> {
  const page = new DisasterPage(polluxOf(ground), ground.sites);
  const { ids } = await ground.state(SET);
  const idOf = ({ address }: { readonly address: string }): number =>
    must(ids.get(address), 'a broker has an id');
  const lost = ground.brokers.filter(({ place }) => place.idc === 'idc-a');
  const survivor = must(ground.brokers.at(-1), 'the last broker is in idc-b');
  const lostAt = new Date(Date.now() - IN_FLIGHT_MS).toISOString();
  await ground.sites.cut('idc-b', ['idc-a', 'witness']);
  await oldTierGoesOn(ground, page, lost.map(idOf).reverse());
  await page.recover();
  await page.alert('unprovable');
  await page.run('rocketmq master', { 'broker-a': SET, '--to 3': `--to ${idOf(survivor)}` });
  const electedMs = Date.now();
  await page.run('rocketmq degrade', { 'broker-a': SET });
  await clients.awaitWrites(IDCS);
  findings.figure('wrote after the election in', Date.now() - electedMs, 'ms');
  findings.progress('both sides take writes');

  await ground.sites.heal();
  const healedMs = Date.now();
  for (const node of page.lost) await page.alert('tierReplaced', node);
  for (const broker of lost)
    await eventually(`${broker.name} is a slave`, async () => !(await replicationOf(broker)).master);
  findings.figure('one master after the return in', Date.now() - healedMs, 'ms');
  await eventually('both old brokers are kept out', async () => {
    const message = await page.alert('brokerDiverged');
    return lost.every(({ address }) => message.includes(address));
  });
  findings.progress(await page.alert('brokerDiverged'));
  await clients.awaitWrites(IDCS);
  await page.addNodes();
  for (const broker of lost) {
    await broker.stop();
    await page.run('rocketmq resync', { '~/store': join(ground.directory, broker.name) });
    await broker.start();
  }
  await ground.whole();
  await clients.withoutConsumers(async (groups) => {
    for (const billing of groups)
      await page.run('rocketmq rewind', { billing, orders: topicOf(SET), '2027-03-01T14:30Z': lostAt });
    await eventually(
      'the rewinds clear the alerts',
      async () => !JSON.stringify(await page.get('/v1/alerts')).includes('offsetBeyondEnd'),
    );
  });
  await clients.awaitReads(['idc-b']);
  await page.check();
  await pager.judge(ground);
}

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const clients = must((await startClients(ground, 'disaster'))[0], 'the ground has a set');
  const loseAndRestore = must(await ground.tier.backUp?.(), 'our tier has backups');
  const foundingFiles = new Map(
    polluxOf(ground).nodes.map(({ configFile }) => [configFile, readFileSync(configFile)]),
  );
  const beforeLoss = clients.sentSince('idc-a', 0);
  await followPage(ground, clients, findings);
  const wholeMs = Date.now();
  findings.progress('the page is done');

  const before = await ground.state(SET);
  for (const [path, text] of foundingFiles) writeFileSync(path, text);
  await loseAndRestore();
  await ground.whole();
  const after = await ground.state(SET);
  findings.expect(after.master?.id === before.master?.id, 'the restore has moved the master');
  findings.expect(after.masterEpoch > before.masterEpoch, 'the restore has not raised the master epoch');
  await (await ground.master(SET)).kill();
  await clients.awaitWrites(IDCS);

  // What the old tier acknowledged to the producer in idc-a was put aside with the old stores.
  const promised = {
    'idc-a': [...beforeLoss, ...clients.sentSince('idc-a', wholeMs)],
    'idc-b': clients.sentSince('idc-b', 0),
  };
  await clients.awaitWrites(IDCS);
  const stored = await repeatOn([COLD_CLIENT, OLD_CONNECTION], () =>
    ground.agents[CLIENT_IDC].read(topicOf(SET)),
  );
  for (const idc of IDCS) {
    const taken = promised[idc].filter(({ status }) => status === 'SEND_OK');
    const gone = taken.filter(({ n }) => !stored.get(clients.producers[idc].name)?.has(n));
    findings.figure(`SEND_OK in ${idc}`, taken.length);
    findings.expect(gone.length === 0, `${gone.length} messages with SEND_OK from ${idc} are lost`);
  }
  await clients.awaitReads(['idc-b']);
}

export const DISASTER_ROW: Row = {
  name: 'disaster',
  what: 'two sites return after a recovery with a master of their own, and later an older backup is restored',
  at: 'pollux',
  alone: true,
  ground: pager.ground,
  run: (ground, findings) => run(ground, findings).finally(pager.close),
};
