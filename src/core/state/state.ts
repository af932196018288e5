/**
 * The replicated state. Committed commands change it and nothing else does, so that it is equal on every node at
 * the same log index. Heartbeats, answer times and offsets of running servers are not part of it: each node keeps
 * those in memory.
 *
 * Each value has one schema. Its type is inferred from that, and a snapshot is read with it. `STATE_FIELDS` lists
 * all fields.
 */

import { z } from 'zod';
import { GROUP_SELECTOR, ROLES, WHOLE_SCOPE } from '../access/roles.ts';
import { epoch, NAME_PATTERN, type Term, term } from '../primitives/identifiers.ts';
import { LIMITS } from '../primitives/limits.ts';
import { applicationSchema } from './applications/application.ts';
import { NOTIFICATION_FIELDS } from './applications/notifications.ts';
import { orphanKey, orphanSchema } from './applications/orphan.ts';
import { requestSchema } from './applications/request.ts';
import { laneRecordSchema, serviceHostSchema } from './applications/service.ts';
import { groupAccessSchema } from './groups/access-state.ts';
import { asFoundShape, sealedLoginSchema } from './groups/as-found.ts';
import { fromSentinelsSchema } from './groups/from-sentinels.ts';
import {
  checkpointSchema,
  replicaListSchema,
  restoreCutSchema,
  retainedSchema,
} from './groups/restart-state.ts';
import { replicaMarksShape, serverTaskSchema } from './groups/server-change-state.ts';
import { memoryLimitSchema, pendingAlignmentSchema, serverNotesSchema } from './groups/server-notes-state.ts';
import { type GroupSettings, groupSettingsShape } from './groups/settings.ts';
import { userRecordSchema } from './groups/user-record.ts';
import { BROKER_SET_FIELDS } from './rocketmq/broker-set-snapshot.ts';
import { settledLettersSchema } from './rocketmq/broker-set-state.ts';
import { reportRowSchema, reportSchema, scheduleSchema } from './rotations/report-state.ts';
import {
  closedIdcSchema,
  drillMoveSchema,
  drillSchema,
  movableKey,
  returnRuleSchema,
} from './site-moves/drill-state.ts';
import { list, pairs, SMALL_MEMBER_BYTES, type StateField, single, valuesBy, whole } from './state-field.ts';
import {
  addressSchema,
  clusterNameSchema,
  consumerGroupNameSchema,
  countSchema,
  detailSchema,
  epochSchema,
  featureLevelSchema,
  groupKeySchema,
  groupNameSchema,
  historyEvidenceSchema,
  historyStepSchema,
  incarnationSchema,
  ipSchema,
  labelsSchema,
  lineageSchema,
  nodeNameSchema,
  offsetSchema,
  opaqueSchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
  topicNameSchema,
  wallMsSchema,
} from './state-parts.ts';
import { kafkaNoteSchema, settledOnKafkaSchema } from './tier/kafka-notes.ts';
import { predecessorsSchema, successorSchema } from './tier/succession-state.ts';

// The tier itself.

export const siteSchema = z.strictObject({ name: siteNameSchema, kind: z.enum(['idc', 'witness']) });
export type Site = Replicated<typeof siteSchema>;

/** Where a node's listeners other than HTTP are reached. */
export const memberAddressesSchema = z.strictObject({
  peer: addressSchema,
  sentinel: addressSchema.optional(),
  rocketmq: addressSchema.optional(),
});

export const foundingMemberSchema = z.strictObject({
  name: nodeNameSchema,
  site: siteNameSchema,
  httpUrl: z.string().max(LIMITS.opaqueCharacters),
});

export const tierMemberSchema = foundingMemberSchema.extend({
  /** Recorded by the first change of members. Until then each node takes addresses from its configuration file. */
  addresses: memberAddressesSchema.optional(),
  /** The node is catching up, and does not vote yet. */
  isLearner: z.literal(true).optional(),
  /**
   * The log index at which the node was added, or its machine replaced. A process admitted earlier is a former one.
   * Founders get 0 at the first change of members.
   */
  sinceIndex: countSchema.optional(),
});
export type TierMember = Replicated<typeof tierMemberSchema>;

export const grantSchema = z.strictObject({
  role: z.enum(ROLES),
  scope: z
    .array(z.union([z.literal(WHOLE_SCOPE), groupKeySchema, textSchema.regex(GROUP_SELECTOR)]))
    .max(LIMITS.namesPerScope),
  expiresWallMs: wallMsSchema.nullable(),
});

