/** The fields that all lists in pages share. `core/primitives/pages.ts` selects and reads the pages. */
import { z } from 'zod';
import { LIMITS } from '../core/primitives/limits.ts';
import { PAGE_ITEMS } from '../core/primitives/pages.ts';
import { countText, nameSchema } from './scalars.ts';

/** A request with neither field gets the whole list. */
export const pageQuerySchema = z.strictObject({
  /** The most items in the answer. */
  limit: countText(1, PAGE_ITEMS.most).optional(),
  /** The `next` of the page before. */
  after: z
    .string()
    .max(2 * LIMITS.nameCharacters + 1)
    .optional(),
});

/** For a list of one cluster, or of all clusters. */
export const clusterPageQuerySchema = pageQuerySchema.extend({ cluster: nameSchema.optional() });

/** The `after` of the next page; null on the last page. It is absent if the whole list was asked for. */
export const nextPageSchema = z.string().nullable().optional();
