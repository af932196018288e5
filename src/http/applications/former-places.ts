/**
 * Recognises what a topic has left behind at its former brokers. That is the topic's own, so a move back takes nothing
 * over, and needs no operator's consent.
 */
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import type { Namespace } from '../../core/state/broker-names/declarations.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { isDeclaredAgain } from '../../governance/topics/closings.ts';

/** The leader drops this record once the old topic is deleted there, or another declaration has taken it. */
const leftRecordOf = (state: MetadataState, topic: Topic, key: GroupKey) =>
  topic.leftClusters?.find(({ external }) => external === key && !isDeclaredAgain(state, key, topic.name));

/**
 * Whether the tier's state proves that the queues of this name on `key` are the topic's former ones. It cannot prove
 * that for Kafka, where the brokers have to confirm one of `formerKafkaIds`.
 */
export function isFormerPlace(state: MetadataState, topic: Topic, key: GroupKey): boolean {
  if (topic.leftGroups?.includes(key)) return true;
  const brokerSet = state.externalClusters.get(key)?.brokerSet;
  if (brokerSet === undefined || leftRecordOf(state, topic, key) === undefined) return false;
  // Queues of the same name on another broker set are somebody else's, and would share the topic's route.
  return (state.topicQueues.get(topic.name) ?? []).every(({ name }) => name === brokerSet);
}

/** Kafka's ids of the topics that this one has left. A topic that was deleted and created again has another id. */
export const formerKafkaIds = (state: MetadataState, topic: Topic): string[] =>
  (topic.kafkaNotes ?? []).flatMap(({ external, closedId }) =>
    closedId !== undefined && leftRecordOf(state, topic, external) !== undefined ? closedId : [],
  );

/** Whether the group read the topic at these brokers before it left, so that its retries and dead letters are there. */
export const hasReadAt = (
  state: MetadataState,
  topic: Topic,
  { holders }: Namespace,
  group: string,
): boolean => [...holders].some((key) => leftRecordOf(state, topic, key)?.readers?.includes(group));
