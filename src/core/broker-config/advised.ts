/**
 * The one definition of the settings that pollux advises for a RocketMQ broker. The manual's table, `pollux broker-set config`,
 * the check of running brokers and the tests' brokers all follow from it.
 */

import { sum } from '../primitives/lists.ts';
import { dropsSlaves, type ReleaseNumber } from './releases.ts';
import { NEEDED_DEFAULTS, TIERED_STORE } from './unprotected.ts';

const PLUG_IN_CLASS = 'pollux.rocketmq.LosslessPlugIn';

/** Everything that the advice for one broker depends on. */
export type SetUp = {
  readonly release: ReleaseNumber;
  readonly hasPlugIn: boolean;
  /** The number of the set's brokers in each IDC. */
  readonly brokersByIdc: readonly number[];
  readonly onShortage: 'block' | 'degrade';
  /** The nodes' addresses, or only their number if it is unknown under which names the broker reaches them. */
  readonly nodes: readonly string[] | number;
};

/** A `problem` can lose messages, stop writes or keep the broker from starting. `advice` costs only time. */
export type Level = 'problem' | 'advice';

export type Advice = {
  readonly name: string;
  /** RocketMQ's default. Its type tells how the broker parses the setting. */
  readonly fallback: string | number | boolean;
  /** Of several entries for one setting, the first whose condition holds applies. */
  readonly when?: { readonly text: string; holds(setUp: SetUp): boolean };
  /** Null stands for the addresses of all nodes. */
  readonly value: string | number | boolean | null;
  /** Other values that are right too. */
  readonly also?: { readonly text: string; holds(value: string, setUp: SetUp): boolean };
  /** The line that corrects a wrong value, if it has to keep a part of that value. */
  readonly correct?: (value: string) => string;
  /** `unprinted`: the default is right. `unchecked`: the broker overwrites the value. */
  readonly use?: 'unprinted' | 'unchecked';
  readonly level: Level;
  /** What a wrong value costs, in whole sentences. */
  readonly cost: string | { readonly lower: string; readonly higher: string };
};

/** Splits a list of addresses or of plug-ins. */
export const itemsOf = (value: string, separator: ';' | ','): string[] =>
  value
    .split(separator)
    .map((item) => item.trim())
    .filter((item) => item !== '');

export const namesPlugIn = (value: string): boolean => itemsOf(value, ',').includes(PLUG_IN_CLASS);

/** pollux has only one store plug-in, so any similar name is a misspelling, with which the broker does not start. */
const meansPlugIn = (name: string): boolean => /pollux|lossless/i.test(name);

const otherPlugIns = (value: string): string[] => itemsOf(value, ',').filter((name) => !meansPlugIn(name));

/** The list of a broker that runs pollux's plug-in, and all of these others that it may keep. */
const withPlugInFirst = (value: string): string =>
  [PLUG_IN_CLASS, ...otherPlugIns(value).filter((name) => name !== TIERED_STORE)].join(',');

const WITH_PLUG_IN = { text: 'with the plug-in', holds: ({ hasPlugIn }: SetUp) => hasPlugIn };

/** The largest `minInSyncReplicas` that stops no writes which the set would otherwise take after a loss. */
function affordableMinimum({ brokersByIdc, hasPlugIn, onShortage }: SetUp): number {
  const size = sum(brokersByIdc);
  if (brokersByIdc.length < 2) return size - 1;
  const survivors = size - Math.max(...brokersByIdc);
  // Under `block`, the plug-in lets no master write alone anyway.
  return hasPlugIn && onShortage === 'block' ? Math.max(2, survivors) : survivors;
}

const ROLES: readonly Advice[] = [
  {
    name: 'namesrvAddr',
    fallback: '',
    value: null,
    level: 'advice',
    cost: 'A broker that registers with only some nodes leaves the routes when those are lost. With a stock name server in the list, the nodes cannot detect a diverged log.',
  },
  {
    name: 'controllerAddr',
    fallback: '',
    value: null,
    level: 'problem',
    cost: 'A broker that asks only some nodes gets no role when those are lost. Brokers that ask different controllers get two masters.',
  },
  {
    name: 'enableControllerMode',
    fallback: false,
    value: true,
    level: 'problem',
    cost: 'The broker keeps a fixed role, and takes no part in a failover.',
  },
  {
    name: 'brokerId',
    fallback: 0,
    value: -1,
    use: 'unchecked',
    level: 'advice',
    cost: 'The tier assigns the id, so the value is not checked.',
  },
  {
    name: 'brokerRole',
    fallback: 'ASYNC_MASTER',
    value: 'SLAVE',
    use: 'unchecked',
    level: 'advice',
    cost: 'The tier assigns the role, so the value is not checked.',
  },
  {
    name: 'enableDLegerCommitLog',
    fallback: false,
    value: false,
    use: 'unprinted',
    level: 'problem',
    cost: 'A broker with DLedger does not start in controller mode.',
  },
];

