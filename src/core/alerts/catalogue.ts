/**
 * Every alert that pollux can raise. The command line, the console, the metrics and the manual's page are
 * derived from this table. A name never changes its meaning, because operators route and silence alerts by
 * name.
 */
import { GROUPS_OF_SMALL_TIER } from '../primitives/console-limits.ts';
import { OWNER_ALERTS } from './owner-alerts.ts';
import { CERTIFICATES_CHECK_MS, SAMPLING_MS, SERVER_CHECK_MS, STREAMS_CHECK_MS } from './recheck-times.ts';
import type { AlertCode } from './released.ts';
import { SERVER_ALERTS } from './server-alerts.ts';
import { SERVICE_ALERTS } from './service-alerts.ts';
import type { SubjectKind } from './subject.ts';

/**
 * Most severe first. `critical`: writes are refused, acknowledged messages are lost, an IDC is lost, or a
 * failover is impossible. `warning`: it can wait for the morning. `notice`: it does not count against the tier's health,
 * because it may last for weeks and would hide every warning meanwhile.
 */
export const SEVERITIES = ['critical', 'warning', 'notice'] as const;

export type Severity = (typeof SEVERITIES)[number];

export type AlertEntry = {
  readonly severity: Severity;
  /** The alert says that its group or broker set takes no writes. Such an alert is critical. */
  readonly stopsWrites?: true;
  /**
   * The alert rests on samples of requests, so it may clear and return while its cause lasts, as under overload. Its page
   * is resolved only once it has stayed away for a while.
   */
  readonly mayFlap?: true;
  /**
   * What clients lose or cannot do, as a statement without a full stop. A page begins with it (`page-text.ts`). A critical
   * alert needs it, unless `stopsWrites` says enough.
   */
  readonly impact?: string;
  readonly subjects: readonly SubjectKind[];
  /** One statement without a full stop. The console uses it as a title. */
  readonly meaning: string;
  /** Its first sentence says what to do, and is shown before the alert's message. */
  readonly remedy: string;
  /** The page of the manual that says more, relative to `docs/`. */
  readonly page?: string;
  /** The alert's `code` in the node API (`released.ts`). It defaults to `deviation`. */
  readonly code?: AlertCode;
  /** The time that a new leader needs to find the condition again, where that is longer than {@link RECHECK_MS}. */
  readonly recheckMs?: number;
};

/** A new leader clears an alert of the previous leader, unless it raises the alert itself within this time. */
export const RECHECK_MS = 15_000;

const RENEW_AT_SERVER =
  'Renew the certificate, and have each server that the alert names load it. Redis needs `CONFIG SET tls-cert-file` for that, even if the path is the same.';

