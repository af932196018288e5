/**
 * Follows docs/guides/from-rocketmq.md as printed, from the files of a release, there and back. The test itself does only
 * what the page says in prose: it edits `site.yaml`, starts and stops nodes and the name server, and moves the clients.
 */
import assert from 'node:assert/strict';
import type { ChildProcess } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { parse, stringify } from 'yaml';
import { eventually, lookEvery } from '../../../support/eventually.ts';
import { longFile } from '../../../support/long.ts';
import { type ManualPager, startManualPager } from '../../../support/manual-pager.ts';
import { createSites, type Sites } from '../../../support/sites.ts';
import { copyCheckout, run } from '../../../support/tarball.ts';
import { PATIENT_CONSENSUS } from '../../../support/tier.ts';
import { ENVIRONMENT } from '../../environment.ts';
import { fetchedJars, NEEDS_JAVA } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { Agent } from '../agent.ts';
import { type Jars, VERSIONS } from '../jars.ts';
import { Applications, CLIENT_PROPERTIES, createTopicAndAccount } from './applications.ts';
import { PAGE, Reader } from './reader.ts';
import { serveStandIns } from './stand-ins.ts';
import {
  ADMINISTRATOR,
  HOSTS,
  hostAt,
  MOVED_SET,
  STOCK,
  type StockCluster,
  startStockCluster,
} from './stock-cluster.ts';

longFile('rocketmq');

const NODES = { 'pollux-a': '10.1.0.5', 'pollux-b': '10.2.0.5', 'pollux-w': '10.3.0.5' } as const;
const LOOK_EVERY_MS = 500;

type Scene = {
  readonly sites: Sites;
  /** The reader's working directory, which also stands for `/usr/local`. */
  readonly folder: string;
  readonly reader: Reader;
  readonly pager: ManualPager;
  readonly cluster: StockCluster;
  readonly applications: Applications;
  /** The JVMs of the clients, by the name servers that they use. */
  readonly agents: { readonly stock: Agent; readonly nodes: Agent };
};

async function putReleaseInto(folder: string, directory: string): Promise<void> {
  if (ENVIRONMENT.INTEROP_RELEASE !== undefined)
    return cpSync(ENVIRONMENT.INTEROP_RELEASE, folder, { recursive: true });
  const checkout = join(directory, 'checkout');
  await copyCheckout(checkout);
  await run(checkout, 'deploy/release.sh', folder);
  rmSync(checkout, { recursive: true });
}

async function startAgents(sites: Sites, jars: Jars, directory: string): Promise<Scene['agents']> {
  // A client that signs must not name its zone.
  const shared = { jars, directory, version: VERSIONS.newest, zone: '', properties: CLIENT_PROPERTIES };
  const nodeAddresses = Object.values(NODES).map((address) => `${address}:9876`);
  const stock = await Agent.start(await hostAt(sites, '10.1.0.31'), { ...shared, nameServers: STOCK });
  const nodes = await Agent.start(await hostAt(sites, '10.2.0.31'), {
    ...shared,
    nameServers: nodeAddresses.join(';'),
  });
  writeFileSync(join(directory, `${stock.host.name}-home/conf/tools.yml`), stringify(ADMINISTRATOR));
  return { stock, nodes };
}

async function prepare(t: TestContext): Promise<Scene> {
  const sites = await createSites();
  const directory = mkdtempSync(join(tmpdir(), 'pollux-migration-'));
  t.after(async () => {
    await sites.close();
    if (ENVIRONMENT.INTEROP_KEEP) progress(`kept: ${directory}`);
    else rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  });
  const folder = join(directory, 'reader');
  mkdirSync(folder);
  await putReleaseInto(folder, directory);
  const jars = await fetchedJars();
  const cluster = await startStockCluster(sites, jars, directory);
  const agents = await startAgents(sites, jars, directory);
  const standIns = await serveStandIns(cluster, agents.stock, folder);
  t.after(() => standIns.close());
  await createTopicAndAccount(agents.stock);
  const reader = new Reader(await hostAt(sites, '10.1.0.9'), folder, `${folder}/bin:${process.env['PATH']}`);
  const pager = await startManualPager('docs/guides/from-rocketmq.md', sites.callerAddress);
  t.after(pager.close);
  return { sites, folder, reader, pager, cluster, agents, applications: new Applications() };
}

const RELAY = `
  const [port, target] = process.argv.slice(1);
  net.createServer((socket) => stream.pipeline(socket, net.connect(port, target), socket, () => {})).listen(port);`;

/** This process has no route to the page's addresses, so the nodes call its webhook through a host that reaches both. */
async function relayedWebhook({ sites, pager }: Scene): Promise<string> {
  const host = await sites.host('witness', 'relay');
  const url = new URL(pager.url);
  host.spawn([process.execPath, '-e', RELAY, url.port, url.hostname], { stdio: 'inherit' });
  url.hostname = host.address;
  return url.href;
}

