/**
 * The dozen commands with which each kind of user starts. `pollux --help` names them, `pollux help redis` explains
 * them, and the start pages of the manual end with them.
 */

export type HelpAudience = {
  /** The word after `pollux help`. */
  readonly name: string;
  readonly title: string;
  readonly startPage: string;
  readonly commands: readonly (readonly [spelling: string, purpose: string])[];
};

const HEALTH = [
  ['status', 'see whether nodes and brokers are healthy'],
  ['alerts', 'list what is wrong, and what to do about it'],
] as const;

const DATACENTRES = [
  ['idc evacuate', 'move all masters out of a datacentre'],
  ['idc return', 'move the masters back'],
  ['drill rotation', 'rehearse the loss of each datacentre'],
] as const;

const FLOWS = ['flows', 'see which consumer groups are behind, and why'] as const;

export const AUDIENCES: readonly HelpAudience[] = [
  {
    name: 'redis',
    title: 'You run Redis',
    startPage: 'docs/start/sentinel.md',
    commands: [
      ...HEALTH,
      ['group adopt', 'take masters over from Redis Sentinel'],
      ['group add', 'manage a master and slaves that have no Sentinel'],
      ['group show', "see a group's master and slaves"],
      ['group switchover', 'move a master without losing a write'],
      ['group failover', 'force a failover that pollux did not make'],
      ['server replace', 'replace a slave with a new server'],
      ['history list', 'list the past failovers'],
      ...DATACENTRES,
    ],
  },
  {
    name: 'rocketmq',
    title: 'You run RocketMQ',
    startPage: 'docs/start/rocketmq.md',
    commands: [
      ...HEALTH,
      ['doctor', "check the hosts and the brokers' settings"],
      ['broker-set config', 'print or check the lines of broker.conf'],
      ['broker-set show', "see a broker set's master and slaves"],
      ['broker-set elect', 'make another broker the master'],
      ['topic add', 'create a topic on broker sets'],
      ['group drain', 'move all topics off a broker set, to retire it'],
      FLOWS,
      ...DATACENTRES,
    ],
  },
  {
    name: 'applications',
    title: 'You write applications',
    startPage: 'docs/start/applications.md',
    commands: [
      ['dev', 'run pollux and Redis on your own machine'],
      ['apply', 'declare topics and consumer groups from a file'],
      ['application show', "see your application's health and alerts"],
      ['topic send', 'send a message'],
      ['topic tail', "watch a topic's messages"],
      ['topic clients', 'list the connected producers and consumers'],
      FLOWS,
      ['message find', 'find a message, and see whether it was consumed'],
      ['topic dead-letters', 'inspect or resend messages that failed'],
      ['consumer-group pause', 'stop consumers from reading'],
      ['consumer-group resume', 'let them read again'],
      ['consumer-group rewind', 'have messages delivered again'],
    ],
  },
];
