/** The messages that the coordinators of different nodes exchange. None of them goes through the replicated log. */

import { z } from 'zod';
import { SEVERITIES } from '../alerts/catalogue.ts';
import { ALERT_CODES } from '../alerts/released.ts';
import type { AlertSubject } from '../alerts/subject.ts';
import { observationSchema, probeResultSchema, replicaRefSchema } from '../detection/evidence.ts';
import {
  anyAddressSchema,
  type Message,
  millisecondsSchema,
  termSchema,
} from '../detection/message-parts.ts';
import { CAUSES } from '../primitives/backlog-causes.ts';
import { LIMITS } from '../primitives/limits.ts';
import { controlRequestSchema, controlResultSchema } from '../promotion/control.ts';
import { brokerKindSchema } from '../state/state.ts';
import {
  clusterNameSchema,
  countSchema,
  groupKeySchema,
  groupNameSchema,
  incarnationSchema,
  nodeNameSchema,
  replicaIdSchema,
  siteNameSchema,
} from '../state/state-parts.ts';
import type { BrokerAsk, RocketmqProbeAnswer } from './rocketmq-port.ts';

const ofGroup = { group: groupKeySchema };
const ofApplication = { kind: z.literal('application'), application: z.string() };
const alertSubjectSchema: z.ZodType<AlertSubject> = z.union([
  z.object({ kind: z.literal('idc'), idc: siteNameSchema }),
  z.object({ kind: z.literal('node'), node: nodeNameSchema }),
  z.object({ kind: z.literal('group'), ...ofGroup }),
  z.object({ kind: z.literal('brokerSet'), ...ofGroup }),
  z.object({ kind: z.literal('server'), ...ofGroup, server: replicaIdSchema }),
  z.object({ kind: z.literal('topic'), ...ofGroup, topic: z.string() }),
  z.object({ kind: z.literal('consumerGroup'), ...ofGroup, topic: z.string(), consumerGroup: z.string() }),
  // The first form that fits is taken, and it drops the fields that it does not name.
  z.object({ ...ofApplication, topic: z.string(), consumerGroup: z.string() }),
  z.object({ ...ofApplication, topic: z.string() }),
  z.object({ ...ofApplication, consumerGroup: z.string() }),
  z.object(ofApplication),
]);

/** An alert as the leader sends it to other nodes. */
const sharedAlertSchema = z.object({
  ...ofGroup,
  code: z.enum(ALERT_CODES),
  cause: z.string().optional(),
  replica: replicaIdSchema.nullable(),
  // A severity, a kind of subject or a backlog's cause from a later release must not close the connection.
  severity: z.enum(SEVERITIES).optional().catch(undefined),
  subject: alertSubjectSchema.optional().catch(undefined),
  backlogCause: z.enum(CAUSES).optional().catch(undefined),
  message: z.string(),
  sinceWallMs: z.number(),
  causedBy: z.string().optional(),
});
export type SharedAlert = Message<typeof sharedAlertSchema>;

const sharedAlertsSchema = z.array(sharedAlertSchema).max(LIMITS.alertsShared);

const alertsMessageSchema = z.object({
  type: z.literal('alerts'),
  term: termSchema,
  /** The leader's alerts, or the most severe `LIMITS.alertsShared` of them. */
  alerts: sharedAlertsSchema,
  /**
   * Set only if there are more than `LIMITS.alertsShared` alerts: those with an id above `after`, up to `upTo` or to
   * the end. Successive messages carry successive pages.
   */
  page: z.object({ after: z.string(), upTo: z.string().nullable(), alerts: sharedAlertsSchema }).optional(),
});
export type AlertsMessage = Message<typeof alertsMessageSchema>;

/** Identifies a broker by name and address, because without a controller its id changes with its role. */
const brokerRefSchema = z.object({
  cluster: clusterNameSchema,
  name: groupNameSchema,
  address: anyAddressSchema,
});
export type BrokerRef = Message<typeof brokerRefSchema>;

/** A suspected broker. With `byHost`, a node judges by its pulses and its host, and does not probe it. */
const suspectedBrokerSchema = brokerRefSchema.extend({ byHost: z.literal(true).optional() });
export type SuspectedBroker = Message<typeof suspectedBrokerSchema>;

