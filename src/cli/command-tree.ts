/**
 * Where each command stands in `pollux --help`. A command's module declares its arguments, options and body, and is
 * loaded only when a command line needs it.
 */

import type { Command } from 'commander';
import { APPLICATIONS_HEADING } from './help.ts';
import type { AnyCommand, Complete, Register } from './register.ts';

type Entry = {
  readonly name: string;
  readonly description: string;
  /** Loads the module that gives the command its body, or the subcommands that are not in `children`. */
  readonly load?: () => Promise<Complete>;
  /** Subcommands that are loaded separately. */
  readonly children?: readonly Entry[];
};

const GROUP: Entry = {
  name: 'group',
  description: 'manage broker groups (a Redis master and its slaves), and move their masters',
  load: async () => (await import('./commands/group.ts')).group,
  children: [
    {
      name: 'switchover',
      description:
        "make a slave the new master in a planned handover that loses no writes; try --plan first (for RocketMQ, see 'broker-set elect')",
      load: async () => (await import('./commands/master-moves.ts')).switchover,
    },
    {
      name: 'failover',
      description: 'force a failover; if acknowledged writes might be lost, the command needs --unsafe',
      load: async () => (await import('./commands/master-moves.ts')).failover,
    },
    {
      name: 'acknowledge',
      description:
        "acknowledge an automatic failover: end the group's cool-down, and clear the alert about Redis users that the new master lacks",
      load: async () => (await import('./commands/master-moves.ts')).acknowledge,
    },
    {
      name: 'tail',
      description: 'inspect the writes of old masters that the present master lacks',
      load: async () => (await import('./commands/tail.ts')).tail,
    },
    {
      name: 'reader',
      description: 'manage accounts for external replicas, backup tools and metrics exporters',
      load: async () => (await import('./commands/reader.ts')).reader,
    },
    {
      name: 'password',
      description: 'change the password of a Redis user on all servers of a group',
      load: async () => (await import('./commands/password.ts')).password,
    },
  ],
};

const SERVER: Entry = {
  name: 'server',
  description: 'add, replace, drain or remove one Redis server of a group',
  load: async () => (await import('./commands/server.ts')).server,
  children: [
    {
      name: 'resync',
      description:
        "OVERWRITE a detached server with the master's data, and make it a slave again; it loses the writes that the master lacks",
      load: async () => (await import('./commands/server-resync.ts')).serverResync,
    },
  ],
};

const TOPIC: Entry = {
  name: 'topic',
  description: 'manage topics and their queues; show routes, clients, retention and dead letters',
  load: async () => (await import('./commands/topic.ts')).topic,
  children: [
    {
      name: 'send',
      description: 'send a message to a topic, or send each line of standard input as a message',
      load: async () => (await import('./commands/send-and-tail.ts')).send,
    },
    {
      name: 'tail',
      description:
        "print a topic's newest messages, and keep printing new ones; this moves no consumer group's position",
      load: async () => (await import('./commands/send-and-tail.ts')).tail,
    },
    {
      name: 'route',
      description: 'show where a client writes and reads a topic, nearest brokers first',
      load: async () => (await import('./commands/route.ts')).route,
    },
    {
      name: 'plan-allocation',
      description:
        'predict which consumer would read which queues, also if consumers joined or left; this changes nothing',
      load: async () => (await import('./commands/allocation.ts')).planAllocation,
    },
    {
      name: 'clients',
      description: 'list the connected producers and consumers, and the queues that they read',
      load: async () => (await import('./commands/clients.ts')).clients,
    },
    {
      name: 'retention',
      description:
        "show what each topic holds, and which consumer group keeps old messages from being trimmed (for backlogs, see 'flows')",
      load: async () => (await import('./commands/backlog.ts')).backlog,
    },
    {
      name: 'dead-letters',
      description: 'inspect, resend or drop messages that a consumer group failed to handle',
      load: async () => (await import('./commands/dead-letters.ts')).deadLetters,
    },
    {
      name: 'stop-writes',
      description: 'make a topic read-only for a limited time',
      load: async () => (await import('./commands/write-stops.ts')).stopWrites,
    },
    {
      name: 'resume-writes',
      description: "make a topic writable again before the time given to 'stop-writes' has passed",
      load: async () => (await import('./commands/write-stops.ts')).resumeWrites,
    },
  ],
};

