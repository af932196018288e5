/** The gateway's HTTP interface, from which its validation and its OpenAPI description follow. */
import { z } from 'zod';
import { tagSchema } from '../contract/messages.ts';
import { nameSchema } from '../contract/scalars.ts';
import { TAG_LIMITS } from '../core/primitives/tags.ts';
import { GATEWAY_LIMITS } from './limits.ts';

const { messagesPerRequest, longestWaitMs, leaseMs } = GATEWAY_LIMITS;

export const parametersSchema = z.strictObject({ topic: nameSchema, consumerGroup: nameSchema.optional() });

/** JSON can spell half of a surrogate pair, which UTF-8 cannot store. */
const textSchema = z
  .string()
  .refine((text) => !/\p{Surrogate}/u.test(text), { error: 'a text without half of a surrogate pair' });

const keySchema = z
  .union([textSchema, z.int().transform(String)])
  .meta({ description: 'The key of the message. An integer is accepted too, and is converted to a string.' });

const outgoingSchema = z
  .strictObject({
    body: z
      .unknown()
      .transform((value) => (typeof value === 'string' ? value : JSON.stringify(value)))
      .pipe(textSchema)
      .optional()
      .meta({
        description:
          'The body of the message. A string is stored as UTF-8, and any other value is stored as JSON.',
      }),
    bodyBase64: z
      .base64()
      .optional()
      .meta({ description: 'A binary body, encoded as base64. Give either this field or `body`.' }),
    key: keySchema.optional(),
    tag: tagSchema.optional(),
    properties: z.record(z.string(), z.string()).optional(),
    id: z.string().min(1).optional().meta({
      description: 'The id of the message. Set it if you retry sends, so that consumers can drop duplicates.',
    }),
    delayMs: z.int().min(0).optional(),
  })
  .refine(({ body, bodyBase64 }) => (body === undefined) !== (bodyBase64 === undefined), {
    error: 'either `body` or `bodyBase64`',
    path: ['body'],
  });
export type GatewayMessage = z.output<typeof outgoingSchema>;

export const sendSchemas = {
  one: outgoingSchema,
  many: z.strictObject({ messages: z.array(outgoingSchema).min(1).max(messagesPerRequest) }),
};

export const outcomeSchema = z.looseObject({
  kind: z.enum(['acknowledged', 'unknown', 'refused']).meta({
    description: 'The outcome of the send. Only `acknowledged` guarantees that the message is stored.',
  }),
  id: z.string(),
  code: z.string().optional().meta({ description: "The SDK's error code, if the message was refused." }),
  message: z.string().optional(),
});

export const outcomesSchema = z.object({ outcomes: z.array(outcomeSchema) });

export const receivedSchema = z.object({
  receipt: z.string().meta({
    description:
      'The handle with which you acknowledge the message, give it back, or extend its lease. Every gateway accepts it.',
  }),
  id: z.string(),
  key: z.string().nullable(),
  keyBase64: z.string().optional().meta({
    description:
      'The key of the message as base64. It is present only on Kafka, if the key is not valid UTF-8.',
  }),
  isTombstone: z
    .literal(true)
    .optional()
    .meta({ description: 'Present only on Kafka, if the record is a tombstone, which has no value.' }),
  tag: z.string().nullable(),
  body: z.string().optional().meta({ description: 'The body of the message, if it is valid UTF-8.' }),
  bodyBase64: z
    .string()
    .optional()
    .meta({ description: 'The body of the message as base64, if it is not valid UTF-8.' }),
  properties: z.record(z.string(), z.string()),
  bornWallMs: z.number(),
  attempt: z.int(),
  isResent: z.literal(true).optional().meta({
    description:
      'Present if a person has resent the message on purpose. Do not drop such a message as a duplicate.',
  }),
});
export type Received = z.output<typeof receivedSchema>;

const lease = z.int().min(leaseMs.least).max(leaseMs.most).default(leaseMs.usual).meta({
  description:
    'The duration of the lease. If the lease expires before you acknowledge the message, the attempt counts as failed.',
});
const receipts = z.array(z.string().max(64)).min(1).max(messagesPerRequest);
const counted = z.object({ count: z.int() });
const ofGroup = '/v1/topics/:topic/consumer-groups/:consumerGroup';

export const OPERATIONS = {
  send: {
    path: '/v1/topics/:topic/messages',
    summary: 'Send one or more messages to a topic. The status is 200 only if all messages are acknowledged',
    body: z.union([sendSchemas.one, sendSchemas.many]),
    answer: z.union([outcomeSchema, outcomesSchema]),
  },
  receive: {
    path: `${ofGroup}/receive`,
    summary: "Wait for a consumer group's next messages, and hold them under a lease",
    body: z.strictObject({
      max: z.int().min(1).max(messagesPerRequest).default(1),
      waitMs: z.int().min(0).max(longestWaitMs).default(20_000),
      leaseMs: lease,
      tags: z.array(tagSchema).max(TAG_LIMITS.perConsumer).optional().meta({
        description:
          'The tags to receive. The whole consumer group skips messages that have none of these tags, so all its callers must give the same tags. An empty list means all messages.',
      }),
    }),
    answer: z.object({ messages: z.array(receivedSchema) }),
  },
  acknowledge: {
    path: `${ofGroup}/acknowledge`,
    summary: 'Acknowledge messages that were handled successfully',
    body: z.strictObject({ receipts }),
    answer: counted,
  },
  giveBack: {
    path: `${ofGroup}/give-back`,
    summary:
      "Give back messages whose handling failed. Depending on the consumer group's retry policy, they are retried or become dead letters",
    body: z.strictObject({ receipts, reason: z.string().max(1_000).default('the caller gave it back') }),
    answer: counted,
  },
  extend: {
    path: `${ofGroup}/extend`,
    summary: 'Extend the leases of received messages. Each lease starts again from now',
    body: z.strictObject({ receipts, leaseMs: lease }),
    answer: counted,
  },
} as const;

const ofHolder = parametersSchema.required().shape;

/** What a caller says of the messages that it holds. Gateways pass it on to each other at `FORWARD_PATH`. */
export const settlementSchema = z.discriminatedUnion('operation', [
  OPERATIONS.acknowledge.body.extend({ operation: z.literal('acknowledge'), ...ofHolder }),
  OPERATIONS.giveBack.body.extend({ operation: z.literal('giveBack'), ...ofHolder }),
  OPERATIONS.extend.body.extend({ operation: z.literal('extend'), ...ofHolder }),
]);
export type Settlement = z.output<typeof settlementSchema>;
export const FORWARD_PATH = '/v1/forwarded-receipts';
