import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Backup } from '../../src/backup/backup-file.ts';
import { planRestore, type RestoreOptions } from '../../src/backup/restore-plan.ts';
import { consumerGroupName, nodeName, topicName } from '../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../src/core/primitives/limits.ts';
import { withApprovedGrants } from '../../src/core/state/applications/approved-grants.ts';
import { restoreSnapshot } from '../../src/core/state/snapshot.ts';
import { BASE_LEVEL, FEATURE_LEVEL } from '../../src/core/state/state-parts.ts';
import { applicationOf } from '../core/state/applications/application-fixture.ts';
import {
  addressOf,
  applyId,
  BROKER_A,
  declaredTopic,
  elect,
  IDC_A,
  registerBroker,
  registration,
} from '../core/state/broker-set-fixture.ts';
import { encodeSnapshot } from '../core/state/encoded-state.ts';
import { addGroup, addTopic, bootstrap, currentMaster, Ledger, MAIN, ORDERS } from '../core/state/ledger.ts';
import { command, NIGHTLY } from '../core/state/rotations/rotation-fixture.ts';

const NIGHT = '2026-01-01T00:00:00.000Z';
const DAY = '2026-01-01T12:00:00.000Z';
const SECONDS_AT_DAY = 365.5 * 86_400;
const author = { by: 'somebody', wallMs: 1 };

const backupOf = ({ store }: Ledger, takenAt = NIGHT): Backup => ({
  header: { tierId: store.tierId ?? '', node: nodeName('a'), release: '1', takenAt, index: 1, stale: false },
  state: restoreSnapshot(encodeSnapshot(store)),
});
const founded = (featureLevel?: number): Ledger =>
  new Ledger(featureLevel).accept({ ...bootstrap, tierId: 'tier-2' });

/** Carries the plan out. Returns its steps in words, or the code of its refusal. */
function restore(backup: Backup, tier: Ledger, options: Partial<RestoreOptions> = {}): string[] | string {
  const plan = planRestore(backup, backupOf(tier, DAY), {
    overwrite: false,
    topics: [],
    epoch: null,
    ...options,
  });
  if (!plan.ok) return plan.refusal.code;
  const { takeover, steps } = plan.value;
  tier.accept(...[takeover, ...steps].flatMap((step) => step?.command ?? []));
  return steps.map(({ action, kind }) => `${action} ${kind}`);
}

test('a new tier gets what operators declared, and no token; a second run finds nothing to do', () => {
  const lost = currentMaster().accept(
    addTopic('paid'),
    { type: 'token.add', token: { ...bootstrap.token, id: 'leaked', sha256: 'ab' } },
    { type: 'keyValue.set', key: 'k', value: 'v' },
    { type: 'naming.putKeyValue', namespace: 'n', key: 'k', value: 'v' },
    { type: 'naming.setTopicNear', topic: '*', near: 'prefer', ...author },
    {
      type: 'return.setRule',
      scope: { kind: 'group', group: ORDERS },
      rule: { preferredIdc: IDC_A, returnAfterMs: null },
      ...author,
    },
    {
      type: 'automatic.stop',
      stop: { scope: { kind: 'all' }, by: '', reason: '', sinceWallMs: 1, untilWallMs: null },
    },
    { type: 'restore.closedIdc', idc: IDC_A, state: 'drained' },
    { type: 'restore.evacuatedGroup', idc: IDC_A, key: ORDERS },
  );
  const tier = founded();
  restore(backupOf(lost), tier);
  const saved = backupOf(lost).state;
  const held = backupOf(tier).state;
  for (const field of [
    'topics',
    'keyValues',
    'namespaces',
    'topicNears',
    'returnRules',
    'stops',
    'idcStates',
    'evacuatedFrom',
  ] as const)
    assert.deepEqual([...held[field]], [...saved[field]], field);
  assert.equal(held.tokens.has('leaked'), false);
  assert.deepEqual([tier.group().master, tier.group().epoch], [null, SECONDS_AT_DAY]);
  assert.deepEqual(restore(backupOf(lost), tier), []);
});

