import assert from 'node:assert/strict';
import { test } from 'node:test';
import { InvariantError } from '../../../src/core/primitives/assert.ts';
import {
  consumerGroupName,
  epoch,
  groupKey,
  groupName,
  incarnation,
  lineage,
  MAX_EPOCH,
  nodeName,
  replicaId,
  siteName,
  topicName,
} from '../../../src/core/primitives/identifiers.ts';
import { LIMITS } from '../../../src/core/primitives/limits.ts';
import type { Command } from '../../../src/core/state/command.ts';
import { checkCommand, decodeCommand, encodeCommand } from '../../../src/core/state/command-codec.ts';
import { processorMs } from '../../support/processor-time.ts';
import { BROKER_A, everyBrokerSetCommand } from './broker-set-fixture.ts';
import {
  activate,
  addGroup,
  addTopic,
  bootstrap,
  changeSyncSet,
  drillBegin,
  drillNote,
  fence,
  MAIN,
  note,
  ORDERS,
  promote,
} from './ledger.ts';
import { everyRotationCommand } from './rotations/rotation-fixture.ts';

const ofBilling = { cluster: MAIN, name: consumerGroupName('billing'), by: 'ann', wallMs: 1 };

const everyCommand: { readonly [Type in Command['type']]: Extract<Command, { type: Type }> } = {
  'tier.bootstrap': bootstrap,
  'token.add': { type: 'token.add', token: bootstrap.token },
  'token.issue': { type: 'token.issue', id: 'ci', sha256: 'b', by: { id: 'ann', sha256: 'a' }, wallMs: 1 },
  'token.rotate': { type: 'token.rotate', id: 'ci', sha256: 'c', by: { id: 'ann', sha256: 'a' }, wallMs: 2 },
  'token.revoke': { type: 'token.revoke', id: 'ci', by: { id: 'ann', sha256: 'a' }, wallMs: 3 },
  'member.change': {
    type: 'member.change',
    members: bootstrap.members.map((member) => ({ ...member, addresses: { peer: 'a:1' }, sinceIndex: 7 })),
    detail: 'replace',
    by: 'ann',
    wallMs: 1,
  },
  'group.setAccess': {
    type: 'group.setAccess',
    key: ORDERS,
    access: { password: 'v1.sealed', tls: { ca: 'pem', verifyName: false }, replicatesByTls: true },
    servers: [],
    detail: 'TLS',
    by: 'ann',
    wallMs: 1,
  },
  'history.noteFenceLifted': {
    type: 'history.noteFenceLifted',
    key: ORDERS,
    detail: '',
    by: 'ann',
    wallMs: 1,
  },
  'member.join': {
    type: 'member.join',
    node: bootstrap.members[0]?.name ?? fail(),
    directoryId: 'directory-1',
  },
  'tier.raiseLevel': { type: 'tier.raiseLevel', level: 1 },
  'restore.begin': { type: 'restore.begin', epoch: epoch(9), detail: '', by: '', wallMs: 1 },
  'restore.master': {
    type: 'restore.master',
    key: ORDERS,
    epoch: epoch(10),
    replica: replicaId('orders-1'),
    incarnation: incarnation('run-1'),
    wallMs: 1,
  },
  'restore.brokerSet': {
    type: 'restore.brokerSet',
    cluster: MAIN,
    name: BROKER_A,
    masterEpoch: 1,
    syncStateSetEpoch: 2,
    policy: 'all',
    onShortage: 'block',
    detectionMs: 3_000,
    brokers: [{ id: 1, address: '127.0.0.1:10911', site: null }],
  },
  'restore.closedIdc': { type: 'restore.closedIdc', idc: siteName('idc-a'), state: 'drained' },
  'restore.evacuatedGroup': { type: 'restore.evacuatedGroup', key: ORDERS, idc: siteName('idc-a') },
  'group.add': addGroup(),
  'group.observe': {
    type: 'group.observe',
    key: ORDERS,
    epoch: epoch(1),
    master: replicaId('orders-1'),
    incarnation: incarnation('run-1'),
    lineage: lineage('one'),
    cut: 2n ** 60n,
    members: [{ replica: replicaId('orders-2'), incarnation: incarnation('run-2') }],
    rule: { kind: 'anyOf', k: 1 },
    degraded: false,
    recordId: 'seen-1',
    detail: 'seen',
    wallMs: 8,
  },
  'group.take': {
    type: 'group.take',
    key: ORDERS,
    preferredMaster: null,
    recordId: 'taken',
    by: 'operator',
    wallMs: 9,
  },
  'group.remove': { type: 'group.remove', key: ORDERS },
  'group.set': {
    type: 'group.set',
    key: ORDERS,
    policy: 'all',
    onShortage: 'block',
    timeFenceSeconds: 3,
    detectionMs: 800,
    cooldownMs: null,
    by: 'operator',
    wallMs: 6,
  },
  'group.changePassword': {
    type: 'group.changePassword',
    key: ORDERS,
    user: 'default',
    password: { hash: 'v1.a', text: 'v1.b' },
    keepOldMs: 1,
    by: 'operator',
    wallMs: 7,
  },
  'group.finishPassword': {
    type: 'group.finishPassword',
    key: ORDERS,
    user: 'default',
    expectedRevision: null,
    by: 'operator',
    wallMs: 7,
  },
  'group.learnUsers': {
    type: 'group.learnUsers',
    key: ORDERS,
    expectedRevision: 0,
    users: [{ name: 'shop', rules: 'on', rights: 'a', passwords: ['v1.a'] }],
    servers: [],
    wallMs: 7,
  },
  'group.noteUsers': {
    type: 'group.noteUsers',
    key: ORDERS,
    expectedRevision: 1,
    servers: [],
    overlaps: [{ user: 'shop', leftMs: 1 }],
    wallMs: 7,
  },
  'group.noteAddresses': { type: 'group.noteAddresses', key: ORDERS, servers: [] },
  'group.noteLostUsers': { type: 'group.noteLostUsers', key: ORDERS, lost: ['shop'], restored: [] },
  'group.acknowledge': { type: 'group.acknowledge', key: ORDERS, by: 'operator', note: '', wallMs: 7 },
  'group.noteCheckpoint': {
    type: 'group.noteCheckpoint',
    key: ORDERS,
    checkpoint: {
      epoch: epoch(1),
      syncSetVersion: 1,
      master: replicaId('orders-1'),
      lineage: lineage('L1'),
      offset: 7n,
      keys: 1,
      unsavedChanges: 1,
      files: [],
    },
  },
  'group.releaseReplica': {
    type: 'group.releaseReplica',
    key: ORDERS,
    epoch: epoch(2),
    replica: replicaId('orders-1'),
    by: 'ann',
    wallMs: 1,
  },
  'group.noteAccounts': {
    type: 'group.noteAccounts',
    key: ORDERS,
    replica: replicaId('orders-1'),
    version: 2,
  },
  'group.noteIncludes': {
    type: 'group.noteIncludes',
    key: ORDERS,
    replica: replicaId('orders-1'),
    users: ['shop'],
  },
  'release.noteLogins': { type: 'release.noteLogins', key: ORDERS, logins: ['v1.sealed'] },
  'release.noteServer': {
    type: 'release.noteServer',
    key: ORDERS,
    replica: replicaId('orders-1'),
    notes: [],
  },
  'release.retry': { type: 'release.retry', key: ORDERS, wallMs: 1 },
  'release.forget': { type: 'release.forget', key: ORDERS },
  'group.markLeaving': {
    type: 'group.markLeaving',
    key: ORDERS,
    epoch: epoch(1),
    version: 1,
    leaving: { replicas: [replicaId('orders-2')], k: 1 },
  },
  'replica.add': {
    type: 'replica.add',
    key: ORDERS,
    by: 'eve',
    wallMs: 1,
    server: {
      id: replicaId('orders-4'),
      site: siteName('idc-a'),
      endpoints: { client: 'new:6379', replication: 'new:6379', announced: null },
      priority: 100,
    },
    preparation: {
      kind: 'prepare',
      incarnation: null,
      asFound: null,
      carry: { settings: { maxmemory: '1' } },
      replaces: replicaId('orders-2'),
    },
  },
  'replica.order': {
    type: 'replica.order',
    key: ORDERS,
    by: 'eve',
    wallMs: 1,
    replica: replicaId('orders-2'),
    order: 'drain',
  },
  'replica.note': {
    type: 'replica.note',
    key: ORDERS,
    by: 'pollux',
    wallMs: 2,
    replica: replicaId('orders-4'),
    stage: 'prepared',
    requestedWallMs: 1,
    detail: 'is prepared',
  },
  'group.noteStranger': {
    type: 'group.noteStranger',
    key: ORDERS,
    replica: replicaId('orders-1'),
    stranger: 'otherTier',
  },
  'group.fence': fence(2, {
    evidence: [
      {
        node: bootstrap.members[0]?.name ?? fail(),
        site: siteName('idc-a'),
        verdict: 'dead',
        detail: 'silent',
        wallMs: 1.5,
      },
    ],
  }),
  'group.promote': promote(2, 1, {
    cut: 2n ** 63n,
    candidates: [
      {
        replica: replicaId('orders-1'),
        site: siteName('idc-a'),
        offset: 2n ** 62n,
        epoch: epoch(1),
        chosen: true,
        detail: '',
      },
    ],
  }),
  'group.activate': activate(2),
  'group.changeSyncSet': changeSyncSet(1, 1, { rule: { kind: 'allOf' } }),
  'group.settleRules': { type: 'group.settleRules', key: ORDERS, epoch: epoch(1), keepFrom: 2 },
  'group.markCaughtUp': {
    type: 'group.markCaughtUp',
    key: ORDERS,
    epoch: epoch(1),
    version: 1,
    replicas: [replicaId('orders-2')],
  },
  'group.noteLineage': {
    type: 'group.noteLineage',
    key: ORDERS,
    epoch: epoch(1),
    incarnation: incarnation('run-1'),
    formerLineage: lineage('one'),
    lineage: lineage('two'),
    cut: 2n ** 60n,
  },
  'group.raiseFloor': { type: 'group.raiseFloor', key: ORDERS, epoch: epoch(1), floor: 12n },
  'history.addStep': {
    type: 'history.addStep',
    recordId: 'r',
    step: 's',
    detail: 'd',
    measuredLossBytes: 7n,
    wallMs: 1,
  },
  'group.noteServers': {
    type: 'group.noteServers',
    key: ORDERS,
    memoryLimit: null,
    servers: [
      {
        replica: replicaId('orders-1'),
        notes: { isHidden: true, clock: { aheadMs: -2_000, aheadOfNodeMs: 3 } },
      },
    ],
  },
  'group.align': {
    type: 'group.align',
    key: ORDERS,
    id: 'a-1',
    settings: { save: '' },
    servers: [{ replica: replicaId('orders-1'), heldBy: null }],
    memoryLimit: { maxmemory: '0', 'maxmemory-policy': 'noeviction' },
    detail: 'aligned',
    by: 'eve',
    wallMs: 1,
  },
  'group.noteAligned': { type: 'group.noteAligned', key: ORDERS, replica: replicaId('orders-1'), id: 'a-1' },
  'history.keepTail': {
    type: 'history.keepTail',
    recordId: 'r',
    tail: {
      replica: replicaId('orders-1'),
      node: nodeName('pollux-a'),
      file: 'tails/default-orders-2-orders-1.resp',
      sha256: 'ab',
      lineage: lineage('l'),
      cut: 2n ** 62n,
      offset: 2n ** 62n + 9n,
      bytes: 9,
      complete: true,
      writes: 1,
      perhapsExpiries: 0,
      others: 2,
    },
    detail: 'd',
    wallMs: 1,
  },
  'history.note': note(1, { predictedLossBytes: 2n ** 62n }),
  'topic.add': addTopic('created', { labels: { '+message.type': 'FIFO' } }),
  'reader.set': {
    type: 'reader.set',
    key: ORDERS,
    reader: {
      name: 'reports',
      role: 'replica',
      address: 'reports:6379',
      sealedPassword: 'v1.a',
      sealedOrigin: null,
    },
    by: 'alice',
    wallMs: 1,
  },
  'reader.remove': { type: 'reader.remove', key: ORDERS, name: 'reports', by: 'alice', wallMs: 1 },
  'reader.noteOrigin': {
    type: 'reader.noteOrigin',
    key: ORDERS,
    address: 'reports:6379',
    sealedOrigin: 'v1.b',
  },
  'topic.remove': { type: 'topic.remove', cluster: MAIN, name: topicName('%RETRY%billing') },
  'consumerGroup.add': {
    type: 'consumerGroup.add',
    cluster: MAIN,
    name: consumerGroupName('billing'),
    owner: 'billing',
    labels: {},
  },
  'consumerGroup.set': { type: 'consumerGroup.set', ...ofBilling, retry: { maxAttempts: null } },
  'consumerGroup.remove': { type: 'consumerGroup.remove', ...ofBilling },
  'consumerGroup.pause': { type: 'consumerGroup.pause', ...ofBilling, scope: { kind: 'group' }, reason: '' },
  'consumerGroup.resume': { type: 'consumerGroup.resume', ...ofBilling, scope: null },
  'consumerGroup.noteReposition': {
    type: 'consumerGroup.noteReposition',
    direction: 'skip',
    detail: 'default/billing: to now, 3 messages of paid',
    by: 'ann',
    wallMs: 1,
  },
  'application.set': {
    type: 'application.set',
    application: {
      cluster: MAIN,
      name: consumerGroupName('shop'),
      owner: 'ann',
      contact: '#shop',
      businessLine: '',
      class: 'S1',
      bounds: { backlog: null },
      appliedWallMs: 1,
      topics: [{ name: 'paid', bounds: { ageMs: 5 } }],
      consumerGroups: [],
    },
    by: 'ann',
    wallMs: 1,
  },
  'application.remove': { type: 'application.remove', ...ofBilling },
  'application.setPolicy': { type: 'application.setPolicy', requiresApplication: true, by: 'ann', wallMs: 1 },
  'application.enforceGrants': { type: 'application.enforceGrants', isEnforced: true, by: 'ann', wallMs: 1 },
  'request.add': {
    type: 'request.add',
    request: {
      ...ofBilling,
      id: 'r1',
      reason: 'invoices',
      expiresWallMs: 2,
      consents: [{ kind: 'read', name: 'paid', approver: 'main/shop' }],
      apply: '{}',
      decision: null,
    },
  },
  'application.transaction': {
    type: 'application.transaction',
    commands: [{ type: 'consumerGroup.remove', ...ofBilling }],
  },
  'request.decide': {
    type: 'request.decide',
    id: 'r1',
    decision: { isApproved: true, reason: 'agreed', by: 'bob', wallMs: 1 },
    approvers: ['main/shop', null],
    isLast: true,
  },
  'application.setRules': {
    type: 'application.setRules',
    ...ofBilling,
    flowRules: { pay: { perSecond: 5 } },
    breakers: { pay: null },
  },
  'externalCluster.set': {
    type: 'externalCluster.set',
    external: { key: ORDERS, kind: 'kafka', addresses: [{ idc: siteName('idc-a'), address: 'kafka:9092' }] },
    by: 'ann',
    wallMs: 1,
  },
  'externalCluster.remove': { type: 'externalCluster.remove', key: ORDERS, by: 'ann', wallMs: 1 },
  'topic.setReaders': {
    type: 'topic.setReaders',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    readers: [{ name: 'billing', hasMoved: true }],
  },
  'topic.stopWrites': {
    type: 'topic.stopWrites',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    untilWallMs: 2_000,
    isExpiry: false,
    by: 'anna',
    wallMs: 1_000,
  },
  'externalCluster.noteSettled': {
    type: 'externalCluster.noteSettled',
    key: groupKey(ofBilling.cluster, groupName('events')),
    settled: { consumerGroup: 'billing', topicId: 'id-of-letters', ranges: [[0, 3]] },
    former: [[0, 1]],
  },
  'topic.noteOnKafka': {
    type: 'topic.noteOnKafka',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    note: {
      external: groupKey(ofBilling.cluster, groupName('events')),
      formerSettings: { batchBytes: '5000000', compression: null },
      isLimited: true,
    },
  },
  'topic.noteBatchBytes': {
    type: 'topic.noteBatchBytes',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    batchBytes: 1_048_588,
  },
  'consumerGroup.noteBroadcasting': {
    type: 'consumerGroup.noteBroadcasting',
    cluster: ofBilling.cluster,
    name: ofBilling.name,
    isBroadcasting: true,
  },
  'consumerGroup.noteProxied': {
    type: 'consumerGroup.noteProxied',
    cluster: ofBilling.cluster,
    name: ofBilling.name,
    topic: topicName('paid'),
  },
  'queueChange.note': {
    type: 'queueChange.note',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    sinceIndex: 7,
    passed: ['billing'],
    waitsFor: ['audit'],
  },
  'restore.orphan': {
    type: 'restore.orphan',
    orphan: {
      cluster: ofBilling.cluster,
      name: 'paid',
      formerOwner: 'shop',
      grants: { read: ['audit'] },
      isRemoved: false,
    },
  },
  'lane.set': {
    type: 'lane.set',
    group: ORDERS,
    lane: 'stable',
    businessLine: 'retail',
    by: 'ann',
    wallMs: 1,
  },
  'serviceHost.add': {
    type: 'serviceHost.add',
    host: { address: '10.1.0.9:8719', application: 'main/shop', hostname: 'pod-1' },
  },
  'serviceHost.remove': { type: 'serviceHost.remove', address: '10.1.0.9:8719' },
  'silence.add': {
    type: 'silence.add',
    silence: {
      id: 's-1',
      application: 'main/shop',
      by: 'ann',
      reason: 'rollout',
      sinceWallMs: 1,
      untilWallMs: 2,
    },
  },
  'silence.remove': { type: 'silence.remove', id: 's-1', by: 'ann', wallMs: 1 },
  'notice.queue': { type: 'notice.queue', raised: [], cleared: ['n-1'], dropped: [], wallMs: 1 },
  'notice.delivered': { type: 'notice.delivered', id: 'n-1', event: 'raised' },
  'consumerGroup.setUndeclared': {
    type: 'consumerGroup.setUndeclared',
    refusesUndeclared: true,
    by: 'ann',
    wallMs: 1,
  },
  'topic.set': { type: 'topic.set', ...ofBilling, name: topicName('paid'), retention: { maxBytes: 1 } },
  'queueChange.begin': {
    type: 'queueChange.begin',
    ...ofBilling,
    name: topicName('paid'),
    to: [{ group: ORDERS, readQueues: 2, writeQueues: 1 }],
  },
  'queueChange.abort': { type: 'queueChange.abort', ...ofBilling, name: topicName('paid') },
  'queueChange.advance': {
    type: 'queueChange.advance',
    cluster: ofBilling.cluster,
    name: topicName('paid'),
    sinceIndex: 7,
    to: 'sealing',
    wallMs: 1,
  },
  'automatic.stop': {
    type: 'automatic.stop',
    stop: { scope: { kind: 'all' }, by: 'o', reason: 'r', sinceWallMs: 1, untilWallMs: 2 },
  },
  'drill.begin': drillBegin({ groups: [ORDERS] }),
  'drill.note': drillNote(),
  ...everyRotationCommand,
  'drill.abort': { type: 'drill.abort', idc: siteName('idc-a'), by: 'o', wallMs: 1 },
  'return.setRule': {
    type: 'return.setRule',
    scope: { kind: 'group', group: ORDERS },
    rule: { preferredIdc: siteName('idc-a'), returnAfterMs: 60_000 },
    by: 'o',
    wallMs: 1,
  },
  'automatic.resume': {
    type: 'automatic.resume',
    scope: { kind: 'group', group: ORDERS },
    by: 'o',
    wallMs: 3,
  },
  'automatic.expire': { type: 'automatic.expire', scope: { kind: 'all' }, untilWallMs: 2, wallMs: 3 },
  'keyValue.set': { type: 'keyValue.set', key: 'a', value: 'x' },
  'keyValue.remove': { type: 'keyValue.remove', key: 'a' },
  ...everyBrokerSetCommand,
};

