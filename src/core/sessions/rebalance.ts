/**
 * Assigns the queues of a consumer group's topics to its members. A queue goes to a subscriber in its own IDC, or to
 * any subscriber if that IDC has none. A queue stays with its owner unless nearness or an even load requires a move.
 */
import { must } from '../primitives/assert.ts';
import { type ClusterName, memberId, siteName, topicName } from '../primitives/identifiers.ts';
import { byText } from '../primitives/lists.ts';
import { type AllocatableQueue, allocateByIdc, pushTo, queuesToAllocate } from '../routing/allocate.ts';
import { findTopic } from '../state/queries.ts';
import type { MetadataState } from '../state/state.ts';
import {
  ALLOCATION_RULE,
  type Queue,
  type QueueSet,
  queueKey,
  queuesIn,
} from '../streams/session-messages.ts';
import { SESSION_LIMITS } from './limits.ts';

export type RebalanceMember = {
  /** The member's id, unique in the consumer group. It breaks ties. */
  readonly id: string;
  readonly idc: string | null;
  readonly topics: readonly string[];
  readonly allocationRule: number;
  readonly hasSession: boolean;
  /** The member's queues before this rebalance. If two members list the same queue, it counts for the earlier one. */
  readonly previous: readonly QueueSet[];
};

type Assignee = { readonly member: RebalanceMember; readonly position: number; load: number };

type QueueSlot = AllocatableQueue & {
  readonly topic: string;
  readonly previous: Assignee | null;
  owner: Assignee | null;
};

/** Queues, and the members among which they are shared. */
type Pool = { readonly slots: QueueSlot[]; readonly assignees: readonly Assignee[] };

export type Rebalance = {
  readonly allocationRule: number;
  /** The assigned queues, by member id. A member without queues has no entry. */
  readonly shares: ReadonlyMap<string, readonly Queue[]>;
  /** The number of queues that were taken from a member that is still there. */
  readonly moved: number;
  /** The number of queues without a reader, because their topic is `near: strict` and their IDC has no subscriber. */
  readonly unread: number;
  readonly topicsOverLimit: ReadonlySet<string>;
  /** The number of queues and subscriptions processed, by which the registry paces rebalances. */
  readonly work: number;
};

/**
 * Computes the assignment, by the newest allocation rule that all members know. `excluded` holds the keys of queues
 * that are not to be assigned.
 */
export function rebalance(
  state: MetadataState,
  cluster: ClusterName,
  members: readonly RebalanceMember[],
  excluded: ReadonlySet<string> = new Set(),
): Rebalance {
  const { subscribers, previous, subscriptions } = indexMembers(members);
  const all: QueueSlot[] = [];
  const pools: Pool[] = [];
  const topicsOverLimit = new Set<string>();
  for (const name of [...subscribers.keys()].sort()) {
    const topic = findTopic(state, cluster, topicName(name));
    if (topic === null) continue;
    if (all.length >= SESSION_LIMITS.queuesPerGroup) {
      topicsOverLimit.add(name);
      continue;
    }
    const pool: Pool = { slots: [], assignees: subscribers.get(name) ?? [] };
    for (const { group, queue, idc } of queuesToAllocate(state, topic)) {
      const key = queueKey({ topic: name, group, queue });
      if (!excluded.has(key))
        pool.slots.push({ topic: name, group, queue, idc, previous: previous.get(key) ?? null, owner: null });
    }
    all.push(...pool.slots);
    // The route of a `near: strict` topic shows another IDC's queues only to clients with an unknown IDC, so only those
    // can take them.
    if (topic.near === 'strict') pools.push(...splitByIdc(pool, inIdc(pool.assignees, null)));
    else pools.push(pool);
  }
  const allocationRule = members.reduce(
    (rule, member) => Math.min(rule, member.allocationRule),
    ALLOCATION_RULE,
  );
  if (allocationRule === 1) for (const pool of pools) assignOneTopic(pool);
  else assignAllTopics(pools);

  const shares = new Map<string, Queue[]>();
  for (const slot of all) if (slot.owner !== null) pushTo(shares, slot.owner.member.id, slot);
  return {
    allocationRule,
    shares,
    moved: all.filter((slot) => slot.previous !== null && slot.previous !== slot.owner).length,
    unread: all.filter(({ owner }) => owner === null).length,
    topicsOverLimit,
    work: Math.max(all.length, previous.size) + subscriptions,
  };
}

