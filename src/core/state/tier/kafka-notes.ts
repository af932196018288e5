/** The facts about a Kafka topic that the tier has to store, because Kafka does not keep them. */
import { z } from 'zod';
import { offsetSetShape } from '../settled-offsets.ts';
import { groupKeySchema, type Replicated, textSchema } from '../state-parts.ts';

export const kafkaNoteSchema = z.strictObject({
  external: groupKeySchema,
  /**
   * Kafka's id of the topic that the tier created in this Kafka cluster. A topic with another id was created by
   * somebody else, and counts as adopted.
   */
  createdId: textSchema.optional(),
  /**
   * The topic's settings from before pollux last closed the topic by lowering its message size limit. A value is null
   * if the topic inherited that setting from the brokers.
   */
  formerSettings: z
    .strictObject({ batchBytes: textSchema.nullable(), compression: textSchema.nullable() })
    .optional(),
  /**
   * Whether the topic is closed by a size limit. It is true from just before the limit is set until `formerSettings`
   * are restored.
   */
  isLimited: z.boolean().optional(),
  /** Whether the ACL that denies writes is the tier's. It is true from just before the ACL is created until it is removed. */
  isDenied: z.boolean().optional(),
  /** Kafka's id of the topic that a move has closed. The tier does not keep a later topic of the same name closed. */
  closedId: textSchema.optional(),
});
export type KafkaNote = Replicated<typeof kafkaNoteSchema>;

/**
 * The dead letters of a consumer group that were resent or dropped. The tier stores their offsets, because Kafka cannot
 * delete single records.
 */
export const settledOnKafkaSchema = z.strictObject({
  consumerGroup: textSchema,
  /** Kafka's id of the dead-letter topic. The ranges do not apply to a topic that was created again. */
  topicId: textSchema,
  ...offsetSetShape,
});
export type SettledOnKafka = Replicated<typeof settledOnKafkaSchema>;
