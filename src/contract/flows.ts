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

const rateSchema = z.number().min(0).nullable().meta({ description: 'null until two samples are known' });
const causeSchema = z.enum(CAUSES);
const idcSchema = z.string().nullable();
const readerSchema = z.object({ member: z.string(), idc: idcSchema });

const topicShape = {
  cluster: knownNameSchema,
  topic: knownNameSchema,
  kind: z.enum(BROKER_KINDS),
  application: z.string().nullable().meta({ description: 'null if no application owns it' }),
  owner: z.string().nullable(),
  businessLine: z.string().nullable(),
  sampledMsAgo: millisecondsSchema.meta({ description: 'the age of the oldest sample behind the figures' }),
};

const figuresShape = {
  backlog: countSchema.meta({ description: 'messages that the consumer group has not acknowledged' }),
  oldestAgeMs: millisecondsSchema.nullable(),
  writtenPerSecond: rateSchema,
  consumedPerSecond: rateSchema,
  timeToZeroMs: millisecondsSchema.nullable().meta({ description: 'null unless the backlog is shrinking' }),
  cause: causeSchema,
};

const flowSchema = z.object({
  ...topicShape,
  consumerGroup: knownNameSchema,
  ...figuresShape,
  lacksGrant: z
    .boolean()
    .optional()
    .meta({ description: "true if the consumer group's application has no grant to read the topic" }),
  causeText: z.string().meta({ description: 'the cause in words, with the queues and members concerned' }),
  deadLetters: countSchema,
});

const flowDetailSchema = flowSchema.extend({
  queues: z.array(
    z.object({
      group: knownNameSchema.meta({ description: 'the broker group or broker set' }),
      queue: countSchema,
      idc: idcSchema.meta({ description: "the master's IDC" }),
      readers: z.array(readerSchema).nullable().meta({ description: 'null if they are not known' }),
      ...figuresShape,
    }),
  ),
  idcs: z
    .array(z.object({ idc: idcSchema, queues: countSchema, ...figuresShape }))
    .meta({ description: "the sums of the queues, by their master's IDC" }),
  members: z.array(readerSchema).nullable().meta({ description: 'null if they are not known' }),
  history: z
    .array(
      z.object({
        agoMs: millisecondsSchema,
        backlog: countSchema,
        oldestAgeMs: millisecondsSchema.nullable(),
        writtenPerSecond: rateSchema,
        consumedPerSecond: rateSchema,
        cause: causeSchema,
      }),
    )
    .meta({ description: 'the last hour as this node saw it, oldest first' }),
  details: consumerDetailsSchema.optional().meta({ description: 'only with `details=true`' }),
});

const topicRateSchema = z.object({
  ...topicShape,
  writtenPerSecond: rateSchema,
  meanBytes: z.number().nullable(),
  overdueMs: millisecondsSchema.nullable().meta({ description: 'how late the latest delayed message is' }),
  consumerGroups: z.array(knownNameSchema),
  queues: z.array(
    z.object({
      group: knownNameSchema,
      queue: countSchema,
      idc: idcSchema,
      writtenPerSecond: rateSchema,
      share: z.number().min(0).max(1).nullable().meta({ description: 'null while nothing is written' }),
    }),
  ),
  hotKey: z
    .object({ group: knownNameSchema, queue: countSchema, key: z.string() })
    .nullable()
    .meta({ description: 'the key of most new messages in the busiest queue, where it can be seen' }),
  history: z
    .array(z.object({ agoMs: millisecondsSchema, writtenPerSecond: rateSchema }))
    .optional()
    .meta({ description: 'only with `topic`: the last hour as this node saw it, oldest first' }),
});

const filterSchema = z.strictObject({
  cluster: nameSchema.optional().meta({ description: 'all clusters if omitted' }),
  businessLine: noteSchema.optional(),
  owner: noteSchema.optional(),
  application: noteSchema.optional(),
  topic: rocketmqTopicSchema.optional(),
  limit: countText(1, ROWS.most).default(ROWS.usual),
});

const listShape = {
  leftOff: countSchema.meta({ description: 'the rows that match, but are beyond `limit`' }),
  problems: z
    .array(z.object({ cluster: knownNameSchema, group: knownNameSchema, message: z.string() }))
    .meta({ description: 'the masters that cannot be sampled now' }),
};

export type FlowAnswer = z.infer<typeof flowSchema>;
export type FlowDetailAnswer = z.infer<typeof flowDetailSchema>;
export type TopicRateAnswer = z.infer<typeof topicRateSchema>;

export const flowEndpoints = {
  flowList: {
    ...read('read'),
    path: '/v1/flows',
    summary:
      'The backlog of each consumer group in each topic, with its speeds and its cause, the worst first',
    parameters: none,
    query: filterSchema.extend({ consumerGroup: brokerNameSchema.optional() }),
    answer: z.object({ flows: z.array(flowSchema), ...listShape }),
  },
  flowGet: {
    ...read('read'),
    path: '/v1/flow',
    summary: 'The backlog of one consumer group in one topic: by queue, by IDC, and over the last hour',
    parameters: none,
    query: clusterQuerySchema.extend({
      topic: rocketmqTopicSchema,
      consumerGroup: brokerNameSchema,
      details: z
        .enum(['true', 'false'])
        .optional()
        .meta({ description: 'also ask the brokers for the offsets and the members' }),
    }),
    answer: flowDetailSchema,
  },
  topicRateList: {
    ...read('read'),
    path: '/v1/topic-rates',
    summary: "The rate of writes to each topic and each queue's share of it, the busiest topic first",
    parameters: none,
    query: filterSchema,
    answer: z.object({ topics: z.array(topicRateSchema), ...listShape }),
  },
} as const satisfies Record<string, EndpointEntry>;
