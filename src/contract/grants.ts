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
  changes: z.array(changeSchema).meta({
    description: 'The planned changes of an open request, or the changes that its last approval has made.',
  }),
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
      'Turn the enforcement of topic grants on or off. Without `force`, nothing changes if an application would lose access to a topic that it uses',
    body: z.strictObject({
      isEnforced: z.boolean(),
      plan: z.boolean().default(false),
      force: z.boolean().default(false),
    }),
    answer: z.object({
      isEnforced: z.boolean().meta({ description: 'Whether grants are enforced after this request.' }),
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
        .meta({
          description:
            'The uses of topics that no grant allows, as found in declarations and among running clients.',
        }),
      grants: z
        .array(topicGrantsSchema)
        .meta({ description: 'The grants that would allow everything in `uses`.' }),
    }),
  },
  requestList: {
    ...read('read'),
    ...bare,
    path: '/v1/requests',
    summary: "List each application's latest request for approval with its plan, newest first",
    answer: z.object({ requests: z.array(requestAnswerSchema) }),
  },
  requestDecide: {
    ...write('own'),
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    path: '/v1/requests/:id/decision',
    summary:
      "Approve or decline a request. The last required approval applies the request's plan, unless the plan has changed",
    body: z.strictObject({ decision: z.enum(['approve', 'decline']), reason: noteSchema.min(1) }),
    answer: requestAnswerSchema.extend({
      grants: z.array(topicGrantsSchema).meta({
        description:
          "The grants that the approver's application file must list from now on. The list is empty once the tier stores approved grants separately from that file.",
      }),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
