/**
 * The limits of consensus and of the replicated state, and those that several folders share. Other limits are in a
 * table of the folder that uses them, such as `SDK_LIMITS`. The relations that other code relies on are asserted by
 * {@link assertLimits} when a node starts.
 */
import { assert } from './assert.ts';
import { GROUPS_OF_SMALL_TIER, LAG_OF_TROUBLE_MS } from './console-limits.ts';

const HISTORY_RECORDS = 1_000;

export const LIMITS = {
  /** Largest encoded command; larger proposals are refused at the listener. */
  commandBytes: 256 * 1024,
  /** Commands taken into one log batch. */
  entriesPerAppend: 1_024,
  /**
   * The minimum batch size when a leader splits waiting log entries into messages and disk writes. Only the last
   * batch may be smaller.
   */
  entriesWorthAWrite: 16,
  /** Bytes of entries in one append message. A single larger entry still travels alone. */
  bytesPerAppend: 1024 * 1024,
  /** Append messages on the way to one follower before the leader waits for an answer. */
  appendsInFlight: 64,
  /** Bytes of appends on the way to one follower before the leader waits for an answer. */
  appendBytesInFlight: 8 * 1024 * 1024,
  /** Bytes of uncommitted commands at a leader; beyond this it refuses proposals. */
  uncommittedBytes: 64 * 1024 * 1024,
  /** Linearizable reads that wait for a heartbeat round to confirm the leader. */
  readsWaiting: 16_384,
  /** Committed entries handed out for application in one go; the rest follows in the next batch. */
  entriesPerApply: 8_192,
  /**
   * Heartbeat rounds whose send time a leader remembers. An answer to an older round does not renew its
   * lease.
   */
  roundsRemembered: 4_096,
  /** The byte budget of the replicated state (`state/budget.ts`). It is the sum of the eight limits below. */
  stateBytes: 208 * 1024 * 1024,
  /** Bytes of state for broker groups, drills, and the IDCs that masters return to. */
  groupBytes: 44 * 1024 * 1024,
  /** Bytes of state for declared topics and consumer groups. */
  topicBytes: 32 * 1024 * 1024,
  /** Bytes of state for RocketMQ's brokers, for their registered topics, and for queue mappings of static topics. */
  rocketmqBrokerBytes: 16 * 1024 * 1024,
  rocketmqTopicBytes: 36 * 1024 * 1024,
  staticTopicBytes: 4 * 1024 * 1024,
  /** Bytes of state for key-value configuration, including RocketMQ's. */
  keyValueBytes: 64 * 1024 * 1024,
  /** Bytes of state for the history of failovers, elections and operators' changes. */
  historyBytes: 8 * 1024 * 1024,
  /** Bytes of state for pauses of automation, tokens, sites and nodes. */
  tierBytes: 4 * 1024 * 1024,
  /** Redis settings stored for one server, settings in one request, and the length of each. */
  serverSettings: 64,
  serverSettingsAtOnce: 16,
  serverSettingCharacters: 200,
  /** Write commands that are checked for `rename-command` on one server. The limit keeps the server's reply small. */
  comparedCommands: 320,
  modulesPerServer: 32,
  /**
   * The minimum size that a group, a broker set and a registration count for in the state's byte budget. It
   * reserves room for their future failovers.
   */
  groupReservedBytes: 4_096,
  brokerSetReservedBytes: 1_024,
  registrationReservedBytes: 512,
  /** Bytes of a snapshot that are written or read before other inputs have their turn. */
  snapshotSliceBytes: 16 * 1024,
  /** Largest snapshot. It is far above `stateBytes`, because older releases did not limit the size of the state. */
  snapshotBytes: 1024 * 1024 * 1024,
  /** Bytes of one snapshot chunk on the wire. */
  snapshotChunkBytes: 512 * 1024,
  /** One frame between nodes. */
  peerFrameBytes: 8 * 1024 * 1024,
  /** Bytes waiting for one peer before older messages are dropped; Raft resends. */
  peerQueueBytes: 32 * 1024 * 1024,
  /** Batches that may wait to be written to disk. A node writes one at a time. */
  persistsWaiting: 64,
  /** Bytes of a snapshot in one record of the disk log. */
  snapshotRecordBytes: 1024 * 1024,
  /** Bytes of entries in one record of the disk log. A single larger entry is a record of its own. */
  logBlockBytes: 256 * 1024,
  /** Log entries that one disk batch deletes after a snapshot. Later batches delete the rest. */
  deletesPerPersist: 2_048,
  /** Bytes written to a peer's socket at a time. Messages that still wait in the queue can be dropped. */
  peerBytesInSocket: 1024 * 1024,
  /** Unauthenticated peer connections from addresses that belong to no node. */
  peerHandshakes: 64,
  /** One frame from a peer that is not authenticated yet. */
  peerHandshakeFrameBytes: 4 * 1024,
  /** Log entries kept before a snapshot is taken, and their bytes: whichever is reached first. */
  entriesBeforeSnapshot: 50_000,
  bytesBeforeSnapshot: 64 * 1024 * 1024,
  /** Entries and bytes kept behind a snapshot so that a slow follower need not load it. */
  entriesKeptBehindSnapshot: 5_000,
  bytesKeptBehindSnapshot: 16 * 1024 * 1024,
  /** Inputs that wait while a batch is on its way to the disk. */
  inboxInputs: 20_000,
  /** Client requests a node has under way. */
  requestsInFlight: 4_096,
  /** Body of one HTTP request. */
  httpBodyBytes: 256 * 1024,
  clusters: 64,
  groups: 10_000,
  /** Groups that a leader's periodic sweep checks in one turn, in addition to those with new evidence. */
  groupsPerSweep: 64,
  /** With more groups than this, watching is a large part of a node's work, and yields to elections and failovers. */
  groupsOfSmallTier: GROUPS_OF_SMALL_TIER,
  /** Automatic failovers of groups that a leader runs at once. Further suspected masters wait for their confirmation. */
  failoversAtOnce: 48,
  /** Servers without a probe connection that a node dials in one second. A connection that was just lost does not wait. */
  dialsPerSecond: 200,
  /** The same for the servers at sites that are unreachable as a whole. The first answer ends that state. */
  lostSiteDialsPerSecond: 40,
  /** Periodic checks of servers that a leader begins in one second, over all groups. */
  checksPerSecond: 15,
  /** Pending probes of a node that confirm a suspicion. A new request evicts the oldest. */
  confirmationProbes: 20_000,
  /** Servers that are reserved for a group between its preflight check and the commit of its declaration. */
  preflightClaims: 4_096,
  /** Servers of removed groups that wait to have their original configuration restored. */
  releasesWaiting: 4_096,
  /** The most severe alerts that each message of the leader carries, and the size of a page of further ones. */
  alertsShared: 256,
  /** The most severe alerts that a list and `/metrics` show. */
  alertsListed: 3_000,
  /** An alert's message may quote clients and brokers. A longer one is abridged. */
  alertCharacters: 4_000,
  /** The value of a label in `/metrics`. A longer one is abridged. */
  metricLabelCharacters: 2_048,
  /** Actions that a node carries out for the leader and whose results it still awaits. */
  actionsRelayed: 4_096,
  replicasPerGroup: 9,
  /** Outside readers (such as backup replicas) per group, and the lengths of a reader's name and encrypted fields. */
  readersPerGroup: 32,
  readerNameCharacters: 64,
  sealedReaderCharacters: 2_048,
  /** RocketMQ: brokers that one set may have. */
  brokersPerSet: 32,
  /** The stored hosts outside `rocketmq.brokerRanges` of one broker set. */
  inheritedHostsPerSet: 128,
  /** RocketMQ brokers whose liveness a node tracks, and brokers per report to another node. */
  brokersTracked: 20_000,
  brokersSeenAtOnce: 500,
  /** The length of a fault's name, and of its detail, that a node keeps of a report of the brokers' plug-in. */
  brokerFaultCharacters: 200,
  /** Broker sets whose floors one command stores. */
  floorsPerCommand: 256,
  /** Lines of a broker's epoch file in one answer. */
  brokerEpochs: 4_096,
  /** Broker epochs that one node forwards to another. Only the newest matter. */
  brokerEpochsPassedOn: 16,
  /** Pending requests of a leader to RocketMQ brokers. */
  brokerAsksOut: 4_096,
  /** Concurrent probes of RocketMQ masters from which a node has had no heartbeat since its start. */
  mastersReachedForAtOnce: 64,
  /** Suspected RocketMQ brokers that the leader asks other nodes to confirm at once. Further suspicions wait. */
  brokerRounds: 1_024,
  /** Requesters that may wait for the master of one RocketMQ broker set. */
  brokerSetRequesters: 64,
  /**
   * Findings that one check of a server reports, and administrator users other than pollux's. Further ones
   * are omitted.
   */
  findingsPerCheck: 256,
  administratorsPerCheck: 256,
  /** The operator's ACL users that are compared and kept for one group, and their bytes as one server reports them. */
  usersPerGroup: 256,
  usersBytes: 96 * 1024,
  /** The size of a group's stored record of ACL users, including former values and some deleted users. */
  userRecordCharacters: 256 * 1024,
  formerValuesPerUser: 8,
  deletedUsersPerGroup: 32,
  passwordsPerUser: 16,
  passwordBytes: 1_024,
  /** Each of a group's own TLS files: its authorities, its client certificate, and that certificate's key. */
  pemCharacters: 16_384,
  /** How long the former passwords of a user stay valid beside its new one. */
  defaultKeepOldMs: 24 * 3_600_000,
  longestKeepOldMs: 365 * 24 * 3_600_000,
  /**
   * Servers for which a node exports histograms of probe times. For the others it exports only the smoothed
   * time.
   */
  replicasMeasured: 2_000,
  /** Concurrent full resyncs of returning servers, over all groups. */
  resyncsAtOnce: 8,
  topics: 100_000,
  externalClusters: 64,
  addressesPerExternalCluster: 32,
  queuesPerTopic: 1_024,
  consumerGroups: 20_000,
  membersPerConsumerGroup: 10_000,
  topicsPerConsumerGroup: 256,
  pausesPerConsumerGroup: 64,
  /** A consumer starts no message handler once this long has passed since it last renewed its lease on the queue. */
  queueLeaseMs: 4_000,
  /** Upper bounds for the settings of a consumer group. */
  attemptsPerMessage: 1_000_000,
  longestRetryDelayMs: 86_400_000,
  handlersPerMember: 65_536,
  /** The default time for which a topic keeps messages that all consumer groups have acknowledged. */
  defaultKeepAcknowledgedMs: 600_000,
  /** Fifty years, which the command line calls `forever`. */
  longestRetentionMs: 50 * 365 * 86_400_000,
  /** RocketMQ broker sets. The limit applies separately to pollux's roles as Controller and as NameServer. */
  brokerSets: 4_096,
  /** Pauses of automation. Each scope has at most one. */
  automaticStops: 16_384,
  /** Elections and lost masters of broker sets kept, oldest dropped first. */
  brokerSetRecords: 1_000,
  /** Brokers registered with the NameServer. */
  registrations: 16_384,
  /** Distinct topics that RocketMQ brokers register, and pairs of a topic and a broker set that holds it. */
  registeredTopics: 500_000,
  topicPlaces: 1_000_000,
  /** RocketMQ static topics, and logical queues per static topic. */
  staticTopics: 10_000,
  staticQueuesPerTopic: 4_096,
  /** Consumers and queues of a RocketMQ topic that one allocation plan is made for. */
  consumersPerAllocationPlan: 1_000,
  queuesPerAllocationPlan: 4_096,
  /** The product of consumers and broker sets in one allocation plan, which lists each set twice per consumer. */
  routeEntriesPerAllocationPlan: 131_072,
  /** Removed RocketMQ topics that a broker set has yet to delete. */
  topicRemovals: 1_000,
  /** RocketMQ topics whose queues are being changed. */
  rocketmqQueueChanges: 1_000,
  /** Extra wait after RocketMQ clients' route polling period, so that a poll is answered and running sends finish. */
  rocketmqPollSlackMs: 2_000,
  /** RocketMQ topics in one command of the governance worker. */
  topicsPerNote: 100,
  /** A planned election waits this long for a slave to copy topics, groups and offsets. Slaves copy every 12 s. */
  slaveCopyMs: 28_000,
  /** A RocketMQ master that is closed for a planned election opens by itself after this time. */
  masterClosedMs: 10_000,
  /** An operator's request waits this much longer for a RocketMQ election that has outlasted the leader's answer. */
  lateElectionMs: 15_000,
  /** Plans of allocations, drills and rotations that one node works on or keeps waiting. */
  plansAtOnce: 16,
  /** Longest RocketMQ topic name. A POP retry topic's name contains a group's and a topic's: up to 390 characters. */
  rocketmqTopicCharacters: 1_024,
  /** Per broker set: recently changed topics that are remembered, and topics that the alert `topicsLeftOut` names. */
  rewritesPerSet: 16,
  leftOutTopicsNamed: 5,
  /** How many of the ACL users, and of the topics or consumer groups, that a broker lacks are recorded by name. */
  lockoutsPerBroker: 32,
  lackedNamesPerBroker: 5,
  /** Distinct queue configurations (counts and permission) that are interned, over all broker sets. */
  queueKinds: 8_192,
  /** RocketMQ topics with their own nearness rule, which says whether clients stay within their IDC. */
  topicNears: 10_000,
  /** Namespaces of RocketMQ's key-value configuration, and keys in each. A key may be the name of a topic. */
  namespaces: 10_000,
  keysPerNamespace: 100_000,
  /** The length of one value in RocketMQ's key-value configuration. It has to fit into a command. */
  rocketmqValueCharacters: 250_000,
  /** Bytes of topics that one command of a registration carries. */
  registrationBytes: 192 * 1024,
  labelsPerObject: 32,
  keyValues: 10_000,
  operatorTokens: 2_048,
  /** Applications or broker groups in the scope of one token. */
  namesPerScope: 64,
  /** Separate runs of resent or dropped letters in one dead-letter queue, and bitmaps for those beyond. */
  settledLetterRanges: 256,
  settledLetterBitmaps: 128,
  /** Minimum length of the secrets of a new tier, and of new operator tokens. */
  shortestSecretCharacters: 32,
  tokenCharacters: 512,
  /** Random bytes of a token that pollux makes. */
  madeTokenBytes: 32,
  /** Logins with an unknown token for which one listener asks the leader at once. */
  loginsAtBarrier: 16,
  /** Log lines that wait for a full disk or a slow reader; further ones are dropped. */
  waitingOutputBytes: 4 * 1024 * 1024,
  /** Changes by operators that the history keeps. */
  historyChanges: 500,
  /** Failover, switchover and drill records kept, oldest dropped first. */
  historyRecords: HISTORY_RECORDS,
  /** How many of the `historyRecords` may be about suspicions that led to no failover. */
  historyNotes: 300,
  /** Drills (evacuations and returns of an IDC) that are kept. Only the newest keeps a row for each group. */
  drillsKept: 64,
  /** Groups whose move failed or was undone, and that a finished drill still lists by name. */
  drillTroublesKept: 32,
  /** Groups that the preview of a drill shows; it has to fit into one answer between nodes. */
  drillPlanRows: 2_000,
  /** Groups that a drill may list by name. */
  groupsPerNamedDrill: 256,
  /** The most groups that a drill may move concurrently. */
  drillMovesAtOnce: 64,
  /** The highest limit on concurrent full resyncs that a drill may be given. */
  drillResyncsAtOnce: 64,
  /** Times that a drill tries to move one group. */
  drillAttempts: 5,
  /** Reports kept: of rotations, and of evacuations and returns outside one. */
  rotationsKept: 24,
  drillReportsKept: 24,
  /** Groups that a drill report keeps after a newer one begins: failures first, then the longest write outages. */
  reportGroupsKept: 100,
  /** Pauses that a report lists; the newest are kept. */
  pausesPerRotation: 32,
  /** Write outages, as measured by producers during a drill, that one command records. */
  gapsPerCommand: 256,
  /** The longest time that a rotation may keep an IDC evacuated. It also bounds the durations of its safety checks. */
  longestHoldMs: 86_400_000,
  /** Rotation schedules, and the dates or date ranges per schedule on which no rotation runs. */
  rotationSchedules: 16,
  quietDatesPerSchedule: 128,
  /** The longest time for which an IDC may be required to be healthy before masters return to it. */
  returnAfterMs: 7 * 86_400_000,
  /** The shortest such period of health before an automatic return. With less, masters could move back and forth. */
  returnAfterAtLeastMs: 1_000,
  /** Longest time for which a planned move holds writes back on the master. */
  writesHeldMs: 2_000,
  /** The part of `writesHeldMs` in which the slave must catch up. The rest is for fencing and promoting. */
  catchUpMs: 1_200,
  /** Connections with unsent replies that a planned move waits for. */
  receiversPerMove: 1_000,
  /** History records of suspected masters that a leader commits per second. Further ones are only logged. */
  notesPerSecond: 50,
  /** Evidence lines kept with one history record. */
  evidencePerRecord: 64,
  /**
   * Tails (an old master's unreplicated writes) that a node keeps, and their total bytes. The oldest are
   * deleted first. A lost IDC leaves one tail for each of its masters, so there is room for one per history record.
   */
  tailsKept: HISTORY_RECORDS,
  tailBytesKept: 1024 * 1024 * 1024,
  /** Commands from an old master's saved unreplicated writes that one answer shows, and their total bytes. */
  tailCommandsShown: 10_000,
  tailBytesShown: 1024 * 1024,
  /** Former masters of which one answer says that their unreplicated writes are not saved, or not examined. */
  formerMastersShown: 10,
  /** Files of an old master's unreplicated writes that a node reads at once to show them. */
  tailsReadAtOnce: 1,
  /**
   * Small tails that a node writes to disk at the same time. A write of the Raft log may wait behind their syncs, because
   * both use one thread pool.
   */
  tailsWrittenAtOnce: 32,
  /** Backups that one node sends at once, and how long a reader may take for one. */
  backupsSentAtOnce: 2,
  backupSendMs: 600_000,
  /** Scheduled backups that one node may be told to keep. */
  backupsKept: 10_000,
  /** Steps of a restore in one request. */
  restoreStepsAtOnce: 100,
  /** Highest epoch at which a restore may begin; those above it are left for failovers. */
  restoredEpoch: 2_000_000_000,
  /**
   * After a restore, Raft terms and sync set versions continue from the restored epoch times this factor, because
   * they grow faster than epochs.
   */
  countsPerRestoredEpoch: 1_000,
  /** The replaced tiers whose ids a recovered or restored tier remembers: the first one, and the most recent ones. */
  predecessors: 8,
  /** The groups whose brokers a restore, a recovery or a resumption asks before it begins. */
  groupsTestedForRestore: 32,
  /** Bytes of an old master's unreplicated writes that are parsed before yielding to the event loop. */
  tailBytesParsedAtOnce: 1024 * 1024,
  nameCharacters: 127,
  /** Opaque identifiers: incarnations, lineages, record and token ids, `host:port`. */
  opaqueCharacters: 512,
  /** Reasons, owners, and the detail of one history line; longer details are cut when they are stored. */
  textCharacters: 512,
  /** Value of one label or attribute. */
  labelCharacters: 512,
  keyValueKeyCharacters: 255,
  keyValueCharacters: 8_192,
  sites: 16,
  /** Entries in a list of nodes or sites. */
  tierMembers: 9,
  /** Nodes that vote in Raft. */
  voters: 5,
  /** Groups that one topic is spread over. */
  groupsPerTopic: 1_024,
  /** Epoch records kept for a group, including the current one. */
  epochsPerGroup: 16,
  /**
   * Consecutive aborted promotions that a group remembers; the oldest is dropped first. A server whose latest
   * role came from a forgotten promotion no longer counts in any proof.
   */
  abortedPromotions: 16,
  /** Steps that may be added to one history record; those of its phases always fit. */
  stepsPerRecord: 64,
  /**
   * The highest `min-replicas-max-lag` of a group: how long a master without its slaves keeps accepting writes from
   * clients that do not use WAIT.
   */
  timeFenceSeconds: 600,
  /** Shortest and longest silence before suspicion that a group may ask for. */
  shortestDetectionMs: 100,
  longestDetectionMs: 60_000,
  longestBusyTimeoutMs: 3_600_000,
  /** The detection time must span at least this many probes, or one late answer would raise a suspicion. */
  probesPerDetection: 2,
  /** The longest duration of a pause of automation that has an end time. */
  longestStopMs: 2_592_000_000,
  /** The longest cool-down after an automatic failover. */
  longestCooldownMs: 86_400_000,
  /** Longest that a heartbeat's answer is held open, in milliseconds. */
  heartbeatHoldMs: 30_000,
  /** Heartbeats of brokers whose answers one node holds open. */
  heartbeatsHeld: 4_096,
  /** Heartbeats of one replica held open at once; a broker asks each node, and the leader holds them all. */
  heartbeatsHeldPerReplica: 16,
  /** Control actions, and fresh probes, that wait for one self-registering replica. */
  waitingPerReplica: 16,
  /** Open HTTP connections of one node. */
  httpConnections: 16_384,
  /** The longest time for which a long poll for a route waits for a change. */
  routeHoldMs: 10_000,
  /** Long polls for routes that one node holds open. Further ones are answered at once. */
  routesHeld: 4_096,
  /** Ready-made route answers that a node's HTTP listener keeps. */
  cachedRoutes: 20_000,
  /** Readers of the event stream of one node. */
  eventStreams: 256,
  /** Bytes that wait for one reader of the event stream before it is cut off. */
  eventStreamBytes: 256 * 1024,
  addressRanges: 1_024,
  /** Open connections of the Sentinel listener. */
  sentinelConnections: 16_384,
  /** Words of one request at the Sentinel listener, and their bytes together. */
  sentinelRequestWords: 1_024,
  sentinelRequestBytes: 256 * 1024,
  /** A line of a request: the head of an array or word, or an inline command. */
  sentinelLineBytes: 64 * 1024,
  /** Channels and patterns of one client, and the length of each, which also applies to a client's name. */
  sentinelSubscriptions: 1_024,
  sentinelNameCharacters: 256,
  /** Bytes that wait for one client of the Sentinel listener before it is cut off. */
  sentinelClientBytes: 1024 * 1024,
  /** Subscribers that an isolated node disconnects in one batch. The rest follow at its next check. */
  sentinelSentAwayAtOnce: 512,
  /** Users that a node's configuration may name for the Sentinel listener. */
  sentinelUsers: 1_024,
  /** Masters of a real Sentinel that one answer names, and slaves of a master that are read from one. */
  mastersPerSentinel: 1_000,
  slavesPerMaster: 64,
  /** Sentinels of one master that are asked when it is taken over. */
  sentinelsPerMaster: 32,
  /** Servers whose IDC an operator gives in one request. */
  serversPlaced: 1_024,
  /** Open connections of the RocketMQ listener. */
  rocketmqConnections: 16_384,
  /** Requests of one connection that wait for an answer; while so many do, nothing more is read from it. */
  rocketmqRequestsServed: 64,
  /** Bytes that wait for one connection of the RocketMQ listener before it is cut off. */
  rocketmqOutgoingBytes: 1024 * 1024,
  /** Bytes of unfinished and unanswered requests and of unread answers, over all connections of the RocketMQ listener. */
  rocketmqIncomingBytes: 256 * 1024 * 1024,
  /** Bytes of ready-made answers that a node's RocketMQ listener keeps. */
  rocketmqReadyAnswerBytes: 64 * 1024 * 1024,
  /** Bytes of checksums of registrations that a node's RocketMQ listener keeps to compare the next ones with. */
  rocketmqPrintBytes: 16 * 1024 * 1024,
  /** RocketMQ requests that one node holds until it has confirmed that its state is up to date. */
  rocketmqWaitingForCurrent: 4_096,
  /** RocketMQ brokers per connection. Several brokers in one process may share a connection. */
  rocketmqBrokersPerConnection: 64,
  /** Brokers whose latest heartbeat one node remembers. */
  rocketmqBrokersHeard: 20_000,
  /** The console shows a slave that lags by this much as a problem. */
  lagOfTroubleMs: LAG_OF_TROUBLE_MS,
  /** Sync sets of one group that may be in force together. An older one stays until it can acknowledge no write. */
  rulesInForce: 8,
} as const;

