/**
 * What a group stores while servers are added, drained or removed. `core/failover/redis/server-changes` drives the
 * stages.
 */

import { z } from 'zod';
import { incarnationSchema, replicaIdSchema } from '../state-parts.ts';
import { groupLoginSchema } from './access-state.ts';
import { serverAsFoundSchema } from './as-found.ts';
import { releaseOrderSchema } from './control-by-file.ts';
import { settingValuesSchema } from './server-notes-state.ts';
import { serverUsersSchema } from './user-record.ts';

/** The fields of a replica that say whether it is being added, removed or drained. */
export const replicaMarksShape = {
  /** Set until a new replica has caught up in the sync set. The replica that it `replaces` then leaves. */
  joining: z.strictObject({ replaces: replicaIdSchema.nullable() }).optional(),
  /** The replica is removed as soon as no sync set in force contains it. */
  leaving: z.literal(true).optional(),
  /**
   * The replica's current process stays out of the sync set, so that it can be stopped. After a restart it
   * joins again.
   */
  drainedBy: z.enum(['operator', 'evacuation']).optional(),
};

export const preparationSchema = z.strictObject({
  kind: z.literal('prepare'),
  /** The process that passed preflight; null for a broker that registers by itself. */
  incarnation: incarnationSchema.nullable(),
  asFound: serverAsFoundSchema.nullable(),
  /** The settings and users that are copied to it from the master. */
  carry: z.strictObject({ settings: settingValuesSchema, users: serverUsersSchema.optional() }).nullable(),
  replaces: replicaIdSchema.nullable(),
  /** The login of this server, if it differs from its group's. */
  login: groupLoginSchema.optional(),
});

/** The remaining work on a server that is not yet a replica, or no longer one. */
export const serverTaskSchema = z.discriminatedUnion('kind', [
  preparationSchema,
  z.strictObject({
    kind: z.literal('giveBack'),
    order: releaseOrderSchema,
    /** True if no node could reach the removed server. An operator then has to repeat the removal. */
    isAway: z.boolean(),
  }),
]);
