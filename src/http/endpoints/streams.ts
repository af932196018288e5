/** The backlogs and dead letters of a topic, on every kind of broker. The governance worker reads the brokers. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { lacksGrant, type PermittedTopic } from '../../core/state/applications/grants.ts';
import { setsToSample } from '../../core/state/rocketmq/kind-queries.ts';
import { checkOperation, requireTopicView } from '../../core/state/topic-view.ts';
import { groupsWithUndeclaredStreams } from '../../governance/topics/backlogs.ts';
import type { SettleAction } from '../../governance/topics/messages/dead-letters.ts';
import type { PermittedSubscription, SubscriptionNames } from '../../governance/topics/messages/views.ts';
import { type HttpListenerPorts, propose, readBarrier, serve, serveBody } from '../endpoint.ts';
import { askBrokers, askForMessages } from './messages.ts';
import { listClients } from './sessions.ts';

type SubscriptionCall = {
  readonly parameters: { readonly topic: string; readonly consumerGroup: string };
  readonly query: { readonly cluster: string };
  readonly topic: Result<PermittedTopic>;
  readonly ports: HttpListenerPorts;
};

const subscriptionOf = (
  { parameters, query }: SubscriptionCall,
  { name, places }: PermittedTopic,
): PermittedSubscription => ({
  cluster: query.cluster,
  topic: name,
  consumerGroup: parameters.consumerGroup,
  places,
});

/**
 * Refuses to delete a consumer group while one of its consumers runs, because that consumer would recreate its group
 * and read everything a second time.
 */
async function checkAbandoned(
  ports: HttpListenerPorts,
  { cluster, topic, consumerGroup }: SubscriptionNames,
): Promise<Result<null>> {
  const list = await listClients(ports, { cluster, consumerGroup });
  if (!list.ok) return list;
  if (!list.value.isComplete)
    return refused('noLeader', 'A new leader does not know yet which consumers run. Try again shortly.');
  const running = list.value.clients.find(({ topics }) => topics.includes(topic))?.consumer ?? null;
  return running === null
    ? accepted(null)
    : refused(
        'invalidRequest',
        `${consumerGroup} is not abandoned: its member ${running.member} runs. Stop its consumers first; \`pollux topic clients\` lists them.`,
      );
}

/** A group that has lost its grant is still declared with the topic, which would keep the topic from being trimmed. */
async function dropUngrantedTopic(
  { ports, by }: SubscriptionCall & { readonly by: string },
  { cluster, topic, consumerGroup }: SubscriptionNames,
  resolved: PermittedTopic,
): Promise<Result<unknown>> {
  const state = ports.nodeApi.state();
  const group = state.consumerGroups.get(`${cluster}/${consumerGroup}`);
  if (group?.topics === undefined || !lacksGrant(state, cluster, consumerGroup, resolved))
    return accepted(null);
  const topics = group.topics.filter((one) => one !== topic);
  return propose(ports, {
    type: 'consumerGroup.set',
    cluster: group.cluster,
    name: group.name,
    topics,
    by,
    wallMs: ports.clock.now().wallMs,
  });
}

export const backlogForget = serve(ENDPOINTS.backlogForget, async (call) => {
  const { ports, topic } = call;
  if (!topic.ok) return topic;
  const names = subscriptionOf(call, topic.value);
  const able = checkOperation(topic.value, 'forget');
  const abandoned = able.ok ? await checkAbandoned(ports, names) : able;
  const undeclared = abandoned.ok ? await dropUngrantedTopic(call, names, topic.value) : abandoned;
  return undeclared.ok ? askBrokers(ports, 'consumerGroupForget', names) : undeclared;
});

export const backlogList = serve(ENDPOINTS.backlogList, async ({ query, ports }) => {
  const { cluster, topic } = query;
  // The read barrier finds a topic that was just declared through another node. If the barrier fails, RocketMQ
  // backlogs are served anyway.
  const current = await readBarrier(ports);
  const state = ports.nodeApi.state();
  if (setsToSample(state, cluster, topic).length > 0) return ports.governance.backlogs(query);
  if (!current.ok) return current;
  const able = topic === undefined ? accepted(null) : requireTopicView(state, cluster, topic);
  if (groupsWithUndeclaredStreams(state, ports.nodeApi.alerts(), cluster).length === 0) {
    if (!able.ok) return able;
    if (state.topics.size === 0) return accepted({ backlogs: [], next: null, problems: [] });
  }
  const page = await ports.governance.backlogs(query);
  // An undeclared topic is still shown while Streams hold unread messages of it.
  return !able.ok && page.ok && page.value.backlogs.length === 0 ? able : page;
});

const settle = (action: SettleAction, call: SubscriptionCall, ids: readonly string[]) =>
  call.topic.ok
    ? askForMessages(call.ports, 'deadLetterSettle', {
        ...subscriptionOf(call, call.topic.value),
        action,
        ids,
      })
    : call.topic;

export const deadLetterList = serve(ENDPOINTS.deadLetterList, (call) =>
  call.topic.ok
    ? askForMessages(call.ports, 'deadLetterList', {
        ...call.query,
        ...subscriptionOf(call, call.topic.value),
      })
    : call.topic,
);

export const deadLetterGet = serve(ENDPOINTS.deadLetterGet, (call) =>
  call.topic.ok
    ? askForMessages(call.ports, 'deadLetterGet', {
        ...subscriptionOf(call, call.topic.value),
        id: call.parameters.id,
      })
    : call.topic,
);

export const deadLetterResend = serveBody(ENDPOINTS.deadLetterResend, (call) =>
  settle('resend', call, call.body.ids),
);

export const deadLetterDrop = serveBody(ENDPOINTS.deadLetterDrop, (call) =>
  settle('drop', call, call.body.ids),
);
