/** Builds a node's HTTP, Sentinel and RocketMQ listeners, and binds their ports. */

import { resolve } from 'node:path';
import type { RocketmqPort } from '../core/leader/rocketmq-port.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { type NodeName, nodeName } from '../core/primitives/identifiers.ts';
import { idcOfAddress } from '../core/routing/idc-of-address.ts';
import type { Governance } from '../governance/worker/node-side/governance.ts';
import type { HttpListenerPorts } from '../http/endpoint.ts';
import { createHttpListener, type HttpListener } from '../http/listener.ts';
import { systemTimers } from '../platform/clock.ts';
import type { TailArchive } from '../platform/disk-log/tail-archive.ts';
import { collectReadBuffers, tuneForMuchReading } from '../platform/garbage-collection.ts';
import { bugLog, createLogThrottle } from '../platform/log-throttle.ts';
import type { Logger } from '../platform/logger.ts';
import type { TcpTransport } from '../platform/peers/transport.ts';
import { type RedisDriverOptions, settingsFrom } from '../redis/redis-driver.ts';
import { sealText } from '../redis/sealed-text.ts';
import { createSentinelClient } from '../redis/sentinel-client.ts';
import { createServerRequests } from '../redis/server-requests.ts';
import { sealPassword } from '../redis/users/server-users.ts';
import { createRocketmqListener, type RocketmqListener } from '../rocketmq/listener/listener.ts';
import { type RocketmqListenerOptions, turnedAwayText } from '../rocketmq/listener/ports.ts';
import { createSentinelListener, type SentinelListener } from '../sentinel/listener.ts';
import type { Configuration } from './config.ts';
import { listenFailureText } from './config-check.ts';
import { hostAndPort } from './config-schema.ts';
import { consoleSettingsOf } from './console-settings.ts';
import { type ListenerGuards, REPEATED_WARNING_MS } from './guards.ts';
import { LateRecords } from './late-records.ts';
import { machineFacts } from './machine-facts.ts';
import type { NodeMetrics } from './metrics.ts';
import { addressedNodes } from './node-addresses.ts';
import type { NodeAlerts } from './node-alerts.ts';
import type { SecretReader } from './operator-token.ts';
import type { Runtime } from './runtime.ts';
import { securityGapsOf, stateGaps } from './security/gaps.ts';
import {
  accessSettingsOf,
  filterOfRanges,
  type NodeTls,
  serviceFilterOf,
  signatureSettingsOf,
} from './security/settings.ts';
import {
  addressTableOf,
  redisSettingsOf,
  type SentinelSettings,
  sentinelClientSettingsOf,
  sentinelSettingsOf,
} from './settings.ts';
import { polluxVersion } from './version.ts';

/** The RocketMQ listener's options out of a node's configuration; null where this node has no such listener. */
type RocketmqSettings = Pick<
  RocketmqListenerOptions,
  'self' | 'tls' | 'signatures' | 'orderMessageEnable' | 'deleteTopicWithBrokerRegistration'
> & {
  readonly listen: { readonly host: string; readonly port: number };
  readonly tlsSection: string;
};

function rocketmqSettingsOf(
  configuration: Configuration,
  { tls, secret }: ListenersPorts,
): RocketmqSettings | null {
  const { listen, node } = configuration;
  if (listen.rocketmq === undefined) return null;
  return {
    listen: hostAndPort(listen.rocketmq),
    self: nodeName(node),
    orderMessageEnable: configuration.rocketmq?.orderMessageEnable === true,
    deleteTopicWithBrokerRegistration: configuration.rocketmq?.deleteTopicWithBrokerRegistration === true,
    tls: tls.rocketmq,
    tlsSection: configuration.rocketmq?.listenerTls === undefined ? 'tls' : 'rocketmq.listenerTls',
    signatures: signatureSettingsOf(configuration, secret),
  };
}

const VERSION = polluxVersion();

type Listeners = {
  /** Starts all listeners, and returns the URL of the HTTP listener. */
  listen(): Promise<string>;
  readonly all: readonly { close(): Promise<void> }[];
};

