/**
 * The schemas of the details that brokers report about a topic, a consumer group or themselves. Details are
 * not part of the periodic samples. A node reads them from the brokers on request.
 */
import { z } from 'zod';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  countSchema,
  knownNameSchema,
  rocketmqTopicSchema,
} from './scalars.ts';

const idcSchema = z.string().nullable();
const groupSchema = knownNameSchema.meta({ description: 'the broker group, broker set or Kafka cluster' });

const remarksShape = {
  notes: z
    .array(z.string())
    .meta({ description: 'what this kind of broker cannot know, and what the answer leaves out' }),
  problems: z.array(z.string()).meta({ description: 'why a part could not be read' }),
};

const producerSchema = z.object({
  group: groupSchema,
  id: z.string().nullable().meta({ description: "RocketMQ's client id, or Kafka's producer id" }),
  names: z
    .array(z.string())
    .meta({ description: "the producer groups on its connection to RocketMQ, or Kafka's transactional id" }),
  host: z.string().nullable(),
  idc: idcSchema,
  version: z.string().nullable(),
  lastWriteWallMs: z.number().nullable(),
});

const partitionSchema = z.object({
  group: groupSchema,
  queue: countSchema,
  replicas: z.array(
    z.object({ broker: z.int(), idc: idcSchema, state: z.enum(['leader', 'inSync', 'outOfSync', 'down']) }),
  ),
});

const transactionSchema = z.object({
  group: groupSchema,
  queue: countSchema,
  producerId: z.string(),
  transactionalId: z.string().nullable(),
  firstOffset: z.string().meta({ description: 'consumers of committed messages wait at this offset' }),
  lastWriteWallMs: z.number().nullable(),
});

const topicDetailsSchema = z.object({
  producers: z.array(producerSchema).nullable().meta({
    description:
      'those without the SDK, the latest first; null if they cannot be known, or the caller may not see them',
  }),
  settings: z.array(
    z.object({ group: groupSchema, name: z.string(), value: z.string(), isInherited: z.boolean() }),
  ),
  partitions: z.array(partitionSchema),
  openTransactions: z.array(transactionSchema).nullable().meta({ description: 'null if they are not known' }),
  ...remarksShape,
});

export const consumerDetailsSchema = z.object({
  offsets: z.array(
    z.object({
      group: groupSchema,
      queue: countSchema,
      start: z
        .string()
        .nullable()
        .meta({ description: 'the offset or entry id of the oldest stored message' }),
      position: z.string().nullable().meta({
        description:
          'the committed offset, or on Streams the last id that was delivered; null if there is none',
      }),
      end: z
        .string()
        .nullable()
        .meta({ description: 'the next offset, or on Streams the last id that was written' }),
    }),
  ),
  members: z.array(
    z.object({
      member: z.string(),
      idc: idcSchema,
      version: z.string().nullable(),
      topics: z
        .array(z.string())
        .nullable()
        .meta({ description: 'all that it subscribes to; null if that is not known' }),
      filter: z.string().nullable().meta({ description: 'its tags or its SQL expression for this topic' }),
    }),
  ),
  ...remarksShape,
});

const valuesSchema = z
  .array(z.string().nullable())
  .meta({ description: 'in the order of `brokers`; null where a broker has given none' });

const brokerDetailsSchema = z.object({
  brokers: z.array(z.object({ address: z.string(), role: z.enum(['master', 'slave']) })),
  figures: z.array(z.object({ name: z.string(), values: valuesSchema })),
  settings: z.array(
    z.object({
      name: z.string(),
      values: valuesSchema,
      difference: z.enum(['none', 'expected', 'unexpected']).meta({
        description: '`expected`: each broker has its own value, such as its address',
      }),
    }),
  ),
  ...remarksShape,
});

export type TopicDetails = z.infer<typeof topicDetailsSchema>;
export type ConsumerDetails = z.infer<typeof consumerDetailsSchema>;
export type BrokerDetails = z.infer<typeof brokerDetailsSchema>;

export const detailEndpoints = {
  topicDetails: {
    ...read('read'),
    path: '/v1/topics/:topic/details',
    summary:
      "Ask the brokers for a topic's stock producers, and Kafka for its settings, replicas and open transactions",
    parameters: z.strictObject({ topic: rocketmqTopicSchema }),
    query: clusterQuerySchema,
    answer: topicDetailsSchema,
  },
  brokerSetDetails: {
    ...read('operate'),
    path: '/v1/broker-sets/:brokerSet/details',
    summary: 'Ask the brokers of a RocketMQ broker set for their settings and figures, without secrets',
    parameters: z.strictObject({ brokerSet: brokerNameSchema }),
    query: none,
    answer: brokerDetailsSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
