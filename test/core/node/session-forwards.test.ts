import assert from 'node:assert/strict';
import { test } from 'node:test';
import { aboutGroup } from '../../../src/core/alerts/subject.ts';
import type { ClientReply, ClientRequest } from '../../../src/core/leader/requests.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { SESSION_LIMITS } from '../../../src/core/sessions/limits.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../src/platform/peers/codec.ts';
import { keyOf } from '../../http/fake-node.ts';
import { cluster, DECLARE_BILLING, pollOf, reportOf, World } from '../sessions/fixture.ts';
import { encodeSnapshot } from '../state/encoded-state.ts';
import { foundedTier, PLACES } from './loop-harness.ts';

function tierWithTopic(): ReturnType<typeof foundedTier> {
  const { store } = new World().node;
  store.members = new Map(
    PLACES.map(({ node: name, site }) => [name, { name, site, httpUrl: 'http://127.0.0.1:7400' }]),
  );
  const founded = foundedTier({
    snapshot: { index: store.appliedIndex, term: 1, data: encodeSnapshot(store) },
  });
  founded.tier.run(500);
  return founded;
}

const report = (...parts: Parameters<typeof reportOf>): ClientRequest => ({
  type: 'clientSession',
  cluster,
  report: reportOf(...parts),
});
const outcomeOf = (reply: ClientReply | null) =>
  reply?.ok === true ? reply.value.kind : reply?.refusal.code;

test('each request and its answer pass the wire between nodes', () => {
  const { tier } = tierWithTopic();
  tier.onSend = (_, message) => assert.ok(decodePeerMessage(Buffer.concat(encodePeerMessage(message))).ok);
  const requests = [
    report('s1'),
    pollOf([{ member: 'm1', idc: null }]),
    { type: 'clientList', cluster, consumerGroup: null } as const,
  ];
  assert.deepEqual(
    requests.map((request) => outcomeOf(tier.ask(tier.follower(), request))),
    ['sessionOrders', 'polledShares', 'clientList'],
  );
});

test('held reports take no place from operators, and end with their leader', () => {
  const { tier, leader } = tierWithTopic();
  const follower = tier.follower();
  const first = tier.ask(follower, report('first'));
  assert.ok(first.ok && first.value.kind === 'sessionOrders');
  const held = { ordersSeen: first.value.orders.orders, holdMs: 2_000 };
  const tickets = Array.from({ length: LIMITS.requestsInFlight }, (_, number) =>
    tier.request(follower, report(`s${number}`, held, { consumerGroup: `g${number % 99}` })),
  );
  const outcomes = () => [...new Set(tickets.map((ticket) => outcomeOf(tier.reply(ticket))))];
  assert.equal(outcomeOf(tier.ask(follower, { type: 'propose', command: DECLARE_BILLING })), 'committed');
  assert.deepEqual(outcomes(), [undefined]);
  tier.crash(leader);
  tier.runUntil(() => tier.leader() !== null);
  assert.deepEqual(outcomes(), ['noLeader']);
});

test('reports that are lost on the way are bounded, and answered', () => {
  const { tier, leader } = tierWithTopic();
  const follower = tier.follower();
  tier.cut.add(`${follower}>${leader}`);
  const tickets = Array.from({ length: SESSION_LIMITS.forwards }, () => tier.hand(follower, report('s1')));
  assert.equal(outcomeOf(tier.ask(follower, report('s1'))), 'overloaded');
  tier.cut.clear();
  tier.run(SESSION_LIMITS.forwardMs);
  assert.ok(tickets.every((ticket) => outcomeOf(tier.reply(ticket)) === 'noLeader'));
  assert.equal(outcomeOf(tier.ask(follower, report('s1'))), 'sessionOrders');
});

test('a list of alerts about Streams replaces the one before, and only the leader takes it', () => {
  const { tier, leader } = tierWithTopic();
  const alerts = (names: readonly ('evictsQueues' | 'upkeepFails')[]): ClientRequest => ({
    type: 'streamAlerts',
    group: keyOf('orders-a'),
    alerts: names.map((name) => ({ name, subject: aboutGroup(keyOf('orders-a')), message: 'of Streams' })),
  });
  for (const names of [['evictsQueues', 'upkeepFails'], ['upkeepFails'], []] as const) {
    assert.ok(tier.ask(leader, alerts(names)).ok);
    tier.run(600);
    const shown = tier
      .loop(tier.follower())
      .alerts()
      .filter(({ message }) => message === 'of Streams');
    assert.deepEqual(
      shown.map(({ name }) => name),
      names,
    );
  }
  assert.equal(outcomeOf(tier.ask(tier.follower(), alerts([]))), 'noLeader');
});
