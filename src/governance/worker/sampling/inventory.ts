/** Lists the consumer groups and the undeclared topics that exist on the brokers of one cluster. */

import { must } from '../../../core/primitives/assert.ts';
import { type GroupKey, keyParts } from '../../../core/primitives/identifiers.ts';
import { byText, groupBy } from '../../../core/primitives/lists.ts';
import { accepted, type Result } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import { RETRY_PREFIX } from '../../../core/state/rocketmq/topic-queries.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { holderKey } from '../../brokers/host.ts';
import { askForEach } from '../../brokers/rocketmq/requests.ts';
import type { Inventory } from '../../topics/inventory.ts';
import type { Sample } from '../../topics/samples.ts';
import { ABSENT_GROUP } from '../../topics/samples.ts';
import { writersIn } from '../../topics/writers.ts';
import type { FeaturePorts } from '../feature.ts';

/** Pairs of a consumer group and a topic that it reads. */
const subscriptionsOf = (sample: Sample): (readonly [string, string])[] =>
  sample.kind === 'queues'
    ? sample.topics.flatMap(({ topic, consumerGroups }) =>
        consumerGroups.map(({ name }) => [name, topic] as const),
      )
    : sample.groups.flatMap(({ name, subscribed, topics }) =>
        [...subscribed, ...topics.map(({ topic }) => topic)].map((topic) => [name, topic] as const),
      );

const sorted = <Value>(map: ReadonlyMap<string, Value>): [string, Value][] =>
  [...map].sort(byText(([key]) => key));

type Ports = Pick<FeaturePorts, 'node' | 'results' | 'withBrokers'>;

type ExternalInventory = Inventory & { readonly key: GroupKey };

async function externalInventories(
  { node, withBrokers }: Ports,
  cluster: string,
): Promise<ExternalInventory[]> {
  const externals = (await node.externalTasks(null))
    .map(({ external }) => external)
    .filter(({ key }) => keyParts(key).cluster === cluster);
  const found = await withBrokers((brokerOf) =>
    Promise.all(
      externals.map(async ({ kind, key }): Promise<ExternalInventory[]> => {
        const one = await brokerOf(kind).inventory?.({ kind, ...keyParts(key) });
        if (one === undefined) return [];
        if (one.ok) return [{ key, ...one.value }];
        return [{ key, consumerGroups: [], undeclaredTopics: [], problems: [one.refusal.message] }];
      }),
    ),
  );
  return found.flat();
}

export async function takeInventory(ports: Ports, cluster: string): Promise<Inventory> {
  const { node, results } = ports;
  const [plan, { masters, declaredTopics }] = await Promise.all([
    node.samplingPlan(),
    node.undeclaredPlaces(cluster),
  ]);
  const orders = masters.map(({ group, nodes }) => ({
    job: { kind: 'topics' as const, group, topics: [] },
    nodes,
  }));
  const [declared, undeclared, externals] = await Promise.all([
    results.samplesOf(
      plan.holders.filter((holder) => holder.cluster === cluster && holder.onlyTopics === undefined),
    ),
    results.samplesOf(orders),
    externalInventories(ports, cluster),
  ]);
  const groups = new Map<string, string[]>();
  for (const [name, topic] of declared.samples.flatMap(({ value }) => subscriptionsOf(value)))
    pushTo(groups, name, topic);
  const topics = new Map<string, { group: string; queues: number }[]>();
  for (const { job } of orders) {
    const sample = results.read(job);
    for (const { topic, storage, consumerGroups } of sample.ok ? sample.value.value.topics : []) {
      const { undeclaredQueues = [] } = storage ?? {};
      if (declaredTopics.has(topic) || undeclaredQueues.length === 0) continue;
      pushTo(topics, topic, { group: keyParts(job.group).group, queues: Math.max(...undeclaredQueues) + 1 });
      for (const { name } of consumerGroups) if (name !== ABSENT_GROUP) pushTo(groups, name, topic);
    }
  }
  for (const { consumerGroups, undeclaredTopics } of externals) {
    for (const { name, topics: read } of consumerGroups)
      groups.set(name, [...(groups.get(name) ?? []), ...read]);
    for (const { name, queues } of undeclaredTopics) if (!topics.has(name)) topics.set(name, [...queues]);
  }
  const writers = new Map<string, string[]>();
  for (const { value } of declared.samples)
    for (const { topic, producerGroup, host } of 'producers' in value ? writersIn(value) : [])
      pushTo(writers, topic, producerGroup ?? host);
  const unreadClusters = new Map<GroupKey, string>();
  for (const { key, problems } of externals)
    if (problems[0] !== undefined) unreadClusters.set(key, problems[0]);
  return {
    ...(writers.size > 0 && { writers }),
    ...(unreadClusters.size > 0 && { unreadClusters }),
    consumerGroups: sorted(groups).map(([name, read]) => ({
      name,
      topics: [...new Set(read)].filter((topic) => !topic.startsWith(RETRY_PREFIX)).sort(),
    })),
    undeclaredTopics: sorted(topics).map(([name, queues]) => ({ name, queues })),
    problems: [
      ...new Set([...declared.problems, ...undeclared.problems].map(({ message }) => message)),
      ...externals.flatMap(({ problems }) => problems),
    ],
  };
}

export const existingTopics = (
  { withBrokers }: Ports,
  places: readonly TopicPlace[],
  ownIds: readonly string[],
): Promise<Result<string[]>> =>
  withBrokers(async (brokerOf) => {
    const found = await askForEach(groupBy(places, holderKey).values(), async (ofHolder) => {
      const holder = must(ofHolder[0], 'no group is empty');
      return (
        brokerOf(holder.kind).existing?.(
          holder,
          ofHolder.map(({ topic }) => topic),
          ownIds,
        ) ?? accepted([])
      );
    });
    return found.ok ? accepted(found.value.flat()) : found;
  });
