/**
 * RocketMQ's topics: those that brokers have registered, those that are declared in pollux, and the route that a client
 * in a given IDC gets for a topic.
 */

import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { topicNearRuleSchema } from './broker-sets.ts';
import { bare, type EndpointEntry, none, read, remove, write } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  committedSchema,
  countSchema,
  countText,
  knownNameSchema,
  labelsSchema,
  nameSchema,
  noteSchema,
  permissionSchema,
  rocketmqTopicSchema,
} from './scalars.ts';
import { labelsChangeSchema, owningApplicationSchema } from './topics.ts';

const TOPICS_LISTED = { byDefault: 50, atMost: 200 } as const;

const setQueuesSchema = z.object({ set: knownNameSchema, readQueues: z.int(), writeQueues: z.int() });

const routeSetSchema = setQueuesSchema.extend({
  cluster: knownNameSchema,
  /** The IDC of the set's master; null if it has none, or the IDC is unknown. */
  idc: knownNameSchema.nullable(),
  near: z.boolean(),
  writable: z.boolean(),
  /** The set could take writes, but the route withholds its write permission. */
  withheld: z.boolean().optional(),
  masterAddress: z.string().nullable(),
});

const topicSchema = z.object({
  name: z.string(),
  /** `cluster` is null for a set of which no broker is registered. */
  queues: z.array(setQueuesSchema.extend({ cluster: knownNameSchema.nullable() })),
  permission: permissionSchema,
  /** The topic is ordered, so its routes never send producers to other broker sets, which would reorder messages. */
  order: z.boolean(),
  near: topicNearRuleSchema,
  attributes: z.record(z.string(), z.string()),
  isChanging: z
    .boolean()
    .optional()
    .meta({ description: "True while the topic's queues are being changed." }),
  source: z.enum(['declared', 'reported']),
  owner: z.string(),
  application: owningApplicationSchema,
  labels: z.record(z.string(), z.string()),
});
export type RocketmqTopicAnswer = z.infer<typeof topicSchema>;

const nameExpected = 'a name of 1 to 127 letters, digits and any of % | _ -';
/** The topic names that RocketMQ's brokers accept. */
export const newTopicNameSchema = z
  .string({ error: nameExpected })
  .regex(/^[%|\w-]{1,127}$/, { error: nameExpected });

const queueCountSchema = z.int().min(1).max(LIMITS.queuesPerTopic);
const declaredQueuesSchema = z
  .array(
    z.strictObject({ set: brokerNameSchema, readQueues: queueCountSchema, writeQueues: queueCountSchema }),
  )
  .min(1)
  .max(LIMITS.groupsPerTopic);

/** Brokers receive attributes as one text, `+name=value,+name=value`, so a value cannot contain `,` or `=`. */
export const rocketmqAttributesSchema = labelsSchema.refine(
  (all) => Object.values(all).every((value) => /^[^,=]+$/.test(value)),
  {
    error: 'values without a comma or an equals sign',
  },
);

const ofTopic = {
  parameters: z.strictObject({ topic: rocketmqTopicSchema }),
  query: none,
  path: '/v1/rocketmq-topics/:topic',
} as const;

export const rocketmqTopicEndpoints = {
  rocketmqTopicList: {
    ...read('read'),
    parameters: none,
    query: z.strictObject({
      /** List only topics whose name contains this text. Case is ignored. */
      search: z.string().max(LIMITS.textCharacters).default(''),
      limit: countText(1, TOPICS_LISTED.atMost).default(TOPICS_LISTED.byDefault),
    }),
    path: '/v1/rocketmq-topics',
    summary: 'List the topics that RocketMQ brokers have registered, with their queues on each broker set',
    answer: z.object({
      topics: z.array(z.object({ name: z.string(), queues: z.array(setQueuesSchema) })),
      /** True if more topics match than are listed. A more specific `search` finds them. */
      hasMore: z.boolean(),
    }),
  },
  rocketmqRoute: {
    ...read('discover'),
    parameters: z.strictObject({ topic: rocketmqTopicSchema }),
    /** `idc` is the IDC of the client whose route is wanted. Default: the IDC of the caller's address. */
    query: z.strictObject({ idc: nameSchema.optional() }),
    path: '/v1/rocketmq-topics/:topic/route',
    summary: 'Get the route that a RocketMQ client in a given IDC receives, near broker sets first',
    answer: z.object({
      sets: z.array(routeSetSchema),
      /** True if no broker set in the client's IDC takes writes, so that producers write to sets in another IDC. */
      fellBack: z.boolean(),
      idc: knownNameSchema.nullish(),
    }),
  },
  rocketmqClusterTopics: {
    ...read('read'),
    parameters: z.strictObject({ cluster: brokerNameSchema }),
    query: none,
    path: '/v1/rocketmq-clusters/:cluster/topics',
    summary: "List the topics of a RocketMQ cluster, without the brokers' system topics",
    answer: z.object({ topics: z.array(topicSchema), leftOff: countSchema }),
  },
  rocketmqTopicGet: { ...read('read'), ...ofTopic, summary: 'Get a RocketMQ topic', answer: topicSchema },
  rocketmqTopicAdd: {
    ...write('operate'),
    ...bare,
    path: '/v1/rocketmq-topics',
    summary: 'Declare a RocketMQ topic, and create it on the master of each of its broker sets',
    body: z.strictObject({
      name: newTopicNameSchema,
      queues: declaredQueuesSchema,
      permission: permissionSchema.default('readWrite'),
      order: z.boolean().default(false),
      /**
       * The topic's nearness rule (see `TOPIC_NEAR_RULES`). Default: `prefer`, if the topic is new and no rule applies
       * to it yet.
       */
      near: topicNearRuleSchema.optional(),
      attributes: rocketmqAttributesSchema.default({}),
      owner: noteSchema.default(''),
      labels: labelsSchema.default({}),
    }),
    answer: committedSchema,
    successStatus: 201,
  },
  rocketmqTopicChange: {
    ...write('own'),
    ...ofTopic,
    method: 'PATCH',
    summary:
      'Change a RocketMQ topic on its masters. If the topic existed only on the brokers, this also declares it in pollux',
    body: z.strictObject({
      permission: permissionSchema.optional(),
      owner: noteSchema.optional(),
      labels: labelsChangeSchema.optional(),
    }),
    answer: committedSchema,
  },
  rocketmqTopicRemove: {
    ...remove('own'),
    ...ofTopic,
    /** If `cluster` is given, the request is refused unless the topic is in that cluster. */
    query: z.strictObject({
      cluster: brokerNameSchema.optional(),
      force: z.enum(['true', 'false']).default('false'),
    }),
    summary:
      'Delete a RocketMQ topic with its messages. Without `force`, the request is refused while a consumer group has unread messages',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
