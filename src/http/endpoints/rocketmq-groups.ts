/**
 * Refuses changes of a consumer group that would have no effect on RocketMQ's consumers, so that none is reported as
 * done.
 */

import { z } from 'zod';
import { newTopicNameSchema } from '../../contract/rocketmq-topics.ts';
import { nameSchema } from '../../contract/scalars.ts';
import { optionsText } from '../../core/primitives/command-line.ts';
import { siteName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { isPausedMember } from '../../core/routing/library-assignment.ts';
import { setsOfCluster } from '../../core/state/rocketmq/broker-set-queries.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { ConsumerGroup, MetadataState } from '../../core/state/state.ts';
import { isWhollyPaused, requireConsumerGroup } from '../../core/state/tier/consumer-groups.ts';
import { markOf } from '../../core/streams/client-ids.ts';
import { type HttpListenerPorts, parsePart } from '../endpoint.ts';

/** The broker sets of a cluster, including those without a registered broker at the moment. */
export const brokerSetsOf = (state: MetadataState, cluster: string): string[] => [
  ...new Set(
    [...setsOfCluster(state, cluster), ...state.brokerSets.values()].flatMap((set) =>
      set.cluster === cluster ? set.name : [],
    ),
  ),
];

const hasStreams = ({ groups }: MetadataState, cluster: string): boolean =>
  [...groups.values()].some((group) => group.cluster === cluster);

const isRocketmqOnly = (state: MetadataState, cluster: string): boolean =>
  brokerSetsOf(state, cluster).length > 0 && !hasStreams(state, cluster);

/** Refuses a RocketMQ group in a cluster without brokers. That usually means that the operator forgot `--cluster`. */
export function checkCluster(state: MetadataState, cluster: string, name: string): Result<null> {
  const [place] = state.topicQueues.get(RETRY_PREFIX + name) ?? [];
  const home = place && state.namedSets.get(place.name)?.cluster;
  if (brokerSetsOf(state, cluster).length > 0) return accepted(null);
  if (home === undefined || hasStreams(state, cluster)) return accepted(null);
  const why = `Cluster ${cluster} has no brokers, and ${name} is a consumer group of the RocketMQ cluster ${home}: add ${optionsText({ cluster: home })}`;
  return refused('invalidRequest', why, { field: 'cluster' });
}

export const checkName = (state: MetadataState, cluster: string, name: string): Result<unknown> =>
  parsePart(
    'body',
    z.object({ name: brokerSetsOf(state, cluster).length > 0 ? newTopicNameSchema : nameSchema }),
    { name },
  );

export function checkSettings(
  state: MetadataState,
  cluster: string,
  settings: { retry?: unknown; maxInFlight?: unknown },
): Result<null> {
  const field = (['retry', 'maxInFlight'] as const).find((name) => settings[name] !== undefined);
  // The SDK and the gateway read the topics of an external cluster, and they follow these settings.
  const hasExternal = [...state.externalClusters.keys()].some((key) => key.startsWith(`${cluster}/`));
  if (field === undefined || hasExternal || !isRocketmqOnly(state, cluster)) return accepted(null);
  const why =
    'RocketMQ consumers take their retries and threads from their own settings, such as maxReconsumeTimes and consumeThreadMax.';
  return refused('invalidRequest', why, { field });
}

/** Refuses to remove a paused group, because pollux could then never lift the pause at the brokers. */
export function checkRemoval(state: MetadataState, cluster: string, name: string): Result<null> {
  const group = requireConsumerGroup(state, cluster, name);
  return group.ok && isWhollyPaused(group.value) && brokerSetsOf(state, cluster).length > 0
    ? refused('invalidRequest', `${name} is paused at its RocketMQ brokers. Resume it first.`)
    : accepted(null);
}

type Scope = NonNullable<ConsumerGroup['pauses']>[number]['scope'];

/**
 * A broker can pause only a whole consumer group. A single member pauses itself, through pollux's Java library.
 * So a pause of members that do not use that library is refused.
 */
export async function checkScope(
  ports: HttpListenerPorts,
  cluster: string,
  consumerGroup: string,
  scope: Scope,
): Promise<Result<null>> {
  if (scope.kind === 'group' || brokerSetsOf(ports.nodeApi.state(), cluster).length === 0)
    return accepted(null);
  const sampled = await ports.governance.clients({ cluster, consumerGroup });
  if (!sampled.ok) return sampled;
  const {
    clients,
    problems: [problem],
  } = sampled.value;
  if (clients.length === 0 && problem !== undefined)
    return refused(
      'brokerUnreachable',
      `It is not known whether the members of ${consumerGroup} can be paused. ${problem.message}`,
    );
  const pauses = [{ scope, by: '', reason: '', sinceWallMs: 0 }];
  const deaf = clients.find(({ session, idc }) => {
    const member = { clientId: session ?? '', idc: idc === null ? null : siteName(idc) };
    const mayBeMeant = isPausedMember({ pauses }, member) || (scope.kind === 'idc' && idc === null);
    return mayBeMeant && markOf(member.clientId) === null;
  });
  if (deaf === undefined) return accepted(null);
  const why = `Member ${deaf.session} does not use pollux's Java library, and would keep reading. Nothing was changed. Pause the whole group, or stop that member.`;
  return refused('invalidRequest', why, { field: 'scope' });
}
