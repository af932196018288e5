/** Stores facts about a topic at a Kafka cluster in the tier's state. */
import { clusterName, topicName } from '../../../core/primitives/identifiers.ts';
import type { Command } from '../../../core/state/command.ts';
import type { KafkaNote } from '../../../core/state/tier/kafka-notes.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { type HostNode, holderKey } from '../host.ts';

export type Notes = {
  /** Changes the given fields of the topic's note. */
  write(fields: Omit<KafkaNote, 'external'>): Promise<void>;
  /** Stores the topic's `max.message.bytes` in the field from which pollux 0.3.0 restores it. */
  writeBatchBytes(batchBytes: number): Promise<void>;
};

export function notesOf(node: Pick<HostNode, 'propose'>, place: TopicPlace): Notes {
  const topic = { cluster: clusterName(place.cluster), name: topicName(place.topic) };
  const store = async (command: Command): Promise<void> => {
    const stored = await node.propose(command);
    // Until its upgrade is finished, the tier works without the note, as the earlier release did.
    if (!stored.ok && stored.refusal.code !== 'upgradeUnfinished') throw new Error(stored.refusal.message);
  };
  return {
    write: (fields) =>
      store({ type: 'topic.noteOnKafka', ...topic, note: { external: holderKey(place), ...fields } }),
    writeBatchBytes: (batchBytes) => store({ type: 'topic.noteBatchBytes', ...topic, batchBytes }),
  };
}
