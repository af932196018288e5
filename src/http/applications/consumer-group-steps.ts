/** Plans the command that creates or updates one consumer group to match its application's file. */
import type { ConsumerGroupOfApplication } from '../../contract/applications.ts';
import { consumerGroupName, topicName } from '../../core/primitives/identifiers.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { ApplyCommand } from '../../core/state/applications/transaction.ts';
import { findConsumerGroup } from '../../core/state/queries.ts';
import type { ConsumerGroup } from '../../core/state/state.ts';
import { broadcastingPatch } from '../../core/state/tier/consumer-groups.ts';
import { patchTo } from '../../core/state/tier/patches.ts';
import { brokerSetsOf, checkCluster, checkName, checkSettings } from '../endpoints/rocketmq-groups.ts';
import { heldTopic } from './declarations.ts';
import { type ApplyStep, actionOf, differences, differs, type Planning } from './steps.ts';

type Settings = Pick<
  ConsumerGroup,
  'owner' | 'labels' | 'topics' | 'retry' | 'maxInFlight' | 'declaresBroadcasting'
>;

/** Returns the settings under the keys that they have in an application's file. */
const shown = ({ owner, labels, topics, retry, maxInFlight, declaresBroadcasting }: Settings) => ({
  owner,
  labels,
  topics,
  retry,
  maxInFlight,
  broadcasting: declaresBroadcasting,
});

function checkGroup(
  { state, cluster }: Planning,
  group: ConsumerGroupOfApplication,
  held: ConsumerGroup | null,
  ownTopics: readonly string[],
): Result<null> {
  const ofNewGroup = held
    ? []
    : [checkName(state, cluster, group.name), checkCluster(state, cluster, group.name)];
  for (const checked of [...ofNewGroup, checkSettings(state, cluster, group)])
    if (!checked.ok) return checked;
  const sets = brokerSetsOf(state, cluster);
  if (group.broadcasting && !held?.declaresBroadcasting && sets.length === 0) {
    const why = `Only RocketMQ's consumers broadcast, and cluster ${cluster} has no broker set. Give each reader its own consumer group.`;
    return refused('invalidRequest', why, { field: 'broadcasting' });
  }
  for (const [position, topic] of (group.topics ?? []).entries()) {
    const isKnown = ownTopics.includes(topic) || held?.topics?.includes(topicName(topic));
    if (isKnown || heldTopic(state, cluster, sets, topic) !== null) continue;
    const why = `Neither the application nor cluster ${cluster} has a topic ${topic}.`;
    return refused('unknownTopic', why, { field: `topics.${position}` });
  }
  return accepted(null);
}

function commandsFor(
  { cluster, author }: Planning,
  name: ConsumerGroup['name'],
  wanted: Settings,
  held: ConsumerGroup | null,
): ApplyCommand[] {
  if (held === null) return [{ type: 'consumerGroup.add', cluster, name, ...wanted, author }];
  if (!differs(shown(held), shown(wanted))) return [];
  return [
    {
      type: 'consumerGroup.set',
      cluster,
      name,
      owner: wanted.owner,
      topics: wanted.topics ?? [],
      maxInFlight: wanted.maxInFlight ?? null,
      labels: patchTo(wanted.labels, held.labels),
      retry: patchTo(wanted.retry, held.retry),
      ...broadcastingPatch(wanted.declaresBroadcasting === true, held),
      ...author,
    },
  ];
}

export function consumerGroupStep(
  planning: Planning,
  group: ConsumerGroupOfApplication,
  ownTopics: readonly string[],
): Result<ApplyStep> {
  const { state, cluster, owner, former } = planning;
  const { labels = {}, retry, maxInFlight, broadcasting, bounds, limits } = group;
  const name = consumerGroupName(group.name);
  const held = findConsumerGroup(state, cluster, name);
  const checked = checkGroup(planning, group, held, ownTopics);
  if (!checked.ok) return checked;
  const topics = [...new Set(group.topics)].sort().map(topicName);
  const wanted: Settings = {
    owner,
    labels,
    ...(topics.length > 0 && { topics }),
    ...(retry && { retry }),
    ...(maxInFlight !== undefined && { maxInFlight }),
    ...(broadcasting && { declaresBroadcasting: true }),
  };
  const owned = former?.consumerGroups.find((one) => one.name === name);
  const before = held ? { ...shown(held), bounds: owned?.bounds, limits: owned?.limits } : { owner };
  const fields = differences(before, { ...shown(wanted), bounds, limits });
  const action = actionOf(held !== null, owned !== undefined);
  return accepted({
    change: { kind: 'consumerGroup', name, action, fields, notes: [] },
    commands: commandsFor(planning, name, wanted, held),
    sets: held ? [] : brokerSetsOf(state, cluster),
  });
}
