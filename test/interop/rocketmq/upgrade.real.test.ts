/**
 * A tier of the last release, with Redis groups, a RocketMQ set and an archiver, is upgraded under traffic by `docs/guides/upgrade.md`.
 * Its brokers run that release's plug-in, and then get this build's by `docs/guides/rocketmq-plug-in.md`. At last the set loses its
 * master's IDC.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { appendFileSync, cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import type { AnswerOf } from '../../../src/contract/endpoints.ts';
import { must } from '../../../src/core/primitives/assert.ts';
import type { Producer } from '../../../src/sdk/producer.ts';
import { buildFormer, type FormerBuild, whyNoFormer } from '../../real/former-build.ts';
import { LAST_RELEASE } from '../../released/releases.ts';
import { eventually } from '../../support/eventually.ts';
import { type Ground, IDCS, isWhole, prepareGround, TWO_GROUPS } from '../../support/ground.ts';
import { leftOutIf } from '../../support/left-out.ts';
import { longFile } from '../../support/long.ts';
import { polluxEntry, runPollux } from '../../support/pollux-process.ts';
import { readBack } from '../../support/read-back.ts';
import type { Host } from '../../support/sites.ts';
import { startWriteLoad, type WriteLoad } from '../../support/write-load.ts';
import type { Broker } from './broker.ts';
import { buildFormerJar } from './former-jar.ts';
import type { GroundPlanner, RocketmqGround } from './ground.ts';
import { BROKER_HOOK } from './jars.ts';
import type { SetClients } from './lost-idc/clients.ts';
import { advisedGround, SET_OF_THREE } from './lost-idc/ground.ts';
import { startClients } from './lost-idc/scene.ts';
import { withManualPager } from './manual-pager.ts';
import { pollux, polluxOf } from './near/ground.ts';
import type { Findings } from './row.ts';
import { testRows } from './row-tests.ts';
import { doctorOutput } from './rows/limits.ts';
import { longestGapMs } from './traffic.ts';
import { startUpgradeTeam, type UpgradeTeam } from './upgrade-team.ts';

longFile('rocketmq');

const RELEASE = LAST_RELEASE.commit;
const SET = SET_OF_THREE.name;
/** Further acknowledged writes that each Redis producer has to get after each step. */
const ENOUGH_WRITES = 10;

const upgradedNodes = new Set<string>();
let formerBuild: FormerBuild | null = null;

const formerGround: GroundPlanner = async (directory, sites) => {
  const former = buildFormer(RELEASE);
  formerBuild = former;
  const formerJar = await buildFormerJar(RELEASE);
  return {
    ...(await advisedGround({ ...SET_OF_THREE, formerJar })(directory, sites)),
    entryOf: (node) => (upgradedNodes.has(node) ? polluxEntry : former.entry),
  };
};

const pager = withManualPager(['docs/guides/upgrade.md', 'docs/guides/rocketmq-plug-in.md'], formerGround);

type Traffic = { readonly clients: SetClients; readonly load: WriteLoad; readonly team: UpgradeTeam };

/** Runs one step, waits until every producer writes again, and notes how long RocketMQ's producers waited. */
async function underTraffic(
  { clients, load }: Traffic,
  findings: Findings,
  name: string,
  step: () => Promise<void>,
): Promise<void> {
  const fromMs = Date.now();
  await step();
  const written = load.idcs.map(({ acknowledged }) => acknowledged.size);
  await eventually(`both Redis producers write after the step '${name}'`, () =>
    load.idcs.every(({ acknowledged }, at) => acknowledged.size >= (written[at] ?? 0) + ENOUGH_WRITES),
  );
  await clients.awaitWrites(IDCS);
  const gapsMs = IDCS.map((idc) => longestGapMs(clients.producers[idc], fromMs, Date.now()));
  findings.figure(`${name}: stalled`, Math.max(...gapsMs), 'ms');
  findings.progress(`${name}: done`);
}

/** The check has to run on the node's host, because it tests the addresses on which the node listens. */
async function checkConfiguration(host: Host, configFile: string): Promise<void> {
  const line = [process.execPath, polluxEntry, 'serve', '--config', configFile, '--check'];
  const [program = '', ...parameters] = host.command(line);
  await promisify(execFile)(program, parameters, { env: { ...process.env, ...pager.environment() } });
}

async function upgradeNodes(ground: RocketmqGround): Promise<void> {
  const tier = polluxOf(ground);
  await pollux(ground, 'tier', 'backup', join(ground.directory, 'backup'));
  for (const node of tier.nodes) {
    await checkConfiguration(ground.sites.known(node.name), node.configFile);
    await eventually(`${node.name} is connected to the other nodes`, async () => {
      const { body } = await tier.call('GET', '/v1/upgrade', undefined, node);
      return (body as AnswerOf<'upgrade'>).members.every(({ connected }) => connected);
    });
    await node.stop();
    upgradedNodes.add(node.name);
    await node.start();
    await eventually(
      `${node.name} is ready`,
      async () => (await tier.call('GET', '/readyz', undefined, node)).status === 200,
    );
  }
  await eventually('the upgrade can be finished', async () =>
    (await pollux(ground, 'tier', 'upgrade')).includes('pollux tier upgrade finish'),
  );
  await pollux(ground, 'tier', 'upgrade', 'finish');
}

type ShownBroker = AnswerOf<'brokerSetGet'>['brokers'][number];

