/** The orphan record, which keeps a topic's former owner and its grants after the topic has lost its application. */
import { z } from 'zod';
import { clusterNameSchema, type Replicated, textSchema } from '../state-parts.ts';
import { applicationSchema } from './application.ts';

export const orphanSchema = z.strictObject({
  cluster: clusterNameSchema,
  name: textSchema,
  /** The application that owned the topic. */
  formerOwner: textSchema,
  /** The grants that were in force when the topic lost its application. */
  grants: applicationSchema.shape.topics.element.shape.grants,
  /** Whether the topic itself was removed. RocketMQ's brokers may still register such a topic, and hold its messages. */
  isRemoved: z.boolean(),
});
export type Orphan = Replicated<typeof orphanSchema>;

export const orphanKey = ({ cluster, name }: Pick<Orphan, 'cluster' | 'name'>): string =>
  `${cluster}/${name}`;