function indexMembers(members: readonly RebalanceMember[]) {
  const assignees = members.map((member, position): Assignee => ({ member, position, load: 0 }));
  const previous = new Map<string, Assignee>();
  for (const one of assignees) {
    for (const queue of queuesIn(one.member.previous)) {
      const key = queueKey(queue);
      if (!previous.has(key)) previous.set(key, one);
    }
  }
  const subscribers = new Map<string, Assignee[]>();
  let subscriptions = 0;
  for (const one of assignees.sort(byText((one) => one.member.id))) {
    for (const topic of one.member.topics) pushTo(subscribers, topic, one);
    subscriptions += one.member.topics.length;
  }
  return { subscribers, previous, subscriptions };
}

const inIdc = (assignees: readonly Assignee[], idc: string | null): Assignee[] =>
  assignees.filter(({ member }) => member.idc === idc);

/** Splits a pool by the queues' IDC. `others` get the queues of an IDC that has no members. */
function splitByIdc({ slots, assignees }: Pool, others: readonly Assignee[]): Pool[] {
  const byIdc = new Map<string | null, QueueSlot[]>();
  for (const slot of slots) pushTo(byIdc, slot.idc, slot);
  return [...byIdc]
    .map(([idc, own]) => {
      const near = idc === null ? [] : inIdc(assignees, idc);
      return { slots: own, assignees: near.length > 0 ? near : others };
    })
    .filter((pool) => pool.assignees.length > 0);
}

/**
 * Rule 1: each topic is assigned separately. Members without a session cannot tell a new leader what they read. So
 * their queues are assigned among them a second time, ignoring previous owners, which gives the same result on every
 * leader.
 */
function assignOneTopic(pool: Pool): void {
  const owned = new Map<string, QueueSlot[]>();
  for (const slot of pool.slots) if (slot.previous !== null) pushTo(owned, slot.previous.member.id, slot);
  allocate(pool, owned);
  const slots = pool.slots.filter(({ owner }) => owner?.member.hasSession === false);
  allocate({ slots, assignees: pool.assignees.filter(({ member }) => !member.hasSession) }, new Map());
}

function allocate({ slots, assignees }: Pool, owned: ReadonlyMap<string, readonly QueueSlot[]>): void {
  const { assignments } = allocateByIdc({
    queues: slots,
    members: assignees.map(({ member: { id, idc } }) => ({
      member: memberId(id),
      idc: idc === null ? null : siteName(idc),
    })),
    previous: {
      assignments: [...owned].map(([id, queues]) => ({ member: memberId(id), queues })),
      unowned: [],
    },
  });
  const assigneeOf = new Map(assignees.map((one) => [one.member.id, one]));
  const slotOf = new Map(slots.map((slot) => [`${slot.group}/${slot.queue}`, slot]));
  for (const { member, queues } of assignments) {
    for (const { group, queue } of queues)
      must(slotOf.get(`${group}/${queue}`), 'only these queues are assigned').owner =
        assigneeOf.get(member) ?? null;
  }
}

/**
 * The maximum number of passes that even out the load. One is enough unless pools share members, which happens when
 * subscriptions differ.
 */
const EVENING_PASSES = 16;

/**
 * Allocation rule 2: assigns all topics together. Members that may read the same queues differ by at most one queue in
 * total.
 */