const TOO_HIGH_A_MINIMUM =
  'The set refuses writes after the loss of a broker or an IDC that it could outlive, until a person lowers the value.';

const REPLICATION: readonly Advice[] = [
  {
    name: 'messageStorePlugIn',
    fallback: '',
    when: WITH_PLUG_IN,
    value: PLUG_IN_CLASS,
    also: {
      text: 'other plug-ins after a comma, except for tiered storage',
      holds: (value) => itemsOf(value, ',').join() === withPlugInFirst(value),
    },
    correct: withPlugInFirst,
    level: 'problem',
    cost: 'Without the plug-in, a master that is cut off can acknowledge messages that are then lost. A broker that lists it after another plug-in, or with tiered storage, does not start. Before you remove tiered storage, let consumers read what only that storage has.',
  },
  {
    name: 'messageStorePlugIn',
    fallback: '',
    value: '',
    also: { text: 'other plug-ins', holds: (value) => !itemsOf(value, ',').some(meansPlugIn) },
    correct: (value) => otherPlugIns(value).join(','),
    level: 'problem',
    cost: "A broker that names pollux's plug-in does not start without its jar, or on a release that the plug-in refuses.",
  },
  {
    name: 'allAckInSyncStateSet',
    fallback: false,
    value: true,
    level: 'problem',
    cost: 'The master answers SEND_OK before every broker that could replace it has the message, so a failover can lose that message. A broker with the plug-in does not start.',
  },
  {
    name: 'minInSyncReplicas',
    fallback: 1,
    when: {
      text: 'with the plug-in; in a set of one; in a set of two before 5.4.0 that degrades on shortage',
      holds: ({ hasPlugIn, brokersByIdc, release, onShortage }) =>
        hasPlugIn ||
        sum(brokersByIdc) === 1 ||
        (sum(brokersByIdc) === 2 && !dropsSlaves(release) && onShortage === 'degrade'),
    },
    value: 1,
    also: {
      text: 'up to the number of brokers that outlive the loss of any IDC, and 2 if the plug-in blocks on shortage',
      holds: (value, setUp) => Number(value) <= Math.max(1, affordableMinimum(setUp)),
    },
    level: 'problem',
    cost: TOO_HIGH_A_MINIMUM,
  },
  {
    name: 'minInSyncReplicas',
    fallback: 1,
    value: 2,
    also: {
      text: 'up to the number of brokers that outlive the loss of any IDC',
      holds: (value, setUp) => Number(value) > 2 && Number(value) <= affordableMinimum(setUp),
    },
    level: 'problem',
    cost: {
      lower:
        'A master that has lost its slaves acknowledges messages that no other broker has. From 5.4.0 on, it does so even after it has been replaced.',
      higher: TOO_HIGH_A_MINIMUM,
    },
  },
  {
    name: 'haHousekeepingInterval',
    fallback: 20_000,
    when: {
      text: 'without the plug-in, from 5.4.0 on',
      holds: ({ hasPlugIn, release }) => !hasPlugIn && dropsSlaves(release),
    },
    value: 86_400_000,
    also: { text: 'more', holds: (value) => Number(value) > 86_400_000 },
    level: 'problem',
    cost: 'A master that is cut off closes the silent connections to its slaves after this time, and then acknowledges messages that are lost.',
  },
  {
    name: 'haHousekeepingInterval',
    fallback: 20_000,
    value: 20_000,
    also: { text: 'less', holds: (value) => Number(value) < 20_000 },
    use: 'unprinted',
    level: 'advice',
    cost: 'A slave keeps a dead connection to its master for this long, and replicates nothing meanwhile.',
  },
  ...NEEDED_DEFAULTS.map(
    ({ name, value, harm }): Advice => ({
      name,
      fallback: value,
      when: WITH_PLUG_IN,
      value,
      use: 'unprinted',
      level: 'problem',
      cost: `The broker does not start. ${harm}`,
    }),
  ),
];

