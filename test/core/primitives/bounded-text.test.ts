import assert from 'node:assert/strict';
import { test } from 'node:test';
import { abridged, abridgedName } from '../../../src/core/primitives/bounded-text.ts';
import { nameHash } from '../../../src/core/primitives/name-hash.ts';

test('a text that is too long keeps its beginning and its command, and no half character', () => {
  assert.equal(abridged(`Writes stop${'😀'.repeat(50)}pollux show`, 25), 'Writes stop…pollux show');
});

test('long names that differ only in the middle stay different, and a name that fits is unchanged', () => {
  const around = (middle: string): string => `/orders${'x'.repeat(500)}${middle}${'x'.repeat(500)}/pay`;
  const one = abridgedName(around('1'), 40);
  assert.match(one, /^\/ordersx+…x+\/pay~[0-9a-f]{16}$/);
  assert.ok(one.length <= 40);
  assert.notEqual(one, abridgedName(around('2'), 40));
  assert.equal(abridgedName(one, 40), one);
});

test('names stay different although their 32-bit hashes collide', () => {
  const names = Array.from(
    { length: 300_000 },
    (_, number) => `${'x'.repeat(20)}${Math.imul(number, 0x9e37_79b1).toString(36)}xxxxx`,
  );
  assert.ok(new Set(names.map(nameHash)).size < names.length);
  assert.equal(new Set(names.map((name) => abridgedName(name, 24))).size, names.length);
});
