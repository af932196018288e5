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
import { addressSchema, epochSchema, knownNameSchema, millisecondsSchema, nameSchema } from './scalars.ts';

export const heartbeatRequestSchema = z.strictObject({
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
  /** For a master: the servers that it must allow to replicate from it. Empty for other roles. */
  accept: z.array(knownNameSchema),
  nextHeartbeatMs: millisecondsSchema,
});

export type HeartbeatAnswer = z.infer<typeof heartbeatAnswerSchema>;
