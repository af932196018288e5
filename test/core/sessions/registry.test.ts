import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch, lineage, siteName } from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { SESSION_LIMITS } from '../../../src/core/sessions/limits.ts';
import { keyOf } from '../../http/fake-node.ts';
import { AUTHOR, BILLING, DECLARE_BILLING, namesOf, reportOf, topicAdd, World } from './fixture.ts';

test('replicas of one name share the queues of their IDC, and take those of an IDC that falls silent', () => {
  const world = new World();
  for (const session of ['s1', 's2']) world.join(session, {}, { member: 'worker' });
  const far = world.join('s3', { idc: 'idc-b' });
  world.run(100);
  assert.deepEqual(world.counts(), [2, 2, 4]);
  world.clients.delete(far);
  world.run(3_800);
  assert.deepEqual(world.counts(), [2, 2]);
  world.run(300);
  assert.deepEqual(world.counts(), [4, 4]);
});

test('a leave counts at once, and an overtaken report does not undo it', () => {
  const world = new World();
  world.join('stays');
  const leaver = world.join('leaves');
  world.run(100);
  world.clients.delete(leaver);
  world.report(reportOf('leaves', { sequence: 99, isLeaving: true }));
  world.report(leaver.report);
  world.run(30);
  assert.deepEqual(world.counts(), [8]);
  assert.equal(world.list().clients.length, 1);
});

test('an answer is held until its time is over, or a route of its own topics changes', () => {
  const world = new World();
  world.apply(topicAdd('local', [1, 0]));
  const clients = ['orders', 'local'].map((topic) => world.join(topic, { consumer: null, topics: [topic] }));
  const answers = (): number[] => clients.map((client) => client.answers);
  world.run(1_400);
  assert.deepEqual(answers(), [1, 1]);
  world.run(200);
  assert.deepEqual(answers(), [2, 2]);
  world.registry.applied(
    {
      type: 'group.activate',
      key: keyOf('orders-b'),
      epoch: epoch(2),
      lineage: lineage('next'),
      reinstated: false,
      wallMs: 1,
    },
    99,
  );
  world.run(60);
  assert.deepEqual(answers(), [3, 2]);
});

test('a new leader moves nothing, although members report late and in another order', () => {
  const world = new World();
  const clients = ['z', 'm', 'a'].map((session) => {
    world.run(100);
    return world.join(session);
  });
  world.run(100);
  const before = clients.map(({ reads }) => reads);
  world.registry.clear();
  world.clients.clear();
  for (const client of clients.toReversed()) {
    assert.equal(world.list().isComplete, false);
    world.clients.add(client);
    world.run(1_500);
    assert.deepEqual(
      clients.map(({ reads }) => reads),
      before,
    );
  }
  assert.ok(world.list().isComplete && clients.every(({ orders }) => orders?.consumer != null));
});

test('a stall of the leader ends no session', () => {
  const world = new World();
  world.report(reportOf('s1'));
  world.now = { ...world.now, monotonicMs: world.now.monotonicMs + 60_000 };
  world.run(100);
  assert.equal(world.list().clients.length, 1);
});

test('a paused IDC hands its queues over, and is drained once its handlers have ended', () => {
  const world = new World();
  world.apply(DECLARE_BILLING);
  const paused = world.join('a');
  world.join('b', { idc: 'idc-b' });
  world.run(100);
  const isDrained = () => world.list().clients.map(({ consumer }) => consumer?.isDrained);
  paused.isBusy = true;
  world.apply({
    type: 'consumerGroup.pause',
    ...BILLING,
    ...AUTHOR,
    scope: { kind: 'idc', idc: siteName('idc-a') },
    reason: '',
  });
  world.run(100);
  assert.deepEqual([paused.orders?.consumer?.isPaused, isDrained()], [true, [false, false]]);
  paused.isBusy = false;
  world.run(1_600);
  assert.deepEqual(
    [world.counts(), isDrained()],
    [
      [0, 8],
      [true, false],
    ],
  );
  world.apply({ type: 'consumerGroup.resume', ...BILLING, ...AUTHOR, scope: null });
  world.run(100);
  assert.deepEqual(world.counts(), [4, 4]);
});

test('a member that has not seen its pause is not drained, although it holds nothing', () => {
  const world = new World();
  world.apply(DECLARE_BILLING);
  world.report(reportOf('a'));
  world.apply({ type: 'consumerGroup.pause', ...BILLING, ...AUTHOR, scope: { kind: 'group' }, reason: '' });
  assert.equal(world.list().clients[0]?.consumer?.isDrained, false);
});

