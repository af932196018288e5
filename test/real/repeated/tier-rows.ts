/** The commands for the tier itself. The last rows take its nodes away. */
import { readFileSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { isManagedRedis } from '../../../src/core/state/queries.ts';
import type { Replica } from '../../../src/core/state/state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import { fakeNode, TOKEN } from '../../http/fake-node.ts';
import { closeListeners, openListener } from '../../http/listener-fixture.ts';
import { eventually } from '../../support/eventually.ts';
import { freePort } from '../../support/ports.ts';
import { type Row, row } from './row.ts';
import type { Scene } from './scene.ts';

async function takeFreePorts(scene: Scene): Promise<void> {
  for (const name of ['port', 'other-port']) scene.values.set(name, String(await freePort()));
}

async function startEmptyWitness(scene: Scene): Promise<void> {
  const witness = scene.ground.tier.nodes[2];
  rmSync(witness.dataDirectory, { recursive: true });
  await witness.start();
  await eventually('the new witness votes', async () =>
    [...(await scene.state()).members.values()].every(({ isLearner }) => isLearner !== true),
  );
}

async function loseMajority(scene: Scene): Promise<void> {
  const { tier } = scene.ground;
  const [inIdcA, survivor, witness] = tier.nodes;
  await Promise.all([inIdcA.kill(), witness.kill()]);
  await eventually(
    'the survivor has no majority',
    async () => (await tier.call('GET', '/readyz')).status !== 200,
  );
  scene.values.set('survivor', survivor.configFile);
}

/** A new tier finishes its upgrade by itself. So this one is a listener before a state of the former feature level. */
async function turnToUnfinishedUpgrade(scene: Scene): Promise<void> {
  const node = fakeNode(FEATURE_LEVEL - 1);
  const release = { connected: true, release: '1.2.3', featureLevel: FEATURE_LEVEL };
  node.peers = new Map([...node.store.members.keys()].map((name) => [name, release]));
  const { url } = await openListener(node);
  scene.closeLater(closeListeners);
  scene.turnTo({ url, token: TOKEN, state: node.store });
}

/** The guide asks an operator to wait this long between the successor's end and `tier resume`. */
const SUCCESSOR_GONE_MS = 10_000;

async function serversOfManagedGroups(scene: Scene): Promise<Replica[]> {
  const state = await scene.state();
  return [...state.groups.values()].flatMap(({ key, replicas }) =>
    isManagedRedis(state, key) ? replicas : [],
  );
}

/** The recovered node takes all servers, stops the returning nodes, and then ends. */
async function giveUpRecovery(scene: Scene): Promise<void> {
  const [inIdcA, survivor, witness] = scene.ground.tier.nodes;
  scene.hasNoLeader = true;
  await survivor.start();
  await eventually('the recovered tier has all servers', async () =>
    (await serversOfManagedGroups(scene)).every(({ incarnation }) => incarnation !== null),
  );
  await Promise.all([inIdcA.start(), witness.start()]);
  const successor = await eventually(
    'the old tier has stopped',
    async () => (await scene.state()).successor?.rank.id ?? null,
  );
  scene.values.set('successor', successor);
  await survivor.kill();
  await sleep(SUCCESSOR_GONE_MS);
}

async function noteTakenServers(scene: Scene): Promise<void> {
  scene.hasNoLeader = false;
  await eventually('the resumed tier has read the marks', async () =>
    (await serversOfManagedGroups(scene)).every(({ isOfSuccessor }) => isOfSuccessor),
  );
}

export const TIER_ROWS: readonly Row[] = [
  row(
    'init 127.0.0.1 127.0.0.2 127.0.0.3 --plain-clients --out {folder}/tier',
    [],
    'tier/pollux-a/site.yaml',
  ),
  row('secure authority --out {folder}/authority', [], 'authority/'),
  row('secure enforce-tls --config {folder}/tier/pollux-a/site.yaml', [], 'tier/pollux-a/site.yaml'),
  row('secure require-tokens --config {folder}/site.yaml', [], 'operator/site.yaml', {
    given: (scene) => scene.write('site.yaml', readFileSync(scene.ground.tier.nodes[0].configFile, 'utf8')),
  }),
  row('secure require-session-secrets --config {folder}/site.yaml', [], 'operator/site.yaml'),
  row('tier token add deploy --out {folder}/token', 'tokenAdd', 'tokens.deploy'),
  row('tier token rotate deploy --out {folder}/rotated-token', 'tokenRotate', 'tokens.deploy.sha256'),
  row('tier token revoke deploy', 'tokenRevoke', 'tokens.deploy'),
  row('tier restore {folder}/backup --apply', 'restore', 'consumerGroups.default/ledger', {
    async given(scene) {
      await scene.must('tier backup {folder}/backup');
      await scene.must('consumer-group remove ledger');
    },
  }),
  row(
    'member add pollux-c --site idc-a --peer 127.0.0.1:{port} --http http://127.0.0.1:{other-port}',
    'memberAdd',
    'members.pollux-c',
    {
      given: takeFreePorts,
    },
  ),
  row('member update pollux-c --sentinel 127.0.0.1:{port}', 'memberUpdate', 'pollux-c.addresses.sentinel', {
    given: takeFreePorts,
  }),
  row('member remove pollux-c', 'memberRemove', 'members.pollux-c'),
  row('member replace pollux-w', 'memberReplace', 'pollux-w.sinceIndex', {
    given: (scene) => scene.ground.tier.nodes[2].stop(),
    until: startEmptyWitness,
  }),
  row('group lift-fence orders-a --unsafe', 'groupLiftFence', 'master.hasTimeFence = false', {
    given: loseMajority,
  }),
  row('member recover --config {survivor} --unsafe', [], 'tier = ', {
    given: (scene) => scene.ground.tier.nodes[1].stop(),
  }),
  row('tier resume {successor} --unsafe', 'tierResume', 'successor.rank.id', {
    given: giveUpRecovery,
    until: noteTakenServers,
  }),
  row('tier upgrade finish', 'upgradeFinish', 'featureLevel', { given: turnToUnfinishedUpgrade }),
];