async function shownBroker(ground: RocketmqGround, broker: Broker): Promise<ShownBroker> {
  const { brokers }: AnswerOf<'brokerSetGet'> = JSON.parse(
    await pollux(ground, 'broker-set', 'show', SET, '--json'),
  );
  return must(
    brokers.find(({ address }) => address === broker.address),
    `${SET} has ${broker.name}`,
  );
}

async function replaceJar(ground: RocketmqGround, broker: Broker): Promise<void> {
  rmSync(broker.libFolder, { recursive: true });
  cpSync(BROKER_HOOK, join(broker.libFolder, basename(BROKER_HOOK)));
  const { stdout } = await runPollux(['broker-set', 'config', broker.configFile]);
  const lines = stdout.split('\n').filter((line) => /^\w+=/.test(line));
  appendFileSync(broker.configFile, `${lines.join('\n')}\n`);
  await broker.stop();
  // Otherwise the next wait could end on what the tier knew of the broker with its former jar.
  await eventually(
    `${broker.name} has left the sync state set`,
    async () => (await shownBroker(ground, broker)).role !== 'inSync',
  );
  await broker.start();
  await eventually(`${broker.name} is in the sync state set, with the plug-in`, async () => {
    const { role, hasPlugIn } = await shownBroker(ground, broker);
    return role === 'inSync' && hasPlugIn === true;
  });
}

async function loseIdcOfMaster(ground: RocketmqGround, clients: SetClients): Promise<void> {
  assert.equal((await ground.master(SET)).place.idc, 'idc-a');
  await ground.sites.cut('idc-a', ['idc-b', 'witness']);
  await clients.awaitWrites(['idc-b']).finally(ground.repair);
  await ground.whole();
}

async function upgradeAll(ground: RocketmqGround, traffic: Traffic, findings: Findings): Promise<void> {
  const step = (name: string, work: () => Promise<void>) => underTraffic(traffic, findings, name, work);
  for (const broker of ground.brokers)
    await eventually(
      `the release's nodes have recorded the plug-in of ${broker.name}`,
      async () => (await shownBroker(ground, broker)).hasPlugIn === true,
    );
  await step('nodes', () => upgradeNodes(ground));
  const master = await ground.master(SET);
  const slaves = ground.brokers.filter((broker) => broker !== master);
  for (const slave of slaves) await step(slave.name, () => replaceJar(ground, slave));
  const successor = must(
    slaves.find(({ place }) => place.idc === master.place.idc),
    'the master has a slave in its IDC',
  );
  const { ids } = await ground.state(SET);
  await step('election', async () => {
    await pollux(ground, 'broker-set', 'elect', SET, '--to', String(ids.get(successor.address)));
  });
  await step(master.name, () => replaceJar(ground, master));
  await eventually("doctor accepts the brokers' settings", async () => {
    assert.match(await doctorOutput(ground), /^ok +broker settings/m);
    return true;
  });
  await step('archiver', traffic.team.upgradeArchiver);
  await pager.judge(ground);
  await step('lost IDC', () => loseIdcOfMaster(ground, traffic.clients));
}

async function expectRedisKeptAll(redis: Ground, load: WriteLoad, findings: Findings): Promise<void> {
  for (const { name } of redis.groups)
    await eventually(`${name} is whole`, async () => isWhole(await redis.group(name)));
  const kept = await readBack(redis);
  const lost = load.acknowledged().filter((id) => !kept.has(id));
  findings.figure('acknowledged by Redis', load.acknowledged().length);
  findings.expect(lost.length === 0, `Redis has lost ${lost.length} acknowledged messages`);
}

async function run(ground: RocketmqGround, findings: Findings): Promise<void> {
  const tier = polluxOf(ground);
  const redis = await prepareGround({
    layout: TWO_GROUPS,
    // The RocketMQ ground closes the tier.
    startsTier: async () => ({ ...tier, close: async () => undefined }),
    machineFor: (site, id) => ground.sites.host(site, id),
  });
  const former = must(formerBuild, 'the ground has built the former release');
  let team: UpgradeTeam | null = null;
  try {
    team = await startUpgradeTeam(redis, former);
    const clients = must((await startClients(ground, 'upgrade'))[0], 'the ground has a set');
    // Applications are upgraded later than the nodes.
    const sdk: { Producer: typeof Producer } = await import(pathToFileURL(former.packageFile('sdk')).href);
    const load = startWriteLoad(tier.urls, sdk.Producer);
    await upgradeAll(ground, { clients, load, team }, findings).finally(load.stop);
    await expectRedisKeptAll(redis, load, findings);
    findings.figure('handled and archived', await team.finish());
    const { acknowledged, lost, unread } = await clients.finish();
    findings.figure('SEND_OK', acknowledged);
    findings.expect(lost === 0, `the set has lost ${lost} messages with SEND_OK`);
    findings.expect(unread === 0, `the consumer groups have missed ${unread} messages with SEND_OK`);
  } finally {
    await team?.close();
    await redis.close();
  }
}

testRows(
  [
    {
      name: 'upgrade',
      what: `a tier of ${RELEASE} and then its brokers are upgraded under traffic, and nothing acknowledged is lost`,
      at: 'pollux',
      alone: true,
      ground: pager.ground,
      run: (ground, findings) => run(ground, findings).finally(pager.close),
    },
  ],
  () => leftOutIf(whyNoFormer(RELEASE)),
);
