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
  /** The server's configuration before pollux changed it. Null if that was not recorded. */
  asFound: serverAsFoundSchema.nullable(),
  /** The replication login for its master. If null, the server chooses one from its own users. */
  login: sealedLoginSchema.nullable(),
  /** The ACL users that included files declare. They are not written to the server's main configuration file. */
  includedUsers: includedUsersSchema,
  role: roleSchema,
});
export type ReleaseOrder = Replicated<typeof releaseOrderSchema>;

export const FILE_ACTION_SCHEMAS = [
  /** After a restart: gives the ACL users that the file holds under backup names their real names back. */
  z.object({ kind: z.literal('restoreUsers') }),
  /**
   * A read-only action on the master. For each server's original replication login, it finds a login that the
   * master will accept once pollux has released the group.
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
  /** After `revoke`: true if the server was neither fenced nor in a role that pollux gave it. */
  wasUnfenced: z.boolean().optional(),
  /** After `chooseLogins`: the chosen replication logins, encrypted. */
  logins: z.array(sealedLoginSchema).max(LIMITS.replicasPerGroup).optional(),
  /** After `release`: what is left for the operator to do. */
  notes: z.array(z.string()).optional(),
});
