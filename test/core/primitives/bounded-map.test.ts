import assert from 'node:assert/strict';
import { it } from 'node:test';
import { BoundedMap } from '../../../src/core/primitives/bounded-map.ts';

it('evicts the entry that was set longest ago, and nothing for a key that it has', () => {
  const map = new BoundedMap<string, number>(2);
  map.set('a', 1).set('b', 2).set('a', 3);
  assert.deepEqual(Object.fromEntries(map), { a: 3, b: 2 });
  map.get('b');
  map.set('c', 4);
  assert.deepEqual(Object.fromEntries(map), { a: 3, c: 4 });
});
