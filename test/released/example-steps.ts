/**
 * The release's own examples of commands (`everyCommand` of its tests), in an order in which it accepts all of them.
 * Each step names a type, and the fields that differ from the example. A step that removes something is followed by one that
 * adds it again, so that the last state has something in every field. `releasedLog` fills in `sinceIndex`.
 */
import { ACCEPTED_TRANSACTION } from './example-transactions.ts';

type Step = readonly [type: string, changes?: object];

const by = { id: 'first', sha256: 'a'.repeat(64) };
const TIER: readonly Step[] = [
  ['tier.bootstrap'],
  ['member.join'],
  ['tier.raiseLevel'],
  ['member.change'],
  ['member.join'],
  ['token.add', { token: { id: 'second', sha256: 'd', role: 'operator', createdWallMs: 1 } }],
  ['token.issue', { by }],
  ['token.rotate', { by }],
  ['token.revoke', { by }],
  ['token.issue', { by, grant: { role: 'owner', scope: ['main/shop'], expiresWallMs: 9 } }],
  [
    'token.issue',
    {
      by,
      id: 'night-shift',
      sha256: 'e'.repeat(64),
      grant: { role: 'operator', scope: ['main/orders', 'owner:shop'], expiresWallMs: null },
    },
  ],
  ['keyValue.set'],
  ['keyValue.remove'],
  ['keyValue.set'],
];

const recordId = 'orders-adoption';
const SERVERS: readonly Step[] = [
  ['group.learnUsers'],
  ['group.changePassword', { user: 'shop' }],
  ['group.noteUsers', { expectedRevision: 2 }],
  ['group.finishPassword', { user: 'shop' }],
  ['group.noteLostUsers'],
  [
    'group.noteAddresses',
    { servers: [{ replica: 'orders-1', resolved: { ip: '10.0.0.1', incarnation: 'run-1' } }] },
  ],
  ['group.noteAccounts'],
  ['group.noteIncludes'],
  ['group.noteServers'],
  ['group.align'],
  ['group.noteAligned'],
  ['group.noteStranger'],
  ['group.noteStranger', { isOfSuccessor: true }],
  ['group.noteStranger', { stranger: null }],
  ['reader.set'],
  ['reader.noteOrigin'],
  ['reader.remove'],
  ['reader.set'],
  ['replica.order'],
  ['replica.order', { order: 'resume' }],
  ['replica.add'],
  ['replica.note'],
];

const members = [2, 3].map((number) => ({
  replica: `orders-${number}`,
  incarnation: `run-${number}`,
  caughtUp: false,
}));
const GROUP: readonly Step[] = [
  ['group.add'],
  ['group.promote', { epoch: 1, cutEpoch: null, cut: 1_000n, cutLineage: 'lineage-0', members }],
  ['group.activate', { epoch: 1, lineage: 'one' }],
  ['group.markCaughtUp'],
  ['group.raiseFloor', { floor: 1_200n }],
  ['group.noteLineage'],
  ['group.noteCheckpoint'],
  ['group.markLeaving'],
  ['group.changeSyncSet'],
  ['group.settleRules'],
  ['group.set'],
  ['group.set', { owner: 'shop', labels: { class: 'gold' } }],
  ['history.note'],
  ['history.addStep', { recordId }],
  ['history.keepTail', { recordId }],
  ['group.fence'],
  ['group.promote', { cutLineage: 'two', members: members.slice(0, 1), retained: ['orders-3'] }],
  ['group.activate'],
  ['group.releaseReplica', { replica: 'orders-3' }],
  ['group.acknowledge'],
  ['group.setAccess'],
  ['history.noteFenceLifted'],
  ...SERVERS,
];

const key = 'main/stock';
const STOCK = {
  key,
  name: 'stock',
  replicas: [1, 2, 3].map((number) => ({
    id: `stock-${number}`,
    site: number < 3 ? 'idc-a' : 'idc-b',
    endpoints: { client: `stock-${number}:6379`, replication: `stock-${number}:6379`, announced: null },
    priority: 100,
  })),
};
const WATCH_AND_RELEASE: readonly Step[] = [
  ['group.add', { ...STOCK, watchOnly: true, recordId: 'stock-watched' }],
  ['group.observe', { key, master: 'stock-1', members: [{ replica: 'stock-2', incarnation: 'run-2' }] }],
  ['group.take', { key }],
  ['group.remove', { key, releasedWallMs: 9 }],
  ['release.forget', { key }],
];

