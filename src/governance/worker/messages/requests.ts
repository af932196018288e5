/**
 * Serves the requests about a topic's messages and consumer groups, on every kind of broker. While a topic moves between
 * kinds it has places on two of them, and a request covers both.
 */

import type { BrokerKind, TopicOperation } from '../../../core/primitives/broker-kinds.ts';
import { BROKER_KINDS, whyNot } from '../../../core/primitives/broker-kinds.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { SEARCH_LIMITS } from '../../../core/primitives/message-life.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { settleInTurn } from '../../brokers/dead-letters.ts';
import type { BrokerOf } from '../../brokers/kinds.ts';
import type { Subscription, TopicBroker } from '../../brokers/port.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../../topics/messages/dead-letters.ts';
import { partsOfId } from '../../topics/messages/dead-letters.ts';
import type {
  Counted,
  MessageViews,
  PermittedSubscription,
  ReplayOrder,
  ResendOrder,
} from '../../topics/messages/views.ts';
import type { Reposition, Repositioned } from '../../topics/reposition.ts';
import type { FeaturePorts } from '../feature.ts';
import { search } from './search.ts';
import { type AwaitTurn, senderOf, tail, turnsOf } from './send-and-tail.ts';

type Part = Subscription & { readonly broker: TopicBroker };

/**
 * Groups the places by kind of broker. A kind that does not support the operation is left out. If no kind supports it,
 * all are kept, so that the request gets their refusal.
 */
function byKind(places: readonly TopicPlace[], operation: TopicOperation): [BrokerKind, TopicPlace[]][] {
  const kinds = new Map<BrokerKind, TopicPlace[]>();
  for (const place of places) pushTo(kinds, place.kind, place);
  const able = [...kinds].filter(([kind]) => whyNot(kind, operation) === null);
  return able.length > 0 ? able : [...kinds];
}

/**
 * Splits a subscription into one part for each kind of broker. Places in other clusters are left out, because the
 * caller's scope was checked only for the consumer group in this cluster.
 */
async function partsOf(
  { node }: FeaturePorts,
  brokerOf: BrokerOf,
  { cluster, topic, consumerGroup, places: permitted }: PermittedSubscription,
  operation: TopicOperation,
): Promise<Result<readonly [Part, ...Part[]]>> {
  const places = await node.reachablePlaces(topic, permitted);
  if (!places.ok) return places;
  const own = places.value.filter((place) => place.cluster === cluster);
  const [first, ...others] = byKind(own, operation).map(([kind, ofKind]) => ({
    broker: brokerOf(kind),
    topic,
    places: ofKind,
    consumerGroup,
  }));
  const why = `Topic ${topic} is in the RocketMQ cluster ${places.value[0]?.cluster}; name that with --cluster.`;
  return first === undefined
    ? refused('unknownTopic', why, { field: 'cluster' })
    : accepted([first, ...others]);
}

/**
 * Finds the part whose brokers hold a dead letter. An id that names none of the places goes to the first part, which
 * refuses it as unknown.
 */
const partOfLetter = (parts: readonly [Part, ...Part[]], id: string): Part =>
  parts.find(({ places }) => places.some(({ group }) => group === partsOfId(id).group)) ?? parts[0];

/**
 * Lists the dead letters of one kind of broker after the other. The page begins at the kind that holds the letter
 * `after`. Earlier kinds count only in the total.
 */
async function listDeadLetters(
  parts: readonly [Part, ...Part[]],
  { after, limit }: DeadLetterQuery,
): Promise<Result<DeadLetterPage>> {
  const start = after === undefined ? 0 : parts.indexOf(partOfLetter(parts, after));
  const read = await Promise.all(
    parts.map((part, at) =>
      part.broker.deadLetters(part, { after: at === start ? after : undefined, limit }),
    ),
  );
  const pages = read.flatMap((one) => (one.ok ? [one.value] : []));
  const failures = read.flatMap((one) => (one.ok ? [] : [one.refusal]));
  if (pages.length === 0 && failures[0] !== undefined) return { ok: false, refusal: failures[0] };
  const letters: DeadLetter[] = [];
  let hasMore = false;
  for (const page of read.slice(start)) {
    if (!page.ok || hasMore) continue;
    letters.push(...page.value.deadLetters);
    hasMore = page.value.next !== null || letters.length > limit;
  }
  const deadLetters = letters.slice(0, limit);
  return accepted({
    deadLetters,
    total: sum(pages.map(({ total }) => total)),
    next: hasMore ? (deadLetters.at(-1)?.id ?? null) : null,
    problems: [...failures, ...pages.flatMap(({ problems }) => problems)],
  });
}

function settleDeadLetters(
  parts: readonly [Part, ...Part[]],
  action: SettleAction,
  ids: readonly string[],
): Promise<Result<Counted>> {
  return settleInTurn(parts, async (part) => {
    const own = ids.filter((id) => partOfLetter(parts, id) === part);
    return own.length === 0 ? accepted({ count: 0 }) : part.broker.settleDeadLetters(part, action, own);
  });
}

/**
 * Rewinds a consumer group, or makes it skip messages. If several kinds of broker are involved, each does a dry run
 * first, so that a refusal by one kind leaves all positions unchanged.
 */
