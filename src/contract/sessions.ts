/**
 * Sessions of producers and consumers, the list of these clients, and previews of which consumer would read which
 * queue.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  BUCKETS,
  REPORT_LIMITS,
  type SessionAssignment,
  type SessionReport,
} from '../core/streams/session-messages.ts';
import { allocatedQueueSchema, memberSchema } from './allocation.ts';
import { type EndpointEntry, none, ofCluster, read } from './endpoint-shapes.ts';
import { refusalCodeSchema } from './errors.ts';
import {
  addressSchema,
  brokerNameSchema,
  countSchema,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  wallMsSchema,
} from './scalars.ts';

const wordSchema = z.string().max(LIMITS.nameCharacters);
const totalsShape = {
  succeeded: countSchema,
  failed: countSchema,
  retried: countSchema,
  deadLetters: countSchema,
  /** Sends or handlers that took over 800 ms. */
  slow: countSchema.optional(),
};

const histogramOf = (bounds: readonly number[]) =>
  z
    .array(countSchema)
    .max(bounds.length + 1)
    .meta({
      description: `The counts of a histogram whose buckets end at ${bounds.join(', ')}. One more bucket counts all larger values.`,
    });

const reportedQueuesSchema = z
  .array(
    z.strictObject({
      topic: nameSchema,
      group: brokerNameSchema,
      queues: z.array(countSchema).max(LIMITS.queuesPerTopic),
    }),
  )
  .max(REPORT_LIMITS.queueSets);

const rateSchema = z.number().min(0).max(REPORT_LIMITS.perSecond);

const failingSendsSchema = z.strictObject({
  topic: nameSchema,
  failed: countSchema,
  succeeded: countSchema,
  forMs: countSchema,
  lastMsAgo: countSchema,
  code: nameSchema,
});

const gatewayShape = {
  address: addressSchema,
  certificate: z.string().max(REPORT_LIMITS.certificateCharacters).nullable(),
};

/**
 * `core/streams/session-messages.ts` explains the fields. On the wire, `orders` is the id of an assignment, and
 * `ordersSeen` the id of the last one that the client received.
 */
const sessionReportSchema = z.strictObject({
  session: nameSchema,
  sequence: countSchema,
  application: wordSchema,
  version: wordSchema,
  idc: nameSchema.nullable(),
  topics: z.array(nameSchema).max(REPORT_LIMITS.topics),
  consumer: z
    .strictObject({
      consumerGroup: nameSchema,
      member: nameSchema,
      allocationRule: z.int().min(1),
      assigned: reportedQueuesSchema,
      held: reportedQueuesSchema,
      runningHandlers: countSchema,
    })
    .nullable(),
  measures: z.strictObject({
    ...totalsShape,
    durationMs: histogramOf(BUCKETS.durationMs),
    sizeBytes: histogramOf(BUCKETS.sizeBytes),
  }),
  gateway: z.strictObject(gatewayShape).optional(),
  refusedLogin: z.strictObject({ gateway: addressSchema, group: nameSchema }).optional(),
  rates: z
    .array(
      z.strictObject({ name: nameSchema, perSecond: rateSchema, isHeldBack: z.boolean(), share: rateSchema }),
    )
    .max(REPORT_LIMITS.topics)
    .optional(),
  failingSends: z.array(failingSendsSchema).max(REPORT_LIMITS.failingTopics).optional(),
  lacksPackages: z.array(nameSchema).max(REPORT_LIMITS.lackingPackages).optional(),
  ordersSeen: wordSchema.nullable(),
  holdMs: z.int().min(0).max(REPORT_LIMITS.holdMs),
  isLeaving: z.boolean(),
}) satisfies z.ZodType<SessionReport>;

const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).readonly();

const queuesSchema = listOf(
  z.object({ topic: knownNameSchema, group: knownNameSchema, queues: listOf(countSchema) }),
);
const problemsSchema = listOf(z.object({ code: refusalCodeSchema, message: z.string() }));

export const sessionAssignmentSchema = z.object({
  orders: z.string(),
  consumer: z
    .object({
      queues: queuesSchema,
      isPaused: z.boolean(),
      retry: z.object({
        maxAttempts: countSchema,
        firstRetryMs: millisecondsSchema,
        longestRetryMs: millisecondsSchema,
        whenOrdered: z.enum(['wait', 'putAside']),
      }),
      maxInFlight: countSchema.nullable(),
    })
    .nullable(),
  routesIndex: countSchema,
  problems: problemsSchema,
  deniedTopics: listOf(knownNameSchema).optional(),
  shares: listOf(z.object({ name: z.string(), perSecond: z.number(), isLimit: z.boolean() })).optional(),
  takesGateway: z.boolean().optional(),
  wantsSlow: z.boolean().optional(),
  wantsDiagnosis: z.boolean().optional(),
  wallMs: wallMsSchema,
}) satisfies z.ZodType<SessionAssignment>;

