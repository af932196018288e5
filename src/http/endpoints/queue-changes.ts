/** Plans, begins, shows and aborts a change of a topic's queues. */
import type { z } from 'zod';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import {
  countsOn,
  groupsOf,
  isSameLayout,
  layoutAfter,
  type QueueRequest,
} from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { checkLevel } from '../../core/state/command.ts';
import type { DeclaredTopic } from '../../core/state/rocketmq/broker-set-state.ts';
import { requireRocketmqTopic } from '../../core/state/rocketmq/topic-queries.ts';
import type { Topic } from '../../core/state/state.ts';
import { externalsOf } from '../../core/state/tier/external-clusters.ts';
import { beginningOf, declaredQueuesOf, needsCut } from '../../core/state/tier/topic-changes.ts';
import { viewOfTopic } from '../../core/state/topic-view.ts';
import {
  type HttpListenerPorts,
  keyOf,
  propose,
  readBarrier,
  requireTopic,
  serve,
  serveBody,
} from '../endpoint.ts';
import { closingOf, planOfMove } from './external-clusters.ts';
import { askBrokers } from './messages.ts';
import { abortOnRocketmq, beginOnRocketmq, progressOnRocketmq } from './rocketmq-queue-changes.ts';
import { listClients } from './sessions.ts';
import { queuesView } from './topics.ts';

const CLIENTS_NAMED = 10;

type Call = {
  readonly parameters: { readonly topic: string };
  readonly query: { readonly cluster: string };
  readonly ports: HttpListenerPorts;
};

/** Finds the topic on Streams, or else on RocketMQ, where a topic's name is the same in all clusters. */
async function currentTopic({ parameters, query, ports }: Call): Promise<Result<Topic | DeclaredTopic>> {
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const ofStreams = requireTopic(ports.nodeApi.state(), query.cluster, parameters.topic);
  const ofRocketmq = requireRocketmqTopic(ports.nodeApi.state(), parameters.topic);
  return !ofStreams.ok && ofRocketmq.ok ? ofRocketmq : ofStreams;
}

const isOnStreams = (topic: Topic | DeclaredTopic): topic is Topic => 'cluster' in topic;

function requestOf<Name extends string>(
  { queues = [], move }: z.output<typeof ENDPOINTS.queueChangeBegin.body>,
  nameOf: (name: string) => Name,
): QueueRequest<Name> {
  return move === undefined
    ? { kind: 'set', queues: queues.map((one) => ({ ...one, group: nameOf(one.group) })) }
    : { kind: 'move', from: move.from === undefined ? null : nameOf(move.from), to: move.to.map(nameOf) };
}

const retiresQueues = (from: Topic['queues'], to: Topic['queues']): boolean =>
  groupsOf(from).some((group) => countsOn(from, group).readQueues > countsOn(to, group).readQueues);

function notesOf(topic: Topic, to: Topic['queues']): string[] {
  const ofOrder = needsCut(topic, { from: topic.queues, to })
    ? 'Producers wait for a moment, and change over together. A consumer group reads the new queue of a key once it has finished the old one.'
    : 'Producers change over with their next route, within seconds. Consumers read old and new queues side by side.';
  const ofOldQueues =
    'An old queue is deleted when every consumer group has read it. Its acknowledged messages go with it, and its delayed messages move.';
  return [ofOrder, ...(retiresQueues(topic.queues, to) ? [ofOldQueues] : [])];
}

/**
 * Whether a client's SDK is too old for a safe queue change. Before 0.2, a master cannot refuse its writes for using an
 * outdated route, and its consumers do not finish old queues before reading new ones.
 */
const isOutdated = (version: string | null): boolean => version === null || /^0\.[01]\./.test(version);

async function warningsOf(ports: HttpListenerPorts, topic: Topic, to: Topic['queues']): Promise<string[]> {
  const risks = [
    ...(needsCut(topic, { from: topic.queues, to }) ? ['keep the order of keys'] : []),
    ...(retiresQueues(topic.queues, to) ? ['notice a retired queue after a long pause'] : []),
  ].join(', or to ');
  const ofStrict =
    topic.near === 'strict'
      ? ['The topic is `near: strict`: each IDC with queues needs consumers of its own.']
      : [];
  if (risks === '') return ofStrict;
  const list = await listClients(ports, { cluster: topic.cluster });
  const outdated = (list.ok ? list.value.clients : [])
    .filter(({ topics, version }) => topics.includes(topic.name) && isOutdated(version))
    .map(
      ({ application, consumer, version }) =>
        `${consumer === null ? `producer ${application}` : `consumer ${consumer.member} of ${consumer.consumerGroup}`} (${version ?? 'no version'})`,
    );
  const names = [...new Set(outdated)];
  const more = names.length > CLIENTS_NAMED ? `, and ${names.length - CLIENTS_NAMED} more` : '';
  const isComplete = list.ok && list.value.isComplete && list.value.leftOff === 0;
  return [
    ...ofStrict,
    ...(names.length > 0
      ? [`These clients are too old to ${risks}: ${names.slice(0, CLIENTS_NAMED).join(', ')}${more}.`]
      : []),
    ...(isComplete
      ? []
      : [
          'The leader cannot list all clients at the moment, so clients that are too old may be missing here.',
        ]),
  ];
}

