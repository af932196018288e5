/** Backlogs on Streams and on RocketMQ, and the dead letters of Streams. */
import { z } from 'zod';
import { DEAD_LETTERS_PER_REQUEST } from '../core/streams/dead-letters.ts';
import { type EndpointEntry, none, read, remove, write } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  countSchema,
  countText,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  rocketmqTopicSchema,
  wallMsSchema,
} from './scalars.ts';

const pageShape = {
  next: z
    .string()
    .nullable()
    .meta({ description: 'The value to pass as `after` to get the next page, or null on the last page.' }),
  problems: z
    .array(z.object({ code: z.string(), message: z.string() }))
    .meta({ description: 'The reasons why some broker groups are missing from this answer.' }),
};

const consumerBacklogSchema = z.object({
  consumerGroup: knownNameSchema,
  owner: z
    .string()
    .nullable()
    .meta({ description: 'The owner of the consumer group, or null if the group is not declared.' }),
  unread: countSchema,
  isEstimate: z.boolean().meta({
    description: 'True if `unread` is an estimate, because there were too many messages to count in time.',
  }),
  pending: countSchema.meta({
    description: 'The number of messages that the consumer group has read, but not yet acknowledged.',
  }),
  oldestAgeMs: millisecondsSchema
    .nullable()
    .meta({ description: 'The age of the oldest unacknowledged message.' }),
  deadLetters: countSchema.meta({
    description:
      'The number of dead letters. On RocketMQ and Kafka, it covers all topics of the consumer group on this broker set or cluster.',
  }),
  holdsRetention: z.boolean().meta({
    description:
      "True if the consumer group's oldest unacknowledged message keeps the topic from being trimmed.",
  }),
  readers: z.array(z.object({ session: z.string(), member: z.string(), renewal: z.string() })).meta({
    description:
      "The members that hold queues. A member's `renewal` keeps changing while that member is alive.",
  }),
  queues: z
    .array(
      z.object({
        queue: countSchema,
        unread: countSchema,
        oldestAgeMs: millisecondsSchema.nullable(),
        readers: z.array(z.string()).nullable().meta({
          description:
            'The client ids of the members that read the queue, or null if a member has not reported its queues.',
        }),
      }),
    )
    .optional()
    .meta({ description: 'The backlog of each queue. It is present only on RocketMQ and Kafka.' }),
});

const backlogSchema = z.object({
  topic: knownNameSchema,
  group: knownNameSchema.meta({ description: 'The name of the broker group or broker set.' }),
  kind: z
    .enum(['streams', 'rocketmq'])
    .optional()
    .meta({ description: 'The kind of broker that holds the topic. The field is absent on Kafka.' }),
  sampledMsAgo: millisecondsSchema.optional(),
  heldQueues: countSchema.optional().meta({
    description:
      'The number of queues that the brokers have for the topic. It is present only on RocketMQ and Kafka.',
  }),
  messages: countSchema,
  queueLengths: z.array(countSchema).optional().meta({
    description:
      'The number of messages in each declared queue. It is present only on Redis Streams, and only if the query names the topic.',
  }),
  bytes: countSchema.meta({
    description:
      'The size of the stored messages. It is 0 on RocketMQ and Kafka, whose brokers do not report it.',
  }),
  dropped: countSchema.meta({
    description: 'The number of unacknowledged messages that a retention limit has removed.',
  }),
  vanished: countSchema.optional().meta({
    description:
      'The number of messages that were lost because FLUSHALL, DEL or eviction deleted their queue. It is present only on Redis Streams.',
  }),
  undeclaredQueues: z.array(countSchema).optional().meta({
    description:
      'The queues that hold unread messages although no topic declares them. The other figures include these queues. The list is present only on Redis Streams.',
  }),
  consumerGroups: z.array(consumerBacklogSchema),
});

const idExpected = 'the id of a dead letter, such as orders-a:1767225600000-0';
const deadLetterIdSchema = z
  .string({ error: idExpected })
  .regex(/^[\w%|.:@+=-]{1,255}:(?:0|[1-9]\d{0,18})-(?:0|[1-9]\d{0,18})$/, { error: idExpected })
  .meta({ description: idExpected });

const deadLetterSchema = z.object({
  id: z.string(),
  deadWallMs: wallMsSchema,
  queue: countSchema,
  attempts: countSchema,
  reason: z.string(),
  member: z.string(),
  messageId: z.string(),
  key: z.string().nullable(),
  properties: z
    .string()
    .nullable()
    .meta({ description: 'The properties of the message as they are stored: the text of a JSON object.' }),
  bodyBytes: countSchema,
  bodyBase64: z.string(),
});

export type BacklogAnswer = z.infer<typeof backlogSchema>;
export type DeadLetterAnswer = z.infer<typeof deadLetterSchema>;

/**
 * A topic and one of its consumer groups. Any program can create a group on a Redis Stream, so this allows more kinds
 * of characters than the name of a declared group does.
 */
const subscriptionSchema = z.strictObject({ topic: nameSchema, consumerGroup: brokerNameSchema });
const ofSubscription = { parameters: subscriptionSchema, query: clusterQuerySchema } as const;

const settling = {
  ...write('own'),
  ...ofSubscription,
  body: z.strictObject({ ids: z.array(deadLetterIdSchema).min(1).max(DEAD_LETTERS_PER_REQUEST) }),
  answer: z.object({ count: countSchema }),
} as const;

export const streamEndpoints = {
  backlogList: {
    ...read('read'),
    path: '/v1/backlogs',
    summary:
      'List how many messages each topic holds on each broker group or broker set, and how many each consumer group has not acknowledged',
    parameters: none,
    query: clusterQuerySchema.extend({
      topic: rocketmqTopicSchema.optional(),
      consumerGroup: brokerNameSchema.optional(),
      after: rocketmqTopicSchema.optional(),
    }),
    answer: z.object({ backlogs: z.array(backlogSchema), ...pageShape }),
  },
  backlogForget: {
    ...remove('own'),
    ...ofSubscription,
    path: '/v1/backlogs/:topic/:consumerGroup',
    summary:
      'Delete an abandoned consumer group from the Streams of a topic, so that it no longer keeps messages from being trimmed',
    answer: z.object({ queues: countSchema }),
  },
  deadLetterList: {
    ...read('own'),
    path: '/v1/dead-letters/:topic/:consumerGroup',
    summary: 'List the dead letters of a consumer group, oldest first. Long fields are truncated',
    parameters: subscriptionSchema,
    query: clusterQuerySchema.extend({
      after: deadLetterIdSchema.optional(),
      limit: countText(1, DEAD_LETTERS_PER_REQUEST).default(50),
    }),
    answer: z.object({ deadLetters: z.array(deadLetterSchema), total: countSchema, ...pageShape }),
  },
  deadLetterGet: {
    ...read('own'),
    path: '/v1/dead-letters/:topic/:consumerGroup/messages/:id',
    summary: 'Get a dead letter without truncating its fields',
    parameters: subscriptionSchema.extend({ id: deadLetterIdSchema }),
    query: clusterQuerySchema,
    answer: deadLetterSchema,
  },
  deadLetterResend: {
    ...settling,
    path: '/v1/dead-letters/:topic/:consumerGroup/resend',
    summary: 'Resend dead letters: move them to the end of their queues, for this consumer group only',
  },
  deadLetterDrop: {
    ...settling,
    path: '/v1/dead-letters/:topic/:consumerGroup/drop',
    summary: 'Delete dead letters permanently',
  },
} as const satisfies Record<string, EndpointEntry>;
