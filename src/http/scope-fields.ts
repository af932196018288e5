/**
 * The request fields that a token with a scope may send. Any other field is refused, so a new option gives
 * such a token no new right until somebody lists it here.
 *
 * Each entry is the dotted path to a scalar, or to a list of scalars, in the body. With a leading `?`, it is
 * a path in the query. `*` stands for any key of a record. An entry such as `unsafe=false` allows only that
 * value, which the command line sends by default.
 */
import type { ENDPOINT_ACCESS, EndpointName } from '../contract/endpoints.ts';

type Paths = readonly string[];

const within = (parent: string, paths: Paths): Paths => paths.map((path) => `${parent}.${path}`);

const CLUSTER = '?cluster';

/**
 * The endpoints and fields that are open to an operator whose scope is limited to some broker groups. Such an
 * operator may not add a server, because the nodes would log in at that server with passwords that all groups
 * share. The operator may not change a group's owner or labels either, because scopes select groups by them.
 */
export const GROUP_OPERATOR_FIELDS = {
  groupChange: [
    CLUSTER,
    'policy',
    'onShortage',
    'timeFenceSeconds',
    'detectionMs',
    'patienceMs',
    'cooldownMs',
    'usersIn',
  ],
  groupAlign: [CLUSTER, 'set.*', 'replica', 'plan', 'unsafe=false'],
  groupAcknowledge: [CLUSTER, 'note'],
  failover: [CLUSTER, 'to', 'reason', 'unsafe=false'],
  switchover: [CLUSTER, 'to', 'plan'],
  replicaOrder: [CLUSTER, 'order=remove', 'order=forget', 'order=drain', 'order=resume', 'plan'],
  stopAdd: [CLUSTER, 'scope.kind=group', 'scope.group', 'reason', 'forMs'],
  stopResume: [CLUSTER, 'scope.kind=group', 'scope.group'],
} satisfies Partial<Record<EndpointName, Paths>>;

const QUEUE_COUNTS = ['readQueues', 'writeQueues'];
const RETENTION = within('retention', ['keepAcknowledgedMs', 'maxAgeMs', 'maxBytes']);
const PAUSE_SCOPE = within('scope', ['kind', 'idc', 'member']);
const REPOSITION = [CLUSTER, 'to', 'to.wallMs', 'to.agoMs', 'topics', 'plan'];
const BOUNDS = within('bounds', [
  'backlog',
  'ageMs',
  'productionIdleMs',
  'consumptionIdleMs',
  'surgePerSecond',
  'consumerGoneMs',
  'minMembers',
  'imbalance',
  'deadLetters',
  'overdueMs',
]);
const CONSUMER_GROUP_SETTINGS = [
  'topics',
  'labels.*',
  'maxInFlight',
  ...within('retry', ['maxAttempts', 'firstRetryMs', 'longestRetryMs', 'whenOrdered']),
];
const SERVICE_RULES = [
  ...within('flowRules.*', ['perSecond', 'behaviour', 'warmUpMs', 'maxQueueingMs']),
  ...within('breakers.*', [
    'slowCallMs',
    'slowShare',
    'errorShare',
    'errors',
    'minCalls',
    'windowMs',
    'openForMs',
  ]),
];

const TOPIC_OF_APPLICATION = [
  'name',
  'queues',
  'queues.*',
  ...within('queues.*', QUEUE_COUNTS),
  'permission',
  'order',
  'near',
  'attributes.*',
  'labels.*',
  ...RETENTION,
  ...BOUNDS,
  ...within('limits', ['perSecond', 'smoothAbovePerSecond', 'warmUpMs', 'stopWritesForMs']),
  ...within('grants', ['read', 'write']),
];

const APPLICATION = [
  'name',
  'owner',
  'contact',
  'businessLine',
  'class',
  'webhook',
  'writesTo',
  ...BOUNDS,
  ...within('topics', TOPIC_OF_APPLICATION),
  ...within('consumerGroups', [
    'broadcasting',
    'name',
    'limits.perSecond',
    ...CONSUMER_GROUP_SETTINGS,
    ...BOUNDS,
  ]),
  ...within('service', [...SERVICE_RULES, 'calls.*', 'lanes.*.*']),
  ...within('service.bounds', ['breakerOpenMs', 'callsBlockedMs', 'blockedShare', 'hostsUnreadableMs']),
];

