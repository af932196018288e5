/**
 * RocketMQ's fields of the replicated state. Topics are the bulk of a snapshot: 5,000 topics on 50 broker
 * sets make 250,000 places (pairs of topic and set). Most places have the same queue counts and permission,
 * which is called their kind. So each kind is written once, and a topic as a list of kind numbers.
 */
import { z } from 'zod';
import { must } from '../../primitives/assert.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../primitives/steps.ts';
import type { JsonCursor } from '../json-cursor.ts';
import {
  changedMembers,
  fromLevel,
  growthOfPairs,
  inNumberOrder,
  type JsonPieces,
  list,
  nestedPairs,
  pairs,
  type References,
  readValue,
  SMALL_MEMBER_BYTES,
  type StateField,
  single,
  valuesBy,
  writeByKey,
} from '../state-field.ts';
import { countSchema, groupNameSchema } from '../state-parts.ts';
import { canonicalJson, jsonBytes } from '../tagged-json.ts';
import {
  brokerSetRecordSchema,
  brokerSetSchema,
  declaredTopicSchema,
  inheritedHostSchema,
  kindKey,
  namedSetSchema,
  registrationSchema,
  rocketmqQueueChangeSchema,
  type SetQueues,
  setQueuesSchema,
  staticQueuesSchema,
  topicNearSchema,
} from './broker-set-state.ts';

type Places = readonly SetQueues[];

/** The snapshot bytes of one topic on one broker set: the index of its queue settings, and a comma. */
const PLACE_BYTES = String(LIMITS.topicPlaces).length;

const kindList = list(setQueuesSchema);
const placesSchema = z.tuple([z.string(), z.array(countSchema)]);
const partNames = { kinds: z.literal('kinds'), places: z.literal('places') };

/** Caches the key of each queue setting ("kind"). Equal ones are usually one object, so few keys are computed. */
const KIND_KEYS = new WeakMap<SetQueues, string>();

function keyOf(kind: SetQueues): string {
  const known = KIND_KEYS.get(kind);
  if (known !== undefined) return known;
  const key = kindKey(kind);
  KIND_KEYS.set(kind, key);
  return key;
}

/** Writes all topics' queues. Distinct queue settings are numbered in key order, so equal states give equal bytes. */
function* writeQueues(topics: readonly string[], placesOfTopics: readonly Places[]): JsonPieces {
  const kinds = new Map<string, SetQueues>();
  for (const places of placesOfTopics) {
    for (const kind of places) kinds.set(keyOf(kind), kind);
    yield places.length * VALUE_WORK_BYTES;
  }
  const keys = [...kinds.keys()];
  const numbers = new Map<string, number>();
  yield '{"kinds":';
  yield* writeByKey(keys, (position) => {
    const key = must(keys[position], 'a position lies within');
    numbers.set(key, numbers.size);
    return [canonicalJson(kinds.get(key))];
  });
  yield ',"places":';
  yield* writeByKey(topics, (position) => [
    JSON.stringify([topics[position], placesOfTopics[position]?.map((kind) => numbers.get(keyOf(kind)))]),
  ]);
  yield '}';
}

function* readQueues(cursor: JsonCursor): Steps<Map<string, Places>> {
  cursor.expect('{');
  cursor.value(partNames.kinds);
  cursor.expect(':');
  const kinds = yield* kindList.read(cursor);
  const kindOf = (number: number): SetQueues => must(kinds[number], `it lacks queue kind ${number}`);
  cursor.expect(',');
  cursor.value(partNames.places);
  cursor.expect(':');
  const topics = new Map<string, Places>();
  for (const _ of cursor.members()) {
    const [topic, numbers] = yield* readValue(cursor, placesSchema);
    topics.set(topic, numbers.map(kindOf));
  }
  cursor.expect('}');
  return topics;
}

/** The change in bytes of one topic's queues. Queue settings that several topics share are counted only once. */
function* growthOfPlaces(
  before: Places | undefined,
  after: Places | undefined,
  references: References,
): Iterable<number> {
  for (const [kind, sign] of changedMembers(before, after)) {
    const key = keyOf(kind);
    const former = references.get(key) ?? 0;
    const isLast = former + sign === 0;
    if (isLast) references.delete(key);
    else references.set(key, former + sign);
    yield sign * (PLACE_BYTES + (former === 0 || isLast ? SMALL_MEMBER_BYTES + jsonBytes(kind) : 0));
  }
}

const topicQueues: StateField<Map<string, Places>> = {
  write: (topics) => writeQueues([...topics.keys()], [...topics.values()]),
  read: readQueues,
  growth: growthOfPairs(growthOfPlaces),
  empty: () => new Map(),
};

const namespace: StateField<ReadonlyMap<string, string>> = pairs(z.string(), z.string(), SMALL_MEMBER_BYTES);

export const BROKER_SET_FIELDS = {
  /** The broker sets for which pollux is the RocketMQ Controller, by brokerName. */
  brokerSets: valuesBy(brokerSetSchema, ({ name }) => name, {
    written: (set) => ({ ...set, brokers: inNumberOrder(set.brokers).map(([, broker]) => broker) }),
    reservedBytes: LIMITS.brokerSetReservedBytes,
  }),
  /** The elections of broker sets, oldest first; bounded by LIMITS.brokerSetRecords. */
  brokerSetHistory: list(brokerSetRecordSchema),
  /** The brokers' NameServer registrations, by broker address. */
  registrations: valuesBy(registrationSchema, ({ address }) => address, {
    reservedBytes: LIMITS.registrationReservedBytes,
  }),
  namedSets: valuesBy(namedSetSchema, ({ name }) => name, {
    written: (set) => ({ ...set, addresses: inNumberOrder(set.addresses) }),
    reservedBytes: LIMITS.registrationReservedBytes,
  }),
  /** For each broker set, the hosts of its brokers that stay admitted although they are outside `rocketmq.brokerRanges`. */
  inheritedHosts: fromLevel(12, pairs(groupNameSchema, z.array(inheritedHostSchema))),
  /** For each topic, its queues on each broker set, sorted by set name. */
  topicQueues,
  staticTopics: nestedPairs(z.string(), list(staticQueuesSchema)),
  /** Whether clients stay within their IDC (the nearness rule), by topic. The key EVERY_TOPIC holds the default. */
  topicNears: pairs(z.string(), topicNearSchema),
  declaredTopics: valuesBy(declaredTopicSchema, ({ name }) => name),
  rocketmqQueueChanges: valuesBy(rocketmqQueueChangeSchema, ({ name }) => name),
  /** For each removed topic, the broker sets that have yet to delete it. */
  topicRemovals: pairs(z.string(), z.array(groupNameSchema)),
  /** For each topic, the broker sets whose master has it configured as ordered (`order` or FIFO). */
  orderedTopics: pairs(z.string(), z.array(groupNameSchema)),
  /** RocketMQ's key-value configuration, by namespace. */
  namespaces: nestedPairs(z.string(), namespace),
  /**
   * The log index of the last change to any field above except `topicQueues`. Such a change invalidates all
   * cached routes.
   */
  brokersRevision: single(countSchema, 0),
};
