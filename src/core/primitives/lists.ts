/** Sums, sorts and abbreviates lists. */

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** `Math.min` for offsets, which are too large for it. */
export const lower = (one: bigint, other: bigint): bigint => (one < other ? one : other);

/** Returns a copy of `items` in ascending order of `keyOf`. Items with equal keys keep their order. */
export const sortedBy = <Item>(items: readonly Item[], keyOf: (item: Item) => number): Item[] =>
  items.toSorted((one, other) => keyOf(one) - keyOf(other));

/**
 * Lists the first `most` names and counts the rest, as in `a, b and 3 more`. Pass `total` if `names` is only the
 * beginning of a longer list.
 */
export function firstNames(names: readonly string[], most: number, total = names.length): string {
  const shown = names.slice(0, most);
  return shown.join(', ') + (total > shown.length ? ` and ${total - shown.length} more` : '');
}

/** Compares by UTF-16 code units, which gives the same order on every node. `localeCompare` would depend on the machine. */
export const compareText = (one: string, other: string): number => (one < other ? -1 : one > other ? 1 : 0);

/** A comparator for the ascending order of `keyOf`. */
export const byText =
  <Item>(keyOf: (item: Item) => string) =>
  (one: Item, other: Item): number =>
    compareText(keyOf(one), keyOf(other));

/** `Map.groupBy`, which Node 20 lacks. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key) ?? [];
    if (group.push(item) === 1) groups.set(key, group);
  }
  return groups;
}
