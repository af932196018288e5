/** The worker's answers about single messages. Each request opens its own connections, and closes them. */

import { RocketmqLetters } from '../../brokers/rocketmq/messages/dead-letters.ts';
import { atSet, resendAtSet, rocketmqSearch } from '../../brokers/rocketmq/messages/search.ts';
import { SearchPace } from '../../brokers/search-pace.ts';
import { StreamSearch } from '../../brokers/streams/messages/search.ts';
import type { TailFinder } from '../../brokers/streams/messages/tails.ts';
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';
import { type Result, refused } from '../../core/primitives/refusal.ts';
import type { MessageViews } from '../../core/topics/messages/views.ts';
import type { FeaturePorts } from '../feature.ts';
import { search } from './search.ts';

export function messageViews(ports: FeaturePorts, findInTail: TailFinder): MessageViews {
  const pace = new SearchPace(ports.brokers.clock);
  let running = 0;
  const serve = async <Value>(
    work: (streams: StreamSearch) => Promise<Result<Value>>,
  ): Promise<Result<Value>> => {
    if (running >= SEARCH_LIMITS.searchesAtOnce)
      return refused(
        'overloaded',
        `This node reads messages for ${running} requests already. Try again shortly.`,
      );
    running += 1;
    const streams = new StreamSearch(ports, pace, findInTail);
    return work(streams).finally(() => {
      running -= 1;
      streams.close();
    });
  };
  return {
    messageSearch: (query) =>
      serve((streams) => search(ports, query, { streams, rocketmq: rocketmqSearch(ports, pace) })),
    messageResend: (order) =>
      serve(async (streams) => {
        const places = await ports.node.placesOf(order);
        if (!places.ok) return places;
        // The caller's scope was checked for the consumer group of this cluster.
        const place = places.value.find(
          ({ cluster, group }) => cluster === order.cluster && group === order.group,
        );
        if (place === undefined)
          return refused(
            'unknownGroup',
            `Topic ${order.topic} has no queues on ${order.group} in cluster ${order.cluster}.`,
            { field: 'group' },
          );
        return place.kind === 'streams'
          ? streams.resend(place, order)
          : atSet(ports, place, (at) => resendAtSet(at, order));
      }),
    rocketmqLetters: (query) => serve(() => new RocketmqLetters(ports, query).list(query)),
    rocketmqLetter: (query) => serve(() => new RocketmqLetters(ports, query).get(query.id)),
    rocketmqLettersSettle: (order) =>
      serve(() => new RocketmqLetters(ports, order).settle(order.action, order.ids)),
  };
}
