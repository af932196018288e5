/**
 * The endpoints that switch the enforcement of grants on or off, and that list and decide requests for
 * approval.
 */
import { z } from 'zod';
import { TOPIC_USES } from '../core/primitives/applications.ts';
import { changeSchema, consentSchema, grantsSchema } from './applications.ts';
import { bare, type EndpointEntry, none, read, write } from './endpoint-shapes.ts';
import { knownNameSchema, nameSchema, noteSchema, wallMsSchema } from './scalars.ts';

/**
 * The grants that the owning application's file has to list for a topic. `owner` is that application's
 * `cluster/name`.
 */
const topicGrantsSchema = z.object({ owner: z.string(), topic: knownNameSchema, grants: grantsSchema });
export type TopicGrantsAnswer = z.infer<typeof topicGrantsSchema>;

const requestAnswerSchema = z.object({
  id: z.string(),
  cluster: knownNameSchema,
  application: knownNameSchema,
  state: z.enum(['open', 'approved', 'declined', 'expired']),
  reason: z.string(),
  by: z.string(),
  wallMs: wallMsSchema,
  expiresWallMs: wallMsSchema,
  consents: z.array(consentSchema).readonly(),
  changes: z
    .array(changeSchema)
    .meta({ description: 'the plan of an open request, or what the last approval has done' }),
  decision: z.object({ by: z.string(), reason: z.string(), wallMs: wallMsSchema }).nullable(),
});
export type RequestAnswer = z.infer<typeof requestAnswerSchema>;

export const grantEndpoints = {
  grantPolicySet: {
    ...write('operate'),
    ...bare,
    planPermission: 'plan',
    path: '/v1/grant-policy',
    summary:
      'Enforce the grants of topics, or stop that; without `force`, nothing changes if a use would end',
    body: z.strictObject({
      isEnforced: z.boolean(),
      plan: z.boolean().default(false),
      force: z.boolean().default(false),
    }),
    answer: z.object({
      isEnforced: z.boolean().meta({ description: 'what holds now' }),
      uses: z
        .array(
          z.object({
            owner: z.string(),
            topic: knownNameSchema,
            use: z.enum(TOPIC_USES),
            application: z.string(),
            by: z.string(),
          }),
        )
        .meta({ description: 'the uses without a grant, from declarations and running clients' }),
      grants: z.array(topicGrantsSchema).meta({ description: 'the grants that would allow them' }),
    }),
  },
  requestList: {
    ...read('read'),
    ...bare,
    path: '/v1/requests',
    summary: 'The latest request of each application with its plan, the newest first',
    answer: z.object({ requests: z.array(requestAnswerSchema) }),
  },
  requestDecide: {
    ...write('own'),
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    path: '/v1/requests/:id/decision',
    summary: 'Approve or decline a request; the last approval applies its plan, unless that has changed',
    body: z.strictObject({ decision: z.enum(['approve', 'decline']), reason: noteSchema.min(1) }),
    answer: requestAnswerSchema.extend({
      grants: z.array(topicGrantsSchema).meta({
        description:
          "what the approver's file has to say from now on; empty once the tier keeps approved grants beside the file",
      }),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
