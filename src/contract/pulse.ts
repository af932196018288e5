/**
 * Live figures for the console: one event stream of bounded size, and a paged list of all groups. Each node answers
 * from its own view, with or without a leader. An unknown figure is null, never 0.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { alertSchema } from './alerts.ts';
import { brokerSetRecordSchema } from './broker-set-history.ts';
import { reportSummarySchema } from './drill-reports.ts';
import { drillSummarySchema, idcSchema } from './drills.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import { historyRecordSchema } from './history.ts';
import {
  countSchema,
  countText,
  decimalSchema,
  knownNameSchema,
  millisecondsSchema,
  offsetSchema,
  wallMsSchema,
} from './scalars.ts';
import { nodeSchema } from './status.ts';
import { stopSchema } from './stops.ts';

/** The maximum sizes of the lists in one frame or answer. */
export const PULSE_SIZES = {
  worstGroups: 50,
  /**
   * If not all groups fit into a frame (one update of the stream), healthy groups are added only until the frame lists
   * this many.
   */
  fewestGroups: 12,
  askedGroups: 50,
  alerts: 20,
  stops: 20,
  listedGroups: 100,
  trafficSeconds: 15 * 60,
} as const;

/** `critical`: writes are stalled, or no failover is possible. `warning`: any other problem. */
const levelSchema = z.enum(['ok', 'warning', 'critical']);
const groupKindSchema = z.enum(['redis', 'http', 'rocketmq']);
const rateSchema = z.number().min(0).nullable();

const pulseServerSchema = z.object({
  /** A replica's id, or `set#id` of a RocketMQ broker. */
  id: knownNameSchema,
  site: knownNameSchema.nullable(),
  address: z.string(),
  /** The role in the replicated state. A `slave` is in the sync set. */
  role: z.enum(['master', 'slave', 'outside']),
  /**
   * The server's health. Its current values are up, down, silent, failing, loading, resyncing, unlinked, wrongRole or
   * unknown.
   */
  state: z.string(),
  detail: z.string(),
  /** The last observed replication offset. */
  offset: decimalSchema.nullable(),
  /**
   * The slave's replication lag: bytes that the master had at an earlier probe and that the slave still lacked. A lag
   * shorter than one probe interval shows as 0.
   */
  lagBytes: offsetSchema.nullable(),
  /** The slave's lag as a time: the oldest byte that it lacks is at least this old. */
  lagMs: millisecondsSchema.nullable(),
});

/** The worst effect that losing one more server, or one IDC, would have on a group now. */
const nextFailureSchema = z.object({
  /** `nothing`: writes continue or resume by themselves. `stop`: they stall. `loss`: acknowledged ones may be lost. */
  cost: z.enum(['nothing', 'stop', 'loss']),
  /** The server or IDC whose loss would have the effect in `cost`; null where the cost is `nothing`. */
  of: knownNameSchema.nullable(),
  detail: z.string(),
});

/** A broker group or a RocketMQ broker set. */
const pulseGroupSchema = z.object({
  kind: groupKindSchema,
  cluster: knownNameSchema,
  name: knownNameSchema,
  owner: z.string(),
  level: levelSchema,
  /** The group's problems, worst first, in a few words each; empty if the level is `ok`. */
  troubles: z.array(z.string()),
  /** Only broker sets are `masterless`. A group that is fencing or promoting still shows its old master. */
  phase: z.enum(['active', 'fencing', 'promoting', 'masterless']),
  /** The failover or switchover in progress, with the id of its history record. */
  move: z.object({ recordId: z.string(), reason: z.string() }).nullable(),
  /**
   * Who controls the group. `watchOnly`: not pollux. `routesOnly`: a broker set that uses pollux only as its
   * NameServer.
   */
  steering: z.enum(['managed', 'watchOnly', 'routesOnly']),
  /** `epoch` and `policy` are null for `routesOnly`. */
  epoch: countSchema.nullable(),
  policy: z.string().nullable(),
  /** The number of slaves that must confirm a write; null if no write is acknowledged now, or if it is unknown. */
  waitCount: countSchema.nullable(),
  degraded: z.boolean(),
  automaticStopped: z.boolean(),
  /**
   * The end of the cool-down after an automatic failover. Until then a silent master is replaced later, unless an
   * operator acknowledges that failover.
   */
  coolingDownUntilWallMs: wallMsSchema.nullable(),
  servers: z.array(pulseServerSchema),
  /** Growth of the replication offset in the last second. A Redis master pings its slaves, so it is never quite 0. */
  writtenBytesPerSecond: rateSchema,
  /**
   * What one more failure would do to the group. Null while the group has no working master, and if pollux does not
   * manage it.
   */
  nextFailure: nextFailureSchema.nullable(),
  alerts: countSchema,
});

