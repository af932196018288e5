/** Topics: list, show, declare, change, remove. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { TopicAnswer } from '../../contract/topics.ts';
import { clusterName, keyParts, topicName } from '../../core/primitives/identifiers.ts';
import { pageOf } from '../../core/primitives/pages.ts';
import { accepted } from '../../core/primitives/refusal.ts';
import { ownerOfTopic } from '../../core/state/applications/grants.ts';
import { checkMayCreate } from '../../core/state/applications/ownership.ts';
import { checkBrokerNames } from '../../core/state/broker-names/collisions.ts';
import type { MetadataState, Topic } from '../../core/state/state.ts';
import { declaredQueuesOf } from '../../core/state/tier/topic-changes.ts';
import { retentionOf } from '../../core/state/tier/topics.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { keyOf, propose, requireTopic, serve, serveBody, withFieldNamed } from '../endpoint.ts';

export const queuesView = (queues: Topic['queues']): TopicAnswer['queues'] =>
  queues.map((one) => ({ ...one, group: keyParts(one.group).group }));

function topicView(topic: Topic): TopicAnswer {
  const {
    retention,
    change,
    readers: _,
    writeStop: _stop,
    batchBytes: _bytes,
    kafkaNotes: _notes,
    leftClusters: _left,
    leftGroups: _leftGroups,
    ...fixed
  } = topic;
  return {
    ...fixed,
    retention: retentionOf({ retention }),
    queues: queuesView(declaredQueuesOf(topic)),
    ...(change && { changingGroups: queuesView(topic.queues).map(({ group }) => group) }),
  };
}

export function applicationField(
  state: MetadataState,
  cluster: string,
  topic: string,
): Pick<TopicAnswer, 'application'> {
  const owner = ownerOfTopic(state, cluster, topic)?.application;
  return owner === undefined ? {} : { application: { cluster: owner.cluster, name: owner.name } };
}

export const inCluster =
  (cluster: string | undefined) =>
  (one: { readonly cluster: string }): boolean =>
    cluster === undefined || one.cluster === cluster;

export const topicList = serve(ENDPOINTS.topicList, async ({ query, ports: { nodeApi } }) => {
  const { items, ...next } = await inSlices(pageOf(nodeApi.state().topics, query, inCluster(query.cluster)));
  const topics = await inSlices(mapInSteps(items, topicView));
  return accepted({ topics, ...next });
});

export const topicGet = serve(ENDPOINTS.topicGet, ({ parameters, query, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const topic = requireTopic(state, query.cluster, parameters.topic);
  if (!topic.ok) return topic;
  return accepted({
    ...topicView(topic.value),
    ...applicationField(state, query.cluster, parameters.topic),
  });
});

export const topicAdd = serveBody(ENDPOINTS.topicAdd, ({ query, body, ports }) => {
  const { name, queues, permission, order, near, attributes, owner, labels, retention } = body;
  const allowed = checkMayCreate(ports.nodeApi.state(), `topic ${name}`);
  if (!allowed.ok) return allowed;
  const topic = {
    cluster: clusterName(query.cluster),
    name: topicName(name),
    queues: queues.map(({ group, readQueues, writeQueues }) => ({
      group: keyOf(query, group),
      readQueues,
      writeQueues,
    })),
    permission,
    order,
    near,
    attributes,
    source: 'declared' as const,
    owner,
    labels,
    ...(retention && { retention }),
  };
  const command = { type: 'topic.add', topic } as const;
  const named = checkBrokerNames(ports.nodeApi.state(), [command]);
  return named.ok ? propose(ports, command, 'topic') : named;
});

export const topicRemove = serve(ENDPOINTS.topicRemove, async ({ parameters, query, ports }) => {
  const removed = await propose(ports, {
    type: 'topic.remove',
    cluster: clusterName(query.cluster),
    name: topicName(parameters.topic),
  });
  return withFieldNamed(removed, 'name', 'topic');
});

export const topicChange = serveBody(ENDPOINTS.topicChange, ({ parameters, query, body, by, ports }) =>
  propose(ports, {
    type: 'topic.set',
    cluster: clusterName(query.cluster),
    name: topicName(parameters.topic),
    ...body,
    by,
    wallMs: ports.clock.now().wallMs,
  }),
);
