/**
 * Passwords of the Redis ACL users that the operator (not pollux) has created on a group's servers. No answer holds a
 * password or its hash.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, read, write } from './endpoint-shapes.ts';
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
  /** The number of valid passwords; null if the user accepts any password. */
  passwords: countSchema.nullable(),
  /** Roughly when the former passwords expire; null if no change is in progress. */
  formerEndWallMs: wallMsSchema.nullable(),
  servers: z.array(
    z.object({
      replica: knownNameSchema,
      /** `outside`: the server is not in the sync set, or the group is failing over. */
      role: z.enum(['master', 'slave', 'outside']),
      /** Whether the server has the last change of these passwords in memory. `inFile` says the same of its file. */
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
    ...read('operate'),
    ...ofGroup,
    path: '/v1/groups/:group/passwords',
    summary: "List the users of a group's servers, with the progress of each user's last password change",
    answer: z.object({ users: z.array(userPasswordsSchema) }),
  },
  passwordChange: {
    ...write('administer'),
    ...ofGroup,
    path: '/v1/groups/:group/passwords',
    summary:
      "Give a user a new password on all servers of a group. The user's former passwords expire after `keepOldMs`",
    body: z.strictObject({
      user: userSchema,
      // The handler validates the password, because a schema's error message would repeat it.
      password: z
        .string()
        .meta({ description: `1 to ${LIMITS.passwordBytes} bytes, without control characters` }),
      keepOldMs: countSchema.max(LIMITS.longestKeepOldMs).default(LIMITS.defaultKeepOldMs),
    }),
    answer: committedSchema,
    successStatus: 202,
  },
  passwordFinish: {
    ...write('administer'),
    ...ofGroup,
    path: '/v1/groups/:group/passwords/finish',
    summary: 'Expire the former passwords of a user now',
    body: z.strictObject({ user: userSchema }),
    answer: committedSchema,
    successStatus: 202,
  },
} as const satisfies Record<string, EndpointEntry>;
