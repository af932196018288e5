/**
 * Finds the consumer groups whose application has lost the grant to read their topic. The brokers' figures cannot show
 * this cause: they only show that nothing is consumed.
 */
import { isFault } from '../../../core/primitives/backlog-causes.ts';
import { takeFairly } from '../../../core/primitives/fair-limits.ts';
import { applicationKey } from '../../../core/state/applications/application.ts';
import { isGranted, lacksGrant } from '../../../core/state/applications/grants.ts';
import type { Ownership } from '../../../core/state/applications/ownership.ts';
import { resolveTopic } from '../../../core/state/applications/topic-access.ts';
import type { MetadataState } from '../../../core/state/state.ts';
import { type FlowQueue, totalOf } from './causes.ts';
import { type Flow, flowKey, type JoinedTopic } from './join.ts';
import { FLOW_LIMITS } from './limits.ts';
import { partyOfFlow } from './parties.ts';
import { withRetries } from './retries.ts';
import type { FlowName } from './views.ts';

/**
 * Returns the flows in which a consumer group reads another application's topic without a grant. The governance worker
 * selects these candidates, so that the node has to check only a few flows with `isDenied`.
 */
export function uncoveredFlows(topics: readonly JoinedTopic[], ownership: Ownership): FlowName[] {
  const isUncovered = ({ cluster, topic, consumerGroup }: FlowName): boolean => {
    const owned = ownership.ofTopic(cluster, topic);
    const reader = ownership.ofConsumerGroup(cluster, consumerGroup)?.application;
    if (owned === null || reader === undefined || reader === owned.application) return false;
    return !isGranted({ kind: 'owned', ...owned }, 'read', [applicationKey(reader)]);
  };
  const uncovered = topics.flatMap(({ flows }) => flows.filter(isUncovered));
  return takeFairly(uncovered, FLOW_LIMITS.alerts.all, (flow) => partyOfFlow(ownership, flow)).map(
    ({ cluster, topic, consumerGroup }) => ({ cluster, topic, consumerGroup }),
  );
}

/**
 * Whether the consumer group is declared as a reader of the topic, but lacks the grant to read it. A group whose
 * declaration no longer lists the topic has stopped reading on purpose, although the brokers still have its offsets.
 */
export function isDenied(state: MetadataState, { cluster, topic, consumerGroup }: FlowName): boolean {
  const declared = state.consumerGroups.get(`${cluster}/${consumerGroup}`)?.topics;
  if (!state.enforcesGrants || !declared?.some((name) => name === topic)) return false;
  const resolved = resolveTopic(state, cluster, topic);
  return resolved !== null && lacksGrant(state, cluster, consumerGroup, resolved);
}

const isIdle = ({ backlog, stalledMs, cause }: FlowQueue): boolean =>
  backlog === 0 || stalledMs > 0 || cause === 'noReader';

/**
 * Marks a flow as lacking its grant. The backlog's cause becomes `noReader` only if the group has stopped reading,
 * because stock clients can keep reading without a grant.
 */
function withoutGrant(flow: Flow): Flow {
  if (!flow.queues.every(isIdle)) return { ...flow, lacksGrant: true };
  const queues = flow.queues.map(
    (queue): FlowQueue => (isFault(queue.cause) ? { ...queue, cause: 'noReader' } : queue),
  );
  return { ...flow, lacksGrant: true, queues, figures: withRetries(totalOf(queues), flow.retries) };
}

export function withLostGrants(
  topics: readonly JoinedTopic[],
  denied: readonly FlowName[],
): readonly JoinedTopic[] {
  if (denied.length === 0) return topics;
  const keys = new Set(denied.map(flowKey));
  return topics.map((topic) => ({
    ...topic,
    flows: topic.flows.map((flow) => (keys.has(flowKey(flow)) ? withoutGrant(flow) : flow)),
  }));
}
