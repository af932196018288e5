/** The connections to one Kafka cluster, and its metadata. A connection is opened by its first request. */
import { isIP } from 'node:net';
import type { API, Connection, ConnectionOptions, metadataV12 } from '@platformatic/kafka';
import { splitAddress } from '../../../../core/primitives/address.ts';
import type { KafkaLibrary } from './library.ts';

/**
 * The idle time before TCP sends keep-alive probes. A JoinGroup request may wait for minutes, so only these probes
 * notice in time that the coordinator's host is gone.
 */
const KEEP_ALIVE_MS = 10_000;

export type ClientSettings = ConnectionOptions & {
  readonly clientId: string;
  readonly requestTimeout: number;
};

/**
 * The broker to which a request goes. A broker answers the requests of one connection in order, so a long poll would
 * block the requests behind it. Such a request names a `lane`, which has its own connection, and in `waitMs` the
 * longest time for which the broker may hold the answer.
 */
export type RequestTarget = {
  readonly address: string;
  readonly lane?: 'fetch' | 'group';
  readonly waitMs?: number;
};

export type Partition = {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
  /** The leader's address, or null while the partition is offline. */
  readonly leader: string | null;
  readonly leaderEpoch: number;
  readonly replicas: readonly number[];
  readonly inSync: readonly number[];
};

export type Metadata = {
  /** Kafka lists only the brokers that are up. */
  readonly brokers: readonly (metadataV12.MetadataResponseBroker & RequestTarget)[];
  /** The broker that takes requests for the controller. */
  readonly controller: RequestTarget;
  readonly topics: ReadonlyMap<string, readonly Partition[] | Error>;
};

/** An error that a broker has answered with. `id` is its name in Kafka's protocol. */
export class KafkaError extends Error {
  readonly id: string;

  constructor(id: string, message: string) {
    super(message);
    this.id = id;
  }
}

export const isKafkaError = (error: unknown, ...ids: readonly string[]): boolean =>
  error instanceof KafkaError && ids.includes(error.id);

/**
 * Returns the value, or throws the error. A request about several topics, partitions or groups has one such outcome for
 * each of them.
 */
export function orThrow<Value>(outcome: Value | Error | undefined): Value {
  if (outcome instanceof Error) throw outcome;
  if (outcome === undefined) throw new Error("Kafka's answer is incomplete.");
  return outcome;
}

export const asError = (thrown: unknown): Error =>
  thrown instanceof Error ? thrown : new Error(String(thrown));

