/**
 * RocketMQ broker sets: their state in the tier as Controller and as NameServer, the evidence about their brokers,
 * and which clients are protected from loss. A brokerName is unique over all clusters, so it identifies a set.
 */
import { z } from 'zod';
import { alertSchema } from './alerts.ts';
import { brokerSetRecordSchema } from './broker-set-history.ts';
import { BROKER_SET_POLICIES, TOPIC_NEAR_RULES } from './choices.ts';
import {
  countSchema,
  decimalSchema,
  detectionMsSchema,
  knownNameSchema,
  millisecondsSchema,
  onShortageSchema,
  rocketmqTopicSchema,
} from './scalars.ts';

export const brokerSetPolicySchema = z.enum(BROKER_SET_POLICIES);

const brokerIdSchema = z.int().min(1).max(Number.MAX_SAFE_INTEGER);

/** Fields that are left out stay as they are; at least one has to be there. */
export const brokerSetChangeSchema = z
  .strictObject({
    policy: brokerSetPolicySchema.optional(),
    onShortage: onShortageSchema.optional(),
    detectionMs: detectionMsSchema.optional(),
    uncleanElection: z.boolean().optional(),
  })
  .refine((change) => Object.values(change).some((value) => value !== undefined), {
    error: 'at least one of policy, onShortage, detectionMs, uncleanElection',
  });

export const electRequestSchema = z.strictObject({
  /** Id of the broker that is to be master. */
  to: brokerIdSchema,
  /** Accepts the loss of messages that only members of the sync state set hold. */
  unsafe: z.boolean().default(false),
});

export const electAnswerSchema = z.object({
  kind: z.literal('elected'),
  /** False if the broker was the master already. */
  changed: z.boolean(),
  master: countSchema,
  masterEpoch: countSchema,
});

/** What the tier keeps as the set's Controller. */
const controlledSchema = z.object({
  masterEpoch: countSchema,
  /** Broker ids in ascending order. Each of these brokers holds every acknowledged message. */
  syncStateSet: z.array(countSchema),
  syncStateSetEpoch: countSchema,
  policy: brokerSetPolicySchema,
  onShortage: onShortageSchema,
  /** The policy wants a member outside the master's IDC, and the set has brokers there, but none is in sync. */
  degraded: z.boolean(),
  /** Ids or epochs were adopted from the brokers, so the next election compares the logs of all brokers. */
  unproven: z.boolean(),
  detectionMs: millisecondsSchema,
  /** Any broker may be elected while no member of the sync state set is alive. Omitted if that is off. */
  uncleanElection: z.boolean().optional(),
  automaticStopped: z.boolean(),
});

export const brokerSetSummarySchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  /** The id is 0 for a set that only registers. `site` is null if neither zone nor address range gives an IDC. */
  master: z.object({ id: countSchema, site: knownNameSchema.nullable(), address: z.string() }).nullable(),
  brokers: countSchema,
  /** Null: its brokers only register with the NameServer, and nothing fails over. */
  controlled: controlledSchema.nullable(),
});

const brokerSchema = z.object({
  /** Null for a broker that has registered, but has no id from the Controller. */
  id: countSchema.nullable(),
  /** Empty until the broker has reported its address. */
  address: z.string(),
  haAddress: z.string().nullable(),
  site: knownNameSchema.nullable(),
  role: z.enum(['master', 'inSync', 'outside', 'registered']),
  /** The broker's registration with the NameServer; null if it is not registered. */
  registration: z
    .object({
      /** 0 for the master. Null if another broker has taken its id since. */
      brokerId: countSchema.nullable(),
      zone: z.string().nullable(),
      version: countSchema,
      timeoutMs: millisecondsSchema,
      /** All topics of the registration have been committed. */
      complete: z.boolean(),
    })
    .nullable(),
  /** The broker's last heartbeat at the answering node; null if there was none. */
  heartbeat: z
    .object({
      epoch: countSchema,
      maxOffset: decimalSchema,
      confirmOffset: decimalSchema,
      ageMs: millisecondsSchema,
    })
    .nullable(),
  /** Omitted if no node has received a heartbeat of the broker. A period is null until it is measured. */
  periods: z
    .object({
      heartbeatMs: millisecondsSchema.nullable(),
      /** The interval at which the broker asks the Controller for its role. */
      rolePollMs: millisecondsSchema.nullable(),
      /** The silence after which this broker would be suspected as master: at least three heartbeats. */
      detectionMs: millisecondsSchema,
    })
    .optional(),
  /** When each node last heard from the broker. */
  heard: z.array(z.object({ node: knownNameSchema, ageMs: millisecondsSchema, closed: z.boolean() })),
});

export const brokerSetDetailSchema = brokerSetSummarySchema.omit({ brokers: true }).extend({
  brokers: z.array(brokerSchema),
  /** `wiped` and `added` come from `mqadmin wipeWritePerm` and `addWritePerm`. Null if the set is not registered. */
  writePermission: z.enum(['asRegistered', 'wiped', 'added']).nullable(),
  topics: countSchema,
  /** Newest first. */
  elections: z.array(brokerSetRecordSchema),
  /** Which clients are protected, and by what, a line each. */
  protection: z.array(z.object({ client: z.string(), protection: z.string() })),
  alerts: z.array(alertSchema),
  stale: z.boolean(),
});

export const brokerSetListAnswerSchema = z.object({
  brokerSets: z.array(brokerSetSummarySchema),
  stale: z.boolean(),
});

export const topicNearRuleSchema = z.enum(TOPIC_NEAR_RULES);

export const topicNearRequestSchema = z.strictObject({
  /** `*`: every topic without a rule of its own. */
  topic: rocketmqTopicSchema,
  /** Null removes the rule. */
  near: topicNearRuleSchema.nullable(),
});

export const topicNearListAnswerSchema = z.object({
  rules: z.array(z.object({ topic: z.string(), near: topicNearRuleSchema })),
  stale: z.boolean(),
});

export type BrokerSetSummary = z.infer<typeof brokerSetSummarySchema>;
export type BrokerSetDetail = z.infer<typeof brokerSetDetailSchema>;
