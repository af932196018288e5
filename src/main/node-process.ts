/**
 * Wires one node: disk, peers, drivers and listeners around `NodeLoop`, the state machine that does no I/O. Nothing
 * here decides anything.
 */

import { randomInt, randomUUID } from 'node:crypto';
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { BackupSchedule } from '../backup/schedule.ts';
import type { AlertChange } from '../core/alerts/board.ts';
import { layoutFindings, type NodeFinding } from '../core/node/node-health.ts';
import { NodeLoop } from '../core/node/node-loop.ts';
import type { ClockPort, DriverPort, LogPort } from '../core/node/ports.ts';
import { messageOf } from '../core/primitives/error-message.ts';
import { nodeName } from '../core/primitives/identifiers.ts';
import { assertLimits } from '../core/primitives/limits.ts';
import { seededRandom } from '../core/primitives/seeded-random.ts';
import type { RestoredLog } from '../core/raft/types.ts';
import type { BrokerGroupKind, MetadataState } from '../core/state/state.ts';
import { rankOf } from '../core/state/tier/succession.ts';
import type { GovernancePort } from '../governance/worker/governance-port.ts';
import type { Governance } from '../governance/worker/node-side/governance.ts';
import { HttpBrokers } from '../heartbeat/http-brokers.ts';
import { BackgroundTimers } from '../platform/background-timers.ts';
import { systemClock, systemTimers } from '../platform/clock.ts';
import { type DiskLog, openDiskLog } from '../platform/disk-log/disk-log.ts';
import { openTailArchive } from '../platform/disk-log/tail-archive.ts';
import { keepLargeHeapTight } from '../platform/garbage-collection.ts';
import { createLogger, type Logger, type NodeLogger } from '../platform/logger.ts';
import { type TcpTransport, tcpTransport } from '../platform/peers/transport.ts';
import { createRedisDriver } from '../redis/redis-driver.ts';
import { BrokerClient } from '../rocketmq/client/broker-client.ts';
import { measuredDrivers } from './broker-measures.ts';
import { type Configuration, ConfigurationError } from './config.ts';
import { hostAndPort } from './config-schema.ts';
import { watchDiskSpace } from './disk-space.ts';
import { openGovernance, withMoveSteps } from './governance.ts';
import { ListenerGuards } from './guards.ts';
import { listening, openListeners } from './listeners.ts';
import { configuredNodes, loopOptions, type OwnFounding, ownEntryOf } from './loop-options.ts';
import { type Membership, membershipOf, otherNodesMessage } from './membership.ts';
import { type NodeMetrics, nodeMetrics } from './metrics.ts';
import { watchNodeAlerts } from './node-alerts.ts';
import { type SecretReader, secretOf, tokenCandidate } from './operator-token.ts';
import { accessFindings, brokerAccessOf } from './rocketmq-access.ts';
import { askBrokersInTurn, measuredRocketmq } from './rocketmq-answers.ts';
import { Runtime, type RuntimePorts } from './runtime.ts';
import { watchCertificates } from './security/certificate-alerts.ts';
import { nodeTlsOf } from './security/settings.ts';
import { RECOVERY_SETTING, recoverToken } from './security/token-recovery.ts';
import { redisSettingsOf, siteKindOf } from './settings.ts';
import { SharedFindings } from './shared-findings.ts';
import { sharedSettingsOf } from './shared-settings.ts';
import { retiredMessage, type TakingPart, type TakingPartPorts, takePart } from './taking-part.ts';
import { tieToTier } from './tier-ties.ts';
import { polluxVersion } from './version.ts';

/** How often a stopping leader checks whether another node has taken over. */
const HAND_OVER_POLL_MS = 20;
const HAND_OVER_TIMEOUT_MS = 1_500;

export type RunningNode = {
  readonly httpUrl: string;
  /** `gracefully`: leadership is handed over first. */
  stop(gracefully: boolean): Promise<void>;
};

export type ProcessPorts = {
  readonly print: (line: string) => void;
  /** Called when the process has to end. The reason was logged; `message` is for people. */
  readonly onFatal: (message: string) => void;
  /** Like `onFatal`, for a node that was removed from its tier. Starting it again would not help. */
  readonly onRetired: (message: string) => void;
  /** Set by `serve --rejoin`: this node's former data directory is gone for good. See first-start.ts. */
  readonly isReplacement?: boolean;
  /** Set by `serve --auto-declare`: pollux then allows consumer groups that nobody has declared. */
  readonly autoDeclare: boolean;
  /** True if standard output is a terminal. Only then may the operator token be printed. */
  readonly isTerminal: boolean;
  /** Warnings about the configuration, to be logged. */
  readonly warnings: readonly string[];
  /** Registers the handler for SIGHUP. */
  readonly onHangUp: (action: () => void) => void;
  readonly mayFound: TakingPartPorts['mayFound'];
};

