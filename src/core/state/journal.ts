/**
 * Records what a rule changes in the store, so that the change can be measured and rolled back. Rules are
 * unaware of it: they get a wrapper around the store. Values are immutable, so keeping the former value is
 * enough.
 */
import { assert } from '../primitives/assert.ts';
import { FIELD_NAMES, type FieldName, type MutableMetadata } from './state.ts';

type AnyMap = Map<unknown, unknown>;

/**
 * One change: a field was assigned, or one key of a map field was set or deleted. For a key, `before` and `after`
 * are maps with only that key, or undefined where it is absent.
 */
export type Change = {
  readonly kind: 'field' | 'key';
  readonly field: FieldName;
  readonly before: unknown;
  readonly after: unknown;
  undo(): void;
};

function put(map: AnyMap, key: unknown, value: unknown): void {
  if (value === undefined) map.delete(key);
  else map.set(key, value);
}

const alone = (key: unknown, value: unknown): AnyMap | undefined =>
  value === undefined ? undefined : new Map().set(key, value);

function recordingMap(map: AnyMap, field: FieldName, record: (change: Change) => void): AnyMap {
  const change = (key: unknown, value: unknown): boolean => {
    const former = map.get(key);
    put(map, key, value);
    record({
      kind: 'key',
      field,
      before: alone(key, former),
      after: alone(key, value),
      undo: () => put(map, key, former),
    });
    return former !== undefined;
  };
  return {
    set(key, value) {
      change(key, value);
      return this;
    },
    delete: (key) => change(key, undefined),
    clear() {
      for (const key of map.keys()) change(key, undefined);
    },
    get size() {
      return map.size;
    },
    get: (key) => map.get(key),
    has: (key) => map.has(key),
    keys: () => map.keys(),
    values: () => map.values(),
    entries: () => map.entries(),
    forEach: map.forEach.bind(map),
    [Symbol.iterator]: () => map.entries(),
    [Symbol.toStringTag]: 'Map',
  };
}

function recordingField(
  store: MutableMetadata,
  field: FieldName,
  record: (change: Change) => void,
): PropertyDescriptor {
  let held: unknown;
  let shown: unknown;
  return {
    enumerable: true,
    get: () => {
      if (held === store[field]) return shown;
      held = store[field];
      shown = held instanceof Map ? recordingMap(held, field, record) : held;
      return shown;
    },
    set: (after: unknown) => {
      const before = store[field];
      Reflect.set(store, field, after);
      record({ kind: 'field', field, before, after, undo: () => Reflect.set(store, field, before) });
    },
  };
}

/**
 * Wraps the store. `record` is called right after each change. A wrapper cannot be wrapped again: its maps are no
 * instances of `Map`, so the second wrapper would miss their changes.
 */
export function recordingStore(store: MutableMetadata, record: (change: Change) => void): MutableMetadata {
  assert(store.sites instanceof Map, 'the store is being recorded already');
  const fields = FIELD_NAMES.map((field) => [field, recordingField(store, field, record)]);
  return Object.create(Object.prototype, Object.fromEntries(fields));
}
