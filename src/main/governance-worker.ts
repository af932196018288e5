/** The entry of the governance worker's thread: it makes the worker's ports from the node's configuration. */

import { constants, getPriority, setPriority } from 'node:os';
import { resolve } from 'node:path';
import { parentPort, workerData } from 'node:worker_threads';
import { splitAddress } from '../core/primitives/address.ts';
import { must } from '../core/primitives/assert.ts';
import { nodeName, type SiteName, siteName } from '../core/primitives/identifiers.ts';
import { idcOfAddress } from '../core/routing/idc-of-address.ts';
import { markOf } from '../core/streams/client-ids.ts';
import { serveNode } from '../governance/worker/worker.ts';
import { addressFilterOf } from '../net/inbound/address-ranges.ts';
import { systemClock, systemTimers } from '../platform/clock.ts';
import { openConnection } from '../redis/connections.ts';
import type { Configuration } from './config.ts';
import type { WorkerSetup } from './governance.ts';
import { probeSettingsOf } from './governance-settings/probes.ts';
import { reportSettingsOf } from './governance-settings/report.ts';
import type { SecretReader } from './operator-token.ts';
import { clusterAccessOf } from './rocketmq-access.ts';
import { serviceFilterOf } from './security/settings.ts';
import {
  addressTableOf,
  clientPollMsOf,
  kafkaLoginsOf,
  redisSettingsOf,
  siteKindOf,
  webhookSettingsOf,
} from './settings.ts';

/** Where cores are scarce, the node's thread gets three times the share of this one. */
const NICENESS = 5;
// Only on Linux does a priority belong to the thread, and not to the whole process.
if (process.platform === 'linux') {
  try {
    setPriority(Math.min(constants.priority.PRIORITY_LOW, getPriority() + NICENESS));
  } catch {
    // A sandbox may forbid the call. The worker then keeps the node's priority.
  }
}

const { configuration: settings, secrets }: WorkerSetup = workerData;
const configuration: Configuration = { ...settings, placeOf: (path) => path.join('.') };
const secret: SecretReader = (_source, what) => must(secrets.get(what), `the node has read ${what}`);
const addresses = addressTableOf(configuration);
const ranges = configuration.rocketmq?.brokerRanges;
const filter = ranges && addressFilterOf(ranges);

function idcOfHost(zone: string | null, host: string): SiteName | null {
  const named = configuration.sites.find(
    ({ name, kind }) => kind === 'idc' && name.toLowerCase() === zone?.toLowerCase(),
  );
  return named === undefined ? idcOfAddress(addresses, host) : siteName(named.name);
}

/** Finds a consumer's IDC by the same rule that the listener uses when the consumer asks for its queues. */
function idcOfClient(clientId: string, address: string): SiteName | null {
  const mark = markOf(clientId);
  return idcOfHost(mark?.zone ?? null, mark?.host ?? splitAddress(address).host);
}

const logBug = serveNode(
  must(parentPort, 'this file runs in a worker thread'),
  {
    self: nodeName(configuration.node),
    clock: systemClock(),
    timers: systemTimers,
    openConnection,
    idcOfClient,
    idcOfHost,
    kafkaLogins: kafkaLoginsOf(configuration, secret),
    webhooks: webhookSettingsOf(configuration, secret),
    probes: probeSettingsOf(settings.governance.probes),
    report: reportSettingsOf(settings.governance.report, settings.directory),
    isServiceAddress: serviceFilterOf(configuration),
    dataDirectory: resolve(settings.directory, settings.dataDirectory),
    clientPollMs: clientPollMsOf(configuration),
    redis: redisSettingsOf(configuration, secret),
    accessOfCluster: clusterAccessOf(configuration, secret),
    mayReadMessages: (node) => siteKindOf(configuration, node) === 'idc',
    mayDial: (address) => filter === undefined || (filter.ok && filter.value(address)),
  },
  configuration.nodes.flatMap(({ name }) => (name === configuration.node ? [] : nodeName(name))),
);

// Node would end the thread, and with it the trimming of all Streams and the delivery of all delayed messages.
process.on('unhandledRejection', logBug);