export const ALERTS = {
  idcLost: {
    severity: 'critical',
    subjects: ['idc'],
    meaning: 'No node and no server of the IDC answers',
    remedy:
      'Check the power and the network of the IDC. Meanwhile act on the critical alerts that are listed beneath this one, which name the groups that take no writes.',
    page: 'guides/failures.md#an-idc-is-lost-idclost',
  },
  idcsPartitioned: {
    severity: 'critical',
    impact: 'Clients cannot use the masters in the other IDC',
    subjects: ['idc'],
    meaning: "Two IDCs run, but their nodes cannot reach each other's servers",
    remedy: 'Repair the line between the IDCs. If it is up, check its load and its MTU. Restart nothing.',
    page: 'guides/failures.md#the-link-between-the-idcs-is-cut',
    recheckMs: 8_000,
  },

  // Masters and failovers.
  unprovable: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group', 'brokerSet'],
    meaning: 'A failover is blocked, because no slave is proven to have every acknowledged write',
    remedy:
      'If the failover is waiting for a server, bring that server back or let it load its data; otherwise choose the master with the command in the alert. That command can lose acknowledged writes, so it is the last resort.',
    page: 'guides/failures.md',
    code: 'unprovable',
  },
  masterless: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['brokerSet'],
    meaning: 'The broker set has no master',
    remedy: 'Start a broker that the alert waits for, or choose a master with `pollux broker-set elect`.',
    page: 'guides/rocketmq-failover.md',
    code: 'masterless',
  },
  automaticStopped: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group', 'brokerSet'],
    meaning: 'A failover is needed, but an operator has paused automation',
    remedy:
      'Find the pause with `pollux automation list`. Fail over by hand, or end the pause with `pollux automation resume`.',
    page: 'guides/planned-work.md',
    code: 'automaticStopped',
  },
  coolingDown: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group', 'brokerSet'],
    meaning:
      'The master does not answer, but a failover has just happened, so the next one waits for up to 20 s',
    remedy: 'Check for a flapping network. Wait for the failover, or run the command in the alert.',
    page: 'guides/failures.md',
    code: 'coolingDown',
  },
  wouldHave: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group'],
    meaning: 'The master of a watch-only group is dead',
    remedy:
      "Check that the group's Sentinels replace the master. The alert says what pollux would have done if it managed the group.",
    page: 'guides/from-sentinel.md',
    code: 'wouldHave',
  },
  shortage: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group', 'brokerSet'],
    meaning: 'Too few slaves are left to acknowledge writes',
    remedy:
      'Bring back the slaves that the alert names. To accept writes with fewer copies, set `--on-shortage degrade`.',
    page: 'guides/failures.md#writes-wait-shortage',
    code: 'shortage',
    recheckMs: 30_000,
  },
  tooFewInSync: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['brokerSet'],
    meaning: 'The master refuses writes, because fewer brokers are in sync than its minInSyncReplicas',
    remedy:
      'Start the slaves of the broker set. After an election, running slaves join the sync state set by themselves within seconds.',
    page: 'guides/rocketmq-near.md#producers',
  },
  noRemoteMember: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['brokerSet'],
    meaning:
      'The master refuses writes, because no broker of another IDC is in sync and the set blocks on shortage',
    remedy:
      'Bring back a broker of the other IDC. To accept writes with copies in one IDC only, set `--on-shortage degrade`.',
    page: 'guides/rocketmq-failover.md#a-set-that-takes-no-writes',
  },
  masterRefuses: {
    severity: 'critical',
    stopsWrites: true,
    mayFlap: true,
    subjects: ['group', 'brokerSet'],
    meaning: 'The master answers, but refuses messages',
    remedy:
      "Fix the error that the alert quotes. Usually the master's disk is full, or somebody has closed the master to producers or paused its writes.",
    page: 'guides/inspection.md#probes',
    recheckMs: 30_000,
  },
  masterBusy: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group'],
    meaning: 'The master has not answered for 2 s, although its host is up',
    remedy:
      'Wait for the busy timeout, after which pollux replaces the master. A slow command is the usual cause. If the master recovers before the timeout, look for that command in its `SLOWLOG`.',
    page: 'guides/failures.md#busy-gone-or-unable-to-serve',
    code: 'held',
  },
  scriptRuns: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group'],
    meaning: 'The master runs a script and answers BUSY',
    remedy: 'Wait for the script to end, or send `SCRIPT KILL` or `FUNCTION KILL` to the master.',
    page: 'guides/failures.md#busy-gone-or-unable-to-serve',
    code: 'held',
  },
  cannotPersist: {
    severity: 'critical',
    stopsWrites: true,
    subjects: ['group'],
    meaning: 'The master refuses writes, because it cannot write to its disk',
    remedy: "Free space on the master's disk, or repair the disk.",
    page: 'guides/failures.md#busy-gone-or-unable-to-serve',
    code: 'held',
  },
  masterFull: {
    severity: 'critical',
    stopsWrites: true,
    mayFlap: true,
    subjects: ['group'],
    meaning: 'The master refuses writes, because it has reached maxmemory',
    remedy: 'Delete keys, or raise the limit with `pollux group align GROUP --set maxmemory=BYTES`.',
    page: 'guides/change-servers.md#settings',
  },
  someRequestsRefused: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'The master keeps refusing some writes or connections, but too few for an outage',
    remedy:
      'Raise the limit that the alert names, or find the client that exceeds it. A full master that still takes deletions may be refusing every write of a rare client.',
    page: 'reference/probing.md#when-a-group-counts-as-taking-no-writes',
  },
  takesNoWrites: {
    severity: 'critical',
    stopsWrites: true,
    mayFlap: true,
    subjects: ['group', 'brokerSet'],
    meaning: 'The group or broker set has taken no writes for about 10 s, as far as the nodes can tell',
    remedy: 'Repair the cause that the alert names, or run the command in the alert.',
    page: 'concepts/watching.md#the-promise',
  },
  procedureStalled: {
    severity: 'warning',
    subjects: ['group', 'brokerSet', 'topic', 'node'],
    meaning: 'An evacuation, a drill or a change of queues makes no progress',
    remedy: 'Remove the obstacle that the alert names, or end the procedure with the command in the alert.',
    page: 'concepts/watching.md#the-promise',
    recheckMs: SAMPLING_MS,
  },
  held: {
    severity: 'warning',
    subjects: ['group', 'brokerSet'],
    meaning: 'The master is suspected to have failed, but pollux is holding the failover back',
    remedy:
      'Repair the cause that the alert names, often a network fault between the nodes and the master. If clients cannot use the master either, move the master with the command in the alert.',
    page: 'guides/failures.md',
    code: 'held',
  },
  degraded: {
    severity: 'warning',
    subjects: ['group', 'brokerSet'],
    meaning: 'Writes have fewer copies than the policy asks for',
    remedy: 'Bring back the missing slaves. One more failure may lose acknowledged writes.',
    page: 'guides/failures.md#a-slave-is-missing',
    code: 'degraded',
  },
  errorsAfterMove: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'Clients have been getting NOSCRIPT, OOM or NOPERM errors since a switchover',
    remedy:
      'On the new master, load the scripts, raise `maxmemory` or grant the missing permission. Alternatively, switch back to the old master. The alert clears 10 s after the last error.',
    page: 'guides/planned-work.md#what-programs-notice-of-a-move',
  },
  impossibleReport: {
    severity: 'warning',
    subjects: ['server'],
    meaning:
      "A broker's heartbeats cannot be true, so pollux neither promotes the broker nor relies on its offset in a failover",
    remedy:
      'Correct the adapter that sends the heartbeats, and restart the broker. Until then, planned moves of the master are refused, and a failover may need an operator.',
    page: 'reference/heartbeat.md#reports-that-are-not-believed',
  },
  retained: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server may hold writes that the master lacks, so pollux keeps it out of replication',
    remedy:
      "`pollux group tail show` says whether the server's own writes are saved. Copy the data that you need from the server. Then run `pollux server resync`, which overwrites the server's data with the master's.",
    page: 'guides/failures.md',
  },

  ...SERVER_ALERTS,

  // RocketMQ.
  brokerDown: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'No node hears a slave or a former master of the broker set',
    remedy:
      'Start the broker, or repair its host or network. If it is gone for good, remove it with `mqadmin cleanBrokerMetadata`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  singleCopy: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'The master has no slave in sync, so each new message has only one copy',
    remedy: 'Bring back a slave of the broker set. Until one is in sync, do not stop the master.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  brokerDropsSlaves: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning:
      'A broker of RocketMQ 5.4.0 or newer lacks the plug-in, so a failover can lose messages that got SEND_OK',
    remedy:
      'Install the plug-in on the brokers that the alert names, and restart them one at a time. No setting of RocketMQ prevents this loss.',
    page: 'guides/rocketmq-plug-in.md',
  },
  brokerCountsCopies: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A broker counts acknowledgements, so consumers can skip messages after a failover',
    remedy:
      'Set `allAckInSyncStateSet=true` on the brokers that the alert names. From RocketMQ 5.4.0 on, install the plug-in too.',
    page: 'guides/rocketmq-without-plug-in.md#what-such-a-set-can-lose',
  },
  minInSyncLowered: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A broker has a lower minInSyncReplicas than others of its set, as after an emergency',
    remedy:
      'Once enough brokers are in sync, restore the value with the command in the alert. If you want the lower value, give it to all brokers of the set.',
    page: 'reference/rocketmq-settings.md#running-brokers',
  },
  duplicateName: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'Brokers of a second cluster claim the name of the broker set, and are refused',
    remedy: 'Give the brokers of the second cluster another `brokerName`.',
    code: 'duplicateName',
    recheckMs: 90_000,
  },
  brokerRefuses: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A broker refuses the requests of the nodes, so failovers take longer',
    remedy:
      "Copy the ACL users to a broker with a new store, or else give the nodes the brokers' credentials and TLS settings.",
    page: 'guides/rocketmq-failover.md#brokers-that-the-nodes-cannot-ask',
    recheckMs: 60_000,
  },
  brokerUnreachable: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'None of the nodes can reach one of the brokers, so failovers take longer',
    remedy: "Allow connections from the nodes to the broker's address, `brokerIP1:listenPort`.",
    page: 'guides/rocketmq-failover.md#brokers-that-the-nodes-cannot-ask',
    recheckMs: 60_000,
  },
  topicsLeftOut: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'Some topics of the broker set are missing from the routes',
    remedy: 'Use `mqadmin` to correct or delete the topics that the alert names.',
    page: 'guides/rocketmq-topics.md',
  },
  writePermissionWiped: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'An operator has wiped the write permission of the broker set',
    remedy:
      'When the maintenance is over, restore the permission with `mqadmin addWritePerm`. Until then, the loss of its master pages nobody.',
    page: 'guides/rocketmq-topics.md',
  },
  secondController: {
    severity: 'critical',
    impact: 'Clients can lose messages',
    subjects: ['brokerSet'],
    meaning: 'A broker obeys a tier that was recovered or restored later, so the set may have two masters',
    remedy:
      'Find out which of the two tiers has replaced the other, and stop the nodes of the replaced tier.',
    page: 'guides/disaster.md#when-the-lost-sites-return',
  },
  brokerDiverged: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: "A slave is kept out of its set, because its log may differ from the master's",
    remedy:
      'Wait if the alert says that the broker repairs itself, and start any broker whose vote it waits for. If the alert suspects the master, move the master to a slave that is in sync. Otherwise start the broker with an empty log. To do so, stop it, move everything but `brokerIdentity` out of its store directory, start it again, and copy the ACL users to it.',
    page: 'guides/rocketmq-failover.md#brokers-that-are-not-elected',
  },
  brokerUnfit: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning:
      'A running broker cannot be elected, because it reports a full disk or another fault of its store, or has not caught up with its master for a minute',
    remedy: 'Repair the cause that the alert names. Until then, the set has one broker less to fail over to.',
    page: 'guides/rocketmq-failover.md#brokers-that-are-not-elected',
  },
  successorUnready: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A slave is not ready to be the master',
    remedy:
      'Give the slave what the alert names: ACL users, topics, consumer groups, the plug-in, or room on its disk. Until then it is elected last, and a failover to it can turn applications away.',
    page: 'guides/rocketmq-failover.md#a-slave-that-is-not-ready',
  },
  clientsLockedOut: {
    severity: 'critical',
    impact: 'Clients can neither send nor consume',
    subjects: ['brokerSet'],
    meaning: 'The master lacks ACL users or rights that its predecessor had',
    remedy:
      'Copy the users and their rights to the master with the commands in the alert, or move the master to a broker that has them.',
    page: 'guides/rocketmq-failover.md#a-slave-that-is-not-ready',
  },
  messagesUnreadable: {
    severity: 'critical',
    impact: 'Consumers cannot read acknowledged messages',
    subjects: ['brokerSet'],
    meaning:
      "The master's consume queues have lacked an acknowledged message for 10 s, or its log is damaged",
    remedy:
      "Move the master to a slave that is in sync, with `pollux broker-set elect`. Keep the old master's store until the consumers have caught up.",
    page: 'guides/rocketmq-failover.md#messages-that-nobody-can-read',
  },
  electionLostMessages: {
    severity: 'critical',
    impact: 'Consumers have lost messages',
    subjects: ['brokerSet'],
    meaning: 'In the last 10 minutes, the nodes have elected a master that lacks acknowledged messages',
    remedy:
      "Tell the owners of the set's topics that messages were lost. Find out why the brokers' disks lost them; after a power cut, consider `flushDiskType=SYNC_FLUSH`.",
    page: 'guides/rocketmq-failover.md#a-broker-that-has-lost-messages',
  },
  offsetsNotCopied: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A slave in sync has copied no consumer offsets from its master for 30 s',
    remedy:
      "Open the master's client port to its slaves, and read the slave's `broker.log`. A failover to that slave repeats every message that was consumed since its last copy.",
    page: 'guides/rocketmq-plug-in.md#consumer-offsets',
  },
  plugInOutdated: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A broker runs the plug-in of pollux 0.5.0, which can lose acknowledged messages',
    remedy:
      'Replace the jar `pollux-rocketmq-broker` on the brokers that the alert names. If the master is among them, install the jar of 0.6.0 first, beginning with the slaves, or stop the set and replace all its jars.',
    page: 'guides/rocketmq-plug-in.md#replace-the-jar',
  },
  brokerUnprotected: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'A broker has a setting or a kind of topic under which the plug-in cannot protect messages',
    remedy:
      'Leave the settings and topics that the alert names, by the steps in the manual. Do that before you replace the jar, because the current one does not start with such a setting.',
    page: 'guides/rocketmq-plug-in.md#what-it-refuses',
    recheckMs: SAMPLING_MS,
  },
  releaseUntested: {
    severity: 'notice',
    subjects: ['brokerSet'],
    meaning:
      'The plug-in runs on a release of RocketMQ that pollux has not tested, because an operator has accepted it',
    remedy:
      'Install a jar that is made for that release once there is one, and remove `polluxAcceptRelease`.',
    page: 'guides/rocketmq-plug-in.md#a-newer-release',
  },
  knownFault: {
    severity: 'notice',
    subjects: ['brokerSet'],
    meaning: 'A broker runs a release of RocketMQ with a known fault',
    remedy: 'Upgrade the brokers to the release that the alert names.',
    page: 'guides/rocketmq-failover.md#releases-with-known-faults',
  },

  // Queues on Redis Streams.
  messagesDropped: {
    severity: 'critical',
    impact: 'Consumers have lost messages',
    subjects: ['topic', 'consumerGroup'],
    meaning: 'A retention limit has dropped unacknowledged messages in the last 10 minutes',
    remedy:
      'Tell the owners of the consumer groups that they have lost messages. On Redis Streams, `pollux topic retention` shows the total number of dropped messages.',
    page: 'guides/retention.md',
    recheckMs: 600_000,
  },
  messagesVanished: {
    severity: 'critical',
    impact: 'Consumers have lost messages',
    subjects: ['topic', 'consumerGroup'],
    meaning:
      'Something other than pollux has deleted a queue with unacknowledged messages in the last 10 minutes',
    remedy:
      'Find out who deleted the topic at its brokers or ran `FLUSHALL` or `DEL`, or whether the master evicts keys. Tell the owners of the consumer groups that they have lost messages.',
    page: 'guides/retention.md',
    recheckMs: 600_000,
  },
  undeclaredStreams: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: 'Streams that no topic declares hold unread messages',
    remedy: 'Declare the Streams as queues of a topic with the command in the alert, or delete the Streams.',
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  writeOnlyQueues: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: 'The topic has more write queues than read queues, so messages stay unread',
    remedy:
      'Give the topic as many read queues as write queues, with `pollux topic set TOPIC --queues GROUP=COUNT`.',
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  retentionNearLimit: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: "Unacknowledged messages have reached 80% of the topic's retention limit",
    remedy: "Start or add consumers, or raise the topic's retention limit.",
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  queueStalled: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning:
      'A consumer holds a queue in which messages wait, but has not advanced in that queue for 2 minutes',
    remedy: 'Look for a handler that hangs or keeps failing in the member that the alert names.',
    page: 'guides/consumer-groups.md#a-queue-that-does-not-advance',
    recheckMs: STREAMS_CHECK_MS,
  },
  retentionHeld: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning: 'Messages that the consumer group has not acknowledged have prevented trimming for an hour',
    remedy:
      "Start the group's consumers. If nobody uses the consumer group any more, run `pollux topic retention forget`.",
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  deadLettersPileUp: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning: 'The consumer group has 100 dead letters, or 16 MiB of them, for one topic on one master',
    remedy: 'Read the dead letters with `pollux topic dead-letters list`, and then resend or drop them.',
    page: 'guides/find-messages.md#dead-letters',
    recheckMs: STREAMS_CHECK_MS,
  },
  memoryNearLimit: {
    severity: 'warning',
    subjects: ['group'],
    meaning: "The master uses 80% of maxmemory, or of its host's memory",
    remedy: 'Give the master more memory, or delete data. The alert says what uses the most memory.',
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  evictsQueues: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'The master is near maxmemory, and its maxmemory-policy would evict whole queues',
    remedy: 'Turn eviction off with `pollux group align GROUP --set maxmemory-policy=noeviction`.',
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },
  upkeepFails: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'Trimming, delayed delivery or the scan for undeclared Streams has failed for 30 s',
    remedy: 'Fix the cause that the alert names, such as an `EVAL` command that is renamed on the master.',
    page: 'guides/retention.md',
    recheckMs: STREAMS_CHECK_MS,
  },

  // Applications and the inspection.
  ...OWNER_ALERTS,
  ...SERVICE_ALERTS,
  brokerAcknowledgesEarly: {
    severity: 'notice',
    subjects: ['brokerSet'],
    meaning:
      'A master answers SEND_OK before its whole sync state set has a message, so a failover can lose that message',
    remedy:
      'Set `allAckInSyncStateSet=true` in the configuration file of each broker, and restart the brokers.',
    page: 'reference/rocketmq-settings.md#advised-settings',
    recheckMs: SAMPLING_MS,
  },
  brokerCreatesTopics: {
    severity: 'notice',
    subjects: ['brokerSet'],
    meaning: 'A broker creates topics by itself, so a mistyped name becomes a topic without an owner',
    remedy: "Set `autoCreateTopicEnable=false` in the broker's configuration file, and restart the broker.",
    page: 'guides/applications.md',
    recheckMs: SAMPLING_MS,
  },
  probeFails: {
    severity: 'warning',
    subjects: ['group', 'brokerSet'],
    meaning: 'Probe messages from an IDC cannot be written to the master and consumed again',
    remedy: 'Read the error in the alert. `pollux inspect now` shows the last probe from each IDC.',
    page: 'guides/inspection.md',
    recheckMs: SERVER_CHECK_MS,
  },
  gatewayLockedOut: {
    severity: 'critical',
    impact: 'Callers of a gateway cannot send or receive once its open connections end',
    subjects: ['group'],
    meaning:
      "A broker refuses a gateway's login. The callers that use this broker fail once the gateway's open connections end",
    remedy:
      "Write the broker's current password into the gateway's `--brokers-file`. The gateway reads the file again within seconds, without a restart.",
    page: 'guides/gateway.md',
  },
  namesCollide: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: 'Two declarations need the same topic at Kafka or RocketMQ',
    remedy:
      "Have one of the two owners replace its topic or consumer group by one with another name. pollux stops neither of them, so until then one may get the other's failed messages.",
    page: 'guides/applications.md#names-at-the-brokers',
    recheckMs: SAMPLING_MS,
  },
  externalClusterDegraded: {
    severity: 'warning',
    subjects: ['group'],
    meaning:
      'An external cluster has an address that does not answer, Kafka partitions that lack replicas, or a topic that pollux could not create or sample',
    remedy:
      'Start the broker or the proxy that the alert names, or add replicas to the topic that it names. Run `pollux external-cluster list` to check the cluster again. pollux does not repair an external cluster.',
    page: 'guides/kafka-and-rocketmq.md',
    recheckMs: SAMPLING_MS,
  },
  topicNotAsDeclared: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: "The topic's number of queues on the brokers differs from the declared number",
    remedy:
      "Declare the number of queues that the brokers hold, either in the application's file or with the command in the alert.",
    page: 'guides/backlogs.md#declarations-and-what-the-brokers-hold',
    recheckMs: SAMPLING_MS,
  },
  topicNotClosed: {
    severity: 'warning',
    subjects: ['topic'],
    meaning:
      'A topic that a stop or a move has closed was reopened at its brokers, or pollux cannot confirm that it is closed',
    remedy:
      "Find the person or the tool, such as Strimzi, that changes the topic's ACLs or settings. After a move, look for unread messages in the old topic, and delete that topic once you no longer need it.",
    page: 'guides/rate-limits.md#when-somebody-undoes-a-closing',
    recheckMs: SAMPLING_MS,
  },
  topicNotOpen: {
    severity: 'warning',
    subjects: ['topic'],
    meaning: 'A topic on Kafka refuses writes because of an ACL or a size limit that pollux has not set',
    remedy:
      "Ask the cluster's administrator to remove the ACL or the limit that the alert names. pollux removes only its own.",
    page: 'guides/kafka.md#how-a-topic-is-closed',
    recheckMs: SAMPLING_MS,
  },
  resendsUnread: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning:
      'A consumer group on Kafka has not finished the messages that were resent to it, which will expire',
    remedy:
      'Start a member that uses the SDK or the gateway, or resume the group if it is paused. Stock consumers do not read resent messages.',
    page: 'guides/find-messages.md#dead-letters',
    recheckMs: SAMPLING_MS,
  },
  brokerGroupNotSampled: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'No node can read the backlogs of the broker group, or those of one of its topics',
    remedy:
      'Fix the cause that the alert names. Until then, pollux cannot notice a queue that no consumer reads.',
    page: 'guides/backlogs.md#the-sampler',
    recheckMs: SAMPLING_MS,
  },
  rewindUndone: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning:
      "A RocketMQ master was replaced in the last 10 minutes, before a consumer group's rewind had reached its successor",
    remedy:
      'Repeat the rewind with `pollux consumer-group rewind`, which also moves the offsets at the slaves.',
    page: 'guides/backlogs.md#lost-messages',
    recheckMs: SAMPLING_MS,
  },
  offsetBeyondEnd: {
    severity: 'critical',
    impact: 'Consumers miss new messages',
    subjects: ['consumerGroup'],
    meaning: "A consumer group's offset is beyond the end of a queue, so its consumers skip new messages",
    remedy:
      'Stop the consumers, and run `pollux consumer-group rewind` with a time before the first message that they have missed.',
    page: 'guides/backlogs.md#lost-messages',
    recheckMs: SAMPLING_MS,
  },
  grantRequested: {
    severity: 'notice',
    subjects: ['application'],
    meaning: 'Another application asks to read or write a topic that this application owns',
    remedy: 'Approve or decline the request with `pollux application requests`.',
    page: 'guides/applications.md#grants',
  },
  approvalRequested: {
    severity: 'notice',
    subjects: ['application'],
    meaning: "An application's request waits for an operator's approval",
    remedy: 'Approve or decline the request with `pollux application requests`.',
    page: 'guides/applications.md#grants',
  },
  tokenExpires: {
    severity: 'warning',
    subjects: ['node', 'application'],
    meaning: 'A token has 14 days or a fifth of its lifetime left, whichever is less',
    remedy:
      'Add a new token with `pollux tier token add`, give it to everybody who uses the old token, and revoke the old token.',
    page: 'guides/tokens.md',
  },
  topicMasterDown: {
    severity: 'warning',
    subjects: ['application'],
    meaning: "Queues of an application's topics have had no master that takes writes for over a minute",
    remedy:
      'Ask the operators when the master will be back. They have an alert of their own about the broker group.',
    page: 'guides/owner-alerts.md',
  },
  webhookFails: {
    severity: 'warning',
    subjects: ['application', 'node'],
    meaning:
      'The webhook of an application or of the operators cannot be called, so alerts are not delivered to it',
    remedy:
      "Repair the service that receives the webhook's calls, or allow its host in `governance.webhooks` of every node. pollux retries the failed calls.",
    page: 'guides/owner-alerts.md',
    recheckMs: SERVER_CHECK_MS,
  },

  // RocketMQ's consumers and declarations, as the governance worker finds them.
  queueWithoutReader: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning: 'A queue has unread messages, and no member of the consumer group reads it',
    remedy:
      'Start the consumers. If they are already running, `pollux topic plan-allocation TOPIC --consumer-group GROUP` shows why they skip the queue.',
    page: 'guides/rocketmq-topics.md#alerts',
    recheckMs: SAMPLING_MS,
  },
  queueWithTwoReaders: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning: 'Two members of the consumer group read the same queue',
    remedy: 'Give all members of the consumer group the same allocation strategy and the same zone mode.',
    page: 'guides/rocketmq-topics.md#alerts',
    recheckMs: SAMPLING_MS,
  },
  subscriptionsDiffer: {
    severity: 'warning',
    subjects: ['consumerGroup'],
    meaning: 'The members of the consumer group subscribe to different topics or tags',
    remedy:
      'Give all members the same subscriptions, or put them into separate consumer groups. Until then, the group skips messages. `pollux flows TOPIC --consumer-group GROUP --details` shows the filter of each member.',
    page: 'guides/rocketmq-topics.md#alerts',
    recheckMs: SAMPLING_MS,
  },
  consumersUneven: {
    severity: 'notice',
    subjects: ['consumerGroup'],
    meaning: 'Each consumer in one IDC gets far more messages than those in the other',
    remedy: 'Start more consumers in the IDC that the alert names.',
    page: 'guides/rocketmq-topics.md#alerts',
    recheckMs: SAMPLING_MS,
  },
  declarationsNotApplied: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'The topics, consumer groups or pauses declared in pollux could not be applied to the master',
    remedy: "Fix the cause that the alert names, often a permission that the nodes' account lacks.",
    page: 'guides/rocketmq-topics.md#what-the-tier-keeps',
    recheckMs: SAMPLING_MS,
  },
  brokerSetNotSampled: {
    severity: 'warning',
    subjects: ['brokerSet'],
    meaning: 'No node can read the consumers and backlogs of the broker set',
    remedy:
      "Fix the cause that the alert names, often a permission that the nodes' account lacks. Until then, owners get no backlog alerts, and pollux cannot notice a queue that no consumer reads.",
    page: 'guides/backlogs.md#the-sampler',
    recheckMs: SAMPLING_MS,
  },

  // Nodes. Each node raises these by itself.
  noMajority: {
    severity: 'critical',
    impact: 'Clients may get no failover, and writes may stop',
    subjects: ['node'],
    meaning: 'The node cannot reach a majority of the nodes',
    remedy:
      'Start the nodes that are down, or repair the network. If the network is partitioned, run `pollux status` against each node to see both sides of the partition.',
    page: 'guides/failures.md',
  },
  noLeader: {
    severity: 'critical',
    impact: 'Clients may get no failover, and writes may stop',
    subjects: ['node'],
    meaning: 'A majority of the nodes is up, but has had no leader for 3 s',
    remedy: 'Check the network, disks and logs of the nodes.',
    page: 'guides/failures.md',
  },
  nodeStalled: {
    severity: 'critical',
    impact: 'Clients of this node may get outdated routes',
    subjects: ['node'],
    meaning: 'The node has been stalled for 3 s',
    remedy: "Check the node's disk and its host.",
    page: 'guides/failures.md',
  },
  nodeSilent: {
    severity: 'warning',
    subjects: ['node'],
    meaning: 'The node does not answer any other node',
    remedy: 'Start the node, or repair its network. Do not stop another node until this one is back.',
    page: 'guides/failures.md',
  },
  workerStopped: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "The node's governance worker has not run for 30 s",
    remedy:
      "Read the events `governance.ended` and `governance.bug` in the node's log. If the node is the leader, stop it so that another node takes over. While the leader has no worker, backlogs are not watched, Streams are not trimmed, and delayed messages are not delivered.",
    page: 'guides/backlogs.md#the-sampler',
  },
  nodeJoining: {
    severity: 'warning',
    subjects: ['node'],
    meaning: 'The node was added or replaced, and does not vote yet',
    remedy:
      "Start the node, and let it catch up with the leader's log. Do not stop another node until this one votes.",
    page: 'guides/members.md',
  },
  nodeDiskSlow: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "Most of the node's last writes to its disk took 200 ms or longer",
    remedy: 'Check the disk, what else writes to it, and whether the host is short of processor time.',
  },
  tierReplaced: {
    severity: 'critical',
    impact: 'Clients of this node find no master',
    subjects: ['node'],
    meaning:
      "A recovery or a restore has replaced the node's tier, so the node manages nothing and names no master",
    remedy:
      'Stop the node, move its data directory away, and add the node to the new tier with `pollux member add`. If the new tier was a rehearsal or was given up, run `pollux tier resume` instead.',
    page: 'guides/disaster.md#when-the-lost-sites-return',
  },
  backupFails: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "The node's last scheduled backup has failed",
    remedy:
      'Make `backups.directory` writable for the node, and free space there. The node tries again within a minute. Meanwhile `pollux tier backup` takes a backup by hand.',
    page: 'guides/backup.md',
  },
  nodeDiskLow: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "The disk of the node's data directory is running out of space",
    remedy:
      'Free space or enlarge the disk, because the node exits when the disk is full. The alert is raised when less than 5% of the disk is free, but that threshold is at least 1 GiB and at most 5 GiB. On a disk under 2 GiB, the threshold is half of the disk.',
  },
  nodeLinkCut: {
    severity: 'warning',
    subjects: ['node'],
    meaning: 'The node cannot reach another node, although both are running',
    remedy:
      'Repair the network between the peer ports of the nodes that the alert names. Do not restart any of these nodes.',
  },
  steeringSecretDiffers: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "The node's steeringSecret differs from that of the other nodes",
    remedy:
      'Give the node the `steeringSecret` that the tier had when its groups were added, and restart the node.',
    page: 'guides/configuration.md#secrets',
  },
  configurationDiffers: {
    severity: 'warning',
    subjects: ['node'],
    meaning: 'A setting that must be the same on all nodes differs on this node',
    remedy: 'Make the configuration files agree, and restart one node at a time.',
    page: 'guides/configuration.md',
  },
  brokerAccessRefused: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "RocketMQ brokers refuse the node's account, or TLS with them fails",
    remedy: 'Change the setting that the alert names.',
    page: 'guides/rocketmq-security.md',
  },
  brokerHostRefused: {
    severity: 'warning',
    subjects: ['node'],
    meaning:
      'In the last two minutes, the node or a RocketMQ master has refused a host that acted as a broker',
    remedy:
      'If the host runs a broker of yours, change the setting that the alert names. Usually that is `rocketmq.brokerRanges`.',
    page: 'guides/rocketmq-security.md',
  },
  certificateExpires: {
    severity: 'warning',
    subjects: ['node'],
    meaning: 'A certificate of the node has 30 days or a fifth of its lifetime left, whichever is less',
    remedy: 'Renew the file that the alert names. No restart is needed.',
    page: 'guides/tls.md',
  },
  serverCertificateExpires: {
    severity: 'warning',
    subjects: ['group', 'brokerSet'],
    meaning:
      'The certificate that a Redis server or a broker presents has 30 days or a fifth of its lifetime left, whichever is less',
    remedy: RENEW_AT_SERVER,
    page: 'guides/tls.md#certificates-of-servers-and-brokers',
    recheckMs: CERTIFICATES_CHECK_MS,
  },
  serverCertificateExpired: {
    severity: 'critical',
    impact: 'Clients cannot open new connections',
    subjects: ['group', 'brokerSet'],
    meaning:
      'A Redis server or a broker presents an expired certificate, so clients, slaves and nodes cannot connect to it again',
    remedy: RENEW_AT_SERVER,
    page: 'guides/tls.md#certificates-of-servers-and-brokers',
    recheckMs: CERTIFICATES_CHECK_MS,
  },
  certificateUnusable: {
    severity: 'warning',
    subjects: ['node'],
    meaning:
      "A node's TLS files have a fault in the private key, the certificate chain, the key usages or the host names",
    remedy:
      'Repair the file that the alert names before the node restarts. Test the repaired file with `pollux serve --check`.',
    page: 'guides/tls.md#the-check',
  },
  oneSiteOnly: {
    severity: 'critical',
    impact: 'Clients get no new master if one fails',
    subjects: ['node'],
    meaning: 'Nothing fails over automatically, because all voting nodes are at one site',
    remedy: 'Add nodes at the other sites with `pollux member add`.',
    page: 'guides/members.md',
  },
  nodeClockDiffers: {
    severity: 'warning',
    subjects: ['node'],
    meaning: "The node's clock differs from those of the other nodes by 2 s or more",
    remedy: "Synchronise the clock of the node's host. No restart is needed.",
  },
} as const satisfies Record<string, AlertEntry>;

export type AlertName = keyof typeof ALERTS;

/** Nodes of a later release may send names that this table lacks. */
export const isAlertName = (name: string): name is AlertName => Object.hasOwn(ALERTS, name);

export const entryOf = (name: string): AlertEntry | null => (isAlertName(name) ? ALERTS[name] : null);

/**
 * For how long a new leader keeps an alert of its predecessor. The interval between two checks of a group rises with
 * the number of groups, so the recheck times of up to {@link SERVER_CHECK_MS} are scaled by that number.
 */
export function recheckMsOf(name: string, groups: number): number {
  const recheckMs = entryOf(name)?.recheckMs ?? RECHECK_MS;
  return recheckMs > SERVER_CHECK_MS ? recheckMs : recheckMs * Math.max(1, groups / GROUPS_OF_SMALL_TIER);
}

/** What to do about an alert, in one sentence. Empty for an alert of a later release. */
export const firstStepOf = (name: string): string => entryOf(name)?.remedy.split(/(?<=\.) /)[0] ?? '';
