/** Three nodes share one replicated queue. The tests check what the operators' receiver gets, and from whom. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Alert } from '../../../src/core/alerts/board.ts';
import { aboutGroup } from '../../../src/core/alerts/subject.ts';
import {
  epoch,
  type NodeName,
  nodeName,
  parseGroupKey,
  siteName,
} from '../../../src/core/primitives/identifiers.ts';
import { STANDBY_TIMES } from '../../../src/core/primitives/paging-times.ts';
import { NOTIFICATION_LIMITS } from '../../../src/core/state/applications/notifications.ts';
import { callKey, NoticeWatch, nextCalls, OPERATORS } from '../../../src/governance/paging/notices.ts';
import { pageRecordSchema } from '../../../src/governance/paging/own-pages.ts';
import { StandbyPager, type StandbyView } from '../../../src/governance/paging/standby-pager.ts';
import { alertOf } from '../../support/alerts.ts';
import { ledgerWith } from '../applications/owner-fixture.ts';

const LEADER = nodeName('a');
const NODES = [LEADER, nodeName('b'), nodeName('w')].map((node) => ({ node, state: 'up' }));
const ORDERS = aboutGroup(parseGroupKey('main/orders'));
const full = alertOf('masterFull', ORDERS, 'Writes are refused.', 0);

const SUCCESSOR = { rank: { id: 'new', origin: 'old', epoch: epoch(9) }, provenBy: 'node b' };

class PagedTier {
  readonly ledger = ledgerWith({});
  readonly pagers = new Map(NODES.map(({ node }) => [node, new StandbyPager(null)]));
  /** The keys of all calls that the receiver has got. */
  readonly keys = new Set<string>();
  now = { monotonicMs: 0, wallMs: 0 };
  readonly #watch = new NoticeWatch(this.now, true);
  alerts: Alert[] = [];
  reachReceiver = ['a', 'b', 'w'];
  withoutMajority: string[] = [];
  leaderQueues = true;
  /** Whether the queue commits that a call was delivered. */
  recordsDeliveries = true;
  lastIndex = 7;
  replaced: string[] = [];
  down: string[] = [];
  isChat = false;
  meetPredecessor: string[] = [];
  /** The open incidents, under keys that include the tier, as at PagerDuty. */
  readonly open = new Set<string>();

  constructor() {
    this.ledger.store.tierId = 'old';
    this.ledger.store.members.clear();
    for (const { node } of NODES) this.admit(node, 0);
  }

  admit(name: string, sinceIndex: number): void {
    const site = siteName(`site-${name}`);
    this.ledger.store.members.set(nodeName(name), { name: nodeName(name), site, httpUrl: '', sinceIndex });
  }

  restart(name: string): void {
    const saved = JSON.stringify(this.pagers.get(nodeName(name))?.record());
    this.pagers.set(nodeName(name), new StandbyPager(pageRecordSchema.parse(JSON.parse(saved))));
  }

  /** An orderly stop, which takes as long as the node asks for. */
  stop(name: string): void {
    while (this.pagers.get(nodeName(name))?.stop(this.viewOf(nodeName(name)), this.now)) this.run(1);
    this.down.push(name);
  }

  viewOf(self: NodeName): StandbyView {
    const isCutOff = this.withoutMajority.includes(self);
    const names = this.replaced.includes(self) ? ['tierReplaced'] : isCutOff ? ['noMajority'] : [];
    const isHeard = (node: string) =>
      !this.down.includes(node) && this.withoutMajority.includes(node) === isCutOff;
    return {
      state: this.ledger.store,
      leader: LEADER,
      lastIndex: this.lastIndex,
      isCurrent: names.length === 0,
      meetsPredecessor: this.meetPredecessor.includes(self),
      nodes: { self, nodes: NODES.map(({ node }) => ({ node, state: isHeard(node) ? 'up' : 'silent' })) },
      alerts: this.alerts,
      nodeAlerts: names.map((name) => ({ name, message: `${self} has a problem.` })),
      gapMs: 0,
      isChat: this.isChat,
    };
  }

  /** Returns what the receiver gets in this time. */
  run(seconds: number): string[] {
    return Array.from({ length: seconds }, () => this.#second()).flat();
  }

  queued() {
    return nextCalls(this.ledger.store, this.now.wallMs, () => this.alerts).get(OPERATORS) ?? [];
  }

  #second(): string[] {
    const wallMs = this.now.wallMs + 1_000;
    const { ledger, alerts } = this;
    const state = ledger.store;
    this.now = { monotonicMs: wallMs, wallMs };
    const { raised, cleared, dropped } = this.#watch.compare(state, alerts, this.now);
    const leads = !this.replaced.includes(LEADER) && !this.down.includes(LEADER);
    if (this.leaderQueues && leads) ledger.accept({ type: 'notice.queue', raised, cleared, dropped, wallMs });
    return [...this.pagers].flatMap(([self, pager]) => {
      if (this.down.includes(self)) return [];
      const calls = [
        ...(self === LEADER && leads ? this.queued() : []),
        ...pager.calls(this.viewOf(self), this.now),
      ];
      if (!this.reachReceiver.includes(self)) return [];
      pager.delivered(calls, state, this.now);
      for (const call of calls) {
        this.keys.add(callKey(call));
        const incident = `${call.tierId ?? state.tierId} ${call.notice.alertId}`;
        if (call.event === 'raised') this.open.add(incident);
        else this.open.delete(incident);
        if (this.recordsDeliveries)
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
  assert.deepEqual(tier.run(60), ['b raised masterFull', 'b cleared masterFull']);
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

test('a node that has restarted does not page again, and resolves its page', () => {
  const tier = new PagedTier();
  tier.withoutMajority = ['w'];
  assert.deepEqual(tier.run(20), ['w raised noMajority']);
  tier.restart('w');
  assert.deepEqual(tier.run(20), []);
  tier.restart('w');
  tier.withoutMajority = [];
  assert.deepEqual([tier.run(20), [...tier.open]], [['w cleared noMajority'], []]);
});

test('a node that was cut off from the receiver too pages nobody when it returns', () => {
  const tier = new PagedTier();
  tier.withoutMajority = ['w'];
  tier.reachReceiver = ['a', 'b'];
  tier.run(20);
  tier.withoutMajority = [];
  tier.reachReceiver = ['a', 'b', 'w'];
  assert.deepEqual(tier.run(20), ['w cleared noMajority']);
});

test('the other nodes resolve the page of a node that was replaced, but tell no chat', () => {
  for (const isChat of [false, true]) {
    const tier = new PagedTier();
    tier.isChat = isChat;
    tier.run(1);
    tier.withoutMajority = ['w'];
    tier.run(20);
    tier.down = ['w'];
    assert.deepEqual([tier.run(20), [...tier.open]], [[], ['old noMajority/tier/w']]);
    tier.admit('w', 9);
    assert.equal(tier.run(20).length, isChat ? 0 : 2);
    assert.equal(tier.open.size, Number(isChat));
  }
});

test('the survivor of a recovery resolves the pages of the old tier, under the keys of that tier', () => {
  const tier = new PagedTier();
  const { store } = tier.ledger;
  tier.alerts = [full];
  tier.run(5);
  tier.down = ['a', 'w'];
  tier.withoutMajority = ['b'];
  tier.run(20);
  // The lost sites were only cut off, and page too.
  tier.open.add('old idcLost/idc/site-b').add('old tierReplaced/tier');
  assert.equal(tier.open.size, 4);
  Object.assign(store, { tierId: 'new', predecessors: ['old'] });
  for (const { node } of NODES) if (node !== 'b') store.members.delete(node);
  store.notices.clear();
  tier.alerts = [];
  tier.withoutMajority = [];
  tier.restart('b');
  tier.run(2);
  assert.deepEqual([...tier.open], ['old tierReplaced/tier']);
  tier.admit('a', 20);
  assert.deepEqual(tier.run(2), []);
  tier.admit('w', 30);
  tier.run(2);
  assert.deepEqual([...tier.open], []);
});

test('a replaced tier resolves its pages, and its last node resolves the page about that when it stops', () => {
  const tier = new PagedTier();
  tier.alerts = [full];
  tier.run(5);
  tier.down = ['b'];
  tier.replaced = ['a', 'w'];
  tier.run(5);
  tier.restart('a');
  assert.deepEqual(tier.run(5), []);
  tier.stop('a');
  assert.deepEqual([...tier.open], ['old tierReplaced/tier']);
  tier.stop('w');
  assert.deepEqual([...tier.open], []);
  tier.restart('a');
  tier.down = ['b', 'w'];
  assert.deepEqual(tier.run(5), ['a raised tierReplaced']);
});

/** Returns a tier whose leader has just delivered a page. Only the nodes in `running` go on. */
function justPaged(running: readonly string[], settings: Partial<PagedTier> = {}): PagedTier {
  const tier = Object.assign(new PagedTier(), settings);
  tier.run(1);
  tier.alerts = [full];
  while (tier.open.size === 0) tier.run(1);
  tier.down = NODES.map(({ node }) => node).filter((node) => !running.includes(node));
  return tier;
}

test('a node that is stopped as soon as its tier is replaced resolves the pages first', () => {
  const tier = justPaged(['a']);
  tier.replaced = ['a'];
  tier.stop('a');
  assert.deepEqual([...tier.open], []);
});

test('a follower of a replaced tier resolves a page that was queued after its last look at the queue', () => {
  const tier = new PagedTier();
  tier.run(1);
  tier.down = ['b', 'w'];
  tier.alerts = [full];
  while (tier.open.size === 0) tier.run(1);
  tier.down = ['a', 'b'];
  tier.replaced = ['w'];
  tier.ledger.store.successor = SUCCESSOR;
  assert.deepEqual(tier.run(5), ['w raised tierReplaced', 'w cleared masterFull']);
  tier.restart('w');
  assert.deepEqual(tier.run(5), []);
});

test('a node resolves a page once, if it meets the successor before that is committed', () => {
  const tier = justPaged(['a']);
  tier.replaced = ['a'];
  assert.deepEqual(tier.run(5), ['a raised tierReplaced', 'a cleared masterFull']);
  tier.ledger.store.successor = SUCCESSOR;
  assert.deepEqual(tier.run(5), []);
});

test('a node resolves a page that it has delivered, although the queue has no record of that', () => {
  const tier = justPaged(['a'], { recordsDeliveries: false, isChat: true });
  tier.reachReceiver = [];
  tier.run(1);
  tier.reachReceiver = ['a'];
  tier.replaced = ['a'];
  assert.deepEqual(tier.run(5), ['a raised tierReplaced', 'a cleared masterFull']);
});

test('a replaced tier resolves the page that a lost leader may have delivered, but tells no chat', () => {
  for (const isChat of [false, true]) {
    const tier = justPaged(['w'], { recordsDeliveries: false, isChat });
    tier.replaced = ['w'];
    assert.deepEqual(tier.run(5), ['w raised tierReplaced', ...(isChat ? [] : ['w cleared masterFull'])]);
  }
});

test('the commit of the stop does not turn a page that this node has delivered into a guess', () => {
  const tier = justPaged(['a'], { recordsDeliveries: false, isChat: true });
  tier.reachReceiver = [];
  tier.replaced = ['a'];
  tier.run(1);
  tier.ledger.store.successor = SUCCESSOR;
  tier.reachReceiver = ['a'];
  assert.deepEqual(tier.run(5), ['a raised tierReplaced', 'a cleared masterFull']);
});

test('a page that arrives after the guess is resolved again, by a call that is no copy of the guess', () => {
  const tier = new PagedTier();
  tier.down = ['b', 'w'];
  tier.reachReceiver = [];
  tier.alerts = [full];
  tier.run(5);
  const underWay = tier.queued();
  tier.replaced = ['a'];
  tier.reachReceiver = ['a'];
  assert.deepEqual(tier.run(1), ['a raised tierReplaced', 'a cleared masterFull']);
  const keysBefore = tier.keys.size;
  tier.pagers.get(LEADER)?.delivered(underWay, tier.ledger.store, tier.now);
  assert.deepEqual(tier.run(1), ['a cleared masterFull']);
  assert.equal(tier.keys.size, keysBefore + 1);
});

test('the survivor of a recovery resolves the page that the lost leader may have delivered', () => {
  const tier = justPaged(['b'], { recordsDeliveries: false });
  Object.assign(tier.ledger.store, { tierId: 'new', predecessors: ['old'] });
  tier.ledger.store.notices.clear();
  tier.alerts = [];
  tier.restart('b');
  tier.run(2);
  assert.deepEqual([...tier.open], []);
});

test('of the pages that still wait, a replaced tier resolves only the first, because its successor may have the others open', () => {
  const tier = new PagedTier();
  tier.reachReceiver = [];
  tier.alerts = [alertOf('takesNoWrites', ORDERS, 'No writes.', 0), full];
  tier.run(20);
  tier.down = ['b', 'w'];
  tier.replaced = ['a'];
  tier.reachReceiver = ['a'];
  assert.deepEqual(tier.run(5), ['a raised tierReplaced', 'a cleared masterFull']);
});

test("a tier raises its pages again after another tier's node may have resolved them", () => {
  const tier = new PagedTier();
  tier.alerts = [full];
  tier.run(5);
  tier.meetPredecessor = ['b'];
  assert.deepEqual(tier.run(120), ['b raised masterFull']);
  tier.meetPredecessor = [];
  assert.deepEqual(tier.run(120), ['b raised masterFull']);
  tier.admit('w', 30);
  assert.deepEqual(
    tier.run(60).filter((call) => call.endsWith('masterFull')),
    ['a raised masterFull'],
  );
  tier.alerts = [];
  tier.run(60);
  assert.deepEqual([...tier.open], []);
});

test('a node that restarts after it has met the old nodes still raises its pages again, once', () => {
  const tier = justPaged(['a', 'b', 'w']);
  tier.meetPredecessor = ['b'];
  tier.run(5);
  tier.meetPredecessor = [];
  tier.restart('b');
  assert.deepEqual(tier.run(60), ['b raised masterFull']);
  tier.restart('b');
  assert.deepEqual(tier.run(60), []);
});

test('a stopping node resolves its pages before its warnings, because it has little time', () => {
  const tier = new PagedTier();
  tier.alerts = [alertOf('degraded', ORDERS, 'Fewer copies.', 0)];
  tier.run(40);
  tier.down = ['b', 'w'];
  tier.replaced = ['a'];
  const pager = tier.pagers.get(LEADER) ?? assert.fail();
  // The receiver's rate limit lets only the first call through, which raises `tierReplaced`.
  pager.delivered(pager.calls(tier.viewOf(LEADER), tier.now).slice(0, 1), tier.ledger.store, tier.now);
  pager.stop(tier.viewOf(LEADER), tier.now);
  assert.deepEqual(tier.run(1), ['a cleared tierReplaced', 'a cleared degraded']);
});

test('a tier that goes on after all opens its pages again', () => {
  const tier = new PagedTier();
  tier.alerts = [full];
  tier.run(5);
  tier.replaced = ['a', 'b', 'w'];
  tier.run(5);
  tier.replaced = [];
  tier.run(5);
  assert.deepEqual([...tier.open], [`old ${full.id}`]);
  tier.alerts = [];
  tier.run(60);
  assert.deepEqual([...tier.open], []);
});

test('a master that refuses messages in fits is one page', () => {
  const tier = new PagedTier();
  const refuses = alertOf('masterRefuses', aboutGroup(parseGroupKey('main/orders')), 'It is overloaded.', 0);
  const calls = [1, 2, 3].flatMap(() => {
    tier.alerts = [refuses];
    const whileRaised = tier.run(4);
    tier.alerts = [];
    return [...whileRaised, ...tier.run(15)];
  });
  assert.deepEqual([calls, tier.run(6)], [['a raised masterRefuses'], ['a cleared masterRefuses']]);
});
