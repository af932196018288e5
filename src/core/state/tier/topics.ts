/** Topics of the clusters whose broker groups pollux manages. */

import { z } from 'zod';
import type { GroupKey } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { disownTopic } from '../applications/orphan-rules.ts';
import { checkLabels } from '../clusters.ts';
import { commandRule } from '../command-rule.ts';
import { topicKey } from '../queries.ts';
import {
  type MetadataState,
  type MutableMetadata,
  readersSchema,
  retentionSchema,
  type Topic,
  topicSchema,
} from '../state.ts';
import {
  clusterNameSchema,
  type Replicated,
  textSchema,
  topicNameSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { checkExternal } from './external-clusters.ts';
import { addChange } from './history.ts';
import { kafkaNoteSchema } from './kafka-notes.ts';
import { differencesText, labelsPatchSchema, patched, unlessEmpty } from './patches.ts';
import { writeStopChange, writeStopShape } from './write-stops.ts';

type Retention = {
  readonly keepAcknowledgedMs: number;
  /** The age and the size beyond which messages are dropped, read or not. Null means no limit. */
  readonly maxAgeMs: number | null;
  readonly maxBytes: number | null;
};

export const retentionOf = ({ retention }: Pick<Topic, 'retention'>): Retention => ({
  keepAcknowledgedMs: retention?.keepAcknowledgedMs ?? LIMITS.defaultKeepAcknowledgedMs,
  maxAgeMs: retention?.maxAgeMs ?? null,
  maxBytes: retention?.maxBytes ?? null,
});

/** Declares a topic. Its broker groups must be in the topic's cluster. */
const topicAddSchema = z.strictObject({
  type: z.literal('topic.add'),
  topic: topicSchema,
});
type TopicAdd = Replicated<typeof topicAddSchema>;

export function checkQueues(store: MetadataState, topic: Topic): Result<null> {
  if (topic.queues.length > LIMITS.groupsPerTopic) {
    return refused('limitReached', `A topic is spread over at most ${LIMITS.groupsPerTopic} groups.`, {
      field: 'topic.queues',
    });
  }
  const seen = new Set<GroupKey>();
  let readQueues = 0;
  let writeQueues = 0;
  for (const [position, queues] of topic.queues.entries()) {
    const field = `topic.queues.${position}.group`;
    const group = store.groups.get(queues.group) ?? store.externalClusters.get(queues.group);
    if (group === undefined || !group.key.startsWith(`${topic.cluster}/`)) {
      return refused('unknownGroup', `Cluster ${topic.cluster} has no broker group ${queues.group}.`, {
        field,
      });
    }
    if (seen.has(group.key)) return refused('duplicateName', `${group.key} is named twice.`, { field });
    seen.add(group.key);
    readQueues += queues.readQueues;
    writeQueues += queues.writeQueues;
  }
  return Math.max(readQueues, writeQueues) <= LIMITS.queuesPerTopic
    ? accepted(null)
    : refused('limitReached', `A topic has at most ${LIMITS.queuesPerTopic} queues over all its groups.`, {
        field: 'topic.queues',
        expected: `1 to ${LIMITS.queuesPerTopic}`,
      });
}

export function topicAdd(store: MutableMetadata, { topic }: TopicAdd): Result<null> {
  const key = topicKey(topic.cluster, topic.name);
  if (store.topics.has(key)) {
    const why = `Topic ${key} exists already. To change its queues or settings, use \`pollux topic set\`.`;
    return refused('duplicateName', why, { field: 'topic.name' });
  }
  if (store.topics.size >= LIMITS.topics) {
    return refused('limitReached', `The tier holds ${LIMITS.topics} topics already.`);
  }
  if (topic.change === undefined && topic.queues.some(({ writeQueues }) => writeQueues === 0))
    return refused('invalidRequest', 'Each broker group needs a write queue.', { field: 'topic.queues' });
  const queues = checkQueues(store, topic);
  if (!queues.ok) return queues;
  const external = topic.change === undefined ? checkExternal(store, topic, topic.queues) : accepted(null);
  if (!external.ok) return external;
  const attributes = checkLabels(topic.attributes, 'topic.attributes');
  if (!attributes.ok) return attributes;
  const labels = checkLabels(topic.labels, 'topic.labels');
  if (!labels.ok) return labels;
  store.topics.set(key, topic);
  return accepted(null);
}

/** Takes a topic out of the routes; its messages on the brokers are not deleted. */
const topicRemoveSchema = z.strictObject({
  type: z.literal('topic.remove'),
  cluster: clusterNameSchema,
  name: topicNameSchema,
});
type TopicRemove = Replicated<typeof topicRemoveSchema>;

export function topicRemove(store: MutableMetadata, { cluster, name }: TopicRemove): Result<null> {
  if (!store.topics.has(topicKey(cluster, name)))
    return refused('unknownTopic', `No topic ${topicKey(cluster, name)} is declared.`, { field: 'name' });
  disownTopic(store, name, (home) => home === cluster);
  store.topics.delete(topicKey(cluster, name));
  return accepted(null);
}

/** Changes the given fields of a topic (`patches.ts`). */
const topicSetSchema = topicRemoveSchema.extend({
  type: z.literal('topic.set'),
  owner: textSchema.optional(),
  labels: labelsPatchSchema.optional(),
  retention: z
    .strictObject({
      keepAcknowledgedMs: retentionSchema.shape.keepAcknowledgedMs.nullish(),
      maxAgeMs: retentionSchema.shape.maxAgeMs.nullish(),
      maxBytes: retentionSchema.shape.maxBytes.nullish(),
    })
    .optional(),
  by: textSchema,
  wallMs: wallMsSchema,
});

function topicSet(store: MutableMetadata, command: Replicated<typeof topicSetSchema>): Result<null> {
  const { owner, by, wallMs } = command;
  const key = topicKey(command.cluster, command.name);
  const topic = store.topics.get(key);
  if (topic === undefined) return refused('unknownTopic', `No topic ${key} is declared.`, { field: 'topic' });
  const labels = patched(topic.labels, command.labels);
  const labelled = checkLabels(labels, 'labels');
  if (!labelled.ok) return labelled;
  const retention = unlessEmpty(patched(topic.retention ?? {}, command.retention));
  const changed = patched(topic, { owner, labels, retention });
  const external = checkExternal(store, changed, topic.change?.to ?? topic.queues);
  if (!external.ok) return external;
  const differences = differencesText(topic, changed);
  if (differences === '') return accepted(null);
  store.topics.set(key, changed);
  addChange(store, {
    scope: { kind: 'all' },
    change: 'topicSet',
    by,
    detail: `${key}: ${differences}`,
    wallMs,
  });
  return accepted(null);
}

/** The leader has created these consumer groups at the topic's external cluster. */
const setReadersSchema = topicRemoveSchema.extend({
  type: z.literal('topic.setReaders'),
  readers: readersSchema,
});

/** Stores what the leader has found or done at the topic's brokers. That is no operator's change, so the history omits it. */
export function noteOnTopic(
  store: MutableMetadata,
  { cluster, name }: Pick<Topic, 'cluster' | 'name'>,
  noted: Pick<Topic, 'readers' | 'batchBytes' | 'kafkaNotes'>,
): Result<null> {
  const key = topicKey(cluster, name);
  const topic = store.topics.get(key);
  if (topic === undefined) return refused('unknownTopic', `No topic ${key} is declared.`);
  store.topics.set(key, { ...topic, ...noted });
  return accepted(null);
}

const setReaders = (store: MutableMetadata, command: Replicated<typeof setReadersSchema>): Result<null> =>
  noteOnTopic(store, command, { readers: command.readers });

/** Stops the writes to a topic until a time. Null lets them go on. */
const stopWritesSchema = topicRemoveSchema.extend({ type: z.literal('topic.stopWrites'), ...writeStopShape });

function stopWrites(store: MutableMetadata, command: Replicated<typeof stopWritesSchema>): Result<null> {
  const { untilWallMs, by, wallMs } = command;
  const key = topicKey(command.cluster, command.name);
  const found = store.topics.get(key);
  if (found === undefined) return refused('unknownTopic', `No topic ${key} is declared.`, { field: 'topic' });
  const { writeStop, ...topic } = found;
  const what = writeStopChange(writeStop, command);
  if (what === null) return accepted(null);
  const sinceIndex = store.appliedIndex;
  store.topics.set(
    key,
    untilWallMs === null ? topic : { ...topic, writeStop: { untilWallMs, by, sinceIndex } },
  );
  addChange(store, { scope: { kind: 'all' }, change: 'topicSet', by, detail: `${key}: ${what}`, wallMs });
  return accepted(null);
}

/** Changes the given fields of the topic's note about one Kafka cluster. */
const noteOnKafkaSchema = topicRemoveSchema.extend({
  type: z.literal('topic.noteOnKafka'),
  note: kafkaNoteSchema,
});

function noteOnKafka(store: MutableMetadata, command: Replicated<typeof noteOnKafkaSchema>): Result<null> {
  const { cluster, name, note } = command;
  const notes = store.topics.get(topicKey(cluster, name))?.kafkaNotes ?? [];
  const earlier = notes.find(({ external }) => external === note.external);
  const others = notes.filter((one) => one !== earlier && store.externalClusters.has(one.external));
  return noteOnTopic(store, command, { kafkaNotes: [...others, { ...earlier, ...note }] });
}

export const TOPIC_COMMANDS = [
  commandRule(noteOnKafkaSchema, noteOnKafka, 'nothing'),
  commandRule(stopWritesSchema, stopWrites, 'routes'),
  commandRule(setReadersSchema, setReaders, 'routes'),
  commandRule(topicAddSchema, topicAdd, 'routes'),
  commandRule(topicRemoveSchema, topicRemove, 'routes'),
  commandRule(topicSetSchema, topicSet, 'nothing'),
] as const;
