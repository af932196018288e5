/** The rules for messages, as pure functions of the ledger. The soak's README says what excuses a missing message. */
import { groupBy } from '../../../../src/core/primitives/lists.ts';
import {
  type ConsumerGroup,
  type Delivery,
  isAcknowledged,
  type Ledger,
  type ReadBack,
  type Send,
} from './ledger.ts';

/** A message has to reach a handler within this time after its last trace. */
export const OVERDUE_MS = 120_000;
/** A broker acknowledges a message before it adds the message to its consume queue. */
const DISPATCH_MS = 2_000;
/** The other kinds enter their topic only later. */
const STORED_AT_ONCE: ReadonlySet<Send['kind']> = new Set(['plain', 'batched', 'ordered']);

/** One message that breaks one rule. */
export type Violation = {
  readonly rule:
    | 'never handled'
    | 'late'
    | 'not stored'
    | 'false history'
    | 'rolled back'
    | 'deleted'
    | 'out of order'
    | 'corrupt';
  /** The consumer group, the broker that was read, or the elections. */
  readonly where: string;
  readonly send: Send;
  /** When the rule was broken. For a message that was never handled or was late, this is its last trace. */
  readonly atMs: number;
};

const isPromised = (send: Send): boolean => isAcknowledged(send) && !send.isRolledBack;

const isDeletedBy = ({ deletions }: Ledger, send: Send, timeMs: number): boolean =>
  deletions.some(({ topic, atMs }) => topic === send.topic && send.atMs <= atMs && atMs <= timeMs);

const deliveriesTo = ({ deliveries }: Ledger, { name }: ConsumerGroup): Delivery[] =>
  deliveries.filter(({ group }) => group === name);

/** The earliest time of these deliveries for each key. */
function firstTimes<Key>(
  deliveries: readonly Delivery[],
  keyOf: (delivery: Delivery) => Key,
): Map<Key, number> {
  const times = new Map<Key, number>();
  for (const delivery of deliveries) {
    const key = keyOf(delivery);
    times.set(key, Math.min(delivery.atMs, times.get(key) ?? Number.POSITIVE_INFINITY));
  }
  return times;
}

/**
 * When the group got its first message from each queue. A group that starts at the last offset chooses its position in each
 * queue at some moment before that, and may skip what was sent until then.
 */
export function beginningsOf(ledger: Ledger, group: ConsumerGroup): Map<number, number> {
  const fromTopic = deliveriesTo(ledger, group).filter(({ retries }) => retries === 0);
  return firstTimes(fromTopic, ({ queue }) => queue);
}

function owedTo(ledger: Ledger, group: ConsumerGroup): Send[] {
  const beginnings = beginningsOf(ledger, group);
  const hadBegun = ({ position, fromMs }: Send): boolean =>
    position !== null && fromMs > (beginnings.get(position.queue) ?? Number.POSITIVE_INFINITY);
  const retiredMs = ledger.retirements[group.name] ?? Number.POSITIVE_INFINITY;
  return ledger.sends
    .filter((send) => send.topic === group.topic && isPromised(send) && send.atMs < retiredMs)
    .filter((send) => group.start === 'first' || hadBegun(send))
    .filter((send) => !isDeletedBy(ledger, send, Number.POSITIVE_INFINITY));
}

/** The messages that a group is owed, and has neither handled nor among its dead letters. During a run, most are on their way. */
export function unhandled(ledger: Ledger): Violation[] {
  return ledger.groups.flatMap((group) => {
    const deliveries = groupBy(deliveriesTo(ledger, group), ({ id }) => id);
    const deadLetters = new Set(ledger.deadLetters[group.name]);
    return owedTo(ledger, group).flatMap((send): Violation[] => {
      const own = deliveries.get(send.id) ?? [];
      if (deadLetters.has(send.id) || own.some(({ outcome }) => outcome === 'handled')) return [];
      const atMs = Math.max(send.atMs, ...own.map(({ untilMs }) => untilMs));
      return [{ rule: 'never handled', where: group.name, send, atMs }];
    });
  });
}

/** The messages that were overdue when they reached a handler. Without this rule, only a run's last episodes could show a long delay. */
function late(ledger: Ledger, group: ConsumerGroup): Violation[] {
  const deliveries = groupBy(deliveriesTo(ledger, group), ({ id }) => id);
  return owedTo(ledger, group).flatMap((send): Violation[] => {
    let traceMs = send.atMs;
    for (const { atMs, untilMs, outcome } of (deliveries.get(send.id) ?? []).toSorted(
      (one, other) => one.atMs - other.atMs,
    )) {
      if (atMs - traceMs > OVERDUE_MS) return [{ rule: 'late', where: group.name, send, atMs: traceMs }];
      if (outcome === 'handled') break;
      traceMs = Math.max(traceMs, untilMs);
    }
    return [];
  });
}

