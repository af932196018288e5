/** RocketMQ's topics and their routes, as its clients get them at the RocketMQ listener. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { must } from '../../core/primitives/assert.ts';
import { siteName } from '../../core/primitives/identifiers.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { isWritable, routeOfTopic } from '../../core/routing/topic-route.ts';
import { requireIdc, serve } from '../endpoint.ts';

const rocketmqTopicList = serve(ENDPOINTS.rocketmqTopicList, ({ query: { search, limit }, ports }) => {
  const { topicQueues } = ports.face.state();
  const wanted = search.toLowerCase();
  // The search ends with the first topic that does not fit, so the one of exactly that name is taken first.
  const names = new Set(topicQueues.has(search) ? [search] : []);
  for (const name of topicQueues.keys()) {
    if (names.size > limit) break;
    if (name.toLowerCase().includes(wanted)) names.add(name);
  }
  const topics = [...names]
    .slice(0, limit)
    .sort()
    .map((name) => ({
      name,
      queues: (topicQueues.get(name) ?? []).map(({ name: set, readQueues, writeQueues }) => ({
        set,
        readQueues,
        writeQueues,
      })),
    }));
  return accepted({ topics, hasMore: names.size > limit });
});

const rocketmqRoute = serve(ENDPOINTS.rocketmqRoute, ({ parameters, query, ports }) => {
  const state = ports.face.state();
  const known = requireIdc(state, query.idc, 'idc');
  if (!known.ok) return known;
  const route = routeOfTopic(state, parameters.topic, {
    site: siteName(query.idc),
    zone: null,
    zoneMode: false,
  });
  if (!route.ok) return route;
  const sets = route.value.sets.map((set, at) => {
    const queues = must(route.value.queues[at], 'a route has the queues of each of its sets');
    return {
      ...{ set: set.name, cluster: set.cluster, idc: set.site, near: set.near },
      ...{ readQueues: queues.readQueues, writeQueues: queues.writeQueues },
      writable: isWritable({ set, queues }),
      masterAddress: set.addresses.get(0) ?? null,
    };
  });
  return accepted({ sets, fellBack: route.value.fellBack });
});

export const rocketmqTopicHandlers = { rocketmqTopicList, rocketmqRoute };
