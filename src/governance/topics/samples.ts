/** The jobs of the governance worker, and what they find. Workers of different nodes exchange these values. */
import { z } from 'zod';
import type { BrokerKind } from '../../core/primitives/broker-kinds.ts';
import { clusterName, groupKey, groupName } from '../../core/primitives/identifiers.ts';
import {
  clusterNameSchema,
  groupKeySchema,
  groupNameSchema,
  type Replicated,
  siteNameSchema,
} from '../../core/state/state-parts.ts';
import type { Holder } from '../../core/state/topic-view.ts';
import { probeJobSchema, probeRoundSchema, usageSchema } from './inspection/probes.ts';

export const jobSchema = z.discriminatedUnion('kind', [
  /** Samples all topics of a Redis group or a Kafka cluster. */
  z.object({ kind: z.literal('queues'), group: groupKeySchema }),
  /** Samples these topics now, on a Redis group with their sizes and leases. Without topics, it samples the undeclared Streams. */
  z.object({ kind: z.literal('topics'), group: groupKeySchema, topics: z.array(z.string()) }),
  /** Lists the consumers of a cluster that have a session with the leader. */
  z.object({ kind: z.literal('members'), cluster: clusterNameSchema }),
  /** Samples the master of a RocketMQ broker set. */
  z.object({ kind: z.literal('rocketmq'), set: groupNameSchema }),
  /** Applies the declared topics, consumer groups and pauses to that master. */
  z.object({ kind: z.literal('reconcile'), set: groupNameSchema }),
  /** Asks the leader's driver what a change of queues waits for. `topic` is the key of the change. */
  z.object({ kind: z.literal('queueChange'), topic: z.string() }),
  probeJobSchema,
]);
export type Job = Replicated<typeof jobSchema>;

export type SampleJob = Extract<Job, { kind: 'queues' | 'topics' | 'rocketmq' }>;

/**
 * `finding`: the kind of the job's result. `isShared`: the result is sent to all nodes, so that each can show it, and the next
 * leader can continue from it. `backsOff`: the pause doubles after each failure, because anybody can register a broker's address.
 */
export const JOBS = {
  queues: { finding: 'queues', isShared: true, backsOff: false },
  topics: { finding: 'queues', isShared: false, backsOff: false },
  members: { finding: 'members', isShared: true, backsOff: false },
  rocketmq: { finding: 'rocketmq', isShared: true, backsOff: true },
  reconcile: { finding: 'reconcile', isShared: true, backsOff: true },
  queueChange: { finding: 'queueChange', isShared: false, backsOff: false },
  probes: { finding: 'probes', isShared: true, backsOff: true },
} as const satisfies Record<Job['kind'], unknown>;

const ofKey = ({ cluster, group }: Holder): SampleJob => ({
  kind: 'queues',
  group: groupKey(clusterName(cluster), groupName(group)),
});
const SAMPLE_JOBS: Readonly<Record<BrokerKind, (holder: Holder) => SampleJob>> = {
  streams: ofKey,
  kafka: ofKey,
  rocketmq: ({ group }) => ({ kind: 'rocketmq', set: groupName(group) }),
};

/** The job that samples all topics of a holder. */
export const sampleJobOf = (holder: Holder): SampleJob => SAMPLE_JOBS[holder.kind](holder);

export function subjectOf(job: Job): string {
  if (job.kind === 'members') return job.cluster;
  return 'group' in job ? job.group : 'topic' in job ? job.topic : 'idc' in job ? job.idc : job.set;
}

export const jobKey = (job: Job): string =>
  `${job.kind} ${subjectOf(job)}${'topics' in job ? ` ${job.topics.join()}` : ''}`;

/**
 * A sample of named topics includes this pseudo-group. Its backlog applies to every consumer group that exists only on
 * other masters.
 */
export const ABSENT_GROUP = '(no such group)';

/** The topics that could not be sampled, although others could. Streams keep delayed messages apart, so `overdueMs` is still known. */
const failedSchema = z
  .array(z.object({ topic: z.string(), problem: z.string(), overdueMs: z.number().nullish() }))
  .optional();

