/**
 * Server-sent events. An event's name is its `type`, its id is the log index, and its data is one of these as JSON.
 * Events are not replayed: after a disconnection, a reader fetches the resources again and subscribes anew.
 */
import { z } from 'zod';
import { countSchema, epochSchema, knownNameSchema } from './scalars.ts';

const groupFields = { index: countSchema, cluster: knownNameSchema, group: knownNameSchema };

export const tierEventSchema = z.discriminatedUnion('type', [
  z.object({ type: z.literal('routesChanged'), ...groupFields, epoch: epochSchema }),
  z.object({
    type: z.literal('groupPhase'),
    ...groupFields,
    phase: z.enum(['active', 'fencing', 'promoting']),
    epoch: epochSchema,
    master: knownNameSchema.nullable(),
  }),
  z.object({
    type: z.literal('leadership'),
    index: countSchema,
    leader: knownNameSchema.nullable(),
    term: countSchema,
  }),
  /** Only the leader sends this event. `/v1/alerts/events` has more detail, and works at every node. */
  z.object({ type: z.literal('alert'), ...groupFields, message: z.string() }),
]);

export type TierEventAnswer = z.infer<typeof tierEventSchema>;
