/** The weekly report: what each owner should look at, and the state of each cluster. */
import { z } from 'zod';
import { FINDING_KINDS } from '../core/primitives/finding-kinds.ts';
import { type EndpointEntry, none, read } from './endpoint-shapes.ts';
import { countSchema, wallMsSchema } from './scalars.ts';

const findingSchema = z.object({
  kind: z.enum(FINDING_KINDS),
  cluster: z.string(),
  /** Null if no application owns the subject. */
  application: z.string().nullable(),
  /** The topic, consumer group or producer, such as `topic orders`. */
  subject: z.string(),
  /** What was measured, as a sentence. */
  detail: z.string(),
  lastSeenWallMs: wallMsSchema,
});

export const weeklyReportSchema = z.object({
  node: z.string(),
  /** The report covers the last week, or the time since this node's governance worker started if that is shorter. */
  fromWallMs: wallMsSchema,
  toWallMs: wallMsSchema,
  /** The owners, the one with the worst finding first. `owner` is null for what no application owns. */
  owners: z.array(
    z.object({
      owner: z.string().nullable(),
      contacts: z.array(z.string()),
      findings: z.array(findingSchema),
    }),
  ),
  /** The number of findings beyond the report's limit. */
  leftOut: countSchema,
  clusters: z.array(
    z.object({
      cluster: z.string(),
      brokersPresent: countSchema,
      brokersExpected: countSchema,
      writtenPerSecond: z.number().nullable(),
      provenPerSecond: z.number().nullable(),
      /** The broker groups and sets whose last probe message from some IDC failed. */
      failedProbes: z.array(z.string()),
    }),
  ),
  /** What the report could not check. */
  notes: z.array(z.string()),
});
export type WeeklyReportAnswer = z.output<typeof weeklyReportSchema>;

const filter = z.string().min(1).optional();

export const weeklyReportEndpoints = {
  weeklyReport: {
    ...read('read'),
    path: '/v1/inspection/report',
    summary:
      'Get the weekly report, which lists for each owner what is slow, large, outdated or unused, the worst first',
    parameters: none,
    query: z.strictObject({ cluster: filter, businessLine: filter, owner: filter }),
    answer: weeklyReportSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