const clientSchema = z.object({
  /**
   * `rocketmq` for a RocketMQ client; omitted for a client of Redis Streams. On RocketMQ `session` is the client id,
   * and `application` a producer's group.
   */
  kind: z.literal('rocketmq').exactOptional(),
  cluster: knownNameSchema,
  /**
   * The session's id. Null for a consumer that only polls for its queues; the other fields that such a consumer does
   * not report are null too.
   */
  session: z.string().nullable(),
  application: z.string().nullable(),
  version: z.string().nullable(),
  idc: knownNameSchema.nullable(),
  topics: listOf(knownNameSchema),
  /** Only for the consumer of a gateway. */
  gateway: z.object(gatewayShape).optional(),
  /**
   * The kinds of broker, such as `kafka`, whose optional package the client cannot load. Absent if the client does not
   * report that.
   */
  lacksPackages: listOf(z.string()).optional(),
  heardMsAgo: millisecondsSchema,
  /** Totals since the client started. */
  measures: z
    .object({
      ...totalsShape,
      durationMs: histogramOf(BUCKETS.durationMs).readonly(),
      sizeBytes: histogramOf(BUCKETS.sizeBytes).readonly(),
    })
    .nullable(),
  /** Messages that the client sent or handled per second, by its reports of the last 15 s. */
  perSecond: z.number().nullable(),
  problems: problemsSchema,
  /** The client's state as a member of a consumer group; null for a producer. */
  consumer: z
    .object({
      consumerGroup: knownNameSchema,
      member: knownNameSchema,
      /**
       * The newest version of the queue allocation rule that the consumer supports; 0 for a RocketMQ consumer without
       * pollux's Java library.
       */
      allocationRule: countSchema,
      isDeclared: z.boolean(),
      isPaused: z.boolean(),
      /** The member takes part in the allocation: it is not paused, refused, leaving or absent. */
      isActive: z.boolean(),
      /** The member is paused, has released all queues, and reports no running handler. */
      isDrained: z.boolean(),
      /** The queues that pollux has assigned to the member. */
      assigned: queuesSchema,
      /** The queues that the member has claimed. */
      held: queuesSchema,
      runningHandlers: countSchema.nullable(),
      /**
       * Whether the member's queues are known. Present only on RocketMQ, and false for a member that did not answer, or
       * that reads by POP.
       */
      areQueuesKnown: z.boolean().exactOptional(),
    })
    .nullable(),
});

const clientListSchema = z.object({
  /**
   * Whether the list has all clients. False for some seconds after a Raft election, until they have reported to the new
   * leader.
   */
  isComplete: z.boolean(),
  /** Whether the rebalance is done. False for a moment after a join or a pause, until `assigned` reflects it. */
  isDealt: z.boolean(),
  clients: listOf(clientSchema),
  /** The number of clients that did not fit into the answer. */
  leftOff: countSchema,
  /** Consumer groups that have members and no declaration. */
  undeclared: listOf(z.object({ cluster: knownNameSchema, consumerGroup: knownNameSchema })),
  /** The errors that kept the clients of some RocketMQ broker sets out of the list. */
  problems: problemsSchema.optional(),
});

const plannedMembersSchema = z.array(memberSchema).max(LIMITS.consumersPerAllocationPlan);

const streamPlanRequestSchema = z.strictObject({
  topic: nameSchema,
  /** The plan starts from this group's current members. Without it, the plan starts from no members. */
  consumerGroup: nameSchema.optional(),
  /** Replaces the list of members. `join`, `leave` and `leaveIdcs` are then applied to this list. */
  members: plannedMembersSchema.optional(),
  join: plannedMembersSchema.default([]),
  leave: z.array(nameSchema).max(LIMITS.consumersPerAllocationPlan).default([]),
  leaveIdcs: z.array(nameSchema).max(LIMITS.sites).default([]),
});

const streamPlanSchema = z.object({
  topic: knownNameSchema,
  consumerGroup: knownNameSchema.nullable(),
  allocationRule: countSchema,
  /** The number of the topic's queues that each member reads before and after; null while it is not active. */
  members: listOf(
    z.object({
      member: knownNameSchema,
      idc: knownNameSchema.nullable(),
      before: countSchema.nullable(),
      after: countSchema.nullable(),
    }),
  ),
  /**
   * The owner of each queue. Members may share a name, so `isMoved` says whether the queue changes owner even if
   * `before` equals `after`.
   */
  queues: listOf(
    allocatedQueueSchema.extend({
      before: knownNameSchema.nullable(),
      after: knownNameSchema.nullable(),
      isMoved: z.boolean(),
    }),
  ),
  /** The number of queues of the consumer group's other topics that would move too. */
  movedInOtherTopics: countSchema,
  /** IDCs that have queues of the topic, and no member afterwards. */
  idcsWithoutConsumers: listOf(knownNameSchema),
});

export type ClientListAnswer = z.infer<typeof clientListSchema>;
export type StreamPlanAnswer = z.infer<typeof streamPlanSchema>;

export const sessionEndpoints = {
  /**
   * A client may safely repeat a report, and nothing of it goes into the Raft log. `core/streams/session-proof.ts`
   * says how a client proves that the session is its own.
   */
  clientSession: {
    ...read('join'),
    ...ofCluster,
    method: 'POST',
    path: '/v1/sessions',
    summary:
      "Send the session report of a producer or consumer. The answer gives the client's assignment, and is held back until the assignment changes",
    body: sessionReportSchema,
    answer: sessionAssignmentSchema,
  },
  clientList: {
    ...read('read'),
    parameters: none,
    query: z.strictObject({ cluster: nameSchema.optional(), consumerGroup: brokerNameSchema.optional() }),
    path: '/v1/clients',
    summary:
      'List the producers and consumers that have a session, and those that are connected to RocketMQ brokers',
    answer: clientListSchema,
  },
  gatewayList: {
    ...read('use'),
    ...ofCluster,
    parameters: z.strictObject({ consumerGroup: nameSchema }),
    path: '/v1/consumer-groups/:consumerGroup/gateways',
    summary:
      'List the gateways that read for a consumer group, so that other gateways can forward receipts to them',
    answer: clientListSchema
      .pick({ isComplete: true })
      .extend({ gateways: listOf(z.object({ session: z.string(), ...gatewayShape })) }),
  },
  streamPlan: {
    ...read('read'),
    ...ofCluster,
    method: 'POST',
    path: '/v1/stream-allocation-plans',
    summary:
      'Show which queues of a topic on Redis Streams would be reassigned if members joined or left. Nothing is stored',
    body: streamPlanRequestSchema,
    answer: streamPlanSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
