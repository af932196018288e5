/** Passwords of the operator's users on the servers of a group. No answer holds a password or its hash. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointShape, read, write } from './endpoint-shapes.ts';
import {
  clusterQuerySchema,
  committedSchema,
  countSchema,
  knownNameSchema,
  nameSchema,
  noteSchema,
  wallMsSchema,
} from './scalars.ts';

const userPasswordsSchema = z.object({
  user: knownNameSchema,
  /** How many are valid; null if the user accepts every password. */
  passwords: countSchema.nullable(),
  /** The former passwords end about then; null if no change is under way. */
  formerEndWallMs: wallMsSchema.nullable(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      /** `outside`: it is not in the sync set, or the group is between two masters. */
      role: z.enum(['master', 'slave', 'outside']),
      /** Whether it was given the last change of these passwords. */
      inMemory: z.boolean(),
      inFile: z.boolean(),
    }),
  ),
});
export type UserPasswords = z.infer<typeof userPasswordsSchema>;

const ofGroup = { parameters: z.strictObject({ group: nameSchema }), query: clusterQuerySchema } as const;
const userSchema = noteSchema.default('default');

export const passwordEndpoints = {
  passwordList: {
    ...read,
    ...ofGroup,
    needsToken: true,
    path: '/v1/groups/:group/passwords',
    summary: "The users of a group's servers, and how far the last change of each password is",
    answer: z.object({ users: z.array(userPasswordsSchema) }),
  },
  passwordChange: {
    ...write,
    ...ofGroup,
    path: '/v1/groups/:group/passwords',
    summary: 'Give a user a new password on all servers; its former ones end after keepOldMs',
    body: z.strictObject({
      user: userSchema,
      // The endpoint judges it, because the refusal of a schema repeats the value.
      password: z
        .string()
        .meta({ description: `1 to ${LIMITS.passwordBytes} bytes, without control characters` }),
      keepOldMs: countSchema.max(LIMITS.longestKeepOldMs).default(LIMITS.defaultKeepOldMs),
    }),
    answer: committedSchema,
    successStatus: 202,
  },
  passwordFinish: {
    ...write,
    ...ofGroup,
    path: '/v1/groups/:group/passwords/finish',
    summary: 'End the former passwords of a user now',
    body: z.strictObject({ user: userSchema }),
    answer: committedSchema,
    successStatus: 202,
  },
} as const satisfies Record<string, EndpointShape>;
