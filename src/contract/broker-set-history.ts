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
  reason: z.enum(['firstMaster', 'adoption', 'masterLost', 'masterBack', 'operator', 'drill', 'epochAhead']),
  masterEpoch: countSchema,
  from: countSchema.nullable(),
  /** Null: nobody could be elected. */
  to: countSchema.nullable(),
  by: z.string(),
  /** An operator accepted the loss of messages. */
  unsafe: z.boolean(),
  evidence: z.array(recordEvidenceSchema),
  candidates: z.array(
    z.object({
      id: countSchema,
      site: knownNameSchema.nullable(),
      /** Null if the broker could not be probed. */
      epoch: countSchema.nullable(),
      maxOffset: decimalSchema.nullable(),
      chosen: z.boolean(),
      detail: z.string(),
    }),
  ),
  /** Null if the loss is unknown. */
  predictedLossBytes: decimalSchema.nullable(),
  /** Also lists acknowledged role changes, and suspicions in this epoch that led to no election. */
  steps: z.array(recordStepSchema),
  wallMs: wallMsSchema,
});

/** Newest first. */
export const brokerSetHistoryAnswerSchema = z.object({ records: z.array(brokerSetRecordSchema) });

export type BrokerSetRecordAnswer = z.infer<typeof brokerSetRecordSchema>;