/** One consumer group's position in one Stream. */
const streamPositionSchema = z.object({
  consumerGroup: z.string(),
  backlog: z.number(),
  oldestAgeMs: z.number().nullable(),
  /** The part of `backlog` that a member has fetched. Absent if the broker does not say. */
  pending: z.number().optional(),
  /** The backlog was too long to count in time. */
  isEstimate: z.boolean().optional(),
  /** The member that renews its claim on the queue, or the active clients that read without a claim. */
  readers: z.array(z.string()).nullable(),
  /** How often the claim has been renewed. The next sample tells by it whether the claim's holder lives. */
  renewals: z.number(),
  /** On Streams: a member has claimed the queue at some time, or a client has read without a claim. */
  wasRead: z.boolean().optional(),
  /** An entry and the number of entries written before it. The next sample counts from there. */
  mark: z.object({ id: z.string(), before: z.number() }).optional(),
  /** The committed offset, unclamped, or null if there is none. Only from brokers that number their messages. */
  offset: z.number().nullable().optional(),
});
export type StreamPosition = Replicated<typeof streamPositionSchema>;

const streamSchema = z.object({
  queue: z.number(),
  written: z.number(),
  /** The offset of the oldest stored message. It comes together with the positions' `offset`. */
  oldest: z.number().optional(),
  positions: z.array(streamPositionSchema),
});
export type SampledStream = Replicated<typeof streamSchema>;

/** `TopicReading` in `readings.ts` explains the fields. */
const trafficShape = {
  hotKey: z.object({ queue: z.number(), key: z.string() }).nullable(),
  overdueMs: z.number().nullable(),
  meanBytes: z.number().nullable(),
};

/** `contract/streams.ts` explains the fields. Streams measure them only for a request, because that costs commands for each queue. */
const storageSchema = z.object({
  messages: z.number(),
  queueLengths: z.array(z.number()).optional(),
  bytes: z.number(),
  dropped: z.number().optional(),
  vanished: z.number().optional(),
  undeclaredQueues: z.array(z.number()).optional(),
  /** An unacknowledged message of this age holds trimming back. */
  keepMs: z.number().optional(),
});
export type Storage = Replicated<typeof storageSchema>;

/** An SDK member that holds queues of a Stream. `renewal` keeps changing while it is alive. */
const leaseSchema = z.object({ session: z.string(), member: z.string(), renewal: z.string() });
export type SampledLease = z.output<typeof leaseSchema>;

const queuesSampleSchema = z.object({
  kind: z.literal('queues'),
  master: z.string(),
  idc: siteNameSchema.nullable(),
  topics: z.array(
    z.object({
      topic: z.string(),
      incarnation: z.string().optional(),
      /** The number of queues that the brokers have. Absent on Streams, whose queues exist only by their declaration. */
      heldQueues: z.number().optional(),
      storage: storageSchema.optional(),
      ...trafficShape,
      queues: z.array(streamSchema),
      /** `plainMembers` are the members that the broker knows, and that are not the SDK's. */
      consumerGroups: z.array(
        z.object({
          name: z.string(),
          deadLetters: z.number(),
          plainMembers: z.array(z.string()).optional(),
          leases: z.array(leaseSchema).optional(),
        }),
      ),
    }),
  ),
  failed: failedSchema,
});
export type QueuesSample = Replicated<typeof queuesSampleSchema>;
export type SampledTopic = QueuesSample['topics'][number];

const membersSampleSchema = z.object({
  kind: z.literal('members'),
  members: z.array(
    z.object({
      consumerGroup: z.string(),
      member: z.string(),
      idc: z.string().nullable(),
      isPaused: z.boolean(),
      topics: z.array(z.string()).optional(),
      held: z.array(z.object({ topic: z.string(), group: z.string(), queues: z.array(z.number()) })),
      /** The rate at which the member's handler succeeds. Absent until the leader has measured it. */
      succeededPerSecond: z.number().optional(),
      /** Set once the handler has failed. `total` counts from the start of `session`, and `meter` has its recent growth. */
      failures: z.object({ session: z.string(), total: z.number(), meter: z.array(z.number()) }).optional(),
    }),
  ),
});
export type SessionMember = Replicated<typeof membersSampleSchema>['members'][number];

const clientShape = { clientId: z.string(), idc: siteNameSchema.nullable(), version: z.string() };

