/**
 * RocketMQ broker sets: what pollux stores about them as their Controller and NameServer, the heartbeats of their
 * brokers, and which clients are protected from loss. A brokerName is unique over all clusters, so it identifies a set.
 */

import { z } from 'zod';
import { alertSchema } from './alerts.ts';
import { brokerSetRecordSchema } from './broker-set-history.ts';
import { BROKER_SET_POLICIES, TOPIC_NEAR_RULES } from './choices.ts';
import { nextPageSchema } from './pages.ts';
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

/** A change of a broker set's settings. Omitted fields stay unchanged, and at least one field is required. */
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
  /** Allows the election of a broker that may lack acknowledged messages, such as one outside the sync state set. */
  unsafe: z.boolean().default(false),
});

export const electAnswerSchema = z.object({
  kind: z.literal('elected'),
  /** False if the broker was the master already. */
  changed: z.boolean(),
  master: countSchema,
  masterEpoch: countSchema,
});

export const electPlanSchema = z.object({
  /** The id of the present master. Null if the set has none. */
  from: countSchema.nullable(),
  to: countSchema,
  /**
   * Whether the broker is in the sync state set, and is not known to have a fault or to have lost messages. The election of
   * another broker needs `unsafe`.
   */
  isInSync: z.boolean(),
  warnings: z.array(z.string()),
});

/** The state that pollux keeps for a broker set in its role as RocketMQ Controller. */
const controlledSchema = z.object({
  masterEpoch: countSchema,
  /** The ids of the in-sync brokers, in ascending order. Each of these brokers holds every acknowledged message. */
  syncStateSet: z.array(countSchema),
  syncStateSetEpoch: countSchema,
  policy: brokerSetPolicySchema,
  onShortage: onShortageSchema,
  /**
   * True if the policy requires an in-sync broker outside the master's IDC, and the set has brokers there, but none of
   * them is in sync.
   */
  degraded: z.boolean(),
  /**
   * True if pollux took broker ids or epochs over from the brokers' own reports, or if the last members of the sync
   * state set were removed. The next election compares the logs of all brokers.
   */
  unproven: z.boolean(),
  detectionMs: millisecondsSchema,
  /** True if any broker may be elected while no member of the sync state set is alive. Omitted otherwise. */
  uncleanElection: z.boolean().optional(),
  automaticStopped: z.boolean(),
});

export const brokerSetSummarySchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  /**
   * The current master. Its id is 0 if the set uses pollux only as its NameServer. `site` is null if neither zone nor
   * address range gives an IDC.
   */
  master: z.object({ id: countSchema, site: knownNameSchema.nullable(), address: z.string() }).nullable(),
  brokers: countSchema,
  /**
   * The Controller's state of the set. Null if its brokers use pollux only as their NameServer, so that there is no
   * failover.
   */
  controlled: controlledSchema.nullable(),
});

const brokerSchema = z.object({
  /** The id that the Controller gave the broker; null if the broker has only registered with the NameServer. */
  id: countSchema.nullable(),
  /** The broker's address; empty until the broker has reported it. */
  address: z.string(),
  haAddress: z.string().nullable(),
  site: knownNameSchema.nullable(),
  role: z.enum(['master', 'inSync', 'outside', 'registered']),
  /** Whether the broker's heartbeats show the running plug-in. Omitted for a broker without an id. */
  hasPlugIn: z.boolean().optional(),
  /** The broker's own setting. Omitted while it is unknown. */
  minInSyncReplicas: countSchema.optional(),
  /** The broker's registration with the NameServer; null if it is not registered. */
  registration: z
    .object({
      /**
       * The registered `brokerId`, which is 0 for the master. Null if another broker has since registered with that id.
       */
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
      /** True from the start of an orderly stop until the broker's connection has closed; otherwise omitted. */
      stopping: z.boolean().optional(),
    })
    .nullable(),
  /**
   * The broker's measured intervals, each null until it is measured. Omitted if no node has received a heartbeat from
   * the broker.
   */
  periods: z
    .object({
      heartbeatMs: millisecondsSchema.nullable(),
      /** The interval at which the broker asks the Controller for its role. */
      rolePollMs: millisecondsSchema.nullable(),
      /**
       * How long this broker may be silent as master before it is suspected to be dead: at least three heartbeat
       * intervals.
       */
      detectionMs: millisecondsSchema,
    })
    .optional(),
  /** When each node last heard from the broker. */
  heard: z.array(z.object({ node: knownNameSchema, ageMs: millisecondsSchema, closed: z.boolean() })),
});

export const brokerSetDetailSchema = brokerSetSummarySchema.omit({ brokers: true }).extend({
  brokers: z.array(brokerSchema),
  /**
   * The set's write permission in routes. `wiped` and `added` come from `mqadmin wipeWritePerm` and `addWritePerm`.
   * Null if the set is not registered.
   */
  writePermission: z.enum(['asRegistered', 'wiped', 'added']).nullable(),
  topics: countSchema,
  /** The set's elections, newest first. */
  elections: z.array(brokerSetRecordSchema),
  /** For each kind of client, a sentence on how it is protected against the loss of messages. */
  protection: z.array(z.object({ client: z.string(), protection: z.string() })),
  alerts: z.array(alertSchema),
  stale: z.boolean(),
});

export const brokerSetListAnswerSchema = z.object({
  brokerSets: z.array(brokerSetSummarySchema),
  stale: z.boolean(),
  next: nextPageSchema,
});

export const topicNearRuleSchema = z.enum(TOPIC_NEAR_RULES);

export const topicNearRequestSchema = z.strictObject({
  /** The topic that the rule applies to. `*` sets the default for all topics without a rule of their own. */
  topic: rocketmqTopicSchema,
  /** The topic's new nearness rule (see `TOPIC_NEAR_RULES`). Null removes its rule. */
  near: topicNearRuleSchema.nullable(),
});

export const topicNearListAnswerSchema = z.object({
  rules: z.array(z.object({ topic: z.string(), near: topicNearRuleSchema })),
  stale: z.boolean(),
});

export type BrokerSetSummary = z.infer<typeof brokerSetSummarySchema>;
export type BrokerSetDetail = z.infer<typeof brokerSetDetailSchema>;