type ListenersPorts = {
  readonly runtime: Runtime;
  readonly clock: ClockPort;
  readonly logger: Logger;
  readonly metrics: NodeMetrics;
  readonly alerts: NodeAlerts;
  readonly guards: ListenerGuards;
  readonly transport: TcpTransport;
  readonly secret: SecretReader;
  readonly tails: TailArchive;
  readonly governance: Governance;
  readonly tls: NodeTls;
  readonly brokers: RocketmqPort;
};

/** Builds the listeners, without binding their ports. Throws ConfigurationError for a secret that cannot be read. */
export function openListeners(configuration: Configuration, ports: ListenersPorts): Listeners {
  const addresses = addressTableOf(configuration);
  const nodeApi = ports.runtime.nodeApi();
  const redis = redisSettingsOf(configuration, ports.secret);
  const ofSentinels = sentinelClientSettingsOf(configuration, ports.secret);
  const dataDirectory = resolve(configuration.directory, configuration.dataDirectory);
  const lateRecords = new LateRecords(dataDirectory, nodeApi);
  const undeclared: Undeclared = {
    sentinels: createSentinelClient(ofSentinels, ports),
    ...(redis && {
      servers: {
        ...createServerRequests({ ...settingsFrom(redis), login: ofSentinels.login }, ports),
        recordLater: (command) => lateRecords.add(command),
      },
    }),
    idcOfAddress: (address) => idcOfAddress(addresses, address),
  };
  const nodes: Nodes = () => addressedNodes(configuration, nodeApi.state());
  const http = httpListenerOf(
    ports,
    undeclared,
    {
      nodes,
      access: accessSettingsOf(configuration),
      isServiceAddress: serviceFilterOf(configuration),
      isServiceNat: filterOfRanges(
        'governance.services.natRanges',
        configuration.governance.services.natRanges,
      ),
      securityGaps: () =>
        configuration.isForDevelopment
          ? [{ name: 'development', message: 'This is `pollux dev`, where every caller is an admin.' }]
          : [
              ...securityGapsOf(configuration, nodes(), ports.transport.peers()),
              ...stateGaps(configuration, nodeApi.state()),
            ],
      console: consoleSettingsOf(configuration, nodes, ports.logger),
      machine: () =>
        machineFacts(dataDirectory, {
          writesBackups: configuration.backups !== undefined,
          hasOperatorsWebhook: configuration.governance.webhooks.operators !== undefined,
        }),
    },
    redis,
  );
  const settings = sentinelSettingsOf(configuration, ports.secret);
  const sentinel = settings === null ? null : sentinelListenerOf(settings, nodes, ports, undeclared);
  const rocketmqSettings = rocketmqSettingsOf(configuration, ports);
  const rocketmq =
    rocketmqSettings === null
      ? null
      : rocketmqListenerOf(rocketmqSettings, nodes, ports, undeclared.idcOfAddress);
  const { listen } = configuration;
  return {
    all: [ports.alerts, ports.governance, lateRecords, http, sentinel, rocketmq].filter(
      (listener) => listener !== null,
    ),
    listen: async () => {
      const httpUrl = await listening('listen.http', listen.http, () =>
        http.listen(hostAndPort(listen.http)),
      );
      if (settings !== null && sentinel !== null) {
        await listening('listen.sentinel', listen.sentinel ?? '', () => sentinel.listen(settings.listen));
      }
      if (rocketmqSettings !== null && rocketmq !== null) {
        const at = rocketmqSettings.listen;
        await listening('listen.rocketmq', listen.rocketmq ?? '', () => rocketmq.listen(at));
      }
      return httpUrl;
    },
  };
}

type Nodes = HttpListenerPorts['nodes'];

/** What the HTTP and Sentinel listeners need in order to adopt servers that nobody has declared. */
type Undeclared = Pick<HttpListenerPorts, 'sentinels' | 'servers' | 'idcOfAddress'>;

