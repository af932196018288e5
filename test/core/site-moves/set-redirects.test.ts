/** Before a drill moves a broker set, its producers leave it and the chosen slave copies the master's metadata. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import { finish } from '../../../src/core/primitives/steps.ts';
import { routeOfTopic } from '../../../src/core/routing/topic-route.ts';
import { hasTopicElsewhere, interruptedTopics } from '../../../src/core/site-moves/set-redirects.ts';
import { BrokerTier, IDC_A, IDC_B } from '../failover/rocketmq/broker-tier.ts';
import { CLIENT_POLL_MS } from '../node/loop-harness.ts';
import {
  AUTHOR,
  alike,
  BROKER_A,
  BROKER_B,
  everyBrokerSetCommand,
  registration,
  version,
} from '../state/broker-set-fixture.ts';
import { drillBegin, Ledger } from '../state/ledger.ts';

/** TopicA is on the set that moves, and on broker-b if `isShared`. */
function evacuating(isShared: boolean): BrokerTier {
  const world = new BrokerTier([IDC_A, IDC_B]).begin();
  const { cluster, name } = world.set;
  for (const { id, site } of world.brokers)
    world.commit(
      registration(id, { cluster, name, site, brokerId: id === 1 ? 0 : id, dataVersion: version(1, 1) }),
    );
  if (isShared) world.commit(registration(9, { cluster, name: BROKER_B, site: IDC_B }));
  world.commit(drillBegin());
  world.until(() => rowOf(world)?.state === 'moving', 'the move begins');
  return world;
}

const rowOf = (world: BrokerTier) => [...world.state.drillMoves.values()][0];
const copyQuestions = (world: BrokerTier): string[] => world.asked.filter((one) => one.endsWith('awaitCopy'));

function isOpen({ state, set }: BrokerTier): boolean {
  const route = routeOfTopic(state, 'TopicA', { site: null, zone: null, zoneMode: false });
  return route.ok && route.value.queues.some(({ name, permission }) => name === set.name && permission === 6);
}

function outcomeOf(world: BrokerTier): string | undefined {
  world.until(() => world.state.drills.at(-1)?.outcome !== 'running', 'the end', 240_000);
  return world.state.drills.at(-1)?.outcome;
}

/** The set is closed, and the slave is asked next. */
function withCopy(copy: BrokerTier['currentMaster']['copy']): BrokerTier {
  const world = evacuating(true);
  world.broker(2).copy = copy;
  world.until(() => copyQuestions(world).length > 0, 'the slave is asked');
  return world;
}

test('a set is closed for a poll of the producers before it moves, and opens afterwards', () => {
  const world = evacuating(true);
  assert.equal(isOpen(world), false);
  const closedMs = world.until(() => copyQuestions(world).length > 0, 'the slave is asked');
  assert.ok(closedMs > CLIENT_POLL_MS && closedMs < CLIENT_POLL_MS + 3_000, `${closedMs} ms`);
  assert.deepEqual([outcomeOf(world), world.set.master, isOpen(world)], ['completed', 2, true]);
  assert.deepEqual(copyQuestions(world), [`${world.leader} ${world.broker(2).address} awaitCopy`]);
  world.judge();
});

test('a set whose producers have nowhere to go stays open, and moves at once', () => {
  const world = evacuating(false);
  assert.equal(isOpen(world), true);
  world.until(() => world.set.master === 2, 'the election', CLIENT_POLL_MS - 1_000);
});

test('a slave that does not copy is not elected, and the set opens again', () => {
  const world = withCopy({ kind: 'answeredError', code: 0, remark: 'it lacks topic late' });
  assert.deepEqual([outcomeOf(world), world.set.masterEpoch, isOpen(world)], ['incomplete', 1, true]);
  assert.match(rowOf(world)?.detail ?? '', /it lacks topic late/);
});

test('where no comparison comes in time the move goes on, and the history says so', () => {
  const world = withCopy(null);
  const waitedMs = world.until(() => world.set.master === 2, 'the election', 2 * LIMITS.slaveCopyMs);
  assert.ok(waitedMs >= LIMITS.slaveCopyMs, `${waitedMs} ms`);
  assert.match(JSON.stringify(world.state.brokerSetHistory.at(-1)?.steps), /could not be compared/);
});

test('an abort during the wait for the copy opens the set, and the late answer elects nobody', () => {
  const world = withCopy(null);
  world.commit({ type: 'drill.abort', idc: IDC_A, ...AUTHOR });
  world.until(() => isOpen(world), 'open again', 2_000);
  world.run(LIMITS.slaveCopyMs + 2_000);
  assert.deepEqual([outcomeOf(world), world.set.masterEpoch], ['aborted', 1]);
});

test('a master that dies during the wait for the copy is replaced without that wait', () => {
  const world = withCopy(null);
  world.kill(1);
  world.until(() => world.set.master === 2, 'the failover', 5_000);
  assert.equal(world.state.brokerSetHistory.at(-1)?.reason, 'masterLost');
  world.judge();
});

test('a plan names the topics that are on one set, ordered or strict, and none of the brokers', () => {
  const shared = ['TopicA', 'free', 'strict'];
  const ledger = new Ledger().accept(
    registration(1, { topics: [alike([...shared, 'alone', '%RETRY%billing'])], topicCount: 5 }),
    registration(2, { name: BROKER_B, topics: [alike(shared)], topicCount: 3 }),
    everyBrokerSetCommand['rocketmqTopic.noteOrdered'],
    { type: 'naming.setTopicNear', topic: 'strict', near: 'strict', ...AUTHOR },
  );
  const named = () => finish(interruptedTopics(ledger.store)).get(BROKER_A)?.named.sort();
  assert.deepEqual(
    [named(), hasTopicElsewhere(ledger.store, BROKER_A)],
    [['TopicA', 'alone', 'strict'], true],
  );
  ledger.accept({ type: 'naming.setWritePermission', name: BROKER_B, permission: 'wiped' });
  assert.deepEqual([named()?.includes('free'), hasTopicElsewhere(ledger.store, BROKER_A)], [true, false]);
});
