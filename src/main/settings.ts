/**
 * Makes the options of drivers and listeners from a node's configuration: the Redis driver, the
 * connections to real Sentinels during a takeover, pollux's own Sentinel listener, and the table of address ranges.
 */

import { createHmac } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import { DEFAULT_CLUSTER } from '../core/primitives/command-line.ts';
import { clusterName, nodeName, siteName } from '../core/primitives/identifiers.ts';
import { type AddressTable, buildAddressTable } from '../core/routing/idc-of-address.ts';
import type { BrokerAccessPorts } from '../governance/brokers/host.ts';
import { OPERATORS } from '../governance/paging/notices.ts';
import type { WebhookSettings } from '../governance/worker/notifications/settings.ts';
import { targetOf } from '../governance/worker/notifications/webhook-call.ts';
import { type RenewalLog, withRenewedCertificates } from '../net/outbound/certificates.ts';
import type { RedisDriverOptions } from '../redis/redis-driver.ts';
import type { SentinelClientOptions } from '../redis/sentinel-client.ts';
import { subscriberTimeoutMs } from '../sentinel/events/stale-watch.ts';
import type { SentinelListenerOptions, SentinelUserSettings } from '../sentinel/ports.ts';
import { type Configuration, ConfigurationError } from './config.ts';
import { type ClientTlsSection, hostAndPort, STOCK_POLL_MS } from './config-schema.ts';
import type { SecretReader } from './operator-token.ts';
import { certificateReader, demandsOf } from './security/certificate-check.ts';

/**
 * The options of the Redis driver; null if the configuration has no `redis` section. Throws ConfigurationError for an
 * unreadable secret or file.
 */
export function redisSettingsOf(
  configuration: Configuration,
  secret: SecretReader,
  log: RenewalLog | null = null,
): RedisDriverOptions | null {
  const { redis: section } = configuration;
  if (section === undefined) return null;
  const { admin, applicationPassword } = section;
  return {
    steeringSecret: secret(section.steeringSecret, 'redis.steeringSecret'),
    admin:
      admin === undefined
        ? null
        : { username: admin.username, password: secret(admin.password, 'redis.admin.password') },
    applicationPassword:
      applicationPassword === undefined ? null : secret(applicationPassword, 'redis.applicationPassword'),
    tls: certificatesOf(configuration, log),
    probeIntervalMs: section.probeIntervalMs,
    trustAddresses: section.trustAddresses === true,
  };
}

/**
 * The logins for the Sentinels that a group is adopted from. Throws ConfigurationError for an unreadable
 * secret or file.
 */
export function sentinelClientSettingsOf(
  configuration: Configuration,
  secret: SecretReader,
): SentinelClientOptions {
  const login = configuration.redis?.sentinels;
  const { admin = null, applicationPassword = null } = redisSettingsOf(configuration, secret) ?? {};
  const application =
    applicationPassword === null ? null : { username: 'default', password: applicationPassword };
  return {
    tls: certificatesOf(configuration, null),
    owner: admin ?? application,
    login:
      login === undefined
        ? null
        : { username: login.username, password: secret(login.password, 'redis.sentinels.password') },
  };
}

function certificatesOf(configuration: Configuration, log: RenewalLog | null): RedisDriverOptions['tls'] {
  const tls = configuration.redis?.tls;
  if (tls === undefined) return null;
  // This mirrors Node's own default. The driver needs the value, because it sends the operator's login
  // automatically only to a server whose certificate was verified.
  const verifyCertificate = process.env['NODE_TLS_REJECT_UNAUTHORIZED'] !== '0';
  return clientTlsOf(configuration, 'redis.tls', { ...tls, verifyCertificate }, log);
}

/** The TLS options for connections that this node opens. Throws ConfigurationError for an unreadable file. */
export function clientTlsOf(
  configuration: Configuration,
  section: string,
  tls: ClientTlsSection,
  log: RenewalLog | null,
): ConnectionOptions {
  const checks = {
    rejectUnauthorized: tls.verifyCertificate !== false,
    ...(tls.serverName === undefined ? {} : { servername: tls.serverName }),
    ...(tls.verifyName === false ? { checkServerIdentity: () => undefined } : {}),
  };
  return withRenewedCertificates(checks, certificateReader(configuration, section, tls), log, {
    demands: () => demandsOf(configuration, section),
  });
}

