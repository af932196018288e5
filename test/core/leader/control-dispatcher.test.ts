import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Lateness } from '../../../src/core/detection/lateness.ts';
import { createControlDispatcher } from '../../../src/core/leader/control-dispatcher.ts';
import { type NodeName, nodeName, term } from '../../../src/core/primitives/identifiers.ts';
import type { ControlOutcome } from '../../../src/core/promotion/control.ts';
import { FIRST_ACCOUNTS } from '../../support/first-accounts.ts';
import { KEY } from '../failover/redis/adopted-group.ts';
import { A2, addressOf, M } from '../failover/redis/fake-servers.ts';

const where = (replica = M) =>
  ({ ref: { group: KEY, replica }, address: addressOf(replica), broker: 'redis' }) as const;
const at = (nowMs: number, via: NodeName | null = null) =>
  ({ term: term(3), nowMs, via, phaseKey: 'active:1' }) as const;
const RESUME = { kind: 'resumeWrites' } as const;
const DONE: ControlOutcome = { kind: 'done', report: null };
const OTHER = nodeName('pollux-b');

function newDispatcher(watchOnly = false) {
  let last = 0;
  const takeId = () => {
    last += 1;
    return last;
  };
  const dispatcher = createControlDispatcher({
    accountsOf: () => FIRST_ACCOUNTS,
    takeId,
    elapsed: new Lateness().elapsed,
    isWatchOnly: () => watchOnly,
  });
  const result = (steerId: number, replica = M) =>
    ({ steerId, term: term(3), ref: where(replica).ref, outcome: DONE }) as const;
  return { dispatcher, result };
}

test('one action is out for each server, and its result is handed out once, with what asked for it', () => {
  const { dispatcher, result } = newDispatcher();
  const effect = dispatcher.issue(where(), RESUME, at(0));
  assert.ok(effect?.kind === 'steer' && effect.request.term === 3);
  assert.equal(dispatcher.issue(where(), RESUME, at(1)), null);
  assert.notEqual(dispatcher.issue(where(A2), RESUME, at(1)), null);
  assert.equal(dispatcher.take(result(9)), null);
  const done = dispatcher.take(result(1));
  assert.equal(done?.phaseKey, 'active:1');
  assert.equal(done?.outcome.kind, 'done');
  assert.equal(dispatcher.take(result(1)), null);
  assert.equal(dispatcher.isBusy(where().ref), false);
});

test('an action goes through another node where it is told to', () => {
  const { dispatcher } = newDispatcher();
  const effect = dispatcher.issue(where(), RESUME, at(0, OTHER));
  assert.ok(effect?.kind === 'send' && effect.to === OTHER && effect.message.type === 'steer');
});

test('an action without a result fails in time, and the next one goes out at once', () => {
  const { dispatcher } = newDispatcher();
  dispatcher.issue(where(), RESUME, at(0, OTHER));
  assert.deepEqual(dispatcher.expire(2_999), []);
  const [expired] = dispatcher.expire(3_000);
  assert.ok(expired?.outcome.kind === 'failed' && expired.outcome.reason === 'unreachable');
  assert.notEqual(dispatcher.issue(where(), RESUME, at(3_100)), null);
});

test('every path to a server that is taken anew gets a greater number than those before', () => {
  const { dispatcher, result } = newDispatcher();
  const path = (via: NodeName | null, replica = M): number => {
    const effect = dispatcher.issue(where(replica), RESUME, at(0, via));
    const request =
      effect?.kind === 'send' && effect.message.type === 'steer' ? effect.message.request : null;
    const issued = effect?.kind === 'steer' ? effect.request : request;
    assert.ok(issued !== null);
    dispatcher.take(result(issued.steerId, replica));
    return issued.path;
  };
  assert.deepEqual([path(null), path(null)], [0, 0]);
  const through = path(OTHER);
  assert.ok(through > 0);
  assert.equal(path(OTHER), through);
  assert.equal(path(null, A2), 0);
  const back = path(null);
  assert.ok(back > through);
  assert.ok(path(OTHER) > back);
  dispatcher.abandonAll('leadership moved');
  assert.equal(path(OTHER), 0);
});

test('whoever waits for an outcome is told when leadership moves, and late results belong to nobody', () => {
  const { dispatcher, result } = newDispatcher();
  const outcomes: ControlOutcome[] = [];
  dispatcher.issue(where(), RESUME, at(0), (outcome) => outcomes.push(outcome));
  dispatcher.issue(where(A2), RESUME, at(0));
  dispatcher.abandonAll('leadership moved');
  assert.ok(outcomes[0]?.kind === 'failed' && outcomes[0].reason === 'superseded');
  assert.equal(dispatcher.take(result(2, A2)), null);
  assert.deepEqual(dispatcher.expire(10_000), []);
});

test('of a group that is only watched nothing is asked but a look before it is taken over', () => {
  const { dispatcher } = newDispatcher(true);
  assert.throws(() => dispatcher.issue(where(), RESUME, at(0)), /watch-only: resumeWrites/);
  assert.notEqual(dispatcher.issue(where(), { kind: 'inspect' }, at(0)), null);
});

test('an action keeps the node busy until its result arrives, or until it probably waits for a silent server', () => {
  const { dispatcher, result } = newDispatcher();
  dispatcher.issue(where(), RESUME, at(0));
  dispatcher.issue(where(A2), RESUME, at(100));
  assert.equal(dispatcher.justBegun(100), 2);
  assert.equal(dispatcher.justBegun(300), 1);
  dispatcher.take(result(2, A2));
  assert.equal(dispatcher.justBegun(300), 0);
});