export const operatorTokenSchema = z.strictObject({
  id: opaqueSchema,
  sha256: opaqueSchema,
  /** Part of the released format, and without meaning. The token's role is in `grant`. */
  role: z.literal('operator'),
  /** Absent for an admin's token that never expires, which is all that earlier releases know. */
  grant: grantSchema.optional(),
  createdWallMs: wallMsSchema,
});
export type OperatorToken = Replicated<typeof operatorTokenSchema>;

// Broker groups.

/** Named addresses of one replica, `host:port`. Clients get `announced` where set, else `client`. */
const endpointsSchema = z.strictObject({
  client: addressSchema,
  replication: addressSchema,
  announced: addressSchema.nullable(),
});
export type Endpoints = Replicated<typeof endpointsSchema>;

export const declaredReplicaSchema = z.strictObject({
  id: replicaIdSchema,
  site: siteNameSchema,
  endpoints: endpointsSchema,
  /** Breaks ties between equally synchronised candidates; lower is preferred. */
  priority: z.int(),
});

export const accountsVersionSchema = z.literal([1, 2]);

export const unknownServerKindSchema = z.enum(['otherServer', 'otherTier']);

export const resolvedAddressSchema = z.strictObject({
  ip: ipSchema,
  /** The process that has this address. Null if the group's servers no longer agree with the nodes about addresses. */
  incarnation: incarnationSchema.nullable(),
});

const replicaSchema = declaredReplicaSchema.extend({
  /** Set while an unknown server answers at this replica's address (`groups/unknown-servers.ts`). */
  stranger: unknownServerKindSchema.optional(),
  /** Set beside `stranger` while the server carries the mark of a tier that succeeds this one (`tier/succession.ts`). */
  isOfSuccessor: z.literal(true).optional(),
  /**
   * The process (run id) that pollux has fenced and admitted. After a restart the server cannot vouch for
   * acknowledged writes in a failover, until it is admitted again.
   */
  incarnation: incarnationSchema.nullable(),
  /** The version of pollux's accounts in the server's file (`groups/accounts.ts`). Absent means 1. */
  accountsVersion: accountsVersionSchema.optional(),
  /** The IP address behind the server's host name (`groups/resolved-addresses.ts`). */
  resolved: resolvedAddressSchema.optional(),
  notes: serverNotesSchema.optional(),
  pendingAlignment: pendingAlignmentSchema.optional(),
  ...replicaMarksShape,
});
export type Replica = Replicated<typeof replicaSchema>;

/** A server that is being added to a group, or was removed from it. It is not probed, and failovers ignore it. */
const pendingServerSchema = z.strictObject({
  server: replicaSchema,
  requestedWallMs: wallMsSchema,
  task: serverTaskSchema,
});
export type PendingServer = Replicated<typeof pendingServerSchema>;

/** The sync set members that are about to be disconnected, and how many (`k`) of the others must acknowledge. */
export const leavingMembersSchema = z.strictObject({ replicas: replicaListSchema, k: countSchema });

/**
 * How many members of a sync set must acknowledge a write in addition to the master: any `k`, or all. New
 * rules are always `anyOf`. `allOf` is still read, and only `acknowledgingCount` handles it.
 */
export const syncRuleSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('anyOf'), k: countSchema }),
  z.strictObject({ kind: z.literal('allOf') }),
]);
export type SyncRule = Replicated<typeof syncRuleSchema>;

export const replicaIncarnationSchema = z.strictObject({
  replica: replicaIdSchema,
  incarnation: incarnationSchema,
});
export type ReplicaIncarnation = Replicated<typeof replicaIncarnationSchema>;

export const syncSetMemberSchema = replicaIncarnationSchema.extend({
  /** True once this process was seen to hold everything of the epochs before its set's epoch. */
  caughtUp: z.boolean(),
});
export type SyncSetMember = Replicated<typeof syncSetMemberSchema>;

/** A sync set: the slaves that may acknowledge writes, and how many of them a write needs. */
const syncSetSchema = z.strictObject({
  version: countSchema,
  epoch: epochSchema,
  members: z.array(syncSetMemberSchema),
  rule: syncRuleSchema,
  author: z.literal('pollux'),
  /** True while the rule is weaker than the policy asks for (`onShortage: degrade`). */
  degraded: z.boolean(),
  /**
   * Members that are about to leave, and the rule without them. The master's `min-replicas-to-write` may already be
   * lowered to that rule, so a promotion must be safe under it too.
   */
  leaving: leavingMembersSchema.optional(),
});
export type SyncSet = Replicated<typeof syncSetSchema>;

