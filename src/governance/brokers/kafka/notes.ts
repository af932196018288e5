/** Stores facts about a topic at a Kafka cluster in the tier's state. */
import { clusterName, topicName } from '../../../core/primitives/identifiers.ts';
import type { KafkaNote } from '../../../core/state/tier/kafka-notes.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { type HostNode, holderKey } from '../host.ts';

export type Notes = {
  /** Changes the given fields of the topic's note. */
  write(fields: Omit<KafkaNote, 'external'>): Promise<void>;
};

export function notesOf(node: Pick<HostNode, 'propose'>, place: TopicPlace): Notes {
  const topic = { cluster: clusterName(place.cluster), name: topicName(place.topic) };
  return {
    async write(fields) {
      const note = { external: holderKey(place), ...fields };
      const stored = await node.propose({ type: 'topic.noteOnKafka', ...topic, note });
      if (!stored.ok) throw new Error(stored.refusal.message);
    },
  };
}
