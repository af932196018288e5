/** The status of the answering node, its view of the tier, and the current problems. */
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
  /** The version of pollux on this node. */
  version: z.string(),
  role: z.enum(['follower', 'preCandidate', 'candidate', 'leader']),
  term: countSchema,
  leader: knownNameSchema.nullable(),
  commitIndex: countSchema,
  appliedIndex: countSchema,
  lastIndex: countSchema,
  snapshotIndex: countSchema,
  /** The time since this node last heard from a leader; null if it never has. */
  leaderHeardMsAgo: millisecondsSchema.nullable(),
});

/** The health of a node or server, as the answering node sees it. Null means unknown to that node. */
const healthShape = {
  /** `up`, or a word for the problem. Later releases may add words. */
  state: z.string(),
  detail: z.string(),
  /** The time since any node last heard from this node or server. */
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
  /** The lag behind the master, accurate to what is written between two probes. */
  lagBytes: offsetSchema.nullable(),
});

export const nodeSchema = z.object({
  name: knownNameSchema,
  site: knownNameSchema,
  siteKind: z.enum(['idc', 'witness']),
  httpUrl: z.string(),
  /** True for the node that sends this answer. */
  self: z.boolean(),
  leader: z.boolean(),
  /** True for a node that was added or replaced, and does not vote yet. */
  learner: z.boolean().optional(),
  /** The node's health. Absent while the answering node has no view of that node. */
  health: z.object({ ...healthShape, lagEntries: countSchema.nullable() }).optional(),
});

export const nodeListAnswerSchema = z.object({
  nodes: z.array(nodeSchema),
  leader: knownNameSchema.nullable(),
});

export const recoverySchema = z.object({
  /** The number of groups in each phase of a failover or move. */
  fencing: countSchema,
  promoting: countSchema,
  /**
   * The number of groups that take no writes: those that are `fencing` or `promoting`, and those that never had a
   * master.
   */
  withoutMaster: countSchema,
  /** Groups that acknowledge writes with fewer slaves than their policy asks for. */
  degraded: countSchema,
  /** Slaves outside the sync set, in groups that have a master. They are down or catching up. */
  replicasOutside: countSchema,
  /** Servers that were in a full resync or loading at the answering node's last probe. */
  resyncing: countSchema,
});

const brokerSetCountsSchema = z.object({
  count: countSchema,
  withoutMaster: countSchema,
  /** Sets whose sync state set has no member outside the master's IDC, although the policy wants one. */
  degraded: countSchema,
});

/** Whether the node's configuration limits access at the RocketMQ listener. */
const rocketmqAccessSchema = z.object({
  /** Who may delete topics, move masters and the like at the RocketMQ listener: `rocketmq.signatures` and `operatorRanges`. */
  operatorRequests: z.enum(['open', 'limited']),
  /** Which registered addresses the node connects to: `rocketmq.brokerRanges`. */
  brokerAddresses: z.enum(['open', 'limited']),
});

/** What one node leaves unprotected. Each message names the command or the setting that closes the gap. */
export const securityGapsSchema = z.array(z.object({ name: z.string(), message: z.string() })).readonly();

const tierHealthSchema = z.object({
  level: z.enum(['ok', 'warning', 'critical']),
  reasons: z.array(z.string()),
});

export const statusAnswerSchema = z.object({
  /** The id of the tier, the Raft group of pollux nodes. Null until the nodes have first formed that group. */
  tierId: z.string().nullable(),
  node: nodeStatusSchema,
  stale: z.boolean(),
  nodes: z.array(nodeSchema),
  sites: z.array(z.object({ name: knownNameSchema, kind: z.enum(['idc', 'witness']) })),
  /** The sites that host brokers. */
  idcs: z.array(idcSchema),
  /** The running or most recent drill that moves masters out of an IDC or back; null before the first. */
  drill: drillSummarySchema.nullable(),
  /** The running rotation (a drill that evacuates each IDC in turn), if any. */
  rotation: reportSummarySchema.nullable().optional(),
  groups: z.array(groupSummarySchema),
  counts: z.object({ groups: countSchema, topics: countSchema, consumerGroups: countSchema }),
  /** Counts of groups and servers that are still recovering; all zero when everything is healthy. */
  recovery: recoverySchema,
  /** Counts of the RocketMQ broker sets that use pollux as their Controller. */
  brokerSets: brokerSetCountsSchema,
  /** The access limits of the answering node's RocketMQ listener; null if it has no such listener. */
  rocketmqAccess: rocketmqAccessSchema.nullable(),
  /** The gaps of the answering node. */
  securityGaps: securityGapsSchema,
  /**
   * This node's alerts about nodes and the leader's alerts, most severe first. A follower has the leader's first 256.
   */
  alerts: z.array(alertSchema),
  /** The overall health. `critical`: writes are stalled somewhere, or no failover is possible. */
  health: tierHealthSchema,
  /** The health without the alerts that belong to applications. It is absent while there is no such alert. */
  healthWithoutOwners: tierHealthSchema.optional(),
  /** The Redis servers and brokers with their health, those with a problem first. */
  servers: z.array(serverSchema),
  /** The number of servers and alerts that did not fit into their lists. */
  leftOut: z.object({ servers: countSchema, alerts: countSchema }),
  stops: z.array(stopSchema),
});

export type NodeAnswer = z.infer<typeof nodeSchema>;
export type RecoveryAnswer = z.infer<typeof recoverySchema>;
export type RocketmqAccessAnswer = z.infer<typeof rocketmqAccessSchema>;
export type ServerAnswer = z.infer<typeof serverSchema>;
export type StatusAnswer = z.infer<typeof statusAnswerSchema>;
export type SecurityGap = z.infer<typeof securityGapsSchema>[number];