/** A group's capabilities, equal for all groups. They remain because the log, snapshots and HTTP API carry them. */
export const capabilitiesSchema = z.strictObject({
  canRevoke: z.literal(true),
  syncSetAuthor: z.literal('pollux'),
});
export const CAPABILITIES: Replicated<typeof capabilitiesSchema> = {
  canRevoke: true,
  syncSetAuthor: 'pollux',
};

export const brokerKindSchema = z.enum(['redis', 'http']);
export type BrokerGroupKind = Replicated<typeof brokerKindSchema>;

export type WritePolicy = GroupSettings['policy'];

export const fencingReasonSchema = z.enum([
  'adoption',
  'masterLost',
  'masterRestarted',
  'switchover',
  'operatorFailover',
  'promotionFailed',
  /** Another tool changed the master of a watch-only group. */
  'observed',
]);
export type FencingReason = Replicated<typeof fencingReasonSchema>;

/** The chosen candidate: its process, and the replication position that was read after it was fenced. */
const candidacyShape = {
  candidate: replicaIdSchema,
  incarnation: incarnationSchema,
  cut: offsetSchema,
  cutLineage: lineageSchema,
  /** The epoch or aborted promotion that wrote the candidate's last byte, before offset `cut`. Null if unknown. */
  cutEpoch: epochSchema.nullable(),
};

/**
 * A group's failover phase. It is committed before the leader acts on it, so that a new leader can resume.
 * `recordId` names the history record.
 */
const groupPhaseSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('active') }),
  z.strictObject({
    kind: z.literal('fencing'),
    epoch: epochSchema,
    reason: fencingReasonSchema,
    recordId: recordIdSchema,
    /** The server that an operator wants as master, if any. It is chosen only if it is fully caught up. */
    preferred: replicaIdSchema.nullable(),
    /** True if an operator allows promoting a slave that is not proven to have every acknowledged write. */
    unsafe: z.boolean(),
  }),
  z.strictObject({
    kind: z.literal('promoting'),
    epoch: epochSchema,
    reason: fencingReasonSchema,
    recordId: recordIdSchema,
    ...candidacyShape,
  }),
]);
export type GroupPhase = Replicated<typeof groupPhaseSchema>;

/**
 * A promotion that was committed but never became active. Its candidate may have become a master anyway, and its
 * members may have replicated from it. Each of these processes was fenced, and then found to have the replication
 * id `cutLineage` and an offset of at most `cut`.
 */
const abortedPromotionSchema = z.strictObject({
  epoch: epochSchema,
  ...candidacyShape,
  members: z.array(replicaIncarnationSchema),
  /** The replication id that the candidate started as master. Null until a server with that id has been seen. */
  lineage: lineageSchema.nullable(),
});
export type AbortedPromotion = Replicated<typeof abortedPromotionSchema>;

/**
 * The record of a past or current epoch. A returning server's replication history is compared with these
 * records. An aborted promotion gets a record once a later epoch continues its stream. An epoch has a second
 * record if its master changed its replication id.
 */
const epochRecordSchema = z.strictObject({
  epoch: epochSchema,
  master: replicaIdSchema,
  incarnation: incarnationSchema,
  lineage: lineageSchema,
  /** The offset, under the previous replication id, at which this epoch or this new replication id began. */
  cut: offsetSchema,
});
export type EpochRecord = Replicated<typeof epochRecordSchema>;

/** The fields that a group takes unchanged from its declaration. */
const declaredShape = {
  cluster: clusterNameSchema,
  name: groupNameSchema,
  kind: brokerKindSchema,
  /**
   * True if another tool controls the group. pollux evaluates it like any other group and records what it
   * would have done, but changes nothing. Its epochs and sync sets are only observed.
   */
  watchOnly: z.boolean(),
  ...groupSettingsShape,
  owner: textSchema,
  labels: labelsSchema,
  fromSentinels: fromSentinelsSchema.optional(),
  access: groupAccessSchema.optional(),
};

export const groupDeclarationShape = {
  ...declaredShape,
  replicas: z.array(declaredReplicaSchema).min(1),
  /** Which replica is to be the first master; null: the one that is a master now, or holds the data. */
  preferredMaster: replicaIdSchema.nullable(),
};

/**
 * What a backup knew of a group: the replication ids of its epochs, oldest first, and as `rank` its last sync set
 * version (for brokers over HTTP, its epoch).
 */
export const restoredEpochsSchema = z.strictObject({
  rank: countSchema,
  lineages: z.array(lineageSchema).max(LIMITS.epochsPerGroup),
  /** The servers whose files still held the accounts of the first release, with the same passwords on all servers. */
  withSharedAccounts: z.array(replicaIdSchema).max(LIMITS.replicasPerGroup).optional(),
  retained: replicaListSchema.optional(),
  /** The master at the time of the backup. It proves nothing, and only appears in the event `+switch-master`. */
  master: replicaIdSchema.optional(),
});
export type RestoredEpochs = Replicated<typeof restoredEpochsSchema>;

