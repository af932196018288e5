/** History records of RocketMQ broker sets: elections, and masters lost without a successor, with their evidence. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { recordEvidenceSchema, recordStepSchema } from './history.ts';
import {
  brokerNameSchema,
  countSchema,
  countText,
  decimalSchema,
  knownNameSchema,
  wallMsSchema,
} from './scalars.ts';

export const brokerSetHistoryQuerySchema = z.strictObject({
  /** Only records of this broker set. */
  brokerSet: brokerNameSchema.optional(),
  limit: countText(1, LIMITS.brokerSetRecords).default(20),
});

export const brokerSetRecordSchema = z.object({
  id: z.string(),
  cluster: knownNameSchema,
  brokerSet: knownNameSchema,
  reason: z.enum([
    'firstMaster',
    'adoption',
    'masterLost',
    'masterBack',
    'operator',
    'drill',
    'epochAhead',
    'handover',
  ]),
  masterEpoch: countSchema,
  from: countSchema.nullable(),
  /** The id of the elected broker; null if no broker could be elected. */
  to: countSchema.nullable(),
  by: z.string(),
  /** The election could lose messages: an operator accepted that, or every member had lost some already. */
  unsafe: z.boolean(),
  evidence: z.array(recordEvidenceSchema),
  candidates: z.array(
    z.object({
      id: countSchema,
      site: knownNameSchema.nullable(),
      /** The newest master epoch that the candidate reported; null if it could not be probed. */
      epoch: countSchema.nullable(),
      maxOffset: decimalSchema.nullable(),
      chosen: z.boolean(),
      detail: z.string(),
    }),
  ),
  /** The predicted loss of acknowledged messages, in bytes; null if it is unknown. */
  predictedLossBytes: decimalSchema.nullable(),
  /**
   * `none`: it is proven that no acknowledged message was lost. `unknown`: the old master may have acknowledged messages
   * that its successor lacks. Left out if there is only the prediction, which rests on the brokers' last known offsets.
   * If messages are known to be lost, it is `unknown`, and the step `messagesLost` or `messagesUnreadable` says more.
   */
  loss: z.enum(['none', 'unknown']).optional(),
  /**
   * The bytes that the old master held beyond its successor's log when it returned, whether they were acknowledged or
   * not. They are measured only if the loss is unknown.
   */
  tailBytes: decimalSchema.optional(),
  /**
   * The election's timeline. It includes the role changes that brokers acknowledged, and the times in this epoch when
   * the master was suspected to be dead but no election followed.
   */
  steps: z.array(recordStepSchema),
  wallMs: wallMsSchema,
});

/** A list of history records, newest first. */
export const brokerSetHistoryAnswerSchema = z.object({ records: z.array(brokerSetRecordSchema) });

export type BrokerSetRecordAnswer = z.infer<typeof brokerSetRecordSchema>;
