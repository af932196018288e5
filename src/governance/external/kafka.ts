/** The nodes' requests to a Kafka cluster. Kafka elects its own leaders, so the tier changes only its own topics there. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Admin, Consumer, Producer } from '@platformatic/kafka';
import { must } from '../../core/primitives/assert.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ExternalCluster } from '../../core/state/state.ts';
import { causeOf, deadLetterTopic, type KafkaLibrary, loadKafka } from '../../kafka/library.ts';
import {
  EXTERNAL_LIMITS,
  type ExternalBroker,
  type HostedTopic,
  NO_TRAFFIC_FACTS,
  positionOf,
  type SampledTopic,
} from './port.ts';

const PROBE_TOPIC = 'pollux.probe';
/** Kafka has no read-only topics. With this setting at 0, every batch is too large. */
const BATCH_BYTES = 'max.message.bytes';
const TOPIC_RESOURCE = 2;
const SET = 0;

type Clients = {
  readonly library: KafkaLibrary;
  readonly admin: Admin;
  readonly reader: Consumer;
  readonly writer: Producer;
};

/** Clients connect with their first request. */
async function withClients<Value>(
  { key, addresses }: ExternalCluster,
  work: (clients: Clients) => Promise<Value>,
): Promise<Result<Value>> {
  const loaded = await loadKafka();
  if (!loaded.ok) return loaded;
  const library = loaded.value;
  const { requestTimeoutMs: timeout } = EXTERNAL_LIMITS;
  const options = {
    clientId: 'pollux',
    bootstrapBrokers: addresses.map(({ address }) => address),
    timeout,
    connectTimeout: timeout,
    requestTimeout: timeout,
    retries: 1,
    retryDelay: 200,
  };
  const clients = {
    admin: new library.Admin(options),
    reader: new library.Consumer({ ...options, groupId: PROBE_TOPIC, maxWaitTime: 500 }),
    writer: new library.Producer(options),
  };
  try {
    return accepted(await work({ library, ...clients }));
  } catch (error) {
    return refused('brokerUnreachable', `Kafka cluster ${key}: ${causeOf(error)}`);
  } finally {
    await Promise.allSettled([clients.admin.close(), clients.reader.close(), clients.writer.close()]);
  }
}

async function createMissing(
  { admin }: Clients,
  wanted: ReadonlyMap<string, number>,
  settings: Readonly<Record<string, number>> = {},
): Promise<void> {
  const [present, { brokers }] = await Promise.all([admin.listTopics(), admin.metadata({ topics: [] })]);
  const missing = [...wanted].filter(([name]) => !present.includes(name));
  const replicas = Math.min(EXTERNAL_LIMITS.kafkaReplicas, brokers.size);
  const all = {
    'min.insync.replicas': Math.max(1, replicas - 1),
    [BATCH_BYTES]: EXTERNAL_LIMITS.kafkaBatchBytes,
    ...settings,
  };
  const configs = Object.entries(all).map(([name, value]) => ({ name, value: String(value) }));
  for (const [name, partitions] of missing)
    await admin.createTopics({ topics: [name], partitions, replicas, configs });
}

async function batchBytesOf({ admin }: Clients, resourceName: string): Promise<string | null | undefined> {
  const [described] = await admin.describeConfigs({
    resources: [{ resourceType: TOPIC_RESOURCE, resourceName, configurationKeys: [BATCH_BYTES] }],
  });
  return described?.configs.find(({ name }) => name === BATCH_BYTES)?.value;
}

/** Each broker applies a setting by itself, so only a refused write proves that a partition is closed. */
async function proveClosed({ admin, writer }: Clients, topic: string): Promise<void> {
  const { partitionsCount = 0 } =
    (await admin.metadata({ topics: [topic], forceUpdate: true })).topics.get(topic) ?? {};
  for (let partition = 0; partition < partitionsCount; partition += 1) {
    const headers = new Map([[Buffer.from('pollux-probe'), Buffer.from('true')]]);
    const error = await writer.send({ messages: [{ topic, partition, headers }], acks: -1 }).then(
      () => new Error(`partition ${partition} of ${topic} still takes writes`),
      (refusal: unknown) => refusal,
    );
    if (!/larger than/i.test(causeOf(error))) throw error;
  }
}

async function setWritable(
  clients: Clients,
  { name: resourceName }: HostedTopic,
  isWritable: boolean,
): Promise<void> {
  if (((await batchBytesOf(clients, resourceName)) !== '0') !== isWritable) {
    const configs = [
      {
        name: BATCH_BYTES,
        configOperation: SET,
        value: String(isWritable ? EXTERNAL_LIMITS.kafkaBatchBytes : 0),
      } as const,
    ];
    await clients.admin.incrementalAlterConfigs({
      resources: [{ resourceType: TOPIC_RESOURCE, resourceName, configs }],
    });
    await sleep(EXTERNAL_LIMITS.kafkaSettingMs);
  }
  if (!isWritable) await proveClosed(clients, resourceName);
}

