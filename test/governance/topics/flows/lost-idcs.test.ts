import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BROKER_KINDS } from '../../../../src/core/primitives/broker-kinds.ts';
import { TAKEOVER_TEXTS } from '../../../../src/governance/topics/flows/lost-idcs.ts';
import type { Reading, ReadingMember } from '../../../../src/governance/topics/readings.ts';
import { Traffic } from './fixture.ts';

const LOST: ReadingMember = { member: 'worker-1', idc: 'idc-a' };
const SURVIVOR: ReadingMember = { member: 'worker-2', idc: 'idc-b' };
const UNPLACED: ReadingMember = { member: 'stock-1', idc: null };

/** Queue 0 stalls, while a member in idc-b goes on reading queue 1. */
function stalled(
  kind: Reading['kind'],
  member: ReadingMember,
  readers: ReadingMember[] | null = [member],
): Traffic {
  const traffic = new Traffic('S1');
  traffic.kind = kind;
  traffic.members = [member, SURVIVOR];
  Object.assign(traffic.queues[0], { reads: 0, readers });
  traffic.queues[1].readers = [SURVIVOR];
  return traffic;
}

for (const kind of BROKER_KINDS)
  test(`on ${kind}, the owner hears that a queue waits for a lost IDC, and what happens next`, () => {
    // A lost consumer of RocketMQ cannot report its queues.
    const traffic = stalled(kind, LOST, kind === 'rocketmq' ? null : [LOST])
      .run(5)
      .loseIdcA()
      .run(120);
    const { cause, lostIdc, queues, history } = traffic.flow;
    assert.deepEqual(
      [cause, lostIdc, queues.map((one) => one.lostIdc)],
      ['noReader', 'idc-a', ['idc-a', undefined]],
    );
    assert.ok(history.every((point) => point.cause !== 'stuck'));
    assert.deepEqual(traffic.raised, ['backlogTooOld']);
    const message = traffic.alerts[0]?.message ?? '';
    assert.match(
      message,
      /Cause: waiting for the lost IDC idc-a \(nothing acknowledged .* queue 0 on orders-a/,
    );
    assert.ok(message.includes(TAKEOVER_TEXTS[kind]), message);
    assert.equal(traffic.set({ reads: 100 }).run(30).flow.causeText, 'keeping up');
  });

test('a reader whose IDC is unknown is neither blamed nor said to be lost', () => {
  const traffic = stalled('kafka', UNPLACED).loseIdcA().run(120);
  assert.equal(traffic.flow.cause, 'unknown');
  assert.match(traffic.alerts[0]?.message ?? '', /Cause: possibly waiting for the lost IDC idc-a/);
});

test('a lost IDC excuses no survivor, no earlier stall, and no member that outlasts the timeouts', () => {
  const cases = [
    stalled('rocketmq', LOST, [SURVIVOR]).loseIdcA().run(60),
    stalled('rocketmq', LOST).run(60).loseIdcA().run(20),
    stalled('rocketmq', LOST).loseIdcA().run(190),
  ];
  for (const { flow } of cases) assert.match(flow.causeText, /^its reader is stuck [^;]*$/);
});

test('a group that ran only in the lost IDC is promised no takeover', () => {
  const traffic = new Traffic('S1').set({ reads: 0 }).loseIdcA().run(60);
  assert.match(traffic.flow.causeText, /all members were there, so start consumers in another IDC/);
  assert.match(
    traffic.stopConsumers().run(600).flow.causeText,
    /no member; idc-a was lost .* in another IDC/,
  );
});

test('a group that stopped long before or after the loss is not told of it', () => {
  const before = new Traffic().stopConsumers().run(100).loseIdcA().run(10);
  const after = new Traffic().loseIdcA().run(300).stopConsumers().run(30);
  for (const { flow } of [before, after]) assert.doesNotMatch(flow.causeText, /lost/);
});

test('a master that cannot be sampled is said to be in the lost IDC', () => {
  const traffic = new Traffic().loseIdcA();
  traffic.problem = 'no answer';
  assert.match(traffic.run(20).flow.causeText, /no current sample of orders-a; idc-a was lost/);
});