/** Returns a function that lists the acknowledged messages which a read-back lacks, whether or not the groups have had them. */
export function missingIn(ledger: Ledger): (readBack: ReadBack) => Send[] {
  const deliveredMs = firstTimes(ledger.deliveries, ({ id }) => id);
  const promised = ledger.sends.filter(isPromised);
  const wasStoredBy = (send: Send, timeMs: number): boolean =>
    (STORED_AT_ONCE.has(send.kind) && send.atMs + DISPATCH_MS < timeMs) ||
    (deliveredMs.get(send.id) ?? Number.POSITIVE_INFINITY) < timeMs;
  return ({ fromMs, ids }) => {
    const found = new Set(ids);
    const expiries = ledger.expiries.filter(({ atMs }) => atMs <= fromMs);
    const firstKept = Math.max(0, ...expiries.map(({ belowLogOffset }) => belowLogOffset));
    return promised.filter(
      (send) =>
        (send.position?.logOffset ?? firstKept) >= firstKept &&
        !found.has(send.id) &&
        wasStoredBy(send, fromMs) &&
        !isDeletedBy(ledger, send, fromMs),
    );
  };
}

/** One of the elections since the message was last known to be stored has lost it. The history is false if all deny that. */
function falseHistory({ elections, readBacks }: Ledger, send: Send, missedMs: number): Violation[] {
  const lastFound = readBacks.findLast(({ fromMs, ids }) => fromMs < missedMs && ids.includes(send.id));
  const storedMs = lastFound?.fromMs ?? send.fromMs;
  const between = elections.filter(({ atMs }) => storedMs <= atMs && atMs <= missedMs);
  if (between.length === 0 || between.some(({ saysNothingLost }) => !saysNothingLost)) return [];
  const where = `epoch ${between.map(({ masterEpoch }) => masterEpoch).join(', ')}`;
  return [{ rule: 'false history', where, send, atMs: missedMs }];
}

/** Each message counts once, at the first read-back that lacks it. */
function notStored(ledger: Ledger): Violation[] {
  const missingAt = missingIn(ledger);
  const reported = new Set<Send>();
  const violations: Violation[] = [];
  for (const readBack of ledger.readBacks)
    for (const send of missingAt(readBack)) {
      if (reported.has(send)) continue;
      reported.add(send);
      violations.push({ rule: 'not stored', where: readBack.broker, send, atMs: readBack.fromMs });
      violations.push(...falseHistory(ledger, send, readBack.fromMs));
    }
  return violations;
}

/** Messages that reached a handler or a read-back although they must not. Each counts once for each place. */
function forbiddenArrivals(ledger: Ledger): Violation[] {
  const sends = new Map(ledger.sends.map((send) => [send.id, send]));
  const violations = new Map<string, Violation>();
  const check = (id: string, where: string, atMs: number, isCorrupt: boolean): void => {
    const send = sends.get(id);
    if (send === undefined) return;
    const add = (rule: Violation['rule']): void => {
      const key = `${rule} ${where} ${id}`;
      if (!violations.has(key)) violations.set(key, { rule, where, send, atMs });
    };
    if (isCorrupt) add('corrupt');
    if (send.isRolledBack) add('rolled back');
    // A send without an answer may have been stored at any later time, also in the topic's successor.
    if (isAcknowledged(send) && isDeletedBy(ledger, send, atMs)) add('deleted');
  };
  for (const { id, group, atMs, outcome } of ledger.deliveries) check(id, group, atMs, outcome === 'corrupt');
  for (const { ids, broker, fromMs } of ledger.readBacks)
    for (const id of ids) check(id, broker, fromMs, false);
  return [...violations.values()];
}

/**
 * A message may first reach a handler only when the earlier ones of its key are done. Repeats are free, because a failover or a
 * rewind sends a group back. A failed send has no place in the order, and a message that never arrives breaks another rule.
 */
function outOfOrder(ledger: Ledger, group: ConsumerGroup): Violation[] {
  const deliveries = deliveriesTo(ledger, group);
  const firstMs = firstTimes(deliveries, ({ id }) => id);
  const handledMs = firstTimes(
    deliveries.filter(({ outcome }) => outcome === 'handled'),
    ({ id }) => id,
  );
  const deadLetters = new Set(ledger.deadLetters[group.name]);
  const ordered = owedTo(ledger, group)
    .filter(({ key }) => key !== null)
    .sort((one, other) => one.fromMs - other.fromMs);
  const violations: Violation[] = [];
  for (const sends of groupBy(ordered, ({ key }) => key).values()) {
    let earlierDoneMs = Number.NEGATIVE_INFINITY;
    for (const send of sends) {
      const atMs = firstMs.get(send.id);
      if (atMs === undefined) continue;
      if (atMs < earlierDoneMs) violations.push({ rule: 'out of order', where: group.name, send, atMs });
      // The run does not know when a message became a dead letter, only that this was after its first delivery.
      const doneMs = deadLetters.has(send.id) ? atMs : (handledMs.get(send.id) ?? atMs);
      earlierDoneMs = Math.max(earlierDoneMs, doneMs);
    }
  }
  return violations;
}

/** The violations that no later delivery can undo. */
export const certainViolations = (ledger: Ledger): Violation[] => [
  ...notStored(ledger),
  ...forbiddenArrivals(ledger),
  ...ledger.groups.flatMap((group) => late(ledger, group)),
  ...ledger.groups.filter(({ style }) => style === 'orderly').flatMap((group) => outOfOrder(ledger, group)),
];

/** All violations of a run whose consumers have had their time. */
export const judgeMessages = (ledger: Ledger): Violation[] => [
  ...unhandled(ledger),
  ...certainViolations(ledger),
];
