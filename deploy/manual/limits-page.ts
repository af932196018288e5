/** The manual's page of limits. It lists those that a user can reach, and takes each value from the code. */

import { APPLICATION_LIMITS } from '../../src/core/primitives/applications.ts';
import { DECOMPRESSION_LIMITS } from '../../src/core/primitives/decompression-limits.ts';
import { PROTECTED_SHARE } from '../../src/core/primitives/fair-limits.ts';
import { LIMITS, STATE_SHARES, type StateShare } from '../../src/core/primitives/limits.ts';
import { JAVA_CALLER_LIMITS, RATE_LIMITS, SESSION_LIMITS } from '../../src/core/sessions/limits.ts';
import { NOTIFICATION_LIMITS } from '../../src/core/state/applications/notifications.ts';
import { GATEWAY_LIMITS } from '../../src/gateway/limits.ts';
import { WEEKLY_LIMITS } from '../../src/governance/applications/report/limits.ts';
import { SERVICE_LIMITS } from '../../src/governance/applications/services/limits.ts';
import { FLOW_LIMITS } from '../../src/governance/topics/flows/limits.ts';
import { GOVERNANCE_LIMITS } from '../../src/governance/topics/limits.ts';
import { REMOTING_LIMITS } from '../../src/rocketmq/wire/limits.ts';
import { SDK_LIMITS } from '../../src/sdk/limits.ts';
import { code, numberText, pageTitle, table } from './markdown.ts';

const VALUES = {
  ...LIMITS,
  ...APPLICATION_LIMITS,
  ...NOTIFICATION_LIMITS,
  ...DECOMPRESSION_LIMITS,
  inflatedRegistrationBytes: REMOTING_LIMITS.inflatedBytes,
  sharedSampleBytes: GOVERNANCE_LIMITS.sharedBytes.plain,
  nodeAnswerBytes: SDK_LIMITS.answerBytes,
  ownerAlerts: FLOW_LIMITS.alerts.all,
  ownerAlertsPerApplication: FLOW_LIMITS.alerts.perApplication,
  flowHistories: FLOW_LIMITS.history.flows,
  clientsWithSessions: SESSION_LIMITS.clients,
  sessionBytes: SESSION_LIMITS.bytes,
  forwardedReports: SESSION_LIMITS.forwards,
  forwardedBytes: SESSION_LIMITS.forwardBytes,
  failingSends: SESSION_LIMITS.failingSends,
  rateShares: RATE_LIMITS.members.limited,
  javaCallers: JAVA_CALLER_LIMITS.callers,
  clientListBytes: SESSION_LIMITS.listBytes,
  gatewayClients: GATEWAY_LIMITS.clients,
  alertsPerName: GOVERNANCE_LIMITS.alertsPerName,
  flowsMeasured: FLOW_LIMITS.measured,
  resourcesMeasured: SERVICE_LIMITS.resourcesMeasured,
  unruledPerHost: SERVICE_LIMITS.unruledPerHost,
  unruledPerService: SERVICE_LIMITS.unruledPerService,
  keptLinesBytes: SERVICE_LIMITS.keptLinesBytes,
  weeklyClients: WEEKLY_LIMITS.tallies,
  weeklyFindings: WEEKLY_LIMITS.findingsListed,
  resourceCharacters: SERVICE_LIMITS.resourceCharacters,
  sampledNameCharacters: GOVERNANCE_LIMITS.sampledNameCharacters,
  sampledFilterCharacters: GOVERNANCE_LIMITS.sampledFilterCharacters,
  reportedTopics: GOVERNANCE_LIMITS.reportedTopics,
  packedSampleBytes: GOVERNANCE_LIMITS.sharedBytes.packed,
};

type Limit = keyof typeof VALUES;
type Units = readonly (readonly [size: number, unit: string])[];

const BYTE_UNITS: Units = [
  [1024 ** 3, 'GiB'],
  [1024 ** 2, 'MiB'],
  [1024, 'KiB'],
  [1, 'bytes'],
];

const TIME_UNITS: Units = [
  [86_400_000, 'd'],
  [3_600_000, 'h'],
  [1_000, 's'],
  [1, 'ms'],
];

/** In the largest unit that divides the value. The limit's name says whether it is a size or a time. */
function shown(limit: Limit): string {
  const value = VALUES[limit];
  const units = limit.includes('Bytes') ? BYTE_UNITS : limit.endsWith('Ms') ? TIME_UNITS : [];
  const [size, unit] = units.find(([candidate]) => value % candidate === 0) ?? [1, ''];
  return `${numberText(value / size)} ${unit}`.trim();
}

