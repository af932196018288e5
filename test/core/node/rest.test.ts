/** Which inputs make a node tick at the short interval. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { BrokerHeard } from '../../../src/core/failover/rocketmq/evidence.ts';
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import { addressOf, alike, BROKER_A, CLUSTER, registration, version } from '../state/broker-set-fixture.ts';
import { foundedTier, type LoopHarness, PLACES } from './loop-harness.ts';

const BUSY_TICK_MS = 10;
const UNTIL_REST_MS = 3_500;
const BROKER = { cluster: CLUSTER, name: BROKER_A, address: addressOf(1), channel: 1 };
const REGISTERED: BrokerHeard = { ...BROKER, what: 'registered', brokerId: 0 };

const busyNodes = (tier: LoopHarness): number =>
  PLACES.filter(({ node }) => tier.loop(node).tickIntervalMs(tier.now) === BUSY_TICK_MS).length;

/** A tier at rest with one registered broker. */
function restingTier(timeoutMs: number) {
  const { tier, leader } = foundedTier();
  assert.ok(tier.ask(leader, { type: 'propose', command: registration(1, { timeoutMs }) }).ok);
  tier.run(UNTIL_REST_MS);
  assert.equal(busyNodes(tier), 0);
  return { tier, leader };
}

test("a broker's new topic and the worker's alerts leave all nodes at rest", () => {
  const { tier, leader } = restingTier(120_000);
  for (const { node } of PLACES) tier.input(node, { kind: 'broker', heard: REGISTERED });
  const command = registration(1, { dataVersion: version(2), topics: [alike(['TopicB'])] });
  assert.ok(tier.ask(tier.follower(), { type: 'propose', command }).ok);
  assert.ok(tier.ask(leader, { type: 'sampledAlerts', names: [], alerts: [] }).ok);
  tier.run(200);
  assert.equal(busyNodes(tier), 0);
});

test('any other command makes all nodes busy for a while', () => {
  const { tier, leader } = restingTier(120_000);
  const request: ClientRequest = { type: 'propose', command: { type: 'keyValue.set', key: 'k', value: 'v' } };
  assert.ok(tier.ask(leader, request).ok);
  tier.run(200);
  assert.equal(busyNodes(tier), PLACES.length);
  tier.run(UNTIL_REST_MS);
  assert.equal(busyNodes(tier), 0);
});

test('a broker with a short timeout, or a closed connection, makes a node busy', () => {
  const cases: readonly [number, BrokerHeard][] = [
    [10_000, REGISTERED],
    [120_000, { ...BROKER, what: 'closed' }],
  ];
  for (const [timeoutMs, heard] of cases) {
    const { tier, leader } = restingTier(timeoutMs);
    tier.input(leader, { kind: 'broker', heard });
    assert.equal(tier.loop(leader).tickIntervalMs(tier.now), BUSY_TICK_MS);
  }
});
