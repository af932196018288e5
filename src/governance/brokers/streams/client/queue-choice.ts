/**
 * Chooses a message's queue among the writable broker groups near the client, by the hash of its key or round robin.
 * Far groups are used only if no near group takes writes. On an ordered topic, every producer maps a key to the same
 * queue, near or far, so the key's messages wait while that queue's group takes no writes.
 */
import type { RouteAnswer, RouteGroup } from '../../../../contract/routes.ts';
import { allowsWrites } from '../../../../core/primitives/permissions.ts';
import { accepted, type Result, refused } from '../../../../core/primitives/refusal.ts';
import { heartbeatGroupRefusal, isHeartbeatGroup } from './heartbeat-groups.ts';

export type QueueChoice = { readonly group: RouteGroup; readonly queue: number };

export type ChoiceInput = {
  readonly route: RouteAnswer;
  readonly key: string | undefined;
  /** The round-robin counter for messages without a key. */
  readonly turn: number;
  /** Groups that failed a moment ago: taken only when there is nothing else. */
  readonly avoided: ReadonlySet<string>;
};

/**
 * Chooses a message's broker group and queue. Refuses with notPermitted, with invalidRequest if only brokers that
 * register by heartbeat could take the message, or with noWritableGroup, which is transient during a failover.
 */
export function chooseQueue({ route, key, turn, avoided }: ChoiceInput): Result<QueueChoice> {
  if (!allowsWrites(route.permission))
    return refused(
      'notPermitted',
      `Topic ${route.topic} has the permission \`${route.permission}\`, so it takes no messages. A stop of its writes sets the permission \`read\` for a while.`,
    );
  if (route.near !== 'prefer' && !route.groups.some((group) => group.near)) {
    return refused(
      'noWritableGroup',
      `Topic ${route.topic} is \`near: ${route.near}\` and this client's IDC is not known.`,
      {
        field: 'idc',
        expected: 'the option `idc`, POLLUX_IDC or the file /etc/pollux/idc',
      },
    );
  }
  if (route.order && key !== undefined) return chooseOrdered(route, key);
  const candidates = avoided.size === 0 ? usualCandidatesOf(route) : candidatesOf(route, avoided);
  const choice = pick(candidates, key === undefined ? turn : hashOf(key));
  if (choice !== null) return accepted(choice);
  const [first] = route.groups;
  if (first !== undefined && route.groups.every(isHeartbeatGroup))
    return { ok: false, refusal: heartbeatGroupRefusal('write to', route.topic, first.group) };
  return refused('noWritableGroup', `No broker group of topic ${route.topic} takes writes now.`);
}

function candidatesOf(route: RouteAnswer, avoided: ReadonlySet<string>): readonly RouteGroup[] {
  const writable = route.groups.filter(
    (group) => group.writable && group.master !== null && group.write !== null && !isHeartbeatGroup(group),
  );
  const near = writable.filter((group) => group.near);
  const tried = (groups: readonly RouteGroup[]) => groups.filter((group) => !avoided.has(group.group));
  return [tried(near), tried(writable), near, writable].find((groups) => groups.length > 0) ?? [];
}

/** A cache of each route's candidate broker groups, valid while no group is avoided because of a recent failure. */
const usualCandidates = new WeakMap<RouteAnswer, readonly RouteGroup[]>();

function usualCandidatesOf(route: RouteAnswer): readonly RouteGroup[] {
  const known = usualCandidates.get(route);
  if (known !== undefined) return known;
  const candidates = candidatesOf(route, new Set());
  usualCandidates.set(route, candidates);
  return candidates;
}

function queueOfKey(route: RouteAnswer, key: string): QueueChoice | null {
  const groups = [...route.groups].sort((left, right) => (left.group < right.group ? -1 : 1));
  return pick(groups, hashOf(key));
}

function chooseOrdered(route: RouteAnswer, key: string): Result<QueueChoice> {
  const choice = queueOfKey(route, key);
  if (choice !== null && isHeartbeatGroup(choice.group))
    return { ok: false, refusal: heartbeatGroupRefusal('write to', route.topic, choice.group.group) };
  if (choice?.group.writable === true) return accepted(choice);
  if (choice === null)
    return refused(
      'noWritableGroup',
      `Ordered topic ${route.topic} takes no writes now, because its queues are changing.`,
    );
  const group = `broker group ${choice.group.group}`;
  return refused(
    'noWritableGroup',
    `Key ${key} of ordered topic ${route.topic} belongs to ${group}, which takes no writes now.`,
  );
}

function pick(groups: readonly RouteGroup[], number: number): QueueChoice | null {
  const total = groups.reduce((sum, group) => sum + group.writeQueues, 0);
  if (total === 0) return null;
  let position = number % total;
  for (const group of groups) {
    if (position < group.writeQueues) return { group, queue: position };
    position -= group.writeQueues;
  }
  return null;
}

/** FNV-1a over UTF-8: quick, and the same in every language that a producer may be written in. */
export function hashOf(key: string): number {
  let hash = 0x811c9dc5;
  for (const byte of Buffer.from(key)) hash = Math.imul(hash ^ byte, 0x01000193);
  return hash >>> 0;
}
