/** Actions on the files of Redis servers, for `promotion/control.ts`. They carry parts of the state, and share its schemas. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, lineageSchema, type Replicated } from '../state-parts.ts';
import { includedUsersSchema, sealedLoginSchema, serverAsFoundSchema } from './as-found.ts';

const roleSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('unchanged') }),
  /** It follows the master, unless it holds data of another lineage. */
  z.object({ kind: z.literal('slave'), masterAddress: z.string(), lineage: lineageSchema }),
  /** The adoption never ended. The process that was found gets its role back. */
  z.object({ kind: z.literal('asFound'), follows: z.string().nullable(), incarnation: incarnationSchema }),
]);

export const releaseOrderSchema = z.object({
  /** Null for a server without a record. */
  asFound: serverAsFoundSchema.nullable(),
  /** For its master. With null the server chooses one by its own users. */
  login: sealedLoginSchema.nullable(),
  /** These users stay out of its main file. */
  includedUsers: includedUsersSchema,
  role: roleSchema,
});
export type ReleaseOrder = Replicated<typeof releaseOrderSchema>;

export const FILE_ACTION_SCHEMAS = [
  /** After a restart: the users that the file holds as saved copies get their own names back. */
  z.object({ kind: z.literal('restoreUsers') }),
  /** Changes nothing. For each former login, the master names one that it will accept once it is released. */
  z.object({
    kind: z.literal('chooseLogins'),
    asFound: serverAsFoundSchema.nullable(),
    formerLogins: z.array(sealedLoginSchema.nullable()).max(LIMITS.replicasPerGroup),
  }),
] as const;
export type FileAction = Replicated<(typeof FILE_ACTION_SCHEMAS)[number]>;

/** Further fields of an action that is done. */
export const fileOutcomeSchema = z.object({
  /** Saved users were restored. These existed already, so another file declares them. */
  includedUsers: includedUsersSchema.optional(),
  /** Of `revoke`: the server had a role that pollux did not give it. */
  wasUnfenced: z.boolean().optional(),
  /** Of `chooseLogins`. */
  logins: z.array(sealedLoginSchema).max(LIMITS.replicasPerGroup).optional(),
  /** Of `release`: what is left for the operator to do. */
  notes: z.array(z.string()).optional(),
});
export type FileOutcome = Replicated<typeof fileOutcomeSchema>;
