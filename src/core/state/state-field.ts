/**
 * One field of the replicated state: how a snapshot holds it, and how much it counts towards the state's byte
 * budget. Equal values are written alike, whatever order they were built in. Maps and lists go member by member, so
 * that no step takes long.
 */
import type { z } from 'zod';
import { type Steps, sortedPositions, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import type { JsonCursor } from './json-cursor.ts';
import type { Replicated } from './state-parts.ts';
import { canonicalJson, jsonBytes } from './tagged-json.ts';

/** JSON text in pieces. A number in place of text reports work that wrote nothing, so that the caller can pause. */
export type JsonPieces = Iterable<string | number>;

/** Reference counts of the shared values that a snapshot stores only once. */
export type References = Map<string, number>;

type Encoding<Held> = {
  /** Writes the value as it is at this call, however it changes while the pieces are taken. */
  write(held: Held): JsonPieces;
  read(cursor: JsonCursor): Steps<Held>;
  /**
   * Yields numbers that add up to the size of `after` minus the size of `before`; undefined has size 0. A size is
   * at least the value's bytes in a snapshot, and depends only on the content, so that all nodes count alike.
   */
  growth(before: Held | undefined, after: Held | undefined, references: References): Iterable<number>;
};

export type StateField<Held> = Encoding<Held> & {
  empty(): Held;
  /** The feature level from which snapshots have the field. Left out for the fields that the previous release knows. */
  readonly level?: number;
};

/**
 * The overhead that each map entry counts towards the byte budget, for maps that may have very many entries.
 * Without it, six million empty key-values would fit into 64 MB of snapshot, and take gigabytes of memory.
 */
export const SMALL_MEMBER_BYTES = 128;
/** Brackets and commas of a pair, and the brackets of a list in it. */
const PAIR_PUNCTUATION_BYTES = 6;

/** Marks a field as written to snapshots only from this feature level on, because the previous release cannot read it. */
export const fromLevel = <Held>(level: number, field: StateField<Held>): StateField<Held> => ({
  ...field,
  level,
});

export const inNumberOrder = <Member>(map: ReadonlyMap<number, Member>): [number, Member][] =>
  [...map].sort(([one], [other]) => one - other);

/** Reads the value that comes next, as one step. */
export function* readValue<Value>(cursor: JsonCursor, schema: z.ZodType<Value>): Steps<Value> {
  const from = cursor.offset;
  const value = cursor.value(schema);
  yield cursor.offset - from + VALUE_WORK_BYTES;
  return value;
}

/** Writes an array with one member for each key, in the order of the keys. */
export function* writeByKey(keys: readonly string[], memberAt: (position: number) => JsonPieces): JsonPieces {
  let opening = '[';
  for (const position of yield* sortedPositions(keys)) {
    yield opening;
    yield* memberAt(position);
    opening = ',';
  }
  yield keys.length === 0 ? '[]' : ']';
}

/** Writes a map as it is at this call. A shallow copy is enough, because values are never mutated. */
function writeMap<Key extends string, Value>(
  map: ReadonlyMap<Key, Value>,
  member: (key: Key, value: Value) => JsonPieces,
): JsonPieces {
  const keys = [...map.keys()];
  const values = [...map.values()];
  return writeByKey(keys, (position) => member(keys[position] as Key, values[position] as Value));
}

/** The keys under which two maps differ, with what each of them holds there. */
function* changedKeys<Key, Value>(
  before: ReadonlyMap<Key, Value> | undefined,
  after: ReadonlyMap<Key, Value> | undefined,
): Iterable<readonly [key: Key, before: Value | undefined, after: Value | undefined]> {
  let kept = 0;
  for (const [key, value] of after ?? []) {
    const former = before?.get(key);
    if (former !== undefined) kept += 1;
    if (former !== value) yield [key, former, value];
  }
  if (before === undefined || kept === before.size) return;
  for (const [key, value] of before) if (after?.has(key) !== true) yield [key, value, undefined];
}

/**
 * The members to take away (-1) and to add (1) so that one list becomes the other. They are few where members were removed or
 * appended, or where single ones were inserted or replaced.
 */
export function* changedMembers<Member>(
  before: readonly Member[] = [],
  after: readonly Member[] = [],
): Iterable<readonly [Member, 1 | -1]> {
  let next = 0;
  for (let position = 0; position < before.length; position += 1) {
    const member = before[position] as Member;
    const following = after[next + 1];
    const isNextNew = following !== undefined && (following === member || following === before[position + 1]);
    if (member !== after[next] && isNextNew) {
      yield [after[next] as Member, 1];
      next += 1;
    }
    if (member === after[next]) next += 1;
    else yield [member, -1];
  }
  for (const member of after.slice(next)) yield [member, 1];
}

type WholeOptions<Value> = {
  /** Converts the value for JSON, for example if it contains maps. */
  readonly written?: (value: Value) => unknown;
  /** The minimum size that the value counts, so that its ordinary changes need no further budget. */
  readonly reservedBytes?: number;
};

/** The encoding of a value that is small enough to be written or read without pausing. */
export function whole<Value>(schema: z.ZodType<Value>, options: WholeOptions<Value> = {}): Encoding<Value> {
  const { written = (value) => value, reservedBytes = 0 } = options;
  const bytesOf = (value: Value | undefined): number =>
    value === undefined ? 0 : Math.max(reservedBytes, jsonBytes(written(value)));
  return {
    *write(value) {
      yield canonicalJson(written(value));
    },
    read: (cursor) => readValue(cursor, schema),
    growth: (before, after) => [bytesOf(after), -bytesOf(before)],
  };
}

const replicated = <Schema extends z.ZodType>(schema: Schema): z.ZodType<Replicated<Schema>> =>
  schema as z.ZodType<Replicated<Schema>>;

/** 1 if a member was added, -1 if it was removed, 0 if it was replaced. */
const arrivals = (before: unknown, after: unknown): number =>
  Number(after !== undefined) - Number(before !== undefined);

/** A state field that holds one plain value. */
export const single = <Value>(schema: z.ZodType<Value>, empty: Value): StateField<Value> => ({
  ...whole(schema),
  empty: () => empty,
});

/** A list whose order is part of the state. */
export const list = <Schema extends z.ZodType>(
  schema: Schema,
): StateField<readonly Replicated<Schema>[]> => ({
  *write(values) {
    yield '[';
    for (const [position, value] of values.entries())
      yield (position === 0 ? '' : ',') + canonicalJson(value);
    yield ']';
  },
  *read(cursor) {
    const values: Replicated<Schema>[] = [];
    for (const _ of cursor.members()) values.push(yield* readValue(cursor, replicated(schema)));
    return values;
  },
  *growth(before, after) {
    for (const [member, sign] of changedMembers(before, after)) yield sign * (jsonBytes(member) + ','.length);
  },
  empty: () => [],
});

/** A map whose key is derived from each value. */
export function valuesBy<Schema extends z.ZodType, Key extends string>(
  schema: Schema,
  keyOf: (value: Replicated<Schema>) => Key,
  options: WholeOptions<Replicated<Schema>> = {},
): StateField<Map<Key, Replicated<Schema>>> {
  const member = whole(replicated(schema), options);
  return {
    write: (map) => writeMap(map, (_, value) => member.write(value)),
    *read(cursor) {
      const map = new Map<Key, Replicated<Schema>>();
      for (const _ of cursor.members()) {
        const value = yield* member.read(cursor);
        map.set(keyOf(value), value);
      }
      return map;
    },
    *growth(before, after, references) {
      for (const [, former, value] of changedKeys(before, after)) {
        yield arrivals(former, value) * ','.length;
        yield* member.growth(former, value, references);
      }
    },
    empty: () => new Map(),
  };
}

/** {@link Encoding.growth} of pairs. Each counts `pairBytes` beside its key and its value. */
export const growthOfPairs = <Key extends string, Value>(
  growthOfValue: Encoding<Value>['growth'],
  pairBytes = PAIR_PUNCTUATION_BYTES,
): Encoding<Map<Key, Value>>['growth'] =>
  function* (before, after, references) {
    for (const [key, former, value] of changedKeys(before, after)) {
      yield arrivals(former, value) * (pairBytes + jsonBytes(key));
      yield* growthOfValue(former, value, references);
    }
  };

/** Pairs of a key and a value that may be a map or a list itself. */
export const nestedPairs = <Key extends string, Value>(
  keySchema: z.ZodType<Key>,
  member: Encoding<Value>,
  pairBytes?: number,
): StateField<Map<Key, Value>> => ({
  write: (map) =>
    writeMap(map, function* (key, value) {
      yield `[${JSON.stringify(key)},`;
      yield* member.write(value);
      yield ']';
    }),
  *read(cursor) {
    const map = new Map<Key, Value>();
    for (const _ of cursor.members()) {
      cursor.expect('[');
      const key = yield* readValue(cursor, keySchema);
      cursor.expect(',');
      map.set(key, yield* member.read(cursor));
      cursor.expect(']');
    }
    return map;
  },
  growth: growthOfPairs(member.growth, pairBytes),
  empty: () => new Map(),
});

/** A map whose key is not part of the value. */
export const pairs = <Key extends string, Schema extends z.ZodType>(
  keySchema: z.ZodType<Key>,
  schema: Schema,
  pairBytes?: number,
): StateField<Map<Key, Replicated<Schema>>> => nestedPairs(keySchema, whole(replicated(schema)), pairBytes);
