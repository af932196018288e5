/** The endpoints that list and change the pollux nodes of a running tier. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { bare, type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import { addressSchema, countSchema, nameSchema } from './scalars.ts';
import { nodeSchema } from './status.ts';

const httpUrlSchema = z.url({ protocol: /^https?$/ }).max(LIMITS.opaqueCharacters);

const memberSchema = nodeSchema.extend({
  /** Where the other nodes reach it; null if the answering node does not know. */
  peer: z.string().nullable(),
  sentinel: z.string().nullable(),
  rocketmq: z.string().nullable(),
});

const addressesShape = {
  peer: addressSchema.optional(),
  httpUrl: httpUrlSchema.optional(),
  sentinel: addressSchema.optional(),
  rocketmq: addressSchema.optional(),
};

const termsShape = {
  /** Only checks the change, and says what it would do. */
  plan: z.boolean().default(false),
  /** Accepts that one site holds the majority afterwards. */
  allowOneSite: z.boolean().default(false),
};

const memberChangeAnswerSchema = z.object({
  /** The log index of the change; null for a plan. */
  index: countSchema.nullable(),
  detail: z.string(),
  warnings: z.array(z.string()),
  /** The members after the change. */
  members: z.array(memberSchema.omit({ self: true, leader: true, health: true })),
});

const ofMember = {
  ...write('administer'),
  planPermission: 'plan',
  parameters: z.strictObject({ name: nameSchema }),
  query: none,
  answer: memberChangeAnswerSchema,
} as const;

export const memberEndpoints = {
  memberList: {
    ...read('read'),
    ...bare,
    path: '/v1/members',
    summary: 'List the nodes of the tier, with all their addresses',
    answer: z.object({ appliedIndex: countSchema, members: z.array(memberSchema) }),
  },
  memberAdd: {
    ...write('administer'),
    planPermission: 'plan',
    ...bare,
    path: '/v1/members',
    summary: 'Add a node to the tier. The node votes once it has caught up with the log',
    body: z.strictObject({
      name: nameSchema,
      site: nameSchema,
      /** Needed only for a site that the tier does not have yet. */
      siteKind: z.enum(['idc', 'witness']).optional(),
      ...addressesShape,
      peer: addressSchema,
      httpUrl: httpUrlSchema,
      ...termsShape,
    }),
    answer: memberChangeAnswerSchema,
  },
  memberRemove: {
    ...ofMember,
    path: '/v1/members/:name/remove',
    summary: 'Remove a node from the tier permanently',
    body: z.strictObject(termsShape),
  },
  memberReplace: {
    ...ofMember,
    path: '/v1/members/:name/replace',
    summary:
      "Replace a node with a new machine, which takes the node's name and starts with an empty data directory",
    body: z.strictObject({ ...addressesShape, ...termsShape }),
  },
  memberUpdate: {
    ...ofMember,
    path: '/v1/members/:name/update',
    summary: 'Change the addresses of a node that keeps its data directory',
    body: z.strictObject({ ...addressesShape, ...termsShape }),
  },
} as const satisfies Record<string, EndpointEntry>;

export type MemberAnswer = z.infer<typeof memberSchema>;
export type MemberChangeAnswer = z.infer<typeof memberChangeAnswerSchema>;
