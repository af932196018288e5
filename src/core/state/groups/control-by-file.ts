/** Actions on the files of Redis servers, for `promotion/control.ts`. They carry parts of the state, and share its schemas. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, lineageSchema, type Replicated } from '../state-parts.ts';
import { includedUsersSchema, sealedLoginSchema, serverAsFoundSchema } from './as-found.ts';

const roleSchema = z.discriminatedUnion('kind', [
  z.object({ kind: z.literal('unchanged') }),
  /** The server becomes a slave of the master, unless it holds data of another lineage. */
  z.object({ kind: z.literal('slave'), masterAddress: z.string(), lineage: lineageSchema }),
  /** The adoption never finished, so the process that was found gets its original role back. */
  z.object({ kind: z.literal('asFound'), follows: z.string().nullable(), incarnation: incarnationSchema }),
]);

export const releaseOrderSchema = z.object({
  /** Null for a server without a record. */
  asFound: serverAsFoundSchema.nullable(),
  /** The replication login for its master. If null, the server chooses one from its own users. */
  login: sealedLoginSchema.nullable(),
  /** These users stay out of its main file. */
  includedUsers: includedUsersSchema,
  role: roleSchema,
});
export type ReleaseOrder = Replicated<typeof releaseOrderSchema>;

export const FILE_ACTION_SCHEMAS = [
  /** After a restart: the users that the file holds as saved copies get their own names back. */
  z.object({ kind: z.literal('restoreUsers') }),
  /**
   * A read-only action. For each former replication login, it finds one that the master will accept after the
   * release.
   */
  z.object({
    kind: z.literal('chooseLogins'),
    asFound: serverAsFoundSchema.nullable(),
    formerLogins: z.array(sealedLoginSchema.nullable()).max(LIMITS.replicasPerGroup),
  }),
] as const;
export type FileAction = Replicated<(typeof FILE_ACTION_SCHEMAS)[number]>;

/** Additional fields in the result of a completed action. */
export const fileOutcomeSchema = z.object({
  /**
   * After `restoreUsers`: the users that existed already, which means that an included file declares them.
   */
  includedUsers: includedUsersSchema.optional(),
  /** Of `revoke`: the server had a role that pollux did not give it. */
  wasUnfenced: z.boolean().optional(),
  /** Of `chooseLogins`. */
  logins: z.array(sealedLoginSchema).max(LIMITS.replicasPerGroup).optional(),
  /** Of `release`: what is left for the operator to do. */
  notes: z.array(z.string()).optional(),
});