test('a strict tier names the command to both kinds of consumers, and lets them in after it', () => {
  const world = new World();
  world.apply({ type: 'consumerGroup.setUndeclared', refusesUndeclared: true, ...AUTHOR });
  const released = world.poll('old');
  world.run(2_000);
  const clients = [released, world.join('new')];
  world.run(100);
  assert.deepEqual(
    clients.map(({ refusal }) => refusal?.code),
    ['invalidRequest', 'unknownConsumerGroup'],
  );
  for (const { refusal } of clients)
    assert.match(refusal?.message ?? '', /pollux consumer-group add billing/);
  assert.deepEqual(world.counts(), [0, 0]);
  assert.deepEqual(world.list().undeclared, [{ cluster: 'default', consumerGroup: 'billing' }]);
  world.apply(DECLARE_BILLING);
  world.run(3_000);
  assert.deepEqual([world.counts(), world.list().undeclared], [[4, 4], []]);
});

test('wrong subscriptions are problems, and reading goes on', () => {
  const world = new World();
  world.apply(topicAdd('closed', [1, 1], { permission: 'write' }));
  const clients = [world.join('a'), world.join('b', { topics: ['orders', 'orders', 'none', 'closed'] })];
  world.run(100);
  assert.deepEqual(
    clients.map(({ orders }) => orders?.problems.map(({ code }) => code)),
    [['subscriptionMismatch'], ['subscriptionMismatch', 'unknownTopic', 'notPermitted']],
  );
  assert.deepEqual(world.counts(), [4, 4]);
});

test('count and bytes are bounded, producers leave room for consumers, and silence frees it', () => {
  const world = new World();
  const fill = (more: Parameters<typeof reportOf>[1], groups = 1): number => {
    let count = 0;
    while (
      count < 9_999 &&
      world.report(reportOf(`s${count}`, more, { consumerGroup: `g${count % groups}` })) === 'ok'
    )
      count += 1;
    return count;
  };
  // The consumers take the 2,000 free places, and then evict producers until both have the same number.
  assert.deepEqual([fill({ consumer: null }), fill({})], [3_000, 2_500]);
  assert.equal(world.report(reportOf('s0', { consumer: null })), 'ok');
  world.run(4_100);
  const topics = Array.from({ length: 1_024 }, (_, number) => String(number).padStart(125, 't'));
  assert.equal(fill({ topics }), SESSION_LIMITS.subscriptionsPerGroup / 1_024);
  world.run(4_100);
  assert.equal(fill({ topics }, 9), 95);
  const { clients, leftOff } = world.list();
  assert.deepEqual([clients.length, leftOff], [31, 64]);
});

test('a member is told when its queues would not fit into a report, or its group has too many', () => {
  const world = new World();
  const topics = Array.from({ length: 65 }, (_, number) => `t${number}`);
  for (const topic of topics) world.apply(topicAdd(topic, [1_024, 0]));
  const alone = world.join('a', { topics });
  world.run(50);
  assert.match(
    alone.orders?.problems.map(({ message }) => message).join() ?? '',
    /Split the group.*Start more members/,
  );
  assert.ok(alone.reads.length > 20_000 && JSON.stringify(alone.report).length < LIMITS.httpBodyBytes);
});

test('1,000 members join at once on 10,000 queues; one more moves 9 of them and wakes only their owners', (t) => {
  const world = new World();
  const topics = Array.from({ length: 10 }, (_, number) => `t${number}`);
  for (const topic of topics) world.apply(topicAdd(topic, [500, 500]));
  const measure = (what: string, forMs: number): void => {
    const before = process.cpuUsage();
    world.run(forMs);
    t.diagnostic(`${what}: ${Math.round(process.cpuUsage(before).user / 1_000)} ms of CPU`);
  };
  const clients = Array.from({ length: 1_000 }, (_, number) =>
    world.join(`s${number}`, { topics, idc: number % 2 === 0 ? 'idc-a' : 'idc-b' }),
  );
  measure('1,000 joins', 200);
  assert.deepEqual(new Set(world.counts()), new Set([10]));
  for (const client of clients) client.answers = 0;
  const newcomer = world.join('newcomer', { topics });
  measure('one more', 200);
  assert.equal(newcomer.reads.length, 9);
  assert.equal(world.registry.figures().movedQueues, 9);
  assert.equal(clients.filter(({ answers }) => answers > 0).length, 9);
  measure('3 s of reports', 3_000);
});

test('a member that claims nothing is passed over for a while, unless nobody else reads either', () => {
  const world = new World();
  let sequence = 0;
  const after = (seconds: number): string => {
    for (let second = 0; second < seconds; second += 1) {
      sequence += 1;
      world.report(reportOf('unable', { sequence }));
      world.run(1_000);
    }
    const row = world.list().clients.find(({ session }) => session === 'unable');
    return `${namesOf(row?.consumer?.assigned ?? []).length} ${row?.problems.map(({ code }) => code)}`;
  };
  assert.equal(after(20), '8 ');
  const able = world.join('able');
  assert.equal(after(2), '4 ');
  assert.equal(after(15), '0 brokerUnreachable');
  assert.equal(able.reads.length, 8);
  assert.equal(after(45), '4 ');
});
