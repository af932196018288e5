/** What the records of resent and dropped dead letters have in common on Kafka and on RocketMQ. */
import { z } from 'zod';
import { LIMITS } from '../primitives/limits.ts';
import { BITMAP_OFFSETS, type OffsetSet, withOffsets } from '../primitives/offset-sets.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { countSchema } from './state-parts.ts';

/** From this feature level on, a command adds offsets to a record instead of replacing it, and a record can have bitmaps. */
export const SETTLED_OFFSETS_LEVEL = 10;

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

/** Adds the offsets, or refuses if the record cannot hold them at this feature level. */
export function withSettled(
  settled: OffsetSet,
  { offsets, oldest }: { readonly offsets: readonly number[]; readonly oldest: number },
  featureLevel: number,
): Result<OffsetSet> {
  const united = withOffsets(settled, offsets, oldest);
  const hasBitmaps = featureLevel >= SETTLED_OFFSETS_LEVEL;
  if ((united.bitmaps?.length ?? 0) <= (hasBitmaps ? LIMITS.settledLetterBitmaps : 0))
    return accepted(united);
  const orUpgrade = hasBitmaps ? '' : ', or run `pollux tier upgrade finish`';
  return refused(
    'limitReached',
    `The tier cannot remember more gaps between the resent or dropped letters of this consumer group. Resend or drop the oldest letters first, also those of the group's other topics${orUpgrade}.`,
  );
}
