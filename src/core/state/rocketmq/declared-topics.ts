/** The commands that declare, change and remove RocketMQ topics, and record what the governance worker finds. */
import { z } from 'zod';
import { commandLine } from '../../primitives/command-line.ts';
import type { GroupName } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { endOf, NO_OFFSETS } from '../../primitives/offset-sets.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { checkLabels } from '../clusters.ts';
import { commandRule } from '../command-rule.ts';
import { addedOffsetsShape, withSettled } from '../settled-offsets.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { groupNameSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { differencesText, labelsPatchSchema, patched } from '../tier/patches.ts';
import { writeStopChange, writeStopShape } from '../tier/write-stops.ts';
import {
  type DeclaredTopic,
  declaredTopicSchema,
  rocketmqTopicSchema,
  topicNearSchema,
} from './broker-set-state.ts';
import { namingDeleteTopic, namingSetTopicNear } from './names.ts';
import { markBrokersChanged } from './registration-rules.ts';
import { placeOf, removePlace } from './topic-places.ts';
import { isSystemTopic, requireRocketmqTopic } from './topic-queries.ts';

export const authorShape = { by: textSchema, wallMs: wallMsSchema };
type Author = { readonly by: string; readonly wallMs: number };

export function record(store: MutableMetadata, { by, wallMs }: Author, topic: string, what: string): void {
  const detail = `RocketMQ topic ${topic}: ${what}`;
  addChange(store, { scope: { kind: 'all' }, change: 'topicSet', by, detail, wallMs });
}

const refuseSystemTopic = (topic: string): Result<never> =>
  refused('invalidRequest', `RocketMQ manages the topic ${topic} itself.`, { field: 'name' });

export const refuseWhileChanging = (name: string): Result<never> =>
  refused(
    'busy',
    `The queues of ${name} are being changed. \`${commandLine('topic show', [name])}\` says what that waits for, and \`${commandLine('topic abort', [name])}\` takes it back.`,
  );

function checkQueues(state: MetadataState, { name, queues }: DeclaredTopic): Result<null> {
  if (new Set(queues.map(({ set }) => set)).size < queues.length)
    return refused('duplicateName', `A broker set is named twice for ${name}.`, { field: 'queues' });
  for (const { set, readQueues, writeQueues } of queues) {
    if (state.topicRemovals.get(name)?.includes(set))
      return refused(
        'busy',
        `The brokers of ${set} have not deleted the former topic ${name} yet. Try again shortly.`,
      );
    const least = Math.max(writeQueues, placeOf(state.topicQueues.get(name), set)?.readQueues ?? 0);
    if (readQueues < least) {
      const why = `${name} needs at least ${least} read queues on ${set}: nobody would read the messages in the others.`;
      return refused('invalidRequest', why, { field: 'queues' });
    }
  }
  return accepted(null);
}

export function checkTopic(state: MetadataState, topic: DeclaredTopic): Result<null> {
  if (isSystemTopic(state, topic.name)) return refuseSystemTopic(topic.name);
  if (state.staticTopics.has(topic.name))
    return refused(
      'invalidRequest',
      `${topic.name} is a static topic; change it with mqadmin updateStaticTopic.`,
    );
  const checks = [checkLabels(topic.labels, 'labels'), checkLabels(topic.attributes, 'attributes')];
  return checks.find(({ ok }) => !ok) ?? checkQueues(state, topic);
}

/**
 * Declares a topic, which brokers may have already. `near` sets its nearness rule; null keeps the current
 * one.
 */
const addSchema = z.strictObject({
  type: z.literal('rocketmqTopic.add'),
  topic: declaredTopicSchema,
  near: topicNearSchema.nullable(),
  ...authorShape,
});

