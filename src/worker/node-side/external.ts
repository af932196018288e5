/** The parts of the state that the worker needs for external clusters and their topics. */
import type { GroupKey } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ExternalCluster, Topic } from '../../core/state/state.ts';
import { GOVERNANCE_LEVEL } from '../../core/state/state-parts.ts';
import { externalsOf } from '../../core/state/tier/external-clusters.ts';
import type { NodeSide } from './ports.ts';

export type ExternalTask = { readonly external: ExternalCluster; readonly topics: readonly Topic[] };

export type HostedTask = {
  readonly tierId: string;
  readonly topic: Topic;
  /** The consumer groups that are declared with the topic, by name. */
  readonly declared: readonly string[];
  readonly externals: readonly ExternalCluster[];
};

export type ExternalCalls = {
  /** Of one external cluster, or with null of all. */
  externalTasks(key: GroupKey | null): readonly ExternalTask[];
  /** The fingerprint changes whenever a topic has to be compared with its cluster again. */
  hostedTopics(): readonly { readonly key: string; readonly fingerprint: string }[];
  /** Read after a Raft read barrier, so that a former leader opens no side that has been closed. */
  hostedTask(key: string): Promise<Result<HostedTask>>;
};

export function externalCalls({ nodeApi, catalog, current }: NodeSide): ExternalCalls {
  const externalTasks = (wanted: GroupKey | null): ExternalTask[] =>
    [...nodeApi.state().externalClusters.values()]
      .filter(({ key }) => key === (wanted ?? key))
      .map((external) => ({ external, topics: catalog.topicsByExternal().get(external.key) ?? [] }));
  return {
    externalTasks,
    hostedTopics: () => {
      const { namedSets, externalClusters } = nodeApi.state();
      const masters = [...externalClusters.values()]
        .map(({ brokerSet }) => brokerSet && namedSets.get(brokerSet)?.addresses.get(0))
        .join();
      return [...new Set(externalTasks(null).flatMap(({ topics }) => topics))].map((topic) => ({
        key: `${topic.cluster}/${topic.name}`,
        fingerprint: `${topic.change?.sinceIndex} ${catalog.declaredFor(topic)} ${masters}`,
      }));
    },
    async hostedTask(key) {
      const passed = await current(GOVERNANCE_LEVEL);
      if (!passed.ok) return passed;
      const state = nodeApi.state();
      const topic = [...catalog.topicsByExternal().values()]
        .flat()
        .find(({ cluster, name }) => `${cluster}/${name}` === key);
      if (topic === undefined) return refused('stale', `Topic ${key} is on no external cluster any more.`);
      const externals = externalsOf(state, topic.queues).flatMap(
        (one) => state.externalClusters.get(one) ?? [],
      );
      return accepted({
        tierId: state.tierId ?? '',
        topic,
        declared: catalog.declaredFor(topic).toSorted(),
        externals,
      });
    },
  };
}
