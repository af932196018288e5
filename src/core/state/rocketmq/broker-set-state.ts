/**
 * The replicated state for RocketMQ. As a Controller, pollux stores broker sets with their ids, epochs and sync
 * state sets. As a NameServer, it stores registrations and their topics. The two are linked: an election changes
 * the registered master in the same commit. A brokerName is unique over all clusters, and is the key of every map
 * here.
 */
import { z } from 'zod';
import { LOCKOUT_CAUSES } from '../../broker-config/acl.ts';
import { MAX_EPOCH } from '../../primitives/identifiers.ts';
import { LIMITS } from '../../primitives/limits.ts';
import { offsetSetShape } from '../settled-offsets.ts';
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

/** A Java `int`, as RocketMQ's protocol carries it. */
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

/** The settings that predictions need, as the governance worker has read them from a running broker. */
export const brokerSettingsSchema = z.strictObject({
  /** The broker's `inSyncReplicas` if it has `allAckInSyncStateSet=false`. Null if it waits for its sync state set. */
  fixedCopies: countSchema.nullable(),
  /** The broker's `channelExpiredTimeout`: how long it keeps a consumer that sends no heartbeats. */
  channelExpiredMs: countSchema,
});

const lackedNamesSchema = z.strictObject({
  count: z.int().min(1),
  named: z.array(textSchema).max(LIMITS.lackedNamesPerBroker),
});
export type LackedNames = Replicated<typeof lackedNamesSchema>;

/** What the governance worker has found that a broker would lack as the master; see `readiness.ts`. */
export const recordedGapsSchema = z.strictObject({
  /** The ACL users that the set has served, and this broker would refuse. They stay recorded if it is elected. */
  lockouts: z
    .array(z.strictObject({ user: textSchema, cause: z.enum(LOCKOUT_CAUSES) }))
    .min(1)
    .max(LIMITS.lockoutsPerBroker)
    .optional(),
  /** The broker has ACL, and the master has none. */
  hasAclAlone: z.literal(true).optional(),
  topics: lackedNamesSchema.optional(),
  groups: lackedNamesSchema.optional(),
  /** Set only if the disk of the commit log is nearly full. */
  diskPercent: z.int().min(0).max(100).optional(),
  /** The broker's refusal of a request that its master answers. */
  unread: textSchema.optional(),
});
export type RecordedGaps = Replicated<typeof recordedGapsSchema>;

/** The point from which a slave's log may differ from its master's; see `forks.ts`. */
const forkSchema = z.strictObject({
  /** The epoch whose election forked the logs. */
  masterEpoch: masterEpochSchema,
  /** The logs agree at least up to this offset. */
  offset: offsetSchema,
  /** Whether the epoch files may fail to show the fork. Otherwise the slave waits only until its tail is measured. */
  mayBeHidden: z.boolean(),
  /** Set if another election may have forked the logs too, so that the start of `masterEpoch` proves nothing. */
  isRepeated: z.literal(true).optional(),
  /** Set for the master that the election replaced, until its tail is in the history. */
  measuresTail: z.literal(true).optional(),
  /**
   * Set if a replaced tier may have acknowledged the slave's tail, so that only a person may discard it. The value is
   * the last epoch that the elected broker had.
   */
  retainedAfterEpoch: masterEpochSchema.optional(),
  /** Whether the slave would truncate its tail at the current master. Left out until the leader has checked that. */
  verdict: z.enum(['truncates', 'diverged']).optional(),
});
export type Fork = Replicated<typeof forkSchema>;

/** The least that a broker's log must reach to hold all acknowledged messages; see `floors.ts`. */
export const floorSchema = z.strictObject({
  /** The master epoch to which the floor belongs. */
  masterEpoch: masterEpochSchema,
  /** The highest offset that the master is known to have confirmed. */
  offset: offsetSchema,
  /** An epoch that every member has in its epoch file. A log that ends in an earlier epoch is old, however long it is. */
  logEpoch: masterEpochSchema,
  /** Set if the election has taken the floor over from the previous epoch, and the new master has not reported yet. */
  isInherited: z.literal(true).optional(),
});
export type Floor = Replicated<typeof floorSchema>;

