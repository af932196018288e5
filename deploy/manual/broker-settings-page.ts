/** Generates the manual's page of the settings that RocketMQ's brokers need. */

import { type Advice, ALL_ADVICE } from '../../src/core/broker-config/advised.ts';
import { code, pageTitle, table } from './markdown.ts';

const valueText = (value: string | number | boolean): string =>
  value === '' ? 'empty' : code(String(value));

function advisedCell(advice: Advice): string {
  const { name, value, also, when } = advice;
  const isAlternative = ALL_ADVICE.find((other) => other.name === name) !== advice;
  const condition = when?.text ?? (isAlternative ? 'otherwise' : null);
  const values = `${value === null ? 'all nodes, separated by `;`' : valueText(value)}${also ? `, or ${also.text}` : ''}`;
  return condition === null ? values : `*${condition}:* ${values}`;
}

function costCell({ cost, level }: Advice): string {
  const text = typeof cost === 'string' ? cost : `*Lower:* ${cost.lower} *Higher:* ${cost.higher}`;
  return level === 'problem' ? `**Problem.** ${text}` : text;
}

const INTRODUCTION = `These settings are for brokers that pollux fails over. They depend on the release, on [the plug-in](../guides/rocketmq-plug-in.md),
on the number of the set's brokers in each IDC, and on the set's policy. A broker with a fixed role needs only \`namesrvAddr\`.

## Print and check a file

    pollux broker-set config --name-servers '10.1.0.5:9876;10.2.0.5:9876;10.3.0.5:9876' >> broker.conf
    pollux broker-set config broker.conf

Neither command needs a tier. Both assume three brokers in two IDCs with the plug-in, and
[options](commands.md#pollux-broker-set-config) describe other sets. The first command leaves out the settings whose default is right.

The second command reads the file as the broker does: the last line of a key counts, and a space or a comment after a number or
after \`true\` makes the broker ignore that value. It prints the cost of each wrong value, and exits with 1 if it finds a problem.

A broker's IDC is not in its file. Start the broker with \`-Drocketmq.zone=IDC\`, or give the nodes \`addressRanges\`.

## Running brokers
\`pollux doctor\` has the leader read every broker, the slaves too. Its check \`broker settings\` names:

- each wrong value of a broker that pollux fails over, with its cost;
- the settings in which the brokers of one set differ, apart from addresses, paths and numbers of threads;
- each ACL user that a broker lacks, has disabled, or has with another password or with fewer rights than another broker of its set;
- the brokers that it could not read within 7 s, or whose users the nodes' account may not list.

Brokers do not copy users from each other, so a new master refuses a user that was created only at the old one. The plans of
drills, evacuations, returns and \`pollux broker-set elect\` warn of that too, and so does [a standing alert](../guides/rocketmq-failover.md#a-slave-that-is-not-ready). Passwords are compared by their digests, and are neither
kept nor shown. Users of ACL 1.0 are not compared. Rights are compared as they are written, so \`Topic:*\` does not cover \`Topic:orders\`.

\`doctor\` counts the addresses in \`namesrvAddr\` and \`controllerAddr\`, because a broker may know the nodes under other names. It sees the values that a
broker reports. After \`mqadmin updateBrokerConfig\`, a broker reports the new value at once, but the plug-in and several periods need a restart.

If you lower \`minInSyncReplicas\` on a broker to end an outage, the broker keeps that value over restarts. The warning
\`minInSyncLowered\` lasts until the broker has the value of the others again.

## Advised settings
A *problem* can lose messages, stop writes or keep the broker from starting. The other wrong values cost time in a failure.
Periods are in milliseconds.
`;

export const brokerSettingsPage = (): string =>
  [
    pageTitle("Settings of RocketMQ's brokers", 'src/core/broker-config/advised.ts'),
    INTRODUCTION,
    table(
      ['setting', "RocketMQ's default", 'advised', 'cost of a wrong value'],
      ALL_ADVICE.map((advice) => [
        code(advice.name),
        valueText(advice.fallback),
        advisedCell(advice),
        costCell(advice),
      ]),
    ),
  ].join('\n');