/** The shares of the state's byte budget (`stateBytes`), one for each kind of data. */
export const STATE_SHARES = [
  'groupBytes',
  'topicBytes',
  'rocketmqBrokerBytes',
  'rocketmqTopicBytes',
  'staticTopicBytes',
  'keyValueBytes',
  'historyBytes',
  'tierBytes',
] as const;
export type StateShare = (typeof STATE_SHARES)[number];

/** Settings of a broker group that is declared without them. */
export const GROUP_DEFAULTS = {
  policy: 'cross-idc',
  onShortage: 'block',
  /**
   * Sets `min-replicas-max-lag`. Load alone causes no refused writes even at 1 s, but a slave that stalls for
   * longer than this stops its master's writes.
   */
  timeFenceSeconds: 3,
  detectionMs: 1_000,
  cooldownMs: 60_000,
} as const;

/** The default detection time of a RocketMQ broker set. */
export const BROKER_SET_DETECTION_MS = 3_000;

/** The default options of a rotation, which evacuates each IDC in turn. */
export const ROTATION_DEFAULTS = {
  holdMs: 60_000,
  parallel: 1,
  resyncs: 1,
  healthyMs: 10_000,
} as const;

export const GUARD_DEFAULTS = {
  /** How long a group may take no writes before a rotation pauses. A change of leader during a move takes less. */
  stallMs: 5_000,
  lagBytes: 16 * 1024 * 1024,
  resumeAfterMs: 10_000,
  giveUpAfterMs: 600_000,
} as const;