const restored = { rank: 1, lineages: ['one'], withSharedAccounts: [], master: 'stock-1' };
const successor = { rank: { id: 'later', origin: 'founded', epoch: 70_000_000 }, provenBy: 'node pollux-b' };
/** The first promotion of a restored group leaves its `restoreCut`. A successor has taken one of its servers. */
const RESTORED_MASTER: readonly Step[] = [
  [
    'group.promote',
    {
      key,
      epoch: 10,
      cutEpoch: null,
      cut: 1_000n,
      cutLineage: 'one',
      candidate: 'stock-1',
      members: [{ replica: 'stock-2', incarnation: 'run-2', caughtUp: false }],
      incarnations: [{ replica: 'stock-2', incarnation: 'run-2' }],
      candidates: [],
    },
  ],
  ['group.activate', { key, epoch: 10 }],
  ['group.noteStranger', { key, replica: 'stock-3', isOfSuccessor: true }],
];
const RESTORE: readonly Step[] = [
  ['restore.begin', { predecessors: ['founded', 'recovered'] }],
  ['group.add', { ...STOCK, recordId: 'stock-restored', restored }],
  ['restore.master', { key, replica: 'stock-1' }],
  ...RESTORED_MASTER,
  ['group.remove', { key, releasedWallMs: 9 }],
  ['release.noteLogins', { key }],
  ['release.noteServer', { key, replica: 'stock-1' }],
  ['release.retry', { key }],
  ['restore.brokerSet', { name: 'broker-c' }],
  ['restore.orphan'],
  ['restore.closedIdc'],
  ['restore.evacuatedGroup'],
  ['restore.evacuatedSet', { key: 'main/broker-c' }],
  ['tier.noteSuccessor', { successor }],
  ['tier.resume'],
  ['tier.noteSuccessor', { successor }],
];

const TOPICS: readonly Step[] = [
  ['topic.add'],
  ['topic.remove', { name: 'created' }],
  ['topic.add'],
  ['topic.set', { name: 'created' }],
  ['consumerGroup.add'],
  ['consumerGroup.remove'],
  ['consumerGroup.add', { topics: ['created'], retry: { maxAttempts: 3 }, maxInFlight: 8 }],
  ['consumerGroup.set'],
  ['consumerGroup.set', { declaresBroadcasting: true }],
  ['consumerGroup.pause'],
  ['consumerGroup.resume'],
  ['consumerGroup.pause'],
  ['consumerGroup.setUndeclared'],
  ['consumerGroup.noteBroadcasting'],
  ['consumerGroup.noteProxied', { topic: 'created' }],
  ['topic.noteBatchBytes', { name: 'created' }],
  ['topic.stopWrites', { name: 'created' }],
];

const on = (group: string, count: number) => [{ group, readQueues: count, writeQueues: count }];
const STREAMS = 'main/orders';
const KAFKA = 'main/events';
const PROXY = 'main/rocket';
const addresses = [{ idc: 'idc-a', address: '10.0.0.9:9092' }];

const topicOn = (name: string, group: string) => ({
  cluster: 'main',
  name,
  queues: on(group, 2),
  permission: 'readWrite',
  order: true,
  near: 'prefer',
  attributes: {},
  source: 'declared',
  owner: '',
  labels: {},
});

/** Declares a topic on `from`, begins a change to `to`, and takes it through `steps`: phases, or other commands. */
function changing(
  name: string,
  from: string,
  to: string,
  steps: readonly (string | Step)[],
  begin = {},
): Step[] {
  return [
    ['topic.add', { topic: topicOn(name, from) }],
    ['queueChange.begin', { name, to: on(to, 4), ...begin }],
    ...steps.map(
      (step): Step =>
        typeof step === 'string' ? ['queueChange.advance', { name, to: step }] : [step[0], { name }],
    ),
  ];
}

