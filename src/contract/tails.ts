/** Tails: the unreplicated writes that were found on old masters, and saved as a file on one node. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import {
  clusterQuerySchema,
  countSchema,
  countText,
  decimalSchema,
  epochSchema,
  knownNameSchema,
} from './scalars.ts';

export const keptTailSchema = z.object({
  replica: knownNameSchema,
  node: knownNameSchema,
  file: z.string(),
  sha256: z.string(),
  lineage: z.string(),
  /**
   * `cut` is the replication offset at which the new master took over, and `offset` is the old master's last offset.
   */
  cut: decimalSchema,
  offset: decimalSchema,
  bytes: countSchema,
  complete: z.boolean(),
  writes: countSchema,
  /**
   * The number of saved commands that delete a single key. Each may be a client's write, or the master's own expiry of
   * that key.
   */
  perhapsExpiries: countSchema,
  others: countSchema,
});

/** What is known of one server's writes that the master lacks. */
export const writesFindingSchema = z.object({
  replica: knownNameSchema,
  /** The epoch whose master took over without these writes. Null if that is unknown. */
  epoch: epochSchema.nullable(),
  /** Only `none` and `saved` say that nothing is lost if the server is overwritten. */
  state: z.enum(['none', 'saved', 'notSaved', 'unknown', 'notExamined']),
  detail: z.string(),
});

export const tailQuerySchema = clusterQuerySchema.extend({
  /**
   * Selects the failover by the epoch of its new master. Default: the newest one from which unreplicated writes were
   * saved.
   */
  epoch: countText(1, 999_999_999).optional(),
  limit: countText(1, LIMITS.tailCommandsShown).default(100),
});

export const tailAnswerSchema = z.object({
  /** All saved files of this group's unreplicated writes that the history records, newest first. */
  tails: z.array(keptTailSchema.extend({ epoch: epochSchema, recordId: z.string() })),
  shown: z
    .object({
      epoch: epochSchema,
      /** Whether this node has the file. If not, ask the node at `keeperUrl`. */
      here: z.boolean(),
      /** This node saved the file, but no longer has it. */
      gone: z.boolean(),
      keeperUrl: z.string().nullable(),
      commands: z.array(z.array(z.string())),
      commandsLeft: countSchema,
    })
    .nullable(),
  /**
   * A finding for each retained server, and for the latest former masters whose unreplicated writes are not known to be
   * saved. An empty list says that the history knows no such writes.
   */
  findings: z.array(writesFindingSchema.extend({ retained: z.boolean() })),
});

export type TailAnswer = z.infer<typeof tailAnswerSchema>;
