import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FairQuota, takeFairly } from '../../../src/core/primitives/fair-limits.ts';

/** The first letter of an entry names its party. */
const partyOf = (entry: string): string => entry.charAt(0);

test('a list that is too long is cut at the party that has the most, and keeps its order', () => {
  const items = ['a1', 'a2', 'a3', 'a4', 'a5', 'b1', 'c1', 'c2', 'c3'];
  assert.deepEqual(takeFairly(items, 9, partyOf), items);
  assert.deepEqual(takeFairly(items, 5, partyOf), ['a1', 'a2', 'b1', 'c1', 'c2']);
  assert.deepEqual(takeFairly(items.slice(0, 5), 3, partyOf), ['a1', 'a2', 'a3']);
});

test('large items do not win a larger share', () => {
  const items = ['a-large', 'a-large', 'b1', 'b2', 'b3'];
  const taken = takeFairly(items, 14, partyOf, (item) => item.length);
  assert.deepEqual(taken, ['a-large', 'b1', 'b2', 'b3']);
});

test('one party may fill a quota, and gives up its newest entries until the shares are equal', () => {
  const quota = new FairQuota<string>(5);
  const admit = (entry: string): string => {
    const evictions = quota.evictionsFor(partyOf(entry));
    if (evictions === null) return 'refused';
    for (const evicted of evictions) quota.delete(evicted);
    quota.set(entry, partyOf(entry));
    return evictions.join();
  };
  assert.deepEqual(['a1', 'a2', 'a3', 'a4', 'a5', 'a6'].map(admit), ['', '', '', '', '', 'refused']);
  assert.deepEqual(['b1', 'b2', 'b3', 'a4', 'c1'].map(admit), ['a5', 'a4', 'refused', 'refused', 'a3']);
  assert.equal(quota.used, 5);
});

test('an entry counts with its present size, for its present party', () => {
  const quota = new FairQuota<string>(100);
  quota.set('first', 'a', 10);
  quota.set('second', 'a', 10);
  quota.set('first', 'a', 80);
  assert.deepEqual(quota.evictionsFor('b', 30), ['second', 'first']);
  quota.set('first', 'b', 80);
  assert.equal(quota.evictionsFor('b', 30), null);
  assert.equal(quota.used, 90);
});

test('an entry that has gone is never evicted', () => {
  const quota = new FairQuota<string>(8);
  for (const entry of ['a1', 'a2', 'a3', 'a4', 'a5', 'a6', 'a7', 'a8']) quota.set(entry, 'a');
  for (const entry of ['a7', 'a1', 'a6']) quota.delete(entry);
  assert.deepEqual(quota.evictionsFor('b', 2, 5), ['a8', 'a5']);
});

test("a client that claims many parties' names evicts nothing within a protected share", () => {
  const quota = new FairQuota<string>(80);
  const evicted: string[] = [];
  const admit = (entry: string, party: string): void => {
    const evictions = quota.evictionsFor(party);
    if (evictions === null) return;
    for (const one of evictions) quota.delete(one);
    evicted.push(...evictions);
    quota.set(entry, party);
  };
  for (let number = 0; number < 10; number += 1) admit(`real-${number}`, 'victim');
  for (let number = 0; number < 70; number += 1) admit(`forged-${number}`, 'victim');
  for (let number = 0; number < 1_000; number += 1) admit(`other-${number}`, `party-${number}`);
  assert.equal(evicted.length, 70);
  assert.ok(evicted.every((entry) => entry.startsWith('forged')));
});
