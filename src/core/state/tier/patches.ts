/**
 * Patches name only the fields to change, so that two operators who set different fields do not undo each
 * other.
 */
import { z } from 'zod';
import { labelsSchema } from '../state-parts.ts';

/** A field that is left out stays as it is. Null removes it. */
type Patch<Values> = { readonly [Name in keyof Values]?: Values[Name] | null | undefined };

export const labelsPatchSchema = z.record(labelsSchema.keyType, labelsSchema.valueType.nullable());

export function patched<Values extends object>(values: Values, patch: NoInfer<Patch<Values>> = {}): Values {
  const fields = new Map<string, unknown>(Object.entries(values));
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) fields.delete(name);
    else if (value !== undefined) fields.set(name, value);
  }
  return Object.fromEntries(fields) as Values;
}

/** The patch that turns the fields of `held` into those of `wanted`. */
export const patchTo = <Values extends object>(wanted: Values | undefined, held: Values | undefined) => ({
  ...Object.fromEntries(Object.keys(held ?? {}).map((name) => [name, null])),
  ...wanted,
});

/** Returns null for an empty list or object, which a patch then removes. So equal settings are stored alike. */
export const unlessEmpty = <Values extends object>(values: Values): Values | null =>
  Object.keys(values).length === 0 ? null : values;

/** Each field as text, by its path. */
const fieldTexts = (values: object, prefix = ''): (readonly [path: string, text: string])[] =>
  Object.entries(values).flatMap(([name, value]: [string, unknown]) =>
    typeof value === 'object' && value !== null && !Array.isArray(value)
      ? fieldTexts(value, `${prefix}${name}.`)
      : [[prefix + name, String(value)] as const],
  );

/** Describes the changed fields for the history, such as `maxInFlight 8 -> 16`. Empty if nothing differs. */
export function differencesText(before: object, after: object): string {
  const from = new Map(fieldTexts(before));
  const to = new Map(fieldTexts(after));
  // Sorted, because a node that has read a snapshot holds fields in another order than its peers.
  return [...new Set([...from.keys(), ...to.keys()])]
    .sort()
    .filter((path) => from.get(path) !== to.get(path))
    .map((path) => `${path} ${from.get(path) || 'unset'} -> ${to.get(path) || 'unset'}`)
    .join('; ');
}
