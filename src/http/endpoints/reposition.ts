/** Rewinds or skips a consumer group, on every kind of broker, and writes that into the history. */

import type { z } from 'zod';
import { type AnswerOf, ENDPOINTS } from '../../contract/endpoints.ts';
import { principalOf } from '../../core/access/roles.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { LIMITS } from '../../core/primitives/limits.ts';
import { sum } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { repositionDetail } from '../../core/primitives/stored-details.ts';
import { checkGroupReads, type PermittedTopic, permit } from '../../core/state/applications/grants.ts';
import { type ResolvedTopic, resolveTopic } from '../../core/state/applications/topic-access.ts';
import { setsMeantBy } from '../../core/state/rocketmq/broker-set-queries.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { refuseUnknownTopic } from '../../core/state/topic-view.ts';
import type { Reposition, Repositioned } from '../../governance/topics/reposition.ts';
import { type Caller, type HttpListenerPorts, propose, readBarrier, serveBody } from '../endpoint.ts';
import { askBrokers } from './messages.ts';

type Body = z.output<typeof ENDPOINTS.consumerGroupRewind.body>;
type Call = {
  readonly parameters: { readonly consumerGroup: string };
  readonly query: { readonly cluster: string };
  readonly body: Body;
  readonly caller: Caller | null;
  readonly by: string;
  readonly ports: HttpListenerPorts;
};

/**
 * Resolves the target time of a rewind or skip. `agoMs` counts back from this node's clock, which is checked against
 * those of the other nodes.
 */
function timeOf(to: Body['to'], nowMs: number): Result<Reposition['to']> {
  if (typeof to === 'string') return accepted(to);
  if ('agoMs' in to) return accepted(Math.max(0, nowMs - to.agoMs));
  const why = `${new Date(to.wallMs).toISOString()} lies in the future: this node's clock shows ${new Date(nowMs).toISOString()}. Check the time zone, or use 'now'.`;
  return to.wallMs > nowMs ? refused('invalidRequest', why, { field: 'to' }) : accepted(to.wallMs);
}

/**
 * The topics in which the consumer group has an offset, or that its declaration lists. Refuses if a master is down,
 * because the list could then be incomplete.
 */
async function topicsReadBy({ ports, query, parameters }: Call): Promise<Result<readonly string[]>> {
  const { consumerGroup } = parameters;
  const state = ports.nodeApi.state();
  const declared = state.consumerGroups.get(`${query.cluster}/${consumerGroup}`)?.topics ?? [];
  const topics = new Set<string>(declared.filter((name) => topicsNamed(state, query.cluster, [name]).ok));
  const nameThem = `Name the topics with ${optionsText({ topic: 'TOPIC' })}.`;
  for (let after: string | null | undefined; after !== null; ) {
    const page = await ports.governance.backlogs({ cluster: query.cluster, consumerGroup, after });
    if (!page.ok) return page;
    const [problem] = page.value.problems;
    if (problem !== undefined)
      return refused(
        'brokerUnreachable',
        `It is not known which topics ${consumerGroup} reads. ${problem.message} ${nameThem}`,
      );
    for (const { topic } of page.value.backlogs) if (!topic.startsWith(RETRY_PREFIX)) topics.add(topic);
    if (topics.size > LIMITS.topicsPerConsumerGroup)
      return refused(
        'limitReached',
        `${consumerGroup} reads more than ${LIMITS.topicsPerConsumerGroup} topics. ${nameThem}`,
      );
    after = page.value.next;
  }
  return topics.size > 0
    ? accepted([...topics])
    : refused(
        'unknownConsumerGroup',
        `No topic of cluster ${query.cluster} has a consumer group ${consumerGroup}.`,
      );
}

/** A RocketMQ topic counts only if it has queues on a broker set that the request's cluster stands for. */
function topicsNamed(
  state: MetadataState,
  cluster: string,
  names: readonly string[],
): Result<ResolvedTopic[]> {
  const sets = new Set<string>(setsMeantBy(state, cluster).map(({ name }) => name));
  const topics: ResolvedTopic[] = [];
  for (const name of new Set(names)) {
    const topic = resolveTopic(state, cluster, name);
    if (!topic?.places.some((place) => place.cluster === cluster || sets.has(place.group)))
      return refuseUnknownTopic(cluster, name);
    topics.push(topic);
  }
  return accepted(topics);
}