const DRAINING = ['sealing', 'draining'];
const MOVED = [['topic.setReaders'], ...DRAINING, ['queueChange.note']] as const;
const ABORT = ['queueChange.abort'] as const;
/** The last state has a change in each phase, and between all kinds of broker. */
const QUEUE_CHANGES: readonly Step[] = [
  ['externalCluster.set', { external: { key: KAFKA, kind: 'kafka', addresses } }],
  ['externalCluster.remove', { key: KAFKA }],
  ['externalCluster.set', { external: { key: KAFKA, kind: 'kafka', addresses } }],
  ['externalCluster.set', { external: { key: PROXY, kind: 'rocketmq', brokerSet: 'broker-b', addresses } }],
  ...changing('grown', STREAMS, STREAMS, [...DRAINING, 'finished']),
  ...changing('preparing', STREAMS, STREAMS, ['sealing', 'preparing']),
  ...changing('sealing', STREAMS, STREAMS, ['sealing']),
  ...changing('draining', STREAMS, STREAMS, DRAINING),
  ...changing('aborted-early', STREAMS, STREAMS, [ABORT]),
  ...changing('aborted', STREAMS, STREAMS, [...DRAINING, ABORT]),
  ...changing('returning', STREAMS, KAFKA, [...MOVED, ABORT, 'reversed']),
  ...changing('on-kafka', STREAMS, KAFKA, [...MOVED, 'finished']),
  ...changing('on-rocket', KAFKA, PROXY, [...MOVED, 'finished']),
  ...changing('to-kafka', STREAMS, KAFKA, MOVED),
  ...changing('to-rocket', KAFKA, PROXY, ['sealing']),
  ...changing('from-rocket', PROXY, STREAMS, MOVED),
  ...changing('from-kafka', KAFKA, STREAMS, ['draining'], { isUnsafe: true }),
  ['topic.noteOnKafka', { name: 'on-kafka' }],
  ['externalCluster.noteSettled', { former: [] }],
];

const closedNote = { external: KAFKA, isDenied: true, closedId: 'id-of-closed-topic' };
const restoredAfterMoves = {
  ...topicOn('moved-before', PROXY),
  kafkaNotes: [closedNote],
  leftClusters: [{ external: KAFKA, isClosed: false, readers: ['billing'] }],
  leftGroups: [STREAMS],
  completeSinceWallMs: 1,
};
/** What topics keep of the places that they have left. */
const LEFT_PLACES: readonly Step[] = [
  ['topic.noteOnKafka', { name: 'on-rocket', note: closedNote }],
  ['topic.noteLeftCluster', { name: 'on-rocket', outcome: 'closed' }],
  ...changing('released', KAFKA, STREAMS, [...MOVED, 'finished', ['topic.noteLeftCluster']]),
  ['topic.add', { topic: restoredAfterMoves }],
];

/** With the offsets of the examples, these make more ranges than a record holds, so that it needs a bitmap. */
const scattered = { offsets: Array.from({ length: 256 }, (_, index) => 10 + 2 * index) };
const restoredLetters = {
  key: 'main/logs',
  kind: 'kafka',
  addresses,
  settledLetters: [
    {
      consumerGroup: 'billing',
      topicId: 'id-of-letters',
      ranges: [],
      bitmaps: [{ from: 4_096, bits: 'a'.padEnd(1_024, '0') }],
    },
  ],
};
const SETTLED_LETTERS: readonly Step[] = [
  ['externalCluster.addSettled'],
  ['externalCluster.addSettled', scattered],
  ['externalCluster.set', { external: restoredLetters }],
  ['rocketmqTopic.addSettled'],
  ['rocketmqTopic.addSettled', scattered],
];