/** The default busy timeout. It is not in `GROUP_DEFAULTS`, which are stored: older releases lack this setting. */
export const DEFAULT_BUSY_TIMEOUT_MS = 5_000;

export function assertLimits(): void {
  assert(LIMITS.commandBytes < LIMITS.bytesPerAppend, 'a command must fit into one append');
  assert(
    LIMITS.entriesWorthAWrite <= LIMITS.entriesPerAppend,
    'a write that is worth it fits into an append',
  );
  assert(LIMITS.registrationBytes < LIMITS.commandBytes, 'a part of a registration must fit into a command');
  assert(LIMITS.httpBodyBytes <= LIMITS.commandBytes, 'an accepted body must fit into a command');
  assert(
    LIMITS.bytesPerAppend * 2 < LIMITS.peerFrameBytes,
    'an append and its headers must fit into a frame',
  );
  assert(LIMITS.snapshotChunkBytes * 2 < LIMITS.peerFrameBytes, 'a snapshot chunk must fit into a frame');
  assert(
    LIMITS.bytesPerAppend <= LIMITS.appendBytesInFlight,
    'one full append must fit into what may be under way',
  );
  assert(
    LIMITS.appendBytesInFlight * 2 < LIMITS.peerQueueBytes,
    'appends under way must not overflow a peer queue',
  );
  assert(LIMITS.catchUpMs < LIMITS.writesHeldMs, 'time is left for a move once the slave has caught up');
  assert(LIMITS.requestsInFlight < LIMITS.readsWaiting, 'every request under way may be a read');
  assert(LIMITS.peerFrameBytes * 2 < LIMITS.peerQueueBytes, 'a peer queue must hold more than one frame');
  assert(
    LIMITS.entriesKeptBehindSnapshot < LIMITS.entriesBeforeSnapshot,
    'a snapshot must shorten the log, or the next snapshot would be due at once',
  );
  assert(
    LIMITS.bytesKeptBehindSnapshot * 2 < LIMITS.bytesBeforeSnapshot,
    'most of a log of large entries goes with a snapshot',
  );
  assert(LIMITS.requestsInFlight < LIMITS.inboxInputs, 'requests alone must not overflow the inbox');
  assert(LIMITS.historyNotes * 2 < LIMITS.historyRecords, 'most of the history is for moves');
  assert(
    LIMITS.longestDetectionMs <= LIMITS.longestCooldownMs,
    'a group may be left alone for longer than it takes to suspect its master',
  );
  assertRocketmqLimits();
  assertStateLimits();
}