function fail(): never {
  throw new Error('a tier has nodes');
}

test('every command reads back as it was written', () => {
  for (const command of Object.values(everyCommand)) {
    assert.deepEqual(checkCommand(command), { ok: true, value: null });
    assert.deepEqual(decodeCommand(encodeCommand(command)), command);
  }
});

test('a command that would not read back is refused before it is proposed, and never encoded', () => {
  const cases: readonly [Command, string, string][] = [
    [{ ...everyCommand['keyValue.set'], key: '' }, 'invalidRequest', 'key'],
    [
      { ...everyCommand['keyValue.set'], value: 'x'.repeat(LIMITS.keyValueCharacters + 1) },
      'limitReached',
      'value',
    ],
    [{ ...activate(2), lineage: lineage('') }, 'invalidRequest', 'lineage'],
    [{ ...activate(2), epoch: epoch(MAX_EPOCH + 1) }, 'limitReached', 'epoch'],
    [{ ...activate(2), epoch: epoch(1.5) }, 'invalidRequest', 'epoch'],
    [{ ...everyCommand['group.raiseFloor'], floor: -1n }, 'invalidRequest', 'floor'],
    [addTopic('with/slash'), 'invalidRequest', 'topic.name'],
    [addTopic('created', { labels: { $bigint: '5' } }), 'invalidRequest', 'topic.labels.$bigint'],
    [addTopic('created', { queues: [] }), 'invalidRequest', 'topic.queues'],
    [
      addTopic('created', { queues: [{ group: ORDERS, readQueues: 0, writeQueues: 1 }] }),
      'invalidRequest',
      'topic.queues.0.readQueues',
    ],
    [{ ...bootstrap, sites: [{ name: siteName('a b'), kind: 'idc' }] }, 'invalidRequest', 'sites.0.name'],
  ];
  for (const [command, code, field] of cases) {
    const checked = checkCommand(command);
    assert.ok(!checked.ok, `${field} was accepted`);
    assert.deepEqual([checked.refusal.code, checked.refusal.field], [code, field]);
    assert.throws(() => encodeCommand(command), InvariantError);
  }
});