export const queueChangeBegin = serveBody(ENDPOINTS.queueChangeBegin, async (call) => {
  const { query, body, by, ports } = call;
  const found = await currentTopic(call);
  if (!found.ok) return found;
  const topic = found.value;
  if (!isOnStreams(topic) && body.unsafe)
    return refused('invalidRequest', 'Only a move to or from an external cluster can be unsafe.', {
      field: 'unsafe',
    });
  if (!isOnStreams(topic)) return beginOnRocketmq(call, topic, requestOf(body, groupName), body.plan);
  const request = requestOf(body, (name) => keyOf(query, name));
  const after = layoutAfter(declaredQueuesOf(topic), request);
  if (!after.ok) return after;
  const to = after.value;
  const layouts = { topic: topic.name, from: queuesView(topic.queues), to: queuesView(to) };
  const command = {
    type: 'queueChange.begin',
    cluster: topic.cluster,
    name: topic.name,
    to,
    ...(body.unsafe && { isUnsafe: true }),
    by,
    wallMs: ports.clock.now().wallMs,
  } as const;
  const state = ports.nodeApi.state();
  const level = checkLevel(command, state.featureLevel);
  if (level.ok && topic.change === undefined && isSameLayout(topic.queues, to))
    return { ...accepted({ ...layouts, isBegun: false, notes: [], warnings: [] }), lookedOnly: true };
  const possible = level.ok ? beginningOf(state, topic, to, body.unsafe) : level;
  if (!possible.ok) return possible;
  const ofMove = planOfMove(state, topic, to, body.unsafe);
  const warnings = [...(ofMove?.warnings ?? []), ...(await warningsOf(ports, topic, to))];
  const plan = { ...layouts, notes: ofMove?.notes ?? notesOf(topic, to), warnings };
  if (body.plan) return { ...accepted({ ...plan, isBegun: false }), lookedOnly: true };
  const committed = await propose(ports, command);
  return committed.ok ? accepted({ ...plan, isBegun: true }) : committed;
});

async function obstaclesAt(ports: HttpListenerPorts, topic: Topic): Promise<readonly string[]> {
  const { places } = viewOfTopic(ports.nodeApi.state(), topic);
  const found = await askBrokers(ports, 'streamChangeObstacles', { places });
  return found.ok ? found.value : [found.refusal.message];
}

export const queueChangeGet = serve(ENDPOINTS.queueChangeGet, async (call) => {
  const found = await currentTopic(call);
  if (!found.ok) return found;
  const topic = found.value;
  if (!isOnStreams(topic)) return progressOnRocketmq(call, topic);
  const { change } = topic;
  const queues = queuesView(declaredQueuesOf(topic));
  if (change === undefined) return accepted({ queues, change: null });
  const { phase, abort } = change;
  const isMove = externalsOf(call.ports.nodeApi.state(), topic.queues).length > 0;
  const obstacles = isMove ? (change.waitsFor ?? []) : await obstaclesAt(call.ports, topic);
  const otherwise =
    phase === 'draining'
      ? 'the remaining producers get time to fetch the new route'
      : 'the leader prepares the masters, and their slaves confirm that';
  return accepted({
    queues,
    change: {
      ...{ from: queuesView(change.from), to: queuesView(change.to), phase, isAborted: abort !== undefined },
      waitsFor: obstacles.length > 0 ? [...obstacles] : [otherwise],
    },
  });
});

export const queueChangeAbort = serve(ENDPOINTS.queueChangeAbort, async (call) => {
  const found = await currentTopic(call);
  if (!found.ok) return found;
  if (!isOnStreams(found.value)) return abortOnRocketmq(call, found.value);
  const { cluster, name, change } = found.value;
  const { by, ports } = call;
  const committed = await propose(ports, {
    type: 'queueChange.abort',
    cluster,
    name,
    by,
    wallMs: ports.clock.now().wallMs,
  });
  const to = change?.abort === 'returning' ? change.to : change?.from;
  if (!committed.ok) return committed;
  // Once producers have switched, an abort is a move away from the new queues.
  const turnsBack = change?.phase === 'draining' && change.abort !== 'returning';
  const closing = turnsBack ? closingOf(ports.nodeApi.state(), found.value, change.to) : null;
  return accepted({
    to: queuesView(to ?? found.value.queues),
    ...(closing && { warnings: [closing.warning] }),
  });
});
