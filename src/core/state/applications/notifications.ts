/** Silences of owners' alerts, and the record of what each application's webhook has been told. */
import { z } from 'zod';
import { valuesBy } from '../state-field.ts';
import { countSchema, type Replicated, recordIdSchema, textSchema, wallMsSchema } from '../state-parts.ts';

export const NOTIFICATION_LIMITS = {
  silences: 2_000,
  silencesPerApplication: 50,
  notices: 5_000,
  noticesPerApplication: 500,
  /** The most notices that one command opens, clears or drops. It keeps the command below `commandBytes`. */
  noticesPerCommand: 32,
  /** The most cleared alerts that are kept for a webhook that has not even been told that they were raised. */
  missedPerApplication: 20,
  messageCharacters: 1_000,
  /** The most raised and cleared alerts that one chat message stands for. */
  callsPerMessage: 100,
} as const;

/** A silence covers the alerts of one application that match all of its optional fields. */
export const silenceSchema = z.strictObject({
  id: recordIdSchema,
  /** The application's `cluster/name`. */
  application: textSchema,
  alert: textSchema.optional(),
  topic: textSchema.optional(),
  consumerGroup: textSchema.optional(),
  reason: textSchema,
  by: textSchema,
  sinceWallMs: wallMsSchema,
  untilWallMs: wallMsSchema,
});
export type Silence = Replicated<typeof silenceSchema>;

/** An alert as it was when the leader first found that a webhook has to be told of it. */
export const noticedAlertSchema = z.strictObject({
  /** The application's `cluster/name`. */
  application: textSchema,
  alertId: z.string(),
  name: textSchema,
  severity: textSchema,
  subject: z.strictObject({
    group: textSchema.optional(),
    topic: textSchema.optional(),
    consumerGroup: textSchema.optional(),
  }),
  message: z.string().max(NOTIFICATION_LIMITS.messageCharacters),
  sinceWallMs: wallMsSchema,
});
export type NoticedAlert = Replicated<typeof noticedAlertSchema>;

/**
 * A notice is stored before the first call of the webhook, and deleted after the webhook has accepted the clearing. So
 * a new leader neither repeats nor loses a call. `order` is a call's position in the queue of all calls.
 */
export const noticeSchema = noticedAlertSchema.extend({
  id: recordIdSchema,
  /** Null once the webhook has accepted the call. */
  raised: z.strictObject({ order: countSchema }).nullable(),
  /** Null while the alert lasts. */
  cleared: z.strictObject({ order: countSchema, wallMs: wallMsSchema }).nullable(),
});
export type Notice = Replicated<typeof noticeSchema>;

export const NOTIFICATION_FIELDS = {
  silences: valuesBy(silenceSchema, ({ id }) => id),
  notices: valuesBy(noticeSchema, ({ id }) => id),
};
