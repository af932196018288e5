/** Accounts and TLS of the section `rocketmq`: towards brokers, by their cluster. */
import type { NodeFinding } from '../core/node/node-health.ts';
import type { NodeName } from '../core/primitives/identifiers.ts';
import type { MetadataState } from '../core/state/state.ts';
import type { RenewalLog } from '../net/outbound/certificates.ts';
import type { BrokerAccess } from '../rocketmq/client/broker-access.ts';
import type { BrokerClient } from '../rocketmq/client/broker-client.ts';
import type { Configuration } from './config.ts';
import type { BrokerAccessSection } from './config-schema.ts';
import type { SecretReader } from './operator-token.ts';
import { clientTlsOf } from './settings.ts';

type Brokers = Pick<MetadataState, 'registrations' | 'brokerSets'>;

/** The cluster of the broker at this address, or null if pollux does not know the address. */
function clusterAt({ registrations, brokerSets }: Brokers, address: string): string | null {
  const registered = registrations.get(address)?.cluster;
  if (registered !== undefined) return registered;
  // A broker that has no role yet has not registered with the name server, but the controller knows it.
  for (const { cluster, brokers } of brokerSets.values())
    for (const broker of brokers.values()) if (broker.address === address) return cluster;
  return null;
}

/**
 * Looks up account and TLS settings by a broker's address. Throws ConfigurationError for an unreadable secret
 * or file.
 */
export function brokerAccessOf(
  configuration: Configuration,
  secret: SecretReader,
  log: RenewalLog | null = null,
): (state: Brokers, address: string) => BrokerAccess {
  const accessOf = clusterAccessOf(configuration, secret, log);
  const hasClusters = (configuration.rocketmq?.clusters?.length ?? 0) > 0;
  return (state, address) => accessOf(hasClusters ? clusterAt(state, address) : null);
}

/** Looks up account and TLS settings by a broker's cluster. */
export function clusterAccessOf(
  configuration: Configuration,
  secret: SecretReader,
  log: RenewalLog | null = null,
): (cluster: string | null) => BrokerAccess {
  const { brokers = {}, clusters = [] } = configuration.rocketmq ?? {};
  const accessOf = ({ account, tls }: BrokerAccessSection, section: string): BrokerAccess => ({
    account: account
      ? { accessKey: account.accessKey, secretKey: secret(account.secretKey, `${section}.account.secretKey`) }
      : null,
    tls: tls ? clientTlsOf(configuration, `${section}.tls`, tls, log) : null,
    settings: { account: `${section}.account`, tls: `${section}.tls` },
  });
  const common = accessOf(brokers, 'rocketmq.brokers');
  const byCluster = new Map<string | null, BrokerAccess>(
    clusters.map((cluster, position) => {
      const own = accessOf(cluster, `rocketmq.clusters.${position}`);
      const ofAccount = cluster.account === undefined ? common : own;
      const ofTls = cluster.tls === undefined ? common : own;
      const settings = { account: ofAccount.settings.account, tls: ofTls.settings.tls };
      return [cluster.name, { account: ofAccount.account, tls: ofTls.tls, settings }];
    }),
  );
  return (cluster) => byCluster.get(cluster) ?? common;
}

/**
 * Finds brokers that refuse this node. Each node has its own secrets and certificates, so each raises its own
 * alert.
 */
export function accessFindings(node: NodeName, client: BrokerClient, state: Brokers): readonly NodeFinding[] {
  let known: ReadonlySet<string> | undefined;
  const text = client.refusalsText((address) => {
    if (state.registrations.has(address)) return true;
    known ??= new Set(
      [...state.brokerSets.values()].flatMap(({ brokers }) =>
        [...brokers.values()].map((one) => one.address),
      ),
    );
    return known.has(address);
  });
  if (text === null) return [];
  return [{ node, name: 'brokerAccessRefused', message: `RocketMQ brokers do not let ${node} in. ${text}` }];
}
