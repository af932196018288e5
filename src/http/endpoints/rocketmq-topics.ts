/** RocketMQ's topics: list, show, declare, change and remove them, and their routes as clients get them. */

import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import type { RocketmqTopicAnswer } from '../../contract/rocketmq-topics.ts';
import { checkTopicKind } from '../../core/broker-config/unprotected.ts';
import { must } from '../../core/primitives/assert.ts';
import { groupName, siteName } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { isWritable, routeOfTopic } from '../../core/routing/topic-route.ts';
import { checkMayCreate } from '../../core/state/applications/ownership.ts';
import { checkBrokerNames } from '../../core/state/broker-names/collisions.ts';
import { setsMeantBy } from '../../core/state/rocketmq/broker-set-queries.ts';
import { type DeclaredTopic, EVERY_TOPIC } from '../../core/state/rocketmq/broker-set-state.ts';
import { declarationInForce } from '../../core/state/rocketmq/queue-changes.ts';
import {
  isOrderedTopic,
  isSystemTopic,
  requireRocketmqTopic,
  ruleOfTopic,
} from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { inSlices } from '../../platform/turns.ts';
import {
  type HttpListenerPorts,
  proposeForSets,
  readBarrier,
  requireIdc,
  serve,
  serveBody,
} from '../endpoint.ts';
import { idcOfClient } from '../routes.ts';
import { applicationField } from './topics.ts';

