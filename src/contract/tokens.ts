/**
 * Operator tokens. The caller generates and stores a token before sending it, so a lost answer locks nobody out. No
 * answer holds a token or its hash.
 */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointShape, none, read, remove, write } from './endpoint-shapes.ts';
import { committedSchema, knownNameSchema, nameSchema, wallMsSchema } from './scalars.ts';

/** The handler validates the token, because a schema's error message would repeat it. */
const tokenSchema = z.string().meta({
  description: `${LIMITS.shortestSecretCharacters} to ${LIMITS.tokenCharacters} random characters of ASCII, without spaces`,
});

const tokenListAnswerSchema = z.object({
  tokens: z.array(
    z.object({
      name: knownNameSchema,
      /** When the token was added, or last rotated. */
      createdWallMs: wallMsSchema,
      /** True for the token that authorized this request. */
      own: z.boolean(),
    }),
  ),
});

const ofToken = { parameters: z.strictObject({ name: nameSchema }), query: none } as const;

export const tokenEndpoints = {
  tokenList: {
    ...read,
    ...bare,
    needsToken: true,
    path: '/v1/tokens',
    summary: 'The names of all operator tokens, oldest first',
    answer: tokenListAnswerSchema,
  },
  tokenAdd: {
    ...write,
    ...bare,
    path: '/v1/tokens',
    summary: 'Add an operator token that the caller has made; pollux stores only its hash',
    body: z.strictObject({ name: nameSchema, token: tokenSchema }),
    answer: committedSchema,
    successStatus: 201,
  },
  tokenRotate: {
    ...write,
    ...ofToken,
    path: '/v1/tokens/:name/rotate',
    summary: 'Replace an operator token; the former token becomes invalid at once',
    body: z.strictObject({ token: tokenSchema }),
    answer: committedSchema,
  },
  tokenRevoke: {
    ...remove,
    ...ofToken,
    path: '/v1/tokens/:name',
    summary: 'Revoke an operator token at once; refused for the token of the request',
    answer: committedSchema,
  },
} as const satisfies Record<string, EndpointShape>;
