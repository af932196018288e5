/** Plans, begins, shows and aborts a change of a topic's queues. */

import type { z } from 'zod';
import type { AnswerOf } from '../../contract/endpoints.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { QueueChangePlan } from '../../contract/queue-changes.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { isSameLayout, layoutAfter, type QueueRequest } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { beginningOf, declaredQueuesOf } from '../../core/state/tier/topic-changes.ts';
import type { TopicView } from '../../core/state/topic-view.ts';
import { requireTopicView } from '../../core/state/topic-view.ts';
import { knownTakeovers } from '../applications/adoptions.ts';
import { checkNamesOfChange } from '../applications/consents.ts';
import { takeoverText } from '../applications/existing-names.ts';
import { changeInspector } from '../change-plans/findings.ts';
import { unusedRetentionWarnings } from '../change-plans/kept-messages.ts';
import { closingOf, remarksOnChange } from '../change-plans/remarks.ts';
import {
  type Caller,
  type EndpointOutcome,
  type HttpListenerPorts,
  keyOf,
  propose,
  readBarrier,
  requireTopic,
  serve,
  serveBody,
} from '../endpoint.ts';
import { checkClosing, checkClosingByMove } from './closing.ts';
import { checkRecount, replicaWarnings } from './external-clusters.ts';
import { abortOnRocketmq, beginOnRocketmq } from './rocketmq-queue-changes.ts';
import { queuesView } from './topics.ts';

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
}: BeginCall): Promise<EndpointOutcome<QueueChangePlan>> {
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
  if (topic.change === undefined && isSameLayout(topic.queues, to))
    return { ok: true, value: { ...layouts, isBegun: false, notes: [], warnings: [] }, lookedOnly: true };
  const possible = beginningOf(state, topic, to, body.unsafe);
  if (!possible.ok) return possible;
  const counted = await checkRecount(ports, command);
  if (!counted.ok) return counted;
  const named = await checkNamesOfChange(ports, caller, command);
  if (!named.ok) return named;
  const ofClosing = await checkClosingByMove(ports, command);
  if (!ofClosing.ok) return ofClosing;
  const { notes, warnings: ofState } = remarksOnChange(state, topic, to, body.unsafe);
  const [ofReplicas, takeovers, findings] = await Promise.all([
    replicaWarnings(ports, [command]),
    knownTakeovers(ports, state, topic.cluster, [command]),
    changeInspector(ports, topic.cluster)(topic, to),
  ]);
  const warnings = [
    ...ofState,
    ...ofClosing.value,
    ...ofReplicas(command),
    ...takeovers.map(takeoverText),
    ...findings.warnings,
    ...unusedRetentionWarnings(state, { ...topic, queues: to }),
  ];
  const plan = { ...layouts, notes, warnings, ...(findings.strandsClients && { strandsClients: true }) };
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
