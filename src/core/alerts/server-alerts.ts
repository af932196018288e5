/** The entries of the catalogue about Redis servers: their replication, settings, identity and connections. */
import { SERVER_CHECK_MS, UNTIL_CLEARED } from './recheck-times.ts';

export const SERVER_ALERTS = {
  // Alerts for a slave that has acknowledged nothing for 5 s, one for each cause.
  noAnswer: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'No node gets an answer from the slave',
    remedy: 'Start the slave, repair its host or network, or replace the slave.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  answersError: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave answers with an error',
    remedy:
      'Fix the error that the alert quotes. Usually the slave is at `maxclients`, or runs a long script.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  loading: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave is loading its data',
    remedy: 'Wait until the slave has loaded its data. It rejoins the sync set by itself.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  resyncing: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave is in a full resync',
    remedy: 'Wait for the resync to end. The slave rejoins the sync set by itself.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  catchingUp: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave is catching up',
    remedy: 'Wait until the slave has caught up with its master. It rejoins the sync set by itself.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  lagging: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave is connected, but so far behind that it counts as missing',
    remedy:
      "Check the bandwidth and the MTU of the line to the slave, the slave's disk and load, and the rate of writes.",
    page: 'guides/failures.md#a-slave-lags',
  },
  resyncQueued: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave waits for its resync, because the tier already runs the maximum of eight resyncs',
    remedy: 'Wait for the other resyncs to end. The slave then resyncs, and rejoins the sync set by itself.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  outputBuffer: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's resyncs fail, because the output buffer of its upstream overflows",
    remedy: 'Raise `client-output-buffer-limit` for the class `replica`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  backlog: {
    severity: 'warning',
    subjects: ['server'],
    meaning:
      'The slave needs a full resync after every disconnection, because the replication backlog is too small',
    remedy: 'Raise `repl-backlog-size`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  replTimeout: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's resyncs run into the replication timeout",
    remedy: 'Raise `repl-timeout`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  snapshotNotMade: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's upstream cannot fork or save a snapshot",
    remedy: 'Free memory or disk space on the upstream, which is the server that the slave replicates from.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  snapshotNotLoaded: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's resyncs fail soon after they start",
    remedy: "Check the slave's disk, version and modules.",
    page: 'guides/failures.md#a-slave-is-missing',
  },
  upstreamFull: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's upstream is at maxclients, and pollux could not free a connection for the slave",
    remedy: 'Move clients away from the server that the slave replicates from, or raise `maxclients` there.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  loginRefused: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave cannot log in at its upstream',
    remedy: "Find out who or what changes the slave's replication user on the upstream.",
    page: 'guides/failures.md#a-slave-is-missing',
  },
  upstreamUnreachable: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave cannot connect to its upstream',
    remedy: 'Check the network between the slave and its upstream, and the setting `tls-replication`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  silentLink: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave receives nothing on a replication link that is reported as up',
    remedy: 'Check the network between the slave and its upstream, and the setting `tls-replication`.',
    page: 'guides/failures.md#a-slave-is-missing',
  },
  linkDown: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave has no replication link to its upstream',
    remedy:
      "Read the slave's log. Check the network between the slave and its upstream, and the setting `tls-replication`.",
    page: 'guides/failures.md#a-slave-is-missing',
  },
  notAttached: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave does not replicate from any server of its group',
    remedy:
      "Read in the leader's log why the slave cannot be attached to an upstream. pollux keeps trying to attach it.",
    page: 'guides/failures.md#a-slave-is-missing',
  },

  // Settings, users and files of Redis servers.
  brokerRefused: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server has refused a command of pollux',
    remedy: 'On the server, fix the error that the alert quotes. pollux keeps retrying the command.',
    code: 'brokerRefused',
  },
  serverAltered: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'Somebody has changed a setting, user or file that a failover depends on',
    remedy:
      'Follow the advice in the alert. pollux has already undone the changes that it can undo by itself.',
    page: 'guides/manage-redis.md',
    recheckMs: SERVER_CHECK_MS,
  },
  settingsDiffer: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's settings differ from its master's",
    remedy:
      'Run `pollux group align`, with `--plan` first to see what it would change. If a setting can only be changed by restarting the server, the alert says so.',
    page: 'guides/change-servers.md#settings',
    recheckMs: SERVER_CHECK_MS,
  },
  clockDiffers: {
    severity: 'warning',
    subjects: ['server'],
    meaning:
      "The clocks of a master and its slave differ, and this server's clock is further from the nodes' time",
    remedy: 'Synchronise the clocks of the hosts.',
    page: 'guides/change-servers.md#settings',
  },
  cannotLoadSnapshot: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The slave's Redis version cannot load the master's snapshot",
    remedy: 'Restart the slave with the Redis version that the master runs.',
    page: 'guides/change-servers.md#settings',
  },
  incompleteCopy: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The slave may lack keys, so it is not promoted',
    remedy: 'Fix the cause that the alert names, and restart the slave without its data files.',
    page: 'guides/change-servers.md#settings',
  },
  usersNotKept: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'The group has more ACL users than pollux can store',
    remedy: 'Delete unused users with `ACL DELUSER`, or release unused groups.',
    page: 'guides/change-servers.md#users-and-passwords',
    recheckMs: SERVER_CHECK_MS,
  },
  usersLost: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'The master lacks an ACL user that a former master had',
    remedy:
      'Create the user on the master, and run `pollux group align`. If nobody needs the user, clear the alert with `pollux group acknowledge`.',
    page: 'guides/change-servers.md#a-user-that-a-failover-has-lost',
  },
  bootsUnfenced: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server started without the fence that keeps it from taking writes after a restart',
    remedy:
      "Remove the `replicaof` that overrides the fence from the server's configuration files or command line, and restart the server while it is a slave.",
    page: 'guides/manage-redis.md#server-files',
    recheckMs: UNTIL_CLEARED,
  },
  readerCutOff: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'A reader of the group, such as a backup replica, receives no replication stream',
    remedy: 'Follow the advice in the alert, or remove the reader.',
    page: 'guides/readers.md',
  },

  // Servers that are added, removed or released.
  outOfService: {
    severity: 'warning',
    subjects: ['group'],
    meaning: 'A slave is drained, or its drain or removal is stuck',
    remedy: 'Restart or resume the slave, or run the command in the alert.',
    page: 'guides/change-servers.md',
  },
  notAdded: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'Adding the server failed: it restarted, refused a command, or was unreachable for two minutes',
    remedy: 'Fix the cause and add the server again, or remove the server from the group.',
    page: 'guides/change-servers.md',
  },
  notGivenBack: {
    severity: 'warning',
    subjects: ['server'],
    meaning:
      'A removed server still has the configuration of pollux: it refused a command, or was down at the removal',
    remedy: 'Run `pollux server remove` again.',
    page: 'guides/change-servers.md',
  },
  notReleased: {
    severity: 'warning',
    subjects: ['server'],
    meaning:
      'A server of a released group still has the fence in its configuration file, and would refuse writes after a restart',
    remedy:
      'Run `pollux group release` again once the server is ready. Add `--forget` if the server no longer exists.',
    page: 'guides/manage-redis.md#release-a-group',
  },

  // The server that answers at a declared address is not the one that pollux manages, or cannot be
  // identified.
  commandMissing: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server does not know the command AUTH or INFO',
    remedy:
      "Remove the `rename-command` line for that command from the server's configuration, and restart the server.",
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  secondMaster: {
    severity: 'critical',
    impact: 'Clients can lose writes',
    subjects: ['server'],
    meaning: "A server at one of the group's addresses takes writes, although it is not the group's master",
    remedy:
      'Keep clients away from the server, and act on any other alert about it. The writes that the server takes are lost when pollux takes control of it again.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  lockedOut: {
    severity: 'critical',
    impact: 'Clients may lose writes',
    subjects: ['server'],
    meaning: 'The server needs a password that pollux does not have, and may take writes as a second master',
    remedy:
      'Run `pollux server take`. That command takes control of the server only if the server belongs to the group.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  otherGroup: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'A server with the data of another group answers at this address',
    remedy:
      "Move the server back to its own address. Do not wipe the server, because it may hold the only copy of the other group's data.",
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  otherReplica: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'Another server of this group answers at this address',
    remedy: 'Give each server its former address again, or run `pollux server take`.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  otherLogin: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'An empty server answers at this address, and pollux has no administrator login for it',
    remedy: 'Give pollux control of the server with `pollux server take`.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  unknownData: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'A server with keys of unknown origin answers at this address',
    remedy: 'Find out whose data this is before you change the server.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  steeredByHand: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'Somebody has sent REPLICAOF to the server',
    remedy: "Give the group back to pollux, by following the steps in the manual's break-glass guide.",
    page: 'guides/break-glass.md#back-to-pollux',
    code: 'brokerRefused',
  },
  otherTier: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'Another pollux tier has taken control of the server',
    remedy:
      'Find out which of the two tiers has replaced the other, and stop the nodes of the replaced tier. If the other tier is gone, run `pollux server take`.',
    page: 'guides/reaching-servers.md#two-tiers',
    code: 'brokerRefused',
  },
  notPrepared: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server is no longer prepared for pollux, perhaps because another tier released it',
    remedy:
      'Before you take the server back, run `pollux server take --plan` to see what pollux would change on it.',
    page: 'guides/reaching-servers.md#two-tiers',
    code: 'brokerRefused',
  },
  severalServers: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'Several servers answer at this address, as behind a load balancer',
    remedy: 'Give each server an address of its own.',
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
  },
  notTaken: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "The server's configuration file cannot be written, so the server is fenced only in memory",
    remedy:
      "Add the lines that `pollux server config` prints to the server's configuration file, and restart the server.",
    page: 'guides/reaching-servers.md#server-identity',
    code: 'brokerRefused',
    recheckMs: UNTIL_CLEARED,
  },

  // A node cannot connect to a server, although the server itself may be healthy.
  nameNotResolved: {
    severity: 'warning',
    subjects: ['server'],
    meaning: "A node cannot resolve the server's host name",
    remedy:
      "Correct the host name, its DNS record or the node's hosts file. A witness node causes this alert only while it is the leader.",
    page: 'guides/reaching-servers.md',
  },
  certificate: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'TLS between a node and the server fails',
    remedy: 'Change the certificate or the setting that the alert names.',
    page: 'guides/reaching-servers.md',
  },
  serverFull: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'The server rejects new connections from a node, because it has too many clients',
    remedy: "Move clients away from the server, or raise `maxclients` and the server's limit of open files.",
    page: 'guides/reaching-servers.md',
  },
  noDescriptor: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'A node has no file descriptor left to connect to the server',
    remedy: "Raise the node's limit of open files.",
    page: 'guides/configuration.md#listeners',
  },
  cannotConnect: {
    severity: 'warning',
    subjects: ['server'],
    meaning: 'A node cannot connect to the server, for a reason that has no alert of its own',
    remedy: 'Fix the cause that the alert names.',
    page: 'guides/reaching-servers.md',
  },
} as const;
