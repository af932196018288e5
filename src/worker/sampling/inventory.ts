/** Lists the consumer groups and the undeclared Streams that exist on the masters of one cluster. */

import { pushTo } from '../../core/routing/allocate.ts';
import { RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { Inventory } from '../../core/topics/inventory.ts';
import { ABSENT_GROUP, type QueuesSample, type SetSample } from '../../core/topics/samples.ts';
import type { FeaturePorts } from '../feature.ts';

/** Pairs of a consumer group and a topic that it reads. */
const subscriptionsOf = (sample: QueuesSample | SetSample): (readonly [string, string])[] =>
  sample.kind === 'queues'
    ? sample.topics.flatMap(({ topic, consumerGroups }) =>
        consumerGroups.map(({ name }) => [name, topic] as const),
      )
    : sample.groups.flatMap(({ name, subscribed, topics }) =>
        [...subscribed, ...topics.map(({ topic }) => topic)].map((topic) => [name, topic] as const),
      );

const sorted = <Value>(map: ReadonlyMap<string, Value>): [string, Value][] =>
  [...map].sort(([one], [other]) => (one < other ? -1 : 1));

export async function takeInventory(
  { node, results }: Pick<FeaturePorts, 'node' | 'results'>,
  cluster: string,
): Promise<Inventory> {
  const [plan, { masters, declaredTopics }] = await Promise.all([
    node.samplingPlan(),
    node.undeclaredPlaces(cluster),
  ]);
  const [declared, undeclared] = await Promise.all([
    results.samplesOf(plan.masters.filter((master) => master.cluster === cluster)),
    results.samplesOf(
      masters.map(({ group, nodes }) => ({ job: { kind: 'streams' as const, group, topics: [] }, nodes })),
    ),
  ]);
  const groups = new Map<string, string[]>();
  for (const [name, topic] of declared.samples.flatMap(({ value }) => subscriptionsOf(value)))
    pushTo(groups, name, topic);
  const topics = new Map<string, { group: string; queues: number }[]>();
  for (const row of undeclared.samples.flatMap(({ value }) => value.backlogs)) {
    const { topic, group, undeclaredQueues = [], consumerGroups } = row;
    if (declaredTopics.has(topic) || undeclaredQueues.length === 0) continue;
    pushTo(topics, topic, { group, queues: Math.max(...undeclaredQueues) + 1 });
    for (const { consumerGroup } of consumerGroups)
      if (consumerGroup !== ABSENT_GROUP) pushTo(groups, consumerGroup, topic);
  }
  return {
    consumerGroups: sorted(groups).map(([name, read]) => ({
      name,
      topics: [...new Set(read)].filter((topic) => !topic.startsWith(RETRY_PREFIX)).sort(),
    })),
    undeclaredTopics: sorted(topics).map(([name, queues]) => ({ name, queues })),
    problems: [...new Set([...declared.problems, ...undeclared.problems].map(({ message }) => message))],
  };
}