test('a restored group keeps the name and the settings of its Sentinels, and no other group gets that name', () => {
  const sentinels = [{ address: '10.0.0.1:26379', quorum: 2, settings: [['parallel-syncs', '3'] as const] }];
  const fromSentinels = { name: 'shop', sentinels };
  const tier = founded();
  restore(backupOf(new Ledger().accept(bootstrap, addGroup('orders', 7_101, { fromSentinels }))), tier);
  assert.deepEqual(tier.group().fromSentinels, fromSentinels);
  assert.throws(() => tier.accept(addGroup('shop', 7_201)), /as main\/shop already/);
});

test('a group that is newer than the backup is declared above its former epochs too', () => {
  const tier = founded();
  restore(backupOf(new Ledger().accept(bootstrap)), tier);
  const { phase } = tier.accept(addGroup()).group();
  assert.equal(phase.kind === 'fencing' && phase.epoch, SECONDS_AT_DAY + 1);
});

test('the same tier keeps what differs unless told otherwise, and leaves a released group alone', () => {
  const tier = currentMaster().accept({ type: 'keyValue.set', key: 'k', value: 'old' });
  const night = backupOf(tier);
  tier.accept({ type: 'keyValue.set', key: 'k', value: 'new' }, { type: 'group.remove', key: ORDERS });
  assert.deepEqual(restore(night, tier), ['skip group', 'keep key-value']);
  assert.deepEqual(restore(night, tier, { overwrite: true }), ['skip group', 'overwrite key-value']);
  assert.deepEqual([tier.store.keyValues.get('k'), tier.store.restoredEpoch], ['old', 0]);
});

test('one topic comes back alone, and the plan shows where the tier would refuse it', () => {
  const night = backupOf(currentMaster().accept(addTopic('paid'), addTopic('sent')));
  assert.deepEqual(restore(night, currentMaster(), { topics: ['main/paid'] }), ['add topic']);
  assert.deepEqual(restore(night, founded(), { topics: ['main/paid'] }), ['refused topic']);
  assert.equal(restore(night, currentMaster(), { topics: ['main/typo'] }), 'invalidRequest');
});

test('a takeover is refused with a wrong clock, a wrong epoch or an unfinished upgrade', () => {
  const night = backupOf(currentMaster());
  assert.equal(restore(backupOf(currentMaster(), '2026-02-01T00:00:00.000Z'), founded()), 'staleEpoch');
  assert.equal(restore(night, founded(), { epoch: 1 }), 'staleEpoch');
  assert.equal(restore(night, founded(), { epoch: 2 ** 31 }), 'limitReached');
  assert.equal(restore(night, founded(BASE_LEVEL - 1)), 'upgradeUnfinished');
});

test('a restored broker set keeps its unclean election', () => {
  const unchanged = { policy: null, onShortage: null, detectionMs: null, by: 'eve', wallMs: 1 };
  const unclean = {
    type: 'brokerSet.setPolicy',
    name: BROKER_A,
    ...unchanged,
    uncleanElection: true,
  } as const;
  const tier = founded();
  restore(backupOf(new Ledger().accept(bootstrap, applyId(1), unclean)), tier);
  assert.equal(tier.store.brokerSets.get(BROKER_A)?.uncleanElection, true);
});

test('a broker set that came early learns of its other brokers, unless it elected a master of an old epoch', () => {
  const night = backupOf(new Ledger().accept(bootstrap, applyId(1), applyId(2), elect(1, 0)));
  const tier = founded().accept(registerBroker(1));
  assert.deepEqual(restore(night, tier), ['add broker set']);
  const { brokers, master, unproven, nextBrokerId } = tier.store.brokerSets.get(BROKER_A) ?? assert.fail();
  assert.deepEqual(
    [[...brokers.keys()], master, unproven, nextBrokerId],
    [[1, 2], null, true, SECONDS_AT_DAY + 1],
  );
  assert.deepEqual(restore(night, founded().accept(applyId(1), elect(1, 0))), ['refused broker set']);
});

test('a new tier knows how the servers were found, and names those that a release has left', () => {
  const asFound = addGroup().replicas.map(({ id }) => ({
    replica: id,
    incarnation: null,
    follows: null,
    wasFenced: false,
    mayIncludeUsers: false,
    settings: [],
    users: [],
    login: 'v1.sealed',
  }));
  const lost = new Ledger().accept(bootstrap, { ...addGroup(), asFound });
  const tier = founded();
  restore(backupOf(lost), tier);
  assert.deepEqual(tier.store.groups.get(ORDERS)?.asFound, asFound);
  lost.accept({ type: 'group.remove', key: ORDERS, releasedWallMs: 1 });
  assert.deepEqual(restore(backupOf(lost), founded()), ['skip release']);
});

