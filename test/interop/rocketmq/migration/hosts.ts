/** The hosts of the manual's pages, at the pages' own addresses. Each broker runs the jars in its own `lib`, and has ACL 2.0. */
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { Host, Sites } from '../../../support/sites.ts';
import { propertiesOf, SMALL } from '../broker.ts';
import type { Settings } from '../ground.ts';
import { type Jars, VERSIONS } from '../jars.ts';
import { JavaProcess } from '../java-process.ts';

export const CLUSTER = 'DefaultCluster';
export const MOVED_SET = 'broker-a';
export const STOCK = '10.1.0.6:9876';
export const NODES = { 'pollux-a': '10.1.0.5', 'pollux-b': '10.2.0.5', 'pollux-w': '10.3.0.5' } as const;
export const NODE_LIST = Object.values(NODES)
  .map((address) => `${address}:9876`)
  .join(';');
export const ADMINISTRATOR = { accessKey: 'administrator', secretKey: 'THE-SECRET-KEY' };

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

/** `release` names a class path of `Jars`. A host without `settings` has no `broker.conf` yet. */
export type HostPlan = { readonly release: string; readonly settings?: Settings };

export type Place = { readonly sites: Sites; readonly jars: Jars; readonly directory: string };

/** The address exists only inside the test's network namespaces, which have no way out. */
export async function hostAt(sites: Sites, address: string): Promise<Host> {
  const host = await sites.host(address.startsWith('10.1.') ? 'idc-a' : 'idc-b', address);
  await sites.moveTo(address, address);
  return host;
}

/** Fills a folder as the `lib` of an unpacked release is filled. */
export function linkRelease(jars: Jars, release: string, lib: string): void {
  mkdirSync(lib, { recursive: true });
  for (const jar of jars.classPath(release).split(':')) symlinkSync(jar, join(lib, basename(jar)));
}

async function placeBroker(
  place: Place,
  address: string,
  { release, settings }: HostPlan,
): Promise<BrokerHost> {
  const home = join(place.directory, address);
  mkdirSync(join(home, 'conf'), { recursive: true });
  linkRelease(place.jars, release, join(home, 'lib'));
  const configFile = join(home, 'conf/broker.conf');
  if (settings !== undefined)
    writeFileSync(
      configFile,
      propertiesOf({ brokerIP1: address, brokerIP2: address, ...SHARED_SETTINGS, ...settings }),
    );
  const process = new JavaProcess(await hostAt(place.sites, address), {
    jars: { ...place.jars, classPath: () => join(home, 'lib/*') },
    version: release,
    main: 'org.apache.rocketmq.broker.BrokerStartup',
    parameters: ['-c', configFile],
    properties: { 'tls.server.mode': 'disabled' },
    home,
    says: 'boot success',
  });
  return { home, configFile, process };
}

/** Returns the hosts by address. No broker runs yet. */
export async function placeBrokers(
  place: Place,
  plans: Readonly<Record<string, HostPlan>>,
): Promise<ReadonlyMap<string, BrokerHost>> {
  const brokers = new Map<string, BrokerHost>();
  for (const [address, plan] of Object.entries(plans))
    brokers.set(address, await placeBroker(place, address, plan));
  return brokers;
}

export async function placeStockNameServer({ sites, jars, directory }: Place): Promise<JavaProcess> {
  return new JavaProcess(await hostAt(sites, '10.1.0.6'), {
    jars,
    version: VERSIONS.newest,
    main: 'org.apache.rocketmq.namesrv.NamesrvStartup',
    properties: { 'tls.server.mode': 'disabled' },
    home: join(directory, 'name-server'),
    says: 'boot success',
  });
}
