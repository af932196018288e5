/** Endpoints that add, replace, drain and remove servers of a running group. */

import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { type EndpointEntry, read, write } from './endpoint-shapes.ts';
import { loginSchema } from './group-access.ts';
import { groupAddAnswerSchema, groupChangeSchema, replicaDeclarationSchema } from './groups.ts';
import { clusterQuerySchema, nameSchema } from './scalars.ts';

/** Return the plan and change nothing. */
const plan = z.boolean().default(false);

const change = {
  ...write('operate'),
  query: clusterQuerySchema,
  answer: groupAddAnswerSchema,
  successStatus: 202,
} as const;

export const serverChangeEndpoints = {
  groupChangeCheck: {
    ...read('read'),
    method: 'POST',
    parameters: z.strictObject({ group: nameSchema }),
    query: clusterQuerySchema,
    path: '/v1/groups/:group/change-checks',
    summary:
      "Check whether a sequence of changes to a group would be accepted with the caller's token. No server is contacted",
    body: z.strictObject({
      add: z
        .array(replicaDeclarationSchema.extend({ id: nameSchema }))
        .max(LIMITS.replicasPerGroup)
        .default([]),
      align: z.boolean().default(false),
      change: groupChangeSchema.optional(),
      remove: z.array(nameSchema).max(LIMITS.replicasPerGroup).default([]),
      release: z.boolean().default(false),
    }),
    answer: z.object({ problems: z.array(z.string()), warnings: z.array(z.string()) }),
  },
  replicaAdd: {
    ...change,
    parameters: z.strictObject({ group: nameSchema }),
    path: '/v1/groups/:group/replicas',
    summary:
      'Add a server to a running group, optionally in place of another server. The group\'s field "serverChanges" shows the progress',
    body: z.strictObject({
      /** Without an id, the server gets the next free `<group>-<number>`. */
      server: replicaDeclarationSchema,
      /** The id of a server to remove once the new server has caught up. */
      replaces: nameSchema.nullable().default(null),
      /** The login of the new server, if it differs from that of the group. */
      login: loginSchema.optional(),
      /** Give the new server the master's settings and users, in memory and in its file. */
      alignSettings: z.boolean().default(false),
      plan,
    }),
  },
  replicaOrder: {
    ...change,
    planPermission: 'plan',
    parameters: z.strictObject({ group: nameSchema, replica: nameSchema }),
    path: '/v1/groups/:group/replicas/:replica/orders',
    summary:
      'Remove a slave from a group, drain a slave for a restart, resume a drained slave, or forget a removed slave',
    body: z.strictObject({ order: z.enum(['remove', 'forget', 'drain', 'resume']), plan }),
  },
} as const satisfies Record<string, EndpointEntry>;