/** A program that reads from a Redis group without being a member of it (`groups/readers.ts`). */
export const readerSchema = z.strictObject({
  name: z.string().max(LIMITS.readerNameCharacters).regex(NAME_PATTERN),
  /**
   * `replica`: a Redis server that pollux points at a slave with REPLICAOF. `stream`: a program that connects to a
   * slave and replicates by itself. `exporter`: a program that does not replicate.
   */
  role: z.enum(['replica', 'stream', 'exporter']),
  /** The reader's `host:port`. Null unless its role is `replica`. */
  address: addressSchema.nullable(),
  /**
   * The password of the reader's user, or for a replica, of pollux's login there. Encrypted with
   * `steeringSecret`.
   */
  sealedPassword: z.string().max(LIMITS.sealedReaderCharacters).nullable(),
  /** A replica's master and replication login before pollux repointed it. */
  sealedOrigin: z.string().max(LIMITS.sealedReaderCharacters).nullable(),
});
export type DeclaredReader = Replicated<typeof readerSchema>;

const brokerGroupSchema = z.strictObject({
  key: groupKeySchema,
  capabilities: capabilitiesSchema,
  ...declaredShape,
  replicas: z.array(replicaSchema),
  pendingServers: z.array(pendingServerSchema).optional(),
  /** The master's last known memory limit. A successor is promoted with at least this limit. */
  memoryLimit: memoryLimitSchema.optional(),
  /**
   * Absent if the group never had a reader. An empty list makes the leader delete the users of former
   * readers.
   */
  readers: z.array(readerSchema).optional(),
  /** The current or last active epoch, or `restoredEpoch` before the first. During a failover, `phase` has the next. */
  epoch: epochSchema,
  /** The master's id; null before the first epoch. During a failover it is still the old master. */
  master: replicaIdSchema.nullable(),
  phase: groupPhaseSchema,
  /** The sync sets in force, oldest first. A promotion must be safe under all of them; producers use the last. */
  syncSets: z.array(syncSetSchema),
  /**
   * The group's epoch records, newest last, bounded by LIMITS.epochsPerGroup. The field keeps its released
   * name.
   */
  reigns: z.array(epochRecordSchema),
  /** What the backup knew of the group. Set only if the group was restored from a backup. */
  restored: restoredEpochsSchema.optional(),
  /** The operator's ACL users; left out until they were read. */
  users: userRecordSchema.optional(),
  ...asFoundShape,
  /** Promotions aborted since the newest epoch, oldest first; bounded. */
  givenUp: z.array(abortedPromotionSchema),
  /**
   * The highest offset under the newest replication id that is known to be acknowledged. No server below it is
   * promoted.
   */
  floor: offsetSchema,
  checkpoint: checkpointSchema.optional(),
  retained: retainedSchema.optional(),
  restoreCut: restoreCutSchema.optional(),
  /**
   * Set by an automatic failover, which starts a cool-down of `cooldownMs`. Null before the first one, and
   * after an operator has acknowledged it or moved the master.
   */
  cooldown: z.strictObject({ recordId: recordIdSchema, sinceWallMs: wallMsSchema }).nullable(),
  /** The ACL users that a former master had and the present one lacks (`groups/lost-users.ts`). Never empty. */
  lostUsers: z.array(textSchema).optional(),
});
export type BrokerGroup = Replicated<typeof brokerGroupSchema>;

/** A removed group whose servers are getting their original configuration back (`groups/releases.ts`). */
const releaseSchema = z.strictObject({
  group: brokerGroupSchema,
  /** When the operator last asked to release the group. */
  requestedWallMs: wallMsSchema,
  /** For each replica in turn, a replication login that the master accepts; null until the master was asked. */
  logins: z.array(sealedLoginSchema).nullable(),
  givenBack: z.array(z.strictObject({ replica: replicaIdSchema, notes: z.array(detailSchema) })),
});
export type GroupRelease = Replicated<typeof releaseSchema>;

// Topics and consumer groups.

/** A topic's retention settings. `retentionOf` fills in the defaults. */
export const retentionSchema = z.strictObject({
  keepAcknowledgedMs: countSchema.max(LIMITS.longestRetentionMs).optional(),
  /** `maxAgeMs` and `maxBytes` drop messages whether or not they were read. */
  maxAgeMs: z.int().min(1).max(LIMITS.longestRetentionMs).optional(),
  maxBytes: z.int().min(1).optional(),
});