const SESSION_REPORT = [
  'session',
  'sequence',
  'application',
  'version',
  'idc',
  'topics',
  'ordersSeen',
  'holdMs',
  'isLeaving',
  ...within('consumer', ['consumerGroup', 'member', 'allocationRule', 'runningHandlers']),
  ...within('consumer.assigned', ['topic', 'group', 'queues']),
  ...within('consumer.held', ['topic', 'group', 'queues']),
  ...within('measures', ['succeeded', 'failed', 'retried', 'deadLetters', 'slow', 'durationMs', 'sizeBytes']),
  ...within('gateway', ['address', 'certificate']),
  ...within('refusedLogin', ['gateway', 'group']),
  ...within('rates', ['name', 'perSecond', 'isHeldBack', 'share']),
  ...within('failingSends', ['topic', 'failed', 'succeeded', 'forMs', 'lastMsAgo', 'code']),
  'lacksPackages',
];

const HEARTBEAT = [
  'protocol',
  'group',
  'replica',
  'ordersSeen',
  'holdMs',
  ...within('kept', ['lineage', 'offset']),
  ...within('report', [
    'incarnation',
    'role',
    'loading',
    'lineage',
    'secondLineage',
    'secondOffset',
    'offset',
    'connectedSlaves',
    'epoch',
  ]),
  ...within('report.follows', ['address', 'linkUp', 'syncing', 'lastReceivedSecondsAgo']),
];

type ScopedOperation = {
  [Name in EndpointName]: (typeof ENDPOINT_ACCESS)[Name]['permission'] extends
    | 'join'
    | 'use'
    | 'register'
    | 'own'
    ? Name
    : never;
}[EndpointName];

/**
 * The fields that tokens with the role owner, client or broker may send. The token's role decides which of
 * these endpoints it may call.
 */
export const SCOPED_FIELDS = {
  heartbeat: [CLUSTER, ...HEARTBEAT],
  clientSession: [CLUSTER, ...SESSION_REPORT],
  allocate: [CLUSTER, 'consumerGroup', 'members.member', 'members.idc'],
  gatewayList: [CLUSTER],
  consumerGroupPositions: [CLUSTER],
  messageSend: [CLUSTER, 'bodies', 'key', 'tag'],
  messageReplay: [CLUSTER, ...within('messages', ['id', 'key', 'properties.*', 'bodyBase64', 'bornWallMs'])],
  messageTail: [CLUSTER, 'last', 'after.*'],
  topicRemove: [CLUSTER],
  topicChange: [CLUSTER, 'owner', 'labels.*', ...RETENTION],
  // An owner may remove its topic altogether, so it may also risk that topic's messages with `unsafe` and `force`.
  queueChangeBegin: [
    CLUSTER,
    ...within('queues', ['group', ...QUEUE_COUNTS]),
    'move.from',
    'move.to',
    'unsafe',
    'plan',
  ],
  rocketmqTopicRemove: [CLUSTER, '?force'],
  queueChangeAbort: [CLUSTER],
  topicNearSet: ['topic', 'near'],
  rocketmqTopicChange: ['permission', 'owner', 'labels.*'],
  consumerGroupChange: [CLUSTER, 'owner', ...CONSUMER_GROUP_SETTINGS],
  consumerGroupRemove: [CLUSTER],
  consumerGroupPause: [CLUSTER, ...PAUSE_SCOPE, 'reason'],
  consumerGroupResume: [CLUSTER, ...PAUSE_SCOPE],
  consumerGroupRewind: REPOSITION,
  consumerGroupSkip: REPOSITION,
  backlogForget: [CLUSTER],
  deadLetterList: [CLUSTER, '?after', '?limit'],
  deadLetterGet: [CLUSTER],
  deadLetterResend: [CLUSTER, 'ids'],
  deadLetterDrop: [CLUSTER, 'ids'],
  messageResend: [CLUSTER, 'id', 'group', 'queue', 'position'],
  messageCancel: [CLUSTER, 'id', 'group', 'queue', 'position'],
  writeStopSet: [CLUSTER, 'forMs'],
  serviceRulesSet: [CLUSTER, ...SERVICE_RULES],
  applicationApply: [
    CLUSTER,
    ...within('application', APPLICATION),
    ...within('remove', ['topics', 'consumerGroups', ...within('grants', ['topic', 'use', 'application'])]),
    'request',
  ],
  requestDecide: ['decision', 'reason'],
  applicationRemove: [CLUSTER],
  webhookSecret: [CLUSTER],
  webhookTest: [CLUSTER, 'application'],
  silenceAdd: [CLUSTER, 'application', 'alert', 'topic', 'consumerGroup', 'forMs', 'reason'],
  silenceRemove: [],
} satisfies Record<ScopedOperation, Paths>;