const IDC: Entry = {
  name: 'idc',
  description: 'move all masters out of a datacentre (IDC) or back into it; declare its capacity',
  children: [
    {
      name: 'evacuate',
      description: 'move all masters out of an IDC, group by group, without losing writes; try --plan first',
      load: async () => (await import('./commands/site-moves.ts')).evacuate,
    },
    {
      name: 'return',
      description:
        'allow masters in an evacuated IDC again, and move them back without losing writes; try --plan first',
      load: async () => (await import('./commands/site-moves.ts')).returnTo,
    },
    {
      name: 'return-rule',
      description: 'set the preferred IDC of masters, and whether they return to it automatically',
      load: async () => (await import('./commands/site-moves.ts')).returnRule,
    },
    {
      name: 'capacity',
      description:
        "show the write load of each IDC, or declare the write capacity that 'what-if' assumes for an IDC",
      load: async () => (await import('./commands/what-if.ts')).capacity,
    },
  ],
};

const TIER: Entry = {
  name: 'tier',
  description: 'back up, restore or upgrade the pollux nodes; manage tokens',
  children: [
    {
      name: 'backup',
      description: "write the tier's state (groups, topics, settings; no Redis data) to a file",
      load: async () => (await import('./commands/backup.ts')).backup,
    },
    {
      name: 'restore',
      description: 'restore a backup into this tier or a new one; without --apply, only show the plan',
      load: async () => (await import('./commands/backup.ts')).restore,
    },
    {
      name: 'resume',
      description: 'let a tier work again that has stopped for a recovery or restore which was given up',
      load: async () => (await import('./commands/tier-resume.ts')).tierResume,
    },
    {
      name: 'upgrade',
      description: 'show which release each node runs, and the next step of an upgrade',
      load: async () => (await import('./commands/upgrade.ts')).upgrade,
    },
    {
      name: 'token',
      description: 'add, list, rotate or revoke access tokens; each token has a role',
      load: async () => (await import('./commands/token.ts')).token,
    },
  ],
};

