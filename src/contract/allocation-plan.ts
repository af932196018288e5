/**
 * Predicts which queues of a RocketMQ topic each consumer gets from a stock allocation strategy, given the route that
 * pollux sends it. The plan names queues with no reader or with two. Nothing is stored.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { topicNearRuleSchema } from './broker-sets.ts';
import { STOCK_STRATEGIES } from './choices.ts';
import {
  brokerNameSchema,
  countSchema,
  knownNameSchema,
  nameSchema,
  rocketmqTopicSchema,
} from './scalars.ts';

const clientIdSchema = z.string().min(1).max(LIMITS.opaqueCharacters);

export const stockStrategySchema = z.enum(STOCK_STRATEGIES);

export const allocationPlanRequestSchema = z.strictObject({
  topic: rocketmqTopicSchema,
  consumers: z
    .array(
      z.strictObject({
        /** RocketMQ's client id, such as 10.1.0.5@4711#1. */
        clientId: clientIdSchema,
        /** Null if the consumer's IDC is unknown. */
        idc: nameSchema.nullable().default(null),
        /** The consumer runs with `rocketmq.zone.mode=true`. */
        zoneMode: z.boolean().default(false),
        /**
         * The consumer uses pollux's Java library. Default: whether its client id has the format that the library gives
         * it.
         */
        usesLibrary: z.boolean().optional(),
      }),
    )
    .max(LIMITS.consumersPerAllocationPlan),
  /**
   * A consumer group whose pauses the plan takes into account. They affect only consumers with pollux's Java library.
   */
  consumerGroup: brokerNameSchema.optional(),
  /** The strategy of the consumers without pollux's Java library. */
  strategy: stockStrategySchema.default('AVG'),
  /**
   * The nearness rule to assume, which decides how far routes favour the client's own IDC. Default: the topic's current
   * rule.
   */
  near: topicNearRuleSchema.optional(),
  /** For MACHINE_ROOM_NEARBY: the IDC that the clients' resolver gives for each set. Default: its master's IDC. */
  rooms: z
    .array(z.strictObject({ set: brokerNameSchema, idc: nameSchema }))
    .max(LIMITS.groupsPerTopic)
    .default([]),
  /** For MACHINE_ROOM: the IDCs whose queues (`IDC@name`) are read. Default: each consumer's own IDC. */
  consumerIdcs: z.array(nameSchema).max(LIMITS.groupsPerTopic).optional(),
});

const plannedQueueSchema = z.object({ set: knownNameSchema, queue: countSchema });

export const allocationPlanAnswerSchema = z.object({
  topic: z.string(),
  strategy: stockStrategySchema,
  near: topicNearRuleSchema,
  /** True if every queue has exactly one owner, whichever broker each consumer asks for the group's members. */
  sound: z.boolean(),
  stale: z.boolean(),
  /** The number of the topic's readable queues. */
  queues: countSchema,
  consumers: z.array(
    z.object({
      clientId: z.string(),
      idc: knownNameSchema.nullable(),
      zoneMode: z.boolean(),
      usesLibrary: z.boolean().optional(),
      /** The broker sets in this consumer's route; empty if it gets no route. */
      route: z.array(knownNameSchema),
      fellBack: z.boolean(),
      /** Why the consumer gets no route; null if it gets one. */
      refusal: z.string().nullable(),
      /** One entry for each member list that the consumer may get. The list depends on the broker that it asks. */
      allocations: z.array(
        z.object({
          /** The broker sets that return this member list. */
          asked: z.array(knownNameSchema),
          /** The number of consumers in that list. */
          members: countSchema,
          queues: z.array(plannedQueueSchema),
        }),
      ),
    }),
  ),
  /** Queues that nobody reads: always, or if the consumers happen to ask the wrong brokers. */
  orphans: z.array(plannedQueueSchema.extend({ always: z.boolean() })),
  /** Queues that several consumers read at once. */
  doubleOwned: z.array(plannedQueueSchema.extend({ always: z.boolean(), owners: z.array(z.string()) })),
});

export type AllocationPlanAnswer = z.infer<typeof allocationPlanAnswerSchema>;
