/**
 * While a drill moves a master, every node in an IDC writes probe messages to that group or broker set. This module
 * defines the results that the nodes report to the leader. Each node measures on its own clock and keeps repeating its
 * results, so a change of leader loses no result.
 */
import { z } from 'zod';
import type { Message } from '../detection/message-parts.ts';
import { LIMITS } from '../primitives/limits.ts';
import type { MetadataState } from '../state/state.ts';
import { countSchema, nodeNameSchema } from '../state/state-parts.ts';

const measurementSchema = z.object({
  /** The group's epoch at the first and at the latest acknowledged probe. */
  firstEpoch: countSchema,
  lastEpoch: countSchema,
  /** The longest time between two acknowledgements, or `openMs` if that is longer. */
  longestMs: countSchema,
  /** The time since the latest acknowledgement. */
  openMs: countSchema,
  /** Why the latest probe failed. Null if it was acknowledged. */
  error: z.string().nullable(),
});
export type Measurement = Message<typeof measurementSchema>;

const probeResultSchema = z.object({
  /** Identifies the group or broker set that was probed: the `movableKey` of its row in the drill. */
  row: z.string(),
  /** The measurement is null if the node does not probe the group, or for one of the two reasons below. */
  measurement: measurementSchema.nullable(),
  /** Why the node's probes failed before any was acknowledged. */
  error: z.string().optional(),
  /** The node has not probed throughout this move, so it may have missed the gap. */
  wasInterrupted: z.literal(true).optional(),
});
export type MoveProbeResult = Message<typeof probeResultSchema>;

/** One node's report to the leader. `results` omits a group or broker set whose first probe is still under way. */
export const moveProbesSchema = z.object({
  type: z.literal('moveProbes'),
  node: nodeNameSchema,
  drillId: z.string(),
  results: z.array(probeResultSchema).max(LIMITS.drillMovesAtOnce),
});
export type MoveProbesReport = Message<typeof moveProbesSchema>;

/**
 * Whether the nodes write probe messages during a drill. A tier without topics and broker sets manages only Redis
 * caches, to which pollux must not write, so its nodes do not even start their governance workers.
 */
export const areMovesProbed = ({ topics, namedSets }: MetadataState): boolean =>
  topics.size + namedSets.size > 0;
