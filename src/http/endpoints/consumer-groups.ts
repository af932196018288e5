/** Consumer groups: list, show, declare, change, remove, pause and resume. */

import type { ConsumerGroupAnswer } from '../../contract/consumer-groups.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { principalOf } from '../../core/access/roles.ts';
import {
  clusterName,
  consumerGroupName,
  siteName,
  type TopicName,
  topicName,
} from '../../core/primitives/identifiers.ts';
import { pageOf } from '../../core/primitives/pages.ts';
import { accepted, type Result } from '../../core/primitives/refusal.ts';
import { checkGroupReads } from '../../core/state/applications/grants.ts';
import { checkMayCreate } from '../../core/state/applications/ownership.ts';
import { resolveTopic } from '../../core/state/applications/topic-access.ts';
import { checkBrokerNames } from '../../core/state/broker-names/collisions.ts';
import type { ConsumerGroup, MetadataState } from '../../core/state/state.ts';
import {
  isWhollyPaused,
  requireConsumerGroup,
  retryPolicyOf,
} from '../../core/state/tier/consumer-groups.ts';
import type { PauseScope } from '../../core/streams/pauses.ts';
import { inSlices, mapInSteps } from '../../platform/turns.ts';
import { checkNamesOfChange } from '../applications/consents.ts';
import {
  type HttpListenerPorts,
  propose,
  proposeForSets,
  readBarrier,
  requireTopic,
  serve,
  serveBody,
  withFieldNamed,
} from '../endpoint.ts';
import {
  brokerSetsOf,
  checkCluster,
  checkName,
  checkRemoval,
  checkScope,
  checkSettings,
} from './rocketmq-groups.ts';
import { inCluster } from './topics.ts';

function consumerGroupView(
  state: MetadataState,
  group: ConsumerGroup,
  brokerSets = brokerSetsOf(state, group.cluster),
): ConsumerGroupAnswer {
  const {
    pauses = [],
    topics = [],
    maxInFlight = null,
    retry: _,
    wasResumed: _resumed,
    proxiedTopics: _proxied,
    isBroadcasting: _broadcasting,
    declaresBroadcasting: _declaresBroadcasting,
    ...declared
  } = group;
  return {
    ...declared,
    ...(brokerSets.length > 0 && { brokerSets }),
    paused: isWhollyPaused(group),
    pauses: [...pauses],
    topics: [...topics],
    retry: retryPolicyOf(group),
    maxInFlight,
  };
}

export const consumerGroupList = serve(ENDPOINTS.consumerGroupList, async ({ query, ports: { nodeApi } }) => {
  const page = pageOf(nodeApi.state().consumerGroups, query, inCluster(query.cluster));
  const { items, ...next } = await inSlices(page);
  const setsOf = new Map<string, string[]>();
  const viewOf = (group: ConsumerGroup): ConsumerGroupAnswer => {
    const sets = setsOf.get(group.cluster) ?? brokerSetsOf(nodeApi.state(), group.cluster);
    setsOf.set(group.cluster, sets);
    return consumerGroupView(nodeApi.state(), group, sets);
  };
  const consumerGroups = await inSlices(mapInSteps(items, viewOf));
  return accepted({ consumerGroups, refusesUndeclared: nodeApi.state().refusesUndeclared, ...next });
});

export const consumerGroupGet = serve(
  ENDPOINTS.consumerGroupGet,
  ({ parameters, query, ports: { nodeApi } }) => {
    const state = nodeApi.state();
    const group = requireConsumerGroup(state, query.cluster, parameters.consumerGroup);
    return group.ok ? accepted(consumerGroupView(state, group.value)) : group;
  },
);

/** Refuses unknown topics. The state machine does not check this, because a group may keep naming a removed topic. */
async function knownTopics(
  ports: HttpListenerPorts,
  cluster: string,
  names: readonly string[] | undefined,
): Promise<Result<{ readonly topics?: readonly TopicName[] }>> {
  if (names === undefined) return accepted({});
  for (const [position, name] of names.entries()) {
    const state = ports.nodeApi.state();
    if (
      requireTopic(state, cluster, name).ok ||
      (state.topicQueues.has(name) && brokerSetsOf(state, cluster).length > 0)
    )
      continue;
    // The topic may have just been declared through another node.
    const current = await readBarrier(ports);
    const topic = current.ok ? requireTopic(ports.nodeApi.state(), cluster, name) : current;
    if (!topic.ok) return withFieldNamed(topic, 'topic', `topics.${position}`);
  }
  return accepted({ topics: [...new Set(names)].sort().map(topicName) });
}

