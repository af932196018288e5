/**
 * The heartbeat that a self-registering broker sends to every node. The answer carries its orders: the role to take.
 *
 * The answer is held until there are orders newer than `ordersSeen`, or for `holdMs`, but at most for a third of the
 * group's detection time. If `orders` equals `ordersSeen`, the broker keeps its role. A broker starts in the role
 * `fenced`, in which it acknowledges no writes, and ignores orders whose epoch is below its own.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { serverReportSchema } from './evidence.ts';
import {
  addressSchema,
  countSchema,
  epochSchema,
  knownNameSchema,
  millisecondsSchema,
  nameSchema,
  offsetSchema,
} from './scalars.ts';

const truncation = { lineage: z.string().min(1).max(LIMITS.opaqueCharacters), offset: offsetSchema };

export const heartbeatRequestSchema = z.strictObject({
  /** A broker of protocol 2 obeys `history`, `acknowledge`, `pauseMs` and `leaseMs`, and reports `kept`. */
  protocol: z.literal([1, 2]).optional(),
  /** The broker's previous lineage, and the length of its log when it took the present one, after truncating. */
  kept: z.strictObject(truncation).nullable().optional(),
  group: nameSchema,
  replica: nameSchema,
  report: serverReportSchema,
  /** The `orders` id from the newest answer that the broker has carried out; null before the first. */
  ordersSeen: z.string().min(1).max(64).nullable().default(null),
  holdMs: z.int().min(0).max(LIMITS.heartbeatHoldMs).default(0),
});

export const heartbeatAnswerSchema = z.object({
  /** An opaque id of this role assignment. The broker sends it back as `ordersSeen` once it has taken the role. */
  orders: z.string(),
  /** The role that the broker must take. `fenced`: it acknowledges no writes and replicates from no master. */
  role: z.enum(['master', 'slave', 'fenced']),
  epoch: epochSchema,
  follow: z.object({ replica: knownNameSchema, address: addressSchema }).nullable(),
  /** The replicas that may replicate from this broker. A slave gets some while they catch up from it. */
  accept: z.array(knownNameSchema),
  /** For a slave: the lineage to take, and the offset up to which a log of each earlier lineage may be kept. */
  history: z
    .object({ lineage: z.string(), keep: z.array(z.object(truncation)) })
    .nullable()
    .optional(),
  /** For a master: a write is acknowledged once `count` of the replicas in `from` hold it. */
  acknowledge: z
    .object({ count: countSchema, from: z.array(knownNameSchema) })
    .nullable()
    .optional(),
  /** For a master: it appends no write for this long, or until its next orders. */
  pauseMs: millisecondsSchema.optional(),
  /** How long after sending this heartbeat a master may acknowledge with a `count` of 0. Null: no limit. */
  leaseMs: millisecondsSchema.nullable().optional(),
  nextHeartbeatMs: millisecondsSchema,
});

export type HeartbeatAnswer = z.infer<typeof heartbeatAnswerSchema>;
