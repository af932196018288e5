/** Rotations, their schedules and their reports. A rotation evacuates each IDC in turn, holds, and returns into it. */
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
import { bare, type EndpointShape, none, read, remove, write } from './endpoint-shapes.ts';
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
  /** It pauses when a group acknowledges nothing for longer. */
  stallMs: durationSchema(1).default(GUARD_DEFAULTS.stallMs),
  /** It pauses when a member of a sync set stays further behind its master. */
  lagBytes: z.int().min(1).default(GUARD_DEFAULTS.lagBytes),
  /** After a guard's pause it goes on once all was well for so long; null: only when an operator says so. */
  resumeAfterMs: durationSchema(0).nullable().default(GUARD_DEFAULTS.resumeAfterMs),
  /** A guard's pause that lasts so long turns it back, as an abort does; null: never. */
  giveUpAfterMs: durationSchema(1_000).nullable().default(GUARD_DEFAULTS.giveUpAfterMs),
});

const rotationRequestSchema = z.strictObject({
  /** Evacuated in this order; left out: all IDCs, by name. */
  idcs: z.array(nameSchema).min(1).max(LIMITS.sites).optional(),
  /** For how long each IDC stays without masters. */
  holdMs: durationSchema(0).default(ROTATION_DEFAULTS.holdMs),
  /** Groups that are in their move at once. */
  parallel: z.int().min(1).max(LIMITS.drillMovesAtOnce).default(ROTATION_DEFAULTS.parallel),
  /** No further group is begun while this many servers are in a full resync. */
  resyncs: z.int().min(1).max(LIMITS.drillResyncsAtOnce).default(ROTATION_DEFAULTS.resyncs),
  /** For how long a group's servers in an IDC have to have been well before its master returns there. */
  healthyMs: durationSchema(0).default(ROTATION_DEFAULTS.healthyMs),
  guards: guardsRequestSchema.prefault({}),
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
  predictedMs: millisecondsSchema,
  /** Those with a problem first. Each master leaves its IDC once, and comes back. */
  groups: z.array(
    z.object({
      cluster: knownNameSchema,
      group: knownNameSchema,
      kind: movedKindSchema,
      from: placeSchema,
      /** Null: it could not be moved at this moment, and `problem` says why. */
      to: placeSchema.nullable(),
      predictedGapMs: millisecondsSchema.nullable(),
      /** What the prediction rests on. */
      basis: z.string(),
      problem: z.string().nullable(),
    }),
  ),
  leftOff: countSchema,
  /** Why it would be refused now; empty where it would begin. */
  obstacles: z.array(z.string()),
  /** What to know before it begins. */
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
  /** A schedule of that name is replaced. */
  name: nameSchema,
  /** Such as Europe/Berlin or UTC. All times and dates of the schedule are those of this zone. */
  timeZone: z.string().min(1).max(LIMITS.nameCharacters),
  /** Moves begin only within it. If `until` is not after `from`, it closes on the next day. */
  window: z.strictObject({ from: timeSchema, until: timeSchema }),
  /** On which the window opens. */
  weekdays: weekdaysSchema.min(1).default([...WEEKDAYS]),
  /** Days from one run to the next, at least. */
  everyDays: z.int().min(1).max(366).default(1),
  /** Nothing moves on these days. A window that reaches into one closes at midnight. */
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
  /** The next windows in which it would run; an open one comes first. `date` is that of the schedule's zone. */
  next: z.array(z.object({ date: z.string(), opensWallMs: wallMsSchema, closesWallMs: wallMsSchema })),
  /** The last window that it used or missed. A missed one has no rotation, and `detail` says why. */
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
    ...write,
    ...bare,
    changes: false,
    needsToken: false,
    path: '/v1/rotation-plans',
    summary: 'What a rotation would do, with the predicted time of each step and gap of each group',
    body: rotationRequestSchema,
    answer: rotationPlanSchema,
  },
  rotationBegin: {
    ...write,
    ...bare,
    path: '/v1/rotations',
    summary: 'Evacuate each IDC in turn, hold, and return into it; it goes on by itself',
    body: rotationRequestSchema,
    answer: z.object({ kind: z.literal('rotationStarted'), rotationId: z.string() }),
    successStatus: 202,
  },
  rotationList: {
    ...read,
    ...bare,
    path: '/v1/rotations',
    summary: 'Rotations, newest first',
    answer: z.object({ rotations: z.array(reportSummarySchema) }),
  },
  rotationGet: {
    ...read,
    ...ofId,
    path: '/v1/rotations/:id',
    summary: 'One rotation with its report, which grows while it runs',
    answer: drillReportSchema,
  },
  rotationPause: {
    ...write,
    ...ofId,
    path: '/v1/rotations/:id/pause',
    summary: 'Begin no further move or step; moves under way are finished',
    body: reasonSchema,
    answer: committedSchema,
  },
  rotationResume: {
    ...write,
    ...ofId,
    path: '/v1/rotations/:id/resume',
    summary: 'End a pause; a guard that still sees its cause pauses again',
    body: none,
    answer: committedSchema,
  },
  rotationAbort: {
    ...write,
    ...ofId,
    path: '/v1/rotations/:id/abort',
    summary: 'Open the IDC and bring the masters back; with "stay": true they stay where they are',
    body: reasonSchema.extend({ stay: z.boolean().default(false) }),
    answer: committedSchema,
  },
  reportGet: {
    ...read,
    ...ofId,
    path: '/v1/reports/:id',
    summary: 'The report of a rotation, an evacuation or a return',
    answer: drillReportSchema,
  },
  reportExport: {
    ...read,
    ...ofId,
    query: z.strictObject({ format: z.enum(['markdown', 'html']) }),
    path: '/v1/reports/:id/export',
    summary: 'That report as Markdown, or as one self-contained HTML page',
    answer: z.unknown(),
    answerKind: 'file',
  },
  scheduleList: {
    ...read,
    ...bare,
    path: '/v1/rotation-schedules',
    summary: 'Schedules of rotations, with their next windows',
    answer: z.object({ schedules: z.array(scheduleSchema) }),
  },
  scheduleSet: {
    ...write,
    ...bare,
    path: '/v1/rotation-schedules',
    summary: 'Add a schedule of rotations, or replace the one of that name',
    body: scheduleRequestSchema,
    answer: scheduleSchema,
  },
  scheduleRemove: {
    ...remove,
    parameters: z.strictObject({ name: nameSchema }),
    query: none,
    path: '/v1/rotation-schedules/:name',
    summary: 'Remove a schedule; a rotation that it has begun goes on',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointShape>;
