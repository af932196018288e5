/** A small broker, in controller mode as a rule, with its own directory, that is killed and started again with what it had. */

import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { advisedLines, PERIODS } from '../../../src/core/broker-config/advised.ts';
import { parseRelease, RECOMMENDED_RELEASE } from '../../../src/core/broker-config/releases.ts';
import { connectorOf } from '../../../src/governance/brokers/rocketmq/requests.ts';
import type { Host } from '../../support/sites.ts';
import { type BrokerExtras, CLUSTER, type Idc, type Settings } from './ground.ts';
import { BROKER_HOOK, brokerClassPathOf, type Jars, RELEASE_ON_TRIAL, VERSIONS } from './jars.ts';
import { JavaProcess } from './java-process.ts';

export const BROKER_PORT = 10_911;
export const REPLICATION_PORT = BROKER_PORT + 1;

export type BrokerTimes = 'short' | 'default';

export type BrokerPlace = BrokerExtras & {
  readonly set: string;
  /** In its set, from 0; the first without it. */
  readonly position?: number;
  readonly idc: Idc;
  readonly version: keyof typeof VERSIONS;
  readonly nameServers: string;
  readonly controllers: string;
  readonly times: BrokerTimes;
};

/** Every broker is advised as one of the manual's set of three. A row whose set needs other values names them. */
function advisedSettings({
  hasPlugIn = false,
  version,
}: Pick<BrokerPlace, 'hasPlugIn' | 'version'>): Settings {
  const release = parseRelease(VERSIONS[version]) ?? RECOMMENDED_RELEASE;
  const lines = advisedLines({ release, hasPlugIn, brokersByIdc: [2, 1], onShortage: 'degrade', nodes: 3 });
  return Object.fromEntries([...lines].flatMap(([name, value]) => (value === null ? [] : [[name, value]])));
}

const only = (settings: Settings, isKept: (name: string) => boolean): Settings =>
  Object.fromEntries(Object.entries(settings).filter(([name]) => isKept(name)));

const isPeriod = (name: string): boolean => PERIODS.some((period) => period.name === name);
/** These two periods limit the wait for a lost node. Brokers without the plug-in keep RocketMQ's defaults, which rows measure. */
const isNodeTimeout = (name: string): boolean =>
  ['registerBrokerTimeoutMills', 'connectTimeoutMillis'].includes(name);

/** Makes a broker without the plug-in acknowledge and register like one that has it. */
export const ADVISED_BROKER = only(
  advisedSettings({ hasPlugIn: true, version: 'newest' }),
  (name) => isNodeTimeout(name) || ['allAckInSyncStateSet', 'minInSyncReplicas'].includes(name),
);

/** The advised settings that a broker gets. With fixed roles, those are only periods. */
function advisedFor(place: BrokerPlace): Settings {
  return only(advisedSettings(place), (name) => {
    if (isNodeTimeout(name)) return place.hasPlugIn === true;
    if (isPeriod(name)) return place.times === 'short';
    return name === 'haHousekeepingInterval' || place.fixedRoles !== true;
  });
}

export const SMALL = {
  mappedFileSizeCommitLog: 16_777_216,
  mappedFileSizeConsumeQueue: 200_000,
  mappedFileSizeTimerLog: 1_048_576,
  maxHashSlotNum: 10_000,
  maxIndexNum: 10_000,
  timerWheelEnable: false,
  // Where a test enables the timer wheel, the default of one flush a second takes a third of a core for each idle broker.
  timerFlushIntervalMs: 60_000,
  // In 5.5.0 a thread spins from the broker's start until this interval has passed once.
  transactionMetricFlushInterval: 1_500,
  // In 5.5.0 a thread spins whenever the last transaction ended longer ago than this interval. So the size ends each batch.
  transactionOpBatchInterval: 86_400_000,
  transactionOpMsgMaxSize: 1,
  enableCompaction: false,
  diskMaxUsedSpaceRatio: 98,
} as const;

/** A row of a few seconds cannot wait 20 s until an older broker closes a silent connection. */
const housekeepingOf = ({ hasPlugIn, version, times }: BrokerPlace): Settings =>
  !hasPlugIn && version !== 'newest' && times === 'short' ? { haHousekeepingInterval: 4_000 } : {};

/** By default a broker also accepts TLS, and making a certificate for that takes more than half of its start. */
function tlsModeFor(properties: Settings = {}): Settings {
  const usesTls = Object.keys(properties).some((name) => name.startsWith('tls.'));
  return usesTls ? {} : { 'tls.server.mode': 'disabled' };
}