/** One process of a broker set, by the id that the controller gave it. */
const brokerSchema = z.strictObject({
  /** The broker's id: at least 1, and never reused. Id 0 means "the master" and exists only in registrations. */
  id: controllerIdSchema,
  /**
   * The `host:port` that clients use. Empty while it is unknown, or after another broker took the address.
   */
  address: z.string(),
  /** The replication address from the broker's registration. Null until it has registered. */
  haAddress: z.string().nullable(),
  /** The broker's IDC, from its zone or else from the configured address ranges. Null if neither gives one. */
  site: siteOrNoneSchema,
  /**
   * The check code with which the broker applied for its id. Null if it had the id before pollux was its
   * Controller.
   */
  registerCheckCode: z.string().nullable(),
  /** Set if the broker's last heartbeat showed that pollux's plug-in runs in it, and guards its acknowledgements. */
  hasPlugIn: z.literal(true).optional(),
  /** Set if that plug-in hands the master's role over: it holds sends for an election, forwards them, and takes forwarded ones. */
  handsOver: z.literal(true).optional(),
  /** Set while the broker may have a raised `transactionTimeOut`, which has to be restored by this time. */
  checksSuspendedUntilWallMs: wallMsSchema.optional(),
  /** The broker's own `minInSyncReplicas` setting, if it is known. */
  minInSyncReplicas: countSchema.optional(),
  /** Absent until the broker's settings have been read. */
  settings: brokerSettingsSchema.optional(),
  fork: forkSchema.optional(),
  gaps: recordedGapsSchema.optional(),
});
export type Broker = Replicated<typeof brokerSchema>;

/**
 * `cross-idc`: the sync state set keeps a member outside the master's IDC. `all`: pollux accepts any set that the
 * master proposes.
 */
export const brokerSetPolicySchema = z.enum(['cross-idc', 'all']);

export const brokerSetSchema = z.strictObject({
  key: groupKeySchema,
  cluster: clusterNameSchema,
  name: groupNameSchema,
  /** The set's brokers, by id. */
  brokers: z.array(brokerSchema).transform((all) => new Map(all.map((broker) => [broker.id, broker]))),
  /** The next broker id to assign. It is above every id that this set has ever had. */
  nextBrokerId: countSchema,
  master: controllerIdSchema.nullable(),
  /** The master epoch rises with each election, when the master is lost, and when a broker reports a higher epoch. */
  masterEpoch: masterEpochSchema,
  /** The ids of the brokers that hold all acknowledged messages, in ascending order. */
  syncStateSet: syncStateSetSchema,
  syncStateSetEpoch: countSchema,
  /**
   * True if it is unknown which brokers have all acknowledged messages: they had ids or epochs before pollux was
   * their Controller, or the last members of the sync state set were removed. The next master is then chosen by
   * comparing the data of all brokers.
   */
  unproven: z.boolean(),
  /** Set if the set comes from a backup. Its elections are above this epoch (`restored-epochs.ts`). */
  restoredEpoch: masterEpochSchema.optional(),
  policy: brokerSetPolicySchema,
  onShortage: onShortageSchema,
  /**
   * True if the policy wants a member outside the master's IDC and such a broker exists, but none is in the
   * sync state set.
   */
  degraded: z.boolean(),
  /**
   * How long the master may be silent before it is suspected. Its own heartbeat period and timeout can override
   * this.
   */
  detectionMs: detectionMsSchema,
  /** If set, any broker may be elected while no member of the sync state set is alive. */
  uncleanElection: z.literal(true).optional(),
  /** The master's `minInSyncReplicas` setting. With a smaller sync state set the master refuses writes. */
  minInSyncReplicas: countSchema.optional(),
  /** The master's `inSyncReplicas`, if it waits for that many copies and not for its sync state set. At least 2. */
  fixedCopies: countSchema.optional(),
  /** Set while the leader finds that the master takes no writes, for a reason that this state does not show. */
  isBlocked: z.literal(true).optional(),
  floor: floorSchema.optional(),
  /**
   * Set if consumers may have read messages that the master's log lacks; see `unclean-epochs.ts`. `leftBehind`: the
   * brokers that may still hold such messages.
   */
  uncleanEpoch: z.strictObject({ leftBehind: syncStateSetSchema }).optional(),
});
export type BrokerSet = Replicated<typeof brokerSetSchema>;

