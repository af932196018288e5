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
      .meta({
        description:
          'The new queue counts. Only the named groups change, and the topic leaves a group that is given 0 queues.',
      }),
    move: z
      .strictObject({ from: brokerNameSchema.optional(), to: listOf(brokerNameSchema) })
      .optional()
      .meta({
        description:
          "Divides the topic's queues among the groups in `to`. If `from` is given, only the queues on that group move.",
      }),
    unsafe: z.boolean().default(false).meta({
      description:
        'If true, the topic moves to or from an external cluster without waiting for its old brokers. Messages with the same key may then be handled out of order.',
    }),
    plan: z
      .boolean()
      .default(false)
      .meta({ description: 'If true, the request only returns the plan, and changes nothing.' }),
  })
  .refine(({ queues, move }) => (queues === undefined) !== (move === undefined), {
    error: 'either `queues` or `move`',
    path: ['queues'],
  });

const layoutSchema = z.array(
  z.object({ group: knownNameSchema, readQueues: countSchema, writeQueues: countSchema }),
);

export const strandsClientsSchema = z.boolean().optional().meta({
  description: 'True if connected clients of the topic cannot follow its move. A warning names them.',
});

const planSchema = z.object({
  topic: knownNameSchema,
  from: layoutSchema,
  to: layoutSchema,
  isBegun: z.boolean().meta({
    description:
      'Whether a change has begun. It is false for a plan, and if the topic already has the requested queues.',
  }),
  notes: z.array(z.string()).meta({
    description:
      'Notes on how the change affects producers, consumers and the order of messages with the same key.',
  }),
  warnings: z.array(z.string()),
  strandsClients: strandsClientsSchema,
});
export type QueueChangePlan = z.infer<typeof planSchema>;

const progressSchema = z.object({
  queues: layoutSchema.meta({ description: 'The queues to which producers write.' }),
  change: z
    .object({
      from: layoutSchema,
      to: layoutSchema,
      phase: z.string().meta({
        description:
          'The phase of the change: `preparing`, `sealing`, `draining` or `closing`. Only a change within RocketMQ has `closing`, and such a change has no `sealing`.',
      }),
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
    summary: 'Add, remove or move queues of a topic without leaving a message unread, or only show the plan',
    body: requestSchema,
    answer: planSchema,
    successStatus: 202,
  },
  queueChangeGet: {
    ...read('read'),
    ...ofTopic,
    summary: "Get the progress of a topic's change of queues, and what the change is waiting for",
    answer: progressSchema,
  },
  queueChangeAbort: {
    ...remove('own'),
    ...ofTopic,
    summary: 'Abort a change of queues, and return the topic to the queues that it had before',
    answer: z.object({ to: layoutSchema, warnings: z.array(z.string()).optional() }),
  },
} as const satisfies Record<string, EndpointEntry>;
