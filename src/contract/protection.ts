/** What keeps one application's traffic from others: the lanes of broker groups, and stops of a topic's writes. */
import { z } from 'zod';
import { APPLICATION_LIMITS, LANES, SERVICE_CLASSES } from '../core/primitives/applications.ts';
import { type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  nameSchema,
  noteSchema,
  rocketmqTopicSchema,
} from './scalars.ts';

export const protectionEndpoints = {
  laneList: {
    ...read('read'),
    parameters: none,
    path: '/v1/lanes',
    summary: 'List the broker groups and broker sets that are in a lane, with the classes of their topics',
    query: z.strictObject({ cluster: nameSchema.optional() }),
    answer: z.object({
      lanes: z.array(
        z.object({
          cluster: knownNameSchema,
          group: knownNameSchema,
          lane: z.enum(LANES),
          businessLine: z.string(),
          topics: z.partialRecord(z.enum(SERVICE_CLASSES), countSchema),
        }),
      ),
    }),
  },
  laneSet: {
    ...write('operate'),
    method: 'PATCH',
    path: '/v1/lanes/:group',
    summary:
      'Put a broker group or broker set into a lane, or take it out by giving null as the lane. No topic is moved',
    parameters: z.strictObject({ group: brokerNameSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({ lane: z.enum(LANES).nullable(), businessLine: noteSchema.default('') }),
    answer: committedSchema,
  },
  writeStopSet: {
    ...write('own'),
    path: '/v1/rocketmq-topics/:topic/write-stop',
    summary:
      "Make an application's topic read-only for a time, on any kind of broker. A duration of 0 allows writes again",
    parameters: z.strictObject({ topic: rocketmqTopicSchema }),
    query: clusterQuerySchema,
    body: z.strictObject({ forMs: z.int().min(0).max(APPLICATION_LIMITS.longestWriteStopMs) }),
    answer: committedSchema.extend({
      notes: z
        .array(z.string())
        .optional()
        .meta({ description: 'Notes on which producers the write stop affects, and when it takes effect.' }),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