/** A broker's intervals as one node has measured them; null until measured. */
const brokerPeriodsSchema = z.object({
  heartbeatMs: millisecondsSchema.nullable(),
  /** The interval at which the broker polls for its role. */
  rolePollMs: millisecondsSchema.nullable(),
  /** Not measured, but sent by the broker: the silence after which it wants to be considered dead. */
  timeoutMs: millisecondsSchema,
});
export type BrokerPeriods = Message<typeof brokerPeriodsSchema>;

const brokerFaultSchema = z.object({ kind: z.string(), detail: z.string() });

/** What a broker's plug-in says in a heartbeat. The report of a broker without the plug-in is empty. */
const plugInReportSchema = z.object({
  fault: brokerFaultSchema.optional(),
  /** The broker has begun an orderly stop. */
  isStopping: z.literal(true).optional(),
  /** The plug-in names no revision, so it is that of version 0.5.0. */
  isOutdated: z.literal(true).optional(),
  /** The broker's release, if the plug-in is not tested on it and runs because an operator has accepted it. */
  untestedRelease: z.string().optional(),
  /** On a slave: the time since it last copied its master's consumer offsets. */
  offsetsAgeMs: millisecondsSchema.optional(),
  /** On a master: for how long a message that it has confirmed has been unreadable. */
  unreadableMs: millisecondsSchema.optional(),
});
export type PlugInReport = Message<typeof plugInReportSchema>;

/** A broker's newest heartbeat at one node, and what that node derives from the earlier ones. */
const heartbeatSeenSchema = brokerPeriodsSchema.extend({
  epoch: z.int(),
  maxOffset: z.bigint(),
  /** The offset that a master's whole sync state set has confirmed. */
  confirmOffset: z.bigint(),
  priority: z.int(),
  /** The broker has a role. A broker that still waits for one sends heartbeats too. */
  serves: z.boolean(),
  /** The offset is higher than in the previous heartbeat. */
  grows: z.boolean(),
  /** For how long the heartbeat's connection has carried heartbeats. */
  connectedMs: millisecondsSchema,
  plugIn: plugInReportSchema,
  ageMs: millisecondsSchema,
});
export type HeartbeatSeen = Message<typeof heartbeatSeenSchema>;

/** A node's last contact with a broker. */
const brokerSeenSchema = brokerRefSchema.extend({
  ageMs: millisecondsSchema,
  /** The connection of that contact has closed since. */
  closed: z.boolean(),
  /** The broker's newest heartbeat. It is left out if the node has none, or reports only the contact. */
  heartbeat: heartbeatSeenSchema.optional(),
});
export type BrokerSeen = Message<typeof brokerSeenSchema>;

/** The requests of the RocketMQ port that one node relays for another. */
const askSchema: z.ZodType<BrokerAsk> = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('probe') }),
  z.object({ kind: z.literal('holdSends'), forMs: millisecondsSchema }),
  z.object({
    kind: z.literal('replicateFrom'),
    masterAddress: anyAddressSchema,
    haAddress: anyAddressSchema,
  }),
  z.object({
    kind: z.literal('changeRole'),
    masterAddress: anyAddressSchema.nullable(),
    masterBrokerId: countSchema.nullable(),
    masterEpoch: countSchema,
    syncStateSet: z.array(countSchema).max(LIMITS.brokersPerSet),
    syncStateSetEpoch: countSchema,
  }),
]);

const brokerEpochSchema = z.object({
  epoch: z.number(),
  startOffset: z.bigint(),
  endOffset: z.bigint(),
});

const answerSchema: z.ZodType<RocketmqProbeAnswer> = z.discriminatedUnion('kind', [
  z.object({
    kind: z.literal('answered'),
    answerMs: millisecondsSchema,
    epochs: z.array(brokerEpochSchema).max(LIMITS.brokerEpochs).nullable(),
    maxOffset: z.bigint().nullable(),
    brokerId: z.number().nullable(),
    brokerName: z.string().nullable(),
    fault: brokerFaultSchema.nullish(),
    isStopping: z.literal(true).optional(),
  }),
  z.object({ kind: z.literal('acknowledged') }),
  z.object({ kind: z.literal('answeredError'), code: z.number(), remark: z.string() }),
  z.object({ kind: z.literal('refused'), error: z.string() }),
  z.object({ kind: z.literal('disconnected'), error: z.string() }),
  z.object({ kind: z.literal('silent'), waitedMs: millisecondsSchema }),
]);