/** What a consumer says of itself. */
const memberReportSchema = z.object({
  subscriptions: z.array(z.object({ topic: z.string(), expression: z.string() })),
  /** The queues held on all broker sets. Null for a POP consumer, which holds no queue. */
  held: z
    .array(z.object({ topic: z.string(), group: groupNameSchema, queues: z.array(z.number()) }))
    .nullable(),
  /** The number of messages that the consumer has fetched and not yet handled. */
  cachedMessages: z.number(),
  /** The mean time that the consumer's handler takes for a message, in its slowest topic. */
  handlingMs: z.number().optional(),
  /** The handler's calls in the last minute, by topic. RocketMQ counts the calls for retries under the retry topic. */
  attempts: z
    .array(z.object({ topic: z.string(), perSecond: z.number(), failedPerSecond: z.number() }))
    .optional(),
});
export type MemberReport = Replicated<typeof memberReportSchema>;

/**
 * A member of a consumer group. `report` is null if the consumer did not answer, or another broker set's sample has the
 * report.
 */
const memberSchema = z.object({ ...clientShape, report: memberReportSchema.nullable() });
export type SampledMember = Replicated<typeof memberSchema>;

const queueSchema = z.object({
  queue: z.number(),
  /**
   * `end`: the offset that the next message will get. `committed`: the offset up to which the group has acknowledged.
   */
  end: z.number(),
  committed: z.number(),
  /** The number of messages that the group has not acknowledged and the broker still stores. */
  behind: z.number(),
  /**
   * The part of `behind` that a consumer has fetched. Null for RocketMQ 4 brokers, which do not report it.
   */
  inFlight: z.number().nullable(),
  /**
   * The committed offset, unclamped, or null if there is none; and the offset of the oldest stored message. Both are absent for an
   * abandoned group, which is neither declared nor has a member: retention is expected to pass its offsets.
   */
  offset: z.number().nullable().optional(),
  oldest: z.number().optional(),
  oldestAgeMs: z.number().nullable(),
});
export type SampledQueue = Replicated<typeof queueSchema>;

const groupSchema = z.object({
  name: z.string(),
  /** The broker's `consumeEnable`. */
  mayConsume: z.boolean(),
  /** Each member reads every queue, and keeps its own offsets. */
  isBroadcasting: z.boolean(),
  /** The application pulls by itself, as with a `DefaultLitePullConsumer`. */
  isPulling: z.boolean(),
  /** Set if the SDK reads for this group through proxies. The broker does not know those members, but this cluster's sessions do. */
  sdkCluster: z.string().optional(),
  subscribed: z.array(z.string()),
  members: z.array(memberSchema),
  /** The group's queues in each topic. `withoutOffset`: the number of queues in which the group has never committed. */
  topics: z.array(z.object({ topic: z.string(), queues: z.array(queueSchema), withoutOffset: z.number() })),
  /** The time for which neither the members nor the `withoutOffset` counts have changed. */
  stableMs: z.number(),
  deadLetters: z.number(),
});
export type SampledGroup = Replicated<typeof groupSchema>;

const topicTrafficSchema = z.object({
  topic: z.string(),
  queues: z.array(z.object({ queue: z.number(), written: z.number() })),
  ...trafficShape,
  /** When `meanBytes` was measured; 0 if never. Topics take turns by it. */
  measuredWallMs: z.number(),
  /** The addresses from which the sampled messages came, the latest first. */
  senders: z.array(z.string()).optional(),
});
export type TopicTraffic = Replicated<typeof topicTrafficSchema>;

/**
 * Messages that a consumer group will not get, because they went with their topic, or because its rewind was undone. `wallMs` is
 * the time of the sample that first missed them.
 */
const vanishedSchema = z.object({
  topic: z.string(),
  consumerGroup: z.string(),
  messages: z.number(),
  wallMs: z.number(),
});
export type VanishedMessages = Replicated<typeof vanishedSchema>;

/** A rewind, by any tool, whose messages the consumer group has not all read again. */
const rewindSchema = z.object({
  topic: z.string(),
  consumerGroup: z.string(),
  /** The time of the sample that first showed the rewind. */
  wallMs: z.number(),
  /** The committed offsets before the rewind. */
  from: z.array(z.object({ queue: z.number(), offset: z.number() })),
  /** The addresses of the brokers that are known to keep the rewind if they are elected. */
  keptBy: z.array(z.string()),
  /** The slaves that lacked the rewind at the last sample. `total` is the sum of their offsets in the queues of `from`. */
  lackedBy: z.array(z.object({ address: z.string(), total: z.number() })),
});
export type Rewind = Replicated<typeof rewindSchema>;

