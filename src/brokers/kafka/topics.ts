/** Creates and probes topics. Kafka elects its own leaders, so the tier changes only its own topics there. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Side } from '../../core/topics/sides.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import type { Cluster } from './access.ts';
import { changeSettings, createTopic, readSettings, type TopicSettings } from './admin.ts';
import { isKafkaError, orThrow } from './client/kafka-client.ts';
import { produce } from './client/partitions.ts';
import { deadLetterTopic, resentTopic } from './client/records.ts';
import type { Notes } from './notes.ts';
import { inSyncOf, placementOf, replicasOfNewTopic } from './placement.ts';
import { logOf } from './topic-log.ts';

export const PROBE_TOPIC = 'pollux.probe';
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
  own: TopicSettings = {},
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

/**
 * Raises `max.message.bytes` of the dead-letter topics if the topic accepts larger records than pollux's default, as an
 * adopted topic may. A limit that an administrator has set on a dead-letter topic is kept.
 */
async function fitLettersTo({ client }: Cluster, topic: string, groups: readonly string[]): Promise<void> {
  const { kafkaBatchBytes, kafkaLetterOverheadBytes } = EXTERNAL_LIMITS;
  const names = groups.map(deadLetterTopic);
  const settings = await readSettings(client, [topic, ...names], ['max.message.bytes']);
  const limitOf = (name: string): number =>
    Number(orThrow(settings.get(name)).get('max.message.bytes')?.value);
  for (const name of names)
    if (limitOf(topic) > kafkaBatchBytes && limitOf(name) === kafkaBatchBytes)
      await changeSettings(client, name, { 'max.message.bytes': limitOf(topic) + kafkaLetterOverheadBytes });
}

export async function provision(
  cluster: Cluster,
  { topic, queues, readers }: Side,
  notes: Notes,
): Promise<void> {
  const { createdIds } = await createMissing(cluster, [topic], queues[0]?.readQueues ?? 1);
  for (const createdId of createdIds) await notes.write({ createdId });
  const { existing } = await createMissing(cluster, readers.map(deadLetterTopic), 1, KEPT);
  // pollux 0.2 created dead-letter topics without a retention setting, so add it. A retention that an administrator has
  // set is kept.
  for (const [name, settings] of await readSettings(cluster.client, existing, ['retention.ms']))
    if (orThrow(settings).get('retention.ms')?.isInherited) await changeSettings(cluster.client, name, KEPT);
  if (readers.length === 0) return;
  // Failures of these two steps are ignored, because consumers wait for the provisioning and can work without them. A
  // resend is then refused, and a large dead letter is truncated.
  await Promise.allSettled([createResentTopics(cluster, readers), fitLettersTo(cluster, topic, readers)]);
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
  await createMissing(cluster, [PROBE_TOPIC], 1, { 'retention.ms': 3_600_000, 'segment.ms': 3_600_000 });
  const partition = orThrow((await client.partitionsOf(PROBE_TOPIC))[0]);
  if (partition.leader !== null) await client.connect({ address: partition.leader });
  const records = [{ key: null, value: Buffer.from('probe'), headers: [] }];
  await timed(async () => {
    const [offset] = await produce(client, [{ ...partition, records }], WRITE);
    const { wallMs } = await logOf(client, [partition]).read(0, orThrow(offset), 1);
    if (wallMs === null) throw new Error('the probe message did not come back');
  });
}