async function reposition(
  brokerOf: BrokerOf,
  places: readonly TopicPlace[],
  order: Reposition,
): Promise<Result<Repositioned>> {
  const kinds = BROKER_KINDS.filter((kind) => places.some((place) => place.kind === kind));
  const at = (kind: BrokerKind, isPlan: boolean) =>
    brokerOf(kind).reposition(
      places.filter((place) => place.kind === kind),
      { ...order, isPlan, isPrecheck: isPlan && !order.isPlan },
    );
  for (const kind of kinds.length > 1 && !order.isPlan ? kinds : []) {
    const planned = await at(kind, true);
    if (!planned.ok) return planned;
  }
  const done: Repositioned[] = [];
  for (const kind of kinds) {
    const moved = await at(kind, order.isPlan);
    if (!moved.ok && (order.isPlan || done.length === 0)) return moved;
    done.push(moved.ok ? moved.value : { queues: [], notes: [], problems: [moved.refusal] });
  }
  return accepted({
    queues: done.flatMap(({ queues }) => queues),
    notes: done.flatMap(({ notes }) => notes),
    problems: done.flatMap(({ problems }) => problems),
  });
}

async function resend(parts: readonly Part[], order: ResendOrder): Promise<Result<Counted>> {
  for (const { broker, places } of parts) {
    const place = places.find(({ group }) => group === order.group);
    if (place !== undefined) return broker.resend(place, order);
  }
  const why = `Topic ${order.topic} has no queues on ${order.group} in cluster ${order.cluster}.`;
  return refused('unknownGroup', why, { field: 'group' });
}

/** A topic whose queues are being changed takes no replay, so its places are all of one kind. */
async function replay(
  part: Part,
  order: ReplayOrder,
  awaitTurn: AwaitTurn,
): ReturnType<MessageViews['messageReplay']> {
  const { cluster, topic, by, limitPerSecond } = order;
  const awaited = await awaitTurn(`${cluster}/${topic}`, order.messages.length, limitPerSecond);
  if (!awaited.ok) return awaited;
  const messages = order.messages.map(({ id, key, properties, bornWallMs, bodyBase64 }) => ({
    id,
    key,
    properties,
    bornWallMs,
    body: Buffer.from(bodyBase64, 'base64'),
  }));
  const stored = await part.broker.replay(part, { messages, by });
  return stored.ok ? accepted({ stored: stored.value }) : stored;
}

async function cancel(
  { node }: FeaturePorts,
  brokerOf: BrokerOf,
  order: Parameters<MessageViews['messageCancel']>[0],
): Promise<Result<Counted>> {
  const places = await node.reachablePlaces(order.topic, order.places);
  if (!places.ok) return places;
  const place = places.value.find(({ group }) => group === order.group);
  return place === undefined
    ? refused('unknownGroup', `Topic ${order.topic} has no queues on ${order.group}.`, { field: 'group' })
    : brokerOf(place.kind).cancel(place, order);
}

export function messageViews(ports: FeaturePorts): MessageViews {
  let running = 0;
  const serve = async <Value>(
    work: (brokerOf: BrokerOf) => Promise<Result<Value>>,
  ): Promise<Result<Value>> => {
    if (running >= SEARCH_LIMITS.searchesAtOnce)
      return refused(
        'overloaded',
        `This node reads messages for ${running} requests already. Try again shortly.`,
      );
    running += 1;
    return ports.withBrokers(work).finally(() => {
      running -= 1;
    });
  };
  const about = <Value>(
    names: PermittedSubscription,
    operation: TopicOperation,
    work: (parts: readonly [Part, ...Part[]]) => Promise<Result<Value>>,
  ): Promise<Result<Value>> =>
    serve(async (brokerOf) => {
      const parts = await partsOf(ports, brokerOf, names, operation);
      return parts.ok ? work(parts.value) : parts;
    });
  const awaitTurn = turnsOf(ports);
  const send = senderOf(ports, awaitTurn);
  return {
    messageSend: (order) => serve((brokerOf) => send(brokerOf, order)),
    messageTail: (query) => serve((brokerOf) => tail(ports, brokerOf, query)),
    messageSearch: (query) => serve((brokerOf) => search(ports, query, brokerOf)),
    messageResend: (order) => about(order, 'resend', (parts) => resend(parts, order)),
    messageReplay: (order) => about(order, 'resend', ([part]) => replay(part, order, awaitTurn)),
    messageCancel: (order) => serve((brokerOf) => cancel(ports, brokerOf, order)),
    deadLetterList: (query) => about(query, 'readDeadLetters', (parts) => listDeadLetters(parts, query)),
    deadLetterGet: (query) =>
      about(query, 'readDeadLetters', (parts) => {
        const part = partOfLetter(parts, query.id);
        return part.broker.deadLetter(part, query.id);
      }),
    deadLetterSettle: (order) =>
      about(order, 'settleDeadLetters', (parts) => settleDeadLetters(parts, order.action, order.ids)),
    consumerGroupForget: (order) => about(order, 'forget', ([part]) => part.broker.forget(part)),
    consumerGroupReposition: ({ places, order }) => serve((brokerOf) => reposition(brokerOf, places, order)),
  };
}