/** The time of the batch that holds this offset. Null if the partition has none there. */
async function batchWallMs(
  { reader }: Clients,
  topic: string,
  partition: number,
  fetchOffset: bigint,
): Promise<number | null> {
  const { id: topicId, partitions } = must(
    (await reader.metadata({ topics: [topic] })).topics.get(topic),
    'the topic was listed',
  );
  const wanted = {
    partition,
    fetchOffset,
    currentLeaderEpoch: -1,
    lastFetchedEpoch: -1,
    partitionMaxBytes: 1,
  };
  const { responses } = await reader.fetch({
    node: partitions[partition]?.leader ?? -1,
    topics: [{ topicId, partitions: [wanted] }],
    maxBytes: 1,
  });
  const [batch] = responses[0]?.partitions[0]?.records ?? [];
  return batch === undefined ? null : Number(batch.firstTimestamp);
}

async function sample(
  clients: Clients,
  { name: topic, readers }: HostedTopic,
  withAges: boolean,
): Promise<SampledTopic> {
  const { admin, reader, library } = clients;
  const topics = [topic, ...readers.map(deadLetterTopic)];
  // Positions before ends, or a backlog could come out as 0 although a message was written in between.
  const groups = readers.length === 0 ? [] : await admin.listConsumerGroupOffsets({ groups: [...readers] });
  const firsts = await reader.listOffsets({ topics, timestamp: library.ListOffsetTimestamps.EARLIEST });
  const ends = await reader.listOffsets({
    topics,
    isolationLevel: library.FetchIsolationLevels.READ_UNCOMMITTED,
  });
  let ages = withAges ? EXTERNAL_LIMITS.agesPerTopic : 0;
  const queues = [];
  for (const [queue, end] of (ends.get(topic) ?? []).entries()) {
    const positions = [];
    for (const name of readers) {
      const committed = groups
        .find(({ groupId }) => groupId === name)
        ?.topics.find((one) => one.name === topic)?.partitions;
      const next = Math.max(
        Number(firsts.get(topic)?.[queue] ?? 0n),
        Number(committed?.find(({ partitionIndex }) => partitionIndex === queue)?.committedOffset ?? 0n),
      );
      const backlog = Math.max(0, Number(end) - next);
      if (backlog > 0) ages -= 1;
      const wallMs = backlog > 0 && ages >= 0 ? await batchWallMs(clients, topic, queue, BigInt(next)) : null;
      positions.push(positionOf(name, backlog, wallMs === null ? null : Math.max(0, Date.now() - wallMs)));
    }
    queues.push({ queue, written: Number(end), positions });
  }
  const lengthOf = (name: string): number =>
    Number((ends.get(name)?.[0] ?? 0n) - (firsts.get(name)?.[0] ?? 0n));
  return {
    topic,
    ...NO_TRAFFIC_FACTS,
    queues,
    consumerGroups: readers.map((name) => ({ name, deadLetters: lengthOf(deadLetterTopic(name)) })),
  };
}

export const kafkaBroker = (external: ExternalCluster): ExternalBroker => ({
  provision: ({ name, queues, readers }) =>
    withClients(external, (clients) =>
      createMissing(
        clients,
        new Map([[name, queues], ...readers.map((reader) => [deadLetterTopic(reader), 1] as const)]),
      ),
    ),
  setWritable: (topic, isWritable) =>
    withClients(external, (clients) => setWritable(clients, topic, isWritable)),
  sample: (topic, withAges) => withClients(external, (clients) => sample(clients, topic, withAges)),
  delayed: async () => accepted([]),
  settleMs: () => 0,
});

/** The partitions of these topics that have fewer replicas in sync than they should, in one sentence. */
export const replicaProblems = (
  external: ExternalCluster,
  names: readonly string[],
): Promise<Result<string[]>> =>
  withClients(external, async ({ admin }) => {
    const present = await admin.listTopics();
    const { topics } = await admin.metadata({ topics: names.filter((name) => present.includes(name)) });
    const lacking = [...topics].flatMap(([name, { partitions }]) =>
      partitions.flatMap(({ isr, replicas }, partition) =>
        isr.length < replicas.length ? `${name}/${partition} (${isr.length} of ${replicas.length})` : [],
      ),
    );
    const more = lacking.length - EXTERNAL_LIMITS.partitionsNamed;
    return lacking.length === 0
      ? []
      : [
          `Partitions lack replicas in sync: ${lacking.slice(0, EXTERNAL_LIMITS.partitionsNamed).join(', ')}${more > 0 ? `, and ${more} more` : ''}.`,
        ];
  });

/** Writes one message with `acks=all`, and fetches it again. `timed` measures both. */
export const probeKafka = (
  external: ExternalCluster,
  timed: (step: () => Promise<void>) => Promise<void>,
): Promise<Result<void>> =>
  withClients(external, async (clients) => {
    await createMissing(clients, new Map([[PROBE_TOPIC, 1]]), {
      'retention.ms': 3_600_000,
      'segment.ms': 3_600_000,
    });
    await timed(async () => {
      const { offsets = [] } = await clients.writer.send({
        messages: [{ topic: PROBE_TOPIC, partition: 0, value: Buffer.from('probe') }],
        acks: -1,
      });
      if ((await batchWallMs(clients, PROBE_TOPIC, 0, offsets[0]?.offset ?? 0n)) === null)
        throw new Error('the probe message did not come back');
    });
  });
