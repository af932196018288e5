/** Growing, shrinking and moving the queues of a topic. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, read, remove, write } from './endpoint-shapes.ts';
import { brokerNameSchema, clusterQuerySchema, countSchema, knownNameSchema } from './scalars.ts';

const queueCountSchema = countSchema.max(LIMITS.queuesPerTopic);
const listOf = <Item extends z.ZodType>(item: Item) => z.array(item).min(1).max(LIMITS.groupsPerTopic);

const requestSchema = z
  .strictObject({
    queues: listOf(
      z.strictObject({
        group: brokerNameSchema,
        readQueues: queueCountSchema,
        writeQueues: queueCountSchema,
      }),
    )
      .optional()
      .meta({ description: 'only the named groups change; the topic leaves a group with 0 queues' }),
    move: z
      .strictObject({ from: brokerNameSchema.optional(), to: listOf(brokerNameSchema) })
      .optional()
      .meta({ description: 'divides all queues, or those on `from`, among the groups `to`' }),
    unsafe: z.boolean().default(false).meta({
      description:
        'leave an external cluster, or go to one, without waiting for the old brokers; gives up the order of keys',
    }),
    plan: z.boolean().default(false).meta({ description: 'return the plan, and change nothing' }),
  })
  .refine(({ queues, move }) => (queues === undefined) !== (move === undefined), {
    error: 'either `queues` or `move`',
    path: ['queues'],
  });

const layoutSchema = z.array(
  z.object({ group: knownNameSchema, readQueues: countSchema, writeQueues: countSchema }),
);

const planSchema = z.object({
  topic: knownNameSchema,
  from: layoutSchema,
  to: layoutSchema,
  isBegun: z
    .boolean()
    .meta({ description: 'false for a plan, and where the topic has these queues already' }),
  notes: z
    .array(z.string())
    .meta({ description: 'what the change does to producers, consumers and the order of keys' }),
  warnings: z.array(z.string()),
});
export type QueueChangePlan = z.infer<typeof planSchema>;

const progressSchema = z.object({
  queues: layoutSchema.meta({ description: 'what producers write to' }),
  change: z
    .object({
      from: layoutSchema,
      to: layoutSchema,
      phase: z.string().meta({ description: 'preparing, sealing (Streams), draining or closing (RocketMQ)' }),
      isAborted: z.boolean(),
      waitsFor: z.array(z.string()),
    })
    .nullable(),
});
export type QueueChangeProgress = z.infer<typeof progressSchema>;

const ofTopic = {
  path: '/v1/topics/:topic/queue-change',
  parameters: z.strictObject({ topic: brokerNameSchema }),
  query: clusterQuerySchema,
} as const;

export const queueChangeEndpoints = {
  queueChangeBegin: {
    ...write('own'),
    planPermission: 'plan',
    ...ofTopic,
    summary: 'Grow, shrink or move the queues of a topic, or show the plan; no message is left unread',
    body: requestSchema,
    answer: planSchema,
    successStatus: 202,
  },
  queueChangeGet: {
    ...read('read'),
    ...ofTopic,
    summary: 'The change of queues that is under way, and what it waits for',
    answer: progressSchema,
  },
  queueChangeAbort: {
    ...remove('own'),
    ...ofTopic,
    summary: 'Take the topic back to the queues that it had before the change',
    answer: z.object({ to: layoutSchema, warnings: z.array(z.string()).optional() }),
  },
} as const satisfies Record<string, EndpointEntry>;
