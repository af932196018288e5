/** Routes send producers to near broker sets by write permission, and show consumers all queues. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { epoch, groupKey, replicaId, type SiteName } from '../../../src/core/primitives/identifiers.ts';
import { isWritable, routeOfTopic } from '../../../src/core/routing/topic-route.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { EVERY_TOPIC, type TopicNear } from '../../../src/core/state/rocketmq/broker-set-state.ts';
import { FEATURE_LEVEL } from '../../../src/core/state/state-parts.ts';
import {
  AUTHOR,
  addressOf,
  alike,
  alterSyncStateSet,
  applyId,
  BROKER_A,
  BROKER_B,
  CLUSTER,
  declaredTopic,
  elect,
  everyBrokerSetCommand,
  IDC_A,
  IDC_B,
  loseMaster,
  registration,
  version,
} from '../state/broker-set-fixture.ts';
import { bootstrap, drillBegin, drillNote, Ledger } from '../state/ledger.ts';

const SYSTEM_TOPICS = ['TBW102', '%RETRY%billing', '%DLQ%billing', CLUSTER];
const TOPICS = { topics: [alike(['TopicA', ...SYSTEM_TOPICS])], topicCount: 5, dataVersion: version(1, 1) };
const BOTH = [BROKER_A, BROKER_B];

const rule = (near: TopicNear): Command => ({
  type: 'naming.setTopicNear',
  topic: EVERY_TOPIC,
  near,
  ...AUTHOR,
});

/** The tier elects for broker-a, whose master is in idc-a. broker-b has a fixed master in idc-b. */
const twoSets = (near: TopicNear = 'prefer'): Ledger =>
  new Ledger().accept(
    bootstrap,
    { type: 'tier.raiseLevel', level: FEATURE_LEVEL },
    applyId(1),
    applyId(2),
    elect(1, 0),
    alterSyncStateSet([1, 2]),
    registration(1, TOPICS),
    registration(2, { ...TOPICS, brokerId: 2, site: IDC_B }),
    registration(3, { ...TOPICS, name: BROKER_B, site: IDC_B }),
    rule(near),
  );

function seenFrom({ store }: Ledger, site: SiteName | null, topic = 'TopicA', zoneMode = false) {
  const route = routeOfTopic(store, topic, { site, zone: null, zoneMode });
  assert.ok(route.ok);
  const { sets, queues, fellBack } = route.value;
  return {
    fellBack,
    writes: sets
      .flatMap((set, at) => (queues[at] && isWritable({ set, queues: queues[at] }) ? set.name : []))
      .sort(),
    reads: queues
      .flatMap(({ name, permission, readQueues }) => (permission & 4 ? `${name}=${readQueues}` : []))
      .sort(),
  };
}

function assertAllRead(ledger: Ledger): void {
  for (const site of [IDC_A, IDC_B, null])
    for (const zoneMode of [false, true])
      assert.deepEqual(seenFrom(ledger, site, 'TopicA', zoneMode).reads, ['broker-a=4', 'broker-b=4']);
}

const wipe = (name = BROKER_A): Command => ({ type: 'naming.setWritePermission', name, permission: 'wiped' });
const noteWrites = { type: 'brokerSet.noteWrites', name: BROKER_A } as const;
const ROW = { group: groupKey(CLUSTER, BROKER_A), isBrokerSet: true, epoch: epoch(1) } as const;
const MOVE = drillNote({ ...ROW, from: replicaId('1'), to: replicaId('2') });

test('producers write in their IDC, and every consumer sees the same queues', () => {
  const ledger = twoSets();
  assert.deepEqual(
    [IDC_A, IDC_B, null].map((site) => seenFrom(ledger, site).writes),
    [[BROKER_A], [BROKER_B], BOTH],
  );
  assert.equal(seenFrom(ledger, IDC_A).fellBack, false);
  assertAllRead(ledger);
});

const REASONS: Readonly<Record<string, readonly Command[]>> = {
  'has no master': [loseMaster(1)],
  'has too few slaves in sync': [
    { ...noteWrites, minInSyncReplicas: 2 },
    alterSyncStateSet([1], { syncStateSetEpoch: 2 }),
  ],
  'waits for a lost slave': [{ ...noteWrites, isBlocked: true }],
  'is wiped': [wipe()],
  'is about to be moved': [drillBegin(), MOVE],
};

for (const [reason, commands] of Object.entries(REASONS)) {
  test(`the far set opens when the near one ${reason}`, () => {
    const ledger = twoSets().accept(...commands.slice(0, -1));
    assert.deepEqual(seenFrom(ledger, IDC_A).writes, [BROKER_A]);
    ledger.accept(...commands.slice(-1));
    assert.equal(ledger.store.brokersRevision, ledger.store.appliedIndex, 'cached routes are renewed');
    const { writes, fellBack } = seenFrom(ledger, IDC_A);
    assert.deepEqual([writes, fellBack], [[BROKER_B], true]);
    assertAllRead(ledger);
  });
}

test('the last set with a write permission keeps it, whatever its state', () => {
  for (const commands of [[{ ...noteWrites, isBlocked: true } as const], [drillBegin(), MOVE]])
    assert.deepEqual(seenFrom(twoSets().accept(wipe(BROKER_B), ...commands), IDC_B).writes, [BROKER_A]);
  const alone = twoSets().accept({ type: 'registration.remove', name: BROKER_B, address: addressOf(3) });
  assert.deepEqual(seenFrom(alone, IDC_B).writes, [BROKER_A]);
});

test('a moving set is closed for topics without a rule too, and opens when its move has ended', () => {
  const ledger = twoSets('client').accept(drillBegin(), MOVE);
  assert.deepEqual(seenFrom(ledger, null).writes, [BROKER_B]);
  ledger.accept({ ...MOVE, expected: { state: 'moving', attempts: 1 }, state: 'waiting' });
  assert.equal(ledger.store.brokersRevision, ledger.store.appliedIndex);
  assert.deepEqual(seenFrom(ledger, null).writes, BOTH);
});

test('a moving set stays open by the rule everywhere', () => {
  assert.deepEqual(seenFrom(twoSets('everywhere').accept(drillBegin(), MOVE), IDC_A).writes, BOTH);
});

const STATIC_PART = {
  topic: 'TopicA',
  scope: '__global__',
  totalQueues: 2,
  epoch: 1,
  queues: [[0, 1]] as const,
};
const NEVER_REDIRECTED: Readonly<Record<string, Command>> = {
  'ordered at a broker': everyBrokerSetCommand['rocketmqTopic.noteOrdered'],
  'ordered by a key-value': everyBrokerSetCommand['naming.putKeyValue'],
  'declared as ordered': {
    type: 'rocketmqTopic.add',
    topic: declaredTopic('TopicA', { order: true }),
    near: null,
    ...AUTHOR,
  },
  static: registration(1, { ...TOPICS, dataVersion: version(2, 1), staticTopics: [STATIC_PART] }),
};

for (const [kind, command] of Object.entries(NEVER_REDIRECTED)) {
  test(`a topic that is ${kind} keeps all its write queues`, () => {
    const ledger = twoSets().accept(command);
    assert.deepEqual(seenFrom(ledger, IDC_B).writes, BOTH);
    assert.deepEqual(seenFrom(ledger.accept(drillBegin(), MOVE), IDC_A).writes, BOTH);
  });
}

test("RocketMQ's own topics keep all their write queues", () => {
  for (const topic of SYSTEM_TOPICS) assert.deepEqual(seenFrom(twoSets(), IDC_A, topic).writes, BOTH, topic);
});