/** The sections of `pollux --help`, in order. */
const SECTIONS: Readonly<Record<string, readonly Entry[]>> = {
  'Inspect (changes nothing):': [
    {
      name: 'status',
      description: 'show the health of nodes, groups and servers, with drills and alerts',
      load: async () => (await import('./commands/status.ts')).status,
    },
    {
      name: 'alerts',
      description: 'list the active alerts, or explain one',
      load: async () => (await import('./commands/alerts.ts')).alerts,
    },
    {
      name: 'doctor',
      description: 'check clocks, disks, open files, reachability and broker settings; say what to change',
      load: async () => (await import('./commands/doctor.ts')).doctor,
    },
    {
      name: 'history',
      description:
        "show past failovers of broker groups, and operators' changes (for RocketMQ's elections, see 'broker-set history')",
      load: async () => (await import('./commands/history.ts')).history,
    },
    {
      name: 'flows',
      description:
        'show the backlogs of consumer groups, their causes, and when each group will have caught up',
      load: async () => (await import('./commands/flows.ts')).flows,
    },
    {
      name: 'inspect',
      description:
        "write the weekly report for the owners of applications, or show the brokers' current latency and load",
      load: async () => (await import('./commands/inspect.ts')).inspect,
      children: [
        {
          name: 'now',
          description:
            'show how long the probe messages from each IDC take, and the current load of the brokers',
          load: async () => (await import('./commands/inspect-now.ts')).inspectNow,
        },
      ],
    },
    {
      name: 'what-if',
      description: 'predict what would happen if an IDC, a node, a server or a network link failed now',
      load: async () => (await import('./commands/what-if.ts')).whatIf,
    },
  ],
  'Brokers and failover:': [
    GROUP,
    SERVER,
    {
      name: 'broker-set',
      description: 'manage RocketMQ broker sets (the brokers that share a brokerName)',
      load: async () => (await import('./commands/broker-set.ts')).brokerSet,
    },
    {
      name: 'external-cluster',
      description:
        'declare Kafka clusters and RocketMQ proxies, so that they can hold topics that the SDK uses',
      load: async () => (await import('./commands/external-cluster.ts')).externalCluster,
    },
    {
      name: 'lane',
      description:
        'reserve broker groups for core applications (classes S1 and S2), or for all other applications',
      load: async () => (await import('./commands/lane.ts')).lane,
    },
    IDC,
    {
      name: 'drill',
      description: 'rehearse the loss of an IDC, now or on a schedule, and get a report',
      load: async () => (await import('./commands/drill.ts')).drill,
    },
    {
      name: 'automation',
      description: 'pause or resume automatic failover',
      load: async () => (await import('./commands/automation.ts')).automation,
    },
  ],
  'Topics and messages:': [
    TOPIC,
    {
      name: 'consumer-group',
      description: 'declare, configure, pause or rewind consumer groups',
      load: async () => (await import('./commands/consumer-group.ts')).consumerGroup,
    },
    {
      name: 'message',
      description:
        'find a message and show whether it was consumed; send it again, or cancel a delayed message',
      load: async () => (await import('./commands/message.ts')).message,
    },
    {
      name: 'archive',
      description: 'keep the messages of topics in a folder or an S3 bucket; replay or erase them',
      load: async () => (await import('./commands/archive.ts')).archive,
    },
  ],
  [APPLICATIONS_HEADING]: [
    {
      name: 'apply',
      description:
        'create or update an application from its file, with its topics and consumer groups; try --plan first',
      load: async () => (await import('./commands/apply.ts')).apply,
    },
    {
      name: 'application',
      description:
        'list, show, export or remove applications; find topics and consumer groups that have no owner',
      load: async () => (await import('./commands/application.ts')).application,
    },
    {
      name: 'service',
      description:
        "show a service's hosts, calls and addresses; change its rate limits (flow rules) and circuit breakers",
      load: async () => (await import('./commands/service.ts')).service,
    },
    {
      name: 'silence',
      description: "stop the notifications about an application's alerts for a limited time",
      load: async () => (await import('./commands/silence.ts')).silence,
    },
  ],
  'pollux itself:': [
    {
      name: 'init',
      description: 'write the configuration, secrets, certificates and systemd unit for each of three hosts',
      load: async () => (await import('./commands/init.ts')).init,
    },
    {
      name: 'secure',
      description: "make or renew a node's certificate, and switch TLS, tokens and grants on",
      load: async () => (await import('./commands/secure.ts')).secure,
    },
    {
      name: 'member',
      description: 'list, add, remove or replace the pollux nodes; recover from the loss of their majority',
      load: async () => (await import('./commands/member.ts')).member,
    },
    TIER,
  ],
};

/** Tells whether the command line contains a word. A false positive only loads a module needlessly. */
type IsNamed = (word: string) => boolean;

async function complete(command: Command, entry: Entry, isNamed: IsNamed, register: Register): Promise<void> {
  (await entry.load?.())?.(command, register);
  const children = (entry.children ?? []).map((child) => ({
    child,
    subcommand: command.command(child.name).description(child.description),
  }));
  // Without a subcommand, the help of `command` is printed. It shows every child's arguments, so all are loaded.
  const isTyped = (one: AnyCommand): boolean => isNamed(one.name());
  const showsHelp = !command.commands.some(isTyped);
  for (const { child, subcommand } of children)
    if (showsHelp || isTyped(subcommand)) await complete(subcommand, child, isNamed, register);
}

/**
 * Adds all commands to `program`. Commands that were not typed on the command line get only a name and a description.
 */
export async function addCommands(program: AnyCommand, isNamed: IsNamed, register: Register): Promise<void> {
  for (const [heading, entries] of Object.entries(SECTIONS)) {
    program.commandsGroup(heading);
    for (const entry of entries) {
      const command = program.command(entry.name).description(entry.description);
      if (isNamed(entry.name)) await complete(command, entry, isNamed, register);
    }
  }
}