/** The scope was checked for the consumer group of the request's cluster. A group of that name elsewhere may be another team's. */
function withinCluster(topic: ResolvedTopic, cluster: string): Result<ResolvedTopic> {
  const places = topic.places.filter((place) => place.cluster === cluster);
  return places.length > 0 ? accepted({ ...topic, places }) : refuseUnknownTopic(cluster, topic.name);
}

function permittedTopics(
  { ports, query: { cluster }, parameters: { consumerGroup }, body, caller }: Call,
  names: readonly string[],
): Result<PermittedTopic[]> {
  const state = ports.nodeApi.state();
  const named = topicsNamed(state, cluster, names);
  if (!named.ok) return named;
  const own = principalOf(caller?.grant, 'own');
  // A plan shows only figures, so a reader, who can change nothing, gets an operator's plan.
  const principal = body.plan && own.length === 0 ? 'operator' : own;
  const topics: PermittedTopic[] = [];
  for (const whole of named.value) {
    const part = typeof principal === 'string' ? accepted(whole) : withinCluster(whole, cluster);
    if (!part.ok) return part;
    const topic = permit(
      part.value,
      checkGroupReads(state, { cluster, consumerGroup }, part.value, principal),
    );
    if (!topic.ok) return topic;
    topics.push(topic.value);
  }
  return accepted(topics);
}

/** Writes the rewind or skip into the history. Returns a note for the operator if that failed. */
async function record(
  { ports, query, by }: Call,
  { direction, consumerGroup, to }: Reposition,
  { queues, problems }: Repositioned,
): Promise<string[]> {
  const moved = queues.filter(({ messages }) => messages > 0);
  if (moved.length === 0) return [];
  const count = counted(sum(moved.map(({ messages }) => messages)), 'message');
  const extent =
    problems.length > 0
      ? 'an unconfirmed part of '
      : moved.some((one) => one.isLowerBound)
        ? 'at least '
        : '';
  const topics = [...new Set(moved.map(({ topic }) => topic))].join(', ');
  const text = `to ${typeof to === 'number' ? new Date(to).toISOString() : to}, ${extent}${count} of ${topics}`;
  const noted = await propose(ports, {
    type: 'consumerGroup.noteReposition',
    direction,
    detail: repositionDetail(query.cluster, consumerGroup, text).slice(0, LIMITS.textCharacters),
    by,
    wallMs: ports.clock.now().wallMs,
  });
  return noted.ok ? [] : [`The history may lack this change: ${noted.refusal.message}`];
}

async function reposition(
  direction: Reposition['direction'],
  call: Call,
): Promise<Result<AnswerOf<'consumerGroupRewind'>>> {
  const { ports, body, parameters } = call;
  const to = timeOf(body.to, ports.clock.now().wallMs);
  if (!to.ok) return to;
  const current = await readBarrier(ports);
  if (!current.ok) return current;
  const names = body.topics === undefined ? await topicsReadBy(call) : accepted(body.topics);
  const topics = names.ok ? permittedTopics(call, names.value) : names;
  if (!topics.ok) return topics;
  const changing =
    direction === 'rewind' ? topics.value.find(({ change }) => change !== null)?.name : undefined;
  if (changing !== undefined)
    return refused(
      'busy',
      `The queues of ${changing} are being changed, and its old ones may be deleted at any moment. Rewind once that is over.`,
    );
  const order = { direction, consumerGroup: parameters.consumerGroup, to: to.value, isPlan: body.plan };
  const places = topics.value.flatMap((topic) => topic.places);
  const done = await askBrokers(ports, 'consumerGroupReposition', { places, order });
  if (!done.ok) return done;
  const { queues, notes, problems } = done.value;
  const unrecorded = body.plan ? [] : await record(call, order, done.value);
  if (problems.length > 0) {
    const messages = new Set(problems.map(({ message }) => message));
    return refused(
      'timedOut',
      `${[...messages].join(' ')} Some queues may already have been moved. Repeat the command to finish all queues.`,
    );
  }
  const toWallMs = typeof to.value === 'number' ? to.value : null;
  return accepted({ isPlan: body.plan, toWallMs, queues: [...queues], notes: [...notes, ...unrecorded] });
}

export const consumerGroupRewind = serveBody(ENDPOINTS.consumerGroupRewind, (call) =>
  reposition('rewind', call),
);

export const consumerGroupSkip = serveBody(ENDPOINTS.consumerGroupSkip, (call) => reposition('skip', call));
