/**
 * Deals the queues of a consumer group's topics to its members. A queue goes to a subscriber of its own IDC, or to any
 * subscriber where that IDC has none. It stays with its owner unless nearness or evenness needs it elsewhere.
 */
import { must } from '../primitives/assert.ts';
import { type ClusterName, memberId, siteName, topicName } from '../primitives/identifiers.ts';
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

export type Member = {
  /** Unique in the group. It breaks ties. */
  readonly id: string;
  readonly idc: string | null;
  readonly topics: readonly string[];
  readonly allocationRule: number;
  readonly hasSession: boolean;
  /** A queue that two members name here is that of the earlier one. */
  readonly previous: readonly QueueSet[];
};

type Seat = { readonly member: Member; readonly position: number; load: number };

type Card = AllocatableQueue & { readonly topic: string; readonly previous: Seat | null; owner: Seat | null };

/** Queues, and the members that take part in their deal. */
type Lot = { readonly cards: Card[]; readonly seats: readonly Seat[] };

export type Rebalance = {
  readonly allocationRule: number;
  /** By id. A member without queues has no entry. */
  readonly shares: ReadonlyMap<string, readonly Queue[]>;
  /** Queues that were taken from a member that is still there. */
  readonly moved: number;
  /** Queues of strict topics whose IDC has no subscriber. */
  readonly unread: number;
  readonly topicsOverLimit: ReadonlySet<string>;
  /** Queues and subscriptions that were looked at. */
  readonly work: number;
};

/** Uses the newest rule that all members know. `excluded`: keys of queues that stay out of the deal. */
export function rebalance(
  state: MetadataState,
  cluster: ClusterName,
  members: readonly Member[],
  excluded: ReadonlySet<string> = new Set(),
): Rebalance {
  const { subscribers, previous, subscriptions } = seat(members);
  const all: Card[] = [];
  const lots: Lot[] = [];
  const topicsOverLimit = new Set<string>();
  for (const name of [...subscribers.keys()].sort()) {
    const topic = findTopic(state, cluster, topicName(name));
    if (topic === null) continue;
    if (all.length >= SESSION_LIMITS.queuesPerGroup) {
      topicsOverLimit.add(name);
      continue;
    }
    const lot: Lot = { cards: [], seats: subscribers.get(name) ?? [] };
    for (const { group, queue, idc } of queuesToAllocate(state, topic)) {
      const key = queueKey({ topic: name, group, queue });
      if (!excluded.has(key))
        lot.cards.push({ topic: name, group, queue, idc, previous: previous.get(key) ?? null, owner: null });
    }
    all.push(...lot.cards);
    // The route of a strict topic shows another IDC's queues only to a client whose IDC nobody knows.
    if (topic.near === 'strict') lots.push(...splitByIdc(lot, standingIn(lot.seats, null)));
    else lots.push(lot);
  }
  const allocationRule = members.reduce(
    (rule, member) => Math.min(rule, member.allocationRule),
    ALLOCATION_RULE,
  );
  if (allocationRule === 1) for (const lot of lots) assignOneTopic(lot);
  else assignAllTopics(lots);

  const shares = new Map<string, Queue[]>();
  for (const card of all) if (card.owner !== null) pushTo(shares, card.owner.member.id, card);
  return {
    allocationRule,
    shares,
    moved: all.filter((card) => card.previous !== null && card.previous !== card.owner).length,
    unread: all.filter(({ owner }) => owner === null).length,
    topicsOverLimit,
    work: Math.max(all.length, previous.size) + subscriptions,
  };
}

function seat(members: readonly Member[]) {
  const seats = members.map((member, position): Seat => ({ member, position, load: 0 }));
  const previous = new Map<string, Seat>();
  for (const one of seats) {
    for (const queue of queuesIn(one.member.previous)) {
      const key = queueKey(queue);
      if (!previous.has(key)) previous.set(key, one);
    }
  }
  const subscribers = new Map<string, Seat[]>();
  let subscriptions = 0;
  for (const one of seats.sort((left, right) => (left.member.id < right.member.id ? -1 : 1))) {
    for (const topic of one.member.topics) pushTo(subscribers, topic, one);
    subscriptions += one.member.topics.length;
  }
  return { subscribers, previous, subscriptions };
}

const standingIn = (seats: readonly Seat[], idc: string | null): Seat[] =>
  seats.filter(({ member }) => member.idc === idc);

/** `others` get the queues of an IDC without members. */
function splitByIdc({ cards, seats }: Lot, others: readonly Seat[]): Lot[] {
  const byIdc = new Map<string | null, Card[]>();
  for (const card of cards) pushTo(byIdc, card.idc, card);
  return [...byIdc]
    .map(([idc, own]) => {
      const near = idc === null ? [] : standingIn(seats, idc);
      return { cards: own, seats: near.length > 0 ? near : others };
    })
    .filter((lot) => lot.seats.length > 0);
}

/**
 * Rule 1. Members without a session cannot tell a new leader what they read. So their queues are dealt among them once
 * more without regard to the past, which every leader does alike.
 */
