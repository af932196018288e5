/** What a tier stores about the tiers that it has replaced, and about the one that has replaced it (`succession.ts`). */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { epochSchema, opaqueSchema, type Replicated } from '../state-parts.ts';

/** The ids of the tiers that a tier descends from, oldest first. */
export const predecessorsSchema = z.array(opaqueSchema).max(LIMITS.predecessors);

/** A tier's place among the tiers that descend from one founding. */
export const tierRankSchema = z.strictObject({
  id: opaqueSchema,
  /** The id of the founded tier. */
  origin: opaqueSchema,
  /** The tier's `restoredEpoch`, which is 0 for the founded tier. */
  epoch: epochSchema,
});
export type TierRank = Replicated<typeof tierRankSchema>;

/** `provenBy` names the node or the server that has shown the proof. */
export const successorSchema = z.strictObject({
  rank: tierRankSchema,
  provenBy: z.string().max(LIMITS.textCharacters),
});
export type Successor = Replicated<typeof successorSchema>;
