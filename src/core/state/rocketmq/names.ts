/** The NameServer commands that `mqadmin` and brokers send to change topics, write permissions and key-values. */

import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { disownTopic } from '../applications/orphan-rules.ts';
import { commandRule } from '../command-rule.ts';
import { EARLIER_KEY_VALUE_LIMITS, heldFewerKeyValues } from '../earlier/rules.ts';
import type { MutableMetadata } from '../state.ts';
import {
  clusterNameSchema,
  groupNameSchema,
  type Replicated,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { addChange } from '../tier/history.ts';
import { rocketmqTopicSchema, setQueuesSchema, topicNearSchema } from './broker-set-state.ts';
import {
  markBrokersChanged,
  requireRegistered,
  setWritePermission,
  topicAuthorOf,
} from './registration-rules.ts';
import { checkTopics, putTopics, removePlace } from './topic-places.ts';

/** Registers a single topic on the given broker sets (request 217). If any set is not registered, nothing is stored. */
const namingPutTopicSchema = z.strictObject({
  type: z.literal('naming.putTopic'),
  topic: rocketmqTopicSchema,
  queues: z.array(setQueuesSchema).min(1).max(LIMITS.groupsPerTopic),
});
type NamingPutTopic = Replicated<typeof namingPutTopicSchema>;

function namingPutTopic(store: MutableMetadata, { topic, queues }: NamingPutTopic): Result<null> {
  const names = new Set(queues.map(({ name }) => name));
  if (names.size < queues.length)
    return refused('invalidRequest', `A broker set is named twice for ${topic}.`, { field: 'queues' });
  for (const { name, ...kind } of queues) {
    const set = requireRegistered(store, name);
    if (!set.ok) return set;
    const checked = checkTopics(store, name, [{ ...kind, topics: [topic] }], []);
    if (!checked.ok) return checked;
  }
  for (const { name, ...kind } of queues) putTopics(store, name, [{ ...kind, topics: [topic] }]);
  return accepted(null);
}

/**
 * Takes a topic out of the routes, of one cluster or of all (216). A broker that still has it brings it back with
 * its next registration, as it would at a stock name server: its stored registration is marked incomplete, so that
 * the next one counts as changed.
 */
const namingDeleteTopicSchema = z.strictObject({
  type: z.literal('naming.deleteTopic'),
  topic: rocketmqTopicSchema,
  cluster: clusterNameSchema.nullable(),
});
type NamingDeleteTopic = Replicated<typeof namingDeleteTopicSchema>;

/** Removes a deleted topic's declaration, or pollux would create the topic again after `mqadmin deleteTopic`. */
function undeclare(store: MutableMetadata, topic: string, cluster: string | null): void {
  const declared = store.declaredTopics.get(topic);
  if (declared === undefined) return;
  const queues = declared.queues.filter(
    ({ set }) => cluster !== null && store.namedSets.get(set)?.cluster !== cluster,
  );
  if (queues.length < declared.queues.length) store.rocketmqQueueChanges.delete(topic);
  if (queues.length > 0) {
    store.declaredTopics.set(topic, { ...declared, queues });
    return;
  }
  // A topic on Redis Streams may have the same name.
  disownTopic(store, topic, (home) => !store.topics.has(`${home}/${topic}`));
  store.declaredTopics.delete(topic);
}

export function namingDeleteTopic(
  store: MutableMetadata,
  { topic, cluster }: Omit<NamingDeleteTopic, 'type'>,
): Result<null> {
  undeclare(store, topic, cluster);
  if (store.staticTopics.has(topic)) markBrokersChanged(store);
  for (const { name } of store.topicQueues.get(topic) ?? []) {
    const set = must(store.namedSets.get(name), `${topic} lies on ${name}, which is not registered`);
    if (cluster !== null && set.cluster !== cluster) continue;
    removePlace(store, topic, name);
    const author = store.registrations.get(topicAuthorOf(set) ?? '');
    if (author?.complete === true) store.registrations.set(author.address, { ...author, complete: false });
  }
  return accepted(null);
}

/** Sets one key of a namespace of RocketMQ's key-value configuration. */
const namingPutKeyValueSchema = z.strictObject({
  type: z.literal('naming.putKeyValue'),
  namespace: z.string().min(1).max(LIMITS.rocketmqTopicCharacters),
  key: z.string().min(1).max(LIMITS.rocketmqTopicCharacters),
  value: z.string().max(LIMITS.rocketmqValueCharacters),
});
type NamingPutKeyValue = Replicated<typeof namingPutKeyValueSchema>;

function namingPutKeyValue(
  store: MutableMetadata,
  { namespace, key, value }: NamingPutKeyValue,
): Result<null> {
  const pairs = store.namespaces.get(namespace);
  const limits = heldFewerKeyValues(store) ? EARLIER_KEY_VALUE_LIMITS : LIMITS;
  if (pairs === undefined && store.namespaces.size >= limits.namespaces)
    return refused('limitReached', `At most ${limits.namespaces} namespaces.`, { field: 'namespace' });
  if (pairs !== undefined && !pairs.has(key) && pairs.size >= limits.keysPerNamespace)
    return refused('limitReached', `A namespace holds ${limits.keysPerNamespace} keys.`, { field: 'key' });
  store.namespaces.set(namespace, new Map(pairs).set(key, value));
  return accepted(null);
}

/** Removes one key of a namespace. As at a stock name server, a missing key is not an error. */
const namingDeleteKeyValueSchema = z.strictObject({
  type: z.literal('naming.deleteKeyValue'),
  namespace: z.string(),
  key: z.string(),
});
type NamingDeleteKeyValue = Replicated<typeof namingDeleteKeyValueSchema>;

function namingDeleteKeyValue(
  store: MutableMetadata,
  { namespace, key }: NamingDeleteKeyValue,
): Result<null> {
  const pairs = new Map(store.namespaces.get(namespace));
  if (!pairs.delete(key)) return accepted(null);
  if (pairs.size === 0) store.namespaces.delete(namespace);
  else store.namespaces.set(namespace, pairs);
  return accepted(null);
}

/** Sets a topic's nearness rule, or the default for all topics without one. The topic need not exist yet. */
const namingSetTopicNearSchema = z.strictObject({
  type: z.literal('naming.setTopicNear'),
  topic: rocketmqTopicSchema,
  near: topicNearSchema.nullable(),
  by: textSchema,
  wallMs: wallMsSchema,
});
type NamingSetTopicNear = Replicated<typeof namingSetTopicNearSchema>;

export function namingSetTopicNear(
  store: MutableMetadata,
  command: Omit<NamingSetTopicNear, 'type'>,
): Result<null> {
  const { topic, near, by, wallMs } = command;
  const former = store.topicNears.get(topic) ?? null;
  if (former === near) return accepted(null);
  if (near === null) store.topicNears.delete(topic);
  else if (former === null && store.topicNears.size >= LIMITS.topicNears)
    return refused('limitReached', `At most ${LIMITS.topicNears} topics have a rule of their own.`);
  else store.topicNears.set(topic, near);
  markBrokersChanged(store);
  const detail = `RocketMQ topic ${topic}: near ${former ?? 'unset'} -> ${near ?? 'unset'}`;
  addChange(store, { scope: { kind: 'all' }, change: 'groupSet', by, detail, wallMs });
  return accepted(null);
}

/**
 * Wipes (request 205) or adds (327) the write permission of a broker set. The stored topics are unchanged; the
 * override is applied when routes are built.
 */
const namingSetWritePermissionSchema = z.strictObject({
  type: z.literal('naming.setWritePermission'),
  name: groupNameSchema,
  permission: z.enum(['wiped', 'added']),
});
type NamingSetWritePermission = Replicated<typeof namingSetWritePermissionSchema>;

function namingSetWritePermission(
  store: MutableMetadata,
  { name, permission }: NamingSetWritePermission,
): Result<null> {
  const set = requireRegistered(store, name);
  if (!set.ok) return set;
  setWritePermission(store, name, permission);
  return accepted(null);
}

export const NAMING_COMMANDS = [
  commandRule(namingPutTopicSchema, namingPutTopic, 'nothing'),
  commandRule(namingDeleteTopicSchema, namingDeleteTopic, 'nothing'),
  commandRule(namingPutKeyValueSchema, namingPutKeyValue, 'nothing'),
  commandRule(namingDeleteKeyValueSchema, namingDeleteKeyValue, 'nothing'),
  commandRule(namingSetTopicNearSchema, namingSetTopicNear, 'nothing'),
  commandRule(namingSetWritePermissionSchema, namingSetWritePermission, 'nothing'),
] as const;
