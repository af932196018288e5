/**
 * Rotations, their schedules and their reports. A rotation takes each IDC in turn: it moves all masters out, waits, and
 * moves them back.
 */
import { z } from 'zod';
import { WEEKDAYS } from '../core/primitives/calendar.ts';
import { GUARD_DEFAULTS, LIMITS, ROTATION_DEFAULTS } from '../core/primitives/limits.ts';

import {
  drillReportSchema,
  movedKindSchema,
  reportSummarySchema,
  rotationTermsSchema,
  stepKindSchema,
} from './drill-reports.ts';
import { placeSchema } from './drills.ts';
import { bare, type EndpointEntry, none, read, remove, write } from './endpoint-shapes.ts';
import {
  committedSchema,
  countSchema,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  noteSchema,
  wallMsSchema,
} from './scalars.ts';

const durationSchema = (shortestMs: number) => z.int().min(shortestMs).max(LIMITS.longestHoldMs);

const guardsRequestSchema = z.strictObject({
  /** The rotation pauses when a group acknowledges no write for longer than this. */
  stallMs: durationSchema(1).default(GUARD_DEFAULTS.stallMs),
  /** The rotation pauses when a member of a sync set lags behind its master by more than this. */
  lagBytes: z.int().min(1).default(GUARD_DEFAULTS.lagBytes),
  /**
   * After an automatic pause, the rotation resumes once everything has been healthy for this long. Null: only an
   * operator resumes it.
   */
  resumeAfterMs: durationSchema(0).nullable().default(GUARD_DEFAULTS.resumeAfterMs),
  /** The rotation aborts when an automatic pause lasts this long. Null: never. */
  giveUpAfterMs: durationSchema(1_000).nullable().default(GUARD_DEFAULTS.giveUpAfterMs),
});

const rotationRequestSchema = z.strictObject({
  /** The IDCs to evacuate, in this order. Default: all IDCs, by name. */
  idcs: z.array(nameSchema).min(1).max(LIMITS.sites).optional(),
  /** For how long each IDC stays without masters. */
  holdMs: durationSchema(0).default(ROTATION_DEFAULTS.holdMs),
  /** The maximum number of groups that move concurrently. */
  parallel: z.int().min(1).max(LIMITS.drillMovesAtOnce).default(ROTATION_DEFAULTS.parallel),
  /** The maximum number of concurrent full resyncs. Further groups wait. */
  resyncs: z.int().min(1).max(LIMITS.drillResyncsAtOnce).default(ROTATION_DEFAULTS.resyncs),
  /** How long a group's servers in an IDC must have been healthy before its master returns there. */
  healthyMs: durationSchema(0).default(ROTATION_DEFAULTS.healthyMs),
  guards: guardsRequestSchema.prefault({}),
});

const rotationBeginSchema = rotationRequestSchema.extend({
  /** Begin although a node is down or still joining. */
  allowMissingNode: z.boolean().optional(),
});

const rotationPlanSchema = z.object({
  terms: rotationTermsSchema,
  steps: z.array(
    z.object({
      kind: stepKindSchema,
      idc: knownNameSchema,
      groups: countSchema,
      predictedMs: millisecondsSchema,
    }),
  ),
  /** It and the times of the steps are only assumed while a group that would move has no `predictedGapMs`. */
  predictedMs: millisecondsSchema,
  /** The planned move of each group, those with a problem first. Each master leaves its IDC once, and returns. */
  groups: z.array(
    z.object({
      cluster: knownNameSchema,
      group: knownNameSchema,
      kind: movedKindSchema,
      from: placeSchema,
      /** The server that would become master. Null if the master cannot be moved now; `problem` then says why. */
      to: placeSchema.nullable(),
      /** Null if the master cannot be moved, or if this tier has not measured a move of its kind yet. */
      predictedGapMs: millisecondsSchema.nullable(),
      /** Which earlier measurements `predictedGapMs` is based on, in words. */
      basis: z.string(),
      problem: z.string().nullable(),
    }),
  ),
  leftOff: countSchema,
  /** Why the rotation would be refused now; empty if it would start. */
  obstacles: z.array(z.string()),
  /** Risks that do not prevent the rotation. */
  warnings: z.array(z.string()),
});

const timeExpected = 'a time of day from 00:00 to 23:59';
const timeSchema = z
  .string({ error: timeExpected })
  .regex(/^([01]\d|2[0-3]):[0-5]\d$/, { error: timeExpected });
const datesExpected = 'a date such as 2027-12-24, or a range such as 2027-12-24..2028-01-02';
const datesSchema = z
  .string({ error: datesExpected })
  .regex(/^\d{4}-\d\d-\d\d(\.\.\d{4}-\d\d-\d\d)?$/, { error: datesExpected });
const weekdaysSchema = z.array(z.enum(WEEKDAYS)).max(WEEKDAYS.length);

