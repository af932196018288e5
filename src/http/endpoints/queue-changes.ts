/** Plans, begins, shows and aborts a change of a topic's queues. */

import type { z } from 'zod';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { QueueChangePlan } from '../../contract/queue-changes.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import {
  countsOn,
  groupsOf,
  isSameLayout,
  layoutAfter,
  type QueueRequest,
} from '../../core/primitives/queue-counts.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { checkLevel } from '../../core/state/command.ts';
import type { Topic } from '../../core/state/state.ts';
import { beginningOf, declaredQueuesOf, needsCut } from '../../core/state/tier/topic-changes.ts';
import type { TopicView } from '../../core/state/topic-view.ts';
import { requireTopicView } from '../../core/state/topic-view.ts';
import { knownTakeovers } from '../applications/adoptions.ts';
import { checkNamesOfChange } from '../applications/consents.ts';
import { takeoverText } from '../applications/existing-names.ts';
import {
  type Caller,
  type HttpListenerPorts,
  keyOf,
  type Outcome,
  propose,
  readBarrier,
  requireTopic,
  serve,
  serveBody,
} from '../endpoint.ts';
import { checkClosing, checkClosingByMove } from './closing.ts';
import { checkRecount, closingOf, planOfMove, replicaWarnings } from './external-clusters.ts';
import { abortOnRocketmq, beginOnRocketmq } from './rocketmq-queue-changes.ts';
import { listClients } from './sessions.ts';
import { queuesView } from './topics.ts';

const CLIENTS_NAMED = 10;

type Call = {
  readonly parameters: { readonly topic: string };
  readonly query: { readonly cluster: string };
  readonly by: string;
  readonly ports: HttpListenerPorts;
};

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

type BeginCall = Call & {
  readonly caller: Caller | null;
  readonly body: z.output<typeof ENDPOINTS.queueChangeBegin.body>;
};

async function beginOnTopic({
  parameters,
  query,
  body,
  by,
  caller,
  ports,
}: BeginCall): Promise<Outcome<QueueChangePlan>> {
  const found = requireTopic(ports.nodeApi.state(), query.cluster, parameters.topic);
  if (!found.ok) return found;
  const topic = found.value;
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
    return { ok: true, value: { ...layouts, isBegun: false, notes: [], warnings: [] }, lookedOnly: true };
  const possible = level.ok ? beginningOf(state, topic, to, body.unsafe) : level;
  if (!possible.ok) return possible;
  const counted = await checkRecount(ports, command);
  if (!counted.ok) return counted;
  const named = await checkNamesOfChange(ports, caller, command);
  if (!named.ok) return named;
  const ofClosing = await checkClosingByMove(ports, command);
  if (!ofClosing.ok) return ofClosing;
  const ofMove = planOfMove(state, topic, to, body.unsafe);
  const ofReplicas = await replicaWarnings(ports, [command]);
  const warnings = [
    ...(ofMove?.warnings ?? []),
    ...ofClosing.value,
    ...ofReplicas(command),
    ...(await knownTakeovers(ports, state, topic.cluster, [command])).map(takeoverText),
    ...(await warningsOf(ports, topic, to)),
  ];
  const plan = { ...layouts, notes: ofMove?.notes ?? notesOf(topic, to), warnings };
  if (body.plan) return { ok: true, value: { ...plan, isBegun: false }, lookedOnly: true };
  const committed = await propose(ports, command);
  return committed.ok ? accepted({ ...plan, isBegun: true }) : committed;
}

async function abortOnTopic({
  parameters,
  query,
  by,
  ports,
}: Call): Promise<Result<AnswerOf<'queueChangeAbort'>>> {
  const found = requireTopic(ports.nodeApi.state(), query.cluster, parameters.topic);
  if (!found.ok) return found;
  const { cluster, name, change } = found.value;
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
  const checked = turnsBack
    ? await checkClosing(ports, { cluster, name, queues: change.to }, 'move')
    : accepted([]);
  // The abort is not refused, because it also reopens the old queues.
  const ofClosing = checked.ok ? checked.value : [`The move back has to wait. ${checked.refusal.message}`];
  return accepted({
    to: queuesView(to ?? found.value.queues),
    ...(closing && { warnings: [closing.warning, ...ofClosing] }),
  });
}

/** Each record of a topic has its own commands. */
const BY_RECORD = {
  topic: { begin: beginOnTopic, abort: abortOnTopic },
  rocketmqTopic: {
    begin: (call: BeginCall) =>
      beginOnRocketmq(call, call.parameters.topic, requestOf(call.body, groupName), call.body),
    abort: (call: Call) => abortOnRocketmq(call, call.parameters.topic),
  },
} as const;

async function currentTopic({ parameters, query, ports }: Call): Promise<Result<TopicView>> {
  const current = await readBarrier(ports);
  return current.ok ? requireTopicView(ports.nodeApi.state(), query.cluster, parameters.topic) : current;
}

export const queueChangeBegin = serveBody(ENDPOINTS.queueChangeBegin, (call) =>
  call.topic.ok ? BY_RECORD[call.topic.value.record].begin(call) : call.topic,
);

export const queueChangeAbort = serve(ENDPOINTS.queueChangeAbort, (call) =>
  call.topic.ok ? BY_RECORD[call.topic.value.record].abort(call) : call.topic,
);

export const queueChangeGet = serve(ENDPOINTS.queueChangeGet, async (call) => {
  const topic = await currentTopic(call);
  if (!topic.ok) return topic;
  const { layout, change } = topic.value;
  if (change === null) return accepted({ queues: [...layout], change: null });
  const { from, to, written, phase, isAborted } = change;
  const found = await call.ports.governance.queueChangeObstacles(change);
  const obstacles = found.ok ? found.value : [found.refusal.message];
  const otherwise =
    phase === 'draining'
      ? 'the remaining producers get time to fetch the new route'
      : 'the leader prepares the masters, and their slaves confirm that';
  return accepted({
    queues: [...written],
    change: {
      from: [...from],
      to: [...to],
      phase,
      isAborted,
      waitsFor: obstacles.length > 0 ? [...obstacles] : [otherwise],
    },
  });
});
