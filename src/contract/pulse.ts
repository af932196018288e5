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
import { type EndpointShape, none, read } from './endpoint-shapes.ts';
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
  /** If a tier has more groups than fit into a frame, healthy groups fill the frame only up to this number. */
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
  /** Today: up, down, silent, failing, loading, resyncing, unlinked, wrongRole or unknown. */
  state: z.string(),
  detail: z.string(),
  /** The last observed replication offset. */
  offset: decimalSchema.nullable(),
  /** Bytes that the master had at an earlier probe and this slave still lacked. A lag shorter than one probe is 0. */
  lagBytes: offsetSchema.nullable(),
  /** The minimum age of the oldest of those bytes. */
  lagMs: millisecondsSchema.nullable(),
});

/** The worst effect that losing one more server, or one IDC, would have on a group now. */
const nextFailureSchema = z.object({
  /** `nothing`: writes continue or resume by themselves. `stop`: they stall. `loss`: acknowledged ones may be lost. */
  cost: z.enum(['nothing', 'stop', 'loss']),
  /** The server or IDC whose loss costs that; null where the cost is `nothing`. */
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
  /** The failover or move that runs, with its history record. */
  move: z.object({ recordId: z.string(), reason: z.string() }).nullable(),
  /** Who controls the group. `watchOnly`: not pollux. `routesOnly`: a broker set that only registers here. */
  steering: z.enum(['managed', 'watchOnly', 'routesOnly']),
  /** `epoch` and `policy` are null for `routesOnly`. */
  epoch: countSchema.nullable(),
  policy: z.string().nullable(),
  /** The number of slaves that must confirm a write; null if no write is acknowledged now, or if it is unknown. */
  waitCount: countSchema.nullable(),
  degraded: z.boolean(),
  automaticStopped: z.boolean(),
  /** No further automatic failover comes until then, unless the last one is acknowledged. */
  coolingDownUntilWallMs: wallMsSchema.nullable(),
  servers: z.array(pulseServerSchema),
  /** Growth of the replication offset in the last second. A Redis master pings its slaves, so it is never quite 0. */
  writtenBytesPerSecond: rateSchema,
  /** Null while the group has no working master, and if pollux does not manage it. */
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
  /** Unlike in the status, masters of RocketMQ count too. */
  masters: countSchema,
  /** The sum over the masters in this IDC; null if none of them is measured. */
  writtenBytesPerSecond: rateSchema,
  /** Masters that the rate leaves out. */
  unmeasuredMasters: countSchema,
});

const pulseFrameSchema = z.object({
  type: z.literal('frame'),
  wallMs: wallMsSchema,
  /** The node that answers. */
  node: knownNameSchema,
  leader: knownNameSchema.nullable(),
  /** This node cannot confirm that it is current. */
  stale: z.boolean(),
  /** It rises whenever the replicated state changes. */
  appliedIndex: countSchema,
  /** As in the status. */
  health: z.object({ level: levelSchema, reasons: z.array(z.string()) }),
  nodes: z.array(nodeSchema),
  /** One for each pair of nodes. */
  links: z.array(pulseLinkSchema),
  idcs: z.array(pulseIdcSchema),
  /** Of all groups and broker sets. */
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
  /** The worst groups: by level, then by the cost of one more failure, then by traffic. A small tier lists all. */
  groups: z.array(pulseGroupSchema),
  /** The groups that the query names, if they exist. */
  asked: z.array(pulseGroupSchema),
  /** Alerts about nodes first, then critical ones. */
  alerts: z.array(alertSchema),
  /** Pauses of automation. Those for the whole tier or an IDC come first. */
  stops: z.array(stopSchema),
  /** The evacuation or return that runs, or ran last. */
  drill: drillSummarySchema.nullable(),
  /** The rotation that runs, or ran last. */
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
  /** More records changed than the stream carries: read the history again. */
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
  /** Each word must occur in the name, cluster or owner, or in a server's id or address. Case is ignored. */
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
  /** Groups that match, on all pages. */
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
    ...read,
    parameters: none,
    query: pulseQuerySchema,
    path: '/v1/pulse',
    summary: 'Live figures once a second, and history records as they change, as server-sent events',
    answer: pulseEventSchema,
    answerKind: 'events',
  },
  pulseGroups: {
    ...read,
    parameters: none,
    query: pulseGroupsQuerySchema,
    path: '/v1/pulse/groups',
    summary: 'Search all broker groups and broker sets, with their live figures, a page at a time',
    answer: pulseGroupsAnswerSchema,
  },
} as const satisfies Record<string, EndpointShape>;
