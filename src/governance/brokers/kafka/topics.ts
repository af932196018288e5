/** Creates and probes topics. Kafka elects its own leaders, so the tier changes only its own topics there. */

import { setTimeout as sleep } from 'node:timers/promises';
import { KAFKA_PROBE_TOPIC } from '../../../core/primitives/broker-kinds.ts';
import type { Side } from '../../topics/sides.ts';
import type { HostNode } from '../host.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { Cluster } from './access.ts';
import { changeSettings, createTopic, type KafkaTopicSettings, readSettings } from './admin.ts';
import { isKafkaError, orThrow } from './client/kafka-client.ts';
import { produce } from './client/partitions.ts';
import { deadLetterTopic, resentTopic } from './client/records.ts';
import type { Notes } from './notes.ts';
import { inSyncOf, placementOf, replicasOfNewTopic } from './placement.ts';
import { logOf } from './topic-log.ts';

/**
 * The settings of a dead-letter topic. A dead letter stays until somebody removes it. Kafka's default retention would
 * remove it after a week, and so clear its alert.
 */
const KEPT = { 'retention.ms': -1, 'retention.bytes': -1, 'cleanup.policy': 'delete' } as const;
const DAY_MS = 86_400_000;
/**
 * The settings of a topic for resent messages. Its retention is below a week, because Kafka forgets a group's offsets
 * after a week without members, and any older message would then be delivered again.
 */
const RESENT = { ...KEPT, 'retention.ms': 6 * DAY_MS, 'segment.ms': DAY_MS } as const;
const WRITE = { timeout: EXTERNAL_LIMITS.requestTimeoutMs } as const;

/**
 * Creates the topics that do not exist. Returns the names of the topics that existed already, and the ids of the new
 * ones.
 */
async function createMissing(
  cluster: Cluster,
  names: readonly string[],
  partitions: number,
  own: KafkaTopicSettings = {},
): Promise<{ readonly existing: string[]; readonly createdIds: string[] }> {
  const metadata = await cluster.client.metadata(names);
  const missing = names.filter((name) =>
    isKafkaError(metadata.topics.get(name), 'UNKNOWN_TOPIC_OR_PARTITION'),
  );
  const existing = names.filter((name) => !missing.includes(name));
  for (const name of existing) orThrow(metadata.topics.get(name));
  const createdIds: string[] = [];
  if (missing.length === 0) return { existing, createdIds };
  const replicas = await replicasOfNewTopic(cluster, metadata);
  if (!replicas.ok) throw new Error(replicas.refusal.message);
  const settings = {
    'min.insync.replicas': inSyncOf(replicas.value),
    'max.message.bytes': EXTERNAL_LIMITS.kafkaBatchBytes,
    ...own,
  };
  for (const name of missing) {
    const id = await createTopic(cluster.client, metadata.controller, {
      name,
      settings,
      ...placementOf(cluster, metadata.brokers, partitions, replicas.value),
    });
    if (id !== null) createdIds.push(id);
  }
  await sleep(EXTERNAL_LIMITS.kafkaSettingMs);
  return { existing, createdIds };
}

export async function createResentTopic(cluster: Cluster, consumerGroup: string): Promise<void> {
  await createMissing(cluster, [resentTopic(consumerGroup)], 1, RESENT);
}

/** Creates each group's topic for resent messages. If one topic cannot be created, the others still are. */
async function createResentTopics(cluster: Cluster, groups: readonly string[]): Promise<void> {
  const { topics } = await cluster.client.metadata(groups.map(resentTopic));
  const lacking = groups.filter((group) =>
    isKafkaError(topics.get(resentTopic(group)), 'UNKNOWN_TOPIC_OR_PARTITION'),
  );
  await Promise.allSettled(lacking.map((group) => createResentTopic(cluster, group)));
}

type Node = Pick<HostNode, 'externalTasks'>;

/**
 * Changes those of the dead-letter topics that pollux has created. It knows them by its own size
 * limit, which it also gives to declared topics. Any other topic of such a name is somebody else's to configure.
 */
async function changeOwnLetterTopics(
  { client, external }: Cluster,
  names: readonly string[],
  node: Node,
  change: KafkaTopicSettings,
): Promise<void> {
  const settings = await readSettings(client, names, ['max.message.bytes']);
  const created = names.filter((name) => {
    const limit = orThrow(settings.get(name)).get('max.message.bytes');
    return limit?.isInherited === false && Number(limit.value) === EXTERNAL_LIMITS.kafkaBatchBytes;
  });
  if (created.length === 0) return;
  const tasks = await node.externalTasks(external.key);
  const declared = new Set<string>(tasks.flatMap(({ topics }) => topics.map(({ name }) => name)));
  for (const name of created) if (!declared.has(name)) await changeSettings(client, name, change);
}

/**
 * Raises `max.message.bytes` of the dead-letter topics if the topic accepts larger records than pollux's default, as an
 * adopted topic may.
 */
async function fitLettersTo(cluster: Cluster, { topic, readers }: Side, node: Node): Promise<void> {
  const { kafkaBatchBytes, kafkaLetterOverheadBytes } = EXTERNAL_LIMITS;
  const settings = await readSettings(cluster.client, [topic], ['max.message.bytes']);
  const limit = Number(orThrow(settings.get(topic)).get('max.message.bytes')?.value);
  if (limit > kafkaBatchBytes)
    await changeOwnLetterTopics(cluster, readers.map(deadLetterTopic), node, {
      'max.message.bytes': limit + kafkaLetterOverheadBytes,
    });
}

export async function provision(cluster: Cluster, side: Side, notes: Notes, node: Node): Promise<void> {
  const { topic, queues, readers } = side;
  const { createdIds } = await createMissing(cluster, [topic], queues[0]?.readQueues ?? 1);
  for (const createdId of createdIds) await notes.write({ createdId });
  if (readers.length === 0) return;
  const { existing } = await createMissing(cluster, readers.map(deadLetterTopic), 1, KEPT);
  // pollux 0.2 created dead-letter topics without a retention setting, so add it. A retention that an administrator has
  // set is kept.
  const settings = await readSettings(cluster.client, existing, ['retention.ms']);
  const expiring = existing.filter((name) => orThrow(settings.get(name)).get('retention.ms')?.isInherited);
  await changeOwnLetterTopics(cluster, expiring, node, KEPT);
  // Failures of these two steps are ignored, because consumers wait for the provisioning and can work without them. A
  // resend is then refused, and a large dead letter is truncated.
  await Promise.allSettled([createResentTopics(cluster, readers), fitLettersTo(cluster, side, node)]);
}

/**
 * Writes one message with `acks=all`, and fetches it again. `timed` measures the write and the fetch, without the
 * login.
 */
export async function probeKafka(
  cluster: Cluster,
  timed: (step: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const { client } = cluster;
  await createMissing(cluster, [KAFKA_PROBE_TOPIC], 1, {
    'retention.ms': 3_600_000,
    'segment.ms': 3_600_000,
  });
  const partition = orThrow((await client.partitionsOf(KAFKA_PROBE_TOPIC))[0]);
  if (partition.leader !== null) await client.connect({ address: partition.leader });
  const records = [{ key: null, value: Buffer.from('probe'), headers: [] }];
  await timed(async () => {
    const [offset] = await produce(client, [{ ...partition, records }], WRITE);
    const { wallMs } = await logOf(client, [partition]).read(0, orThrow(offset), 1);
    if (wallMs === null) throw new Error('the probe message did not come back');
  });
}
