/** An application: who answers for some topics and consumer groups of one cluster, and when they are alerted. */
import { z } from 'zod';
import { SERVICE_CLASSES, TOPIC_USES } from '../../primitives/applications.ts';
import {
  clusterNameSchema,
  consumerGroupNameSchema,
  type Replicated,
  textSchema,
  wallMsSchema,
} from '../state-parts.ts';
import { serviceSchema } from './service.ts';

/** Null switches the alert off. An absent bound is inherited: from the application, and then from its class. */
const bound = z.number().min(0).nullable().optional();

export const boundsSchema = z.strictObject({
  /** The most messages that a consumer group may have left to handle in one topic. */
  backlog: bound,
  /** The greatest age of a message that a consumer group has not handled. */
  ageMs: bound,
  /** The longest time without a write to a topic that had traffic. */
  productionIdleMs: bound,
  /** The longest time in which a consumer group handles nothing while messages wait. */
  consumptionIdleMs: bound,
  /** Production is a surge if it passes this rate and has at least doubled. */
  surgePerSecond: bound,
  /** The longest time for which a consumer group that had members may have none. */
  consumerGoneMs: bound,
  /** The fewest members that a consumer group may have. */
  minMembers: bound,
  /** The most that one queue may receive, as a multiple of the mean of the topic's other queues. */
  imbalance: bound,
  /** The most dead letters that a consumer group may have. */
  deadLetters: bound,
  /** The longest time by which a delayed message may be late. */
  overdueMs: bound,
});
export type Bounds = Replicated<typeof boundsSchema>;

/** `contract/applications.ts` explains the fields. A consumer group has only `perSecond`. */
const limitsSchema = z.strictObject({
  perSecond: z.number().min(0).optional(),
  smoothAbovePerSecond: bound,
  warmUpMs: z.number().min(0).optional(),
  stopWritesForMs: z.number().min(0).optional(),
});
export type RateLimits = Replicated<typeof limitsSchema>;

/** The names of other applications of the cluster. */
const granteesSchema = z.union([z.literal('all'), z.array(textSchema)]).optional();
const grantsSchema = z.strictObject({ read: granteesSchema, write: granteesSchema });
export type TopicGrants = Replicated<typeof grantsSchema>;

/** One application's grant for one use of a topic. */
export const namedGrantSchema = z.strictObject({
  topic: textSchema,
  use: z.enum(TOPIC_USES),
  application: textSchema,
});
export type NamedGrant = Replicated<typeof namedGrantSchema>;

const approvedNamesSchema = z.array(textSchema).optional();

const ownedSchema = z.strictObject({
  name: textSchema,
  bounds: boundsSchema,
  limits: limitsSchema.optional(),
  /** Only for a topic: the grants that the file lists. `effectiveGrants` gives all that are in force. */
  grants: grantsSchema.optional(),
  approvedGrants: z.strictObject({ read: approvedNamesSchema, write: approvedNamesSchema }).optional(),
});

export const applicationSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: consumerGroupNameSchema,
  /** The team. It is the label by which Alertmanager routes the application's alerts. */
  owner: textSchema,
  contact: textSchema,
  businessLine: textSchema,
  class: z.enum(SERVICE_CLASSES),
  /** The URL that is called when an alert of the application is raised or cleared. */
  webhook: textSchema.optional(),
  bounds: boundsSchema,
  /** What the application owns. The declarations themselves are in the state's topics and consumer groups. */
  topics: z.array(ownedSchema),
  consumerGroups: z.array(ownedSchema),
  /** The topics of others to which the application writes. */
  writesTo: z.array(textSchema).optional(),
  service: serviceSchema.optional(),
  appliedWallMs: wallMsSchema,
});
export type Application = Replicated<typeof applicationSchema>;

export const applicationKey = ({
  cluster,
  name,
}: {
  readonly cluster: string;
  readonly name: string;
}): string => `${cluster}/${name}`;