test('a new tier gets the readers back; the same tier revives none that was removed', () => {
  const reader = {
    name: 'backup',
    role: 'stream',
    address: null,
    sealedPassword: 'v1.a',
    sealedOrigin: null,
  } as const;
  const tier = currentMaster().accept({ type: 'reader.set', key: ORDERS, reader, ...author });
  const backup = backupOf(tier);
  assert.deepEqual(restore(backup, founded()), ['add group', 'add reader']);
  tier.accept({ type: 'reader.remove', key: ORDERS, name: 'backup', ...author });
  assert.deepEqual(restore(backup, tier), ['skip reader']);
});

const strict = { type: 'consumerGroup.setUndeclared', refusesUndeclared: true, ...author } as const;
const billing = { cluster: MAIN, name: consumerGroupName('billing') };

const withConsumers = (): Ledger =>
  currentMaster().accept(
    strict,
    addTopic('paid', { retention: { maxAgeMs: 5 } }),
    {
      type: 'consumerGroup.add',
      ...billing,
      owner: 'ann',
      labels: {},
      topics: [topicName('paid')],
      retry: { maxAttempts: 3 },
    },
    { type: 'consumerGroup.pause', ...billing, ...author, scope: { kind: 'group' }, reason: 'deployment' },
  );

test('a new tier gets retention, consumer groups with their pauses, and the refusal of undeclared ones', () => {
  const night = backupOf(withConsumers());
  const tier = founded();
  assert.deepEqual(restore(night, tier), ['add group', 'add consumer group', 'add policy', 'add topic']);
  for (const field of ['topics', 'consumerGroups', 'refusesUndeclared'] as const)
    assert.deepEqual(tier.store[field], night.state[field], field);
  assert.deepEqual(restore(night, tier), []);
});

test('overwriting takes back settings of topics and consumer groups, and pauses nobody', () => {
  const tier = withConsumers();
  const night = backupOf(tier);
  tier.accept(
    { type: 'consumerGroup.resume', ...billing, ...author, scope: null },
    {
      type: 'consumerGroup.set',
      ...billing,
      ...author,
      labels: { a: 'b' },
      retry: { firstRetryMs: 1 },
      maxInFlight: 2,
    },
    { type: 'consumerGroup.setUndeclared', refusesUndeclared: false, ...author },
    { type: 'topic.set', cluster: MAIN, name: topicName('paid'), ...author, retention: { maxBytes: 1 } },
  );
  assert.deepEqual(restore(night, tier), ['keep consumer group', 'keep policy', 'keep topic']);
  restore(night, tier, { overwrite: true });
  assert.deepEqual(restore(night, tier), []);
  assert.equal(tier.store.consumerGroups.get('main/billing')?.pauses, undefined);
});

test('after the restore of an older backup, no consumer is refused and no message is trimmed', () => {
  const night = backupOf(currentMaster(0).accept(addTopic('paid')));
  const tier = founded().accept(strict);
  restore(night, tier);
  assert.equal(tier.store.refusesUndeclared, false);
  assert.deepEqual(tier.store.topics.get('main/paid')?.retention, {
    keepAcknowledgedMs: LIMITS.longestRetentionMs,
  });
  assert.deepEqual(restore(night, tier), []);
});

test('a schedule comes back with the windows that it used, and a rotation leaves no IDC closed', () => {
  const lost = currentMaster().accept(
    command('schedule.set'),
    command('schedule.run'),
    command('rotation.step'),
  );
  const tier = founded();
  const steps = restore(backupOf(lost), tier);
  assert.ok(steps.includes('skip closed IDC') && steps.includes('add rotation schedule'), String(steps));
  assert.deepEqual([tier.store.idcStates.size, tier.store.reports], [0, []]);
  assert.equal(tier.store.schedules.get(NIGHTLY)?.progress.lastRunDay, 10);
});

