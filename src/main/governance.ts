/** Wires the governance worker to its node. */

import { resolve } from 'node:path';
import { Worker } from 'node:worker_threads';
import { isMoveAsk, type RocketmqPort } from '../core/leader/rocketmq-port.ts';
import type { NodeApi } from '../core/node/node-api.ts';
import type { ClockPort } from '../core/node/ports.ts';
import { GOVERNANCE_LIMITS } from '../governance/topics/limits.ts';
import { Governance } from '../governance/worker/node-side/governance.ts';
import type { Logger } from '../platform/logger.ts';
import type { TcpTransport } from '../platform/peers/transport.ts';
import { inSlices } from '../platform/turns.ts';
import type { Configuration } from './config.ts';
import type { NodeAlerts } from './node-alerts.ts';
import type { SecretReader } from './operator-token.ts';
import { PageFile } from './page-file.ts';
import { clusterAccessOf } from './rocketmq-access.ts';
import { kafkaLoginsOf, redisSettingsOf, webhookSettingsOf } from './settings.ts';

/**
 * `secrets` holds the secrets by setting name, as read at the node's start. Their files may have changed
 * since.
 */
export type WorkerSetup = {
  /** Without `placeOf`, because a function cannot be sent to a worker thread. */
  readonly configuration: Omit<Configuration, 'placeOf'>;
  readonly secrets: ReadonlyMap<string, string>;
};

type Parts = {
  readonly nodeApi: NodeApi;
  readonly clock: ClockPort;
  readonly logger: Logger;
  readonly transport: TcpTransport;
  readonly secret: SecretReader;
  readonly alerts: NodeAlerts;
};

export function openGovernance(
  configuration: Configuration,
  { nodeApi, clock, logger, transport, secret, alerts }: Parts,
): Governance {
  const secrets = new Map<string, string>();
  const keep: SecretReader = (source, what) => {
    const value = secret(source, what);
    secrets.set(what, value);
    return value;
  };
  const tellsOperators = webhookSettingsOf(configuration, keep).operators !== null;
  const hasRedisTls = Boolean(redisSettingsOf(configuration, keep)?.tls);
  clusterAccessOf(configuration, keep);
  kafkaLoginsOf(configuration, keep);
  const { placeOf: _, ...settings } = configuration;
  const workerData: WorkerSetup = { configuration: settings, secrets };
  const resourceLimits = {
    maxOldGenerationSizeMb: GOVERNANCE_LIMITS.workerHeapMb,
    maxYoungGenerationSizeMb: GOVERNANCE_LIMITS.workerYoungHeapMb,
  };
  const governance = new Governance({
    nodeApi,
    clock,
    inSlices,
    tellsOperators,
    hasRedisTls,
    nodeAlerts: alerts.list,
    pageStore: new PageFile(resolve(configuration.directory, configuration.dataDirectory), logger),
    spawn: () =>
      new Worker(new URL('./governance-worker.js', import.meta.url), { workerData, resourceLimits }),
    isConnected: (node) => transport.peers().get(node)?.connected ?? false,
    send: (to, bytes) => transport.sendBulk(to, bytes),
    log: (level, fields, message) => logger[level](fields, message),
  });
  transport.onBulk((from, bytes) => governance.received(from, bytes));
  return governance;
}

/** Wraps the port so that the steps of planned moves run in the worker. */
export const withMoveSteps = (port: RocketmqPort, runMoveStep: Governance['runMoveStep']): RocketmqPort => ({
  ask: (address, ask, timeoutMs) =>
    isMoveAsk(ask) ? runMoveStep(address, ask) : port.ask(address, ask, timeoutMs),
  close: () => port.close(),
});
