/** Reads where the replicas of the tier's topics and Kafka's controllers are, and what is wrong with the replicas. */

import { KAFKA_PROBE_TOPIC } from '../../../core/primitives/broker-kinds.ts';
import { firstNames } from '../../../core/primitives/lists.ts';
import { accepted } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import { OFFSETS_TOPIC, type ReplicaLayout } from '../../topics/replica-layout.ts';
import { EXTERNAL_LIMITS, type ReplicaHealth } from '../port.ts';
import type { Cluster } from './access.ts';
import { readSettings } from './admin.ts';
import { addressOf, isKafkaError, type Metadata, orThrow } from './client/kafka-client.ts';
import { causeOf } from './client/library.ts';
import { deadLetterTopic } from './client/records.ts';
import { inSyncOf, replicasOfNewTopic, whyNotSpread } from './placement.ts';

const MIN_IN_SYNC = 'min.insync.replicas';
const METADATA_LOG = { topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] };

const named = (names: readonly string[]): string => firstNames(names, EXTERNAL_LIMITS.partitionsNamed);

/** The IDC of each voter in the KRaft quorum. */
async function controllerIdcs(
  { client, idcOf }: Cluster,
  { brokers, controller }: Metadata,
): Promise<(string | null)[]> {
  const { apiVersionsV3, describeQuorumV2 } = client.library;
  const { key, version } = describeQuorumV2.api;
  const { apiKeys } = await client.ask(controller, apiVersionsV3, 'pollux', '1');
  if (!apiKeys.some(({ apiKey, maxVersion }) => apiKey === key && maxVersion >= version))
    throw new Error('Only Kafka 3.9 and newer, with KRaft, says where they are.');
  const answer = await client.ask(controller, describeQuorumV2, [METADATA_LOG]);
  client.check(answer, 'Describe', 'the cluster');
  const quorum = orThrow(answer.topics[0]?.partitions[0]);
  client.check(quorum, 'Describe', 'the cluster');
  return quorum.currentVoters.map(({ replicaId }) => {
    const listener = answer.nodes.find(({ nodeId }) => nodeId === replicaId)?.listeners[0];
    const broker =
      brokers.find(({ nodeId }) => nodeId === replicaId) ??
      brokers.find(({ host }) => host === listener?.host);
    const server = broker ?? (listener && { rack: null, host: listener.host, address: addressOf(listener) });
    return server === undefined ? null : idcOf(server);
  });
}

async function layoutOf(
  cluster: Cluster,
  metadata: Metadata,
  names: readonly string[],
): Promise<ReplicaLayout> {
  const idcs = new Map(metadata.brokers.map((broker) => [broker.nodeId, cluster.idcOf(broker)]));
  const minimums = await readSettings(cluster.client, names, [MIN_IN_SYNC]);
  const topics = names.map((topic) => {
    try {
      const partitions = orThrow(metadata.topics.get(topic)).map(({ replicas, inSync }) => ({
        // Kafka caps `min.insync.replicas` at the partition's number of replicas.
        minInSync: Math.min(replicas.length, Number(orThrow(minimums.get(topic)).get(MIN_IN_SYNC)?.value)),
        inSync: inSync.map((broker) => idcs.get(broker) ?? null),
      }));
      return { topic, partitions };
    } catch (error) {
      return { topic, problem: causeOf(error) };
    }
  });
  const controllers = await controllerIdcs(cluster, metadata).catch((error: unknown) => ({
    problem: causeOf(error),
  }));
  return { topics, controllers, whyNotSpread: whyNotSpread(cluster, metadata.brokers) };
}

function replicaProblems(metadata: Metadata): string[] {
  const topics = [...metadata.topics].flatMap(([name, partitions]) =>
    partitions instanceof Error || name === OFFSETS_TOPIC ? [] : { name, partitions },
  );
  const lacking = topics
    .flatMap(({ partitions }) => partitions)
    .filter(({ inSync, replicas }) => inSync.length < replicas.length)
    .map(
      ({ topic, partition, inSync, replicas }) =>
        `${topic}/${partition} (${inSync.length} of ${replicas.length})`,
    );
  // An adopted topic may have too few replicas, and so may a topic that pollux 0.2 created while brokers were down.
  const wanted = Math.min(EXTERNAL_LIMITS.kafkaReplicas, metadata.brokers.length);
  const thin = topics.flatMap(({ name, partitions }) => {
    const fewest = Math.min(...partitions.map(({ replicas }) => replicas.length));
    return fewest < wanted ? `${name} (${fewest})` : [];
  });
  return [
    lacking.length > 0 && `Partitions lack replicas in sync: ${named(lacking.sort())}.`,
    thin.length > 0 &&
      `Topics have fewer than ${wanted} replicas: ${named(thin.sort())}. Add replicas with kafka-reassign-partitions.sh, and then set min.insync.replicas=${inSyncOf(wanted)}.`,
  ].filter((one) => one !== false);
}

/** Checks the replicas of these topics, of their dead-letter topics and of the probe topic. */
export async function replicaHealth(cluster: Cluster, declared: readonly Topic[]): Promise<ReplicaHealth> {
  const names = declared.map(({ name }) => name);
  const ofLetters = declared.flatMap(({ readers = [] }) => readers.map(({ name }) => deadLetterTopic(name)));
  const metadata = await cluster.client.metadata([...names, ...ofLetters, KAFKA_PROBE_TOPIC, OFFSETS_TOPIC]);
  const isMissing = (name: string): boolean =>
    isKafkaError(metadata.topics.get(name), 'UNKNOWN_TOPIC_OR_PARTITION');
  const missing = names.filter(isMissing);
  const planned = missing.length === 0 ? accepted(null) : await replicasOfNewTopic(cluster, metadata);
  return {
    brokers: metadata.brokers.map(({ address }) => address),
    problems: replicaProblems(metadata),
    waiting: planned.ok ? [] : [`Not created yet: ${named(missing)}. ${planned.refusal.message}`],
    // Kafka creates its internal offsets topic only when the first consumer group appears, so the topic may be missing.
    layout: await layoutOf(cluster, metadata, isMissing(OFFSETS_TOPIC) ? names : [...names, OFFSETS_TOPIC]),
  };
}
