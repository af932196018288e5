/** External clusters: list, declare, remove; and the checks of a topic that is put on one. */
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { groupName, keyParts, siteName } from '../../core/primitives/identifiers.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import type { Result } from '../../core/primitives/refusal.ts';
import { accepted, refused } from '../../core/primitives/refusal.ts';
import type { Command } from '../../core/state/command.ts';
import { findTopic } from '../../core/state/queries.ts';
import type { ExternalCluster } from '../../core/state/state.ts';
import { isRecount } from '../../core/state/tier/topic-changes.ts';
import { externalOf } from '../change-plans/remarks.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { keyOf, propose, serve, serveBody } from '../endpoint.ts';

export const externalClusterList = serve(ENDPOINTS.externalClusterList, async ({ query, ports }) => {
  const state = ports.nodeApi.state();
  const declared = [...state.externalClusters.values()].filter(
    ({ key }) => keyParts(key).cluster === query.cluster,
  );
  const health =
    declared.length === 0
      ? accepted(null)
      : await ports.governance.view('externalProblems', { keys: declared.map(({ key }) => key) });
  if (!health.ok) return health;
  const externalClusters = declared.map(({ key, kind, brokerSet = null, addresses }, at) => ({
    name: keyParts(key).group,
    kind,
    brokerSet,
    addresses: [...addresses],
    topics: [...state.topics.values()].filter(({ queues }) => groupsOf(queues).includes(key)).length,
    problems: health.value?.[at] ?? [],
  }));
  return accepted({ externalClusters });
});

export const externalClusterSet = serveBody(ENDPOINTS.externalClusterSet, ({ query, body, by, ports }) => {
  const brokerSet = body.brokerSet === undefined ? undefined : groupName(body.brokerSet);
  if (brokerSet !== undefined && !ports.nodeApi.state().namedSets.has(brokerSet))
    return refused(
      'unknownBrokerSet',
      `No broker of a set ${brokerSet} has registered; \`pollux status\` shows all sets.`,
      { field: 'brokerSet' },
    );
  const addresses = body.addresses.map(({ idc, address }) => ({ idc: siteName(idc), address }));
  const external = {
    key: keyOf(query, body.name),
    kind: body.kind,
    addresses,
    ...(brokerSet && { brokerSet }),
  };
  return propose(ports, { type: 'externalCluster.set', external, by, wallMs: ports.clock.now().wallMs });
});

export const externalClusterRemove = serve(
  ENDPOINTS.externalClusterRemove,
  ({ parameters, query, by, ports }) =>
    propose(ports, {
      type: 'externalCluster.remove',
      key: keyOf(query, parameters.name),
      by,
      wallMs: ports.clock.now().wallMs,
    }),
);

/** pollux changes no queue of an external cluster, so a declaration may only follow what the brokers hold. */
export async function checkRecount(ports: HttpListenerPorts, command: Command): Promise<Result<null>> {
  if (command.type !== 'queueChange.begin') return accepted(null);
  const state = ports.nodeApi.state();
  const topic = findTopic(state, command.cluster, command.name);
  const [wanted] = command.to;
  if (topic === null || wanted === undefined || !isRecount(state, topic, command.to)) return accepted(null);
  const page = await ports.governance.backlogs({ cluster: topic.cluster, topic: topic.name });
  if (!page.ok) return page;
  const held = page.value.backlogs[0]?.heldQueues;
  const found = held === undefined ? 'Its brokers cannot be read now' : `Its brokers hold ${held}`;
  const why = `The queues of a topic on ${wanted.group} are fixed. ${found}, and only that number can be declared. Move the topic elsewhere to change it.`;
  return held === wanted.readQueues ? accepted(null) : refused('invalidRequest', why, { field: 'queues' });
}

/** Returns the function that warns of a command whose topic would be created without replicas in both IDCs. */
export async function replicaWarnings(
  { nodeApi, governance }: HttpListenerPorts,
  commands: readonly Command[],
): Promise<(command: Command) => string[]> {
  const targetOf = (command: Command): ExternalCluster | undefined =>
    externalOf(
      nodeApi.state(),
      command.type === 'topic.add'
        ? command.topic.queues
        : command.type === 'queueChange.begin'
          ? command.to
          : [],
    );
  const keys = [...new Set(commands.flatMap((command) => targetOf(command)?.key ?? []))];
  if (keys.length === 0) return () => [];
  const found = await governance.view('whyNotSpread', { keys });
  return (command) => {
    const key = targetOf(command)?.key;
    const why = key && (found.ok ? found.value[keys.indexOf(key)] : found.refusal.message);
    return key && why
      ? [`A new topic on ${keyParts(key).group} may not get replicas in both IDCs. ${why}`]
      : [];
  };
}
