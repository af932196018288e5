/**
 * What a group stores to choose a master after all its servers have restarted, and to protect data when that master
 * is not proven to have all writes.
 */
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

const byteRangeSchema = z.strictObject({ least: z.int(), most: z.int() });
export type ByteRange = Replicated<typeof byteRangeSchema>;

/** One server's append-only file, as last seen while the server replicated the master's stream. */
const seenFileSchema = z.strictObject({
  replica: replicaIdSchema,
  bytes: countSchema,
  /** The size range of the AOF's base file, which tells rewrites apart. A running server shows only an upper bound. */
  base: byteRangeSchema,
  /** The server's offset when it was last seen with no rewrite under way. */
  offsetBeforeRewrite: offsetSchema,
  /** The bytes by which this file exceeds the master's when both contain the same writes. Null if unknown. */
  surplus: byteRangeSchema.nullable(),
});
export type SeenFile = Replicated<typeof seenFileSchema>;

/**
 * The data that the master of `epoch` was last seen to have. A server that restarts with less has an outdated
 * disk.
 */
export const checkpointSchema = z.strictObject({
  epoch: epochSchema,
  syncSetVersion: countSchema,
  master: replicaIdSchema,
  /**
   * The master's replication position when its data last changed. Pings also advance the offset, but are not
   * persisted.
   */
  lineage: lineageSchema,
  offset: offsetSchema,
  keys: countSchema,
  unsavedChanges: countSchema,
  files: z.array(seenFileSchema).max(LIMITS.replicasPerGroup),
});
export type Checkpoint = Replicated<typeof checkpointSchema>;

export const replicaListSchema = z.array(replicaIdSchema).max(LIMITS.replicasPerGroup);

/**
 * The servers that are kept out of replication because they may have writes which the master lacks. `cutLineage`
 * and `cut` are the replication id and offset at which that master took over.
 */
export const retainedSchema = z.strictObject({
  replicas: replicaListSchema.min(1),
  cutLineage: lineageSchema,
  cut: offsetSchema,
});
export type RetainedReplicas = Replicated<typeof retainedSchema>;

/**
 * The replication id and offset at which the first master of a restored group took over, in `epoch`. Unlike `retained`,
 * it outlasts later promotions and resyncs, because the servers of the replaced tier may return at any time.
 */
export const restoreCutSchema = z.strictObject({
  epoch: epochSchema,
  cutLineage: lineageSchema,
  cut: offsetSchema,
});