const pulseLinkSchema = z.object({
  nodes: z.tuple([knownNameSchema, knownNameSchema]),
  /** `down`: one node reports that the other does not answer. `unknown`: this node has a report from neither. */
  state: z.enum(['up', 'down', 'unknown']),
  /** Round trip of the last ping. */
  answerMs: millisecondsSchema.nullable(),
});

const pulseIdcSchema = idcSchema.extend({
  /** The number of masters in this IDC. Unlike in `/v1/status`, RocketMQ masters with fixed roles do not count. */
  masters: countSchema,
  /** The total write rate of the masters in this IDC; null if none of them is measured. */
  writtenBytesPerSecond: rateSchema,
  /** The number of masters whose write rate is unknown, and is missing from `writtenBytesPerSecond`. */
  unmeasuredMasters: countSchema,
});

const pulseFrameSchema = z.object({
  type: z.literal('frame'),
  wallMs: wallMsSchema,
  /** The node that answers. */
  node: knownNameSchema,
  leader: knownNameSchema.nullable(),
  /** True if this node cannot confirm that its state is up to date. */
  stale: z.boolean(),
  /** The last Raft log index that this node has applied. It rises whenever the replicated state changes. */
  appliedIndex: countSchema,
  /** The overall health, as in `/v1/status`. */
  health: z.object({ level: levelSchema, reasons: z.array(z.string()) }),
  /** The alerts that a team has to act on: their number, those in `alerts`, and the health without them. Absent if there are none. */
  teamAlerts: z
    .object({ count: countSchema, listedIds: z.array(z.string()), levelWithout: levelSchema })
    .optional(),
  nodes: z.array(nodeSchema),
  /** The network link between each pair of nodes. */
  links: z.array(pulseLinkSchema),
  idcs: z.array(pulseIdcSchema),
  /** Totals over all groups and broker sets, including those that the frame does not list. */
  sums: z.object({
    groups: countSchema,
    byKind: z.record(groupKindSchema, countSchema),
    byLevel: z.record(levelSchema, countSchema),
    /** `unknown` counts groups whose `nextFailure` is null or not computed yet. */
    byNextFailure: z.record(z.enum(['nothing', 'stop', 'loss', 'unknown']), countSchema),
    /** Groups that are fencing or promoting. */
    moving: countSchema,
    servers: countSchema,
    /** Servers that are not up, or are outside their sync set. */
    serversInTrouble: countSchema,
    topics: countSchema,
    /** The number of alerts. A follower knows only the leader's first 256. */
    alerts: countSchema,
    stops: countSchema,
  }),
  /**
   * The worst groups: by level, then by the cost of one more failure, then by traffic. If there are few groups, all are
   * listed.
   */
  groups: z.array(pulseGroupSchema),
  /** The groups that the query names, if they exist. */
  asked: z.array(pulseGroupSchema),
  /** The first few active alerts: those about pollux nodes, then the others by severity. */
  alerts: z.array(alertSchema),
  /** Pauses of automation. Those for all groups or for an IDC come first. */
  stops: z.array(stopSchema),
  /** The running or most recent drill that moves masters out of an IDC or back. */
  drill: drillSummarySchema.nullable(),
  /** The running or most recent rotation, a drill that evacuates each IDC in turn. */
  rotation: reportSummarySchema.nullable(),
});

