/** Lists the topics and consumer groups of a cluster, including those that pollux has not created. */

import { KAFKA_PROBE_TOPIC } from '../../../core/primitives/broker-kinds.ts';
import { keyParts } from '../../../core/primitives/identifiers.ts';
import type { Topic } from '../../../core/state/state.ts';
import type { Inventory } from '../../topics/inventory.ts';
import { GOVERNANCE_LIMITS } from '../../topics/limits.ts';
import type { Cluster } from './access.ts';
import { isKafkaError, type KafkaClient } from './client/kafka-client.ts';
import { deadLetterTopic, resentTopic } from './client/records.ts';
import { surveyGroups, topicsOf } from './groups.ts';

export async function takeInventory(
  { client, external }: Cluster,
  declared: readonly Topic[],
): Promise<Inventory> {
  const metadata = await client.metadata(null);
  const { groups, problems } = await surveyGroups(client, metadata, []);
  const readers = declared.flatMap((topic) => topic.readers?.map(({ name }) => name) ?? []);
  const known = new Set([
    KAFKA_PROBE_TOPIC,
    ...declared.map(({ name }) => name),
    ...[...readers, ...groups.keys()].flatMap((name) => [deadLetterTopic(name), resentTopic(name)]),
  ]);
  const { group } = keyParts(external.key);
  return {
    consumerGroups: [...groups].map(([name, found]) => ({
      name,
      topics: found instanceof Error ? [] : topicsOf(found),
    })),
    // The names of Kafka's internal topics begin with two underscores.
    undeclaredTopics: [...metadata.topics].flatMap(([name, partitions]) =>
      partitions instanceof Error || known.has(name) || name.startsWith('__')
        ? []
        : { name, queues: [{ group, queues: partitions.length }] },
    ),
    problems: problems
      .slice(0, GOVERNANCE_LIMITS.problemsNamed)
      .map((text) => `Kafka cluster ${external.key}: ${text}`),
  };
}

/** A topic that the nodes may not describe counts as existing. */
export async function existingAmong(
  client: KafkaClient,
  names: readonly string[],
  ownIds: readonly string[],
): Promise<string[]> {
  const { topics } = await client.metadata(names);
  return names.filter((name) => {
    const partitions = topics.get(name);
    if (partitions instanceof Error) return !isKafkaError(partitions, 'UNKNOWN_TOPIC_OR_PARTITION');
    return !ownIds.some((id) => id === partitions?.[0]?.topicId);
  });
}
