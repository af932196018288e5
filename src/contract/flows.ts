/** Flows: how far one consumer group is behind in one topic, and why. Also the rates of topics. */
import { z } from 'zod';
import { CAUSES } from '../core/primitives/backlog-causes.ts';
import { BROKER_KINDS } from '../core/primitives/broker-kinds.ts';
import { consumerDetailsSchema } from './details.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  countSchema,
  countText,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  noteSchema,
  rocketmqTopicSchema,
} from './scalars.ts';

const ROWS = { usual: 200, most: 2_000 } as const;

const rateSchema = z
  .number()
  .min(0)
  .nullable()
  .meta({ description: 'The rate in messages a second. It is null until two samples have been taken.' });
const causeSchema = z.enum(CAUSES);
const isRetryingSchema = z.boolean().optional().meta({
  description:
    'True if the cause is `slow` because many attempts fail, or because due retries stay unread. It is never set for a single queue or IDC.',
});
const idcSchema = z.string().nullable();
const readerSchema = z.object({ member: z.string(), idc: idcSchema });

const topicShape = {
  cluster: knownNameSchema,
  topic: knownNameSchema,
  kind: z.enum(BROKER_KINDS),
  application: z
    .string()
    .nullable()
    .meta({ description: 'The name of the owning application, or null if there is none.' }),
  owner: z.string().nullable(),
  businessLine: z.string().nullable(),
  sampledMsAgo: millisecondsSchema.meta({
    description: 'The age of the oldest sample from which these figures were computed.',
  }),
};

const figuresShape = {
  backlog: countSchema.meta({
    description: 'The number of messages that the consumer group has not acknowledged.',
  }),
  oldestAgeMs: millisecondsSchema.nullable(),
  writtenPerSecond: rateSchema,
  consumedPerSecond: rateSchema,
  timeToZeroMs: millisecondsSchema.nullable().meta({
    description: 'The estimated time until the backlog is empty, or null if the backlog is not shrinking.',
  }),
  cause: causeSchema,
  lostIdc: z.string().optional().meta({
    description:
      'The lost IDC for whose consumers the messages wait. The cause is then `noReader`, or `unknown` if the tier cannot tell whether the reader was there.',
  }),
  isRetrying: isRetryingSchema,
};

const retriesSchema = z.object({
  failedPerSecond: rateSchema,
  failedShare: z.number().min(0).max(1).nullable().meta({
    description: "The share of the handlers' recent calls that failed, or null if there was no call.",
  }),
  due: countSchema.nullable().meta({
    description:
      "The retries that are due and not acknowledged, in the consumer group's retry topics on RocketMQ. It is null if there is no such topic.",
  }),
  oldestAgeMs: millisecondsSchema
    .nullable()
    .meta({ description: 'The time for which the oldest of those retries has been due.' }),
});

const flowSchema = z.object({
  ...topicShape,
  consumerGroup: knownNameSchema,
  ...figuresShape,
  lacksGrant: z
    .boolean()
    .optional()
    .meta({ description: "True if the consumer group's application has no grant to read the topic." }),
  causeText: z
    .string()
    .meta({ description: 'The cause of the backlog in words, with the queues and members concerned.' }),
  deadLetters: countSchema,
  retries: retriesSchema.optional().meta({
    description:
      'Failed attempts and due retries. Absent if neither the members nor the brokers report them.',
  }),
});

const flowDetailSchema = flowSchema.extend({
  queues: z.array(
    z.object({
      group: knownNameSchema.meta({ description: 'The broker group or broker set that holds the queue.' }),
      queue: countSchema,
      idc: idcSchema.meta({ description: 'The IDC of the master that holds the queue.' }),
      readers: z
        .array(readerSchema)
        .nullable()
        .meta({ description: 'The members that read the queue, or null if they are not known.' }),
      ...figuresShape,
    }),
  ),
  idcs: z.array(z.object({ idc: idcSchema, queues: countSchema, ...figuresShape })).meta({
    description:
      'The figures of the queues, combined for each IDC. A queue counts for the IDC of its master.',
  }),
  members: z
    .array(readerSchema)
    .nullable()
    .meta({ description: 'The members of the consumer group, or null if they are not known.' }),
  history: z
    .array(
      z.object({
        agoMs: millisecondsSchema,
        backlog: countSchema,
        oldestAgeMs: millisecondsSchema.nullable(),
        writtenPerSecond: rateSchema,
        consumedPerSecond: rateSchema,
        cause: causeSchema,
        isRetrying: isRetryingSchema,
      }),
    )
    .meta({
      description: 'The backlog and the rates over the last hour, as this node recorded them, oldest first.',
    }),
  details: consumerDetailsSchema.optional().meta({
    description:
      "The consumer group's offsets and members, as the brokers report them. They are present only with `details=true`.",
  }),
});

