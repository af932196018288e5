/** Schemas of a server's report about itself, and of a node's probe results. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  countSchema,
  decimalSchema,
  epochSchema,
  knownNameSchema,
  millisecondsSchema,
  offsetSchema,
} from './scalars.ts';

/** An id that a server chose for itself (run id, replication id). */
const foreignIdSchema = z.string().min(1).max(LIMITS.opaqueCharacters);

const follows = {
  /** The `host:port` of the slave's upstream, as the slave reports it. */
  address: z.string().min(1).max(300),
  linkUp: z.boolean(),
  syncing: z.boolean(),
  lastReceivedSecondsAgo: z.number().min(-1),
};

const report = {
  /** The process's run id, which changes with every restart. */
  incarnation: foreignIdSchema,
  role: z.enum(['master', 'slave']),
  /** The server is loading its data set, so it cannot serve its former role. */
  loading: z.boolean().default(false),
  lineage: foreignIdSchema,
  secondLineage: foreignIdSchema.nullable().default(null),
  secondOffset: decimalSchema.default('-1'),
  offset: offsetSchema,
  connectedSlaves: countSchema.default(0),
  epoch: epochSchema.nullable().default(null),
};

/** A server's report about itself. Offsets of different lineages (replication ids) cannot be compared. */
export const serverReportSchema = z.strictObject({
  ...report,
  follows: z.strictObject(follows).nullable().default(null),
});

/** A server's report as it appears in answers. Unlike the request form, it allows unknown fields. */
export const reportedSchema = z.object({
  ...report,
  follows: z.object(follows).nullable(),
  /**
   * A summary of the data on a Redis server that replicates from no master. `lastSave` is null if it has not saved
   * since its start.
   */
  holds: z
    .object({ keys: z.number(), lastSave: z.string().nullable(), backlogBytes: z.number().optional() })
    .optional(),
});

export const probeOutcomeSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('answered'), answerMs: millisecondsSchema, report: reportedSchema }),
  z.object({ kind: z.literal('answeredError'), answerMs: millisecondsSchema, error: z.string() }),
  z.object({ kind: z.literal('disconnected'), error: z.string() }),
  z.object({ kind: z.literal('refused'), error: z.string() }),
  z.object({
    kind: z.literal('silent'),
    waitedMs: millisecondsSchema,
    /** Why the node could not even connect, such as a DNS or certificate error. */
    obstacle: z.object({ cause: z.string(), detail: z.string() }).optional(),
  }),
]);

export const evidenceSchema = z.object({
  /** The observer: the node that probed the server. */
  vantage: knownNameSchema,
  standing: z.enum(['alive', 'suspect', 'unknown']),
  ageMs: millisecondsSchema,
  /** Smoothed answer time; null before the first answer. */
  answerMs: millisecondsSchema.nullable(),
  outcome: probeOutcomeSchema,
});

export type ServerReportAnswer = z.output<typeof reportedSchema>;
export type ProbeOutcomeAnswer = z.infer<typeof probeOutcomeSchema>;
export type EvidenceAnswer = z.infer<typeof evidenceSchema>;