const SHARE_CONTENTS: Readonly<Record<StateShare, string>> = {
  groupBytes: 'broker groups, their drills, and the newest drill report',
  topicBytes:
    'declared topics and consumer groups, of Redis and of RocketMQ; applications, silences and webhook calls',
  rocketmqBrokerBytes: 'RocketMQ broker sets and registered brokers',
  rocketmqTopicBytes: 'the topics that RocketMQ brokers register',
  staticTopicBytes: 'the queue mappings of static topics',
  keyValueBytes: "key-values, including RocketMQ's",
  historyBytes: "records of failovers, elections and operators' changes",
  tierBytes: 'pauses of automation, tokens, sites and nodes',
};

const REPORTED = 'What clients, hosts and brokers report';

const INTRODUCTIONS: Readonly<Record<string, string>> = {
  [REPORTED]: `One application may use all of a *shared* limit while no other needs it. Once the limit is reached, the application that uses
the most gives way: it loses its newest sessions, or its least important rows. Its oldest sessions, up to 1/${1 / PROTECTED_SHARE} of the limit, are never
evicted. An evicted client gets \`limitReached\` and tries again.
Until it has a session, a producer still sends, and a consumer keeps its queues but gets no new ones.

A consumer counts towards the owner of its consumer group, and a producer towards the application that it names. Only
[tokens](../guides/tokens.md) keep a client from naming another's. An application's producers, its consumers, and its clients of the Java
library each have a share of their own. All that belongs to no application counts as one application.

A text that is too long is *abridged* in the middle. An abridged name ends with a hash, so that different names stay different.

The samples of brokers are not shared in this way. Stock clients can create so many groups or members that a sample exceeds
${shown('packedSampleBytes')} when compressed. The nodes then cannot exchange it, and log that.
`,
};