/** Throws ConfigurationError for an unreadable secret or file. */
export const kafkaLoginsOf = (
  configuration: Configuration,
  secret: SecretReader,
): BrokerAccessPorts['kafkaLogins'] =>
  new Map(
    configuration.kafka?.clusters.map(({ cluster, name, tls, sasl }, position) => {
      const section = `kafka.clusters.${position}`;
      const login = {
        ...(tls && { tls: clientTlsOf(configuration, `${section}.tls`, tls, null) }),
        ...(sasl && { sasl: { ...sasl, password: secret(sasl.password, `${section}.sasl.password`) } }),
      };
      return [`${cluster}/${name}`, login];
    }),
  );

/** The Sentinel listener's options out of a node's configuration; null where this node has no such listener. */
export type SentinelSettings = Pick<
  SentinelListenerOptions,
  'self' | 'defaultCluster' | 'users' | 'needsLogin' | 'subscriberTimeoutMs'
> & {
  readonly listen: { readonly host: string; readonly port: number };
};

/** The Sentinel listener's settings, or null without one. Throws ConfigurationError for an unreadable secret. */
export function sentinelSettingsOf(
  configuration: Configuration,
  secret: SecretReader,
): SentinelSettings | null {
  const { listen, node, sentinel, consensus } = configuration;
  if (listen.sentinel === undefined) return null;
  const users = (sentinel?.users ?? []).map(
    ({ name, password, groups, idc }, position): SentinelUserSettings => ({
      name,
      password: password === undefined ? null : secret(password, `sentinel.users.${position}.password`),
      groups,
      idc: idc === undefined ? null : siteName(idc),
    }),
  );
  return {
    listen: hostAndPort(listen.sentinel),
    self: nodeName(node),
    defaultCluster: clusterName(DEFAULT_CLUSTER),
    users,
    needsLogin: configuration.access.readsNeedToken,
    subscriberTimeoutMs: subscriberTimeoutMs(consensus.electionTimeoutMs),
  };
}

/**
 * The table that gives the IDC of clients which do not state one, made from the configuration's address ranges. Throws
 * ConfigurationError for an invalid range.
 */
export function addressTableOf(configuration: Configuration): AddressTable {
  const ranges = configuration.addressRanges.map(({ range, idc }) => ({ range, site: siteName(idc) }));
  const table = buildAddressTable(ranges);
  if (!table.ok) throw new ConfigurationError(`addressRanges: ${table.refusal.message}`);
  return table.value;
}

export const clientPollMsOf = ({ rocketmq }: Configuration): number =>
  rocketmq?.clientPollMs ?? STOCK_POLL_MS;

/** The kind of a node's site; undefined for a node that the configuration does not list. */
export const siteKindOf = ({ sites, nodes }: Configuration, node: string): 'idc' | 'witness' | undefined =>
  sites.find(({ name }) => name === nodes.find((one) => one.name === node)?.site)?.kind;

export function webhookSettingsOf(
  { governance, peerSecret, nodes, node }: Configuration,
  secret: SecretReader,
): WebhookSettings {
  const {
    operators,
    consoleUrl = nodes.find(({ name }) => name === node)?.http ?? '',
    ...section
  } = governance.webhooks;
  const setting = 'governance.webhooks.operators';
  const settings = {
    ...section,
    operators: operators === undefined ? null : secret(operators, setting),
    consoleUrl: consoleUrl.replace(/\/+$/, ''),
    rootKey: createHmac('sha256', secret(peerSecret, 'peerSecret')).update('pollux-webhooks').digest(),
  };
  const target = settings.operators === null ? null : targetOf(OPERATORS, settings.operators, settings);
  if (target?.ok === false) throw new ConfigurationError(`${setting}: ${target.refusal.message}`);
  return settings;
}
