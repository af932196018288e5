/** Three nodes share one replicated queue. The tests check what the operators' receiver gets, and from whom. */
import { STANDBY_TIMES } from '../../../src/core/alerts/paging-times.ts';
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Alert } from '../../../src/core/alerts/board.ts';
import { aboutGroup } from '../../../src/core/alerts/subject.ts';
import { callKey, NoticeWatch, nextCalls, OPERATORS } from '../../../src/core/applications/notices.ts';
import { StandbyPager } from '../../../src/core/applications/standby-pager.ts';
import { nodeName, parseGroupKey } from '../../../src/core/primitives/identifiers.ts';
import { NOTIFICATION_LIMITS } from '../../../src/core/state/applications/notifications.ts';
import { alertOf } from '../../support/alerts.ts';
import { ledgerWith } from './owner-fixture.ts';

const LEADER = nodeName('a');
const NODES = [LEADER, nodeName('b'), nodeName('w')].map((node) => ({ node, state: 'up' }));
const full = alertOf('masterFull', aboutGroup(parseGroupKey('main/orders')), 'Writes are refused.', 0);

class PagedTier {
  readonly ledger = ledgerWith({});
  readonly pagers = new Map(NODES.map(({ node }) => [node, new StandbyPager()]));
  /** The keys of all calls that the receiver has got. */
  readonly keys = new Set<string>();
  now = { monotonicMs: 0, wallMs: 0 };
  readonly #watch = new NoticeWatch(this.now, true);
  alerts: Alert[] = [];
  reachReceiver = ['a', 'b', 'w'];
  withoutMajority: string[] = [];
  leaderQueues = true;
  lastIndex = 7;

  /** Returns what the receiver gets in this time. */
  run(seconds: number): string[] {
    return Array.from({ length: seconds }, () => this.#second()).flat();
  }

  queued() {
    return nextCalls(this.ledger.store, this.now.wallMs, () => this.alerts).get(OPERATORS) ?? [];
  }

  #second(): string[] {
    const wallMs = this.now.wallMs + 1_000;
    const { ledger, alerts, lastIndex } = this;
    const state = ledger.store;
    this.now = { monotonicMs: wallMs, wallMs };
    const { raised, cleared, dropped } = this.#watch.compare(state, alerts, this.now);
    if (this.leaderQueues) ledger.accept({ type: 'notice.queue', raised, cleared, dropped, wallMs });
    return [...this.pagers].flatMap(([self, pager]) => {
      const isCurrent = !this.withoutMajority.includes(self);
      const nodeAlerts = isCurrent ? [] : [{ name: 'noMajority', message: `${self} hears no majority.` }];
      const nodes = { self, nodes: NODES };
      const view = { state, leader: LEADER, lastIndex, isCurrent, nodes, alerts, nodeAlerts, gapMs: 0 };
      const calls = [...(self === LEADER ? this.queued() : []), ...pager.calls(view, this.now)];
      if (!this.reachReceiver.includes(self)) return [];
      pager.delivered(calls, state, this.now);
      for (const call of calls) {
        this.keys.add(callKey(call));
        ledger.apply({ type: 'notice.delivered', id: call.notice.id, event: call.event });
      }
      return calls.map(({ event, notice }) => `${self} ${event} ${notice.name}`);
    });
  }
}

for (const [reachReceiver, seconds] of [
  [['a', 'b', 'w'], 1],
  [['b', 'w'], 5],
  [['w'], 9],
] as const)
  test(`if ${reachReceiver.join(', ')} can reach the receiver, only the first of them calls`, () => {
    const tier = new PagedTier();
    tier.reachReceiver = [...reachReceiver];
    tier.alerts = [full];
    assert.deepEqual(tier.run(seconds), [`${reachReceiver[0]} raised masterFull`]);
    assert.deepEqual(tier.run(60), []);
    tier.alerts = [];
    assert.deepEqual(tier.run(60), [`${reachReceiver[0]} cleared masterFull`]);
  });

test('nodes without a majority page under one key, and a later loss has another', () => {
  const tier = new PagedTier();
  tier.withoutMajority = ['b', 'w'];
  assert.deepEqual(tier.run(10), []);
  assert.deepEqual(tier.run(60), ['b raised noMajority', 'w raised noMajority']);
  assert.equal(tier.keys.size, 1);
  tier.withoutMajority = [];
  assert.deepEqual(tier.run(5), ['b cleared noMajority', 'w cleared noMajority']);
  tier.lastIndex += 1;
  tier.withoutMajority = ['w'];
  assert.deepEqual(tier.run(10), []);
  assert.deepEqual(tier.run(1), ['w raised noMajority']);
  assert.equal(tier.keys.size, 3);
});

test('the first node of a new tier pages nobody while it waits for the others', () => {
  const tier = new PagedTier();
  tier.lastIndex = 0;
  tier.withoutMajority = ['a'];
  assert.deepEqual(tier.run(60), []);
});

test('a critical alert that the leader does not queue is paged and cleared all the same', () => {
  const tier = new PagedTier();
  tier.run(STANDBY_TIMES.caughtUpMs / 1_000);
  tier.leaderQueues = false;
  tier.reachReceiver = ['b', 'w'];
  tier.alerts = [full];
  assert.deepEqual(tier.run(25), ['b raised masterFull', 'w raised masterFull']);
  assert.equal(tier.keys.size, 1);
  tier.alerts = [];
  assert.deepEqual(tier.run(20), ['b cleared masterFull', 'w cleared masterFull']);
});

test('a copy that arrives after its alert was cleared is cleared again', () => {
  const tier = new PagedTier();
  tier.reachReceiver = ['b'];
  tier.alerts = [full];
  tier.run(1);
  const slow = tier.queued();
  tier.alerts = [];
  assert.deepEqual(tier.run(10), ['b raised masterFull', 'b cleared masterFull']);
  tier.reachReceiver = ['a', 'b'];
  tier.pagers.get(LEADER)?.delivered(slow, tier.ledger.store, tier.now);
  assert.deepEqual(tier.run(10), ['a cleared masterFull']);
});

test('a queue that is full of warnings neither keeps a page out nor delays it', () => {
  const tier = new PagedTier();
  tier.reachReceiver = [];
  tier.alerts = Array.from({ length: NOTIFICATION_LIMITS.noticesPerApplication }, (_, at) =>
    alertOf('degraded', aboutGroup(parseGroupKey(`main/group-${at}`)), 'One copy.', 0),
  );
  tier.run(50);
  tier.alerts.unshift(full);
  tier.reachReceiver = ['a'];
  assert.equal(tier.run(1)[0], 'a raised masterFull');
});