const SECTIONS: Readonly<Record<string, Partial<Record<Limit, string>>>> = {
  'The tier': {
    voters: 'nodes',
    tierMembers: 'sites',
    clusters: 'clusters',
    operatorTokens: 'tokens',
    externalClusters: 'external clusters',
    addressesPerExternalCluster: 'declared addresses of one',
    namesPerScope: 'applications or broker groups in the scope of a token',
    keyValues: 'key-values set over HTTP',
    keyValueCharacters: 'characters in the value of one',
    nameCharacters: 'characters in a name, or in the key of a key-value',
    textCharacters: 'characters in a reason or an owner',
    labelsPerObject: 'labels on one object',
    labelCharacters: "characters in a label's value",
    longestStopMs: 'duration of a pause of automation that ends by itself',
    alertsListed: 'alerts in a list and in `/metrics`; the most severe are shown',
  },
  'Redis groups': {
    groups: 'broker groups',
    replicasPerGroup: 'servers in a group, including the master',
    readersPerGroup: 'readers of a group',
    usersPerGroup: 'ACL users that pollux keeps alike in a group',
    usersBytes: 'size of these users, as a server lists them',
    passwordsPerUser: 'passwords of one user',
    longestKeepOldMs: 'time for which a former password stays valid',
    serverSettingsAtOnce: 'Redis settings changed in one request',
    failoversAtOnce: 'concurrent automatic failovers; further ones wait',
    resyncsAtOnce: 'concurrent full resyncs of returning servers, in the whole tier',
    longestDetectionMs: 'detection time',
    longestBusyTimeoutMs: 'busy timeout',
    longestCooldownMs: 'cool-down',
    timeFenceSeconds: 'time fence, in seconds',
    writesHeldMs: 'time for which a switchover holds writes back',
    sentinelsPerMaster: 'Sentinels of a master that is adopted',
  },
  'Topics and consumer groups': {
    topics: 'declared topics',
    queuesPerTopic: 'queues of a topic',
    groupsPerTopic: 'broker groups that one topic is spread over',
    consumerGroups: 'consumer groups',
    membersPerConsumerGroup: 'members of a consumer group',
    clientsWithSessions: 'producers and consumers of the SDK that report to the tier',
    topicsPerConsumerGroup: 'topics that a consumer group reads',
    pausesPerConsumerGroup: 'pauses of a consumer group',
    handlersPerMember: 'concurrent handlers of one member',
    attemptsPerMessage: 'attempts to handle a message',
    longestRetryDelayMs: 'delay before a retry',
  },
  Applications: {
    applications: 'applications',
    granteesPerTopic: 'applications that a topic names as its readers, and as its writers',
    openRequests: 'open requests',
    requestCharacters: 'characters in the file and plan of a request',
    requestOpenMs: 'the time after which a request expires',
    topicsPerApplication: 'topics of an application',
    consumerGroupsPerApplication: 'consumer groups of an application',
    rulesPerService: 'flow rules, breakers and called applications of a service, each',
    addressesPerLaneAndIdc: 'addresses of a service in one lane and IDC',
    serviceHosts: 'hosts with an Alibaba Sentinel client',
    hostsPerService: 'such hosts of one service',
    longestWriteStopMs: "duration of a stop of a topic's writes",
    ownerAlerts: 'raised alerts about bounds',
    ownerAlertsPerApplication: 'such alerts of one application',
    silences: 'silences',
    silencesPerApplication: 'silences of one application',
    notices: 'alerts whose webhook calls the tier keeps track of',
    noticesPerApplication: 'such alerts for one webhook',
  },
  [REPORTED]: {
    sessionBytes: "size of all sessions' reports (shared, like the number of sessions)",
    forwardedReports: 'reports that a follower has passed on to the leader (shared)',
    forwardedBytes: 'size of these reports (shared)',
    failingSends: 'reports of failing sends that the leader judges, one for each producer and topic (shared)',
    rateShares: 'pairs of a client and a rate limit (shared)',
    javaCallers: 'clients of the Java library, and hooks of brokers, that the leader remembers (shared)',
    clientListBytes: 'size of a list of clients (shared)',
    gatewayClients: 'producers and subscriptions of one gateway (shared)',
    alertsPerName:
      'alerts of one name about topics and consumer groups, such as `queueWithoutReader` (shared)',
    flowHistories: 'flows whose last hour a node keeps (shared)',
    flowsMeasured: 'flows in `/metrics` (shared)',
    resourcesMeasured: 'resources of services in `/metrics` (shared)',
    keptLinesBytes: "size of the services' recent calls that a node keeps for `pollux service show` (shared)",
    weeklyClients: 'producers and consumer groups that the weekly report follows (shared)',
    weeklyFindings: 'findings in the weekly report (shared)',
    unruledPerHost: 'resources without a rule that the leader reads of one host, the blocked ones first',
    unruledPerService: 'resources without a rule that can alert the owner of one service',
    reportedTopics: "topics in a RocketMQ consumer's own report; a larger report counts as missing",
    resourceCharacters: 'characters in the name of a resource (abridged)',
    sampledNameCharacters: "characters in a stock client's id, or in the name of its group (abridged)",
    sampledFilterCharacters: "characters in a RocketMQ consumer's filter (abridged)",
    alertCharacters: "characters in an alert's message (abridged)",
    metricLabelCharacters: 'characters in the value of a label in `/metrics` (abridged)',
  },
  RocketMQ: {
    brokerSets: 'broker sets',
    brokersPerSet: 'brokers in a set',
    registrations: 'registered brokers',
    registeredTopics: 'topics that brokers register',
    topicPlaces: 'pairs of a topic and a broker set that has it',
    rocketmqTopicCharacters: "characters in a topic's name",
    staticTopics: 'static topics',
    staticQueuesPerTopic: 'logical queues of a static topic',
    topicNears: 'topics with a nearness rule of their own',
    rocketmqQueueChanges: 'topics whose queues are being changed',
    namespaces: 'namespaces of the key-value configuration',
    keysPerNamespace: 'keys in a namespace',
    rocketmqValueCharacters: 'characters in a value',
    consumersPerAllocationPlan: 'consumers in an allocation plan',
    queuesPerAllocationPlan: 'queues in an allocation plan',
  },
  Decompression: {
    kafkaBatchBytes:
      'one [Kafka batch](../guides/kafka.md#a-batch-that-is-too-large), in nodes, gateways and the SDK',
    rocketmqBodyBytes:
      'one RocketMQ body; nodes do not search a larger one, and in the SDK and the gateway it fails like a body that breaks its schema',
    fetchedBytes: 'output after which a fetch leaves its other batches or bodies to the next fetch',
    fetchedRecordsAndHeaders:
      'Kafka records and headers after which a fetch does the same; also the headers of one record',
    inflatedRegistrationBytes: "a RocketMQ broker's registration",
    sharedSampleBytes: 'a sample that one node sends to another',
    nodeAnswerBytes: "a node's answer to the SDK or a gateway, which a proxy may have compressed",
  },
  Drills: {
    groupsPerNamedDrill: 'groups that a drill may list by name',
    drillMovesAtOnce: 'groups that a drill moves concurrently',
    drillAttempts: 'attempts to move one group',
    drillPlanRows: 'groups that a plan shows',
    longestHoldMs: 'time for which a rotation keeps an IDC empty',
    rotationSchedules: 'schedules',
    quietDatesPerSchedule: 'quiet dates, or ranges of them, in a schedule',
  },
  'Records that are kept': {
    historyRecords: 'history records of groups',
    brokerSetRecords: 'history records of broker sets',
    historyChanges: "records of operators' changes",
    rotationsKept: 'reports of rotations',
    drillReportsKept: 'reports of other evacuations and returns',
    tailsKept: "copies of old masters' unreplicated writes, on each node",
    tailBytesKept: 'total size of these copies',
  },
  'Listeners of one node': {
    httpConnections: 'HTTP connections',
    httpBodyBytes: 'body of an HTTP request',
    eventStreams: 'readers of the event stream',
    sentinelConnections: 'Sentinel connections',
    sentinelRequestBytes: 'size of a Sentinel request',
    sentinelSubscriptions: 'channels and patterns of one Sentinel client',
    rocketmqConnections: 'RocketMQ connections',
    requestsInFlight: 'requests that wait for the leader',
    backupsSentAtOnce: 'concurrent downloads of a backup',
  },
};

