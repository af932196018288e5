/** The parts of the state that the worker needs to create, open and close the topics that the SDK reaches. */
import { isDeepStrictEqual } from 'node:util';
import type { AlertFinding } from '../../../core/alerts/board.ts';
import type { GroupKey, GroupName } from '../../../core/primitives/identifiers.ts';
import { clusterName, groupName, topicName } from '../../../core/primitives/identifiers.ts';
import type { Result } from '../../../core/primitives/refusal.ts';
import { accepted, refused } from '../../../core/primitives/refusal.ts';
import { pushTo } from '../../../core/routing/allocate.ts';
import type { Command } from '../../../core/state/command.ts';
import { topicKey } from '../../../core/state/queries.ts';
import {
  proxiesOf,
  readersOfProxiedTopic,
  requireProxiedTopic,
} from '../../../core/state/rocketmq/proxies.ts';
import type { MetadataState, Topic } from '../../../core/state/state.ts';
import type { TopicPlace } from '../../../core/state/topic-view.ts';
import { changeOfTopic, placeOn, refuseUnknownTopic } from '../../../core/state/topic-view.ts';
import { collisionAlerts } from '../../topics/collision-alerts.ts';
import { type SdkReader, type SdkTopic, sdkTopicsAround } from '../../topics/sdk-topics.ts';
import type { Side } from '../../topics/sides.ts';
import { sideOf } from '../../topics/sides.ts';
import type { NodeSide } from './ports.ts';

export type ProvisionedTopic = {
  /** The topic's key, `cluster/name`. */
  readonly key: string;
  /** The external cluster through which the SDK reaches the topic. */
  readonly external: GroupKey;
  /** Changes whenever the topic has to be compared with its brokers again. */
  readonly fingerprint: string;
  /**
   * For a native RocketMQ topic, the consumer groups whose first SDK member is waiting for the group to be prepared.
   */
  readonly joining: readonly string[];
};

export type ProvisionTask = {
  /**
   * The queues to provision: one side normally, and the old and the new side during a move. The list is empty during a
   * change within Streams, which sets the route fences itself.
   */
  readonly sides: readonly Side[];
  /**
   * Whether producers may write. It is null for a native RocketMQ topic, whose permission is set by the reconciliation
   * of its broker sets.
   */
  readonly isWritable: boolean | null;
  /** The commands to commit after the provisioning, which allow the consumer groups to start reading. */
  readonly whenReady: readonly Command[];
};

export type ProvisioningCalls = {
  /** Lists the topics to keep provisioned, except those whose queues are changing. */
  provisionPlan(sdkReaders: readonly SdkReader[]): readonly ProvisionedTopic[];
  /**
   * Returns the task for one topic. The state is read after a Raft read barrier, so that a former leader cannot reopen
   * queues that have been closed.
   */
  provisionTask(key: string, joining: readonly string[]): Promise<Result<ProvisionTask>>;
  /**
   * Returns the SDK's topics for the reconciliation of a broker set. No read barrier is needed, because the
   * reconciliation's task has passed one.
   */
  sdkTopics(set: GroupName, sdkReaders: readonly SdkReader[]): Promise<readonly SdkTopic[]>;
  collisionAlerts(): Promise<readonly AlertFinding[]>;
};

/**
 * The masters' addresses are part of a topic's fingerprint, because a new master may lack a topic, a consumer group or
 * an offset.
 */
const mastersOf = ({ namedSets }: MetadataState, places: readonly TopicPlace[]): string =>
  places.map(({ group }) => namedSets.get(groupName(group))?.addresses.get(0)).join();

function plannedOnSets(
  state: MetadataState,
  cluster: string,
  name: string,
  wanted: readonly string[],
): ProvisionedTopic[] {
  const topic = state.topics.has(`${cluster}/${name}`) ? null : requireProxiedTopic(state, cluster, name);
  const [proxies] = proxiesOf(state, cluster);
  if (!topic?.ok || proxies === undefined) return [];
  const declared = wanted
    .flatMap((group) => state.consumerGroups.get(`${cluster}/${group}`) ?? [])
    .filter(({ topics }) => topics?.includes(topicName(name)));
  const joining = declared.flatMap((group) =>
    group.proxiedTopics?.includes(topicName(name)) ? [] : group.name,
  );
  const fingerprint = `${declared.map((group) => group.name).sort()} ${mastersOf(state, topic.value.places)}`;
  return declared.length === 0
    ? []
    : [{ key: `${cluster}/${name}`, external: proxies.key, fingerprint, joining }];
}

