/** Finds messages, tells their lives, and sends one again. */
import { z } from 'zod';
import { BROKER_KINDS } from '../core/primitives/broker-kinds.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  DELIVERY_STATES,
  MESSAGE_FATES,
  type MessageLife,
  SEARCH_LIMITS,
  TRANSACTION_STATES,
} from '../core/primitives/message-life.ts';
import { isTag, TAG_EXPECTED } from '../core/primitives/tags.ts';
import { type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import { errorAnswerSchema } from './errors.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  countSchema,
  knownNameSchema,
  nameSchema,
  rocketmqTopicSchema,
  wallMsSchema,
} from './scalars.ts';

const unlessUnknown = <Value extends z.ZodType>(value: Value, description: string) =>
  value.nullable().meta({ description: `${description} The value is null if it is not known.` });

const deliverySchema = z.object({
  consumerGroup: knownNameSchema,
  state: z.enum(DELIVERY_STATES).meta({
    description:
      'The state of the message in this consumer group. `held` means that a member has fetched the message. `skipped` means that the message was never meant for this group.',
  }),
  member: unlessUnknown(z.string(), 'The member that holds the message, or that made the last attempt.'),
  failures: unlessUnknown(countSchema, 'The number of failed attempts.'),
  reason: unlessUnknown(z.string(), 'The reason why the last attempt failed, if the caller may read it.'),
  note: z.string().nullable(),
  consumedWallMs: wallMsSchema.optional().meta({
    description:
      "The time at which the last attempt began, by the consumer's clock. It is known only from a RocketMQ message trace.",
  }),
});

const contentSchema = z.object({
  key: z.string().nullable(),
  properties: z.string().nullable(),
  bodyBytes: countSchema,
  bodyBase64: z.string(),
});

const lifeSchema = z.object({
  kind: z.enum(BROKER_KINDS),
  cluster: knownNameSchema,
  topic: knownNameSchema,
  id: z.string(),
  group: knownNameSchema.meta({ description: 'The broker group or broker set that stored the message.' }),
  queue: countSchema,
  position: z
    .string()
    .nullable()
    .meta({ description: 'The entry id or offset of the message, or null if the message is in no queue.' }),
  sentWallMs: unlessUnknown(wallMsSchema, "The time at which the message was sent, by the producer's clock."),
  storedWallMs: unlessUnknown(
    wallMsSchema,
    "The time at which the message was stored, by the broker's clock.",
  ),
  application: unlessUnknown(z.string(), "The producer's application, or on RocketMQ its producer group."),
  host: unlessUnknown(z.string(), "The producer's host."),
  broker: unlessUnknown(z.string(), 'The server that stored the message.'),
  epoch: unlessUnknown(countSchema, 'The epoch of the master that stored the message.'),
  fate: z.enum(MESSAGE_FATES).meta({
    description:
      'What became of the message. `survived` means that a later master has it, `cutOff` that only an old master had it, and `removed` that only its dead letter is left.',
  }),
  fateText: z.string(),
  transaction: z.enum(TRANSACTION_STATES).optional().meta({
    description:
      "The state of the message's RocketMQ transaction. It is present only if the transaction is not committed, and `fate` is then `delayed` or `removed`.",
  }),
  delay: z
    .object({
      dueWallMs: wallMsSchema,
      position: z.string().meta({
        description:
          'The position of the message among the delayed messages. A request to cancel the message needs this position.',
      }),
    })
    .optional()
    .meta({
      description:
        'Present only for a delayed message on Redis Streams that has not been moved to its queue yet.',
    }),
  deliveries: z.array(deliverySchema),
  content: contentSchema.nullable().meta({
    description: `The content of the message, truncated to ${SEARCH_LIMITS.shownBytes} bytes. It is null unless the caller is an operator or may read the topic.`,
  }),
}) satisfies z.ZodType<MessageLife>;

const textSchema = z.string().min(1).max(SEARCH_LIMITS.textCharacters);

export const tagSchema = z.string().refine(isTag, { error: TAG_EXPECTED });

const positionSchema = z
  .string()
  .regex(/^\d{1,15}(?:-\d{1,19})?$/, { error: 'a position that an earlier answer has given' });
const positionsSchema = z.record(brokerNameSchema, z.array(positionSchema).max(LIMITS.queuesPerTopic));
const ofTopic = { parameters: z.strictObject({ topic: rocketmqTopicSchema }), query: clusterQuerySchema };