// The elections of broker sets.

/** Why a set got another master, or lost its own. */
export const electionReasonSchema = z.enum([
  'firstMaster',
  /** The first election of a set whose brokers had ids or epochs before pollux was their Controller. */
  'adoption',
  'masterLost',
  /** The set had no master, and a member of its sync state set has returned. */
  'masterBack',
  'operator',
  'drill',
  /** A broker reported a master epoch above the one that pollux has committed. */
  'epochAhead',
  /** The running master was being stopped, or could not go on. Only a master with `handsOver` is replaced for that. */
  'handover',
]);
export type ElectionReason = Replicated<typeof electionReasonSchema>;

export const brokerCandidateSchema = z.strictObject({
  id: controllerIdSchema,
  site: siteOrNoneSchema,
  /** The master epoch that the broker reported. Null if the broker could not be asked. */
  epoch: z.int().nullable(),
  maxOffset: offsetSchema.nullable(),
  chosen: z.boolean(),
  detail: detailSchema,
});
export type BrokerCandidate = Replicated<typeof brokerCandidateSchema>;

/**
 * What an election did to acknowledged messages. `none`: it provably lost none. `unknown`: the old master may have
 * acknowledged any number of messages that its successor lacks.
 */
export const electionLossSchema = z.enum(['none', 'unknown']);
export type ElectionLoss = Replicated<typeof electionLossSchema>;

/** An election, or a master lost without a successor. */
export const brokerSetRecordSchema = z.strictObject({
  id: recordIdSchema,
  name: groupNameSchema,
  cluster: clusterNameSchema,
  reason: electionReasonSchema,
  masterEpoch: masterEpochSchema,
  from: controllerIdSchema.nullable(),
  /** The id of the new master. Null if no broker could be elected. */
  to: controllerIdSchema.nullable(),
  by: textSchema,
  /** The election could lose messages: an operator accepted that, or every member had lost some already. */
  unsafe: z.boolean(),
  evidence: z.array(historyEvidenceSchema),
  candidates: z.array(brokerCandidateSchema),
  predictedLossBytes: offsetSchema.nullable(),
  /** Left out if `predictedLossBytes` is all that is known. */
  loss: electionLossSchema.optional(),
  /** The bytes that the old master held beyond the start of this epoch when it returned. */
  tailBytes: offsetSchema.optional(),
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
  /** The broker's IDC, from its zone or else from the configured address ranges. */
  site: siteOrNoneSchema,
  zone: z.string().max(LIMITS.opaqueCharacters).nullable(),
  /** The ordinal of the broker's RocketMQ release. */
  version: countSchema,
  timeoutMs: countSchema,
  dataVersion: dataVersionSchema,
};

/** The fields of a registration (request 103) that describe the broker itself, without its topics. */
export const registrationHeadSchema = z.strictObject({
  ...reportedShape,
  /** The id that the broker registers with. 0 means the master. */
  brokerId: registeredIdSchema,
  /** Null if the broker's release does not have this setting. */
  enableActingMaster: z.boolean().nullable(),
});

/** One broker process, as it registered itself at the NameServer (request 103). Keyed by address. */
export const registrationSchema = z.strictObject({
  ...reportedShape,
  /** The broker's id in routes; 0 is the master. Null if another broker has taken the id since this registration. */
  brokerId: registeredIdSchema.nullable(),
  /**
   * True once all parts of its last registration are applied. Otherwise its next registration counts as
   * changed.
   */
  complete: z.boolean(),
});
export type Registration = Replicated<typeof registrationSchema>;

/** Topics that a broker registers but pollux could not store, so that they are missing from the routes. */
export const leftOutSchema = z.strictObject({
  count: z.int().min(1),
  /** The first few of these topics, with long names truncated, and why each was left out. */
  named: z
    .array(z.strictObject({ topic: textSchema, why: z.enum(['name', 'settings', 'staticQueues', 'noRoom']) }))
    .max(LIMITS.leftOutTopicsNamed),
});
export type LeftOut = Replicated<typeof leftOutSchema>;
export type LeftOutTopic = LeftOut['named'][number];

/**
 * A short log of the set's topics that were recently changed or removed. When a broker registers again, a node need
 * not compare unchanged topics with the state, unless they are in this log.
 */
const rewritesSchema = z.strictObject({
  /** The Raft log index at which `count` started. */
  sinceIndex: countSchema,
  count: countSchema,
  /** The name hashes of the most recently changed or removed topics, newest last. */
  latest: z.array(countSchema).max(LIMITS.rewritesPerSet),
});

/** A broker set as routes show it: exists as long as one of its brokers is registered. */
export const namedSetSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: groupNameSchema,
  /** The brokers' addresses by broker id. Id 0 is the master. */
  addresses: z.array(z.tuple([registeredIdSchema, brokerAddressSchema])).transform((pairs) => new Map(pairs)),
  enableActingMaster: z.boolean(),
  /**
   * An operator's override of the set's write permission. `wiped` (`mqadmin wipeWritePerm`) lasts until the
   * permission is added again or the master restarts. `added` (`mqadmin addWritePerm`) lasts until the set's topics
   * change.
   */
  writePermission: z.enum(['asRegistered', 'wiped', 'added']),
  /** The number of topics that have queues on this set. */
  topics: countSchema,
  rewrites: rewritesSchema.optional(),
  leftOut: leftOutSchema.optional(),
});
export type NamedSet = Replicated<typeof namedSetSchema>;

