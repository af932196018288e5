/**
 * The replicated state for RocketMQ. As a Controller, the tier stores broker sets with their ids, epochs and
 * sync state sets. As a NameServer, it stores registrations and their topics. The two are linked: an election
 * changes the registered master in the same commit. A brokerName is unique over all clusters, and is the key
 * of every map here.
 */
import { z } from 'zod';
import { MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import {
  clusterNameSchema,
  countSchema,
  detailSchema,
  detectionMsSchema,
  groupKeySchema,
  groupNameSchema,
  historyEvidenceSchema,
  historyStepSchema,
  labelsSchema,
  offsetSchema,
  onShortageSchema,
  type Replicated,
  recordIdSchema,
  siteNameSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';

/**
 * The feature level that adds longer names and values, left-out and dropped topics, brokers without a role,
 * and write permissions that stay wiped.
 */
export const REGISTRATIONS_LEVEL = 6;

/** The limits of the releases below that level. */
export const EARLIER_LIMITS = {
  topicCharacters: 300,
  keyCharacters: 255,
  valueCharacters: 8_192,
  namespaces: 1_024,
  keysPerNamespace: 10_000,
} as const;

/** Names the first topic that is too long for those releases. */
export const longTopicAmong = (topics: readonly string[]): string | null =>
  topics.some((topic) => topic.length > EARLIER_LIMITS.topicCharacters)
    ? `topics of more than ${EARLIER_LIMITS.topicCharacters} characters`
    : null;

/** RocketMQ's own integers: those of Java. */
const javaIntSchema = z
  .int()
  .min(-(2 ** 31))
  .max(MAX_EPOCH);

/** A broker id assigned by the Controller. Id 0 exists only in registrations. */
export const controllerIdSchema = z.int().min(1).max(MAX_EPOCH);
export const masterEpochSchema = z.int().min(0).max(MAX_EPOCH);
export const syncStateSetSchema = z.array(controllerIdSchema).max(LIMITS.brokersPerSet);
export const brokerAddressSchema = z.string().min(1).max(LIMITS.opaqueCharacters);
export const rocketmqTopicSchema = z.string().min(1).max(LIMITS.rocketmqTopicCharacters);
export const siteOrNoneSchema = siteNameSchema.nullable();
export const registerCheckCodeSchema = z.string().min(1).max(LIMITS.opaqueCharacters);

// The Controller's broker sets.

/** One process of a broker set, by the id that the controller gave it. */
const brokerSchema = z.strictObject({
  /** At least 1, and never given to another; 0 means "the master" and exists only in registrations. */
  id: controllerIdSchema,
  /**
   * The `host:port` that clients use. Empty while it is unknown, or after another broker took the address.
   */
  address: z.string(),
  /** The replication address from the broker's registration. Null until it has registered. */
  haAddress: z.string().nullable(),
  /** From the broker's zone, or else from the address ranges. Null if neither gives an IDC. */
  site: siteOrNoneSchema,
  /**
   * The check code with which the broker applied for its id. Null if it had the id before the tier knew it.
   */
  registerCheckCode: z.string().nullable(),
});
export type Broker = Replicated<typeof brokerSchema>;

/** `cross-idc`: the sync state set keeps a member outside the master's IDC. `all`: it is whatever the master says. */
export const brokerSetPolicySchema = z.enum(['cross-idc', 'all']);

export const brokerSetSchema = z.strictObject({
  key: groupKeySchema,
  cluster: clusterNameSchema,
  name: groupNameSchema,
  /** By id. */
  brokers: z.array(brokerSchema).transform((all) => new Map(all.map((broker) => [broker.id, broker]))),
  /** Above every id that was ever given out or adopted in this set. */
  nextBrokerId: countSchema,
  master: controllerIdSchema.nullable(),
  /** Only grows: with each election, when the master is lost, and when a broker reports a higher epoch. */
  masterEpoch: masterEpochSchema,
  /** Ids in ascending order: every one of them holds all that was acknowledged. */
  syncStateSet: syncStateSetSchema,
  syncStateSetEpoch: countSchema,
  /**
   * True if it is unknown which brokers have all acknowledged messages: they had ids or epochs before the
   * tier knew them, or the last members of the sync state set were removed. The next master is then chosen by
   * comparing the data of all brokers.
   */
  unproven: z.boolean(),
  policy: brokerSetPolicySchema,
  onShortage: onShortageSchema,
  /**
   * True if the policy wants a member outside the master's IDC and such a broker exists, but none is in the
   * sync state set.
   */
  degraded: z.boolean(),
  /** Silence after which the leader suspects its master, as far as the master's own periods allow. */
  detectionMs: detectionMsSchema,
  /** While no member of the sync state set is heard, any broker may be elected. Left out where that is off. */
  uncleanElection: z.literal(true).optional(),
  /** As read from the master's configuration: with a smaller sync state set the master refuses writes. */
  minInSyncReplicas: countSchema.optional(),
  /** Writes wait for a lost slave that has to stay in the sync state set. */
  isBlocked: z.literal(true).optional(),
});
export type BrokerSet = Replicated<typeof brokerSetSchema>;

// Its elections.

/** Why a set got another master, or lost its own. */
export const electionReasonSchema = z.enum([
  'firstMaster',
  /** The first election of a set whose brokers had ids or epochs before the tier knew them. */
  'adoption',
  'masterLost',
  /** The set had no master, and a member of its sync state set has returned. */
  'masterBack',
  'operator',
  'drill',
  /** A broker was seen in an epoch above ours. */
  'epochAhead',
]);
export type ElectionReason = Replicated<typeof electionReasonSchema>;

export const brokerCandidateSchema = z.strictObject({
  id: controllerIdSchema,
  site: siteOrNoneSchema,
  /** Null where it could not be asked. */
  epoch: z.int().nullable(),
  maxOffset: offsetSchema.nullable(),
  chosen: z.boolean(),
  detail: detailSchema,
});
export type BrokerCandidate = Replicated<typeof brokerCandidateSchema>;

/** An election, or a master lost without a successor. */
export const brokerSetRecordSchema = z.strictObject({
  id: recordIdSchema,
  name: groupNameSchema,
  cluster: clusterNameSchema,
  reason: electionReasonSchema,
  masterEpoch: masterEpochSchema,
  from: controllerIdSchema.nullable(),
  /** Null: nobody could be elected. */
  to: controllerIdSchema.nullable(),
  by: textSchema,
  /** An operator accepted the loss of writes. */
  unsafe: z.boolean(),
  evidence: z.array(historyEvidenceSchema),
  candidates: z.array(brokerCandidateSchema),
  predictedLossBytes: offsetSchema.nullable(),
  steps: z.array(historyStepSchema),
  wallMs: wallMsSchema,
});
export type BrokerSetRecord = Replicated<typeof brokerSetRecordSchema>;

// The NameServer's registrations.

/**
 * RocketMQ's `DataVersion` of a broker's topic table. Two are equal if all fields are. `stateVersion` is the
 * master epoch.
 */
export const dataVersionSchema = z.strictObject({
  stateVersion: z.int(),
  timestamp: z.int(),
  counter: z.int(),
});
export type DataVersion = Replicated<typeof dataVersionSchema>;

/** The id of a DLedger broker that has no role yet. */
export const NO_ROLE_ID = -1;
const registeredIdSchema = z.int().min(NO_ROLE_ID);

const reportedShape = {
  cluster: clusterNameSchema,
  name: groupNameSchema,
  address: brokerAddressSchema,
  haAddress: z.string().max(LIMITS.opaqueCharacters),
  /** By its zone, else by address ranges. */
  site: siteOrNoneSchema,
  zone: z.string().max(LIMITS.opaqueCharacters).nullable(),
  /** Ordinal of its RocketMQ release. */
  version: countSchema,
  timeoutMs: countSchema,
  dataVersion: dataVersionSchema,
};

/** What a registration (103) says of the broker itself. */
export const registrationHeadSchema = z.strictObject({
  ...reportedShape,
  /** 0: the master. */
  brokerId: registeredIdSchema,
  /** Null if the broker's release does not have this setting. */
  enableActingMaster: z.boolean().nullable(),
});

/** One broker process, as it registered itself at the NameServer (request 103). Keyed by address. */
export const registrationSchema = z.strictObject({
  ...reportedShape,
  /** 0 is the master. Null if another broker has taken this one's id since it registered. */
  brokerId: registeredIdSchema.nullable(),
  /**
   * True once all parts of its last registration are applied. Otherwise its next registration counts as
   * changed.
   */
  complete: z.boolean(),
});
export type Registration = Replicated<typeof registrationSchema>;

/** Topics that a broker registers and that are in no route. */
export const leftOutSchema = z.strictObject({
  count: z.int().min(1),
  /** The first few, each by the beginning of its name. */
  named: z
    .array(z.strictObject({ topic: textSchema, why: z.enum(['name', 'settings', 'staticQueues', 'noRoom']) }))
    .max(LIMITS.leftOutTopicsNamed),
});
export type LeftOut = Replicated<typeof leftOutSchema>;
export type LeftOutTopic = LeftOut['named'][number];

/**
 * The topics of a set that were changed or removed recently. A node can skip comparing any other topic that
 * it has compared before.
 */
const rewritesSchema = z.strictObject({
  /** Log index from which they are counted. */
  sinceIndex: countSchema,
  count: countSchema,
  /** Hashes of their names, newest last. */
  latest: z.array(countSchema).max(LIMITS.rewritesPerSet),
});

/** A broker set as routes show it: exists as long as one of its brokers is registered. */
export const namedSetSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: groupNameSchema,
  /** Id to address; 0 is the master. */
  addresses: z.array(z.tuple([registeredIdSchema, brokerAddressSchema])).transform((pairs) => new Map(pairs)),
  enableActingMaster: z.boolean(),
  /**
   * `wiped` (request 205) lasts until it is added again or the master restarts. `added` (327) lasts until the
   * set's topics change.
   */
  writePermission: z.enum(['asRegistered', 'wiped', 'added']),
  /** Topics that list it. */
  topics: countSchema,
  rewrites: rewritesSchema.optional(),
  leftOut: leftOutSchema.optional(),
});
export type NamedSet = Replicated<typeof namedSetSchema>;