/** Writes the broker's table of topics, because thousands of requests would each cause a registration. */
function storeIdleTopics(storeDirectory: string, count: number): void {
  const names = Array.from({ length: count }, (_, index) => `idle-topic-${index}`);
  const topicConfigTable = Object.fromEntries(
    names.map((topicName) => [topicName, { topicName, readQueueNums: 4, writeQueueNums: 4 }]),
  );
  mkdirSync(join(storeDirectory, 'config'), { recursive: true });
  writeFileSync(join(storeDirectory, 'config', 'topics.json'), JSON.stringify({ topicConfigTable }));
}

function releaseOf({ release, version, hasPlugIn }: BrokerPlace): string {
  if (release !== undefined) return release;
  if (RELEASE_ON_TRIAL === undefined || hasPlugIn !== true || version !== 'newest') return VERSIONS[version];
  return brokerClassPathOf(RELEASE_ON_TRIAL);
}

export class Broker {
  readonly host: Host;
  readonly place: BrokerPlace;
  readonly address: string;
  readonly home: string;
  readonly configFile: string;
  /** A broker that is planned without this build's jar loads the jars in this folder at each start. */
  readonly libFolder: string;
  readonly storeDirectory: string;
  readonly #process: JavaProcess;

  constructor(host: Host, place: BrokerPlace, jars: Jars, directory: string) {
    this.host = host;
    this.place = place;
    this.address = `${host.address}:${BROKER_PORT}`;
    this.storeDirectory = join(directory, host.name);
    this.configFile = join(directory, `${host.name}.properties`);
    this.home = join(directory, `${host.name}-home`);
    this.libFolder = join(this.home, 'lib');
    const { position = 0, settings: further } = place;
    const role =
      place.fixedRoles === true
        ? { brokerId: position, brokerRole: position === 0 ? 'ASYNC_MASTER' : 'SLAVE' }
        : { controllerAddr: place.controllers, totalReplicas: 3 };
    const settings = {
      brokerClusterName: CLUSTER,
      brokerName: place.set,
      ...role,
      brokerIP1: host.address,
      brokerIP2: host.address,
      listenPort: BROKER_PORT,
      namesrvAddr: place.nameServers,
      autoCreateTopicEnable: false,
      // By default a broker refuses a send that has waited 200 ms, and brokers that boot beside it take the processors.
      waitTimeMillsInSendQueue: 3_000,
      storePathRootDir: this.storeDirectory,
      storePathCommitLog: join(this.storeDirectory, 'commitlog'),
      ...advisedFor(place),
      ...housekeepingOf(place),
      ...SMALL,
      ...(RELEASE_ON_TRIAL !== undefined && { polluxAcceptRelease: RELEASE_ON_TRIAL }),
      ...(typeof further === 'function' ? further(position) : further),
    };
    for (const [path, text] of Object.entries(place.files ?? {})) {
      mkdirSync(dirname(join(this.home, path)), { recursive: true });
      writeFileSync(join(this.home, path), text);
    }
    if (place.idleTopics) storeIdleTopics(this.storeDirectory, place.idleTopics);
    writeFileSync(this.configFile, propertiesOf(settings));
    const { formerJar } = place;
    if (formerJar !== undefined) cpSync(formerJar, join(this.libFolder, basename(formerJar)));
    const hasCurrentJar = formerJar === undefined && (place.hasHook || place.hasPlugIn);
    this.#process = new JavaProcess(host, {
      jars,
      version: releaseOf(place),
      main: 'org.apache.rocketmq.broker.BrokerStartup',
      parameters: ['-c', this.configFile],
      classes: hasCurrentJar ? BROKER_HOOK : join(this.libFolder, '*'),
      properties: { 'rocketmq.zone': place.idc, ...tlsModeFor(place.properties), ...place.properties },
      home: this.home,
      says: 'boot success',
    });
  }

  get name(): string {
    return this.host.name;
  }

  log(): string {
    return readFileSync(join(this.home, 'logs/rocketmqlogs/broker.log'), 'utf8');
  }

  isRunning(): boolean {
    return this.#process.isRunning();
  }

  pid(): number {
    return this.#process.pid();
  }

  async start(): Promise<void> {
    await this.#process.start();
  }

  async kill(): Promise<void> {
    await this.#process.kill();
  }

  async stop(): Promise<void> {
    await this.#process.stop();
  }

  /** As a new one in its place, which has never held anything. */
  forget(): void {
    if (this.isRunning()) throw new Error(`${this.name} runs`);
    rmSync(this.storeDirectory, { recursive: true, force: true });
  }
}

export const propertiesOf = (settings: Settings): string =>
  `${Object.entries(settings)
    .map(([key, value]) => `${key}=${value}`)
    .join('\n')}\n`;

/** The nodes' own admin connection, to a broker without ACL or TLS. */
export const connectToBroker = connectorOf(
  {
    accessOfCluster: () => ({ account: null, tls: null, settings: { account: '', tls: '' } }),
    mayDial: () => true,
  },
  null,
);
