/**
 * Records how each Redis server was configured before pollux changed it ("as found"). The records keep the servers'
 * files valid, and let `pollux group release` restore everything.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, opaqueSchema, type Replicated, replicaIdSchema } from '../state-parts.ts';

/**
 * The limit for one server's record as JSON, chosen so that the records of the largest group fit into one
 * command.
 */
export const AS_FOUND_BYTES = 16 * 1024;
/** The maximum number of ACL users from included configuration files that are remembered by name. */
const INCLUDED_USERS_NAMED = 256;

/** `masteruser` and `masterauth`, encrypted with `steeringSecret`. */
export const sealedLoginSchema = z.string().max(AS_FOUND_BYTES);

/** A server before pollux changed it. It holds no password and no hash in clear. */
export const serverAsFoundSchema = z.strictObject({
  replica: replicaIdSchema,
  /** The run id of the process that `follows` describes. Null if the record comes from an earlier adoption. */
  incarnation: incarnationSchema.nullable(),
  /** The address of its master; null for a master. */
  follows: opaqueSchema.nullable(),
  /** True if the server's own configuration already made it start without accepting writes, as `fenced.conf` does. */
  wasFenced: z.boolean(),
  settings: z.array(z.tuple([opaqueSchema, opaqueSchema])),
  login: sealedLoginSchema.nullable(),
  /** `commands` are the user's ACL rules for commands. They are left out where pollux takes nothing from the user. */
  users: z.array(z.strictObject({ name: z.string(), commands: z.string().optional() })),
  /**
   * True if the server has users besides `default` and no `aclfile`, so an included file may declare them.
   */
  mayIncludeUsers: z.boolean(),
});
export type ServerAsFound = Replicated<typeof serverAsFoundSchema>;

const groupAsFoundSchema = z.array(serverAsFoundSchema).max(LIMITS.replicasPerGroup);

/** The users that files other than redis.conf declare. `all` never covers `default`. */
export const includedUsersSchema = z.union([
  z.literal('all'),
  z.array(opaqueSchema).max(INCLUDED_USERS_NAMED),
]);
export type IncludedUsers = Replicated<typeof includedUsersSchema>;

/** The fields about servers' original configuration, which a group and the command `group.add` both have. */
export const asFoundShape = {
  /** Each server's original configuration. Missing if an older release, or nodes whose data is lost, prepared it. */
  asFound: groupAsFoundSchema.optional(),
  /** For each server, the users that its last restart showed to be declared in included files. */
  includes: z
    .array(z.strictObject({ replica: replicaIdSchema, users: includedUsersSchema }))
    .max(LIMITS.replicasPerGroup)
    .optional(),
};

/** Which files declare the servers' users. The operator has to say, because Redis does not report it. */
export const usersInSchema = z.enum(['main-file', 'include', 'include-except-default']);
export type UsersIn = Replicated<typeof usersInSchema>;
