/**
 * Which Streams exist and which consumer groups read them, according to the replicated state and the servers.
 */

import { z } from 'zod';
import type { QueueSeen } from '../../../core/leader/session-requests.ts';
import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { isManagedRedis, topicKey } from '../../../core/state/queries.ts';
import type { MetadataState, Topic } from '../../../core/state/state.ts';
import { externalsOf } from '../../../core/state/tier/external-clusters.ts';
import type { TopicState } from '../../../core/state/topic-view.ts';
import { deadLettersKey, streamKey } from '../../../core/streams/keys.ts';
import { allOf, entryIdReply, integerReply, type MasterSession, textReply } from './master-session.ts';

export const managedGroupsOf = (state: Pick<MetadataState, 'groups'>, topic: Topic): readonly GroupKey[] =>
  topic.queues.map(({ group }) => group).filter((key) => isManagedRedis(state, key));

export function queueCountOn(topic: Topic, key: GroupKey): number {
  const queues = topic.queues.find(({ group }) => group === key);
  return queues === undefined ? 0 : Math.max(queues.readQueues, queues.writeQueues);
}

/** The declared owner of a consumer group; null if nobody has declared the group. */
export const ownerOf = (
  state: Pick<MetadataState, 'consumerGroups'>,
  { cluster }: Topic,
  consumerGroup: string,
): string | null => state.consumerGroups.get(`${cluster}/${consumerGroup}`)?.owner ?? null;

/** Removes the common prefix and the common suffix of two lists, and returns what remains of each. */
function differenceOf<Value>(before: readonly Value[], after: readonly Value[]): [Value[], Value[]] {
  const shorter = Math.min(before.length, after.length);
  let head = 0;
  let tail = 0;
  while (head < shorter && before[head] === after[head]) head += 1;
  while (head + tail < shorter && before[before.length - 1 - tail] === after[after.length - 1 - tail])
    tail += 1;
  return [before.slice(head, before.length - tail), after.slice(head, after.length - tail)];
}

/**
 * A cached index over a map of the state. The state replaces a value when it changes, so comparing identities finds
 * the changes, and only their keys are indexed again. An index that was returned is never modified.
 */
function indexOf<Value, Key>(
  state: () => TopicState,
  mapOf: (state: TopicState) => ReadonlyMap<string, Value>,
  keysOf: (value: Value) => readonly Key[],
): () => ReadonlyMap<Key, readonly Value[]> {
  let appliedIndex = -1;
  let indexed: readonly Value[] = [];
  let index = new Map<Key, readonly Value[]>();
  return () => {
    if (state().appliedIndex === appliedIndex) return index;
    appliedIndex = state().appliedIndex;
    const values = [...mapOf(state()).values()];
    const [before, after] = differenceOf(indexed, values);
    indexed = values;
    if (before.length + after.length === 0) return index;
    const gone = new Set(before);
    const added = new Map<Key, Value[]>();
    for (const value of after)
      if (!gone.delete(value)) for (const key of keysOf(value)) pushTo(added, key, value);
    index = new Map(index);
    for (const key of new Set([...[...gone].flatMap(keysOf), ...added.keys()])) {
      const kept = (index.get(key) ?? []).filter((value) => !gone.has(value));
      const all = [...kept, ...(added.get(key) ?? [])];
      if (all.length === 0) index.delete(key);
      else index.set(key, all);
    }
    return index;
  };
}

export type Catalog = {
  topicsByGroup(): ReadonlyMap<GroupKey, readonly Topic[]>;
  topicsByExternal(): ReadonlyMap<GroupKey, readonly Topic[]>;
  /** The consumer groups that are declared with this topic. */
  declaredFor(topic: Topic): readonly string[];

  changingTopics(): readonly Topic[];
};

