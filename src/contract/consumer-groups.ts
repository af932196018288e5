/** Declared consumer groups: their owner, how they retry, and which of their members are paused. */

import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, none, ofCluster, read, remove, write } from './endpoint-shapes.ts';
import { clusterPageQuerySchema, nextPageSchema } from './pages.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  labelsSchema,
  millisecondsSchema,
  nameSchema,
  noteSchema,
  rocketmqTopicSchema,
  wallMsSchema,
} from './scalars.ts';
import { labelsChangeSchema } from './topics.ts';

/** The last moment that a `Date` can hold. */
const LATEST_DATE_MS = 8.64e15;

const delayMsSchema = z.int().min(1).max(LIMITS.longestRetryDelayMs);

const retryShape = {
  maxAttempts: z
    .int()
    .min(1)
    .max(LIMITS.attemptsPerMessage)
    .describe(
      'The number of failed attempts after which a message becomes a dead letter. The default is 16.',
    ),
  firstRetryMs: delayMsSchema.describe(
    'The delay before the first retry. It doubles with each further attempt. The default is 1 s.',
  ),
  longestRetryMs: delayMsSchema.describe('The longest delay between two attempts. The default is 5 min.'),
  whenOrdered: z
    .enum(['wait', 'putAside'])
    .describe(
      'After the last attempt, an ordered queue keeps retrying the message (`wait`, the default), or makes it a dead letter and continues (`putAside`).',
    ),
};

/** The messages of these topics are kept for the group, even before its first member has started. */
const topicsSchema = z.array(brokerNameSchema).max(LIMITS.topicsPerConsumerGroup);
/** The maximum number of message handlers that one member runs concurrently. */
const maxInFlightSchema = z.int().min(1).max(LIMITS.handlersPerMember);

export const consumerGroupDeclarationSchema = z.strictObject({
  /** The consumer group's name. `%` and `|` are allowed only on RocketMQ, and a dot only on Redis Streams. */
  name: brokerNameSchema,
  owner: noteSchema.default(''),
  labels: labelsSchema.default({}),
  topics: topicsSchema.optional(),
  retry: z.strictObject(retryShape).partial().optional(),
  maxInFlight: maxInFlightSchema.optional(),
});

/** Omitted fields stay unchanged, and null restores the default. `topics` replaces the whole list. */
const changeSchema = z.strictObject({
  owner: noteSchema.optional(),
  labels: labelsChangeSchema.optional(),
  topics: topicsSchema.optional(),
  retry: z
    .strictObject({
      maxAttempts: retryShape.maxAttempts.nullish(),
      firstRetryMs: delayMsSchema.nullish(),
      longestRetryMs: delayMsSchema.nullish(),
      whenOrdered: retryShape.whenOrdered.nullish(),
    })
    .optional(),
  maxInFlight: maxInFlightSchema.nullish(),
});

const scopeSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.literal('group') }),
  z.strictObject({ kind: z.literal('idc'), idc: nameSchema }),
  /** A single member. On RocketMQ it is named by its client id or its instance name. */
  z.strictObject({
    kind: z.literal('member'),
    member: z
      .string()
      .regex(/^[\x21-\x7e]+$/)
      .max(LIMITS.opaqueCharacters),
  }),
]);

const pauseAnswerSchema = z.object({
  scope: z.discriminatedUnion('kind', [
    z.object({ kind: z.literal('group') }),
    z.object({ kind: z.literal('idc'), idc: knownNameSchema }),
    z.object({ kind: z.literal('member'), member: knownNameSchema }),
  ]),
  by: z.string(),
  reason: z.string(),
  sinceWallMs: wallMsSchema,
});

/**
 * A consumer group in an answer. On nodes upgraded from an older release, the optional fields are missing until `pollux
 * tier upgrade finish`.
 */
const answerSchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  owner: z.string(),
  labels: z.record(z.string(), z.string()),
  allocationPolicy: z.literal('byIdc'),
  /** True while the whole group is paused. */
  paused: z.boolean(),
  pauses: z.array(pauseAnswerSchema).optional(),
  topics: z.array(knownNameSchema).optional(),
  /** The group's retry settings, with the defaults filled in. */
  retry: z.object(retryShape).optional(),
  /**
   * The limit of concurrent handlers for each member. Null if the group sets none, so that each member's own limit
   * applies.
   */
  maxInFlight: countSchema.nullish(),
  /** Only in a RocketMQ cluster: the broker sets on whose masters pollux creates and pauses the group. */
  brokerSets: z.array(knownNameSchema).optional(),
});

