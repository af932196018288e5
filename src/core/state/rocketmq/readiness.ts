/**
 * What a broker lacks to serve clients as the master, although it may have every message. RocketMQ replicates only the log
 * at once, and ACL users only with the plug-in. The standing alert, `what-if`, the plans and the order of an election all use
 * this list.
 */

import { countedLockoutText, type Lockout } from '../../broker-config/acl.ts';
import { shellWord } from '../../primitives/command-line.ts';
import { firstNames } from '../../primitives/lists.ts';
import { masterBrokerOf } from './broker-set-queries.ts';
import type { Broker, BrokerSet, LackedNames } from './broker-set-state.ts';

export type ReadinessGap = {
  readonly kind: 'users' | 'acl' | 'topics' | 'groups' | 'disk' | 'plugIn' | 'outdatedPlugIn' | 'unread';
  /** Completes a sentence about the broker, as in "lacks 1 ACL user". Readers and chats see it, so it names no user. */
  readonly finding: string;
  /** Whole sentences. */
  readonly remedy: string;
};

/**
 * 3: whole applications would be refused. 2: some sends or pulls would fail. 1: the broker would serve all clients at first, but
 * with less protection, little room, or unseen by the nodes.
 */
const WEIGHTS: Readonly<Record<ReadinessGap['kind'], number>> = {
  users: 3,
  acl: 3,
  topics: 2,
  groups: 2,
  disk: 1,
  plugIn: 1,
  outdatedPlugIn: 1,
  unread: 1,
};

/** 0 for a broker that is ready. Of two members, an election prefers the one with the lower number. */
export const unreadinessOf = (gaps: readonly ReadinessGap[]): number =>
  Math.max(0, ...gaps.map(({ kind }) => WEIGHTS[kind]));

/** The gap for which the broker, as the master, would turn applications away. */
export const lockoutGapIn = (gaps: readonly ReadinessGap[]): ReadinessGap | undefined =>
  gaps.find(({ kind }) => kind === 'users' || kind === 'acl');

export const findingsText = (gaps: readonly ReadinessGap[]): string =>
  gaps.map(({ finding }) => finding).join(', and ');

/** A broker that has the users which `broker` lacks. The master comes first, because it is known to run. */
function sourceOfUsers(set: BrokerSet, broker: Broker): Broker | undefined {
  const master = masterBrokerOf(set);
  return [...(master === null ? [] : [master]), ...set.brokers.values()].find(
    ({ id, address, gaps }) => id !== broker.id && address !== '' && gaps?.lockouts === undefined,
  );
}

const WHO_NAMES_USERS = "'pollux doctor' names the users to admins, and to operators without a scope.";

function usersGap(set: BrokerSet, broker: Broker, lockouts: readonly Lockout[]): ReadinessGap {
  const finding = countedLockoutText(lockouts) ?? '';
  const to = shellWord(broker.address);
  const byHand = `mqadmin createUser -b ${to} and mqadmin createAcl -b ${to}`;
  const source = sourceOfUsers(set, broker);
  if (source === undefined)
    return { kind: 'users', finding, remedy: `Create those users with ${byHand}. ${WHO_NAMES_USERS}` };
  const ends = `-f ${shellWord(source.address)} -t ${to}`;
  const copy = `Copy the users with 'mqadmin copyUser ${ends}', and their rights with 'mqadmin copyAcl ${ends}'.`;
  const ifDown =
    broker.id === set.master
      ? ` If broker ${source.id} is down, start it first, or create them with ${byHand}.`
      : '';
  const ifCopies =
    broker.id !== set.master && broker.hasPlugIn && masterBrokerOf(set)?.hasPlugIn
      ? " The current plug-in copies the master's users by itself, so also read this slave's broker.log."
      : '';
  return { kind: 'users', finding, remedy: `${copy}${ifDown}${ifCopies} ${WHO_NAMES_USERS}` };
}

const lackedText = (what: string, { count, named }: LackedNames): string =>
  `has not copied the ${what}${count === 1 ? '' : 's'} ${firstNames(named, named.length, count)}`;

const COPY_REMEDY =
  "A slave copies topics and groups by itself, so open the master's client port to it, check its innerClientAuthenticationCredentials, and read its broker.log.";

function recordedGapsOf(set: BrokerSet, broker: Broker): ReadinessGap[] {
  const { lockouts, hasAclAlone, topics, groups, diskPercent, unread } = broker.gaps ?? {};
  const gaps: ReadinessGap[] = [];
  if (lockouts !== undefined) gaps.push(usersGap(set, broker, lockouts));
  if (hasAclAlone)
    gaps.push({
      kind: 'acl',
      finding: 'has ACL, unlike the master',
      remedy: 'Give every client an account, and turn ACL on at all brokers of the set.',
    });
  if (topics !== undefined)
    gaps.push({ kind: 'topics', finding: lackedText('topic', topics), remedy: COPY_REMEDY });
  if (groups !== undefined)
    gaps.push({ kind: 'groups', finding: lackedText('consumer group', groups), remedy: COPY_REMEDY });
  if (diskPercent !== undefined)
    gaps.push({
      kind: 'disk',
      finding: `has used ${diskPercent}% of its disk`,
      remedy:
        'Free space on that disk. By default, a broker deletes unread messages from 85% on, and refuses sends from 90% on.',
    });
  if (unread !== undefined)
    gaps.push({ kind: 'unread', finding: 'could not be compared with the master', remedy: unread });
  return gaps;
}

/** `hasOutdatedPlugIn` comes from the broker's heartbeats. */
export function readinessGapsOf(set: BrokerSet, broker: Broker, hasOutdatedPlugIn: boolean): ReadinessGap[] {
  const gaps = recordedGapsOf(set, broker);
  if (
    !broker.hasPlugIn &&
    [...set.brokers.values()].some(({ address, hasPlugIn }) => address !== '' && hasPlugIn)
  )
    gaps.push({
      kind: 'plugIn',
      finding: "lacks pollux's plug-in, unlike other brokers of the set",
      remedy: "Install the plug-in there; 'pollux broker-set config broker.conf' checks that broker's file.",
    });
  if (hasOutdatedPlugIn)
    gaps.push({
      kind: 'outdatedPlugIn',
      finding: 'runs the plug-in of pollux 0.5.0',
      remedy: 'Replace its jar pollux-rocketmq-broker, and restart it.',
    });
  return gaps;
}