/** Where a tier accepts more than a test or a benchmark uses: the size that it uses. */
const TRIED: Readonly<Partial<Record<Limit, number>>> = {
  groups: 1_000,
  sentinelsPerMaster: 3,
  topics: 10_000,
  groupsPerTopic: LIMITS.groupsPerNamedDrill,
  consumerGroups: 1_000,
  membersPerConsumerGroup: 1_000,
  clientsWithSessions: 1_000,
  brokersPerSet: LIMITS.registrations / LIMITS.brokerSets,
  staticQueuesPerTopic: 8,
  rocketmqQueueChanges: 1,
  httpConnections: 12_000,
  sentinelConnections: 12_000,
  rocketmqConnections: 12_000,
};

const STATE = `The limits on this page are fixed. They are not settings, because all nodes must agree on them.
Where a row has two figures, plan with the first: tests and benchmarks go that far, some of them with model servers or stand-in
clients. The tier refuses only above the second. A single figure is enforced, but not every one has a test at that size.
[Watching](../concepts/watching.md#how-many-groups-a-tier-carries) gives the machines that a tier needs, and
how to split a larger platform.

## The replicated state

Every node holds the whole replicated state in memory. The state has a budget of ${shown('stateBytes')}, measured as the size of a snapshot.
Each kind of data has its own share, so key-values cannot take the room of broker groups. Both the share and the counts below apply.

${table(
  ['share', 'size', 'holds'],
  STATE_SHARES.map((share) => [code(share), shown(share), SHARE_CONTENTS[share]]),
)}
A group counts at least ${shown('groupReservedBytes')}, and a registered broker ${shown('registrationReservedBytes')}, which reserves room for their failovers. A key-value
counts 128 bytes more than its key and value. A control character counts six bytes.

A node with a full state peaks at about 1 GB. Give it 1.5 GB of memory, or 2 GB if it may have to load the leader's snapshot while
it holds its own state. The heap of the governance worker comes on top, and is limited to 512 MB. With its worker, the leader of a full
state peaks at about 1.2 GB while no broker answers. [Figures](../figures.md#a-full-state) has the peaks during a snapshot and its transfer.

On a slow machine, a restart or a snapshot of a full state can cost an election at the default \`consensus.electionTimeoutMs\`.
Raise it to 3,000 ms there; the election after a leader fails then takes longer.

## When a share is full

A change that would grow a full share is refused with \`limitReached\`, and changes nothing. The message names the share and what to
remove. To be warned earlier, alert on:

    pollux_state_bytes{share!="historyBytes"} / pollux_state_limit_bytes > 0.8

- Removing always works, and so does replacing a value with one of the same size or smaller.
- Failovers, drills, and changes of tokens and nodes are never refused for their size. They may take a share beyond its limit.
- The history drops its oldest records instead of refusing new ones.
- A tier that is over its budget serves everything, and refuses growth until enough is removed. Above ${shown('snapshotBytes')} a node takes no
  snapshot, and logs \`snapshot.tooLarge\`.
`;

function section([heading, limits]: readonly [string, Partial<Record<Limit, string>>]): string[] {
  const rows = Object.entries(limits).map(([name, what]) => {
    const limit = shown(name as Limit);
    const tried = TRIED[name as Limit];
    return [what, tried === undefined ? limit : `${numberText(tried)} (accepts ${limit})`];
  });
  const introduction = INTRODUCTIONS[heading];
  return [
    `## ${heading}\n`,
    ...(introduction === undefined ? [] : [introduction]),
    table(['what', 'at most'], rows),
  ];
}

export const limitsPage = (): string =>
  [pageTitle('Limits', 'the table of limits'), STATE, ...Object.entries(SECTIONS).flatMap(section)].join(
    '\n',
  );
