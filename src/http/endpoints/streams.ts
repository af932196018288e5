/** Backlogs come from the governance worker's samples. For the dead letters of Streams, the node that is asked reads the masters itself. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { StreamsPort, Subscription } from '../../core/leader/streams-port.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { setsMeantBy } from '../../core/state/rocketmq/broker-set-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { CONSUMERS_LEVEL } from '../../core/state/state-parts.ts';
import { groupsWithUndeclaredStreams } from '../../core/topics/backlogs.ts';
import type { RocketmqSubscription } from '../../core/topics/messages/views.ts';
import {
  type HttpListenerPorts,
  readBarrier,
  requireStreamsTopic,
  requireTopic,
  serve,
  serveBody,
} from '../endpoint.ts';
import { askForMessages, checkInIdc } from './messages.ts';
import { listClients } from './sessions.ts';

const checkStreamsLevel = ({ nodeApi }: HttpListenerPorts): Result<null> =>
  nodeApi.state().featureLevel < CONSUMERS_LEVEL
    ? refused('upgradeUnfinished', 'Nodes read Streams only after `pollux tier upgrade finish`.')
    : accepted(null);

const isRocketmqTopic = (state: MetadataState, cluster: string, topic: string): boolean =>
  state.topicQueues.has(topic) && !requireTopic(state, cluster, topic).ok;

/**
 * Returns the access to Redis Streams. It passes a read barrier first, so that a lagging node does not connect to
 * former masters or to servers that pollux no longer manages.
 */
export async function currentStreams(ports: HttpListenerPorts): Promise<Result<StreamsPort>> {
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const level = checkStreamsLevel(ports);
  if (!level.ok) return level;
  return ports.streams === undefined
    ? refused(
        'brokerUnreachable',
        `${ports.nodeApi.status().node} has no \`redis\` section in its configuration. Ask another node, with --node.`,
      )
    : accepted(ports.streams);
}

type SubscriptionCall = {
  readonly parameters: { readonly topic: string; readonly consumerGroup: string };
  readonly query: { readonly cluster: string };
  readonly ports: HttpListenerPorts;
};

async function withSubscription<Value>(
  { parameters, query, ports }: SubscriptionCall,
  work: (streams: StreamsPort, of: Subscription) => Promise<Result<Value>>,
): Promise<Result<Value>> {
  if (isRocketmqTopic(ports.nodeApi.state(), query.cluster, parameters.topic)) {
    const instead = '`mqadmin deleteSubGroup` deletes an abandoned group.';
    return refused(
      'invalidRequest',
      `This works on Streams only, and ${parameters.topic} is a topic of RocketMQ. ${instead}`,
      { field: 'topic' },
    );
  }
  const streams = await currentStreams(ports);
  if (!streams.ok) return streams;
  const topic = requireStreamsTopic(ports.nodeApi.state(), query.cluster, parameters.topic);
  return topic.ok
    ? work(streams.value, { topic: topic.value, consumerGroup: parameters.consumerGroup })
    : topic;
}

/**
 * Refuses to delete a consumer group while one of its consumers runs, because that consumer would recreate its group
 * and read everything a second time.
 */
async function checkAbandoned(
  ports: HttpListenerPorts,
  { topic, consumerGroup }: Subscription,
): Promise<Result<null>> {
  const list = await listClients(ports, { cluster: topic.cluster, consumerGroup });
  if (!list.ok) return list;
  if (!list.value.isComplete)
    return refused('noLeader', 'A new leader does not know yet which consumers run. Try again shortly.');
  const running = list.value.clients.find(({ topics }) => topics.includes(topic.name))?.consumer ?? null;
  return running === null
    ? accepted(null)
    : refused(
        'invalidRequest',
        `${consumerGroup} is not abandoned: its member ${running.member} runs. Stop its consumers first; \`pollux topic clients\` lists them.`,
      );
}

/** Like `withSubscription`, for work that reads messages. The governance worker does it for a topic of RocketMQ. */
function withLetters<Value>(
  call: SubscriptionCall,
  onStreams: (streams: StreamsPort, of: Subscription) => Promise<Result<Value>>,
  onRocketmq: (of: RocketmqSubscription) => Promise<Result<Value>>,
): Promise<Result<Value>> | Result<never> {
  const { parameters, query, ports } = call;
  const inIdc = checkInIdc(ports);
  if (!inIdc.ok) return inIdc;
  return isRocketmqTopic(ports.nodeApi.state(), query.cluster, parameters.topic)
    ? onRocketmq({ cluster: query.cluster, topic: parameters.topic, consumerGroup: parameters.consumerGroup })
    : withSubscription(call, onStreams);
}

const settle = (action: 'resend' | 'drop', call: SubscriptionCall, ids: readonly string[]) =>
  withLetters(
    call,
    (streams, of) => streams.settle(of, action, ids),
    (of) => askForMessages(call.ports, 'rocketmqLettersSettle', { ...of, action, ids }),
  );

export const streamHandlers = {
  backlogList: serve(ENDPOINTS.backlogList, async ({ query, ports }) => {
    const { cluster, topic } = query;
    // The read barrier finds a topic that was just declared through another node. If the barrier fails, RocketMQ
    // backlogs are served anyway.
    const current = await readBarrier(ports);
    const state = ports.nodeApi.state();
    const isOfRocketmq =
      topic === undefined ? setsMeantBy(state, cluster).length > 0 : isRocketmqTopic(state, cluster, topic);
    if (isOfRocketmq) return ports.governance.backlogs(query);
    const checked = current.ok ? checkStreamsLevel(ports) : current;
    if (!checked.ok) return checked;
    const known = topic === undefined ? checked : requireStreamsTopic(state, cluster, topic);
    if (groupsWithUndeclaredStreams(state, ports.nodeApi.alerts(), cluster).length === 0) {
      if (!known.ok) return known;
      if (state.topics.size === 0) return accepted({ backlogs: [], next: null, problems: [] });
    }
    const page = await ports.governance.backlogs(query);
    // An undeclared topic is still shown while Streams hold unread messages of it.
    return !known.ok && page.ok && page.value.backlogs.length === 0 ? known : page;
  }),
  backlogForget: serve(ENDPOINTS.backlogForget, (call) =>
    withSubscription(call, async (streams, of) => {
      const abandoned = await checkAbandoned(call.ports, of);
      return abandoned.ok ? streams.forget(of) : abandoned;
    }),
  ),
  deadLetterList: serve(ENDPOINTS.deadLetterList, (call) =>
    withLetters(
      call,
      (streams, of) => streams.deadLetters(of, call.query),
      (of) => askForMessages(call.ports, 'rocketmqLetters', { ...of, ...call.query }),
    ),
  ),
  deadLetterGet: serve(ENDPOINTS.deadLetterGet, (call) =>
    withLetters(
      call,
      (streams, of) => streams.deadLetter(of, call.parameters.id),
      (of) => askForMessages(call.ports, 'rocketmqLetter', { ...of, id: call.parameters.id }),
    ),
  ),
  deadLetterResend: serveBody(ENDPOINTS.deadLetterResend, (call) => settle('resend', call, call.body.ids)),
  deadLetterDrop: serveBody(ENDPOINTS.deadLetterDrop, (call) => settle('drop', call, call.body.ids)),
};