const scheduleRequestSchema = z.strictObject({
  /** The schedule's name. An existing schedule with this name is replaced. */
  name: nameSchema,
  /** The time zone of all times and dates in the schedule, such as Europe/Berlin or UTC. */
  timeZone: z.string().min(1).max(LIMITS.nameCharacters),
  /** Moves begin only within this window. If `until` is not after `from`, the window closes on the next day. */
  window: z.strictObject({ from: timeSchema, until: timeSchema }),
  /** The weekdays on which the window opens. */
  weekdays: weekdaysSchema.min(1).default([...WEEKDAYS]),
  /** The minimum number of days from one run to the next. */
  everyDays: z.int().min(1).max(366).default(1),
  /** Weekdays on which no master is moved. A window that would reach into such a day closes at midnight. */
  quietWeekdays: weekdaysSchema.default([]),
  quietDates: z.array(datesSchema).max(LIMITS.quietDatesPerSchedule).default([]),
  terms: rotationRequestSchema.prefault({}),
});

const scheduleSchema = z.object({
  name: knownNameSchema,
  timeZone: z.string(),
  window: z.object({ from: z.string(), until: z.string() }),
  weekdays: z.array(z.enum(WEEKDAYS)),
  everyDays: countSchema,
  quietWeekdays: z.array(z.enum(WEEKDAYS)),
  quietDates: z.array(z.string()),
  terms: rotationTermsSchema,
  by: z.string(),
  /** The next windows of the schedule, beginning with one that is open now. `date` is in the schedule's time zone. */
  next: z.array(z.object({ date: z.string(), opensWallMs: wallMsSchema, closesWallMs: wallMsSchema })),
  /** The last window that the schedule used or missed. A missed one has no rotation, and `detail` says why. */
  last: z.object({ date: z.string(), rotationId: z.string().nullable(), detail: z.string() }).nullable(),
});

const ofId = { parameters: z.strictObject({ id: nameSchema }), query: none } as const;
const reasonSchema = z.strictObject({ reason: noteSchema.default('') });

export type RotationRequest = z.input<typeof rotationRequestSchema>;
export type RotationPlanAnswer = z.infer<typeof rotationPlanSchema>;
export type ScheduleAnswer = z.infer<typeof scheduleSchema>;

export const rotationEndpoints = {
  /** Changes nothing, so it needs no token although it is a POST. */
  rotationPlan: {
    ...write('read'),
    ...bare,
    changes: false,
    path: '/v1/rotation-plans',
    summary:
      'Show what a rotation would do, with the predicted duration of each step and the predicted write outage of each group',
    body: rotationBeginSchema,
    answer: rotationPlanSchema,
  },
  rotationBegin: {
    ...write('operate'),
    ...bare,
    path: '/v1/rotations',
    summary:
      'Start a rotation, which evacuates each IDC in turn, keeps it empty for a time, and moves its masters back',
    body: rotationBeginSchema,
    answer: z.object({ kind: z.literal('rotationStarted'), rotationId: z.string() }),
    successStatus: 202,
  },
  rotationList: {
    ...read('read'),
    ...bare,
    path: '/v1/rotations',
    summary: 'List the rotations, newest first',
    answer: z.object({ rotations: z.array(reportSummarySchema) }),
  },
  rotationGet: {
    ...read('read'),
    ...ofId,
    path: '/v1/rotations/:id',
    summary: 'Get a rotation with its report, which grows while the rotation runs',
    answer: drillReportSchema,
  },
  rotationPause: {
    ...write('operate'),
    ...ofId,
    path: '/v1/rotations/:id/pause',
    summary: 'Pause a rotation. Moves that are under way finish, but no further move or step begins',
    body: reasonSchema,
    answer: committedSchema,
  },
  rotationResume: {
    ...write('operate'),
    ...ofId,
    path: '/v1/rotations/:id/resume',
    summary:
      'Resume a paused rotation. If a guard paused it and the cause remains, the guard pauses it again',
    body: none,
    answer: committedSchema,
  },
  rotationAbort: {
    ...write('operate'),
    ...ofId,
    path: '/v1/rotations/:id/abort',
    summary:
      'Abort a rotation: allow masters in the evacuated IDC again, and move them back unless "stay" is true',
    body: reasonSchema.extend({ stay: z.boolean().default(false) }),
    answer: committedSchema,
  },
  reportGet: {
    ...read('read'),
    ...ofId,
    path: '/v1/reports/:id',
    summary: 'Get the report of a rotation, an evacuation or a return',
    answer: drillReportSchema,
  },
  reportExport: {
    ...read('read'),
    ...ofId,
    query: z.strictObject({ format: z.enum(['markdown', 'html']) }),
    path: '/v1/reports/:id/export',
    summary: 'Export the report of a drill as Markdown, or as one self-contained HTML page',
    answer: z.unknown(),
    answerKind: 'file',
  },
  scheduleList: {
    ...read('read'),
    ...bare,
    path: '/v1/rotation-schedules',
    summary: 'List the schedules of rotations, with their next time windows',
    answer: z.object({ schedules: z.array(scheduleSchema) }),
  },
  scheduleSet: {
    ...write('operate'),
    ...bare,
    path: '/v1/rotation-schedules',
    summary: 'Add a schedule of rotations, or replace the schedule with the same name',
    body: scheduleRequestSchema,
    answer: scheduleSchema,
  },
  scheduleRemove: {
    ...remove('operate'),
    parameters: z.strictObject({ name: nameSchema }),
    query: none,
    path: '/v1/rotation-schedules/:name',
    summary: 'Remove a schedule of rotations. A rotation that the schedule has already started continues',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
