/**
 * The heartbeat that a self-registering broker sends to every node. The answer carries its orders: the role to take.
 *
 * The answer is held until there are orders newer than `ordersSeen`, or for `holdMs`, but at most for a third of the
 * group's detection time. If `orders` equals `ordersSeen`, the broker keeps its role. A broker starts fenced, and
 * ignores orders whose epoch is below its own.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { serverReportSchema } from './evidence.ts';
import { addressSchema, epochSchema, knownNameSchema, millisecondsSchema, nameSchema } from './scalars.ts';

export const heartbeatRequestSchema = z.strictObject({
  group: nameSchema,
  replica: nameSchema,
  report: serverReportSchema,
  /** `orders` of the newest answer that the broker has carried out; null before the first. */
  ordersSeen: z.string().min(1).max(64).nullable().default(null),
  holdMs: z.int().min(0).max(LIMITS.heartbeatHoldMs).default(0),
});

export const heartbeatAnswerSchema = z.object({
  /** An opaque id. The broker sends it back as `ordersSeen` once it has taken the role. */
  orders: z.string(),
  /** `fenced`: acknowledge nothing and follow nobody. */
  role: z.enum(['master', 'slave', 'fenced']),
  epoch: epochSchema,
  follow: z.object({ replica: knownNameSchema, address: addressSchema }).nullable(),
  /** Replicas whose replication this master has to accept; empty for others. */
  accept: z.array(knownNameSchema),
  nextHeartbeatMs: millisecondsSchema,
});

export type HeartbeatAnswer = z.infer<typeof heartbeatAnswerSchema>;
