/** What the records of resent and dropped dead letters have in common on Kafka and on RocketMQ. */
import { z } from 'zod';
import { LIMITS } from '../primitives/limits.ts';
import { BITMAP_OFFSETS, type OffsetSet, withOffsets } from '../primitives/offset-sets.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { countSchema } from './state-parts.ts';

export const rangesSchema = z.array(z.tuple([countSchema, countSchema])).max(LIMITS.settledLetterRanges);

export const offsetSetShape = {
  ranges: rangesSchema,
  bitmaps: z
    .array(
      z.strictObject({
        from: countSchema,
        bits: z
          .string()
          .length(BITMAP_OFFSETS / 4)
          .regex(/^[\da-f]+$/),
      }),
    )
    .max(LIMITS.settledLetterBitmaps)
    .optional(),
};

export const addedOffsetsShape = {
  offsets: z.array(countSchema).min(1).max(LIMITS.settledLetterRanges),
  /** The oldest offset that the broker still stores. The record forgets those before it. */
  oldest: countSchema,
};

/** Adds the offsets, or refuses if the record cannot hold them. */
export function withSettled(
  settled: OffsetSet,
  { offsets, oldest }: { readonly offsets: readonly number[]; readonly oldest: number },
): Result<OffsetSet> {
  const united = withOffsets(settled, offsets, oldest);
  if ((united.bitmaps?.length ?? 0) <= LIMITS.settledLetterBitmaps) return accepted(united);
  return refused(
    'limitReached',
    "The tier cannot remember more gaps between the resent or dropped letters of this consumer group. Resend or drop the oldest letters first, also those of the group's other topics.",
  );
}
