/**
 * Lists in pages. A request names a `limit`, and from the second page on also `after`: the `next` of the page before.
 * Pages are sorted by key, so an item that exists throughout is listed exactly once, whichever nodes answer.
 */
import { type Steps, VALUE_WORK_BYTES } from './steps.ts';

/** `usual` is what the command line and the console ask for, and the size of a page whose request names no limit. */
export const PAGE_ITEMS = { usual: 2_000, most: 5_000 } as const;
/** A reader stops paging after this many pages. The longest list that the limits allow has a tenth of them. */
const MOST_PAGES = 500;
const KEYS_PER_STEP = 256;

type PageQuery = { readonly limit?: number | undefined; readonly after?: string | undefined };

/** `next` is null on the last page, and absent if the whole list was asked for. */
type Page<Item> = { readonly items: Item[]; readonly next?: string | null };

/** Selects the page that a query asks for. Without `limit` and `after` that is the whole list, in the map's order. */
export function* pageOf<Item>(
  all: ReadonlyMap<string, Item>,
  query: PageQuery,
  isWanted: (item: Item) => boolean = () => true,
): Steps<Page<Item>> {
  // The map may change between two steps.
  const keys = [...all.keys()];
  const values = [...all.values()];
  const isWhole = query.limit === undefined && query.after === undefined;
  const { limit = isWhole ? keys.length : PAGE_ITEMS.usual, after = '' } = query;
  const keyAt = (at: number): string => keys[at] ?? '';
  const byKey = (one: number, other: number): number => (keyAt(one) < keyAt(other) ? -1 : 1);
  const found: number[] = [];
  // Sorting all keys for each page would cost too much. Keys above this one are known to belong to later pages.
  let bound: string | null = null;
  for (const [at, value] of values.entries()) {
    if (at % KEYS_PER_STEP === 0) yield KEYS_PER_STEP * VALUE_WORK_BYTES;
    if (keyAt(at) <= after || (bound !== null && keyAt(at) > bound) || !isWanted(value)) continue;
    if (found.push(at) <= 2 * limit) continue;
    found.sort(byKey).splice(limit);
    bound = keyAt(found.at(-1) ?? 0);
  }
  yield KEYS_PER_STEP * VALUE_WORK_BYTES;
  const hasMore = bound !== null || found.length > limit;
  if (!isWhole) found.sort(byKey).splice(limit);
  const items = found.map((at) => values[at]).filter((item) => item !== undefined);
  return isWhole ? { items } : { items, next: hasMore ? keyAt(found.at(-1) ?? 0) : null };
}

type Listed<Field extends string> = Readonly<Record<Field, unknown[]>> & {
  next?: string | null | undefined;
  stale?: boolean;
};
type Asked<Field extends string> =
  | { readonly ok: true; readonly value: Listed<Field> }
  | { readonly ok: false };

/** Reads all pages of a list, and returns them as one answer whose `field` has all items. The first failure is returned as it is. */
export async function readPages<Field extends string, Outcome extends Asked<Field>>(
  field: Field,
  ask: (page: { readonly limit?: string; readonly after?: string }) => Promise<Outcome>,
): Promise<Outcome> {
  const limit = String(PAGE_ITEMS.usual);
  const first = await ask({ limit });
  if (!first.ok) return first;
  const all: Listed<Field> = first.value;
  for (let pages = 1; typeof all.next === 'string'; pages += 1) {
    if (pages === MOST_PAGES) return ask({});
    const page = await ask({ limit, after: all.next });
    if (!page.ok) return page;
    const more: Listed<Field> = page.value;
    all[field].push(...more[field]);
    all.next = more.next;
    if (more.stale === true) all.stale = true;
  }
  delete all.next;
  return first;
}
