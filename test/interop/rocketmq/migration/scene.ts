/** What every test of a page about RocketMQ's hosts has: the reader's shell, brokers, clients, the nodes and the pager. */
import type { ChildProcess } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import type { TestContext } from 'node:test';
import { parse, stringify } from 'yaml';
import { lookEvery } from '../../../support/eventually.ts';
import { type ManualPager, startManualPager } from '../../../support/manual-pager.ts';
import { repositoryRoot } from '../../../support/repository.ts';
import { createSites } from '../../../support/sites.ts';
import { PATIENT_CONSENSUS } from '../../../support/tier.ts';
import { ENVIRONMENT } from '../../environment.ts';
import { fetchedJars } from '../../java-suite.ts';
import { progress } from '../../progress.ts';
import { Agent } from '../agent.ts';
import { BROKER_HOOK, VERSIONS } from '../jars.ts';
import type { JavaProcess } from '../java-process.ts';
import { Applications, CLIENT_PROPERTIES } from './applications.ts';
import {
  ADMINISTRATOR,
  type BrokerHost,
  type HostPlan,
  hostAt,
  NODE_LIST,
  NODES,
  type Place,
  placeBrokers,
  placeStockNameServer,
  STOCK,
} from './hosts.ts';
import { Reader } from './reader.ts';
import { serveStandIns } from './stand-ins.ts';

export const MIGRATION_PAGE = 'docs/guides/from-rocketmq.md';
export const ROUTINE_PAGE = 'docs/guides/rocketmq-routine.md';

const LOOK_EVERY_MS = 500;

export type Scene = Place & {
  /** The reader's working directory, which also stands for `/usr/local`. */
  readonly folder: string;
  readonly reader: Reader;
  /** It accepts no page, because neither page announces one. */
  readonly pager: ManualPager;
  readonly brokers: ReadonlyMap<string, BrokerHost>;
  readonly nameServer: JavaProcess;
  readonly applications: Applications;
  /** The JVMs of the clients, by the name servers that they use. */
  readonly agents: { readonly stock: Agent; readonly nodes: Agent };
  /** The clients' `pollNameServerInterval`, and the nodes' `rocketmq.clientPollMs`. */
  readonly pollMs: number;
};

async function startAgents({ sites, jars, directory }: Place, pollMs: number): Promise<Scene['agents']> {
  const properties = { ...CLIENT_PROPERTIES, 'agent.pollMs': pollMs };
  // A client that signs must not name its zone.
  const shared = { jars, directory, version: VERSIONS.newest, zone: '', properties };
  const stock = await Agent.start(await hostAt(sites, '10.1.0.31'), { ...shared, nameServers: STOCK });
  const nodes = await Agent.start(await hostAt(sites, '10.2.0.31'), { ...shared, nameServers: NODE_LIST });
  writeFileSync(join(directory, `${stock.host.name}-home/conf/tools.yml`), stringify(ADMINISTRATOR));
  return { stock, nodes };
}

/** Neither a broker nor a name server runs yet. */
export async function prepareScene(
  t: TestContext,
  hosts: Readonly<Record<string, HostPlan>>,
  pollMs: number,
): Promise<Scene> {
  lookEvery(LOOK_EVERY_MS);
  const sites = await createSites();
  const directory = mkdtempSync(join(tmpdir(), 'pollux-migration-'));
  t.after(async () => {
    await sites.close();
    if (ENVIRONMENT.INTEROP_KEEP) progress(`kept: ${directory}`);
    else rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
  });
  const folder = join(directory, 'reader');
  mkdirSync(folder);
  const place = { sites, jars: await fetchedJars(), directory };
  const brokers = await placeBrokers(place, hosts);
  const nameServer = await placeStockNameServer(place);
  const agents = await startAgents(place, pollMs);
  const standIns = await serveStandIns(brokers, agents.stock, folder);
  t.after(() => standIns.close());
  const reader = new Reader(await hostAt(sites, '10.1.0.9'), folder, `${folder}/bin:${process.env['PATH']}`);
  const pager = await startManualPager([], sites.callerAddress);
  t.after(pager.close);
  return {
    ...place,
    folder,
    reader,
    pager,
    brokers,
    nameServer,
    agents,
    pollMs,
    applications: new Applications(),
  };
}

/** Gives the reader this build's command and jar. The test of the migration page covers the release's own files. */
export function installBuild({ folder }: Scene): void {
  const command = `#!/bin/sh\nexec '${process.execPath}' '${join(repositoryRoot, 'dist/command/pollux.js')}' "$@"\n`;
  writeFileSync(join(folder, 'bin/pollux'), command, { mode: 0o755 });
  cpSync(BROKER_HOOK, join(folder, basename(BROKER_HOOK)));
}

export async function startBrokers({ brokers }: Scene, addresses: readonly string[]): Promise<void> {
  await Promise.all(addresses.map((address) => brokers.get(address)?.process.start()));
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

/**
 * Follows step 1 of the migration page from `pollux init` on, and starts the installed command in place of systemd, which
 * `three-hosts.test.ts` covers.
 */
export async function startNodes(scene: Scene): Promise<readonly ChildProcess[]> {
  const { sites, folder, reader, pollMs } = scene;
  await reader.followThrough('pollux init');
  const ofPage = parse(reader.take('addressRanges'));
  const webhook = await relayedWebhook(scene);
  const nodes: ChildProcess[] = [];
  for (const [name, address] of Object.entries(NODES)) {
    const file = join(folder, 'pollux-tier', name, 'site.yaml');
    const written = readFileSync(file, 'utf8').replaceAll('/var/lib/pollux', join(folder, `${name}-data`));
    // Here the nodes share their cores with all brokers and clients.
    const settings = {
      ...parse(written),
      ...ofPage,
      rocketmq: { ...ofPage.rocketmq, clientPollMs: pollMs },
      consensus: PATIENT_CONSENSUS,
    };
    writeFileSync(file, stringify(settings));
    writeFileSync(join(folder, 'pollux-tier', name, 'operators-webhook'), `${webhook}\n`);
    const log = openSync(join(folder, `${name}.log`), 'a');
    const host = await hostAt(sites, address);
    nodes.push(
      host.spawn([join(folder, 'bin/pollux'), 'serve', '--config', file], {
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

/** Steps 2 and 3 of the migration page, after the rest of step 1. */
export async function moveRoutes({ reader, nameServer, applications, agents }: Scene): Promise<void> {
  await reader.followThrough('createAcl');
  await reader.followThrough('await_same_routes');
  await applications.deploy('moved', agents.nodes);
  await reader.followThrough('updateBrokerConfig');
  await nameServer.stop();
}

/** Follows the routine page's section up to the stop of the brokers. The drain waits for both consumer groups. */
export async function retireSet({ reader, applications }: Scene): Promise<void> {
  reader.open(ROUTINE_PAGE, 'Retire a set');
  await applications.keepBatchRunning(() => reader.followThrough('group drain'));
  await reader.followThrough('stop_broker');
}