export const consumerGroupAdd = serveBody(ENDPOINTS.consumerGroupAdd, async ({ query, body, by, ports }) => {
  const { name, topics, ...settings } = body;
  const state = ports.nodeApi.state();
  const checks = [
    checkMayCreate(state, `consumer group ${name}`),
    checkName(state, query.cluster, name),
    checkCluster(state, query.cluster, name),
    checkSettings(state, query.cluster, settings),
  ];
  for (const checked of checks) if (!checked.ok) return checked;
  const known = await knownTopics(ports, query.cluster, topics);
  if (!known.ok) return known;
  const command = {
    type: 'consumerGroup.add',
    cluster: clusterName(query.cluster),
    name: consumerGroupName(name),
    ...settings,
    ...known.value,
    author: { by, wallMs: ports.clock.now().wallMs },
  } as const;
  const named = checkBrokerNames(ports.nodeApi.state(), [command]);
  return named.ok ? proposeForSets(ports, command, brokerSetsOf(state, query.cluster)) : named;
});

type ChangeCall = {
  readonly parameters: { readonly consumerGroup: string };
  readonly query: { readonly cluster: string };
  readonly by: string;
  readonly ports: HttpListenerPorts;
};

/** The fields that all commands on a consumer group share: which group is changed, by whom and when. */
const changeOf = ({ parameters, query, by, ports }: ChangeCall) => ({
  cluster: clusterName(query.cluster),
  name: consumerGroupName(parameters.consumerGroup),
  by,
  wallMs: ports.clock.now().wallMs,
});

export const consumerGroupChange = serveBody(ENDPOINTS.consumerGroupChange, async (call) => {
  const { topics, ...settings } = call.body;
  const checked = checkSettings(call.ports.nodeApi.state(), call.query.cluster, settings);
  if (!checked.ok) return checked;
  const known = await knownTopics(call.ports, call.query.cluster, topics);
  if (!known.ok) return known;
  const state = call.ports.nodeApi.state();
  const group = { cluster: call.query.cluster, consumerGroup: call.parameters.consumerGroup };
  for (const topic of topics?.flatMap((name) => resolveTopic(state, group.cluster, name) ?? []) ?? []) {
    const granted = checkGroupReads(state, group, topic, principalOf(call.caller?.grant, 'own'));
    if (!granted.ok) return granted;
  }
  const command = { type: 'consumerGroup.set', ...changeOf(call), ...settings, ...known.value } as const;
  const named = await checkNamesOfChange(call.ports, call.caller, command);
  return named.ok ? propose(call.ports, command) : named;
});

export const consumerGroupRemove = serve(ENDPOINTS.consumerGroupRemove, (call) => {
  const checked = checkRemoval(call.ports.nodeApi.state(), call.query.cluster, call.parameters.consumerGroup);
  return checked.ok ? propose(call.ports, { type: 'consumerGroup.remove', ...changeOf(call) }) : checked;
});

const scopeOf = (scope: PauseScope) =>
  scope.kind === 'idc' ? { ...scope, idc: siteName(scope.idc) } : scope;

/** The broker sets that have to apply a pause. Brokers can pause only a whole group. */
const setsFor = ({ ports, query }: ChangeCall, scope: PauseScope | null): string[] =>
  (scope?.kind ?? 'group') === 'group' ? brokerSetsOf(ports.nodeApi.state(), query.cluster) : [];

export const consumerGroupPause = serveBody(ENDPOINTS.consumerGroupPause, async (call) => {
  const {
    ports,
    query: { cluster },
    parameters: { consumerGroup },
  } = call;
  const scope = scopeOf(call.body.scope);
  const reason = call.body.reason;
  const reachable = checkCluster(ports.nodeApi.state(), cluster, consumerGroup);
  const checked = reachable.ok ? await checkScope(ports, cluster, consumerGroup, scope) : reachable;
  if (!checked.ok) return checked;
  return proposeForSets(
    ports,
    { type: 'consumerGroup.pause', ...changeOf(call), scope, reason },
    setsFor(call, scope),
  );
});

export const consumerGroupResume = serveBody(ENDPOINTS.consumerGroupResume, (call) => {
  const { scope } = call.body;
  return proposeForSets(
    call.ports,
    { type: 'consumerGroup.resume', ...changeOf(call), scope: scope && scopeOf(scope) },
    setsFor(call, scope),
  );
});

export const consumerGroupPolicySet = serveBody(ENDPOINTS.consumerGroupPolicySet, ({ body, by, ports }) =>
  propose(ports, { type: 'consumerGroup.setUndeclared', ...body, by, wallMs: ports.clock.now().wallMs }),
);
