/** The lanes of broker groups, and stops of a RocketMQ topic's writes. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ServiceClass } from '../../core/primitives/applications.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { groupName, keyParts } from '../../core/primitives/identifiers.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { checkLaneGroup, lanesInUse } from '../../core/state/applications/lanes.ts';
import { ownershipOf } from '../../core/state/applications/ownership.ts';
import { requireRocketmqTopic } from '../../core/state/rocketmq/topic-queries.ts';
import { checkOperation, viewOfTopic } from '../../core/state/topic-view.ts';
import { tenantsOf } from '../applications/placement.ts';
import { keyOf, propose, proposeForSets, serve, serveBody } from '../endpoint.ts';
import { inCluster } from './topics.ts';

export const laneList = serve(ENDPOINTS.laneList, ({ query, ports }) => {
  const state = ports.nodeApi.state();
  const records = lanesInUse(state)
    .sort((one, other) => (one.group < other.group ? -1 : 1))
    .map((record) => ({ ...record, ...keyParts(record.group) }))
    .filter(inCluster(query.cluster));
  const clusters = new Set(records.map(({ cluster }) => cluster));
  const tenants = new Map([...clusters].map((cluster) => [cluster, tenantsOf(state, cluster)]));
  const lanes = records.map((record) => {
    const topics: Partial<Record<ServiceClass, number>> = {};
    for (const { application } of tenants.get(record.cluster)?.get(record.group) ?? [])
      topics[application.class] = (topics[application.class] ?? 0) + 1;
    return { ...record, topics };
  });
  return accepted({ lanes });
});

export const laneSet = serveBody(ENDPOINTS.laneSet, ({ parameters, query, body, by, ports }) => {
  const group = keyOf(query, parameters.group);
  const known = checkLaneGroup(ports.nodeApi.state(), group);
  return known.ok
    ? propose(ports, { type: 'lane.set', group, ...body, by, wallMs: ports.clock.now().wallMs })
    : known;
});

export const writeStopSet = serveBody(
  ENDPOINTS.writeStopSet,
  ({ parameters: { topic: name }, body: { forMs }, by, ports }) => {
    const state = ports.nodeApi.state();
    // Brokers also register a topic behind proxies, so its own record has to be looked for first.
    const other = state.declaredTopics.has(name)
      ? undefined
      : [...state.topics.values()].find((one) => one.name === name);
    if (other !== undefined) {
      const able = checkOperation(viewOfTopic(state, other), 'stopWrites');
      const why = `${name} is declared behind proxies, where its writes cannot be stopped. Lower \`limits.perSecond\` in the application's file instead.`;
      return able.ok ? refused('invalidRequest', why, { field: 'topic' }) : able;
    }
    const topic = requireRocketmqTopic(state, name);
    if (!topic.ok) return topic;
    const sets = topic.value.queues.map(({ set }) => set);
    const { ofTopic } = ownershipOf(state.applications.values());
    // The alert that shows a stop belongs to an application.
    if (
      forMs > 0 &&
      sets.every((set) => ofTopic(state.namedSets.get(groupName(set))?.cluster ?? '', name) === null)
    ) {
      const why = `${name} belongs to no application. Stop its writes with: ${commandLine('topic set', [name], { permission: 'read' })}`;
      return refused('invalidRequest', why, { field: 'topic' });
    }
    const { wallMs } = ports.clock.now();
    const untilWallMs = forMs === 0 ? null : wallMs + forMs;
    return proposeForSets(
      ports,
      { type: 'rocketmqTopic.stopWrites', name, untilWallMs, isExpiry: false, by, wallMs },
      sets,
    );
  },
);