/**
 * Builds the task for a native RocketMQ topic. Its readers are the consumer groups that have read it with the SDK, and
 * those that are waiting to do so.
 */
function taskOnSets(
  state: MetadataState,
  cluster: string,
  name: string,
  joining: readonly string[],
): Result<ProvisionTask> {
  const topic = requireProxiedTopic(state, cluster, name) ?? refuseUnknownTopic(cluster, name);
  if (!topic.ok) return topic;
  const { kind, layout, places, traits } = topic.value;
  const missing = layout.find(({ group }) => !places.some((place) => place.group === group));
  if (missing !== undefined)
    return refused('notActive', `Broker set ${missing.group} has not registered the topic.`);
  const groups = readersOfProxiedTopic(state, cluster, name).filter(
    (one) => one.isPrepared || joining.includes(one.name),
  );
  const readers = groups.map((one) => one.name);
  return accepted({
    sides: [
      {
        kind,
        cluster,
        topic: name,
        places,
        queues: [],
        isOrdered: traits.order,
        readers,
        change: undefined,
        closedAtIndex: 0,
      },
    ],
    isWritable: null,
    whenReady: groups.flatMap((one): Command[] =>
      one.isPrepared
        ? []
        : [
            {
              type: 'consumerGroup.noteProxied',
              cluster: clusterName(cluster),
              name: one.name,
              topic: topicName(name),
            },
          ],
    ),
  });
}

function taskOfTopic(state: MetadataState, topic: Topic, declared: readonly string[]): ProvisionTask {
  const { cluster, name, queues, change } = topic;
  const moved =
    change !== undefined && changeOfTopic(state, topic)?.procedure === 'move' ? [change.from, change.to] : [];
  const readers = declared.map((group) => ({
    name: group,
    hasMoved: change !== undefined || topic.readers?.find((one) => one.name === group)?.hasMoved === true,
  }));
  return {
    sides: (change === undefined ? [queues] : moved).map((layout) => sideOf(state, topic, layout, declared)),
    isWritable: topic.writeStop === undefined,
    whenReady: isDeepStrictEqual(readers, topic.readers)
      ? []
      : [{ type: 'topic.setReaders', cluster, name, readers }],
  };
}

export const provisioningCalls = ({ nodeApi, catalog, current, inSlices }: NodeSide): ProvisioningCalls => ({
  sdkTopics: (set, sdkReaders) => inSlices(sdkTopicsAround(nodeApi.state(), set, sdkReaders)),
  collisionAlerts: () => inSlices(collisionAlerts(nodeApi.state())),
  provisionPlan(sdkReaders) {
    const state = nodeApi.state();
    const wanted = new Map<string, string[]>();
    for (const { cluster, topic, consumerGroup } of sdkReaders)
      pushTo(wanted, `${cluster}/${topic}`, consumerGroup);
    const named = [...catalog.topicsByExternal()].flatMap(([external, topics]) =>
      topics.flatMap((topic) => {
        const place = placeOn(state, topic, external);
        const masters = mastersOf(state, [place]);
        const fingerprint = `${catalog.declaredFor(topic)} ${topic.writeStop?.sinceIndex} ${masters}`;
        return topic.change === undefined
          ? { key: topicKey(topic.cluster, topic.name), external, fingerprint, joining: [] }
          : [];
      }),
    );
    const onSets = [...wanted].flatMap(([key, groups]) => {
      const [cluster = '', name = ''] = key.split('/');
      return plannedOnSets(state, cluster, name, [...new Set(groups)]);
    });
    return [...named, ...onSets];
  },
  async provisionTask(key, joining) {
    const passed = await current();
    if (!passed.ok) return passed;
    const state = nodeApi.state();
    const topic = state.topics.get(key);
    const [cluster = '', name = ''] = key.split('/');
    return topic === undefined
      ? taskOnSets(state, cluster, name, joining)
      : accepted(taskOfTopic(state, topic, catalog.declaredFor(topic).toSorted()));
  },
});