/** Shorter than RocketMQ's defaults, with which brokers learn the nodes' decisions several seconds later. */
export const PERIODS: readonly Advice[] = [
  {
    name: 'controllerHeartBeatTimeoutMills',
    fallback: 10_000,
    value: 3_000,
    level: 'advice',
    cost: {
      lower: 'The nodes take it as the detection time, so a short pause of the master causes a failover.',
      higher:
        'Until the nodes have measured its heartbeats, they suspect a silent master only after this time.',
    },
  },
  {
    name: 'haMaxTimeSlaveNotCatchup',
    fallback: 15_000,
    value: 3_000,
    level: 'advice',
    cost: {
      lower: 'The master drops a healthy slave after a short pause.',
      higher: 'The master waits this long before it asks to drop a slave that keeps its sends waiting.',
    },
  },
  {
    name: 'haSendHeartbeatInterval',
    fallback: 5_000,
    value: 1_000,
    also: { text: 'less', holds: (value) => Number(value) < 1_000 },
    level: 'advice',
    cost: 'An idle slave reports so rarely that its master can take it for lagging, and drop it.',
  },
  {
    name: 'checkSyncStateSetPeriod',
    fallback: 5_000,
    value: 1_000,
    also: { text: 'less', holds: (value) => Number(value) < 1_000 },
    level: 'advice',
    cost: 'The master notices a lagging slave up to this much later, and sends wait meanwhile.',
  },
  {
    name: 'syncBrokerMetadataPeriod',
    fallback: 5_000,
    value: 1_000,
    also: { text: 'less', holds: (value) => Number(value) < 1_000 },
    level: 'advice',
    cost: 'A broker that the nodes cannot reach learns its new role only within this time, and an old master within twice that.',
  },
  {
    name: 'syncControllerMetadataPeriod',
    fallback: 10_000,
    value: 2_000,
    also: { text: 'less', holds: (value) => Number(value) < 2_000 },
    level: 'advice',
    cost: 'A broker keeps asking a lost node for up to this long before it turns to another.',
  },
  {
    name: 'registerNameServerPeriod',
    fallback: 30_000,
    value: 10_000,
    also: { text: 'less, which RocketMQ raises to that', holds: (value) => Number(value) < 10_000 },
    level: 'advice',
    cost: 'If a registration is lost, the routes stay outdated for up to this long.',
  },
  {
    name: 'registerBrokerTimeoutMills',
    fallback: 24_000,
    value: 3_000,
    level: 'advice',
    cost: {
      lower: 'A registration of many topics can time out.',
      higher:
        'A registration waits this long for a lost node, and the broker cannot finish a change of its role meanwhile. Keep a higher value only if a registration of all your topics needs it.',
    },
  },
  {
    name: 'connectTimeoutMillis',
    fallback: 3_000,
    value: 1_000,
    level: 'advice',
    cost: {
      lower: 'A connection to a distant or busy node can time out.',
      higher: 'Each attempt to reach a lost node takes this long, which delays a change of the role.',
    },
  },
];

export const ALL_ADVICE: readonly Advice[] = [...ROLES, ...REPLICATION, ...PERIODS];

/** The entries that apply to a broker, one for each setting. */
export function adviceFor(setUp: SetUp): Advice[] {
  const holding = ALL_ADVICE.filter(({ when }) => when?.holds(setUp) ?? true);
  return holding.filter((advice) => holding.find(({ name }) => name === advice.name) === advice);
}

/** The advised value as `broker.conf` spells it. Null for the nodes' addresses if they are unknown. */
export function advisedText({ value }: Advice, { nodes }: SetUp): string | null {
  if (value !== null) return String(value);
  return typeof nodes === 'number' ? null : nodes.join(';');
}

/** The lines that a broker's file needs, by the name of the setting. */
export const advisedLines = (setUp: SetUp): Map<string, string | null> =>
  new Map(
    adviceFor(setUp)
      .filter(({ use }) => use !== 'unprinted')
      .map((advice) => [advice.name, advisedText(advice, setUp)]),
  );