function add(store: MutableMetadata, { topic, near, ...author }: Replicated<typeof addSchema>): Result<null> {
  if (store.declaredTopics.has(topic.name)) {
    const why = `RocketMQ topic ${topic.name} is declared already. To change its queues or settings, use \`pollux topic set\`.`;
    return refused('duplicateName', why, { field: 'name' });
  }
  const checked = checkTopic(store, topic);
  if (!checked.ok) return checked;
  const ruled = near === null ? checked : namingSetTopicNear(store, { topic: topic.name, near, ...author });
  if (!ruled.ok) return ruled;
  store.declaredTopics.set(topic.name, topic);
  markBrokersChanged(store);
  record(store, author, topic.name, 'declared');
  return accepted(null);
}

/**
 * Changes the given fields of a topic, and declares it if only brokers knew it so far. `queues` is given only by a
 * restore from a backup, and lists the broker sets whose counts change.
 */
const setSchema = z.strictObject({
  type: z.literal('rocketmqTopic.set'),
  name: rocketmqTopicSchema,
  queues: declaredTopicSchema.shape.queues.optional(),
  permission: declaredTopicSchema.shape.permission.optional(),
  owner: textSchema.optional(),
  labels: labelsPatchSchema.optional(),
  ...authorShape,
});

const forHistory = ({ queues, ...topic }: DeclaredTopic) => ({
  ...topic,
  queues: Object.fromEntries(
    queues.map(({ set, readQueues, writeQueues }) => [set, `${readQueues}/${writeQueues}`]),
  ),
});

function set(store: MutableMetadata, command: Replicated<typeof setSchema>): Result<null> {
  const found = requireRocketmqTopic(store, command.name);
  if (!found.ok) return found;
  const topic = found.value;
  const { queues = [], permission, owner } = command;
  if (queues.length > 0 && store.rocketmqQueueChanges.has(topic.name)) return refuseWhileChanging(topic.name);
  const changed = patched(topic, {
    queues: [...topic.queues.filter((kept) => queues.every((named) => named.set !== kept.set)), ...queues],
    labels: patched(topic.labels, command.labels),
    permission,
    owner,
  });
  if (!declaredTopicSchema.safeParse(changed).success) {
    const why = `A declared topic has 1 to ${LIMITS.queuesPerTopic} queues on each of its sets; change them with --queues first.`;
    return refused('invalidRequest', why, { field: 'queues' });
  }
  const checked = checkTopic(store, changed);
  if (!checked.ok) return checked;
  store.declaredTopics.set(topic.name, changed);
  const differences = differencesText(forHistory(topic), forHistory(changed));
  if (differences !== '') record(store, command, topic.name, differences);
  return accepted(null);
}

/** Stops the writes to a declared topic until a time. Null lets them go on. */
const stopWritesSchema = z.strictObject({
  type: z.literal('rocketmqTopic.stopWrites'),
  name: rocketmqTopicSchema,
  ...writeStopShape,
});

function stopWrites(store: MutableMetadata, command: Replicated<typeof stopWritesSchema>): Result<null> {
  const { name, untilWallMs, by } = command;
  const declared = store.declaredTopics.get(name);
  if (declared === undefined)
    return refused('unknownTopic', `No RocketMQ topic ${name} is declared.`, { field: 'topic' });
  const { writeStop, ...topic } = declared;
  const what = writeStopChange(writeStop, command);
  if (what === null) return accepted(null);
  store.declaredTopics.set(name, untilWallMs === null ? topic : { ...topic, writeStop: { untilWallMs, by } });
  markBrokersChanged(store);
  record(store, command, name, what);
  return accepted(null);
}

/** Adds to the record of a dead-letter queue, so that concurrent requests do not conflict. */
const addSettledSchema = z.strictObject({
  type: z.literal('rocketmqTopic.addSettled'),
  set: groupNameSchema,
  consumerGroup: textSchema,
  ...addedOffsetsShape,
  /** When the letter at the highest of the offsets was stored. */
  lastStoredWallMs: wallMsSchema,
  /** The `lastStoredWallMs` of a record that is void, because its letters are gone or the queue was made anew. */
  voidWallMs: wallMsSchema.nullable(),
});

