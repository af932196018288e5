import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  clusterName,
  groupKey,
  groupName,
  type ReplicaId,
} from '../../../src/core/primitives/identifiers.ts';
import type { BrokerGroup } from '../../../src/core/state/state.ts';
import {
  DELAYED_PER_GROUP,
  RECONNECTED_AFTER_MS,
  RESUBSCRIBED_AFTER_MS,
  SwitchNotices,
} from '../../../src/sentinel/events/switch-notices.ts';
import { first, groupWith, NAME, second, third } from './group-life.ts';

/** `step` gives the next state of the group, and returns the moves that were announced, as `FROM>TO` by server id. */
function noticed(t: TestContext, hasClosedConnections: boolean, isLeader = true) {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const life = groupWith();
  let known = life.group();
  const idAt = (port: string | undefined) =>
    known.replicas.find(({ endpoints }) => endpoints.client.endsWith(`:${port}`))?.id;
  const told: string[] = [];
  const notices = new SwitchNotices({
    isLeader: () => isLeader,
    hasClosedConnections: () => hasClosedConnections,
    detectorsNow:
      () =>
      ({ payload }) =>
        told.push([2, 4].map((at) => idAt(payload.split(' ')[at])).join('>')),
  });
  const step = (group: BrokerGroup): string[] => {
    notices.follow(NAME, known, group);
    known = group;
    return told.splice(0);
  };
  const planned = (preferred: ReplicaId): BrokerGroup => {
    const group = life.fence('switchover');
    assert.ok(group.phase.kind === 'fencing');
    return { ...group, phase: { ...group.phase, preferred } };
  };
  const failOver = (to: ReplicaId, epoch: number): string[] =>
    [
      step(life.fence('masterLost', epoch)),
      step(life.promote(to, [first], epoch)),
      step(life.activate(epoch)),
    ].flat();
  return { ...life, step, planned, failOver, told, notices };
}

test('a planned move is announced once, as it begins', (t) => {
  const { step, planned, promote, activate, told } = noticed(t, true);
  assert.deepEqual(step(planned(second)), [`${first}>${second}`]);
  assert.deepEqual([step(promote(second, [third])), step(activate())], [[], []]);
  t.mock.timers.tick(RECONNECTED_AFTER_MS);
  assert.deepEqual(told, []);
});

test('an announcement is corrected if another server is promoted', (t) => {
  const { step, planned, promote, activate } = noticed(t, true);
  step(planned(second));
  assert.deepEqual([step(promote(third, [second])), step(activate())], [[`${second}>${third}`], []]);
});

test('the successor of a frozen master is announced at once', (t) => {
  const { step, fence, promote, activate } = noticed(t, false);
  const steps = [step(fence('masterLost')), step(promote(second, [third])), step(activate())];
  assert.deepEqual(steps, [[], [], [`${first}>${second}`]]);
});

test('the successor of a dead master is announced once its clients have reconnected', (t) => {
  const { step, fence, promote, activate, told } = noticed(t, true);
  assert.deepEqual([step(fence('masterLost')), step(promote(second, [third])), step(activate())].flat(), []);
  t.mock.timers.tick(RECONNECTED_AFTER_MS);
  assert.deepEqual(told, [`${first}>${second}`]);
});

test('moves that closely follow another one are announced once all clients have reconnected', (t) => {
  const { step, planned, promote, activate, told, notices, group } = noticed(t, true);
  const key = groupKey(clusterName('main'), groupName('other'));
  const before = group();
  const fencing = planned(second);
  const beginOtherMove = (): void => notices.follow('other', { ...before, key }, { ...fencing, key });
  beginOtherMove();
  assert.equal(told.splice(0).length, 1);
  assert.deepEqual([step(fencing), step(promote(second, [third])), step(activate())].flat(), []);
  t.mock.timers.tick(RECONNECTED_AFTER_MS - 1);
  beginOtherMove();
  t.mock.timers.tick(RECONNECTED_AFTER_MS - 1);
  assert.deepEqual(told, []);
  t.mock.timers.tick(1);
  assert.deepEqual(told, [`${first}>${second}`]);
});

test('an event keeps waiting if the next master dies too, and both come in their order', (t) => {
  const { failOver, told } = noticed(t, true);
  assert.deepEqual([failOver(second, 2), failOver(third, 3)], [[], []]);
  t.mock.timers.tick(RECONNECTED_AFTER_MS);
  assert.deepEqual(told, [`${first}>${second}`, `${second}>${third}`]);
});

test('no more events of one group wait than the limit allows', (t) => {
  const { failOver } = noticed(t, true);
  const sent = Array.from({ length: DELAYED_PER_GROUP + 1 }, (_, at) =>
    failOver(at % 2 === 0 ? second : third, at + 2).join(),
  );
  assert.deepEqual(sent, [...Array(DELAYED_PER_GROUP).fill(''), `${first}>${second}`]);
});

test('a follower announces a planned move once its clients have reconnected', (t) => {
  const { step, planned, promote, activate, told } = noticed(t, true, false);
  assert.deepEqual([step(planned(second)), step(promote(second, [third])), step(activate())].flat(), []);
  t.mock.timers.tick(RECONNECTED_AFTER_MS);
  assert.deepEqual(told, [`${first}>${second}`]);
});

test("a restored group's master is announced, and again when detectors have subscribed anew", (t) => {
  const { group, notices, told } = noticed(t, false);
  notices.appeared(NAME, group());
  notices.appeared(NAME, { ...group(), restored: { rank: 1, lineages: [], master: second } });
  for (const waitMs of [0, RESUBSCRIBED_AFTER_MS]) {
    t.mock.timers.tick(waitMs);
    t.mock.timers.tick(RECONNECTED_AFTER_MS);
    assert.deepEqual(told.splice(0), [`${second}>${first}`]);
  }
});
