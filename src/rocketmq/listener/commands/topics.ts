/**
 * Changes of topics and write permissions in the routes. Brokers keep their own topics and permissions: a topic that a
 * broker still has comes back with its next registration.
 */

import { clusterName, groupName } from '../../../core/primitives/identifiers.ts';
import { checkMayCreate } from '../../../core/state/applications/ownership.ts';
import { isSystemTopic, requireRocketmqTopic } from '../../../core/state/rocketmq/topic-queries.ts';
import { REQUEST, RESPONSE, type RequestCode } from '../../wire/codes.ts';
import { decodeTopicQueues } from '../../wire/messages/topics.ts';
import { failure, type RemotingAnswer, refusalAnswer, SUCCESS, success, unreadable } from '../answer.ts';
import { propose } from '../asking.ts';
import type { ListenerCommand, RemotingCall } from '../command.ts';
import { brokerNameIn, textIn, topicIn } from '../names.ts';

/** 216: removes a topic from the routes of one cluster, or of all. */
export const deleteTopic: ListenerCommand = {
  code: REQUEST.deleteTopicInNamesrv,
  operatorAction: () => 'delete a topic',
  run: async ({ listener, request: { fields } }: RemotingCall): Promise<RemotingAnswer> => {
    const topic = topicIn(textIn(fields, 'topic'));
    if (!topic.ok) return refusalAnswer(topic.refusal);
    const cluster = textIn(fields, 'clusterName');
    const done = await propose(listener, {
      type: 'naming.deleteTopic',
      topic: topic.value,
      cluster: cluster === '' ? null : clusterName(cluster),
    });
    return done.ok ? SUCCESS : refusalAnswer(done.refusal);
  },
};

/**
 * Whether a broker sent the request. One that has just reconnected has not identified itself yet, so any connection
 * from a registered broker's host counts as well.
 */
function isFromBroker({ listener, channel }: RemotingCall): boolean {
  if (listener.knownBrokers.isOfBroker(channel.id)) return true;
  return [...listener.nodeApi.state().registrations.values()].some(({ name, address }) =>
    listener.hosts.hostsOf({ name, address, links: ['nameServer'] }).includes(channel.host),
  );
}

/** 217: a broker registers one topic alone. */
export const registerTopic: ListenerCommand = {
  code: REQUEST.registerTopicInNamesrv,
  operatorAction: (call) => (isFromBroker(call) ? null : 'register a topic'),
  run: async ({ listener, request: { fields, body } }: RemotingCall): Promise<RemotingAnswer> => {
    const topic = topicIn(textIn(fields, 'topic'));
    if (!topic.ok) return refusalAnswer(topic.refusal);
    const state = listener.nodeApi.state();
    const isNew = !requireRocketmqTopic(state, topic.value).ok && !isSystemTopic(state, topic.value);
    const allowed = checkMayCreate(state, `topic ${topic.value}`);
    if (isNew && !allowed.ok) return refusalAnswer(allowed.refusal);
    const topicQueues = decodeTopicQueues(body);
    if (topicQueues.kind === 'damaged') return unreadable(topicQueues.damage);
    if (topicQueues.value.length === 0) return failure(RESPONSE.systemError, 'the route has no queues');
    const queues = topicQueues.value.map((queue) => ({
      name: groupName(queue.brokerName),
      readQueues: queue.readQueueNums,
      writeQueues: queue.writeQueueNums,
      permission: queue.perm,
      sysFlag: queue.topicSysFlag,
    }));
    const done = await propose(listener, { type: 'naming.putTopic', topic: topic.value, queues });
    return done.ok ? SUCCESS : refusalAnswer(done.refusal);
  },
};

/** 205 and 327: takes the write permission from all queues of a broker set, or gives it back. */
const setWritePermission = (
  code: RequestCode,
  permission: 'wiped' | 'added',
  countField: string,
): ListenerCommand => ({
  code,
  operatorAction: () => 'change a write permission',
  run: async ({ listener, request }) => {
    const name = brokerNameIn(textIn(request.fields, 'brokerName'));
    if (!name.ok) return refusalAnswer(name.refusal);
    const done = await propose(listener, { type: 'naming.setWritePermission', name: name.value, permission });
    if (!done.ok && done.refusal.code !== 'unknownBrokerSet') return refusalAnswer(done.refusal);
    return success({ [countField]: listener.nodeApi.state().namedSets.get(name.value)?.topics ?? 0 });
  },
});

export const wipeWritePermission = setWritePermission(
  REQUEST.wipeWritePermOfBroker,
  'wiped',
  'wipeTopicCount',
);
export const addWritePermission = setWritePermission(REQUEST.addWritePermOfBroker, 'added', 'addTopicCount');