export type ConsumerGroupAnswer = z.infer<typeof answerSchema>;

const ofConsumerGroup = {
  parameters: z.strictObject({ consumerGroup: brokerNameSchema }),
  query: clusterQuerySchema,
  path: '/v1/consumer-groups/:consumerGroup',
} as const;

const queueRepositionSchema = z.object({
  topic: knownNameSchema,
  group: knownNameSchema.meta({ description: 'the broker group or broker set' }),
  queue: countSchema,
  messages: countSchema.meta({
    description: 'messages that are delivered again or skipped, counted just before the change',
  }),
  isLowerBound: z.boolean().meta({ description: 'there were too many messages to count in time' }),
  isStartRemoved: z.boolean().meta({
    description: 'for a rewind: retention has removed messages, and none from before the time is left',
  }),
  oldestWallMs: wallMsSchema
    .nullable()
    .meta({ description: 'time of the oldest stored message; on RocketMQ only with `isStartRemoved`' }),
});

const repositioning = {
  ...write('own'),
  planPermission: 'plan',
  ...ofConsumerGroup,
  body: z.strictObject({
    to: z.union([
      z.enum(['earliest', 'now']),
      z.strictObject({ wallMs: z.int().min(0).max(LATEST_DATE_MS) }),
      z.strictObject({ agoMs: millisecondsSchema.int() }),
    ]),
    /** The topics to rewind or skip. Default: all topics that the group reads. */
    topics: z.array(rocketmqTopicSchema).min(1).max(LIMITS.topicsPerConsumerGroup).optional(),
    plan: z.boolean().default(false),
  }),
  answer: z.object({
    isPlan: z.boolean(),
    toWallMs: wallMsSchema.nullable().meta({ description: 'null for `earliest` and `now`' }),
    queues: z.array(queueRepositionSchema),
    notes: z.array(z.string()),
  }),
} as const;

export const consumerGroupEndpoints = {
  consumerGroupList: {
    ...read('read'),
    parameters: none,
    query: clusterPageQuerySchema,
    path: '/v1/consumer-groups',
    summary: 'Consumer groups of a cluster, or of all clusters',
    answer: z.object({
      consumerGroups: z.array(answerSchema),
      refusesUndeclared: z.boolean().optional(),
      next: nextPageSchema,
    }),
  },
  consumerGroupAdd: {
    ...write('operate'),
    ...ofCluster,
    path: '/v1/consumer-groups',
    summary: 'Declare a consumer group',
    body: consumerGroupDeclarationSchema,
    answer: committedSchema,
    successStatus: 201,
  },
  consumerGroupGet: {
    ...read('read'),
    ...ofConsumerGroup,
    summary: 'One consumer group',
    answer: answerSchema,
  },
  consumerGroupChange: {
    ...write('own'),
    ...ofConsumerGroup,
    method: 'PATCH',
    summary: 'Change the owner, labels, topics, retries or limit of handlers; null brings a default back',
    body: changeSchema,
    answer: committedSchema,
  },
  consumerGroupRemove: {
    ...remove('own'),
    ...ofConsumerGroup,
    summary: 'Remove the declaration of a consumer group; its position in the Streams stays',
    answer: committedSchema,
  },
  consumerGroupPause: {
    ...write('own'),
    ...ofConsumerGroup,
    path: '/v1/consumer-groups/:consumerGroup/pause',
    summary: 'Pause all members, those of an IDC, or one member; they release their queues',
    body: z.strictObject({ scope: scopeSchema, reason: noteSchema.default('') }),
    answer: committedSchema,
  },
  consumerGroupResume: {
    ...write('own'),
    ...ofConsumerGroup,
    path: '/v1/consumer-groups/:consumerGroup/resume',
    summary: 'Lift the pause of exactly this scope; with "scope": null, all pauses of the group',
    body: z.strictObject({ scope: scopeSchema.nullable() }),
    answer: committedSchema,
  },
  consumerGroupRewind: {
    ...repositioning,
    path: '/v1/consumer-groups/:consumerGroup/rewind',
    summary: 'Deliver the messages since a time again; no queue moves forward',
  },
  consumerGroupSkip: {
    ...repositioning,
    path: '/v1/consumer-groups/:consumerGroup/skip',
    summary: 'Skip the messages before a time; no queue moves back',
  },
  consumerGroupPolicySet: {
    ...write('operate'),
    ...bare,
    path: '/v1/consumer-group-policy',
    summary: 'Refuse or allow consumer groups that nobody declared, in all clusters',
    body: z.strictObject({ refusesUndeclared: z.boolean() }),
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
