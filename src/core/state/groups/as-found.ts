/** What a group remembers of its Redis servers, so that their files stay valid and a release can give everything back. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { incarnationSchema, opaqueSchema, type Replicated, replicaIdSchema } from '../state-parts.ts';

export const AS_FOUND_LEVEL = 3;
/** The record of one server as JSON. Those of the largest group fit into one command. */
export const AS_FOUND_BYTES = 16 * 1024;
/** Included users that are remembered by name. */
const INCLUDED_USERS_NAMED = 256;

/** `masteruser` and `masterauth`, encrypted under the steering secret. */
export const sealedLoginSchema = z.string().max(AS_FOUND_BYTES);

/** A server before pollux changed it. It holds no password and no hash in clear. */
export const serverAsFoundSchema = z.strictObject({
  replica: replicaIdSchema,
  /** The process that had the role below; null if the record comes from an earlier adoption. */
  incarnation: incarnationSchema.nullable(),
  /** The address of its master; null for a master. */
  follows: opaqueSchema.nullable(),
  /** Its own configuration fenced it already, as `fenced.conf` does. */
  wasFenced: z.boolean(),
  settings: z.array(z.tuple([opaqueSchema, opaqueSchema])),
  login: sealedLoginSchema.nullable(),
  /** `commands` are the user's ACL rules for commands. They are left out where pollux takes nothing from the user. */
  users: z.array(z.strictObject({ name: z.string(), commands: z.string().optional() })),
  /** It has users besides `default`, and no `aclfile`. */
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

/** The fields of a group, and of its declaration. */
export const asFoundShape = {
  /** A server is missing here if an earlier release or a lost tier prepared it. */
  asFound: groupAsFoundSchema.optional(),
  /** What the last restart of each server showed. */
  includes: z
    .array(z.strictObject({ replica: replicaIdSchema, users: includedUsersSchema }))
    .max(LIMITS.replicasPerGroup)
    .optional(),
};

/** Where the operator declares the servers' users. Redis cannot tell. */
export const usersInSchema = z.enum(['main-file', 'include', 'include-except-default']);
export type UsersIn = Replicated<typeof usersInSchema>;
