/** Topics: which groups carry them, with how many queues each. */

import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { NEAR_RULES } from './choices.ts';
import { nextPageSchema } from './pages.ts';
import {
  countSchema,
  knownNameSchema,
  labelsSchema,
  nameSchema,
  noteSchema,
  permissionSchema,
  wallMsSchema,
} from './scalars.ts';

const queueCountSchema = z.int().min(1).max(LIMITS.queuesPerTopic);

export const topicQueuesSchema = z.strictObject({
  group: nameSchema,
  readQueues: queueCountSchema,
  writeQueues: queueCountSchema,
});

const retentionShape = {
  keepAcknowledgedMs: countSchema
    .max(LIMITS.longestRetentionMs)
    .describe(
      'Messages that all consumer groups have acknowledged stay until they are this old. The default is 10 min.',
    ),
  maxAgeMs: z
    .int()
    .min(1)
    .max(LIMITS.longestRetentionMs)
    .describe('Messages that are older than this are dropped, even if they are unread.'),
  maxBytes: z
    .int()
    .min(1)
    .describe(
      'When the topic uses more memory than this on one broker group, its oldest messages are dropped, even if they are unread.',
    ),
};

export const topicDeclarationSchema = z.strictObject({
  name: nameSchema,
  queues: z.array(topicQueuesSchema).min(1).max(LIMITS.groupsPerTopic),
  permission: permissionSchema.default('readWrite'),
  order: z.boolean().default(false),
  near: z.enum(NEAR_RULES).default('prefer'),
  attributes: labelsSchema.default({}),
  owner: noteSchema.default(''),
  labels: labelsSchema.default({}),
  retention: z.strictObject(retentionShape).partial().optional(),
});

/** A change of labels. Null removes a label, and omitted labels stay unchanged. */
export const labelsChangeSchema = z.record(labelsSchema.keyType, labelsSchema.valueType.nullable());

/** Omitted fields stay unchanged, and null restores the default. */
export const topicChangeSchema = z.strictObject({
  owner: noteSchema.optional(),
  labels: labelsChangeSchema.optional(),
  retention: z
    .strictObject({
      keepAcknowledgedMs: retentionShape.keepAcknowledgedMs.nullish(),
      maxAgeMs: retentionShape.maxAgeMs.nullish(),
      maxBytes: retentionShape.maxBytes.nullish(),
    })
    .optional(),
});

export const owningApplicationSchema = z
  .object({ cluster: knownNameSchema, name: knownNameSchema })
  .optional()
  .meta({ description: 'The application that owns the topic, if one does. Lists of topics omit it.' });

export const topicAnswerSchema = z.object({
  cluster: knownNameSchema,
  name: knownNameSchema,
  queues: z.array(z.object(topicQueuesSchema.shape)),
  /** Present only while the topic's queues are being changed: the broker groups that hold its old or its new queues. */
  changingGroups: z.array(knownNameSchema).optional(),
  permission: permissionSchema,
  order: z.boolean(),
  near: z.enum(NEAR_RULES),
  attributes: z.record(z.string(), z.string()),
  source: z.enum(['declared', 'reported']),
  owner: z.string(),
  application: owningApplicationSchema,
  labels: z.record(z.string(), z.string()),
  completeSinceWallMs: wallMsSchema.optional().meta({
    description: 'When the last change that removed queues ended. The topic lacks some earlier messages.',
  }),
  /** The topic's retention settings, in which null means no limit. */
  retention: z.object({
    keepAcknowledgedMs: countSchema,
    maxAgeMs: countSchema.nullable(),
    maxBytes: countSchema.nullable(),
  }),
});

export const topicListAnswerSchema = z.object({ topics: z.array(topicAnswerSchema), next: nextPageSchema });

export type TopicDeclaration = z.input<typeof topicDeclarationSchema>;
export type TopicAnswer = z.infer<typeof topicAnswerSchema>;
