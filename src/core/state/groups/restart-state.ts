/** What a group keeps for the day when its servers restart together, and after a choice that nobody could prove. */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import {
  countSchema,
  epochSchema,
  lineageSchema,
  offsetSchema,
  type Replicated,
  replicaIdSchema,
} from '../state-parts.ts';

/** The feature level of checkpoints and retained servers. */
export const RESTARTS_LEVEL = 3;

const byteRangeSchema = z.strictObject({ least: z.int(), most: z.int() });
export type ByteRange = Replicated<typeof byteRangeSchema>;

/** The append-only file of one server, as it was last seen on the master's stream. */
const seenFileSchema = z.strictObject({
  replica: replicaIdSchema,
  bytes: countSchema,
  /** The size of its base, which tells one rewrite from another. A running server shows only an upper bound. */
  base: byteRangeSchema,
  /** The server's offset when it was last seen with no rewrite under way. */
  offsetBeforeRewrite: offsetSchema,
  /** How much longer it is than the master's file when both hold the same writes; null where that is unknown. */
  surplus: byteRangeSchema.nullable(),
});
export type SeenFile = Replicated<typeof seenFileSchema>;

/** What the master of `epoch` was last seen to hold. A disk that comes back with less is an older one. */
export const checkpointSchema = z.strictObject({
  epoch: epochSchema,
  syncSetVersion: countSchema,
  master: replicaIdSchema,
  /** Its place when its data was last seen to change. Pings move an offset too, and no disk has to hold them. */
  lineage: lineageSchema,
  offset: offsetSchema,
  keys: countSchema,
  unsavedChanges: countSchema,
  files: z.array(seenFileSchema).max(LIMITS.replicasPerGroup),
});
export type Checkpoint = Replicated<typeof checkpointSchema>;

export const replicaListSchema = z.array(replicaIdSchema).max(LIMITS.replicasPerGroup);

/** Servers that may hold what the master lacks, and the place at which that master was chosen. They follow nobody. */
export const retainedSchema = z.strictObject({
  replicas: replicaListSchema.min(1),
  cutLineage: lineageSchema,
  cut: offsetSchema,
});
export type Retained = Replicated<typeof retainedSchema>;