/**
 * Resolves once the node listens. Rejects with ConfigurationError for what the configuration got wrong, else with an
 * error whose message says what to do; everything that was opened by then is closed again, so that the process ends.
 */
export async function startNode(configuration: Configuration, ports: ProcessPorts): Promise<RunningNode> {
  assertLimits();
  keepLargeHeapTight();
  const opened: Closable[] = [];
  try {
    return await openNode(configuration, ports, opened);
  } catch (error) {
    for (const one of opened.reverse()) await one.close().catch(() => undefined);
    throw error;
  }
}

type Chore = { close(): Promise<void>; findings?(): readonly NodeFinding[] };
const CHORES = [scheduleBackups, recoverAccess];

type Closable = { close(): Promise<unknown> };

const candidateOf = (
  { operatorToken, operatorTokenSha256 }: Configuration,
  secret: SecretReader,
  wallMs: number,
) =>
  tokenCandidate(
    operatorToken === undefined ? null : secret(operatorToken, 'operatorToken'),
    wallMs,
    operatorTokenSha256,
  );

const loggedFatal =
  (logger: Logger, { onFatal }: ProcessPorts) =>
  (message: string, error?: unknown): void => {
    logger.error({ err: error }, `this node has to end: ${message}`);
    onFatal(message);
  };

/** Every peer tells a removed node so, but the node reports it only once. */
function retiredOnce(logger: Logger, message: string, { onRetired }: ProcessPorts): () => void {
  let isTold = false;
  return () => {
    if (isTold) return;
    isTold = true;
    logger.error({ event: 'member.retired' }, message);
    onRetired(message);
  };
}

/**
 * The clock for drivers and listeners. It gives the machine's time until the loop exists, and afterwards the wall time
 * that the nodes share.
 */
function nodeClock(): ClockPort & { readonly machine: ClockPort; follow(tier: ClockPort): void } {
  const machine = systemClock();
  let source = machine;
  return {
    machine,
    now: () => source.now(),
    follow: (tier) => {
      source = tier;
    },
  };
}

/**
 * Creates the services that drivers, transport and listeners share. `own` holds the first token and the
 * tier's id that this node proposes if it founds the tier.
 */
function openBasics(configuration: Configuration, logger: NodeLogger, state: () => MetadataState) {
  const self = nodeName(configuration.node);
  const dataDirectory = dataDirectoryOf(configuration);
  const secret: SecretReader = (source, what) => secretOf(configuration, source, what);
  const clock = nodeClock();
  const candidate = candidateOf(configuration, secret, clock.now().wallMs);
  const own = { candidate, ownTierId: randomUUID() };
  const tails = openTailArchive({ dataDirectory, node: self }, () => clock.now().wallMs);
  const guards = new ListenerGuards(configuration, { clock, logger, auditLog: logger.unfiltered, state });
  const tls = nodeTlsOf(configuration, logger, () => state().members.get(self)?.httpUrl);
  return { own, shared: { clock, logger, tails, guards, secret, tls } };
}

/**
 * Returns the ports of the runtime that also update the metrics. `metrics` is a function, because the metrics
 * can be created only after the runtime.
 */
function measuredPorts(
  log: DiskLog,
  drivers: RuntimePorts['drivers'],
  logger: NodeLogger,
  metrics: () => NodeMetrics,
): Pick<RuntimePorts, 'log' | 'drivers' | 'writeLog' | 'onStall'> {
  return {
    log: measured(log, (entries, tookMs) => metrics().persisted(entries, tookMs)),
    drivers: measuredDrivers(drivers, (observation) => metrics().observed(observation)),
    writeLog: logged(logger, (event, fields) => metrics().logged(event, fields)),
    onStall: (stalledMs) => metrics().stalled(stalledMs),
  };
}