const alert = {
  application: 'main/shop',
  name: 'backlog',
  severity: 'warning',
  message: 'late',
  sinceWallMs: 1,
};
const raised = ['paid', 'sent'].map((topic) => ({ ...alert, alertId: topic, subject: { topic } }));
const caller = { token: by, role: 'operator', address: '10.0.0.7' };
const requestToWrite = {
  cluster: 'main',
  name: 'mail',
  id: 'r2',
  reason: 'receipts',
  by: 'ci',
  wallMs: 1,
  expiresWallMs: 9,
  consents: [{ kind: 'write', name: 'paid', approver: 'main/shop' }],
  apply: '{}',
  decision: null,
};
const withServiceBounds = {
  cluster: 'main',
  name: 'gateway',
  owner: 'ann',
  contact: '#gateway',
  businessLine: '',
  class: 'S2',
  bounds: {},
  appliedWallMs: 1,
  topics: [],
  consumerGroups: [],
  service: {
    bounds: { breakerOpenMs: 30_000, callsBlockedMs: 600_000, blockedShare: 0.25, hostsUnreadableMs: null },
  },
};
const APPLICATIONS: readonly Step[] = [
  ['application.set', { application: withServiceBounds }],
  ['application.set'],
  ['application.remove', { name: 'shop' }],
  ['application.set'],
  ['application.setRules', { name: 'shop' }],
  ['application.setPolicy', { requiresApproval: true }],
  ['application.enforceGrants'],
  ['request.add'],
  ['request.decide', { caller }],
  ['request.add'],
  ['request.add', { request: requestToWrite, caller }],
  // Rotating the token `ci` declines its request.
  ['token.rotate', { by }],
  ['request.add', { request: requestToWrite }],
  ['application.set', { keepApprovedGrants: { except: [] } }],
  ['application.transaction', ACCEPTED_TRANSACTION],
  ['consumerGroup.noteReposition'],
  ['lane.set'],
  ['serviceHost.add'],
  ['serviceHost.remove'],
  ['serviceHost.add'],
  ['silence.add'],
  ['silence.remove'],
  ['silence.add'],
  ['notice.queue', { raised, cleared: [] }],
  ['notice.delivered', { id: '1-1' }],
  ['notice.queue', { cleared: ['1-1'] }],
];

const SECOND = { brokerId: 2, address: '10.0.0.2:10911' };
const OTHER = { name: 'broker-b', address: '10.0.0.3:10911' };
const ROCKETMQ: readonly Step[] = [
  ['brokerSet.applyId'],
  ['brokerSet.applyId', { ...SECOND, registerCheckCode: 'second' }],
  ['brokerSet.registerBroker'],
  ['brokerSet.elect'],
  ['brokerSet.addStep'],
  ['brokerSet.alterSyncStateSet'],
  ['brokerSet.setPolicy', { uncleanElection: true }],
  ['brokerSet.noteBroker'],
  ['brokerSet.noteFloors'],
  ['brokerSet.noteWrites'],
  ['brokerSet.noteWrites', { fixedCopies: 2 }],
  ['registration.set', { complete: false, dataVersion: { stateVersion: 0, timestamp: 1_002, counter: 2 } }],
  ['registration.putTopics'],
  ['registration.noteLeftOut'],
  ['registration.dropTopics'],
  ['naming.putTopic'],
  ['naming.setTopicNear'],
  ['naming.putKeyValue'],
  ['naming.deleteKeyValue'],
  ['naming.deleteTopic', { topic: 'TopicB' }],
  ['registration.remove'],
  ['brokerSet.loseMaster'],
  ['brokerSet.raiseEpoch'],
  ['brokerSet.clean', { brokerIds: [2] }],
  ['registration.set', OTHER],
  ['naming.setWritePermission', { name: OTHER.name }],
  ['naming.putKeyValue'],
];

const FORKED = { name: 'broker-forked' };
const forkedBroker = (brokerId: number): Step => [
  'brokerSet.applyId',
  { ...FORKED, brokerId, address: `10.0.1.${brokerId}:10911`, registerCheckCode: `forked-${brokerId}` },
];
const forkedElection = (master: number, masterEpoch: number, changes: object): Step => [
  'brokerSet.elect',
  {
    ...FORKED,
    master,
    masterEpoch,
    expectedMasterEpoch: masterEpoch - 1,
    recordId: `broker-forked-${masterEpoch}`,
    ...changes,
  },
];
const hiddenFork = { offset: 4_096n, mayBeHidden: true, tailOf: 1, retainedAfterEpoch: 1 };
const GAPS = {
  lockouts: [{ user: 'shop', cause: 'missing' }],
  hasAclAlone: true,
  topics: { count: 2, named: ['TopicA'] },
  groups: { count: 1, named: ['billing'] },
  diskPercent: 91,
  unread: 'no permission',
};
/** Two elections fork the log of a set. Its slaves end with a verdict of each kind, and with a tail yet to be measured. */
const FORKS: readonly Step[] = [
  ...[1, 2, 3, 4].map(forkedBroker),
  forkedElection(1, 1, { loss: 'none' }),
  ['brokerSet.alterSyncStateSet', FORKED],
  forkedElection(2, 2, { reason: 'masterLost', loss: 'unknown', fork: hiddenFork }),
  forkedElection(3, 3, {
    reason: 'operator',
    unsafe: true,
    fork: { ...hiddenFork, tailOf: 2 },
    floor: { masterEpoch: 3, offset: 4_096n, logEpoch: 2, isInherited: true },
    knownLoss: 'broker 3 lacks 512 bytes',
  }),
  ['brokerSet.noteBroker', { ...FORKED, brokerId: 2, gaps: GAPS }],
  ['brokerSet.judgeFork', { ...FORKED, expectedMasterEpoch: 3, brokerId: 1 }],
  ['brokerSet.judgeFork', { ...FORKED, expectedMasterEpoch: 3, brokerId: 4, keepsTail: false }],
];

