/**
 * Tokens. The caller generates and stores a token before sending it, so a lost answer locks nobody out. No
 * answer holds a token or its hash.
 */

import { z } from 'zod';
import { GROUP_SELECTOR, ROLES, WHOLE_SCOPE } from '../core/access/roles.ts';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, none, read, remove, write } from './endpoint-shapes.ts';
import { committedSchema, knownNameSchema, nameSchema, wallMsSchema } from './scalars.ts';

/** The handler validates the token, because a schema's error message would repeat it. */
const tokenSchema = z.string().meta({
  description: `${LIMITS.shortestSecretCharacters} to ${LIMITS.tokenCharacters} random characters of ASCII, without spaces`,
});

const grantShape = {
  role: z.enum(ROLES),
  /** `cluster/name` of applications or broker groups, or `*`. Empty for a role without a scope. */
  scope: z.array(z.string()).readonly(),
  /** Null for a token that never expires. */
  expiresWallMs: wallMsSchema.nullable(),
};

const tokenListAnswerSchema = z.object({
  tokens: z.array(
    z.object({
      name: knownNameSchema,
      /** When the token was added, or last rotated. */
      createdWallMs: wallMsSchema,
      /** True for the token that authorized this request. */
      own: z.boolean(),
      grant: z.object(grantShape),
    }),
  ),
});

const callerAnswerSchema = z.object({
  /** Null for a request without a token. `by` is what the history would record as the author. */
  token: z.object({ name: knownNameSchema, by: z.string(), ...grantShape }).nullable(),
  readsNeedToken: z.boolean(),
});

export const scopeEntrySchema = z
  .string()
  .refine(
    (entry) =>
      entry === WHOLE_SCOPE ||
      (GROUP_SELECTOR.test(entry) && entry.length <= LIMITS.textCharacters) ||
      (entry.split('/').length === 2 && entry.split('/').every((name) => nameSchema.safeParse(name).success)),
    'CLUSTER/NAME, or * for all; for an operator also owner:TEAM or label:NAME=VALUE',
  );

const validForMsSchema = z
  .int()
  .min(1)
  .optional()
  .meta({ description: 'The token expires after this time.' });

const ofToken = { parameters: z.strictObject({ name: nameSchema }), query: none } as const;

export const tokenEndpoints = {
  caller: {
    ...read('none'),
    ...bare,
    path: '/v1/caller',
    summary: "Get the name, role and scope of the caller's token",
    answer: callerAnswerSchema,
  },
  tokenList: {
    ...read('administer'),
    ...bare,
    path: '/v1/tokens',
    summary: 'List the names and roles of all tokens, oldest first',
    answer: tokenListAnswerSchema,
  },
  tokenAdd: {
    ...write('administer'),
    ...bare,
    path: '/v1/tokens',
    summary: 'Add a token that the caller has made; pollux stores only its hash',
    body: z.strictObject({
      name: nameSchema,
      token: tokenSchema,
      role: z.enum(ROLES).default('admin'),
      scope: z.array(scopeEntrySchema).max(LIMITS.namesPerScope).default([]),
      validForMs: validForMsSchema,
    }),
    answer: committedSchema,
    successStatus: 201,
  },
  tokenRotate: {
    ...write('administer'),
    ...ofToken,
    path: '/v1/tokens/:name/rotate',
    summary: 'Replace a token; the former token becomes invalid at once',
    body: z.strictObject({ token: tokenSchema, validForMs: validForMsSchema }),
    answer: committedSchema,
  },
  tokenRevoke: {
    ...remove('administer'),
    ...ofToken,
    path: '/v1/tokens/:name',
    summary: 'Revoke a token at once. A token cannot revoke itself',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointEntry>;
