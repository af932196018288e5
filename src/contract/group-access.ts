/** A group's own login and TLS settings, and the requests that one node carries out at a group's servers. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, write } from './endpoint-shapes.ts';
import { clusterQuerySchema, countSchema, knownNameSchema, nameSchema } from './scalars.ts';

// The handler validates secrets, because a schema's error message would repeat them.
const passwordSchema = z
  .string()
  .meta({ description: `1 to ${LIMITS.passwordBytes} bytes, without control characters` });
const keySchema = z
  .string()
  .meta({ description: `a private key as PEM, of at most ${LIMITS.pemCharacters} characters` });
const pemSchema = z.string().min(1).max(LIMITS.pemCharacters);
const wordSchema = z.string().regex(/^[^\s\p{C}]{1,128}$/u, { error: 'one word of at most 128 characters' });

export const loginSchema = z.strictObject({
  /** The password of the user `default`. */
  password: passwordSchema.optional(),
  /** The user with which pollux prepares a server, if that is not `default`. */
  admin: z.strictObject({ username: wordSchema, password: passwordSchema }).optional(),
});

/** Replaces `redis.applicationPassword`, `redis.admin` and `redis.tls` of the nodes for one group. */
export const accessSchema = loginSchema.extend({
  /** False is plain text. Without `ca` and `certificate`, the files of the nodes are used. */
  tls: z
    .strictObject({
      ca: pemSchema.optional(),
      certificate: pemSchema.optional(),
      key: keySchema.optional(),
      serverName: wordSchema.optional(),
      verifyName: z.boolean().optional(),
    })
    .or(z.literal(false))
    .optional(),
});
export type AccessRequest = z.infer<typeof accessSchema>;

/** What a group has of its own, without any secret. `tls` is null where the nodes' setting applies. */
export const accessAnswerSchema = z.object({ users: z.array(z.string()), tls: z.boolean().nullable() });

/** Ports by server id. The key `*` stands for all other servers. */
const portsSchema = z.record(nameSchema.or(z.literal('*')), z.int().min(1).max(65_535));

const ofGroup = {
  parameters: z.strictObject({ group: nameSchema }),
  query: clusterQuerySchema,
} as const;

export const groupAccessEndpoints = {
  groupAccessSet: {
    ...write('administer'),
    ...ofGroup,
    path: '/v1/groups/:group/access',
    summary: "Change a running group's login, TLS settings or ports",
    body: z.strictObject({
      access: accessSchema.default({}),
      /** The ports at which pollux and the slaves reach the servers. Clients keep their present addresses. */
      ports: portsSchema.default({}),
      /** The ports that clients are given. */
      announcedPorts: portsSchema.default({}),
      plan: z.boolean().default(false),
    }),
    answer: z.object({
      /** The log index of the change; null for a plan. */
      index: countSchema.nullable(),
      detail: z.string(),
      servers: z.array(z.object({ replica: knownNameSchema, address: z.string(), announced: z.string() })),
    }),
  },
  groupLiftFence: {
    ...write('operate'),
    ...ofGroup,
    path: '/v1/groups/:group/lift-fence',
    summary:
      "Let a group's master accept writes without its slaves. This request is for a node that cannot reach a majority",
    /** Without `unsafe`, the time fence is only read. */
    body: z.strictObject({ unsafe: z.boolean().default(false) }),
    answer: z.object({
      node: knownNameSchema,
      master: knownNameSchema,
      /** The master's `min-replicas-to-write` before the request, and the slaves that counted for it. */
      minimumSlaves: countSchema,
      goodSlaves: countSchema,
      lifted: z.boolean(),
      /** Why the entry for the history could not be written to this node's disk. */
      notRecorded: z.string().optional(),
    }),
  },
  releaseToSentinels: {
    ...write('operate'),
    ...ofGroup,
    planPermission: 'plan',
    path: '/v1/groups/:group/release/sentinels',
    summary: 'Make the former Sentinels of a released group monitor it again',
    /** A plan checks the Sentinels, and may be asked for before the release. */
    body: z.strictObject({ plan: z.boolean().default(false) }),
    answer: z.object({
      sentinels: z.array(
        z.object({
          address: z.string(),
          /** Why the Sentinel cannot monitor the master; null if it can, or does. */
          problem: z.string().nullable(),
          /** The settings that the Sentinel takes only from its file. */
          notSet: z.array(z.string()),
        }),
      ),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