export function catalogOf(state: () => TopicState): Catalog {
  const declared = indexOf(
    state,
    ({ consumerGroups }) => consumerGroups,
    ({ cluster, topics = [] }) => topics.map((topic) => topicKey(cluster, topic)),
  );
  const byChange = indexOf(
    state,
    ({ topics }) => topics,
    ({ change }) => (change === undefined ? [] : ['changing']),
  );
  return {
    changingTopics: () => byChange().get('changing') ?? [],
    topicsByGroup: indexOf(
      state,
      ({ topics }) => topics,
      ({ queues }) => queues.map(({ group }) => group).filter((key) => !state().externalClusters.has(key)),
    ),
    topicsByExternal: indexOf(
      state,
      ({ topics }) => topics,
      ({ queues }) => externalsOf(state(), queues),
    ),
    declaredFor: (topic) =>
      (declared().get(topicKey(topic.cluster, topic.name)) ?? []).map(({ name }) => name),
  };
}

export type FoundStream = Pick<QueueSeen, 'queue' | 'consumerGroups'> & {
  readonly key: string;
  readonly length: number;
};

/** The reply to `XINFO GROUPS`, in which each group is a list of alternating names and values. */
const groupsReply = z.array(
  z
    .array(z.unknown())
    .transform((flat): unknown => {
      const field = (name: string): unknown => flat.find((_, at) => at % 2 === 1 && flat[at - 1] === name);
      return { name: field('name'), pending: field('pending'), lastDeliveredId: field('last-delivered-id') };
    })
    .pipe(z.object({ name: textReply, pending: integerReply, lastDeliveredId: entryIdReply })),
);

/**
 * The Streams that a topic has on one master. It causes no error reply there, and an unused topic costs one
 * command.
 */
export const findStreams = (session: MasterSession, topic: Topic): Promise<Result<FoundStream[]>> =>
  findQueues(session, topic, [...Array(queueCountOn(topic, session.group.key)).keys()]);

/** Like {@link findStreams}, for any queue numbers, whether they are declared or not. */
export async function findQueues(
  session: MasterSession,
  topic: Topic,
  queues: readonly number[],
): Promise<Result<FoundStream[]>> {
  const keys = queues.map((queue) => streamKey(topic.cluster, topic.name, queue));
  if (!session.hasKeys || keys.length === 0) return accepted([]);
  const existing = await session.ask(['EXISTS', ...keys], integerReply);
  if (!existing.ok) return existing;
  if (existing.value === 0) return accepted([]);
  const found = await allOf(
    queues.map(async (queue): Promise<Result<FoundStream[]>> => {
      const key = streamKey(topic.cluster, topic.name, queue);
      const exists =
        existing.value === keys.length ? existing : await session.ask(['EXISTS', key], integerReply);
      if (!exists.ok) return exists;
      if (exists.value === 0) return accepted([]);
      const [length, groups] = await Promise.all([
        session.ask(['XLEN', key], integerReply),
        session.ask(['XINFO', 'GROUPS', key], groupsReply),
      ]);
      if (!length.ok) return length;
      return groups.ok
        ? accepted([{ key, queue, length: length.value, consumerGroups: groups.value }])
        : groups;
    }),
  );
  return found.ok ? accepted(found.value.flat()) : found;
}

export const consumerGroupsOn = (streams: readonly FoundStream[]): readonly string[] => [
  ...new Set(streams.flatMap(({ consumerGroups }) => consumerGroups.map(({ name }) => name))),
];

/** A count; the nil reply for a missing key becomes 0. */
export const countReply = z.coerce.number().int().min(0);

export const measure = (
  session: MasterSession,
  keys: readonly string[],
  samples: number,
): Promise<Result<number[]>> =>
  allOf(keys.map((key) => session.ask(['MEMORY', 'USAGE', key, 'SAMPLES', String(samples)], countReply)));

const groupRow = z.tuple([textReply, integerReply, entryIdReply.nullable(), entryIdReply.nullable()]);
/** The reply to `POSITIONS_SCRIPT`. */
export const positionsReply = z
  .tuple([integerReply, entryIdReply, entryIdReply, z.array(groupRow)])
  .nullable();

export const countDeadLetters = async (
  session: MasterSession,
  { cluster, name }: Topic,
  consumerGroup: string,
): Promise<Result<number>> =>
  session.hasKeys
    ? session.ask(['XLEN', deadLettersKey(cluster, name, consumerGroup)], integerReply)
    : accepted(0);