export const rocketmqTopicList = serve(ENDPOINTS.rocketmqTopicList, ({ query: { search, limit }, ports }) => {
  const { topicQueues } = ports.nodeApi.state();
  const wanted = search.toLowerCase();
  // The search stops at the limit, so an exact match is added first.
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

export const rocketmqRoute = serve(ENDPOINTS.rocketmqRoute, ({ parameters, query, address, ports }) => {
  const state = ports.nodeApi.state();
  const known = query.idc === undefined ? null : requireIdc(state, query.idc, 'idc');
  if (known?.ok === false) return known;
  const idc = query.idc ?? idcOfClient(ports, address);
  const route = routeOfTopic(state, parameters.topic, {
    site: idc === null ? null : siteName(idc),
    zone: null,
    zoneMode: false,
  });
  if (!route.ok) return route;
  const sets = route.value.sets.map((set, at) => {
    const queues = must(route.value.queues[at], 'a route has the queues of each of its sets');
    return {
      set: set.name,
      cluster: set.cluster,
      idc: set.site,
      near: set.near,
      readQueues: queues.readQueues,
      writeQueues: queues.writeQueues,
      writable: isWritable({ set, queues }),
      withheld: set.isWithheld === true,
      masterAddress: set.addresses.get(0) ?? null,
    };
  });
  return accepted({ sets, fellBack: route.value.fellBack, idc });
});

const MOST_LISTED = 10_000;

const topicView = (state: MetadataState, topic: DeclaredTopic): RocketmqTopicAnswer => ({
  ...topic,
  queues: declarationInForce(state, topic).queues.map((queues) => ({
    ...queues,
    cluster: state.namedSets.get(queues.set)?.cluster ?? null,
  })),
  ...(state.rocketmqQueueChanges.has(topic.name) && { isChanging: true }),
  order: isOrderedTopic(state, topic.name),
  near: ruleOfTopic(state, topic.name),
  source: state.declaredTopics.has(topic.name) ? 'declared' : 'reported',
});

function* topicsOnSets(
  state: MetadataState,
  sets: ReadonlySet<string>,
): Steps<AnswerOf<'rocketmqClusterTopics'>> {
  const topics: RocketmqTopicAnswer[] = [];
  let leftOff = 0;
  for (const names of sets.size === 0 ? [] : [state.declaredTopics, state.topicQueues]) {
    for (const name of names.keys()) {
      yield VALUE_WORK_BYTES;
      if (isSystemTopic(state, name) || (names === state.topicQueues && state.declaredTopics.has(name)))
        continue;
      const topic = requireRocketmqTopic(state, name);
      if (!topic.ok || !topic.value.queues.some(({ set }) => sets.has(set))) continue;
      if (topics.length < MOST_LISTED) topics.push(topicView(state, topic.value));
      else leftOff += 1;
    }
  }
  return { topics: topics.sort(byText(({ name }) => name)), leftOff };
}

export const rocketmqClusterTopics = serve(
  ENDPOINTS.rocketmqClusterTopics,
  async ({ parameters, ports: { nodeApi } }) => {
    const sets = new Set(setsMeantBy(nodeApi.state(), parameters.cluster).map(({ name }) => name));
    return accepted(await inSlices(topicsOnSets(nodeApi.state(), sets)));
  },
);

export const rocketmqTopicGet = serve(ENDPOINTS.rocketmqTopicGet, ({ parameters, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const topic = requireRocketmqTopic(state, parameters.topic);
  if (!topic.ok) return topic;
  const view = topicView(state, topic.value);
  return accepted({ ...view, ...applicationField(state, view.queues[0]?.cluster ?? '', parameters.topic) });
});

/**
 * Refuses queues on unknown broker sets. The state machine does not check this, because a restore declares topics
 * before brokers have registered.
 */
function knownQueues<Queues extends { readonly set: string }>(
  state: MetadataState,
  queues: readonly Queues[],
) {
  const unknown = queues.find(({ set }) => !state.namedSets.has(groupName(set)));
  return unknown === undefined
    ? accepted(queues.map((one) => ({ ...one, set: groupName(one.set) })))
    : refused('unknownBrokerSet', `No broker of ${unknown.set} is registered.`, { field: 'queues' });
}

export const rocketmqTopicAdd = serveBody(
  ENDPOINTS.rocketmqTopicAdd,
  ({ body: { near, ...topic }, by, ports }) => {
    const state = ports.nodeApi.state();
    const allowed = checkMayCreate(state, `topic ${topic.name}`);
    if (!allowed.ok) return allowed;
    const kind = checkTopicKind(topic.name, topic.attributes);
    if (!kind.ok) return kind;
    const queues = knownQueues(state, topic.queues);
    if (!queues.ok) return queues;
    const isUntouched =
      !state.topicQueues.has(topic.name) &&
      ![topic.name, EVERY_TOPIC].some((name) => state.topicNears.has(name));
    const command = {
      ...({
        type: 'rocketmqTopic.add',
        near: near ?? (isUntouched ? 'prefer' : null),
        by,
        wallMs: ports.clock.now().wallMs,
      } as const),
      topic: { ...topic, queues: queues.value },
    };
    const named = checkBrokerNames(state, [command]);
    if (!named.ok) return named;
    return proposeForSets(
      ports,
      command,
      topic.queues.map(({ set }) => set),
      'topic',
    );
  },
);

/** The sets that have the topic or should have it, by the newest state. */
async function setsOfTopic(ports: HttpListenerPorts, name: string): Promise<Result<readonly string[]>> {
  const current = await readBarrier(ports);
  const topic = current.ok ? requireRocketmqTopic(ports.nodeApi.state(), name) : current;
  if (!topic.ok) return topic;
  const registered =
    ports.nodeApi
      .state()
      .topicQueues.get(name)
      ?.map((place) => place.name) ?? [];
  return accepted([...new Set([...topic.value.queues.map(({ set }) => set), ...registered])]);
}

export const rocketmqTopicChange = serveBody(
  ENDPOINTS.rocketmqTopicChange,
  async ({ parameters: { topic: name }, body, by, ports }) => {
    const sets = await setsOfTopic(ports, name);
    if (!sets.ok) return sets;
    return proposeForSets(
      ports,
      { type: 'rocketmqTopic.set', name, ...body, by, wallMs: ports.clock.now().wallMs },
      sets.value,
    );
  },
);

/** Refuses to remove a topic with unread messages, because brokers delete the messages with the topic. */
export async function checkAllRead(
  ports: HttpListenerPorts,
  topic: string,
  forcing = '--force',
): Promise<Result<null>> {
  const page = await ports.governance.backlogs({ cluster: '', topic });
  if (!page.ok) return page;
  const { backlogs, problems } = page.value;
  const behind = backlogs
    .flatMap(({ consumerGroups }) => consumerGroups)
    .find(({ unread, pending }) => unread + pending > 0);
  const isUnread = backlogs.some(
    ({ messages, consumerGroups }) => messages > 0 && consumerGroups.length === 0,
  );
  const why = behind
    ? `Consumer group ${behind.consumerGroup} has not read all messages of ${topic}.`
    : isUnread
      ? `No consumer group has read the messages of ${topic}.`
      : problems[0]?.message;
  return why === undefined
    ? accepted(null)
    : refused(
        'invalidRequest',
        `${why} Nothing was changed; ${forcing} deletes the topic with its messages.`,
      );
}

export const rocketmqTopicRemove = serve(
  ENDPOINTS.rocketmqTopicRemove,
  async ({ parameters: { topic: name }, query, by, ports }) => {
    const sets = await setsOfTopic(ports, name);
    if (!sets.ok) return sets;
    const meant = setsMeantBy(ports.nodeApi.state(), query.cluster);
    if (query.cluster !== undefined && !meant.some((set) => sets.value.includes(set.name)))
      return refused('unknownTopic', `Cluster ${query.cluster} has no RocketMQ topic ${name}.`, {
        field: 'topic',
      });
    const checked = query.force === 'true' ? sets : await checkAllRead(ports, name);
    if (!checked.ok) return checked;
    return proposeForSets(
      ports,
      { type: 'rocketmqTopic.remove', name, by, wallMs: ports.clock.now().wallMs },
      sets.value,
    );
  },
);