test('addresses are host and port', () => {
  const withAddress = (client: string): Command => {
    const [first] = addGroup().replicas;
    const endpoints = { client, replication: '127.0.0.1:1', announced: null };
    return addGroup('orders', 1, { replicas: first === undefined ? [] : [{ ...first, endpoints }] });
  };
  for (const address of ['127.0.0.1:7101', 'redis-a.local:1', '[::1]:7101']) {
    assert.ok(checkCommand(withAddress(address)).ok, address);
  }
  for (const address of [
    '127.0.0.1',
    ':7101',
    '::1:7101',
    'a b:1',
    'host:',
    'host:123456',
    'redis://host:1',
  ]) {
    assert.ok(!checkCommand(withAddress(address)).ok, address);
  }
});

test('a command too large for the log is refused', () => {
  const command = { ...everyCommand['history.addStep'], detail: 'x'.repeat(LIMITS.commandBytes) };
  const checked = checkCommand(command);
  assert.ok(!checked.ok && checked.refusal.code === 'limitReached');
  assert.throws(() => encodeCommand(command), InvariantError);
});

test('bytes that are no command of this release end the process, naming the log index', () => {
  const bytes = (text: string) => new Uint8Array([1, ...Buffer.from(text)]);
  const unreadable = [
    new Uint8Array(),
    Uint8Array.of(2, 0x7b, 0x7d),
    bytes('{'),
    bytes('{"type":"group.vanish"}'),
    bytes('{"type":"keyValue.remove"}'),
    bytes('{"type":"keyValue.remove","key":"a","unknown":1}'),
  ];
  for (const encoded of unreadable) {
    assert.throws(() => decodeCommand(encoded, 17), { name: 'InvariantError', message: /log index 17/ });
  }
});

test('the hot command decodes in well under 10 microseconds', () => {
  const encoded = encodeCommand({ type: 'keyValue.set', key: 'orders/region', value: 'x'.repeat(200) });
  const rounds = 2_000;
  let bestMs = Number.POSITIVE_INFINITY;
  // The best of several runs says what it costs; the others include the compiler and the garbage collector.
  for (let attempt = 0; attempt < 10; attempt += 1) {
    const started = processorMs();
    for (let round = 0; round < rounds; round += 1) decodeCommand(encoded);
    bestMs = Math.min(bestMs, processorMs() - started);
  }
  const microseconds = (bestMs * 1_000) / rounds;
  assert.ok(microseconds < 10, `${microseconds} us`);
});
