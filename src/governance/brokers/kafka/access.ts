/** How a node reaches one Kafka cluster during a request. */

import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import type { ExternalCluster } from '../../../core/state/state.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import type { BrokerAccessPorts, ExternalFacts } from '../host.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { KafkaClient, type Metadata } from './client/kafka-client.ts';
import { causeOf, loadKafka } from './client/library.ts';
import type { BorrowedClient, ClientPool } from './client-pool.ts';

export type Cluster = {
  readonly external: ExternalCluster;
  readonly client: KafkaClient;
  /** The IDC of a broker or controller, by its rack or its address. */
  idcOf(server: Pick<Metadata['brokers'][number], 'rack' | 'host' | 'address'>): string | null;
};

export type AtPlace = Cluster & { readonly place: TopicPlace; readonly facts: ExternalFacts };

/**
 * Runs a part of an operator's request at the Kafka cluster that `place` names. An exception from `work` becomes a
 * refusal.
 */
export type At = <Value>(
  place: TopicPlace,
  work: (at: AtPlace) => Promise<Result<Value>>,
) => Promise<Result<Value>>;

export async function openCluster(
  external: ExternalCluster,
  ports: BrokerAccessPorts,
  pool: ClientPool,
): Promise<Result<Cluster & BorrowedClient>> {
  const library = await loadKafka();
  if (!library.ok) return library;
  const { requestTimeoutMs: timeout } = EXTERNAL_LIMITS;
  const { key, addresses } = external;
  const settings = {
    clientId: 'pollux',
    connectTimeout: timeout,
    requestTimeout: timeout,
    ...ports.kafkaLogins.get(key),
  };
  const bootstrap = addresses.map(({ address }) => address);
  const { client, giveBack } = pool.lease(
    `${key} ${bootstrap}`,
    () => new KafkaClient(library.value, bootstrap, settings),
  );
  return accepted({
    external,
    client,
    giveBack,
    idcOf: ({ rack, host, address }) =>
      ports.idcOfHost(rack ?? null, host) ?? addresses.find((one) => one.address === address)?.idc ?? null,
  });
}

export function refuseFailure(
  { key }: ExternalCluster,
  { kafkaLogins }: BrokerAccessPorts,
  error: unknown,
): Result<never> {
  const cause = causeOf(error);
  const { tls, sasl } = kafkaLogins.get(key) ?? {};
  // A secured listener closes the connection of a client without TLS or SASL, and gives no reason. Version 2.15 of the
  // Kafka library recognises a TLS listener, and says so in its error.
  const mayNeedLogin = !(tls && sasl) && /(Connection closed|requires TLS\.)$/.test(cause);
  const problem = mayNeedLogin
    ? `${cause.replace(/\.$/, '')}. If it needs TLS or SASL, set them under kafka.clusters in the nodes' configuration.`
    : cause;
  return refused('brokerUnreachable', `Kafka cluster ${key}: ${problem}`);
}
