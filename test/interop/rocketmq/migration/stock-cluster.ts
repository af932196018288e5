/**
 * What the migration page starts from, at the page's own addresses: a stock name server, the set `broker-a` with a master
 * and a slave, the set `broker-b` with only a master, and a host for the third broker. All brokers have ACL 2.0.
 */
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Host, Sites } from '../../../support/sites.ts';
import { propertiesOf, SMALL } from '../broker.ts';
import type { Settings } from '../ground.ts';
import { type Jars, VERSIONS } from '../jars.ts';
import { JavaProcess } from '../java-process.ts';

export const CLUSTER = 'DefaultCluster';
export const MOVED_SET = 'broker-a';
export const STOCK = '10.1.0.6:9876';
export const ADMINISTRATOR = { accessKey: 'administrator', secretKey: 'THE-SECRET-KEY' };
export const HOSTS = {
  master: '10.1.0.11',
  slave: '10.2.0.11',
  third: '10.1.0.12',
  other: '10.2.0.21',
} as const;

const FIXED_ROLES: Readonly<Record<string, Settings>> = {
  [HOSTS.master]: { brokerName: MOVED_SET, brokerId: 0, brokerRole: 'ASYNC_MASTER' },
  [HOSTS.slave]: { brokerName: MOVED_SET, brokerId: 1, brokerRole: 'SLAVE' },
  [HOSTS.other]: { brokerName: 'broker-b', brokerId: 0, brokerRole: 'ASYNC_MASTER' },
};

const AUTH = 'org.apache.rocketmq.auth';
const SHARED_SETTINGS = {
  brokerClusterName: CLUSTER,
  namesrvAddr: STOCK,
  autoCreateTopicEnable: false,
  authenticationEnabled: true,
  authenticationMetadataProvider: `${AUTH}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authorizationEnabled: true,
  authorizationMetadataProvider: `${AUTH}.authorization.provider.LocalAuthorizationMetadataProvider`,
  initAuthenticationUser: JSON.stringify({
    username: ADMINISTRATOR.accessKey,
    password: ADMINISTRATOR.secretKey,
  }),
  innerClientAuthenticationCredentials: JSON.stringify(ADMINISTRATOR),
  // By default a broker takes up to 150 s to register at a changed `namesrvAddr`.
  updateNameServerAddrPeriod: 2_000,
  registerNameServerPeriod: 10_000,
  // By default a broker refuses a send that has waited 200 ms, and brokers that boot beside it take the processors.
  waitTimeMillsInSendQueue: 3_000,
  ...SMALL,
} as const;

export type BrokerHost = {
  /** Stands for the host's `/opt/rocketmq`. */
  readonly home: string;
  readonly configFile: string;
  readonly process: JavaProcess;
};

export type StockCluster = {
  readonly nameServer: JavaProcess;
  /** By address. */
  readonly brokers: ReadonlyMap<string, BrokerHost>;
};

/** The address exists only inside the test's network namespaces, which have no way out. */
export async function hostAt(sites: Sites, address: string): Promise<Host> {
  const host = await sites.host(address.startsWith('10.1.') ? 'idc-a' : 'idc-b', address);
  await sites.moveTo(address, address);
  return host;
}

async function placeBroker(
  sites: Sites,
  jars: Jars,
  directory: string,
  address: string,
): Promise<BrokerHost> {
  const home = join(directory, address);
  for (const folder of ['conf', 'lib']) mkdirSync(join(home, folder), { recursive: true });
  const configFile = join(home, 'conf/broker.conf');
  const role = FIXED_ROLES[address];
  if (role !== undefined)
    writeFileSync(
      configFile,
      propertiesOf({ ...role, brokerIP1: address, brokerIP2: address, ...SHARED_SETTINGS }),
    );
  const process = new JavaProcess(await hostAt(sites, address), {
    jars,
    version: VERSIONS.newest,
    main: 'org.apache.rocketmq.broker.BrokerStartup',
    parameters: ['-c', configFile],
    classes: join(home, 'lib/*'),
    properties: { 'tls.server.mode': 'disabled' },
    home,
    says: 'boot success',
  });
  return { home, configFile, process };
}

export async function startStockCluster(sites: Sites, jars: Jars, directory: string): Promise<StockCluster> {
  const nameServer = new JavaProcess(await hostAt(sites, '10.1.0.6'), {
    jars,
    version: VERSIONS.newest,
    main: 'org.apache.rocketmq.namesrv.NamesrvStartup',
    properties: { 'tls.server.mode': 'disabled' },
    home: join(directory, 'name-server'),
    says: 'boot success',
  });
  const brokers = new Map<string, BrokerHost>();
  for (const address of Object.values(HOSTS))
    brokers.set(address, await placeBroker(sites, jars, directory, address));
  await nameServer.start();
  await Promise.all(Object.keys(FIXED_ROLES).map((address) => brokers.get(address)?.process.start()));
  return { nameServer, brokers };
}
