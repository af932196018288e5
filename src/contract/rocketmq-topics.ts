/** The topics that RocketMQ's brokers have registered, and the route that a client in an IDC gets for one. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointShape, none, read } from './endpoint-shapes.ts';
import { countText, knownNameSchema, nameSchema, rocketmqTopicSchema } from './scalars.ts';

const TOPICS_LISTED = { byDefault: 50, atMost: 200 } as const;

const setQueuesSchema = z.object({ set: knownNameSchema, readQueues: z.int(), writeQueues: z.int() });

const routeSetSchema = setQueuesSchema.extend({
  cluster: knownNameSchema,
  /** Of its master; null where it has none, or nobody knows. */
  idc: knownNameSchema.nullable(),
  near: z.boolean(),
  writable: z.boolean(),
  masterAddress: z.string().nullable(),
});

export const rocketmqTopicEndpoints = {
  rocketmqTopicList: {
    ...read,
    parameters: none,
    query: z.strictObject({
      /** Only topics whose name has this text in it, in any case. */
      search: z.string().max(LIMITS.textCharacters).default(''),
      limit: countText(1, TOPICS_LISTED.atMost).default(TOPICS_LISTED.byDefault),
    }),
    path: '/v1/rocketmq-topics',
    summary: 'Topics that RocketMQ brokers have registered, with their queues on each broker set',
    answer: z.object({
      topics: z.array(z.object({ name: z.string(), queues: z.array(setQueuesSchema) })),
      /** More topics match: a longer `search` finds them. */
      hasMore: z.boolean(),
    }),
  },
  rocketmqRoute: {
    ...read,
    parameters: z.strictObject({ topic: rocketmqTopicSchema }),
    query: z.strictObject({ idc: nameSchema }),
    path: '/v1/rocketmq-topics/:topic/route',
    summary: 'The broker sets that a RocketMQ client in an IDC is told of, near ones first',
    answer: z.object({
      sets: z.array(routeSetSchema),
      /** Near ones were wanted, and none takes writes, so all are listed. */
      fellBack: z.boolean(),
    }),
  },
} as const satisfies Record<string, EndpointShape>;