function assignAllTopics(topics: readonly Pool[]): void {
  const byAssignees = new Map<string, Pool>();
  for (const pool of topics.flatMap((topic) => splitByIdc(topic, topic.assignees))) {
    const key = pool.assignees.map(({ position }) => position).join();
    const same = byAssignees.get(key);
    if (same === undefined) byAssignees.set(key, pool);
    else same.slots.push(...pool.slots);
  }
  // Assign the pools with the fewest members first.
  const pools = [...byAssignees.values()].sort(
    (left, right) => left.assignees.length - right.assignees.length,
  );
  for (const { slots, assignees } of pools) {
    const present = new Set(assignees);
    for (const slot of slots)
      if (slot.previous !== null && present.has(slot.previous)) give(slot, slot.previous);
  }
  for (const { slots, assignees } of pools) {
    const takers = inTurn(assignees, ({ load }) => load);
    for (const slot of slots) if (slot.owner === null) give(slot, takers.next().value.assignee);
  }
  for (let pass = 0; pass < EVENING_PASSES; pass += 1) if (!pools.map(evenOut).includes(true)) return;
}

function give(slot: QueueSlot, taker: Assignee): void {
  if (slot.owner !== null) slot.owner.load -= 1;
  slot.owner = taker;
  taker.load += 1;
}

/** Endlessly yields the assignee with the lowest level. Each turn raises that assignee's level by one. */
function* inTurn(
  assignees: readonly Assignee[],
  levelOf: (assignee: Assignee) => number,
): Generator<{ readonly assignee: Assignee; readonly level: number }, never> {
  const sorted = assignees
    .map((one) => ({ one, from: levelOf(one) }))
    .sort((left, right) => left.from - right.from);
  for (let level = must(sorted[0], 'a pool has members').from; ; level += 1) {
    for (const { one, from } of sorted) {
      if (from > level) break;
      yield { assignee: one, level };
    }
  }
}

/** A member's queues in one pool, by topic. */
type Holding = Map<string, QueueSlot[]>;

/** Moves queues from the members with the most to those with the fewest. Returns true if any moved. */
function evenOut({ slots, assignees }: Pool): boolean {
  const holdings = new Map(assignees.map((one): [Assignee | null, Holding] => [one, new Map()]));
  const holdingOf = (one: Assignee | null): Holding =>
    must(holdings.get(one), 'a member of its pool owns each queue');
  for (const slot of slots) pushTo(holdingOf(slot.owner), slot.topic, slot);
  const takers = inTurn(assignees, ({ load }) => load);
  let taker = takers.next().value;
  let moved = 0;
  const owners = assignees.filter((one) => holdingOf(one).size > 0);
  for (const giver of inTurn(owners, ({ load }) => -load)) {
    if (-giver.level - taker.level < 2 || moved === slots.length) break;
    const slot = takeSurplus(holdingOf(giver.assignee), holdingOf(taker.assignee));
    if (slot === undefined) continue;
    give(slot, taker.assignee);
    pushTo(holdingOf(taker.assignee), slot.topic, slot);
    taker = takers.next().value;
    moved += 1;
  }
  return moved > 0;
}

/**
 * The maximum number of topics that are compared to choose one queue to move. Later moves compare the remaining topics.
 */
const TOPICS_COMPARED = 16;

/** Takes a queue of the topic in which the giver has the largest lead over the taker, so that each topic gets spread too. */
function takeSurplus(giver: Holding, taker: Holding): QueueSlot | undefined {
  let best: { readonly slots: QueueSlot[]; readonly lead: number } | undefined;
  let compared = 0;
  for (const [topic, slots] of giver) {
    const lead = slots.length - (taker.get(topic)?.length ?? 0);
    if (best === undefined || lead > best.lead) best = { slots, lead };
    compared += 1;
    if (compared === TOPICS_COMPARED) break;
  }
  const slot = best?.slots.pop();
  if (best === undefined || slot === undefined) return undefined;
  giver.delete(slot.topic);
  if (best.slots.length > 0) giver.set(slot.topic, best.slots);
  return slot;
}