/** Starts the installed command in place of systemd, which `three-hosts.test.ts` covers. */
async function startNodes(scene: Scene, pageSettings: string): Promise<readonly ChildProcess[]> {
  const { sites, folder, reader, pager } = scene;
  const env = { ...process.env, OPERATORS_WEBHOOK: await relayedWebhook(scene) };
  const nodes: ChildProcess[] = [];
  for (const [name, address] of Object.entries(NODES)) {
    const file = join(folder, 'pollux-tier', name, 'site.yaml');
    const written = readFileSync(file, 'utf8').replaceAll('/var/lib/pollux', join(folder, `${name}-data`));
    // Here the nodes share their cores with all brokers and clients.
    const settings = {
      ...parse(written),
      ...parse(pageSettings),
      ...pager.tier.configuration,
      consensus: PATIENT_CONSENSUS,
    };
    writeFileSync(file, stringify(settings));
    const log = openSync(join(folder, `${name}.log`), 'a');
    const host = await hostAt(sites, address);
    nodes.push(
      host.spawn([join(folder, 'bin/pollux'), 'serve', '--config', file], {
        env,
        stdio: ['ignore', log, log],
      }),
    );
  }
  for (const address of Object.values(NODES))
    await reader.run(
      `until curl -fs --cacert pollux-tier/ca.pem https://${address}:7400/readyz; do sleep 1; done`,
    );
  return nodes;
}

const configOf = ({ cluster }: Scene, address: string): string =>
  readFileSync(cluster.brokers.get(address)?.configFile ?? assert.fail(address), 'utf8');

/** Steps 1 to 3. */
async function moveRoutes(scene: Scene): Promise<readonly ChildProcess[]> {
  const { reader, folder, cluster, applications, agents } = scene;
  await reader.followThrough('await_same_routes()');
  // The reader's host has no way to a registry.
  await run(folder, 'bash', '-ec', reader.take('npm install').replace('/usr/local', folder));
  await reader.followThrough('pollux init');
  const nodes = await startNodes(scene, reader.take('addressRanges'));
  await reader.followThrough('createAcl');
  await reader.followThrough('await_same_routes');
  await applications.deploy('moved', agents.nodes);
  await reader.followThrough('updateBrokerConfig');
  await cluster.nameServer.stop();
  return nodes;
}

/** Steps 4 and 5. */
async function moveFailover(scene: Scene): Promise<void> {
  const { reader, applications } = scene;
  await reader.followThrough('copyUser');
  await applications.useMovedSet('in controller mode');
  await reader.followThrough('--to 3');
  await applications.useMovedSet('at the new broker');
  await applications.assertAllStored('at the new broker');
  await applications.runBatch('at the new broker');
}

function assertFileKeepsMove(scene: Scene): void {
  const rewritten = configOf(scene, HOSTS.master);
  assert.match(rewritten, /^startAcceptSendRequestTimeStamp=/m, 'the planned move has rewritten the file');
  assert.ok(!rewritten.includes(STOCK), 'the rewritten file names the stock name server');
}

async function assertDoctorAgrees({ reader }: Scene): Promise<void> {
  assert.match(
    await reader.run(`pollux broker-set show ${MOVED_SET}`),
    /^plug-in: +yes \(brokers 1, 2\D+3\)$/m,
  );
  // The doctor exits with 1, because the second consumer group has a backlog and no member.
  assert.match(await reader.run('pollux doctor || true'), /^ok +broker settings/m);
}

/** Probe messages need rights that nothing else on the page needs. They go only to sets with a declared topic. */
async function assertProbesPass({ reader }: Scene): Promise<void> {
  await reader.run(`pollux topic add declared --cluster "$CLUSTER" --queues ${MOVED_SET}=1`);
  await reader.run(
    `until pollux inspect now --cluster "$CLUSTER" | grep -E '^${MOVED_SET} .* (ok|slow) [0-9]'; do sleep 3; done`,
  );
}

async function goBack(scene: Scene, nodes: readonly ChildProcess[]): Promise<void> {
  const { reader, pager, cluster, applications, agents } = scene;
  await reader.followThrough('brokerIdentity');
  await applications.useMovedSet('with fixed roles again');
  await cluster.nameServer.start();
  await reader.followThrough('await_same_routes');
  await applications.deploy('back', agents.stock);
  await reader.followThrough('deleteUser');
  progress(`the webhook got: ${pager.heard().join(', ')}`);
  await pager.judge();
  for (const node of nodes) node.kill();
  await eventually('the nodes end', () => nodes.every(({ exitCode }) => exitCode !== null));
  await applications.useMovedSet('without the nodes');
}

test('the migration page leads to a set of three and back, and no send fails', NEEDS_JAVA, async (t) => {
  assert.ok(
    PAGE.includes(`Run RocketMQ ${VERSIONS.newest} with`),
    'the page recommends the release that runs here',
  );
  lookEvery(LOOK_EVERY_MS);
  const scene = await prepare(t);
  const { reader, applications, agents } = scene;
  const originalConfig = configOf(scene, HOSTS.master);
  await applications.deploy('before', agents.stock);
  await applications.useMovedSet('before the move');
  await applications.runBatch('before the move');
  const firstStored = applications.sent().find(({ set }) => set === MOVED_SET)?.id;

  const nodes = await moveRoutes(scene);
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
  assert.deepEqual(reader.remaining(), []);
});
