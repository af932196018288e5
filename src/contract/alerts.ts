/** Schemas of alerts. */
import { z } from 'zod';
import { SEVERITIES } from '../core/alerts/catalogue.ts';
import { ALERT_CODES } from '../core/alerts/released.ts';
import { SUBJECT_KINDS } from '../core/alerts/subject.ts';
import { countSchema, knownNameSchema, wallMsSchema } from './scalars.ts';

const subjectSchema = z.object({
  /** Released clients accept no further kind, so an alert about a whole IDC has the kind `node`, and `idc` instead of `node`. */
  kind: z.enum(SUBJECT_KINDS).exclude(['idc']),
  idc: z.string().optional(),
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
  /**
   * The alert's id. It is derived from `name` and `subject`, so it is the same on every node and each time that the
   * alert is raised.
   */
  id: z.string(),
  /** The kind of alert. A name keeps its meaning across releases, and later releases add further names. */
  name: z.string(),
  severity: z.enum(SEVERITIES),
  subject: subjectSchema,
  cluster: knownNameSchema,
  group: knownNameSchema,
  /**
   * The pollux node that the alert is about, if it is about one. `cluster` then holds the placeholder `(tier)`, and
   * `group` repeats the node's name.
   */
  node: knownNameSchema.optional(),
  /**
   * The alert's category, which is coarser than `name`. The list is fixed, because released clients accept no other value.
   */
  code: z.enum(ALERT_CODES),
  /** A copy of `name`, present only if it differs from `code`. */
  cause: z.string().optional(),
  /** What happened, and the command that helps. */
  message: z.string(),
  sinceWallMs: wallMsSchema,
  /** The `id` of the alert `idcLost` or `idcsPartitioned` that this alert follows from. Page only for alerts without this field. */
  causedBy: z.string().optional(),
  /**
   * The application that the alert belongs to, in the subject's cluster. This and the next three fields are present
   * only for such an alert, and only in the list of alerts and in the status.
   */
  application: knownNameSchema.optional(),
  owner: z.string().optional(),
  /** The application's service class, `S1` to `S4`. */
  class: z.string().optional(),
  /** True while a silence keeps the alert from the application's webhook and from Alertmanager. */
  silenced: z.boolean().optional(),
});

export type AlertAnswer = z.infer<typeof alertSchema>;

export const alertListAnswerSchema = z.object({
  /** The most severe first. */
  alerts: z.array(alertSchema),
  leftOut: countSchema,
  /**
   * True if the answering node cannot confirm that its state is up to date. After 10 s without a leader it lists only
   * alerts about nodes.
   */
  stale: z.boolean(),
});

/**
 * A server-sent event. Every node sends all alerts that it lists, so a reader needs only one node. After a
 * disconnection the reader has to fetch the list again.
 */
export const alertEventSchema = z.object({
  type: z.enum(['alertRaised', 'alertCleared']),
  index: countSchema,
  alert: alertSchema,
});

export type AlertEventAnswer = z.infer<typeof alertEventSchema>;