/** A topic's queue counts on each group. `writeQueues` is 0 only during a change of the topic's queues. */
export const queueLayoutSchema = z
  .array(z.strictObject({ group: groupKeySchema, readQueues: z.int().min(1), writeQueues: countSchema }))
  .min(1);

const queueChangeSchema = z.strictObject({
  from: queueLayoutSchema,
  to: queueLayoutSchema,
  /**
   * The queues that producers write to: those of `from` in `preparing`, none in `sealing`, and those of `to` in
   * `draining`, while consumers finish the old queues.
   */
  phase: z.enum(['preparing', 'sealing', 'draining']),
  /** The log index at which the phase began. */
  sinceIndex: countSchema,
  /** Set if the change is aborted. Once it is `returning`, it runs in reverse, and `to` is the original layout. */
  abort: z.enum(['requested', 'returning']).optional(),
  /** The rest is for a move to or from an external cluster. An unsafe one does not wait for the old side to close. */
  isUnsafe: z.literal(true).optional(),
  /** The consumer groups that have finished the old queues, and what the leader waits for. */
  passed: z.array(z.string()).optional(),
  waitsFor: z.array(detailSchema).optional(),
});
export type QueueChange = Replicated<typeof queueChangeSchema>;

/** See `tier/external-clusters.ts`. */
export const externalClusterSchema = z.strictObject({
  key: groupKeySchema,
  kind: z.enum(['kafka', 'rocketmq']),
  brokerSet: groupNameSchema.optional(),
  addresses: z.array(z.strictObject({ idc: siteNameSchema, address: addressSchema })).min(1),
  settledLetters: z.array(settledOnKafkaSchema).optional(),
});
export type ExternalCluster = Replicated<typeof externalClusterSchema>;

/** The consumer groups that exist at a topic's external cluster. One that has come with a move is not new there. */
export const readersSchema = z.array(z.strictObject({ name: z.string(), hasMoved: z.boolean() }));

export const topicSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: topicNameSchema,
  queues: queueLayoutSchema,
  permission: z.enum(['read', 'write', 'readWrite']),
  order: z.boolean(),
  /** `strict`: only brokers of the client's own IDC; `prefer`: the other IDC as fallback. */
  near: z.enum(['prefer', 'strict']),
  attributes: labelsSchema,
  source: z.literal('declared'),
  owner: textSchema,
  labels: labelsSchema,
  retention: retentionSchema.optional(),
  change: queueChangeSchema.optional(),
  readers: readersSchema.optional(),
  /** While this is set, the topic takes no writes. The leader removes it once its time has come. */
  writeStop: z
    .strictObject({ untilWallMs: wallMsSchema, by: textSchema, sinceIndex: countSchema })
    .optional(),
  /** Kafka's `max.message.bytes` before an earlier release set it to 0, so that reopening can restore it. */
  batchBytes: countSchema.optional(),
  /** At most one for each Kafka cluster. It stays after a move, because the topic may return. */
  kafkaNotes: z.array(kafkaNoteSchema).optional(),
  /** See `tier/left-clusters.ts`. `isClosed` is false if the tier itself may have reopened the old topic. */
  leftClusters: z
    .array(
      z.strictObject({
        external: groupKeySchema,
        isClosed: z.boolean(),
        /** The consumer groups that read the topic there. */
        readers: z.array(z.string()).optional(),
      }),
    )
    .optional(),
  /** The broker groups that the topic has left, the latest last. Its emptied Streams are still there. */
  leftGroups: z.array(groupKeySchema).optional(),
  /** When the last change that removed queues ended. The present queues lack some earlier messages. */
  completeSinceWallMs: wallMsSchema.optional(),
});
export type Topic = Replicated<typeof topicSchema>;
export type TopicQueues = Topic['queues'][number];

const retryDelayMsSchema = z.int().min(1).max(LIMITS.longestRetryDelayMs);

/** A consumer group's settings for retrying messages. `retryPolicyOf` fills in the defaults. */
export const retrySchema = z.strictObject({
  maxAttempts: z.int().min(1).max(LIMITS.attemptsPerMessage).optional(),
  firstRetryMs: retryDelayMsSchema.optional(),
  longestRetryMs: retryDelayMsSchema.optional(),
  whenOrdered: z.enum(['wait', 'putAside']).optional(),
});

export const pauseScopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('group') }),
  z.strictObject({ kind: z.literal('idc'), idc: siteNameSchema }),
  z.strictObject({ kind: z.literal('member'), member: opaqueSchema }),
]);