export const addressOf = ({ host, port }: { readonly host: string; readonly port: number }): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`;

type AclOperation = 'Describe' | 'Read' | 'Write' | 'Create' | 'Alter' | 'DescribeConfigs' | 'AlterConfigs';

/**
 * Closes a connection at once. The socket is destroyed because the library's `close` would wait for a broker that does
 * not answer. `close` is still called, to cancel the timer of the next reauthentication.
 */
function drop(connection: Connection): void {
  connection.close(() => undefined);
  connection.socket?.destroy();
}

export class KafkaClient {
  readonly library: KafkaLibrary;
  readonly #settings: ClientSettings;
  readonly #bootstrap: readonly string[];
  readonly #connections = new Map<
    string,
    { readonly connection: Connection; readonly opened: Promise<void> }
  >();
  #discovered: readonly string[] = [];
  #lastAnswering: string | undefined;
  #isClosed = false;

  constructor(library: KafkaLibrary, bootstrap: readonly string[], settings: ClientSettings) {
    this.library = library;
    this.#bootstrap = bootstrap;
    this.#settings = settings;
  }

  async connect({ address, lane, waitMs = 0 }: RequestTarget): Promise<Connection> {
    if (this.#isClosed) throw new Error('The client is closed.');
    const key = `${address} ${lane} ${waitMs}`;
    const { connection, opened } = this.#connections.get(key) ?? this.#open(key, address, waitMs);
    await opened;
    if (connection.status === this.library.ConnectionStatuses.REAUTHENTICATING) await connection.ready();
    return connection;
  }

  /**
   * Sends one request. It returns the answer even if that has error codes, because an error may concern only one of
   * several topics, partitions or groups.
   */
  async ask<Values extends unknown[], Answer>(
    target: RequestTarget,
    { api }: { readonly api: API<Values, Answer> },
    ...values: NoInfer<Values>
  ): Promise<Answer> {
    const connection = await this.connect(target);
    try {
      return await api.async(connection, ...values);
    } catch (error) {
      if (error instanceof this.library.ResponseError) return error['response'];
      // Keep the connection after this error: it still works, and may carry requests for other topics.
      if (error instanceof this.library.UnsupportedCompressionError) throw error;
      // Drop the connection. After a timeout, version 1.35.0 of the library leaves the late answer in its buffer, and
      // then misreads the next answer.
      connection.emit('error', asError(error));
      throw new Error(`The request to ${target.address} failed.`, { cause: error });
    }
  }

  /**
   * Sends a request that every broker can answer. It tries one broker after the other, beginning with the one that
   * answered last.
   */
  async askAny<Answer>(request: (target: RequestTarget) => Promise<Answer>): Promise<Answer> {
    let failure: unknown;
    for (const address of new Set([this.#lastAnswering ?? [], this.#discovered, this.#bootstrap].flat())) {
      try {
        const answer = await request({ address });
        this.#lastAnswering = address;
        return answer;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** The error in one part of an answer, or null. `operation` on `resource` is the ACL that the request needs. */
  errorIn(
    {
      errorCode,
      errorMessage,
    }: { readonly errorCode: number; readonly errorMessage?: string | null | undefined },
    operation: AclOperation,
    resource: string,
  ): KafkaError | null {
    if (errorCode === 0) return null;
    const id = this.library.protocolErrorsCodesById[errorCode] ?? `error ${errorCode}`;
    const { username } = this.#settings.sasl ?? {};
    const user = typeof username === 'string' ? `User ${username}` : 'This client';
    return new KafkaError(
      id,
      id.endsWith('AUTHORIZATION_FAILED')
        ? `${user} lacks the ACL ${operation} on ${resource}.`
        : `Kafka answers ${id} for ${resource}. ${errorMessage || this.library.protocolErrors[id]?.message || ''}`,
    );
  }

  /** Throws the error in one part of an answer. */
  check(...part: Parameters<KafkaClient['errorIn']>): void {
    orThrow(this.errorIn(...part));
  }

  /**
   * Reads the metadata of the named topics or, if `names` is null, of all topics that this user may describe. The
   * request never creates a topic.
   */
  async metadata(names: readonly string[] | null): Promise<Metadata> {
    const answer = await this.askAny((target) =>
      this.ask(target, this.library.metadataV12, names && [...new Set(names)], false, false),
    );
    const brokers = answer.brokers.map((one) => ({ ...one, address: addressOf(one) }));
    const addresses = new Map(brokers.map(({ nodeId, address }) => [nodeId, address]));
    this.#discovered = [...addresses.values()];
    const topics = answer.topics.map((one) => {
      const topic = one.name ?? '';
      const partitions = one.partitions
        .map(
          ({
            partitionIndex: partition,
            leaderId,
            leaderEpoch,
            replicaNodes: replicas,
            isrNodes,
          }): Partition => {
            const leader = addresses.get(leaderId) ?? null;
            // Kafka may keep the last leader of an offline partition among the replicas in sync.
            const inSync = leader === null ? [] : isrNodes;
            return { topic, topicId: one.topicId, partition, leader, leaderEpoch, replicas, inSync };
          },
        )
        .sort((first, second) => first.partition - second.partition);
      return [topic, this.errorIn(one, 'Describe', `topic ${topic}`) ?? partitions] as const;
    });
    const controller = { address: orThrow(addresses.get(answer.controllerId) ?? this.#lastAnswering) };
    return { brokers, controller, topics: new Map(topics) };
  }

  async partitionsOf(topic: string): Promise<readonly Partition[]> {
    return orThrow((await this.metadata([topic])).topics.get(topic));
  }

  /** Closes all connections. The promises of the requests in flight are rejected. */
  close(): void {
    this.#isClosed = true;
    for (const { connection } of this.#connections.values()) drop(connection);
    this.#connections.clear();
  }

  #open(key: string, address: string, waitMs: number) {
    const { host, port } = splitAddress(address);
    const { clientId, requestTimeout, ...options } = this.#settings;
    const connection = new this.library.Connection(clientId, {
      // Send the host name in the TLS handshake (SNI) as Java's client does, because the load balancers of hosted
      // clusters route by it.
      tlsServerName: isIP(host) === 0 && (options.tls ?? options.ssl)?.servername === undefined,
      ...options,
      requestTimeout: requestTimeout + waitMs,
    });
    const forget = (): void => {
      if (this.#connections.get(key)?.connection !== connection) return;
      this.#connections.delete(key);
      drop(connection);
    };
    const opened = Promise.resolve(connection.connect(host, Number(port)));
    connection.on('error', forget).on('close', forget);
    opened.then(() => connection.socket.setKeepAlive(true, KEEP_ALIVE_MS), forget);
    this.#connections.set(key, { connection, opened });
    return { connection, opened };
  }
}
