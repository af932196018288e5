/** The jobs of the governance worker, and what they find. Workers of different nodes exchange these values. */
import { z } from 'zod';
import {
  clusterNameSchema,
  groupKeySchema,
  groupNameSchema,
  type Replicated,
  siteNameSchema,
} from '../state/state-parts.ts';
import { probeJobSchema, probeRoundSchema } from './inspection/probes.ts';

export const jobSchema = z.discriminatedUnion('kind', [
  /** Samples these topics at the master of a Redis group. Without topics, it samples the undeclared Streams. */
  z.object({ kind: z.literal('streams'), group: groupKeySchema, topics: z.array(z.string()) }),
  /** Reads all queues at the master of a Redis group, or at an external cluster. Unlike `streams`, it is periodic, and its result is shared. */
  z.object({ kind: z.literal('queues'), group: groupKeySchema }),
  /** Lists the consumers of a cluster's Streams that have a session with the leader. */
  z.object({ kind: z.literal('members'), cluster: clusterNameSchema }),
  /** Samples the master of a RocketMQ broker set. */
  z.object({ kind: z.literal('rocketmq'), set: groupNameSchema }),
  /** Applies the declared topics, consumer groups and pauses to that master. */
  z.object({ kind: z.literal('reconcile'), set: groupNameSchema }),
  /** Advances a running change of a RocketMQ topic's queues by one step. */
  z.object({ kind: z.literal('queueChange'), topic: z.string() }),
  probeJobSchema,
]);
export type Job = Replicated<typeof jobSchema>;

export function subjectOf(job: Job): string {
  if (job.kind === 'members') return job.cluster;
  return 'group' in job ? job.group : 'topic' in job ? job.topic : 'idc' in job ? job.idc : job.set;
}

export const jobKey = (job: Job): string =>
  `${job.kind} ${subjectOf(job)}${job.kind === 'streams' ? ` ${job.topics.join()}` : ''}`;

/** One consumer group's backlog. `contract/streams.ts` explains the fields. */
const consumerBacklogSchema = z.object({
  consumerGroup: z.string(),
  owner: z.string().nullable(),
  unread: z.number(),
  isEstimate: z.boolean(),
  pending: z.number(),
  oldestAgeMs: z.number().nullable(),
  deadLetters: z.number(),
  holdsRetention: z.boolean(),
  readers: z.array(z.object({ session: z.string(), member: z.string(), renewal: z.string() })),
});
export type ConsumerBacklog = z.output<typeof consumerBacklogSchema>;

const streamsBacklogSchema = z.object({
  topic: z.string(),
  group: z.string(),
  messages: z.number(),
  bytes: z.number(),
  dropped: z.number(),
  vanished: z.number().optional(),
  undeclaredQueues: z.array(z.number()).optional(),
  consumerGroups: z.array(consumerBacklogSchema),
});
export type StreamsBacklog = z.output<typeof streamsBacklogSchema>;

/**
 * Each sample includes this pseudo-group. Its backlog applies to every consumer group that exists only on
 * other masters.
 */
export const ABSENT_GROUP = '(no such group)';

const streamsSampleSchema = z.object({ kind: z.literal('streams'), backlogs: z.array(streamsBacklogSchema) });

/** One consumer group's position in one Stream. */
const streamPositionSchema = z.object({
  consumerGroup: z.string(),
  backlog: z.number(),
  oldestAgeMs: z.number().nullable(),
  /** The member that renews its claim on the queue, or the active clients that read without a claim. */
  readers: z.array(z.string()).nullable(),
  /** How often the claim has been renewed. The next sample tells by it whether the claim's holder lives. */
  renewals: z.number(),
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

const queuesSampleSchema = z.object({
  kind: z.literal('queues'),
  /** The kind of the external cluster, if the sample is not of Streams. */
  external: z.enum(['kafka', 'rocketmq']).optional(),
  master: z.string(),
  idc: siteNameSchema.nullable(),
  topics: z.array(
    z.object({
      topic: z.string(),
      incarnation: z.string().optional(),
      ...trafficShape,
      queues: z.array(streamSchema),
      /** `plainMembers` are the members that the broker knows, and that are not the SDK's. */
      consumerGroups: z.array(
        z.object({ name: z.string(), deadLetters: z.number(), plainMembers: z.array(z.string()).optional() }),
      ),
    }),
  ),
  /** The topics that could not be sampled, although others could. */
  failed: z.array(z.object({ topic: z.string(), problem: z.string() })).optional(),
});
export type QueuesSample = Replicated<typeof queuesSampleSchema>;

const membersSampleSchema = z.object({
  kind: z.literal('members'),
  members: z.array(
    z.object({
      consumerGroup: z.string(),
      member: z.string(),
      idc: z.string().nullable(),
      isPaused: z.boolean(),
      held: z.array(z.object({ topic: z.string(), group: z.string(), queues: z.array(z.number()) })),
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
});
export type TopicTraffic = Replicated<typeof topicTrafficSchema>;

const setSampleSchema = z.object({
  kind: z.literal('rocketmq'),
  cluster: clusterNameSchema,
  set: groupNameSchema,
  idc: siteNameSchema.nullable(),
  topics: z.array(z.object({ topic: z.string(), messages: z.number() })),
  producers: z.array(z.object({ ...clientShape, producerGroup: z.string() })),
  groups: z.array(groupSchema),
  master: z.string().optional(),
  /** The topics of applications, without retry and dead-letter topics. */
  traffic: z.array(topicTrafficSchema).optional(),
  /** The broker's `autoCreateTopicEnable`. Absent if the broker did not say. */
  createsTopics: z.boolean().optional(),
  /** The broker runs in controller mode without `allAckInSyncStateSet`. Absent if it did not say. */
  acknowledgesEarly: z.boolean().optional(),
});
export type SetSample = Replicated<typeof setSampleSchema>;

const topicTraitsSchema = z.object({
  topic: z.string(),
  order: z.boolean(),
  attributes: z.record(z.string(), z.string()),
});
export type TopicTraits = Replicated<typeof topicTraitsSchema>;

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
});
export type Reconciled = Replicated<typeof reconciledSchema>;

const queueChangeRoundSchema = z.object({
  kind: z.literal('queueChange'),
  /** Identifies the phase of the change and the masters to which `settledMs` and `delayEnds` refer. */
  key: z.string(),
  /** The time for which masters and routes have shown this phase's queue counts. Null while they differ. */
  settledMs: z.number().nullable(),
  /**
   * For each set that gives up queues: the end offsets of its delay levels after producers had switched to
   * the new queues.
   */
  delayEnds: z.array(z.array(z.number())).nullable(),
  waitsFor: z.array(z.string()),
});
export type QueueChangeRound = Replicated<typeof queueChangeRoundSchema>;

export const findingSchema = z.discriminatedUnion('kind', [
  streamsSampleSchema,
  queuesSampleSchema,
  membersSampleSchema,
  setSampleSchema,
  reconciledSchema,
  queueChangeRoundSchema,
  probeRoundSchema,
]);
export type Finding = Replicated<typeof findingSchema>;
export type FindingOf<Kind extends Job['kind']> = Extract<Finding, { readonly kind: Kind }>;

/** A job's result with its age, which counts from the beginning of the job. */
export type Aged<Value> = { readonly value: Value; readonly ageMs: number };
