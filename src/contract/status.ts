/** The node that was asked, the tier as it knows it, and what is the matter. */
import { z } from 'zod';
import { alertSchema } from './alerts.ts';
import { reportSummarySchema } from './drill-reports.ts';
import { drillSummarySchema, idcSchema } from './drills.ts';
import { groupSummarySchema } from './groups.ts';
import { countSchema, knownNameSchema, millisecondsSchema, offsetSchema } from './scalars.ts';
import { stopSchema } from './stops.ts';

export const nodeStatusSchema = z.object({
  node: knownNameSchema,
  site: knownNameSchema,
  /** Of pollux on this node; nodes of 0.1.0 may leave it out. */
  version: z.string().optional(),
  role: z.enum(['follower', 'preCandidate', 'candidate', 'leader']),
  term: countSchema,
  leader: knownNameSchema.nullable(),
  commitIndex: countSchema,
  appliedIndex: countSchema,
  lastIndex: countSchema,
  snapshotIndex: countSchema,
  /** Since this node last heard from a leader; null when it never did. */
  leaderHeardMsAgo: millisecondsSchema.nullable(),
});

/** As the node that answers sees it. What is null is not known there. */
const healthShape = {
  /** `up`, or what else it is. Later releases add further words. */
  state: z.string(),
  detail: z.string(),
  /** Since any node heard it. */
  heardMsAgo: millisecondsSchema.nullable(),
  restartedMsAgo: millisecondsSchema.nullable(),
  version: z.string().nullable(),
};

const serverSchema = z.object({
  cluster: knownNameSchema,
  /** A broker group, or a broker set of RocketMQ. */
  group: knownNameSchema,
  id: knownNameSchema,
  site: knownNameSchema.nullable(),
  address: z.string(),
  /** `master`, `slave`, or `outside` of the sync set. */
  role: z.string(),
  ...healthShape,
  /** Behind its master, give or take what is written between two probes. */
  lagBytes: offsetSchema.nullable(),
});

export const nodeSchema = z.object({
  name: knownNameSchema,
  site: knownNameSchema,
  siteKind: z.enum(['idc', 'witness']),
  httpUrl: z.string(),
  /** The node that answers. */
  self: z.boolean(),
  leader: z.boolean(),
  /** Earlier releases leave it out. */
  health: z.object({ ...healthShape, lagEntries: countSchema.nullable() }).optional(),
});

export const nodeListAnswerSchema = z.object({
  nodes: z.array(nodeSchema),
  leader: knownNameSchema.nullable(),
});

export const recoverySchema = z.object({
  /** Groups by phase of a failover or move. */
  fencing: countSchema,
  promoting: countSchema,
  /** Groups that nothing can be written to: those two, and those that were never taken in. */
  withoutMaster: countSchema,
  /** Groups with a master whose policy was stepped down for want of members. */
  degraded: countSchema,
  /** Servers of groups with a master that do not count toward its writes: gone, or on their way back. */
  replicasOutside: countSchema,
  /** Servers in a full resync, or loading, as the node that answers saw them last. */
  resyncing: countSchema,
});

const brokerSetCountsSchema = z.object({
  count: countSchema,
  withoutMaster: countSchema,
  /** With a master whose sync state set has no member outside its IDC, where the policy wants one. */
  degraded: countSchema,
});

/** `open`: the configuration of the node names no address ranges for it. */
const rocketmqAccessSchema = z.object({
  /** Who may delete topics, move masters and the like at the RocketMQ listener: `rocketmq.operatorRanges`. */
  operatorRequests: z.enum(['open', 'limited']),
  /** Which registered addresses the node connects to: `rocketmq.brokerRanges`. */
  brokerAddresses: z.enum(['open', 'limited']),
});

export const statusAnswerSchema = z.object({
  /** Null before the tier was founded. */
  tierId: z.string().nullable(),
  node: nodeStatusSchema,
  stale: z.boolean(),
  nodes: z.array(nodeSchema),
  sites: z.array(z.object({ name: knownNameSchema, kind: z.enum(['idc', 'witness']) })),
  /** Those of the sites that host brokers. */
  idcs: z.array(idcSchema),
  /** The evacuation or return that runs, or ran last; null before the first. */
  drill: drillSummarySchema.nullable(),
  /** The one under way. */
  rotation: reportSummarySchema.nullable().optional(),
  groups: z.array(groupSummarySchema),
  counts: z.object({ groups: countSchema, topics: countSchema, consumerGroups: countSchema }),
  /** How far the tier is with groups that lost something; all zero where nothing is amiss. */
  recovery: recoverySchema,
  /** Of RocketMQ, as far as the tier is their Controller. */
  brokerSets: brokerSetCountsSchema,
  /** Of the node that answers; null where it has no RocketMQ listener. Nodes of 0.1.0 may leave it out. */
  rocketmqAccess: rocketmqAccessSchema.nullable().optional(),
  /** What this node found about nodes, then what the leader found, the urgent first. A follower has the leader's first 256. */
  alerts: z.array(alertSchema),
  /** `critical`: writes stand still somewhere, or no failover could come. Earlier releases leave out this and the next two. */
  health: z.object({ level: z.enum(['ok', 'warning', 'critical']), reasons: z.array(z.string()) }).optional(),
  /** Those in trouble first. */
  servers: z.array(serverSchema).optional(),
  /** How many did not fit into their list. */
  leftOut: z.object({ servers: countSchema, alerts: countSchema }).optional(),
  stops: z.array(stopSchema),
});

export type NodeAnswer = z.infer<typeof nodeSchema>;
export type RecoveryAnswer = z.infer<typeof recoverySchema>;
export type RocketmqAccessAnswer = z.infer<typeof rocketmqAccessSchema>;
export type ServerAnswer = z.infer<typeof serverSchema>;
export type StatusAnswer = z.infer<typeof statusAnswerSchema>;
