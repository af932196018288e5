import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type RebalanceMember, rebalance } from '../../../src/core/sessions/rebalance.ts';
import type { Topic } from '../../../src/core/state/state.ts';
import { queueKey, setsOf } from '../../../src/core/streams/session-messages.ts';
import { fakeNode, must } from '../../http/fake-node.ts';
import { cluster, topicAdd } from './fixture.ts';

function tierWith(sizes: readonly (readonly [number, number])[], more: Partial<Topic> = {}) {
  const node = fakeNode();
  const topics = sizes.map((size, number) => {
    must(node.apply(topicAdd(`t${number}`, size, more)));
    return `t${number}`;
  });
  const member = (id: string, other: Partial<RebalanceMember> = {}): RebalanceMember => ({
    id,
    idc: 'idc-a',
    topics,
    allocationRule: 2,
    hasSession: true,
    previous: [],
    ...other,
  });
  const assignTo = (members: readonly RebalanceMember[]) => {
    const assigned = rebalance(node.store, cluster, members);
    const holdings = members.map(({ id }) => assigned.shares.get(id) ?? []);
    const after = members.map((one, at) => ({ ...one, previous: setsOf(holdings[at] ?? []) }));
    return { ...assigned, holdings, after, counts: holdings.map(({ length }) => length) };
  };
  return { topics, member, assignTo };
}

const anySizes = fc.array(fc.tuple(fc.integer({ min: 1, max: 9 }), fc.nat(9)), {
  minLength: 1,
  maxLength: 20,
});
const spread = (counts: readonly number[]): number => Math.max(...counts) - Math.min(...counts);

test('a join moves only the smallest even share, and a leave moves nothing of the others', () => {
  const property = fc.property(
    anySizes,
    fc.array(fc.option(fc.nat(), { freq: 2 }), { maxLength: 20 }),
    (sizes, steps) => {
      const { member, assignTo } = tierWith(sizes);
      const total = sizes.flat().reduce((sum, count) => sum + count);
      let members: readonly RebalanceMember[] = assignTo([member('first')]).after;
      for (const [number, leaver] of steps.entries()) {
        const joins = leaver === null || members.length === 1;
        const { after, counts, moved } = assignTo(
          joins ? [...members, member(`m${number}`)] : members.toSpliced(leaver % members.length, 1),
        );
        assert.equal(moved, joins ? Math.floor(total / after.length) : 0);
        assert.ok(spread(counts) <= 1);
        members = after;
      }
    },
  );
  fc.assert(property, { seed: 1 });
});

test('by both rules a queue has one subscriber, a near one if possible, and a second rebalance moves nothing', () => {
  const anyMember = fc.record({
    idc: fc.constantFrom('idc-a', 'idc-b', null),
    skips: fc.array(fc.nat(5)),
    hasSession: fc.boolean(),
  });
  const property = fc.property(
    anySizes,
    fc.array(anyMember),
    fc.constantFrom(1, 2),
    (sizes, drawn, allocationRule) => {
      const { topics, member, assignTo } = tierWith(sizes);
      const all = drawn.map(({ skips, ...rest }, at) =>
        member(`m${at}`, {
          ...rest,
          allocationRule,
          topics: topics.filter((_, number) => !skips.includes(number)),
        }),
      );
      const { after, holdings } = assignTo([...assignTo(all.slice(0, 2)).after, ...all.slice(2)]);
      const read = sizes.filter((_, number) => all.some((one) => one.topics.includes(`t${number}`)));
      assert.equal(new Set(holdings.flat().map(queueKey)).size, holdings.flat().length);
      assert.equal(
        holdings.flat().length,
        read.flat().reduce((sum, count) => sum + count, 0),
      );
      for (const owner of after) {
        for (const { topic, group } of owner.previous) {
          const idc = group.replace('orders', 'idc');
          assert.ok(owner.topics.includes(topic));
          assert.ok(owner.idc === idc || !all.some((one) => one.idc === idc && one.topics.includes(topic)));
        }
      }
      assert.equal(assignTo(after.toReversed()).moved, 0);
    },
  );
  fc.assert(property, { seed: 1, numRuns: 300 });
});

test('the newest rule that all members know is used', () => {
  const { member, assignTo } = tierWith(Array(6).fill([1, 0]));
  const withRule = (allocationRule: number) =>
    assignTo([member('a', { allocationRule: 9 }), member('b', { allocationRule })]);
  assert.deepEqual([withRule(1).allocationRule, withRule(1).counts], [1, [6, 0]]);
  assert.deepEqual([withRule(9).allocationRule, withRule(9).counts], [2, [3, 3]]);
});

test('a newcomer gets a part of each topic', () => {
  const { member, assignTo } = tierWith(Array(3).fill([4, 0]));
  const { after } = assignTo([...assignTo([member('a')]).after, member('b')]);
  assert.deepEqual(
    after[1]?.previous.map(({ queues }) => queues.length),
    [2, 2, 2],
  );
});

test('a strict topic is not read from another IDC, and a write-only one not at all', () => {
  for (const allocationRule of [1, 2]) {
    const { member, assignTo } = tierWith([[3, 2]], { near: 'strict' });
    const members = [member('a', { allocationRule })];
    assert.deepEqual([assignTo(members).counts, assignTo(members).unread], [[3], 2]);
    assert.deepEqual(tierWith([[3, 2]], { permission: 'write' }).assignTo(members).counts, [0]);
  }
});