function assertStateLimits(): void {
  const sharesBytes = STATE_SHARES.reduce((sum, share) => sum + LIMITS[share], 0);
  assert(sharesBytes === LIMITS.stateBytes, 'the shares make up the budget');
  assert(LIMITS.stateBytes * 2 < LIMITS.snapshotBytes, 'a full state must fit into a snapshot');
  assert(LIMITS.groups * LIMITS.groupReservedBytes < LIMITS.groupBytes, 'all groups fit into their share');
}

function assertRocketmqLimits(): void {
  const { brokerAsksOut, brokersTracked, brokersSeenAtOnce, peerFrameBytes } = LIMITS;
  assert(
    LIMITS.brokerRounds * 2 + LIMITS.mastersReachedForAtOnce <= brokerAsksOut,
    'rounds leave room to ask who may follow',
  );
  assert(brokerAsksOut <= LIMITS.actionsRelayed, 'a node can ask for its leader all that it asks itself');
  assert(LIMITS.registrations <= brokersTracked, 'of every registered broker there may be evidence');
  assert(LIMITS.registrations <= LIMITS.rocketmqBrokersHeard, 'every registered broker may be heard');
  assert(brokersSeenAtOnce <= brokersTracked, 'a portion is no more than the whole');
  const seenBytes =
    4 * (LIMITS.opaqueCharacters + 2 * LIMITS.nameCharacters + 2 * LIMITS.brokerFaultCharacters);
  assert(brokersSeenAtOnce * seenBytes < peerFrameBytes, 'a portion of evidence must fit into a frame');
  assert(LIMITS.brokerEpochsPassedOn <= LIMITS.brokerEpochs, 'what is passed on can be read');
  const { stepsPerRecord, brokersPerSet } = LIMITS;
  assert(stepsPerRecord >= 2 * brokersPerSet, 'each broker of a set may acknowledge its role in a record');
}

/**
 * The free space that a node's data directory needs: for the log between two snapshots, two snapshots
 * at the limit of the state, and the kept tails.
 */
export const LEAST_FREE_DISK_BYTES = 1_024 ** 3;
