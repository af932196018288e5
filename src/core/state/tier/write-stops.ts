/** The fields and logic that the commands `topic.stopWrites` and `rocketmqTopic.stopWrites` share. */
import { z } from 'zod';
import { durationText } from '../../primitives/figure-text.ts';
import { textSchema, wallMsSchema } from '../state-parts.ts';

export const writeStopShape = {
  /** The time until which the topic's writes are stopped. Null ends the stop. */
  untilWallMs: wallMsSchema.nullable(),
  /**
   * If true, the command ends a stop only if the stop has expired, so a longer stop that was set meanwhile stays in
   * force.
   */
  isExpiry: z.boolean(),
  by: textSchema,
  wallMs: wallMsSchema,
};

export type WriteStopOrder = z.output<z.ZodObject<typeof writeStopShape>>;

/** Describes the command's effect for the history of changes. Returns null if the command changes nothing. */
export function writeStopChange(
  present: { readonly untilWallMs: number } | undefined,
  { untilWallMs, isExpiry, wallMs }: WriteStopOrder,
): string | null {
  if (untilWallMs !== null) return `writes are stopped for ${durationText(untilWallMs - wallMs)}`;
  return present === undefined || (isExpiry && present.untilWallMs > wallMs) ? null : 'writes go on';
}
