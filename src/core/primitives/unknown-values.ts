/**
 * A node of a later release may answer with a value of an enumeration that this release does not know. The types list
 * only the known values, so the compiler still demands an entry or a case for each of them. These functions cover the rest.
 */

/** Returns a table that has an entry for every value: the one in `known`, or else the one that `entryOf` makes. */
export function openTable<const Table extends object, const Entry>(
  known: Table,
  entryOf: (value: string) => Entry,
): { readonly [Value in keyof Table]: Table[Value] | Entry } {
  return new Proxy(known, {
    get: (table, value) =>
      typeof value === 'string' && !Object.hasOwn(table, value) ? entryOf(value) : Reflect.get(table, value),
  });
}

/** The last branch of an exhaustive switch over a part of an answer. Returns the unknown value, or an object's `kind`. */
export const unknownValueText = (value: never): string => kindOf(value);

const kindOf = (value: string | { readonly kind: string }): string =>
  typeof value === 'string' ? value : value.kind;
