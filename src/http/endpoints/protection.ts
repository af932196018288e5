/** The lanes of broker groups, and stops of a topic's writes. */

import { ENDPOINTS } from '../../contract/endpoints.ts';
import type { ServiceClass } from '../../core/primitives/applications.ts';
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { commandLine } from '../../core/primitives/command-line.ts';
import { groupName, keyParts } from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import { checkLaneGroup, lanesInUse } from '../../core/state/applications/lanes.ts';
import { ownershipOf } from '../../core/state/applications/ownership.ts';
import type { TopicView } from '../../core/state/topic-view.ts';
import { writeStopCommand } from '../../core/state/topic-view.ts';
import { tenantsOf } from '../applications/placement.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { awaitSets, keyOf, propose, serve, serveBody } from '../endpoint.ts';
import { checkClosing } from './closing.ts';
import { inCluster } from './topics.ts';

export const laneList = serve(ENDPOINTS.laneList, ({ query, ports }) => {
  const state = ports.nodeApi.state();
  const records = lanesInUse(state)
    .sort(byText(({ group }) => group))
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

/** Waits until the brokers have closed or reopened the topic. */
const APPLY_STOP: Readonly<
  Record<
    TopicView['record'],
    (ports: HttpListenerPorts, cluster: string, topic: TopicView) => Promise<Result<unknown>>
  >
> = {
  rocketmqTopic: (ports, _, { name, layout }) => awaitSets(ports, groupsOf(layout), [name]),
  async topic(ports, cluster, { name }) {
    const asked = await ports.governance.view('applyWriteStop', { key: `${cluster}/${name}` });
    const applied = asked.ok ? asked.value : asked;
    const [stillClosed] = applied.ok ? applied.value.flatMap((one) => one.stillClosed ?? []) : [];
    if (stillClosed !== undefined)
      return refused(
        'brokerRefused',
        `pollux holds no stop of ${name} any more, but the topic is still closed. ${stillClosed}`,
      );
    return applied.ok
      ? applied
      : refused(
          'timedOut',
          `pollux has stored the change, and the SDK follows it, but the brokers have not taken it yet. ${applied.refusal.message}`,
        );
  },
};

export const writeStopSet = serveBody(
  ENDPOINTS.writeStopSet,
  async ({ parameters: { topic: name }, query: { cluster }, body: { forMs }, topic: found, by, ports }) => {
    const state = ports.nodeApi.state();
    if (!found.ok) return found;
    const topic = found.value;
    const { ofTopic } = ownershipOf(state.applications.values());
    const homes = [
      cluster,
      ...topic.layout.flatMap(({ group }) => state.namedSets.get(groupName(group))?.cluster ?? []),
    ];
    // The alert that shows a stop belongs to an application.
    if (forMs > 0 && homes.every((home) => ofTopic(home, name) === null))
      return refused(
        'invalidRequest',
        `${name} belongs to no application, so nobody would be told of a stop. Give it one with \`pollux apply\`; on RocketMQ, \`${commandLine('topic set', [name], { permission: 'read' })}\` stops it too.`,
        { field: 'topic' },
      );
    const declared = topic.record === 'topic' ? state.topics.get(`${cluster}/${name}`) : undefined;
    const warnings =
      forMs > 0 && declared !== undefined ? await checkClosing(ports, declared, 'stop') : accepted([]);
    if (!warnings.ok) return warnings;
    const { wallMs } = ports.clock.now();
    const order = { untilWallMs: forMs === 0 ? null : wallMs + forMs, isExpiry: false, by, wallMs };
    const committed = await propose(ports, writeStopCommand(topic, cluster, order));
    const applied = committed.ok ? await APPLY_STOP[topic.record](ports, cluster, topic) : committed;
    if (!committed.ok) return committed;
    const reaches = [...new Set([topic.kind, ...topic.places.map(({ kind }) => kind)])].map(
      (kind) => KINDS[kind].reach.stopWrites,
    );
    const notes = [...reaches, ...warnings.value.map((text) => `Warning: ${text}`)];
    return applied.ok ? accepted({ ...committed.value, notes: forMs === 0 ? [] : notes }) : applied;
  },
);