/** Each resource is pushed to `opened` as soon as it is open, so that a failed start can close it. */
async function openNode(
  configuration: Configuration,
  ports: ProcessPorts,
  opened: Closable[],
): Promise<RunningNode> {
  const self = nodeName(configuration.node);
  const dataDirectory = dataDirectoryOf(configuration);
  const logger = openLog(configuration, ports);
  const fatal = loggedFatal(logger, ports);
  const state = (): MetadataState => runtime.nodeApi().state();
  const { own, shared } = openBasics(configuration, logger, state);
  const { clock, guards, secret } = shared;
  const { drivers, heartbeats, rocketmq } = openBrokers(configuration, secret, shared, state);
  opened.push(...drivers.values(), rocketmq);
  const asking = measuredRocketmq(rocketmq, (address, answer) => metrics.brokerAnswered(address, answer));
  const log = await openDiskLog({ directory: dataDirectory, node: self });
  opened.push(log);
  const restored = await log.load();
  const membership = membershipAtStart(restored, log, configuration);
  const { admission, directoryId } = log.identity();
  const makeLoop = loopMaker(configuration, restored, { ...own, autoDeclare: ports.autoDeclare }, shared);
  const onRetired = retiredOnce(logger, retiredMessage(self, dataDirectory), ports);
  let taking: TakingPart | null = null;
  const admittedAtStart = membership.decidedBy === 'tier' ? (admission?.index ?? 0) : null;
  const admittedIndex = (): number | null => taking?.admittedIndex() ?? admittedAtStart;
  const sources = { state, log, admittedIndex, onRetired, runtime: () => runtime };
  const transport = transportOf(configuration, sources, shared);
  opened.push(transport);
  const sharing = new SharedFindings(transport, clock.machine);
  const runtime: Runtime = new Runtime(makeLoop({ voters: membership.voters, admission }), {
    clock: clock.machine,
    ...measuredPorts(log, drivers, logger, () => metrics),
    transport: sharing.link,
    heartbeats,
    rocketmq: withMoveSteps(asking, (address, ask) => governance.runMoveStep(address, ask)),
    onFatal: (error) => fatal(messageOf(error), error),
  });
  clock.follow(runtime);
  const nodeApi = runtime.nodeApi();
  const chores: Chore[] = [];
  const reporters = (): readonly Reporter[] => [governance, guards, ...chores];
  const findings = findingsOf(configuration, runtime, sharing, rocketmq, reporters);
  const { alerts, metrics } = watchNode(transport, runtime, findings, shared, () => governance);
  const governance: Governance = openGovernance(configuration, { ...shared, nodeApi, transport, alerts });
  const parts = { ...shared, runtime, metrics, alerts, transport, governance, brokers: rocketmq };
  const listeners = openListeners(configuration, parts);
  opened.push({ close: async () => runtime.stop() }, ...listeners.all);
  const identity = { node: self, directoryId, dataDirectory, logger, nodeApi, onRetired, onFatal: fatal };
  await listening('listen.peer', configuration.listen.peer, () => transport.start());
  const httpUrl = await listeners.listen();
  const { isReplacement, isTerminal, mayFound, print, autoDeclare } = ports;
  taking = takePart(restored, membership, {
    ...identity,
    isReplacement,
    mayFound,
    transport,
    runtime,
    admission,
    onlyJoins: configuration.join,
    configured: configuredNodes(configuration),
    recordAdmission: (at) => log.recordAdmission(at),
    makeLoop: (at) => makeLoop({ voters: [], admission: at }),
  });
  announce(configuration, httpUrl, guards, print);
  const measuring = askBrokersInTurn(asking, nodeApi, systemTimers);
  for (const start of CHORES) chores.push(...start(configuration, parts));
  const ties = { ...identity, candidate: own.candidate, autoDeclare, print, isTerminal };
  const untie = tieToTier({ ...ties, bindTier: (tierId) => log.bindTier(tierId) });
  return {
    httpUrl,
    stop: async (gracefully) => {
      taking.cancel();
      untie();
      if (gracefully) await Promise.all([handOver(runtime), governance.beforeStop()]);
      measuring.stop();
      await closeAll(runtime, [...listeners.all, ...drivers.values(), rocketmq, transport, log, ...chores]);
    },
  };
}

function announce(
  configuration: Configuration,
  httpUrl: string,
  guards: ListenerGuards,
  print: ProcessPorts['print'],
): void {
  print(`${configuration.node} at ${ownEntryOf(configuration).site} listens on ${httpUrl}`);
  guards.announce(print);
}

type Reporter = Pick<Chore, 'findings'>;

/** The problems of nodes that the loop, the client of brokers, the worker, the listeners, the chores, the disk and the certificates show. */
function findingsOf(
  configuration: Configuration,
  runtime: Runtime,
  sharing: SharedFindings,
  rocketmq: BrokerClient,
  reporters: () => readonly Reporter[],
) {
  const self = nodeName(configuration.node);
  const { state, nodeHealth } = runtime.nodeApi();
  const ofDisk = watchDiskSpace(self, dataDirectoryOf(configuration));
  const ofCertificates = watchCertificates(configuration, () => state().members.get(self)?.httpUrl);
  return () => {
    const own = [
      ...accessFindings(self, rocketmq, state()),
      ...reporters().flatMap((reporter) => reporter.findings?.() ?? []),
      ...ofDisk(performance.now()),
      ...ofCertificates(Date.now()),
    ];
    return [
      ...runtime.nodeFindings(),
      ...layoutFindings(nodeHealth(), state()),
      ...sharing.exchange(own, state().members),
    ];
  };
}