const pauseSchema = z.strictObject({
  scope: pauseScopeSchema,
  by: textSchema,
  reason: textSchema,
  sinceWallMs: wallMsSchema,
});

export const consumerGroupSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: consumerGroupNameSchema,
  owner: textSchema,
  labels: labelsSchema,
  allocationPolicy: z.literal('byIdc'),
  /** Always false. It remains because released nodes write it; `pauses` says who is paused. */
  paused: z.literal(false),
  pauses: z.array(pauseSchema).optional(),
  /**
   * Set once a pause of the whole consumer group has ended, so that pollux re-enables consuming at RocketMQ's
   * brokers. Otherwise pollux leaves alone what an operator has set with `mqadmin updateSubGroup`.
   */
  wasResumed: z.literal(true).optional(),
  /** Topics whose messages are kept for the group even before its first member starts. It may read other topics too. */
  topics: z.array(topicNameSchema).max(LIMITS.topicsPerConsumerGroup).optional(),
  /** RocketMQ's own topics that the group has read with the SDK. The leader has prepared it there for the proxies. */
  proxiedTopics: z.array(topicNameSchema).max(LIMITS.topicsPerConsumerGroup).optional(),
  /** The group's last members on RocketMQ were broadcasting. Brokers forget that when the members leave. */
  isBroadcasting: z.literal(true).optional(),
  /** The application's file says that the group broadcasts. Unlike `isBroadcasting`, no sample changes this. */
  declaresBroadcasting: z.literal(true).optional(),
  retry: retrySchema.optional(),
  maxInFlight: z.int().min(1).max(LIMITS.handlersPerMember).optional(),
});
export type ConsumerGroup = Replicated<typeof consumerGroupSchema>;

/** Key of a topic, or of a consumer group, among those of all clusters. */
const clusterKey = ({ cluster, name }: Pick<Topic | ConsumerGroup, 'cluster' | 'name'>): string =>
  `${cluster}/${name}`;

// Pauses of automation, and operators' changes.

/** The scope of a pause of automation, which the state calls a stop. Probing is never paused. */
export const stopScopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('all') }),
  z.strictObject({ kind: z.literal('idc'), site: siteNameSchema }),
  z.strictObject({ kind: z.literal('group'), group: groupKeySchema }),
]);
export type StopScope = Replicated<typeof stopScopeSchema>;

export const automaticStopSchema = z.strictObject({
  scope: stopScopeSchema,
  by: textSchema,
  reason: textSchema,
  sinceWallMs: wallMsSchema,
  /** When the pause expires, by the command `automatic.expire`. Null if only an operator ends it. */
  untilWallMs: wallMsSchema.nullable(),
});
export type AutomaticStop = Replicated<typeof automaticStopSchema>;

/** A change by an operator, or the expiry of a pause. */
const historyChangeSchema = z.strictObject({
  /** What the change applies to: everything, one IDC or one group. */
  scope: stopScopeSchema,
  change: z.enum([
    'automaticStopped',
    'automaticResumed',
    'stopExpired',
    'groupSet',
    'acknowledged',
    'tokenAdded',
    'tokenRotated',
    'tokenRevoked',
    'returnRuleSet',
    'topicSet',
    'consumerGroupAdded',
    'consumerGroupSet',
    'consumerGroupRemoved',
    'consumersPaused',
    'consumersResumed',
    'consumersRewound',
    'consumersSkipped',
    'silenceAdded',
    'silenceRemoved',
    'applicationAdded',
    'applicationSet',
    'applicationRemoved',
    'applicationPolicySet',
    'requestAdded',
    'requestDecided',
    'laneSet',
    'externalClusterSet',
    'membersChanged',
    'accessSet',
    'fenceLifted',
  ]),
  by: textSchema,
  detail: detailSchema,
  wallMs: wallMsSchema,
});
export type HistoryChange = Replicated<typeof historyChangeSchema>;

// History of moves and suspicions.

export const historyCandidateSchema = z.strictObject({
  replica: replicaIdSchema,
  site: siteNameSchema,
  /** The candidate's replication offset. Null if it was not read. */
  offset: offsetSchema.nullable(),
  epoch: epochSchema,
  chosen: z.boolean(),
  /** Why the candidate was or was not chosen. */
  detail: detailSchema,
});
export type HistoryCandidate = Replicated<typeof historyCandidateSchema>;

/**
 * Why a suspected master was not replaced. `refuted`: a node reached the master. `held`: slaves still received data
 * from it. `undecided`: no quorum found it dead. In `unprovable`, `automaticStopped`, `coolingDown` and `wouldHave`
 * (watch-only groups) the master was found dead, but the failover was held back. `carriedOut`: a failover followed
 * after all, and has its own record.
 */
