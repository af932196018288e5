/** Which messages an erasure removes. */
import { HAS_KEY } from '../format/rows.ts';
import type { Sql } from '../workspace.ts';

/** A message is erased if it has any of these keys, ids or properties. */
export type ErasureSelection = {
  readonly keys: string[];
  readonly ids: string[];
  readonly properties: readonly (readonly [name: string, value: string])[];
};

/** A JSON pointer (RFC 6901), in which no character of the name has a meaning. */
const pointerTo = (name: string): string => `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`;

/**
 * DuckDB refuses a whole JSON text for the escape of half a surrogate pair, which a producer leaves if it cuts a text.
 * Escaped backslashes are written in another way first, so that none of them is taken for the start of such an escape.
 */
const WELL_FORMED_PROPERTIES = String.raw`regexp_replace(replace(properties, '\\', '\u005c'), '\\ud[89a-f]..', '\\ufffd', 'g')`;

/** A condition that is true or false for each row, and never null. */
export function conditionOf({ keys, ids, properties }: ErasureSelection): Sql {
  const parts: Sql[] = properties.map(([name, value], index) => ({
    text: `json_extract_string(${WELL_FORMED_PROPERTIES}, $pointer${index}::VARCHAR) = $value${index}`,
    parameters: { [`pointer${index}`]: pointerTo(name), [`value${index}`]: value },
  }));
  if (keys.length > 0) parts.push({ text: HAS_KEY, parameters: { keys } });
  if (ids.length > 0) parts.push({ text: 'list_contains($ids, id)', parameters: { ids } });
  return {
    text: `coalesce(${parts.map(({ text }) => text).join(' OR ')}, false)`,
    parameters: Object.assign({}, ...parts.map(({ parameters }) => parameters)),
  };
}