function addSettled(store: MutableMetadata, command: Replicated<typeof addSettledSchema>): Result<null> {
  const { set, consumerGroup, offsets, voidWallMs } = command;
  const key = `${set}/${consumerGroup}`;
  const found = store.settledLetters.get(key);
  const record = found?.lastStoredWallMs === voidWallMs ? undefined : found;
  const united = withSettled(record ?? NO_OFFSETS, command);
  if (!united.ok) return united;
  const { lastStoredWallMs } =
    record !== undefined && endOf(record) > Math.max(...offsets) ? record : command;
  store.settledLetters.set(key, { set, consumerGroup, ...united.value, lastStoredWallMs });
  return accepted(null);
}

/** Takes the topic out of the routes, and has its brokers delete it. */
const removeSchema = z.strictObject({
  type: z.literal('rocketmqTopic.remove'),
  name: rocketmqTopicSchema,
  ...authorShape,
});

function remove(store: MutableMetadata, command: Replicated<typeof removeSchema>): Result<null> {
  const { name } = command;
  const found = requireRocketmqTopic(store, name);
  if (!found.ok) return found;
  if (isSystemTopic(store, name)) return refuseSystemTopic(name);
  if (store.topicRemovals.size >= LIMITS.topicRemovals)
    return refused(
      'limitReached',
      `Brokers have yet to delete ${LIMITS.topicRemovals} topics; see \`pollux alerts\`.`,
    );
  const registered = store.topicQueues.get(name)?.map((place) => place.name) ?? [];
  const sets = [
    ...found.value.queues.map((queues) => queues.set),
    ...registered,
    ...(store.topicRemovals.get(name) ?? []),
  ];
  store.topicRemovals.set(name, [...new Set(sets)].sort());
  namingDeleteTopic(store, { topic: name, cluster: null });
  record(store, command, name, 'removed');
  return accepted(null);
}

const topicsSchema = z.array(rocketmqTopicSchema).max(LIMITS.topicsPerNote);

export function setListed(
  lists: Map<string, readonly GroupName[]>,
  topic: string,
  name: GroupName,
  isListed: boolean,
): void {
  const others = lists.get(topic)?.filter((other) => other !== name) ?? [];
  const sets = isListed ? [...others, name].sort() : others;
  if (sets.length === 0) lists.delete(topic);
  else lists.set(topic, sets);
}

/** Records that the brokers of a set have deleted these topics. */
const noteRemovedSchema = z.strictObject({
  type: z.literal('rocketmqTopic.noteRemoved'),
  set: groupNameSchema,
  topics: topicsSchema,
});

function noteRemoved(store: MutableMetadata, command: Replicated<typeof noteRemovedSchema>): Result<null> {
  for (const topic of command.topics) {
    if (store.topicRemovals.get(topic)?.includes(command.set) !== true) continue;
    setListed(store.topicRemovals, topic, command.set, false);
    // The master may have registered the topic again before it deleted it.
    removePlace(store, topic, command.set);
  }
  return accepted(null);
}

/** Records which topics are ordered at the master of a set, and which no longer are. */
const noteOrderedSchema = z.strictObject({
  type: z.literal('rocketmqTopic.noteOrdered'),
  set: groupNameSchema,
  topics: topicsSchema,
  isOrdered: z.boolean(),
});

function noteOrdered(store: MutableMetadata, command: Replicated<typeof noteOrderedSchema>): Result<null> {
  for (const topic of command.topics) setListed(store.orderedTopics, topic, command.set, command.isOrdered);
  markBrokersChanged(store);
  return accepted(null);
}

export const DECLARED_TOPIC_COMMANDS = [
  commandRule(addSchema, add, 'routes'),
  commandRule(setSchema, set, 'routes'),
  commandRule(stopWritesSchema, stopWrites, 'routes'),
  commandRule(addSettledSchema, addSettled, 'nothing'),
  commandRule(removeSchema, remove, 'routes'),
  commandRule(noteRemovedSchema, noteRemoved, 'nothing'),
  commandRule(noteOrderedSchema, noteOrdered, 'nothing'),
] as const;