// Topics of registered sets.

const queueNumbers = {
  readQueues: javaIntSchema,
  writeQueues: javaIntSchema,
  /**
   * RocketMQ's bits, as registered: 8 priority, 4 read, 2 write, 1 inherit. The set's `writePermission` is
   * applied only in routes.
   */
  permission: javaIntSchema,
  sysFlag: javaIntSchema,
};

/** A topic's queue counts and permission on one broker set. Topics with equal values share one object. */
export const setQueuesSchema = z.strictObject({ name: groupNameSchema, ...queueNumbers });
export type SetQueues = Replicated<typeof setQueuesSchema>;

/** A key that is equal for equal queue settings. */
export const kindKey = ({ name, readQueues, writeQueues, permission, sysFlag }: SetQueues): string =>
  `${name}/${readQueues}/${writeQueues}/${permission}/${sysFlag}`;

/** Topics that are alike on one broker set, as commands carry them. */
export const alikeTopicsSchema = z.strictObject({
  ...queueNumbers,
  topics: z.array(rocketmqTopicSchema).min(1),
});
export type AlikeTopics = Replicated<typeof alikeTopicsSchema>;

const staticPart = {
  scope: z.string().max(LIMITS.opaqueCharacters),
  totalQueues: countSchema,
  epoch: z.int(),
  /** Pairs of logical and physical queue. */
  queues: z.array(z.tuple([countSchema, countSchema])).max(LIMITS.staticQueuesPerTopic),
};

