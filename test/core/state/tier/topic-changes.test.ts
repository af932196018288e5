import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { must } from '../../../../src/core/primitives/assert.ts';
import { groupKey, groupName, topicName } from '../../../../src/core/primitives/identifiers.ts';
import { keyClassOf, layoutAfter, layoutText } from '../../../../src/core/primitives/queue-counts.ts';
import type { Topic } from '../../../../src/core/state/state.ts';
import {
  type NextTopicChangePhase,
  withChangeBegunAnew,
} from '../../../../src/core/state/tier/topic-changes.ts';
import { addGroup, addTopic, declared, type Ledger, MAIN } from '../ledger.ts';

const STOCK = groupKey(MAIN, groupName('stock'));
const named = { cluster: MAIN, name: topicName('created'), wallMs: 1 };
const abort = { type: 'queueChange.abort', ...named, by: 'o' } as const;
const begin = {
  type: 'queueChange.begin',
  ...named,
  by: 'o',
  to: [{ group: STOCK, readQueues: 2, writeQueues: 2 }],
} as const;

const topicOf = (ledger: Ledger) => must(ledger.store.topics.get('main/created'), 'the topic');
const queuesOf = (ledger: Ledger): string => layoutText(topicOf(ledger).queues).replaceAll('main/', '');
const advance = (ledger: Ledger, to: NextTopicChangePhase) =>
  ({
    type: 'queueChange.advance',
    ...named,
    to,
    sinceIndex: topicOf(ledger).change?.sinceIndex ?? 0,
  }) as const;
const moving = (): Ledger => declared().accept(addGroup('stock', 9_000), addTopic(), begin);
const layout = (counts: Record<string, number>) =>
  Object.entries(counts).map(([group, count]) => ({ group, readQueues: count, writeQueues: count }));

test('old and new queues are read in every phase, and at most one of them is written', () => {
  const ledger = moving();
  ledger.refuse(begin, 'busy');
  assert.equal(queuesOf(ledger), 'orders=4 stock=2/0');
  assert.equal(queuesOf(ledger.accept(advance(ledger, 'sealing'))), 'orders=4/0 stock=2/0');
  const late = advance(ledger, 'preparing');
  assert.equal(queuesOf(ledger.accept(advance(ledger, 'draining'))), 'orders=4/0 stock=2');
  ledger.refuse(late, 'stale');
  assert.equal(layoutText(withChangeBegunAnew(topicOf(ledger)).queues), 'main/orders=4 main/stock=2/0');
  assert.equal(queuesOf(ledger.accept(advance(ledger, 'finished'))), 'stock=2');
  assert.equal(topicOf(ledger).change, undefined);
});

test('an abort ends a change at once only while the new queues have taken no writes', () => {
  assert.equal(queuesOf(moving().accept(abort)), 'orders=4');
  const ledger = moving();
  ledger.accept(advance(ledger, 'draining'), abort).refuse(advance(ledger, 'finished'), 'stale');
  assert.equal(queuesOf(ledger.accept(advance(ledger, 'reversed'), abort)), 'stock=2 orders=4/0');
  ledger.accept(advance(ledger, 'draining'));
  assert.equal(queuesOf(ledger.accept(advance(ledger, 'finished'))), 'orders=4');
});

test('a move divides the queues that leave among the targets, and keeps their total', () => {
  const after = (from: string | null, ...to: string[]): string => {
    const result = layoutAfter(layout({ a: 5, b: 2 }), { kind: 'move', from, to });
    return result.ok ? layoutText(result.value) : result.refusal.code;
  };
  assert.equal(after(null, 'c', 'd'), 'c=4 d=3');
  assert.equal(after(null, 'b'), 'b=7');
  assert.equal(after('a', 'b', 'c'), 'b=5 c=2');
  assert.equal(after('b', 'c', 'd', 'e'), 'a=5 c=1 d=1');
  assert.deepEqual(
    [after('a', 'a'), after('x', 'a'), after(null, 'c', 'c')],
    ['invalidRequest', 'invalidRequest', 'duplicateName'],
  );
});

test('the old and the new queue of any key are of one class', () => {
  const counts = fc.record({ b: fc.integer({ min: 1, max: 9 }), a: fc.integer({ min: 0, max: 9 }) });
  const queueOf = ({ a, b }: { a: number; b: number }, hash: number) =>
    hash % (a + b) < a ? { group: 'a', queue: hash % (a + b) } : { group: 'b', queue: (hash % (a + b)) - a };
  fc.assert(
    fc.property(counts, counts, fc.nat(), (from, to, hash) => {
      const change = { from: layout(from), to: layout(to) };
      assert.equal(
        keyClassOf(change, 'from', queueOf(from, hash)),
        keyClassOf(change, 'to', queueOf(to, hash)),
      );
    }),
  );
  assert.equal(
    keyClassOf({ from: layout({ a: 2 }), to: layout({ a: 8 }) }, 'to', { group: 'a', queue: 5 }),
    1,
  );
});

test('a finished change records the groups that it left, and since when the topic is complete, from level 10 on', () => {
  const finished = (featureLevel: number, to: Topic['queues']) => {
    const ledger = declared().accept(addGroup('stock', 9_000), addTopic(), { ...begin, to });
    ledger.store.featureLevel = featureLevel;
    const { leftGroups, completeSinceWallMs } = topicOf(ledger.accept(advance(ledger, 'finished')));
    return [leftGroups, completeSinceWallMs];
  };
  const onOrders = (count: number) => [
    { group: groupKey(MAIN, groupName('orders')), readQueues: count, writeQueues: count },
  ];
  assert.deepEqual(finished(10, begin.to), [['main/orders'], 1]);
  assert.deepEqual(finished(10, onOrders(2)), [undefined, 1]);
  assert.deepEqual(finished(10, onOrders(8)), [undefined, undefined]);
  assert.deepEqual(finished(9, begin.to), [undefined, undefined]);
});