/** An IP address from which the broker with that `address` connects; see `inherited-hosts.ts`. */
export const inheritedHostSchema = z.strictObject({
  address: brokerAddressSchema,
  host: brokerAddressSchema,
});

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

/** Topics with the same queue counts and permission on one broker set, grouped to keep commands small. */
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

/** A topic's nearness rule: whether its clients stay within their own IDC. `routing/topic-route.ts` has the details. */
export const topicNearSchema = z.enum(['client', 'prefer', 'strict', 'everywhere']);
export type TopicNear = Replicated<typeof topicNearSchema>;

/** The key in `topicNears` of the default nearness rule, for topics that have none of their own. */
export const EVERY_TOPIC = '*';

/** The key-values in which `mqadmin` stores the queues of ordered topics. */
export const ORDER_TOPIC_NAMESPACE = 'ORDER_TOPIC_CONFIG';

// Topics that operators declare in pollux.

const queueCountSchema = z.int().min(1).max(LIMITS.queuesPerTopic);

/** A topic as an operator has declared it. The governance worker creates it on the master of each of its sets. */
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
  /** While this is set, the topic is read-only. The leader removes it once its time has come. */
  writeStop: z.strictObject({ untilWallMs: wallMsSchema, by: textSchema }).optional(),
  /** When the last change that removed queues ended. The present queues lack some earlier messages. */
  completeSinceWallMs: wallMsSchema.optional(),
});
export type DeclaredTopic = Replicated<typeof declaredTopicSchema>;

/** The dead letters that were resent or dropped. A broker cannot delete single messages, so the tier remembers them. */
export const settledLettersSchema = z.strictObject({
  set: groupNameSchema,
  consumerGroup: textSchema,
  ...offsetSetShape,
  /** When the last of these letters was stored. Another time at its offset shows that the queue was made anew. */
  lastStoredWallMs: wallMsSchema,
});
export type SettledLetters = Replicated<typeof settledLettersSchema>;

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
  /**
   * `preparing`: producers still write to the queues of `from`. `draining`: they write to those of `to`. `closing`:
   * brokers also refuse writes to the old queues.
   */
  phase: z.enum(['preparing', 'draining', 'closing']),
  /** The log index at which the phase began. */
  sinceIndex: countSchema,
  /** True if the change was aborted. `to` is then the topic's original layout. */
  isReturning: z.boolean(),
});
export type RocketmqQueueChange = Replicated<typeof rocketmqQueueChangeSchema>;
