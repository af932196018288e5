/** Implements `TopicBroker` for Redis Streams. */

import { LIMITS } from '../../../core/primitives/limits.ts';
import { accepted, type Result, refused } from '../../../core/primitives/refusal.ts';
import type { Topic } from '../../../core/state/state.ts';
import type { Holder, TopicPlace } from '../../../core/state/topic-view.ts';
import { streamKey } from '../../../core/streams/keys.ts';
import type { BrokerHost } from '../host.ts';
import { holderKey } from '../host.ts';
import type { Subscription, TopicBroker } from '../port.ts';
import type { SearchPace } from '../search-pace.ts';
import { keepClosed, provision, release, remainder, setWritable } from './changes/side.ts';
import type { StreamSubscription } from './dead-letters.ts';
import { consumerDetails, TOPIC_DETAILS } from './details.ts';
import { integerReply } from './master-session.ts';
import { replay } from './messages/replay.ts';
import { StreamSearch } from './messages/search.ts';
import { send } from './messages/send.ts';
import type { TailFinder } from './messages/tails.ts';
import { probeGroup, withProbeWriter } from './probe.ts';
import type { StreamRequests } from './requests.ts';
import { streamRequests } from './requests.ts';
import { atMaster, sampleGroup } from './sample.ts';

/**
 * Runs `work` with a snapshot of the node's state. The snapshot need not be refreshed, because a master that is fenced
 * meanwhile closes the connection.
 */
async function withRequests<Value>(
  { node, brokers }: BrokerHost,
  places: readonly TopicPlace[],
  consumerGroup: string | null,
  work: (requests: StreamRequests, topics: readonly [Topic, ...Topic[]]) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  const { self, redis, clock, openConnection } = brokers;
  if (redis === null)
    return refused(
      'brokerUnreachable',
      `${self} has no \`redis\` section in its configuration. Ask another node, with --node.`,
    );
  const { state, topics } = await node.streamsState(places, consumerGroup);
  const [first, ...others] = topics;
  if (first === undefined) return refused('stale', 'The topic has just been removed.');
  const nodeApi = { state: () => state, status: () => ({ node: self }), isCurrent: () => true };
  return work(streamRequests(redis, { nodeApi, clock, openConnection }), [first, ...others]);
}

/**
 * Returns the topics that have a Stream on the master. Every possible queue number is checked, because the Streams of a
 * removed topic stay on the master.
 */
async function existingAmong(
  { node, brokers }: BrokerHost,
  holder: Holder,
  topics: readonly string[],
): Promise<Result<string[]>> {
  const task = await node.streamsTask(holderKey(holder), []);
  if (!task.ok) return task;
  return atMaster(brokers, holderKey(holder), task.value, async (session) => {
    const found: string[] = [];
    for (const topic of session.hasKeys ? topics : []) {
      const keys = Array.from({ length: LIMITS.queuesPerTopic }, (_, queue) =>
        streamKey(holder.cluster, topic, queue),
      );
      const count = await session.ask(['EXISTS', ...keys], integerReply);
      if (!count.ok) return count;
      if (count.value > 0) found.push(topic);
    }
    return accepted(found);
  });
}

export function openStreams(host: BrokerHost, pace: SearchPace, findInTail: TailFinder): TopicBroker {
  const search = new StreamSearch(host, pace, findInTail);
  const about = <Value>(
    { places, consumerGroup }: Subscription,
    work: (requests: StreamRequests, of: StreamSubscription) => Promise<Result<Value>>,
  ): Promise<Result<Value>> =>
    withRequests(host, places, consumerGroup, (requests, [topic]) =>
      work(requests, { topic, consumerGroup }),
    );
  return {
    sample: (holder, order) => sampleGroup(host, holder, order),
    probe: (holder, attempt) => probeGroup(host, holderKey(holder), attempt),
    existing: (holder, topics) => existingAmong(host, holder, topics),
    withProbeWriter: (holder, work) => withProbeWriter(host, holderKey(holder), work),
    provision: (side) => provision(host, side),
    setWritable: (side, isWritable) => setWritable(host, side, isWritable),
    keepClosed: (closing) => keepClosed(host, closing),
    remainder: (side) => remainder(host, side),
    release: (side) => release(host, side),
    topicDetails: async () => accepted(TOPIC_DETAILS),
    consumerDetails: (place, consumerGroup) => consumerDetails(host, place, consumerGroup),
    oldestLeft: (place) => search.oldestLeft(place),
    look: (place, look) => search.look(place, look),
    send: ([place], batch) => send(host, place, batch),
    tail: (place, order) => search.tail(place, order),
    resend: (place, order) => search.resend(place, order),
    replay: (of, order) => replay(host, search, of, order),
    cancel: (place, order) => search.cancel(place, order),
    reposition: (places, order) =>
      withRequests(host, places, order.consumerGroup, (requests, topics) =>
        requests.reposition(topics, order),
      ),
    deadLetters: (subscription, query) =>
      about(subscription, (requests, of) => requests.deadLetters(of, query)),
    deadLetter: (subscription, id) => about(subscription, (requests, of) => requests.deadLetter(of, id)),
    settleDeadLetters: (subscription, action, ids) =>
      about(subscription, (requests, of) => requests.settle(of, action, ids)),
    forget: (subscription) => about(subscription, (requests, of) => requests.forget(of)),
    close: () => search.close(),
  };
}