export const suspicionOutcomeSchema = z.enum([
  'refuted',
  'held',
  'undecided',
  'unprovable',
  'automaticStopped',
  'coolingDown',
  'wouldHave',
  'carriedOut',
]);
export type SuspicionOutcome = Replicated<typeof suspicionOutcomeSchema>;

const tailCountsShape = {
  writes: countSchema,
  /** Single-key deletions. Each may be a client's DEL, or the master's own deletion of an expired key. */
  perhapsExpiries: countSchema,
  /** Commands that change no data: pings, transaction markers and SELECT. */
  others: countSchema,
};

/** An old master's unreplicated writes (its tail), and where a node has saved them. */
export const keptTailSchema = z.strictObject({
  replica: replicaIdSchema,
  node: nodeNameSchema,
  /** The path of the saved file, relative to the data directory of `node`. */
  file: opaqueSchema,
  sha256: opaqueSchema,
  lineage: lineageSchema,
  cut: offsetSchema,
  offset: offsetSchema,
  bytes: countSchema,
  /** True if all unreplicated writes were saved, with no command truncated. */
  complete: z.boolean(),
  ...tailCountsShape,
});
export type KeptTail = Replicated<typeof keptTailSchema>;
export type TailCounts = Pick<KeptTail, keyof typeof tailCountsShape>;

/** How many tails a node kept when it saved one whose record lacks `tailsKept`. */
export const EARLIER_TAILS_KEPT = 64;

const historyRecordSchema = z.strictObject({
  id: recordIdSchema,
  group: groupKeySchema,
  reason: fencingReasonSchema,
  epoch: epochSchema,
  from: replicaIdSchema.nullable(),
  to: replicaIdSchema.nullable(),
  by: textSchema,
  evidence: z.array(historyEvidenceSchema),
  steps: z.array(historyStepSchema),
  candidates: z.array(historyCandidateSchema),
  /** The bytes of acknowledged writes that were lost. Each figure is null if unknown. */
  loss: z.strictObject({
    /** The estimate at the time when the new master was chosen, or when the failover was held back. */
    predictedBytes: offsetSchema.nullable(),
    /**
     * The bytes that the returning old master had beyond the new master's takeover offset. The loss is at most
     * this.
     */
    measuredBytes: offsetSchema.nullable(),
  }),
  /** The old master's saved unreplicated writes. Null if it never returned with any, or they were not saved. */
  tail: keptTailSchema.nullable(),
  /** How many tails a node kept when this one was saved. Records from before 0.6.0 lack it. */
  tailsKept: countSchema.optional(),
  outcome: z.enum(['running', 'completed', 'superseded', 'reinstated', ...suspicionOutcomeSchema.options]),
});
export type HistoryRecord = Replicated<typeof historyRecordSchema>;

// The whole state.

const termSchema: z.ZodType<Term> = countSchema.transform(term);

