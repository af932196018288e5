/** Schemas of alerts. Nodes before 0.2.0 omit the fields `id`, `name`, `severity` and `subject`. */
import { z } from 'zod';
import { SEVERITIES } from '../core/alerts/catalogue.ts';
import { ALERT_CODES } from '../core/alerts/released.ts';
import { SUBJECT_KINDS } from '../core/alerts/subject.ts';
import { countSchema, knownNameSchema, wallMsSchema } from './scalars.ts';

const subjectSchema = z.object({
  kind: z.enum(SUBJECT_KINDS),
  node: z.string().optional(),
  cluster: z.string().optional(),
  /** The broker group or broker set. For a topic or a consumer group, it is the one that holds the queues. */
  group: z.string().optional(),
  server: z.string().optional(),
  topic: z.string().optional(),
  consumerGroup: z.string().optional(),
  application: z.string().optional(),
});

export const alertSchema = z.object({
  /** Derived from name and subject, so it is the same on every node and each time that the alert is raised. */
  id: z.string().optional(),
  /** A name keeps its meaning; later releases add further ones. */
  name: z.string().optional(),
  severity: z.enum(SEVERITIES).optional(),
  subject: subjectSchema.optional(),
  cluster: knownNameSchema,
  group: knownNameSchema,
  /** Only in an alert about a node. Its `cluster` is then `(tier)`, which is no valid name, and `group` repeats the node. */
  node: knownNameSchema.optional(),
  /** One of eleven coarse classes. Released clients accept no other value. */
  code: z.enum(ALERT_CODES),
  /** Repeats the name, where that differs from the code. */
  cause: z.string().optional(),
  /** What happened, and the command that helps. */
  message: z.string(),
  sinceWallMs: wallMsSchema,
});

export type AlertAnswer = z.infer<typeof alertSchema>;

export const alertListAnswerSchema = z.object({
  /** The most severe first. */
  alerts: z.array(alertSchema),
  leftOut: countSchema,
  /** The node cannot confirm that it is current. After 10 s without a leader it lists only alerts about nodes. */
  stale: z.boolean(),
});

/**
 * A server-sent event. Every node sends all alerts that it lists, so a reader needs only one node. After a
 * disconnection it has to fetch the list again.
 */
export const alertEventSchema = z.object({
  type: z.enum(['alertRaised', 'alertCleared']),
  index: countSchema,
  alert: alertSchema,
});

export type AlertEventAnswer = z.infer<typeof alertEventSchema>;