const setSampleSchema = z.object({
  kind: z.literal('rocketmq'),
  cluster: clusterNameSchema,
  set: groupNameSchema,
  idc: siteNameSchema.nullable(),
  topics: z.array(z.object({ topic: z.string(), messages: z.number(), heldQueues: z.number().optional() })),
  failed: failedSchema,
  vanished: z.array(vanishedSchema).optional(),
  rewinds: z.array(rewindSchema).optional(),
  undoneRewinds: z.array(vanishedSchema).optional(),
  producers: z.array(z.object({ ...clientShape, producerGroup: z.string(), address: z.string().optional() })),
  groups: z.array(groupSchema),
  master: z.string(),
  /** The topics of applications, without retry and dead-letter topics. */
  traffic: z.array(topicTrafficSchema),
  /** The broker's `autoCreateTopicEnable`. Absent if the broker did not say. */
  createsTopics: z.boolean().optional(),
  /** The broker runs in controller mode without `allAckInSyncStateSet`. Absent if it did not say. */
  acknowledgesEarly: z.boolean().optional(),
  /** How many brokers a send waits for in that case, with the master. */
  inSyncReplicas: z.number().optional(),
  /** The master's runtime information, which was read `ageMs` before this sample. */
  runtime: z.object({
    ageMs: z.number(),
    usage: usageSchema.nullable(),
    hasTimerWheel: z.boolean(),
    timerLagMs: z.number(),
  }),
});
export type SetSample = Replicated<typeof setSampleSchema>;
export type Sample = QueuesSample | SetSample;

const topicTraitsSchema = z.object({
  topic: z.string(),
  order: z.boolean(),
  attributes: z.record(z.string(), z.string()),
});
export type TopicTraits = Replicated<typeof topicTraitsSchema>;

const sdkReconciledSchema = z.object({
  /** Each topic that was compared, with its consumer groups. `problem` says why it is not as declared. */
  topics: z.array(
    z.object({
      cluster: z.string(),
      topic: z.string(),
      readers: z.array(z.string()),
      problem: z.string().nullable(),
    }),
  ),
  /** Those of these consumer groups that other clients have used before the SDK. */
  adoptedGroups: z.array(z.string()),
});
export type SdkReconciled = Replicated<typeof sdkReconciledSchema>;

const reconciledSchema = z.object({
  kind: z.literal('reconcile'),
  /** The set's master epoch. Null for a set with fixed roles, whose master pollux does not elect. */
  masterEpoch: z.number().nullable(),
  /** Topics of the routes that an operator has deleted at the broker only. The next master does not get them. */
  deletedTopics: z.array(z.string()),
  /** Topics that the master lacked after its election. */
  restoredTopics: z.array(z.string()),
  /** Topic settings that routes do not carry, for the topics that have any. */
  traits: z.array(topicTraitsSchema),
  /** The changes that the master has refused, as messages. */
  problems: z.array(z.string()),
  /** All of those messages, each with the name of its topic or consumer group. */
  refusals: z.array(z.object({ name: z.string(), message: z.string() })),
  /** The topics that the SDK reaches through proxies. */
  sdk: sdkReconciledSchema,
  /**
   * The topics that the tier has made read-only, as the brokers confirm. `reopenedWallMs` is when the tier last
   * found that somebody else had made the topic writable.
   */
  closedTopics: z.array(z.object({ topic: z.string(), reopenedWallMs: z.number().optional() })),
});
export type Reconciled = Replicated<typeof reconciledSchema>;

const obstaclesSchema = z.object({
  kind: z.literal('queueChange'),
  /** Begins with the log index of the phase that `waitsFor` is about. */
  key: z.string(),
  waitsFor: z.array(z.string()),
});

export const findingSchema = z.discriminatedUnion('kind', [
  queuesSampleSchema,
  membersSampleSchema,
  setSampleSchema,
  reconciledSchema,
  obstaclesSchema,
  probeRoundSchema,
]);
export type JobFinding = Replicated<typeof findingSchema>;
export type FindingOf<Kind extends Job['kind']> = Extract<
  JobFinding,
  { readonly kind: (typeof JOBS)[Kind]['finding'] }
>;

/** A job's result with its age, which counts from the beginning of the job. */
export type Aged<Value> = { readonly value: Value; readonly ageMs: number };
