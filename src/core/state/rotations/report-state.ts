/**
 * The replicated state of rotations, which evacuate each IDC in turn. A report is both the progress of a rotation
 * and its record, so any new leader can continue from it. An evacuation or return outside a rotation also has a
 * report, with one step.
 */
import { z } from 'zod';
import { WEEKDAYS } from '../../primitives/calendar.ts';
import { LIMITS } from '../../primitives/limits.ts';
import {
  drillMoveStateSchema,
  drillTermsShape,
  movableShape,
  probedGapSchema,
} from '../site-moves/drill-state.ts';
import {
  countSchema,
  detailSchema,
  groupNameSchema,
  offsetSchema,
  type Replicated,
  recordIdSchema,
  replicaIdSchema,
  siteNameSchema,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';

const durationSchema = countSchema.max(LIMITS.longestHoldMs);

/** The options of a rotation. `contract/rotations.ts` explains the fields. */
export const rotationTermsSchema = z.strictObject({
  idcs: z.array(siteNameSchema).min(1).max(LIMITS.sites),
  holdMs: durationSchema,
  parallel: drillTermsShape.parallel,
  resyncs: drillTermsShape.resyncs,
  healthyMs: durationSchema,
  guards: z.strictObject({
    stallMs: durationSchema,
    lagBytes: countSchema,
    resumeAfterMs: durationSchema.nullable(),
    giveUpAfterMs: durationSchema.nullable(),
  }),
});
export type RotationTerms = Replicated<typeof rotationTermsSchema>;

const stepSchema = z.strictObject({
  kind: z.enum(['evacuation', 'hold', 'return']),
  idc: siteNameSchema,
  state: z.enum(['waiting', 'running', 'completed', 'incomplete', 'aborted', 'skipped']),
  drillId: recordIdSchema.nullable(),
  predictedMs: countSchema,
  startedWallMs: wallMsSchema.nullable(),
  endedWallMs: wallMsSchema.nullable(),
  /** The total time of the pauses that have ended. */
  pausedMs: z.number(),
  groups: countSchema,
  moved: countSchema,
});
export type RotationStep = Replicated<typeof stepSchema>;

export const pauseCauseSchema = z.enum(['operator', 'stall', 'lag', 'failure', 'programErrors', 'stopped']);
export type PauseCause = Replicated<typeof pauseCauseSchema>;

const pauseSchema = z.strictObject({
  cause: pauseCauseSchema,
  detail: detailSchema,
  by: textSchema,
  step: countSchema,
  sinceWallMs: wallMsSchema,
  endedWallMs: wallMsSchema.nullable(),
  endedBy: textSchema.nullable(),
});
export type Pause = Replicated<typeof pauseSchema>;

const placeSchema = z.strictObject({ replica: replicaIdSchema, site: siteNameSchema });
export type MasterLocation = Replicated<typeof placeSchema>;

const movedKindSchema = z.enum(['redis', 'http', 'rocketmq']);
export type MovedKind = Replicated<typeof movedKindSchema>;

const reportedMoveSchema = z.strictObject({
  step: countSchema,
  state: drillMoveStateSchema,
  from: replicaIdSchema,
  to: replicaIdSchema.nullable(),
  /**
   * The longest time for which an attempt held writes back. Null if a leader missed the start of an attempt.
   */
  heldMs: countSchema.nullable(),
  /** Set for a move that probe writes have measured. */
  gaps: z.array(probedGapSchema).optional(),
  recordId: recordIdSchema.nullable(),
  detail: detailSchema,
  startedWallMs: wallMsSchema.nullable(),
  changedWallMs: wallMsSchema,
});
export type ReportedMove = Replicated<typeof reportedMoveSchema>;

/** One group or broker set of a report. */
export const reportRowSchema = z.strictObject({
  ...movableShape,
  kind: movedKindSchema,
  began: placeSchema,
  /** The group's current master, updated until the report ends. */
  latest: placeSchema.nullable(),
  predictedGapMs: countSchema,
  /** Set if no move of this kind had been measured. The predictions are then only defaults. */
  isUnmeasured: z.literal(true).optional(),
  /** The longest write outage that the producers of each IDC have measured. Only leaders up to 0.3.0 record it. */
  gaps: z.array(z.strictObject({ idc: siteNameSchema, longestMs: countSchema })),
  /** The bytes of acknowledged writes that the group lost. Null if unknown. */
  lostBytes: offsetSchema.nullable(),
  /**
   * What `lostBytes` becomes again once the old master of the last planned election is known to have stepped down without
   * sends in flight.
   */
  lostBytesIfClosed: offsetSchema.optional(),
  /** The reason and history record of an unplanned change of master, or of one that lost writes. Otherwise null. */
  incident: detailSchema.nullable(),
  moves: z.array(reportedMoveSchema),
});
export type ReportRow = Replicated<typeof reportRowSchema>;

const totalsSchema = z.strictObject({
  groups: countSchema,
  away: countSchema,
  longestGapMs: countSchema.nullable(),
  longestBrokerSetGapMs: countSchema.nullable(),
  lostBytes: offsetSchema.nullable(),
});
export type Totals = Replicated<typeof totalsSchema>;

/**
 * How long a move leaves a group without acknowledgements, and how long it occupies one of the drill's
 * parallel slots.
 */
const paceSchema = z.strictObject({ gapMs: countSchema, moveMs: countSchema });
export type MovePace = Replicated<typeof paceSchema>;

export const reportSchema = z.strictObject({
  id: recordIdSchema,
  kind: z.enum(['rotation', 'evacuation', 'return']),
  by: textSchema,
  terms: rotationTermsSchema.nullable(),
  /** The window of the schedule that started the rotation, if a schedule did. */
  window: z.strictObject({ schedule: groupNameSchema, closesWallMs: wallMsSchema }).nullable(),
  outcome: z.enum(['running', 'completed', 'incomplete', 'aborted']),
  startedWallMs: wallMsSchema,
  endedWallMs: wallMsSchema.nullable(),
  steps: z.array(stepSchema),
  /** Only the last pause may still be in effect. */
  pauses: z.array(pauseSchema),
  /** Set if the run was aborted. With `stay`, masters that have moved are not brought back. */
  abort: z
    .strictObject({ by: textSchema, reason: detailSchema, stay: z.boolean(), wallMs: wallMsSchema })
    .nullable(),
  /**
   * The summary that replaces the rows once a newer report has begun. Null while they are still in
   * `reportRows`.
   */
  archive: z
    .strictObject({
      rows: z.array(reportRowSchema),
      totals: totalsSchema,
      paces: z.partialRecord(movedKindSchema, paceSchema),
    })
    .nullable(),
});
export type StoredDrillReport = Replicated<typeof reportSchema>;
export type Abort = NonNullable<StoredDrillReport['abort']>;

const minuteSchema = countSchema.max(24 * 60 - 1);
const weekdaysSchema = z.array(z.enum(WEEKDAYS)).max(WEEKDAYS.length);
/** A date, as days since 1970-01-01 in the schedule's time zone. */
export const daySchema = countSchema;

/** A schedule as the operator defines it. `contract/rotations.ts` explains the fields. */
export const scheduleRuleSchema = z.strictObject({
  name: groupNameSchema,
  timeZone: textSchema,
  fromMinute: minuteSchema,
  untilMinute: minuteSchema,
  weekdays: weekdaysSchema.min(1),
  everyDays: z.int().min(1),
  quietWeekdays: weekdaysSchema,
  quietDays: z.array(z.strictObject({ first: daySchema, last: daySchema })).max(LIMITS.quietDatesPerSchedule),
  terms: rotationTermsSchema,
});
export type ScheduleRule = Replicated<typeof scheduleRuleSchema>;

/** The last time window that a schedule used or missed, and the day of its last run. */
export const scheduleProgressSchema = z.strictObject({
  last: z
    .strictObject({ day: daySchema, rotationId: recordIdSchema.nullable(), detail: detailSchema })
    .nullable(),
  lastRunDay: daySchema.nullable(),
});

export const scheduleSchema = z.strictObject({
  rule: scheduleRuleSchema,
  progress: scheduleProgressSchema,
  by: textSchema,
  setWallMs: wallMsSchema,
});
export type Schedule = Replicated<typeof scheduleSchema>;
