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

/** A consumer group in an answer. */
const answerSchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  owner: z.string(),
  labels: z.record(z.string(), z.string()),
  allocationPolicy: z.literal('byIdc'),
  /** True while the whole group is paused. */
  paused: z.boolean(),
  pauses: z.array(pauseAnswerSchema),
  topics: z.array(knownNameSchema),
  /** The group's retry settings, with the defaults filled in. */
  retry: z.object(retryShape),
  /**
   * The limit of concurrent handlers for each member. Null if the group sets none, so that each member's own limit
   * applies.
   */
  maxInFlight: countSchema.nullable(),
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
  group: knownNameSchema.meta({ description: 'The broker group or broker set that holds the queue.' }),
  queue: countSchema,
  messages: countSchema.meta({
    description:
      'The number of messages that are delivered again or skipped, counted just before the position changes.',
  }),
  isLowerBound: z.boolean().meta({
    description:
      'True if there were too many messages to count in time, so that `messages` is only a lower bound.',
  }),
  isStartRemoved: z.boolean().meta({
    description:
      'True if a rewind may not reach the requested time: retention has removed messages, and none from before that time is left.',
  }),
  oldestWallMs: wallMsSchema.nullable().meta({
    description:
      "The time of the queue's oldest stored message. On RocketMQ it is given only if `isStartRemoved` is true.",
  }),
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
    toWallMs: wallMsSchema.nullable().meta({
      description: 'The time to which the consumer group moves, or null if `to` is `earliest` or `now`.',
    }),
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
    summary: 'List the consumer groups of one cluster, or of all clusters',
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
    summary: 'Get a consumer group',
    answer: answerSchema,
  },
  consumerGroupChange: {
    ...write('own'),
    ...ofConsumerGroup,
    method: 'PATCH',
    summary:
      'Change the owner, labels, topics, retry settings or handler limit of a consumer group. A null value restores the default',
    body: changeSchema,
    answer: committedSchema,
  },
  consumerGroupRemove: {
    ...remove('own'),
    ...ofConsumerGroup,
    summary: 'Remove the declaration of a consumer group. The group keeps its positions in Redis Streams',
    answer: committedSchema,
  },
  consumerGroupPause: {
    ...write('own'),
    ...ofConsumerGroup,
    path: '/v1/consumer-groups/:consumerGroup/pause',
    summary:
      'Pause a whole consumer group, its members in one IDC, or one member. Paused members release their queues',
    body: z.strictObject({ scope: scopeSchema, reason: noteSchema.default('') }),
    answer: committedSchema,
  },
  consumerGroupResume: {
    ...write('own'),
    ...ofConsumerGroup,
    path: '/v1/consumer-groups/:consumerGroup/resume',
    summary:
      'End the pause of a consumer group that has exactly this scope. With "scope": null, end all pauses of the group',
    body: z.strictObject({ scope: scopeSchema.nullable() }),
    answer: committedSchema,
  },
  consumerGroupRewind: {
    ...repositioning,
    path: '/v1/consumer-groups/:consumerGroup/rewind',
    summary:
      'Rewind a consumer group, so that it gets the messages since a given time again. No position moves forward',
  },
  consumerGroupSkip: {
    ...repositioning,
    path: '/v1/consumer-groups/:consumerGroup/skip',
    summary: 'Make a consumer group skip the messages before a given time. No position moves back',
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