const topicRateSchema = z.object({
  ...topicShape,
  writtenPerSecond: rateSchema,
  meanBytes: z.number().nullable(),
  overdueMs: millisecondsSchema
    .nullable()
    .meta({ description: "The time by which the topic's most overdue delayed message is late." }),
  consumerGroups: z.array(knownNameSchema),
  queues: z.array(
    z.object({
      group: knownNameSchema,
      queue: countSchema,
      idc: idcSchema,
      writtenPerSecond: rateSchema,
      share: z.number().min(0).max(1).nullable().meta({
        description:
          "The queue's share of the writes to the topic, or null while nothing is written to the topic.",
      }),
    }),
  ),
  hotKey: z.object({ group: knownNameSchema, queue: countSchema, key: z.string() }).nullable().meta({
    description:
      'The key that most new messages in the busiest queue have, or null if no such key can be seen.',
  }),
  history: z
    .array(z.object({ agoMs: millisecondsSchema, writtenPerSecond: rateSchema }))
    .optional()
    .meta({
      description:
        'The rate of writes over the last hour, as this node recorded it, oldest first. It is present only if the query names a `topic`.',
    }),
});

const filterSchema = z.strictObject({
  cluster: nameSchema
    .optional()
    .meta({ description: 'Limits the answer to this cluster. By default, the answer covers all clusters.' }),
  businessLine: noteSchema.optional(),
  owner: noteSchema.optional(),
  application: noteSchema.optional(),
  topic: rocketmqTopicSchema.optional(),
  limit: countText(1, ROWS.most).default(ROWS.usual),
});

const listShape = {
  leftOff: countSchema.meta({
    description: 'The number of matching rows that were left out because of `limit`.',
  }),
  problems: z
    .array(z.object({ cluster: knownNameSchema, group: knownNameSchema, message: z.string() }))
    .meta({ description: 'The masters that cannot be sampled at present, each with the reason.' }),
};

export type FlowAnswer = z.infer<typeof flowSchema>;
export type FlowDetailAnswer = z.infer<typeof flowDetailSchema>;
export type TopicRateAnswer = z.infer<typeof topicRateSchema>;

const positionsSchema = z.object({
  sampledMsAgo: millisecondsSchema.meta({ description: 'The age of the oldest sample.' }),
  hasRead: z.boolean().meta({ description: 'Whether some member has ever read from the topic.' }),
  queues: z.array(
    z.object({
      group: knownNameSchema,
      master: z.string().meta({ description: 'A text that changes with the master.' }),
      queue: countSchema,
      end: countSchema.meta({ description: 'The number of messages that were ever written to the queue.' }),
      done: z.number().meta({ description: 'How many of them the consumer group has passed.' }),
      backlog: countSchema,
    }),
  ),
});
export type TopicPositions = z.output<typeof positionsSchema>;

export const flowEndpoints = {
  flowList: {
    ...read('read'),
    path: '/v1/flows',
    summary:
      'List the backlog of each consumer group in each topic, with its rates and its cause, the worst first',
    parameters: none,
    query: filterSchema.extend({ consumerGroup: brokerNameSchema.optional() }),
    answer: z.object({ flows: z.array(flowSchema), ...listShape }),
  },
  flowGet: {
    ...read('read'),
    path: '/v1/flow',
    summary: 'Get the backlog of one consumer group in one topic: by queue, by IDC, and over the last hour',
    parameters: none,
    query: clusterQuerySchema.extend({
      topic: rocketmqTopicSchema,
      consumerGroup: brokerNameSchema,
      details: z.enum(['true', 'false']).optional().meta({
        description: "If true, the node also asks the brokers for the consumer group's offsets and members.",
      }),
    }),
    answer: flowDetailSchema,
  },
  consumerGroupPositions: {
    ...read('join'),
    path: '/v1/consumer-groups/:consumerGroup/positions',
    summary:
      'Get the positions of a consumer group in all queues of its topics. An archiver proves with them that it has missed nothing',
    parameters: z.strictObject({ consumerGroup: brokerNameSchema }),
    query: clusterQuerySchema,
    answer: z.object({
      wallMs: z.number().meta({ description: "The node's time, to which the ages of the samples refer." }),
      hasAgeAlert: z.boolean().meta({ description: "Whether an old backlog alerts the group's owner." }),
      members: z.array(z.string()).meta({ description: 'The members that have a session with the tier.' }),
      topics: z.array(
        z.object({
          topic: z.string(),
          isGranted: z.boolean(),
          positions: positionsSchema
            .nullable()
            .meta({ description: 'Null while there is no current sample.' }),
          unsampledGroups: z.array(knownNameSchema).meta({
            description:
              "The cluster's broker groups without a current sample. They may have further queues.",
          }),
          losses: z.array(z.string()).meta({ description: 'The current alerts about deleted messages.' }),
        }),
      ),
    }),
  },
  topicRateList: {
    ...read('read'),
    path: '/v1/topic-rates',
    summary: "List the write rate of each topic and each queue's share of that rate, the busiest topic first",
    parameters: none,
    query: filterSchema,
    answer: z.object({ topics: z.array(topicRateSchema), ...listShape }),
  },
} as const satisfies Record<string, EndpointEntry>;
