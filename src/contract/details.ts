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
const groupSchema = knownNameSchema.meta({
  description: 'The name of the broker group, broker set or Kafka cluster.',
});

const remarksShape = {
  notes: z.array(z.string()).meta({
    description:
      'Notes on the details that this kind of broker cannot provide, and on those that the answer leaves out.',
  }),
  problems: z
    .array(z.string())
    .meta({ description: 'The reasons why some of the details could not be read from the brokers.' }),
};

const producerSchema = z.object({
  group: groupSchema,
  id: z
    .string()
    .nullable()
    .meta({ description: "The producer's client id on RocketMQ, or its producer id on Kafka." }),
  names: z.array(z.string()).meta({
    description:
      "On RocketMQ, the producer groups that use the producer's connection. On Kafka, the producer's transactional id.",
  }),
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
  firstOffset: z.string().meta({
    description:
      'The first offset of the open transaction. Consumers that read only committed messages wait at this offset.',
  }),
  lastWriteWallMs: z.number().nullable(),
});

const topicDetailsSchema = z.object({
  producers: z.array(producerSchema).nullable().meta({
    description:
      "The topic's producers that do not use the SDK, the most recent first. The list is null if the producers cannot be determined, or if the caller may not see them.",
  }),
  settings: z.array(
    z.object({ group: groupSchema, name: z.string(), value: z.string(), isInherited: z.boolean() }),
  ),
  partitions: z.array(partitionSchema),
  openTransactions: z
    .array(transactionSchema)
    .nullable()
    .meta({ description: 'The open transactions on the topic, or null if they are not known.' }),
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
        .meta({ description: "The offset or entry id of the queue's oldest stored message." }),
      position: z.string().nullable().meta({
        description:
          "The consumer group's committed offset, or on Redis Streams the id of the last delivered entry. It is null if the group has no position in the queue.",
      }),
      end: z.string().nullable().meta({
        description:
          'The offset that the next message will get, or on Redis Streams the id of the last written entry.',
      }),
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
        .meta({ description: 'All topics to which the member subscribes, or null if they are not known.' }),
      filter: z
        .string()
        .nullable()
        .meta({ description: 'The tags or the SQL expression by which the member filters this topic.' }),
    }),
  ),
  ...remarksShape,
});

const valuesSchema = z.array(z.string().nullable()).meta({
  description:
    'One value for each broker, in the order of `brokers`. A value is null if that broker did not report it.',
});

const brokerDetailsSchema = z.object({
  brokers: z.array(z.object({ address: z.string(), role: z.enum(['master', 'slave']) })),
  figures: z.array(z.object({ name: z.string(), values: valuesSchema })),
  settings: z.array(
    z.object({
      name: z.string(),
      values: valuesSchema,
      difference: z.enum(['none', 'expected', 'unexpected']).meta({
        description:
          'Whether the setting differs between the brokers. `expected` marks a setting for which each broker has its own value, such as its address.',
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
      "Ask the brokers for a topic's producers that do not use the SDK, and on Kafka also for the topic's settings, replicas and open transactions",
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
