import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ObserverReports, Portions, Relay } from '../../../src/core/detection/observer-reports.ts';
import { nodeName, term } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { at } from './evidence-fixture.ts';

const A = nodeName('pollux-a');
const B = nodeName('pollux-b');
const W = nodeName('pollux-w');

const newObserverReports = (serversKept = 10) =>
  new ObserverReports<string, 'up' | 'down'>({
    keyOf: (ref) => ref,
    reaches: (said) => said === 'up',
    serversKept,
  });
const told = (ref: string, said: 'up' | 'down', ageMs = 0) => [{ ref, said, ageMs }];

describe('vantages', () => {
  test('the newest node that reaches a server comes first, however many others hear nothing', () => {
    const observerReports = newObserverReports();
    observerReports.record(B, told('m', 'down'), at(1_000));
    observerReports.record(W, told('m', 'up', 50), at(1_000));
    assert.deepEqual(
      observerReports.reaching('m').map(({ node }) => node),
      [W],
    );
    observerReports.record(B, told('m', 'up'), at(1_000));
    assert.deepEqual(
      observerReports.reaching('m').map(({ node }) => node),
      [B, W],
    );
    assert.equal(observerReports.of('m').length, 2);
  });

  test('what is told is as old as it was when it was told', () => {
    const observerReports = newObserverReports();
    observerReports.record(B, told('m', 'up', 900), at(1_000));
    assert.equal(observerReports.reaching('m', 99).length, 1);
    assert.equal(observerReports.reaching('m', 100).length, 0);
  });

  test('the node that reached any server last is known; one whose last word is of a server that is gone is not it', () => {
    const observerReports = newObserverReports();
    assert.equal(observerReports.newest(), null);
    observerReports.record(B, told('m', 'up', 20), at(1_000));
    observerReports.record(W, told('n', 'down', 10), at(1_000));
    assert.equal(observerReports.newest()?.node, B);
  });

  test('what was told of servers that are not kept is forgotten, and so is the oldest of too many', () => {
    const observerReports = newObserverReports(2);
    for (const ref of ['m', 'n', 'm', 'o']) observerReports.record(B, told(ref, 'up'), at(1_000));
    const refs = () => observerReports.all().map(({ ref }) => ref);
    assert.deepEqual(refs(), ['m', 'o']);
    observerReports.keepOnly((ref) => ref === 'o');
    assert.deepEqual(refs(), ['o']);
  });
});

test('portions take turns until everything was told; what fits into one is told each time', () => {
  const portions = new Portions();
  const turns = Array.from({ length: 4 }, () => portions.next([1, 2, 3, 4, 5], 2));
  assert.deepEqual(turns, [[1, 2], [3, 4], [5], [1, 2]]);
  assert.deepEqual(
    [portions.next([1, 2], 2), portions.next([1, 2], 2)],
    [
      [1, 2],
      [1, 2],
    ],
  );
});

describe('relay', () => {
  const node = { leadership: { term: term(2), leader: B } };
  const order = { term: term(2) };

  test('a node acts for its leader, and for nobody else, and knows whom the result belongs to', () => {
    const relay = new Relay<number, typeof order>(node);
    assert.equal(relay.accept(A, 1, order), false, 'not the leader');
    assert.equal(relay.accept(B, 1, { term: term(1) }), false, 'a term that is over');
    assert.equal(relay.accept(B, 1, order), true);
    assert.equal(relay.finish(1)?.from, B);
    assert.equal(relay.finish(1), null, 'given back once');
  });

  test('more orders than a node carries out at once are left to the leader', () => {
    const relay = new Relay<number, typeof order>(node);
    for (let key = 0; key < LIMITS.actionsRelayed; key += 1) assert.ok(relay.accept(B, key, order));
    assert.equal(relay.accept(B, -1, order), false);
    relay.clear();
    assert.equal(relay.accept(B, -1, order), true);
  });
});

test('a report that holds is as new as the last message of its node, unless messages may have been lost', () => {
  const observerReports = newObserverReports();
  observerReports.record(B, [{ ref: 'm', said: 'up', ageMs: 0, holds: true }], at(1_000));
  observerReports.record(B, [], at(2_000));
  assert.equal(observerReports.reaching('m', 1_900).length, 1);
  assert.equal(observerReports.reaching('m', 2_100).length, 0);
  observerReports.record(B, [], at(4_000));
  assert.equal(observerReports.reaching('m', 3_900).length, 0);
});