export const STATE_FIELDS = {
  /** The id of this pollux tier, set by its first command. Nodes use it to refuse a peer or a disk of another tier. */
  tierId: single(z.string().nullable(), null),
  sites: valuesBy(siteSchema, ({ name }) => name),
  members: valuesBy(tierMemberSchema, ({ name }) => name),
  /** The id of each node's data directory. A node that has never joined has no entry. */
  joined: pairs(nodeNameSchema, recordIdSchema),
  groups: valuesBy(brokerGroupSchema, ({ key }) => key, { reservedBytes: LIMITS.groupReservedBytes }),
  releases: valuesBy(releaseSchema, ({ group }) => group.key),
  /** Key: `cluster/topic`. */
  topics: valuesBy(topicSchema, clusterKey),
  /** Key: `cluster/consumerGroup`. */
  consumerGroups: valuesBy(consumerGroupSchema, clusterKey),
  /** Whether consumer groups have to be declared before they read. */
  refusesUndeclared: single(z.boolean(), false),
  /** Key: `cluster/application`. */
  applications: valuesBy(applicationSchema, clusterKey),
  /** The topics that have lost their application. Key: `cluster/topic`. */
  orphanedTopics: valuesBy(orphanSchema, orphanKey),
  /** Whether new topics and consumer groups can only be made by applying an application. */
  requiresApplication: single(z.boolean(), false),
  /** Whether an owner's new topic needs an operator's approval. */
  requiresApproval: single(z.boolean(), false),
  /** Whether an application needs a grant to use another one's topic. */
  enforcesGrants: single(z.boolean(), false),
  /** The latest request of each application. Key: `cluster/application`. */
  requests: valuesBy(requestSchema, clusterKey),
  ...NOTIFICATION_FIELDS,
  serviceHosts: valuesBy(serviceHostSchema, ({ address }) => address),
  externalClusters: valuesBy(externalClusterSchema, ({ key }) => key),
  lanes: valuesBy(laneRecordSchema, ({ group }) => group),
  /** Key: `set/consumerGroup`. */
  settledLetters: valuesBy(
    settledLettersSchema,
    ({ set, consumerGroup }): string => `${set}/${consumerGroup}`,
  ),
  stops: list(automaticStopSchema),
  /** The IDCs that are evacuated or being evacuated. */
  idcStates: pairs(siteNameSchema, closedIdcSchema),
  /** Evacuations and returns, oldest first; at most the newest runs. Bounded by LIMITS.drillsKept. */
  drills: list(drillSchema),
  /** The progress of each group in the newest drill. */
  drillMoves: valuesBy(drillMoveSchema, movableKey),
  /** The IDC that evacuations took each group's master out of, until it is brought back. */
  evacuatedFrom: pairs(groupKeySchema, siteNameSchema),
  /** The IDC that each RocketMQ broker set's master was evacuated from, until it is brought back. */
  evacuatedSets: pairs(groupKeySchema, siteNameSchema),
  /** The reports of rotations, evacuations and returns, oldest first. Only the newest may be running. */
  reports: list(reportSchema),
  /** The results of each group in the newest drill report. */
  reportRows: valuesBy(reportRowSchema, movableKey),
  /** The schedules of rotations. */
  schedules: valuesBy(scheduleSchema, ({ rule }) => rule.name),
  /** The preferred IDC of masters, by group. The key TIER_RULE holds the default for all groups. */
  returnRules: pairs(z.string(), returnRuleSchema),
  /** The records of failovers, switchovers and suspicions, oldest first; bounded by LIMITS.historyRecords. */
  history: list(historyRecordSchema),
  /** The changes that operators made, oldest first; bounded by LIMITS.historyChanges. */
  changes: list(historyChangeSchema),
  tokens: valuesBy(operatorTokenSchema, ({ id }) => id),
  keyValues: pairs(z.string(), z.string(), SMALL_MEMBER_BYTES),
  ...BROKER_SET_FIELDS,
  /**
   * The feature level that all members support, as last committed by `tier.raiseLevel`. Rules check it, so
   * that old logs replay identically.
   */
  featureLevel: single(featureLevelSchema, 0),
  /**
   * After a restore from a backup, a number above every epoch that the lost installation can have used. Otherwise
   * 0.
   */
  restoredEpoch: single(epochSchema, epoch(0)),
  /** The tiers that this one has replaced by a recovery or a restore (`tier/succession.ts`). */
  predecessors: single<readonly string[]>(predecessorsSchema, []),
  /** The tier that has replaced this one. While it is set, no node manages a broker or names a master. */
  successor: single(successorSchema.nullable(), null),
  /** Always empty. The field remains because older releases write it into snapshots. */
  behaviourFlags: behaviourFlags(),
  /** The index of the last log entry that was applied. */
  appliedIndex: single(countSchema, 0),
  appliedTerm: single(termSchema, term(0)),
};

function behaviourFlags(): StateField<Set<number>> {
  const schema = z.array(countSchema).transform((flags) => new Set(flags));
  return {
    ...whole(schema, { written: (flags) => [...flags].sort((one, other) => one - other) }),
    empty: () => new Set(),
  };
}

export type FieldName = keyof typeof STATE_FIELDS;

/** The names of the state's fields, in snapshot order. */
export const FIELD_NAMES: readonly FieldName[] = (Object.keys(STATE_FIELDS) as FieldName[]).sort();

/** A field with its type erased, for look-up. It is only ever called with values of its own field. */
export const fieldNamed = (name: FieldName): StateField<unknown> => STATE_FIELDS[name];

/**
 * The replicated state as a writable type. Only `apply.ts`, the rules of commands and the restoring of a snapshot
 * hold it; everyone else sees MetadataState. Values inside the maps and arrays are replaced, never mutated, so a
 * reader may keep one.
 */
export type MutableMetadata = {
  -readonly [Name in keyof typeof STATE_FIELDS]: ReturnType<(typeof STATE_FIELDS)[Name]['empty']>;
};

export type MetadataState = {
  readonly [Name in keyof MutableMetadata]: MutableMetadata[Name] extends Map<infer Key, infer Value>
    ? ReadonlyMap<Key, Value>
    : MutableMetadata[Name] extends Set<infer Value>
      ? ReadonlySet<Value>
      : MutableMetadata[Name];
};