/** The part of a static topic that one broker set holds. */
export const staticQueuesSchema = z.strictObject({ name: groupNameSchema, ...staticPart });
export type StaticQueues = Replicated<typeof staticQueuesSchema>;

/** The part of a static topic, as the registering broker reports it. */
export const staticTopicSchema = z.strictObject({ topic: rocketmqTopicSchema, ...staticPart });
export type StaticTopic = Replicated<typeof staticTopicSchema>;

/** Where a topic's clients write and read; `routing/topic-route.ts` has what each rule does. */
export const topicNearSchema = z.enum(['client', 'prefer', 'strict', 'everywhere']);
export type TopicNear = Replicated<typeof topicNearSchema>;

/** Key of the rule for topics that have none of their own. */
export const EVERY_TOPIC = '*';

/** The key-values in which `mqadmin` stores the queues of ordered topics. */
export const ORDER_TOPIC_NAMESPACE = 'ORDER_TOPIC_CONFIG';

// Topics that the tier keeps.

const queueCountSchema = z.int().min(1).max(LIMITS.queuesPerTopic);

/** A topic as an operator has declared it. The governance worker gives it to the master of each of its sets. */
export const declaredTopicSchema = z.strictObject({
  name: rocketmqTopicSchema,
  queues: z
    .array(
      z.strictObject({ set: groupNameSchema, readQueues: queueCountSchema, writeQueues: queueCountSchema }),
    )
    .min(1)
    .max(LIMITS.groupsPerTopic),
  permission: z.enum(['read', 'write', 'readWrite']),
  order: z.boolean(),
  attributes: labelsSchema,
  owner: textSchema,
  labels: labelsSchema,
});
export type DeclaredTopic = Replicated<typeof declaredTopicSchema>;

/** Bits of a topic's `permission` at brokers and in routes. */
export const PERMISSION_BITS = { read: 4, write: 2, readWrite: 6 } as const;

const setLayoutSchema = z
  .array(z.strictObject({ group: groupNameSchema, readQueues: countSchema, writeQueues: countSchema }))
  .min(1)
  .max(LIMITS.groupsPerTopic);

export const rocketmqQueueChangeSchema = z.strictObject({
  name: rocketmqTopicSchema,
  from: setLayoutSchema,
  to: setLayoutSchema,
  /** Producers write to `from` while it prepares, and then to `to`. While it closes, brokers refuse writes to the old queues. */
  phase: z.enum(['preparing', 'draining', 'closing']),
  /** The log index at which the phase began. */
  sinceIndex: countSchema,
  /** True if the change was aborted. `to` is then the topic's original layout. */
  isReturning: z.boolean(),
});
export type RocketmqQueueChange = Replicated<typeof rocketmqQueueChangeSchema>;
