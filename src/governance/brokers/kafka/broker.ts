/** Implements `TopicBroker` for Kafka. A request takes one client from the pool for each cluster that it uses. */

import { must } from '../../../core/primitives/assert.ts';
import { refuseOperation } from '../../../core/primitives/broker-kinds.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import type { ExternalCluster, Topic } from '../../../core/state/state.ts';
import type { Holder } from '../../../core/state/topic-view.ts';
import type { ClosingPlan, EndOffsets, Remainder, Side } from '../../topics/sides.ts';
import { remainderOf } from '../../topics/sides.ts';
import type { BrokerHost } from '../host.ts';
import { holderKey } from '../host.ts';
import type { Sampled, SampleOrder, TopicBroker } from '../port.ts';
import type { SearchPace } from '../search-pace.ts';
import { type At, type AtPlace, type Cluster, openCluster, refuseFailure } from './access.ts';
import { type BorrowedClient, ClientPool } from './client-pool.ts';
import { closeTopic, keepClosed, planClosing, reopenTopic } from './closing/closing.ts';
import { warningsOfLetters } from './dead-letters/leaving.ts';
import { getLetter, listLetters } from './dead-letters/read.ts';
import { replayMessages, resendMessage } from './dead-letters/resend.ts';
import { settleLetters } from './dead-letters/settle.ts';
import { groupsWithUnreadCopies, unreadResends } from './dead-letters/unread-copies.ts';
import { consumerDetails, topicDetails } from './details.ts';
import { FirstMessages } from './first-messages.ts';
import { warningsOfUnseenGroups } from './groups.ts';
import { existingAmong, takeInventory } from './inventory.ts';
import { notesOf } from './notes.ts';
import { replicaHealth } from './replicas.ts';
import { reposition } from './reposition.ts';
import { sampleTopics } from './sample.ts';
import { look, oldestLeft } from './search.ts';
import { send, tail } from './send-and-tail.ts';
import { probeKafka, provision } from './topics.ts';

/** The connections and results that a worker keeps between requests, to reduce the load on the brokers. */
export type KafkaCaches = { readonly pool: ClientPool; readonly firstMessages: FirstMessages };

export const newKafkaCaches = (): KafkaCaches => ({
  pool: new ClientPool(),
  firstMessages: new FirstMessages(),
});

async function sample(
  { client, external }: Cluster,
  all: readonly Topic[],
  order: SampleOrder,
  firstMessages: FirstMessages,
): Promise<Sampled> {
  const topics = all.filter(({ name }) => order.topics?.includes(name) ?? true);
  const wanted = topics.map(({ name: topic, readers = [] }) => ({
    topic,
    readers: readers.map(({ name }) => name),
  }));
  const { sampled, failed, restMs } = await sampleTopics(
    { client, external },
    wanted,
    order.countsOnly ? null : firstMessages,
  );
  // A topic that the leader has not provisioned yet may be absent, which is no failure.
  const provisioned = new Set<string>(
    topics.flatMap(({ name, readers }) => (readers === undefined ? [] : name)),
  );
  const head = { kind: 'queues', master: external.key, idc: null } as const;
  return {
    finding: accepted({
      ...head,
      topics: sampled,
      failed: failed.filter(({ topic }) => provisioned.has(topic)),
    }),
    restMs,
  };
}

/**
 * Finds what the consumer groups still have to read on this side of a move. `firstMessages` is null on a node that may
 * not read messages.
 */
async function remainder(
  here: AtPlace,
  side: Side,
  upTo: EndOffsets | undefined,
  firstMessages: FirstMessages | null,
): Promise<Remainder> {
  const { sampled, failed } = await sampleTopics(here, [side], firstMessages);
  if (sampled[0] === undefined) throw new Error(failed[0]?.problem);
  const ofQueues = remainderOf(side, sampled[0].queues, upTo);
  // Only an aborted move passes `upTo`. It need not wait for resent messages, because the topic stays on this cluster,
  // and resent messages are outside the order of their keys anyway.
  const waiting =
    upTo === undefined ? await groupsWithUnreadCopies(here, side.readers, firstMessages !== null) : [];
  const ofCopies = waiting.map(
    (group) =>
      `${group} has not finished its resent messages on ${here.place.group}, which only the SDK and the gateway read`,
  );
  return { ...ofQueues, obstacles: [...ofQueues.obstacles, ...ofCopies], settleMs: 0, closeDelayMs: 0 };
}

async function planMove(here: AtPlace, mayReadMessages: boolean): Promise<ClosingPlan> {
  const plan = await planClosing(here, 'move');
  const ofLetters = mayReadMessages ? await warningsOfLetters(here) : [];
  return { ...plan, warnings: [...plan.warnings, ...ofLetters, ...(await warningsOfUnseenGroups(here))] };
}

