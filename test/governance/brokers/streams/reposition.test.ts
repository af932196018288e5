/** Rewinding and skipping a consumer group on real servers, also under a running member of the SDK. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { Reposition } from '../../../../src/governance/topics/reposition.ts';
import type { Handler } from '../../../../src/sdk/consuming/delivery.ts';
import { gate, RETRY, TestMember } from '../../../sdk/consuming/member-stage.ts';
import { routeAnswer, routeGroup } from '../../../sdk/fake-node.ts';
import { eventually } from '../../../support/eventually.ts';
import { changeGroup, fill, queue, readUpTo, streamsFixture } from './fixture.ts';

const range = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, at) => first + at);
const idsSeenBy = ({ seen }: TestMember): number[] => seen.map(({ id }) => Number(id));

async function billing(t: TestContext) {
  const members: TestMember[] = [];
  t.after(() => Promise.all(members.map(({ member }) => member.close(0))));
  const fixture = await streamsFixture(t, ['user w-1 on nopass ~* +@all']);
  const { a, port, topic } = fixture;
  const ask = (direction: Reposition['direction'], to: Reposition['to'], isPlan = false) =>
    port.reposition([topic()], { direction, to, isPlan, consumerGroup: 'billing' });
  return {
    ...fixture,
    ask,
    move: async (...order: Parameters<typeof ask>) => {
      const done = await ask(...order);
      assert.ok(done.ok, JSON.stringify(done));
      assert.deepEqual(done.value.problems, []);
      return done.value.queues.map(({ messages, isStartRemoved }) =>
        isStartRemoved ? `${messages} left` : messages,
      );
    },
    positions: (...keys: readonly string[]) =>
      Promise.all(
        keys.map(
          async (key) =>
            /pending,(\d+),last-delivered-id,(\d+)/.exec(String(await a.xinfo('GROUPS', key)))?.[2],
        ),
      ),
    join: (order: boolean, handler: Handler): TestMember => {
      const route = routeAnswer(1, [routeGroup('a', `${a.options.host}:${a.options.port}`)], { order });
      const retry = { ...RETRY, firstRetryMs: 3_600_000, longestRetryMs: 3_600_000 };
      const member = new TestMember(() => route, { handler }, { retry });
      members.push(member);
      return member;
    },
  };
}

test('a rewind moves no queue forward, a skip none back, and a plan none at all', async (t) => {
  const { a, move, positions } = await billing(t);
  const keys = [0, 1, 2].map(queue);
  for (const key of keys) await fill(a, key, 5_000);
  await readUpTo(a, queue(0), 'billing', 4_500);
  await readUpTo(a, queue(1), 'billing', 10);
  assert.deepEqual(await move('rewind', 101, true), [4_400, 0, 0]);
  assert.deepEqual(await move('skip', 101, true), [0, 90, 100]);
  assert.deepEqual(await positions(...keys), ['4500', '10', undefined]);
  await move('rewind', 101);
  assert.deepEqual(await positions(...keys), ['100', '10', undefined]);
  await move('skip', 51);
  assert.deepEqual(await positions(...keys), ['100', '50', '50']);
  await a.xtrim(queue(0), 'MINID', 21);
  assert.deepEqual(await move('rewind', 30, true), [71, 21, 21]);
  assert.deepEqual(await move('rewind', 5), ['80 left', 46, 46]);
  await a.config('SET', 'maxmemory', 1);
  assert.deepEqual(await move('skip', 'now'), [4_980, 4_996, 4_996]);
  assert.deepEqual(await positions(...keys), ['5000', '5000', '5000']);
});

test('a queue that no member has claimed yet moves from the start that was noted for the group', async (t) => {
  const { a, move, positions } = await billing(t);
  await readUpTo(a, queue(0), 'billing', 0);
  await fill(a, queue(1), 50);
  await a.hset(`${queue(1)}:owner:billing`, 'start', '40-0');
  await fill(a, queue(2), 50);
  await a.hset(`${queue(2)}:owner:billing`, 'start', '0');
  assert.deepEqual(await move('skip', 21), [0, 0, 20]);
  assert.deepEqual(await positions(queue(1)), [undefined]);
  assert.deepEqual(await move('rewind', 21), [0, 20, 0]);
  assert.deepEqual(await positions(queue(1)), ['20']);
});

test('an unknown group or a master that is down changes nothing, and missing slaves are reported', async (t) => {
  const { a, node, serverB, ask, positions } = await billing(t);
  await fill(a, queue(0), 10);
  assert.match(JSON.stringify(await ask('skip', 'now')), /unknownConsumerGroup/);
  await readUpTo(a, queue(0), 'billing', 0);
  changeGroup(node, 'orders-a', ({ syncSets }) => ({
    syncSets: syncSets.map((set) => ({ ...set, rule: { kind: 'anyOf', k: 1 } })),
  }));
  assert.match(JSON.stringify(await ask('skip', 3)), /too few slaves have confirmed/);
  await serverB.stop();
  assert.match(JSON.stringify(await ask('skip', 'now')), /brokerUnreachable/);
  assert.deepEqual(await positions(queue(0)), ['2']);
});

test('an idle member of an ordered queue gets the messages again, once and in order, with the one that had failed', async (t) => {
  const { a, move, join } = await billing(t);
  await fill(a, queue(0), 50);
  let isRepaired = false;
  const member = join(true, ({ id }) => assert.ok(isRepaired || id !== '30'));
  await eventually('the failure is recorded', async () => {
    const [oldest] = await a.xpending(queue(0), 'billing', '-', '+', 1);
    assert.match(String(oldest), /^30-0,.*,3$/);
  });
  isRepaired = true;
  await move('rewind', 11);
  await member.sees(70);
  assert.deepEqual(idsSeenBy(member), [...range(1, 30), ...range(11, 50)]);
  assert.deepEqual(new Set(member.seen.map(({ attempt }) => attempt)), new Set([1]));
});

test('a skip settles fetched and failed messages, and their trimming is no loss to the member', async (t) => {
  const { a, move, join } = await billing(t);
  await fill(a, queue(0), 500);
  const slow = gate();
  const member = join(true, ({ id }) => (id === '20' ? slow.opened : undefined));
  await member.sees(20);
  await eventually('19 is acknowledged', async () => (await a.xpending(queue(0), 'billing'))[1] === '20-0');
  assert.deepEqual(await move('skip', 401), [381]);
  await a.xtrim(queue(0), 'MINID', 401);
  await eventually('the handler is told', () => member.seen[19]?.signal.aborted === true);
  slow.open();
  await member.sees(120);
  assert.deepEqual(idsSeenBy(member), [...range(1, 20), ...range(401, 500)]);
  assert.deepEqual(member.detailsOf('messagesTrimmed'), []);
});

test('after a rewind to the start, only messages that are trimmed later count as lost', async (t) => {
  const { a, move, join } = await billing(t);
  await fill(a, queue(0), 50);
  const member = join(false, () => undefined);
  await member.sees(50);
  await eventually('all is acknowledged', async () => (await a.xpending(queue(0), 'billing'))[0] === 0);
  await a.xtrim(queue(0), 'MINID', 21);
  member.suspend();
  assert.deepEqual(await move('rewind', 'earliest'), ['30 left']);
  await a.xtrim(queue(0), 'MINID', 26);
  member.resume();
  await member.sees(75);
  assert.deepEqual(idsSeenBy(member).slice(50), range(26, 50));
  assert.match(member.detailsOf('messagesTrimmed').join(), /^5 messages were/);
});
