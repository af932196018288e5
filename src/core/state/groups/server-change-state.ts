/** What a group keeps while its servers change. `core/groups/server-changes` has the way from one stage to the next. */
import { z } from 'zod';
import { incarnationSchema, replicaIdSchema } from '../state-parts.ts';
import { serverAsFoundSchema } from './as-found.ts';
import { releaseOrderSchema } from './control-by-file.ts';
import { settingValuesSchema } from './server-notes-state.ts';
import { serverUsersSchema } from './user-record.ts';

export const SERVER_CHANGES_LEVEL = 4;

/** The marks of a replica. */
export const replicaMarksShape = {
  /** It was added, and has not caught up as a member yet. Once it has, the replica that it `replaces` leaves. */
  joining: z.strictObject({ replaces: replicaIdSchema.nullable() }).optional(),
  /** It is removed as soon as no rule in force names it. */
  leaving: z.literal(true).optional(),
  /** Its committed process stays out of the sync set, so that it can be stopped. The next process joins again. */
  drainedBy: z.enum(['operator', 'evacuation']).optional(),
};

export const preparationSchema = z.strictObject({
  kind: z.literal('prepare'),
  /** The process that passed preflight; null for a broker that registers by itself. */
  incarnation: incarnationSchema.nullable(),
  asFound: serverAsFoundSchema.nullable(),
  /** What it gets of the master. */
  carry: z.strictObject({ settings: settingValuesSchema, users: serverUsersSchema.optional() }).nullable(),
  replaces: replicaIdSchema.nullable(),
});

/** What is still to be done on a server that is no replica yet, or no longer. */
export const serverTaskSchema = z.discriminatedUnion('kind', [
  preparationSchema,
  z.strictObject({
    kind: z.literal('giveBack'),
    order: releaseOrderSchema,
    /** No node reached it. An operator has to ask again. */
    isAway: z.boolean(),
  }),
]);