/** Declares a topic on broker-a, begins to move it to broker-b, and takes the move through `phases`. */
function movingOnSets(name: string, phases: readonly string[], fields = {}): Step[] {
  const queues = [{ set: 'broker-a', readQueues: 4, writeQueues: 4 }];
  const topic = {
    name,
    queues,
    permission: 'readWrite',
    order: false,
    attributes: {},
    owner: '',
    labels: {},
    ...fields,
  };
  return [
    ['rocketmqTopic.add', { topic }],
    ['rocketmqQueueChange.begin', { name, to: on('broker-b', 8) }],
    ...phases.map((to): Step => ['rocketmqQueueChange.advance', { name, to }]),
  ];
}

const DECLARED_TOPICS: readonly Step[] = [
  ['rocketmqTopic.add'],
  ['rocketmqTopic.remove', { name: 'TopicD' }],
  ['rocketmqTopic.noteRemoved', { topics: ['TopicD'] }],
  ['rocketmqTopic.add'],
  ['rocketmqTopic.set', { name: 'TopicD' }],
  ['rocketmqTopic.stopWrites', { name: 'TopicD' }],
  ['rocketmqTopic.noteOrdered', { topics: ['TopicD'] }],
  ['rocketmqTopic.noteSettled'],
  ...movingOnSets('Preparing', [], { completeSinceWallMs: 1 }),
  ...movingOnSets('Draining', ['draining']),
  ...movingOnSets('Closing', ['draining', 'closing']),
  ...movingOnSets('Moved', ['draining', 'closing', 'finished']),
  ...movingOnSets('Aborted', ['draining']),
  ['rocketmqQueueChange.abort', { name: 'Aborted' }],
];

const DRILLS: readonly Step[] = [
  ['schedule.set'],
  ['schedule.remove'],
  ['schedule.set'],
  ['schedule.miss'],
  ['schedule.run', { day: 11, rotationId: 'scheduled-1' }],
  ['rotation.abort', { rotationId: 'scheduled-1' }],
  ['rotation.end', { rotationId: 'scheduled-1' }],
  ['rotation.begin'],
  ['rotation.pause'],
  ['rotation.resume'],
  ['rotation.step'],
  ['report.noteGaps'],
  ['rotation.abort', { stay: true }],
  ['rotation.end'],
  ['drill.begin'],
  ['drill.note', { epoch: 2 }],
  ['drill.abort'],
  [
    'drill.note',
    {
      epoch: 2,
      expected: { state: 'moving', attempts: 1 },
      state: 'failed',
      gaps: [{ idc: 'idc-a', longestMs: 40, isOpen: true }],
    },
  ],
  ['return.setRule'],
  ['automatic.stop'],
  ['automatic.expire'],
  ['automatic.stop'],
  ['automatic.resume', { scope: { kind: 'all' } }],
  ['automatic.stop'],
];

export const EXAMPLE_STEPS: readonly Step[] = [
  ...TIER,
  ...GROUP,
  ...WATCH_AND_RELEASE,
  ...TOPICS,
  ...QUEUE_CHANGES,
  ...LEFT_PLACES,
  ...APPLICATIONS,
  ...ROCKETMQ,
  ...FORKS,
  ...DECLARED_TOPICS,
  ...SETTLED_LETTERS,
  ...DRILLS,
  ...RESTORE,
];
