/** Requests of producers and consumers on their way to the leader. The listener that took them has bounded their size. */
import { z } from 'zod';
import type { SessionRequest } from '../../core/context/session-requests.ts';
import { clusterNameSchema, countSchema } from '../../core/state/state-parts.ts';

const countsSchema = z.array(countSchema);
const queuesSchema = z.array(z.looseObject({ topic: z.string(), group: z.string(), queues: countsSchema }));

const reportSchema = z.looseObject({
  session: z.string(),
  sequence: countSchema,
  application: z.string(),
  version: z.string(),
  idc: z.string().nullable(),
  topics: z.array(z.string()),
  consumer: z
    .looseObject({
      consumerGroup: z.string(),
      member: z.string(),
      allocationRule: countSchema,
      assigned: queuesSchema,
      held: queuesSchema,
      runningHandlers: countSchema,
    })
    .nullable(),
  measures: z.looseObject({
    succeeded: countSchema,
    failed: countSchema,
    retried: countSchema,
    deadLetters: countSchema,
    durationMs: countsSchema,
    sizeBytes: countsSchema,
  }),
  gaps: z
    .array(
      z.looseObject({
        group: z.string(),
        ended: z.array(z.looseObject({ durationMs: countSchema, endedMsAgo: countSchema })),
        openMs: countSchema.nullable(),
      }),
    )
    .optional(),
  ordersSeen: z.string().nullable(),
  holdMs: countSchema,
  isLeaving: z.boolean(),
});

export const sessionRequestSchemas = [
  z.looseObject({ type: z.literal('clientSession'), cluster: clusterNameSchema, report: reportSchema }),
  z.looseObject({
    type: z.literal('allocationPoll'),
    cluster: clusterNameSchema,
    consumerGroup: z.string(),
    topic: z.string(),
    members: z.array(z.looseObject({ member: z.string(), idc: z.string().nullable() })),
  }),
  z.looseObject({
    type: z.literal('clientList'),
    cluster: clusterNameSchema.nullable(),
    consumerGroup: z.string().nullable(),
  }),
] as const satisfies readonly z.ZodType<SessionRequest>[];