function assignOneTopic(lot: Lot): void {
  const owned = new Map<string, Card[]>();
  for (const card of lot.cards) if (card.previous !== null) pushTo(owned, card.previous.member.id, card);
  allocate(lot, owned);
  const cards = lot.cards.filter(({ owner }) => owner?.member.hasSession === false);
  allocate({ cards, seats: lot.seats.filter(({ member }) => !member.hasSession) }, new Map());
}

function allocate({ cards, seats }: Lot, owned: ReadonlyMap<string, readonly Card[]>): void {
  const { assignments } = allocateByIdc({
    queues: cards,
    members: seats.map(({ member: { id, idc } }) => ({
      member: memberId(id),
      idc: idc === null ? null : siteName(idc),
    })),
    previous: {
      assignments: [...owned].map(([id, queues]) => ({ member: memberId(id), queues })),
      unowned: [],
    },
  });
  const seatOf = new Map(seats.map((one) => [one.member.id, one]));
  const cardOf = new Map(cards.map((card) => [`${card.group}/${card.queue}`, card]));
  for (const { member, queues } of assignments) {
    for (const { group, queue } of queues)
      must(cardOf.get(`${group}/${queue}`), 'only these queues are dealt').owner = seatOf.get(member) ?? null;
  }
}

/** One pass is enough unless lots share members, as they do with different subscriptions. */
const EVENING_PASSES = 16;

/** Rule 2. Members that may read the same queues differ by at most one queue, over all topics together. */
function assignAllTopics(topics: readonly Lot[]): void {
  const bySeats = new Map<string, Lot>();
  for (const lot of topics.flatMap((topic) => splitByIdc(topic, topic.seats))) {
    const key = lot.seats.map(({ position }) => position).join();
    const same = bySeats.get(key);
    if (same === undefined) bySeats.set(key, lot);
    else same.cards.push(...lot.cards);
  }
  // Queues with the least choice go first.
  const lots = [...bySeats.values()].sort((left, right) => left.seats.length - right.seats.length);
  for (const { cards, seats } of lots) {
    const present = new Set(seats);
    for (const card of cards)
      if (card.previous !== null && present.has(card.previous)) give(card, card.previous);
  }
  for (const { cards, seats } of lots) {
    const takers = inTurn(seats, ({ load }) => load);
    for (const card of cards) if (card.owner === null) give(card, takers.next().value.seat);
  }
  for (let pass = 0; pass < EVENING_PASSES; pass += 1) if (!lots.map(evenOut).includes(true)) return;
}

function give(card: Card, taker: Seat): void {
  if (card.owner !== null) card.owner.load -= 1;
  card.owner = taker;
  taker.load += 1;
}

/** Yields the seat with the lowest level for ever. Each turn raises that seat's level by one. */
function* inTurn(
  seats: readonly Seat[],
  levelOf: (seat: Seat) => number,
): Generator<{ readonly seat: Seat; readonly level: number }, never> {
  const sorted = seats
    .map((one) => ({ one, from: levelOf(one) }))
    .sort((left, right) => left.from - right.from);
  for (let level = must(sorted[0], 'a lot has members').from; ; level += 1) {
    for (const { one, from } of sorted) {
      if (from > level) break;
      yield { seat: one, level };
    }
  }
}

/** What a member has of a lot, by topic. */
type Holding = Map<string, Card[]>;

/** Moves queues from the members with most to those with least. True if any moved. */
function evenOut({ cards, seats }: Lot): boolean {
  const holdings = new Map(seats.map((one): [Seat | null, Holding] => [one, new Map()]));
  const holdingOf = (one: Seat | null): Holding =>
    must(holdings.get(one), 'a member of its lot owns each queue');
  for (const card of cards) pushTo(holdingOf(card.owner), card.topic, card);
  const takers = inTurn(seats, ({ load }) => load);
  let taker = takers.next().value;
  let moved = 0;
  const owners = seats.filter((one) => holdingOf(one).size > 0);
  for (const giver of inTurn(owners, ({ load }) => -load)) {
    if (-giver.level - taker.level < 2 || moved === cards.length) break;
    const card = takeSurplus(holdingOf(giver.seat), holdingOf(taker.seat));
    if (card === undefined) continue;
    give(card, taker.seat);
    pushTo(holdingOf(taker.seat), card.topic, card);
    taker = takers.next().value;
    moved += 1;
  }
  return moved > 0;
}

/** Topics that are compared for one move. The others have their turn with the next ones. */
const TOPICS_COMPARED = 16;

/** Takes from the topic in which the giver is furthest ahead, so that a busy topic is spread too. */
function takeSurplus(giver: Holding, taker: Holding): Card | undefined {
  let best: { readonly cards: Card[]; readonly lead: number } | undefined;
  let compared = 0;
  for (const [topic, cards] of giver) {
    const lead = cards.length - (taker.get(topic)?.length ?? 0);
    if (best === undefined || lead > best.lead) best = { cards, lead };
    compared += 1;
    if (compared === TOPICS_COMPARED) break;
  }
  const card = best?.cards.pop();
  if (best === undefined || card === undefined) return undefined;
  giver.delete(card.topic);
  if (best.cards.length > 0) giver.set(card.topic, best.cards);
  return card;
}