/** Opens each Kafka cluster when one request first needs it. `close` returns the clients to the pool. */
function clustersOfRequest(brokers: BrokerHost['brokers'], pool: ClientPool) {
  const opened = new Map<string, Promise<Result<Cluster & BorrowedClient>>>();
  /**
   * The number of operations that are still running or have thrown. Unless it is 0 at the end, the clients are closed,
   * because they must not serve another request.
   */
  let unfinished = 0;
  const inCluster = async <Value>(
    external: ExternalCluster,
    work: (cluster: Cluster) => Promise<Result<Value>>,
  ): Promise<Result<Value>> => {
    unfinished += 1;
    const opening = opened.get(external.key) ?? openCluster(external, brokers, pool);
    opened.set(external.key, opening);
    const cluster = await opening;
    if (!cluster.ok) return cluster;
    try {
      const result = await work(cluster.value);
      unfinished -= 1;
      return result;
    } catch (error) {
      return refuseFailure(external, brokers, error);
    }
  };
  const close = (): void => {
    for (const opening of opened.values())
      void opening.then((cluster) => {
        if (!cluster.ok) return;
        if (unfinished === 0) cluster.value.giveBack();
        else cluster.value.client.close();
      });
  };
  return { inCluster, close };
}

export function openKafka(
  { node, brokers }: BrokerHost,
  pace: SearchPace,
  { pool, firstMessages }: KafkaCaches,
): TopicBroker {
  const { inCluster, close } = clustersOfRequest(brokers, pool);
  const mayReadMessages = brokers.mayReadMessages(brokers.self);
  const ofHolder = async <Value>(
    holder: Holder,
    work: (cluster: Cluster, topics: readonly Topic[]) => Promise<Value>,
  ): Promise<Result<Value>> => {
    const [task] = await node.externalTasks(holderKey(holder));
    return task === undefined
      ? refused('stale', `Kafka cluster ${holder.group} has just been removed.`)
      : inCluster(task.external, (cluster) => work(cluster, task.topics).then(accepted));
  };
  const at: At = async (place, work) => {
    const facts = await node.externalFacts(place);
    return facts.ok
      ? inCluster(facts.value.external, (cluster) => work({ ...cluster, place, facts: facts.value }))
      : facts;
  };
  const ofSide = <Value>({ places }: Side, work: (here: AtPlace) => Promise<Value>): Promise<Result<Value>> =>
    at(must(places[0], 'a side on Kafka has one place'), (here) => work(here).then(accepted));
  return {
    async sample(holder, order) {
      const sampled = await ofHolder(holder, (cluster, topics) =>
        sample(cluster, topics, order, firstMessages),
      );
      return sampled.ok ? sampled.value : { finding: sampled, restMs: 0 };
    },
    probe: (holder, attempt) =>
      ofHolder(holder, (cluster) => probeKafka(cluster, (step) => attempt.timed(step))),
    replicaHealth: (holder) => ofHolder(holder, replicaHealth),
    inventory: (holder) => ofHolder(holder, takeInventory),
    existing: (holder, names, ownIds) =>
      ofHolder(holder, ({ client }) => existingAmong(client, names, ownIds)),
    provision: (side) => ofSide(side, (here) => provision(here, side, notesOf(node, here.place), node)),
    planClosing: (side, purpose) =>
      ofSide(side, (here) =>
        purpose === 'move' ? planMove(here, mayReadMessages) : planClosing(here, purpose),
      ),
    setWritable: (side, isWritable) =>
      ofSide(side, (here) => {
        const notes = notesOf(node, here.place);
        return isWritable ? reopenTopic(here, notes) : closeTopic(here, side, notes);
      }),
    keepClosed: (closing) =>
      ofSide(closing.side, (here) => keepClosed(here, closing, notesOf(node, here.place))),
    remainder: (side, upTo) =>
      ofSide(side, (here) => remainder(here, side, upTo, mayReadMessages ? firstMessages : null)),
    oldestLeft: (place) => at(place, oldestLeft),
    look: (place, asked) => at(place, (here) => look(here, pace, asked)),
    send: ([place], batch) => at(place, (here) => send(here, batch)),
    tail: (place, order) => at(place, (here) => tail(here, order)),
    resend: (place, order) => at(place, (here) => resendMessage(here, order)),
    replay: ({ places: [place], consumerGroup }, { messages }) =>
      at(must(place, 'a subscription has a place'), (here) => replayMessages(here, consumerGroup, messages)),
    reposition: (places, order) => reposition(at, places, order),
    deadLetters: (of, query) => listLetters(at, of, query),
    deadLetter: (of, id) => getLetter(at, of, id),
    settleDeadLetters: (of, action, ids) => settleLetters(at, { node, of, action, ids }),
    unreadResends: (holder, beforeWallMs) =>
      ofHolder(holder, ({ client }, topics) =>
        unreadResends(client, topics, { beforeWallMs, mayReadMessages }),
      ),
    cancel: async () => refuseOperation('kafka', 'manageDelayed'),
    forget: async () => refuseOperation('kafka', 'forget'),
    topicDetails: (place) => at(place, (here) => topicDetails(here).then(accepted)),
    consumerDetails: (place, group) => at(place, (here) => consumerDetails(here, group).then(accepted)),
    close,
  };
}