export const messageEndpoints = {
  messageSend: {
    ...write('use'),
    ...ofTopic,
    path: '/v1/topics/:topic/test-messages',
    summary:
      'Send a few test messages to one queue of a topic, in order. Applications send through the SDK or a gateway instead',
    body: z.strictObject({
      bodies: z.array(z.string().min(1)).min(1).max(SEARCH_LIMITS.sentPerRequest),
      key: textSchema.regex(/^\P{Cc}+$/u, { error: 'a key without control characters' }).optional(),
      tag: tagSchema.optional(),
    }),
    answer: z.object({
      ids: z.array(z.string()).meta({
        description:
          "The ids of the acknowledged messages. If the topic's rate limit does not allow all `bodies`, only the first ones are sent.",
      }),
      group: knownNameSchema,
      queue: countSchema,
    }),
  },
  messageTail: {
    ...read('use'),
    ...ofTopic,
    method: 'POST',
    path: '/v1/topics/:topic/tail',
    summary:
      "Read a topic's newest messages, or those that follow the positions in `after`. No consumer group's position moves",
    body: z.strictObject({
      last: z.int().min(0).max(SEARCH_LIMITS.messagesPerAnswer).default(10),
      after: positionsSchema.optional().meta({
        description: 'The positions after which to read. Pass the `next` field of the previous answer.',
      }),
    }),
    answer: z.object({
      messages: z.array(
        contentSchema.extend({
          id: z.string(),
          group: knownNameSchema,
          queue: countSchema,
          wallMs: z.number(),
        }),
      ),
      next: positionsSchema,
      problems: z
        .array(errorAnswerSchema.shape.error)
        .meta({ description: 'The reasons why some brokers could not be read.' }),
    }),
  },
  messageSearch: {
    ...read('search'),
    method: 'POST',
    path: '/v1/message-searches',
    summary:
      "Run one step of a search for messages. Repeat the request with the answer's `next` as `cursor`, until `next` is null",
    parameters: none,
    query: z.strictObject({ cluster: nameSchema.optional() }),
    body: z.strictObject({
      text: textSchema.optional().meta({
        description:
          'The message id, key or trace id to search for. If it is omitted, all messages in the time range match.',
      }),
      inBodies: z.boolean().optional().meta({
        description:
          "If true, `text` also matches anywhere in a message's body, in the topics whose messages the caller may read.",
      }),
      delayed: z.boolean().optional().meta({
        description:
          'If true, only the delayed messages that still wait on Redis Streams are searched. The time range then applies to their due times, and is unlimited by default.',
      }),
      topic: rocketmqTopicSchema.optional(),
      fromWallMs: wallMsSchema.max(8.64e15).optional().meta({
        description: 'The start of the time range. The default is one hour before the end of the range.',
      }),
      untilWallMs: wallMsSchema.max(8.64e15).optional(),
      limit: z.int().min(1).max(SEARCH_LIMITS.messagesPerAnswer).default(20),
      cursor: z.string().max(2_048).optional(),
    }),
    answer: z.object({
      messages: z.array(lifeSchema),
      next: z.string().nullable(),
      progress: z
        .number()
        .meta({ description: 'An estimate of how much of the search is done, from 0 to 1.' }),
      notes: z.array(z.string()).meta({ description: 'Notes on what this search cannot find out.' }),
      problems: z
        .array(errorAnswerSchema.shape.error)
        .meta({ description: 'The reasons why some brokers could not be searched.' }),
    }),
  },
  messageResend: {
    ...write('own'),
    path: '/v1/messages/:topic/:consumerGroup/resend',
    summary: 'Send a message that a search has found to one consumer group again',
    parameters: z.strictObject({ topic: rocketmqTopicSchema, consumerGroup: brokerNameSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({
      id: z.string().max(SEARCH_LIMITS.shownBytes),
      group: brokerNameSchema,
      queue: countSchema,
      position: positionSchema,
    }),
    answer: z.object({ count: countSchema }),
  },
  messageReplay: {
    ...write('use'),
    path: '/v1/messages/:topic/:consumerGroup/replay',
    summary:
      'Send messages from an archive to one consumer group only, in order, on the way that a resend takes',
    parameters: z.strictObject({ topic: rocketmqTopicSchema, consumerGroup: brokerNameSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({
      messages: z
        .array(
          z.strictObject({
            id: z.string().min(1),
            key: z.string().optional(),
            properties: z.record(z.string(), z.string()),
            bodyBase64: z.base64(),
            bornWallMs: wallMsSchema.meta({ description: 'When the message was first sent.' }),
          }),
        )
        .min(1)
        .max(SEARCH_LIMITS.sentPerRequest),
    }),
    answer: z.object({
      stored: z.array(countSchema).meta({
        description:
          'The indexes of the acknowledged messages. Send the others again, to learn what keeps them out.',
      }),
    }),
  },
  messageCancel: {
    ...write('own'),
    ...ofTopic,
    path: '/v1/topics/:topic/delayed-messages/cancel',
    summary: 'Cancel a delayed message that a search has found, before the message is moved to its queue',
    body: z.strictObject({
      id: z.string().max(SEARCH_LIMITS.shownBytes),
      group: brokerNameSchema,
      queue: countSchema,
      position: z.string().regex(/^\d{1,19}$/, { error: 'the `delay.position` that a search has given' }),
    }),
    answer: z.object({ count: countSchema }),
  },
} as const satisfies Record<string, EndpointEntry>;
