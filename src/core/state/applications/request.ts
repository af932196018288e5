/** The stored form of a request: a `pollux apply` that waits for the consent of a topic's owner or of an operator. */
import { z } from 'zod';
import { CONSENT_KINDS } from '../../primitives/applications.ts';
import { type Replicated, recordIdSchema, textSchema, wallMsSchema } from '../state-parts.ts';
import { applicationSchema } from './application.ts';

const consentSchema = z.strictObject({
  kind: z.enum(CONSENT_KINDS),
  /** The name of the topic or consumer group for which the consent is needed. */
  name: textSchema,
  /** The `cluster/name` of the application whose owner has to consent, or null if only an operator can consent. */
  approver: textSchema.nullable(),
  approvedBy: textSchema.optional(),
});
export type Consent = Replicated<typeof consentSchema>;

export const decisionSchema = z.strictObject({
  isApproved: z.boolean(),
  reason: textSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

/** A stored request. `cluster` and `name` identify the application that has made it. */
export const requestSchema = applicationSchema.pick({ cluster: true, name: true }).extend({
  id: recordIdSchema,
  reason: textSchema,
  by: textSchema,
  wallMs: wallMsSchema,
  expiresWallMs: wallMsSchema,
  consents: z.array(consentSchema),
  /**
   * The body of the HTTP request to apply the application's file, together with its plan, as JSON. It is set to null
   * once the request has ended.
   */
  apply: z.string().nullable(),
  decision: decisionSchema.nullable(),
});
export type ApplyRequest = Replicated<typeof requestSchema>;

export const isOpen = ({ apply, expiresWallMs }: ApplyRequest, wallMs: number): boolean =>
  apply !== null && wallMs < expiresWallMs;