function httpListenerOf(
  ports: ListenersPorts,
  undeclared: Undeclared,
  places: Pick<
    HttpListenerPorts,
    'nodes' | 'console' | 'machine' | 'access' | 'securityGaps' | 'isServiceAddress' | 'isServiceNat'
  >,
  settings: RedisDriverOptions | null,
): HttpListener {
  const { runtime, clock, logger, metrics, tails, transport, guards } = ports;
  const nodeApi = runtime.nodeApi();
  return createHttpListener({
    version: VERSION,
    nodeApi,
    clock,
    timers: systemTimers,
    ...undeclared,
    ...places,
    probeIntervalMs: settings?.probeIntervalMs,
    tls: ports.tls.http,
    guard: guards.ofListener('http'),
    rocketmqAccess: guards.rocketmqAccess(),
    nodeFindings: () => runtime.nodeFindings(),
    sealPassword: settings && ((group, password) => sealPassword({ settings, target: { group } }, password)),
    governance: ports.governance,
    nodeAlerts: ports.alerts.list,
    peers: () => transport.peers(),
    answerTimes: () => transport.answerTimes(),
    metrics: () => metrics.page(),
    tails: (file) => tails.read(file),
    seal: settings === null ? undefined : (purpose, text) => sealText(settings.steeringSecret, purpose, text),
    onBug: bugLog({ logger, clock }, 'a request met a bug'),
  });
}

function sentinelListenerOf(
  settings: SentinelSettings,
  nodes: Nodes,
  { runtime, clock, logger, transport, guards, tls }: ListenersPorts,
  undeclared: Undeclared,
): SentinelListener {
  const isConnected = (node: NodeName): boolean => transport.peers().get(node)?.connected ?? false;
  const logBug = bugLog({ logger, clock }, 'a command at the Sentinel listener met a bug');
  return createSentinelListener(
    {
      ...settings,
      isConnected,
      tls: tls.sentinel,
      version: VERSION,
      get nodes() {
        return nodes().filter(({ isLearner }) => !isLearner).length;
      },
      get peers() {
        return nodes().flatMap(({ name, site, addresses }) =>
          addresses?.sentinel === undefined ? [] : { node: name, site, ...hostAndPort(addresses.sentinel) },
        );
      },
    },
    {
      nodeApi: runtime.nodeApi(),
      clock,
      ...undeclared,
      guard: guards.ofListener('sentinel'),
      onBug: (error, command) => logBug(error, { command }),
      onSubscribersEnded: (subscribers, staleMs) =>
        logger.warn(
          { subscribers, staleMs: Math.round(staleMs) },
          'this node cannot confirm that it is current: subscribers of its Sentinel listener were sent to other nodes',
        ),
    },
  );
}

function rocketmqListenerOf(
  settings: RocketmqSettings,
  nodes: Nodes,
  { runtime, clock, logger, guards, brokers }: ListenersPorts,
  idcOfAddress: Undeclared['idcOfAddress'],
): RocketmqListener {
  const mayLog = createLogThrottle(REPEATED_WARNING_MS);
  const logBug = bugLog({ logger, clock }, 'a request at the RocketMQ listener met a bug');
  return createRocketmqListener(
    {
      ...settings,
      version: VERSION,
      get peers() {
        return nodes().flatMap(({ name, addresses }) =>
          addresses?.rocketmq === undefined ? [] : { node: name, address: addresses.rocketmq },
        );
      },
      get advertised() {
        return this.peers.find(({ node }) => node === settings.self)?.address ?? null;
      },
    },
    {
      nodeApi: runtime.nodeApi(),
      clock,
      timers: systemTimers,
      idcOfAddress,
      guard: guards.ofListener('rocketmq'),
      brokers,
      ...guards.ofBrokerHosts(),
      isOperator: guards.filterOf('operatorRanges'),
      onBug: (error, command) => logBug(error, { command }),
      onTurnedAway: (address, reason) => {
        const host = address.slice(0, address.lastIndexOf(':'));
        if (!mayLog(`${host} ${reason.why}`, clock.now().monotonicMs)) return;
        logger.warn(
          { address, ...reason },
          `the RocketMQ listener ended a connection: ${turnedAwayText(reason, settings.tlsSection)}`,
        );
      },
      onLongRequest: collectReadBuffers,
      onPassedOver: tuneForMuchReading,
    },
  );
}

/** If listening fails, the error names the setting that holds the address. */
export async function listening<Value>(
  setting: string,
  address: string,
  listen: () => Promise<Value>,
): Promise<Value> {
  try {
    return await listen();
  } catch (error) {
    throw new Error(`${setting}: ${listenFailureText(address, error)}`);
  }
}
