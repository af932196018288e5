/**
 * Follows docs/guides/from-rocketmq.md as printed, from the files of a release, there and back. The test itself does only
 * what the page says in prose: it edits `site.yaml`, starts and stops nodes and the name server, and moves the clients.
 */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { readText } from '../../../manual/markdown.ts';
import { eventually } from '../../../support/eventually.ts';
import { longFile } from '../../../support/long.ts';
import { copyCheckout, run } from '../../../support/tarball.ts';
import { ENVIRONMENT } from '../../environment.ts';
import { NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { VERSIONS } from '../jars.ts';
import { createAccount, createTopic } from './applications.ts';
import { type HostPlan, MOVED_SET, STOCK } from './hosts.ts';
import { MIGRATION_PAGE, moveRoutes, prepareScene, type Scene, startBrokers, startNodes } from './scene.ts';

longFile('rocketmq');

const HOSTS = { master: '10.1.0.11', slave: '10.2.0.11', third: '10.1.0.12', other: '10.2.0.21' } as const;
const release = VERSIONS.newest;
/** The set that moves has a master and a slave, and a host for its third broker. The other set has only a master. */
const STOCK_CLUSTER: Readonly<Record<string, HostPlan>> = {
  [HOSTS.master]: { release, settings: { brokerName: MOVED_SET, brokerId: 0, brokerRole: 'ASYNC_MASTER' } },
  [HOSTS.slave]: { release, settings: { brokerName: MOVED_SET, brokerId: 1, brokerRole: 'SLAVE' } },
  [HOSTS.third]: { release },
  [HOSTS.other]: { release, settings: { brokerName: 'broker-b', brokerId: 0, brokerRole: 'ASYNC_MASTER' } },
};
/** RocketMQ's default, for which the page's waits are made. */
const POLL_MS = 30_000;

async function putRelease({ folder, directory }: Scene): Promise<void> {
  if (ENVIRONMENT.INTEROP_RELEASE !== undefined)
    return cpSync(ENVIRONMENT.INTEROP_RELEASE, folder, { recursive: true });
  const checkout = join(directory, 'checkout');
  const files = join(directory, 'release');
  await copyCheckout(checkout);
  await run(checkout, 'deploy/release.sh', files);
  cpSync(files, folder, { recursive: true });
  rmSync(checkout, { recursive: true });
}

async function startStockCluster(scene: Scene): Promise<void> {
  const { nameServer, agents } = scene;
  await nameServer.start();
  await startBrokers(scene, [HOSTS.master, HOSTS.slave, HOSTS.other]);
  await createTopic(agents.stock, STOCK, [MOVED_SET, 'broker-b']);
  await createAccount(agents.stock, STOCK);
}

const configOf = ({ brokers }: Scene, address: string): string =>
  readFileSync(brokers.get(address)?.configFile ?? assert.fail(address), 'utf8');

/** Steps 1 to 3. */
async function moveToNodes(scene: Scene): Promise<readonly ChildProcess[]> {
  const { reader, folder } = scene;
  reader.open(MIGRATION_PAGE);
  await reader.followThrough('await_same_routes()');
  // The reader's host has no way to a registry.
  await run(folder, 'bash', '-ec', reader.take('npm install').replace('/usr/local', folder));
  const nodes = await startNodes(scene);
  await moveRoutes(scene);
  return nodes;
}

/** Steps 4 and 5. */
async function moveFailover(scene: Scene): Promise<void> {
  const { reader, applications } = scene;
  await reader.followThrough("await_in_sync '1, 2, 3'");
  await applications.useSet(MOVED_SET, 'in controller mode');
  await reader.followThrough('--to 3');
  await applications.useSet(MOVED_SET, 'at the new broker');
  await applications.assertAllStored('at the new broker');
  await applications.runBatch('at the new broker');
}

function assertFileKeepsMove(scene: Scene): void {
  const file = configOf(scene, HOSTS.master);
  assert.doesNotMatch(
    file,
    /^startAcceptSendRequestTimeStamp=[1-9]/m,
    'the planned move has closed the master',
  );
  assert.ok(!file.includes(STOCK), 'the file names the stock name server');
}

async function assertDoctorAgrees({ reader }: Scene): Promise<void> {
  assert.match(
    await reader.run(`pollux broker-set show ${MOVED_SET}`),
    /^plug-in: +yes \(brokers 1, 2\D+3\)$/m,
  );
  // The doctor exits with 1, because the second consumer group has a backlog and no member.
  assert.match(await reader.run('pollux doctor || true'), /^ok +broker settings/m);
}

/** Probe messages need rights that nothing else on the page needs. */
async function assertProbesPass({ reader }: Scene): Promise<void> {
  await reader.run(
    `until pollux inspect now --cluster "$CLUSTER" | grep -E '^${MOVED_SET} .* (ok|slow) [0-9]'; do sleep 3; done`,
  );
}

async function goBack(scene: Scene, nodes: readonly ChildProcess[]): Promise<void> {
  const { reader, pager, nameServer, applications, agents } = scene;
  await reader.followThrough('brokerIdentity');
  await applications.useSet(MOVED_SET, 'with fixed roles again');
  await nameServer.start();
  await reader.followThrough('await_same_routes');
  await applications.deploy('back', agents.stock);
  await reader.followThrough('deleteUser');
  progress(`the webhook got: ${pager.heard().join(', ')}`);
  await pager.judge();
  for (const node of nodes) node.kill();
  await eventually('the nodes end', () => nodes.every(({ exitCode }) => exitCode !== null));
  await applications.useSet(MOVED_SET, 'without the nodes');
}

test('the migration page leads to a set of three and back, and no send fails', NEEDS_JAVA, async (t) => {
  assert.ok(
    readText(MIGRATION_PAGE).includes(`Run RocketMQ ${VERSIONS.newest} with`),
    'the page recommends the release that runs here',
  );
  const scene = await prepareScene(t, STOCK_CLUSTER, POLL_MS);
  await putRelease(scene);
  await startStockCluster(scene);
  const { reader, applications, agents } = scene;
  const originalConfig = configOf(scene, HOSTS.master);
  await applications.deploy('before', agents.stock);
  await applications.useSet(MOVED_SET, 'before the move');
  await applications.runBatch('before the move');
  const firstStored = applications.sent().find(({ set }) => set === MOVED_SET)?.id;

  const nodes = await moveToNodes(scene);
  await reader.run('pollux application webhook-test');
  await moveFailover(scene);
  await t.test('a planned move does not bring the stock name server back', () => assertFileKeepsMove(scene));
  await t.test('all three brokers have the plug-in and the advised settings', () =>
    assertDoctorAgrees(scene),
  );
  await t.test("probes pass with the page's rights", () => assertProbesPass(scene));
  await goBack(scene, nodes);

  await applications.stopProducer();
  await applications.assertAllStored('in the end');
  await applications.runBatch('in the end');
  const sent = applications.sent();
  const { live, batch } = applications.deliveries();
  t.diagnostic(`${sent.length} sends, the slowest took ${Math.max(...sent.map(({ tookMs }) => tookMs))} ms`);
  t.diagnostic(
    `repeated deliveries: ${live.length - new Set(live).size} and ${batch.length - new Set(batch).size}`,
  );
  assert.deepEqual(applications.failures(), []);
  assert.equal(batch.filter((id) => id === firstStored).length, 1, 'the second group has kept its offsets');
  assert.equal(configOf(scene, HOSTS.master), originalConfig);
  assert.deepEqual(reader.unfollowedIn(MIGRATION_PAGE), []);
});
