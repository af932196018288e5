/** What the tier has to remember of a topic at a Kafka cluster, because Kafka does not keep it. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { countSchema, groupKeySchema, type Replicated, textSchema } from '../state-parts.ts';

/** From this level on, the tier keeps these notes, and closes topics in ways that 0.3.0 could not undo. */
export const KAFKA_CLOSING_LEVEL = 9;

export const kafkaNoteSchema = z.strictObject({
  external: groupKeySchema,
  /** Kafka's id of the topic that the tier created there. A topic with another id is adopted. */
  createdId: textSchema.optional(),
  /** The topic's own settings before the size limit last replaced them. Null for one that it inherited from the brokers. */
  formerSettings: z
    .strictObject({ batchBytes: textSchema.nullable(), compression: textSchema.nullable() })
    .optional(),
  /** True from just before the size limit is set until `formerSettings` are restored. */
  isLimited: z.boolean().optional(),
});
export type KafkaNote = Replicated<typeof kafkaNoteSchema>;

/** From this level on, Kafka's dead letters can be resent and dropped. */
export const KAFKA_SETTLING_LEVEL = 9;

/** A consumer group's dead letters that were resent or dropped. Kafka cannot delete single records. */
export const settledOnKafkaSchema = z.strictObject({
  consumerGroup: textSchema,
  /** Kafka's id of the dead-letter topic. The ranges do not apply to a topic that was created again. */
  topicId: textSchema,
  /** Ascending ranges of offsets, each with an exclusive end. */
  ranges: z.array(z.tuple([countSchema, countSchema])).max(LIMITS.settledLetterRanges),
});