test('declared RocketMQ topics come back before any broker has registered, and replace others only if asked', () => {
  const topic = declaredTopic('paid', { order: true, owner: 'sales', labels: { team: 'a' } });
  const saved = backupOf(founded().accept({ type: 'rocketmqTopic.add', topic, near: 'prefer', ...author }));
  const tier = founded();
  const held = () => [tier.store.declaredTopics.get('paid'), tier.store.topicNears.get('paid')];
  restore(saved, tier);
  assert.deepEqual(held(), [topic, 'prefer']);
  tier.accept({
    type: 'rocketmqTopic.set',
    name: 'paid',
    permission: 'read',
    labels: { new: 'x' },
    ...author,
  });
  restore(saved, tier);
  assert.equal(tier.store.declaredTopics.get('paid')?.permission, 'read');
  restore(saved, tier, { overwrite: true });
  assert.deepEqual(held(), [topic, 'prefer']);
});

test('applications come back with their topics on both kinds of broker, and with the policy that requires them', () => {
  const application = applicationOf('shop', 'S1', ['paid', 'shipped']);
  const saved = backupOf(
    currentMaster().accept(
      addTopic('paid'),
      { type: 'rocketmqTopic.add', topic: declaredTopic('shipped'), near: null, ...author },
      { type: 'application.set', application, ...author },
      { type: 'application.setPolicy', requiresApplication: true, ...author },
    ),
  );
  const tier = founded();
  restore(saved, tier);
  const { applications, topics, declaredTopics, requiresApplication } = tier.store;
  assert.deepEqual(
    [
      applications.get('main/shop'),
      topics.has('main/paid'),
      declaredTopics.has('shipped'),
      requiresApplication,
    ],
    [application, true, true, true],
  );
  assert.deepEqual(restore(saved, tier), []);
  tier.accept({ type: 'application.set', application: { ...application, class: 'S4' }, ...author });
  assert.deepEqual(restore(saved, tier), ['keep application']);
  assert.deepEqual(restore(saved, tier, { overwrite: true }), ['overwrite application']);
  assert.deepEqual(tier.store.applications.get('main/shop'), application);
});

test('approved grants and a declared broadcast come back', () => {
  const declared = applicationOf('shop', 'S1', ['paid']);
  const application = withApprovedGrants(declared, [{ topic: 'paid', use: 'read', application: 'audit' }]);
  const group = { cluster: declared.cluster, name: declared.name, owner: '', labels: {} };
  const saved = backupOf(
    currentMaster().accept(
      addTopic('paid'),
      { type: 'application.set', application, ...author },
      { type: 'consumerGroup.add', ...group, declaresBroadcasting: true },
    ),
  );
  const tier = founded();
  const assertRestored = (): void => {
    assert.deepEqual(tier.store.applications.get('main/shop')?.topics[0]?.approvedGrants, {
      read: ['audit'],
    });
    assert.equal(tier.store.consumerGroups.get('main/shop')?.declaresBroadcasting, true);
  };
  restore(saved, tier);
  assertRestored();
  tier.accept(
    { type: 'application.set', application: declared, ...author },
    { type: 'consumerGroup.set', ...group, declaresBroadcasting: null, ...author },
  );
  restore(saved, tier, { overwrite: true });
  assertRestored();
});

test('a new tier knows the users that a failover has lost', () => {
  const lost = currentMaster().accept({
    type: 'group.noteLostUsers',
    key: ORDERS,
    lost: ['shop'],
    restored: [],
  });
  const tier = founded();
  restore(backupOf(lost), tier);
  assert.deepEqual(tier.store.groups.get(ORDERS)?.lostUsers, ['shop']);
});

test('a new tier inherits the hosts of brokers outside its ranges, also from a backup of 0.6.0', () => {
  const address = addressOf(1);
  const stored = { type: 'brokerSet.inheritHost', name: BROKER_A, address, host: '10.9.0.1' } as const;
  for (const [lost, host] of [
    [new Ledger(FEATURE_LEVEL).accept(bootstrap, stored), stored.host],
    [new Ledger(BASE_LEVEL).accept(bootstrap, registration(1)), address.split(':')[0]],
  ] as const) {
    const tier = founded(FEATURE_LEVEL);
    assert.deepEqual(restore(backupOf(lost), tier), ["add broker's host"]);
    assert.deepEqual([...tier.store.inheritedHosts], [[BROKER_A, [{ address, host }]]]);
    assert.deepEqual(restore(backupOf(lost), tier), []);
  }
});
