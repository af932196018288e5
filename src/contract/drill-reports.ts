/**
 * The report of a rotation, an evacuation or a return: its steps and its groups, with what was predicted beside what happened.
 * It grows while the drill runs. A figure that nobody knows is null.
 */
import { z } from 'zod';
import { drillMoveStateSchema, placeSchema } from './drills.ts';
import { countSchema, decimalSchema, knownNameSchema, millisecondsSchema, wallMsSchema } from './scalars.ts';

export const stepKindSchema = z.enum(['evacuation', 'hold', 'return']);
export const movedKindSchema = z.enum(['redis', 'http', 'rocketmq']);

const stepSchema = z.object({
  kind: stepKindSchema,
  idc: knownNameSchema,
  /** `incomplete`: a master was not moved. `skipped`: the rotation turned back before the step began. */
  state: z.enum(['waiting', 'running', 'completed', 'incomplete', 'aborted', 'skipped']),
  /** `GET /v1/drills/:id` follows its groups. Null for a hold, and before the step begins. */
  drillId: z.string().nullable(),
  predictedMs: millisecondsSchema.nullable(),
  startedWallMs: wallMsSchema.nullable(),
  endedWallMs: wallMsSchema.nullable(),
  /** From its start to its end, without `pausedMs`. Null until it has ended. */
  tookMs: millisecondsSchema.nullable(),
  pausedMs: millisecondsSchema,
  /** Masters that it has to move, and has moved. Before it begins, `groups` is the plan's number. */
  groups: countSchema,
  moved: countSchema,
});

/**
 * `producers`: measured by producers of the SDK in that IDC. `tier`: the longest time for which a move kept the group from
 * acknowledging, as the tier saw it; a client's way to the new master comes on top.
 */
const gapSourceSchema = z.enum(['producers', 'tier']);

const groupMoveSchema = z.object({
  /** Index into `steps`. */
  step: countSchema,
  state: drillMoveStateSchema,
  from: knownNameSchema,
  to: knownNameSchema.nullable(),
  /** For how long the group acknowledged nothing, as the tier saw it. */
  heldMs: millisecondsSchema.nullable(),
  /** In `/v1/history`, or for a broker set in `/v1/broker-set-history`. */
  recordId: z.string().nullable(),
  detail: z.string(),
  /** When its last try began; null if none did. */
  startedWallMs: wallMsSchema.nullable(),
  endedWallMs: wallMsSchema,
});

const reportGroupSchema = z.object({
  cluster: knownNameSchema,
  group: knownNameSchema,
  kind: movedKindSchema,
  /** Its master at the beginning, and at the end; while the drill runs, now. */
  began: placeSchema,
  ended: placeSchema.nullable(),
  predictedGapMs: millisecondsSchema.nullable(),
  /** The longest time without an acknowledgement, for each IDC. */
  gaps: z.array(
    z.object({
      idc: knownNameSchema,
      longestMs: millisecondsSchema.nullable(),
      source: gapSourceSchema.nullable(),
    }),
  ),
  /** Acknowledged bytes that were lost at most, over every change of its master during the drill. */
  lostBytes: decimalSchema.nullable(),
  /** What `lostBytes` rests on, or what was lost and where it is recorded. */
  lossDetail: z.string(),
  /** Those that have ended. */
  moves: z.array(groupMoveSchema),
});

export const guardsShape = {
  stallMs: countSchema,
  lagBytes: countSchema,
  resumeAfterMs: countSchema.nullable(),
  giveUpAfterMs: countSchema.nullable(),
};

export const rotationTermsSchema = z.object({
  idcs: z.array(knownNameSchema),
  holdMs: countSchema,
  parallel: countSchema,
  resyncs: countSchema,
  healthyMs: countSchema,
  guards: z.object(guardsShape),
});

const pauseSchema = z.object({
  /**
   * `stall`: a group acknowledges nothing. `lag`: a slave is far behind. `failure`: a group fails over, or lacks a server.
   * `programErrors`: programs of a moved group get errors. `stopped`: automatic action is stopped.
   */
  cause: z.enum(['operator', 'stall', 'lag', 'failure', 'programErrors', 'stopped']),
  /** What was seen, or the operator's reason. */
  detail: z.string(),
  by: z.string(),
  step: countSchema,
  sinceWallMs: wallMsSchema,
  /** Both null while it lasts. */
  endedWallMs: wallMsSchema.nullable(),
  endedBy: z.string().nullable(),
});

export const reportSummarySchema = z.object({
  id: z.string(),
  kind: z.enum(['rotation', 'evacuation', 'return']),
  by: z.string(),
  /** The schedule that began it. */
  schedule: z.string().nullable(),
  /** `goingBack`: it was aborted or has turned back, and masters return. The last three are ends. */
  state: z.enum(['running', 'paused', 'goingBack', 'completed', 'incomplete', 'aborted']),
  /** One or two sentences: what it does or waits for and how it goes on, or how it ended. */
  headline: z.string(),
  startedWallMs: wallMsSchema,
  endedWallMs: wallMsSchema.nullable(),
  /** No move begins from then on. Null without a schedule. */
  windowClosesWallMs: wallMsSchema.nullable(),
  /** Index of the step under way; null once it has ended. */
  step: countSchema.nullable(),
  steps: z.array(stepSchema),
  /** The pause that lasts. */
  pause: pauseSchema.nullable(),
  /** Who or what made it turn back, and why. */
  abort: z.object({ by: z.string(), reason: z.string(), wallMs: wallMsSchema }).nullable(),
  /** Over all groups, those left off included. */
  totals: z.object({
    groups: countSchema,
    /** Groups whose master is not the server that it was at the beginning. */
    away: countSchema,
    predictedMs: millisecondsSchema.nullable(),
    tookMs: millisecondsSchema.nullable(),
    /** Of groups, and of RocketMQ broker sets. */
    longestGapMs: millisecondsSchema.nullable(),
    longestBrokerSetGapMs: millisecondsSchema.nullable(),
    /** Null if it is unknown for any group. */
    lostBytes: decimalSchema.nullable(),
  }),
});

export const drillReportSchema = reportSummarySchema.extend({
  /** Null for an evacuation or a return. */
  terms: rotationTermsSchema.nullable(),
  /** The IDCs of the tier, in the order of each group's `gaps`. */
  idcs: z.array(knownNameSchema),
  pauses: z.array(pauseSchema),
  /** Trouble first, then by the longest gap. */
  groups: z.array(reportGroupSchema),
  /** Only the newest report keeps all its groups. */
  leftOff: countSchema,
});

export type ReportSummary = z.infer<typeof reportSummarySchema>;
export type DrillReport = z.infer<typeof drillReportSchema>;
export type ReportStep = DrillReport['steps'][number];
export type ReportGroup = DrillReport['groups'][number];