/** The node's own alerts, and its metrics. */
function watchNode(
  transport: TcpTransport,
  runtime: Runtime,
  findings: Parameters<typeof watchNodeAlerts>[1],
  {
    clock,
    logger,
    guards,
  }: { readonly clock: ClockPort; readonly logger: NodeLogger; readonly guards: ListenerGuards },
  governance: () => GovernancePort,
) {
  const ports = {
    nodeApi: runtime.nodeApi(),
    clock,
    logger,
    peers: () => transport.peers(),
    answerTimes: () => transport.answerTimes(),
    stateBytes: () => runtime.stateBytes(),
    publish: (change: AlertChange) => runtime.publishAlert(change),
  };
  const alerts = watchNodeAlerts(ports, findings);
  const metrics = nodeMetrics({ ...ports, guards, alerts, governance });
  runtime.nodeApi().subscribe((event) => metrics.published(event));
  return { alerts, metrics };
}

/** Starts the scheduled backups. Returns an empty list if the configuration asks for none. */
function scheduleBackups(
  { backups, directory }: Configuration,
  { runtime, clock, logger, metrics }: Parameters<typeof openListeners>[1],
): readonly BackupSchedule[] {
  if (backups === undefined) return [];
  const ports = {
    nodeApi: runtime.nodeApi(),
    release: polluxVersion(),
    wallMs: () => clock.now().wallMs,
    onNewest: metrics.backedUp,
    logger,
  };
  return [new BackupSchedule({ ...backups, directory: resolve(directory, backups.directory) }, ports)];
}

/** Starts the recovery from lost tokens. Returns an empty list if the configuration does not ask for it. */
function recoverAccess(
  { access: { recoveryToken } }: Configuration,
  { runtime, clock, logger, secret }: Parameters<typeof openListeners>[1],
): readonly Chore[] {
  const ports = {
    nodeApi: runtime.nodeApi(),
    clock,
    logger,
    nodesSharing: (setting: string) => runtime.nodesSharing(setting),
  };
  return recoveryToken === undefined ? [] : [recoverToken(secret(recoveryToken, RECOVERY_SETTING), ports)];
}

/** How this node reaches brokers, by their kind. */
function openBrokers(
  configuration: Configuration,
  secret: SecretReader,
  parts: Omit<Parameters<typeof createRedisDriver>[1], 'timers'> & { readonly guards: ListenerGuards },
  state: () => MetadataState,
): {
  readonly drivers: ReadonlyMap<BrokerGroupKind, DriverPort>;
  readonly heartbeats: HttpBrokers;
  readonly rocketmq: BrokerClient;
} {
  const ports = { ...parts, timers: systemTimers };
  const heartbeats = new HttpBrokers({ ...ports, committed: (key) => state().groups.get(key) ?? null });
  const drivers = new Map<BrokerGroupKind, DriverPort>([['http', heartbeats]]);
  const redis = redisSettingsOf(configuration, secret, parts.logger);
  // The witness stores no data of applications.
  const tails = siteKindOf(configuration, configuration.node) === 'witness' ? undefined : parts.tails;
  if (redis !== null)
    drivers.set(
      'redis',
      createRedisDriver(redis, { ...ports, backgroundTimers: new BackgroundTimers(systemTimers), tails }),
    );
  const access = brokerAccessOf(configuration, secret, parts.logger);
  const rocketmq = new BrokerClient({
    ...ports,
    dialGuard: parts.guards.ofDials(),
    accessOf: (address) => access(state(), address),
  });
  return { drivers, heartbeats, rocketmq };
}

type TransportSources = {
  readonly state: () => MetadataState;
  readonly log: DiskLog;
  readonly admittedIndex: () => number | null;
  readonly onRetired: () => void;
  readonly runtime: () => Runtime;
};

