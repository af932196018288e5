/** Schemas of silences, and of the webhooks that tell owners of their alerts. */
import { z } from 'zod';
import { type EndpointEntry, none, ofCluster, read, remove, write } from './endpoint-shapes.ts';
import {
  brokerNameSchema,
  clusterQuerySchema,
  committedSchema,
  knownNameSchema,
  nameSchema,
  noteSchema,
  rocketmqTopicSchema,
  wallMsSchema,
} from './scalars.ts';

const silenceSchema = z.object({
  id: z.string(),
  cluster: knownNameSchema,
  application: knownNameSchema,
  alert: z.string().optional(),
  topic: knownNameSchema.optional(),
  consumerGroup: knownNameSchema.optional(),
  reason: z.string(),
  by: z.string().meta({ description: 'The name of the token with which the silence was added.' }),
  sinceWallMs: wallMsSchema,
  untilWallMs: wallMsSchema,
});
export type SilenceAnswer = z.infer<typeof silenceSchema>;

const LONGEST_SILENCE_MS = 30 * 24 * 3_600_000;
const lengthExpected = 'a duration of 1 s to 30 days, in milliseconds';

export const notificationEndpoints = {
  silenceList: {
    ...read('read'),
    path: '/v1/silences',
    summary: 'List the active silences, sorted by the time at which they end',
    parameters: none,
    query: z.strictObject({
      cluster: nameSchema.optional().meta({
        description: 'Limits the answer to this cluster. By default, the answer covers all clusters.',
      }),
      application: nameSchema.optional(),
    }),
    answer: z.object({ silences: z.array(silenceSchema) }),
  },
  silenceAdd: {
    ...write('own'),
    ...ofCluster,
    path: '/v1/silences',
    summary:
      "Silence an application's alerts for a time, so that they reach neither its webhook nor Alertmanager",
    body: z.strictObject({
      application: nameSchema,
      alert: nameSchema.optional().meta({ description: 'Limits the silence to the alerts with this name.' }),
      topic: rocketmqTopicSchema.optional(),
      consumerGroup: brokerNameSchema.optional(),
      forMs: z
        .int({ error: lengthExpected })
        .refine((ms) => ms >= 1_000 && ms <= LONGEST_SILENCE_MS, { error: lengthExpected }),
      reason: noteSchema.regex(/\S/, { error: 'a text that says why' }),
    }),
    answer: committedSchema.extend({
      silence: silenceSchema,
      alerts: z
        .array(z.string())
        .meta({ description: 'The ids of the active alerts that the new silence covers.' }),
    }),
    successStatus: 201,
  },
  silenceRemove: {
    ...remove('own'),
    path: '/v1/silences/:id',
    summary: 'End a silence before it expires',
    parameters: z.strictObject({ id: nameSchema }),
    query: none,
    answer: committedSchema,
  },
  webhookSecret: {
    ...read('own'),
    path: '/v1/applications/:application/webhook-secret',
    summary: "Get the secret with which the calls of an application's webhook are signed",
    parameters: z.strictObject({ application: nameSchema }),
    query: clusterQuerySchema,
    answer: z.object({
      secret: z
        .string()
        .meta({ description: 'The signing secret: the prefix `whsec_`, followed by 32 bytes in base64.' }),
    }),
  },
  webhookTest: {
    ...write('own'),
    ...ofCluster,
    path: '/v1/webhook-tests',
    summary: 'Send a test message to a webhook',
    body: z.strictObject({
      application: nameSchema.optional().meta({
        description:
          "The application whose webhook is tested. If it is omitted, the operators' webhook is tested.",
      }),
    }),
    answer: z.object({
      host: z.string(),
      format: z.string(),
      failure: z.string().nullable().meta({
        description: 'The reason why the call failed, or null if the receiver accepted the message.',
      }),
    }),
  },
} as const satisfies Record<string, EndpointEntry>;