const pulseStartSchema = z.object({
  type: z.literal('start'),
  tierId: z.string().nullable(),
  node: knownNameSchema,
  version: z.string(),
  /** This node's traffic history, one point a second, oldest first. Each later frame adds one point. */
  traffic: z.object({
    lastWallMs: wallMsSchema,
    idcs: z.array(z.object({ name: knownNameSchema, writtenBytesPerSecond: z.array(rateSchema) })),
  }),
});

/** Server-sent events: the event's name is its `type`. `start` comes first and once, then a `frame` a second. */
const pulseEventSchema = z.discriminatedUnion('type', [
  pulseStartSchema,
  pulseFrameSchema,
  /** A new or changed history record. It is sent whole, and replaces the record with the same id. */
  z.object({ type: z.literal('record'), record: historyRecordSchema }),
  z.object({ type: z.literal('brokerSetRecord'), record: brokerSetRecordSchema }),
  /** More records have changed than the stream can carry, so the client has to fetch the history again. */
  z.object({ type: z.literal('recordsLeftOut'), count: countSchema }),
]);

const askedExpected = `up to ${PULSE_SIZES.askedGroups} of cluster/group, with commas between them`;
const pulseQuerySchema = z.strictObject({
  /** Groups and broker sets that every frame shows in `asked`. */
  groups: z
    .string()
    .regex(new RegExp(`^(?:[^/,]+/[^/,]+(?:,[^/,]+/[^/,]+){0,${PULSE_SIZES.askedGroups - 1}})?$`), {
      error: askedExpected,
    })
    .meta({ description: askedExpected })
    .optional(),
});

const pulseGroupsQuerySchema = z.strictObject({
  /**
   * Search words. Each must occur in the group's name, cluster or owner, or in a server's id or address. Case is
   * ignored.
   */
  search: z.string().max(LIMITS.textCharacters).default(''),
  kind: groupKindSchema.optional(),
  /** Only groups at this level or a worse one. */
  level: levelSchema.default('ok'),
  /** Only groups whose master is in this IDC. */
  idc: z.string().max(LIMITS.nameCharacters).optional(),
  order: z.enum(['trouble', 'name', 'traffic']).default('trouble'),
  offset: countText(0, 999_999).default(0),
  limit: countText(1, PULSE_SIZES.listedGroups).default(PULSE_SIZES.worstGroups),
});

const pulseGroupsAnswerSchema = z.object({
  groups: z.array(pulseGroupSchema),
  /** The number of matching groups, over all pages. */
  total: countSchema,
  stale: z.boolean(),
});

export type PulseServer = z.infer<typeof pulseServerSchema>;
export type PulseGroup = z.infer<typeof pulseGroupSchema>;
export type PulseLink = z.infer<typeof pulseLinkSchema>;
export type PulseIdc = z.infer<typeof pulseIdcSchema>;
export type PulseFrame = z.infer<typeof pulseFrameSchema>;
export type PulseStart = z.infer<typeof pulseStartSchema>;
export type PulseEvent = z.infer<typeof pulseEventSchema>;
export type PulseGroupsQuery = z.output<typeof pulseGroupsQuerySchema>;
export type PulseGroupsAnswer = z.infer<typeof pulseGroupsAnswerSchema>;

export const pulseEndpoints = {
  pulse: {
    ...read('read'),
    parameters: none,
    query: pulseQuerySchema,
    path: '/v1/pulse',
    summary: 'Stream live figures once a second, and history records as they change, as server-sent events',
    answer: pulseEventSchema,
    answerKind: 'events',
  },
  pulseGroups: {
    ...read('read'),
    parameters: none,
    query: pulseGroupsQuerySchema,
    path: '/v1/pulse/groups',
    summary: 'Search all broker groups and broker sets, with their live figures, a page at a time',
    answer: pulseGroupsAnswerSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