function transportOf(
  configuration: Configuration,
  { state, log, admittedIndex, onRetired, runtime }: TransportSources,
  {
    logger,
    guards,
    secret,
    tls,
  }: Pick<Parameters<typeof openListeners>[1], 'logger' | 'guards' | 'secret' | 'tls'>,
): TcpTransport {
  const address = ownEntryOf(configuration).peer;
  return tcpTransport({
    node: nodeName(configuration.node),
    listen: hostAndPort(configuration.listen.peer),
    peers: new Map(configuration.nodes.map(({ name, peer }) => [nodeName(name), hostAndPort(peer)])),
    secret: secret(configuration.peerSecret, 'peerSecret'),
    tls: tls.peer,
    // Until the log is replayed, only the data directory knows the tier's id.
    tierId: () => state().tierId ?? log.identity().tierId,
    tierLevel: () => state().featureLevel,
    membership: {
      known: state,
      own: () => ({ admittedIndex: admittedIndex(), address, rank: rankOf(state()) ?? undefined }),
      onRetired,
    },
    onOtherTier: (node, { rank }) => {
      if (rank !== undefined) runtime().input({ kind: 'otherTier', node, rank });
    },
    onDialledByOtherTier: ({ tierId }) => {
      if (tierId !== null) runtime().input({ kind: 'dialledByOtherTier', tierId });
    },
    release: polluxVersion(),
    guard: guards.ofPeers(),
    logger,
  });
}

/** Receives every log event of the loop. Some of them also feed metrics. */
const logged =
  (logger: NodeLogger, count: NodeMetrics['logged']): RuntimePorts['writeLog'] =>
  (level, event, fields) => {
    count(event, fields);
    const log = event === 'audit' ? logger.unfiltered : logger;
    log[level]({ event, ...fields }, event);
  };

/** Wraps the log, and counts and times each batch that reaches the disk. */
function measured(log: LogPort, onPersisted: (entries: number, tookMs: number) => void): LogPort {
  return {
    load: () => log.load(),
    close: () => log.close(),
    stageSnapshot: (index, data) => log.stageSnapshot(index, data),
    persist: async (batch) => {
      const startedMs = performance.now();
      await log.persist(batch);
      onPersisted(batch.entries.length, performance.now() - startedMs);
    },
  };
}

function dataDirectoryOf(configuration: Configuration): string {
  const path = resolve(configuration.directory, configuration.dataDirectory);
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new Error(`dataDirectory: ${path} cannot be made: ${messageOf(error)}`);
  }
  return path;
}

function openLog(configuration: Configuration, { warnings, onHangUp }: ProcessPorts): NodeLogger {
  const logger = loggerOf(configuration);
  for (const warning of warnings) logger.warn({}, warning);
  onHangUp(() => logger.reopen());
  return logger;
}

function loggerOf(configuration: Configuration): NodeLogger {
  const { level, file } = configuration.log;
  const to =
    file === undefined
      ? { kind: 'stderr' as const }
      : { kind: 'file' as const, path: resolve(configuration.directory, file) };
  try {
    return createLogger({ level, node: configuration.node, to });
  } catch (error) {
    throw new ConfigurationError(`log.file: ${file} cannot be written: ${messageOf(error)}`);
  }
}

/**
 * The voters to start with. Throws an error with instructions for the operator if the data directory belongs to a Raft
 * group of other nodes.
 */
function membershipAtStart(restored: RestoredLog, log: DiskLog, configuration: Configuration): Membership {
  const configured = configuredNodes(configuration);
  const found = membershipOf(restored, configured, log.identity().admission);
  if (!found.ok)
    throw new Error(otherNodesMessage(found.refusal, configured, dataDirectoryOf(configuration)));
  return found.value;
}

/** Returns a function that builds the loop from the restored log. */
function loopMaker(
  configuration: Configuration,
  restored: RestoredLog,
  founding: OwnFounding,
  { clock, secret }: { readonly clock: ClockPort; readonly secret: SecretReader },
): (start: Parameters<typeof loopOptions>[1]) => NodeLoop {
  const sharedSettings = sharedSettingsOf(configuration, secret);
  return (start) => {
    const options = { ...loopOptions(configuration, start, founding), sharedSettings };
    return new NodeLoop(options, restored, seededRandom(randomInt(2 ** 32)), clock.now());
  };
}

/**
 * Transfers leadership before the node stops, so that writes continue. If no node takes over in time, it
 * stops anyway.
 */
async function handOver(runtime: Runtime): Promise<void> {
  const nodeApi = runtime.nodeApi();
  if (nodeApi.status().role !== 'leader') return;
  runtime.input({ kind: 'handOver' });
  const deadline = performance.now() + HAND_OVER_TIMEOUT_MS;
  while (nodeApi.status().role === 'leader' && performance.now() < deadline) {
    await new Promise((done) => setTimeout(done, HAND_OVER_POLL_MS));
  }
}

async function closeAll(runtime: Runtime, closable: readonly { close(): Promise<void> }[]): Promise<void> {
  runtime.stop();
  for (const one of closable) await one.close();
}