const confirmShape = { term: termSchema, confirmId: countSchema };
const askShape = { term: termSchema, askId: countSchema };
/** `testimony` is the released name of the probe result. */
const confirmReplyShape = { ...confirmShape, testimony: probeResultSchema };

const BROKER_SET_MESSAGE_SCHEMAS = [
  /** The leader asks a node to probe this broker now, and to send its verdict. */
  z.object({ type: z.literal('confirmBroker'), ...confirmShape, broker: suspectedBrokerSchema }),
  z.object({ type: z.literal('confirmBrokerReply'), ...confirmReplyShape, broker: brokerRefSchema }),
  /** The leader cannot reach a broker, and asks another node to relay a request. */
  z.object({
    type: z.literal('askBroker'),
    ...askShape,
    address: anyAddressSchema,
    ask: askSchema,
    timeoutMs: millisecondsSchema,
  }),
  z.object({ type: z.literal('brokerAnswered'), ...askShape, answer: answerSchema }),
  /** The brokers that have contacted the sender. Each message carries a bounded part of them. */
  z.object({
    type: z.literal('brokersSeen'),
    brokers: z.array(brokerSeenSchema).max(LIMITS.brokersSeenAtOnce),
  }),
] as const;
export type BrokerSetMessage = Message<(typeof BROKER_SET_MESSAGE_SCHEMAS)[number]>;

const BROKER_SET_MESSAGES: ReadonlySet<string> = new Set(
  BROKER_SET_MESSAGE_SCHEMAS.map(({ shape }) => shape.type.value),
);

export const isBrokerSetMessage = (message: { readonly type: string }): message is BrokerSetMessage =>
  BROKER_SET_MESSAGES.has(message.type);

/** A node's own state, which the other nodes show in their status. */
const nodeReportSchema = z.object({
  appliedIndex: countSchema,
  restartedMsAgo: millisecondsSchema.nullable(),
  /** How long a write to the sender's disk takes. It is left out unless the disk is slow. */
  slowDiskMs: millisecondsSchema.optional(),
  /** The tier's recent handovers for slow writes, as far as the sender knows. It is left out if there were none. */
  slowHandovers: z.object({ count: countSchema, lastMsAgo: millisecondsSchema }).optional(),
  heard: z.array(z.object({ node: nodeNameSchema, ageMs: millisecondsSchema })),
  /** Set while the sender follows a leader. */
  hasLeader: z.literal(true).optional(),
});
export type NodeReport = Message<typeof nodeReportSchema>;

const sharedObservationSchema = z.object({
  observation: observationSchema,
  ageMs: millisecondsSchema,
  /** The result holds: the sender probes rarely, and reports a change at once. */
  holds: z.literal(true).optional(),
  /** The server is a master that takes a steady flow of writes. */
  isFlowing: z.literal(true).optional(),
});
export type SharedObservation = Message<typeof sharedObservationSchema>;

export const coordinatorMessageSchema = z.discriminatedUnion('type', [
  /** The leader asks a node to probe this master now, and to send its verdict. */
  z.object({
    type: z.literal('confirm'),
    ...confirmShape,
    ref: replicaRefSchema,
    incarnation: incarnationSchema,
  }),
  z.object({ type: z.literal('confirmReply'), ...confirmReplyShape, ref: replicaRefSchema }),
  /** The sender's new probe results, which every node keeps for each sender and server. */
  z.object({
    type: z.literal('evidence'),
    sender: nodeReportSchema,
    observations: z.array(sharedObservationSchema).max(LIMITS.groups * LIMITS.replicasPerGroup),
    /** Groups that the leader has under close watch, so that the receiver watches them closely too. */
    closeWatch: z.array(groupKeySchema).max(LIMITS.groups).optional(),
  }),
  alertsMessageSchema,
  /** The leader cannot reach a server, and asks a node that can to perform a control action for it. */
  z.object({ type: z.literal('steer'), broker: brokerKindSchema, request: controlRequestSchema }),
  /** The result of that control action. */
  z.object({ type: z.literal('steered'), result: controlResultSchema }),
  ...BROKER_SET_MESSAGE_SCHEMAS,
]);
export type CoordinatorMessage = Message<typeof coordinatorMessageSchema>;
