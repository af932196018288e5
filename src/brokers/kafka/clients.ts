/** The nodes' clients of one Kafka cluster. They connect with their first request, and report failures by throwing. */
import type { Admin, Connection, Consumer, Producer } from '@platformatic/kafka';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ExternalCluster } from '../../core/state/state.ts';
import type { TopicPlace } from '../../core/state/topic-view.ts';
import type { ExternalFacts } from '../host.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { causeOf, type KafkaLibrary, loadKafka } from './library.ts';

export type Clients = {
  readonly external: ExternalCluster;
  readonly library: KafkaLibrary;
  readonly admin: Admin;
  /** Only lists offsets, and never joins its group. */
  readonly reader: Consumer;
  readonly writer: Producer;
};

export async function openClients(external: ExternalCluster): Promise<Result<Clients>> {
  const loaded = await loadKafka();
  if (!loaded.ok) return loaded;
  const library = loaded.value;
  const { requestTimeoutMs: timeout } = EXTERNAL_LIMITS;
  const options = {
    clientId: 'pollux',
    bootstrapBrokers: external.addresses.map(({ address }) => address),
    timeout,
    connectTimeout: timeout,
    requestTimeout: timeout,
    retries: 1,
    retryDelay: 200,
  };
  return accepted({
    external,
    library,
    admin: new library.Admin(options),
    reader: new library.Consumer({ ...options, groupId: 'pollux.probe' }),
    writer: new library.Producer(options),
  });
}

export const closeClients = ({ admin, reader, writer }: Clients): Promise<unknown> =>
  Promise.allSettled([admin.close(), reader.close(), writer.close()]);

export const refuseFailure = ({ external }: Clients, error: unknown): Result<never> =>
  refused('brokerUnreachable', `Kafka cluster ${external.key}: ${causeOf(error)}`);

export async function withClients<Value>(
  external: ExternalCluster,
  work: (clients: Clients) => Promise<Value>,
): Promise<Result<Value>> {
  const clients = await openClients(external);
  if (!clients.ok) return clients;
  try {
    return accepted(await work(clients.value));
  } catch (error) {
    return refuseFailure(clients.value, error);
  } finally {
    await closeClients(clients.value);
  }
}

export async function connectionTo({ admin }: Clients, broker: number): Promise<Connection> {
  const connection = (await admin.connectToBrokers([broker])).get(broker);
  if (connection === undefined) throw new Error('the broker that has to answer is down');
  return connection;
}

export type AtPlace = {
  readonly clients: Clients;
  readonly place: TopicPlace;
  readonly facts: ExternalFacts;
};

/** Runs a part of an operator's request at the cluster of a place. What `work` throws becomes a refusal. */
export type At = <Value>(
  place: TopicPlace,
  work: (at: AtPlace) => Promise<Result<Value>>,
) => Promise<Result<Value>>;
