/**
 * Finds the consumer groups that would take over something at the brokers by a new subscription: a topic with the name
 * of their retries or dead letters, or a Kafka group of their name. It may be another team's, although nobody has
 * declared it.
 */
import { KINDS } from '../../core/primitives/broker-kinds.ts';
import { type GroupKey, keyParts } from '../../core/primitives/identifiers.ts';
import { accepted, type Refusal, type Result, refused } from '../../core/primitives/refusal.ts';
import { Declarations, type Namespace, namespacesOf } from '../../core/state/broker-names/declarations.ts';
import { NAMING } from '../../core/state/broker-names/occupants.ts';
import type { Command } from '../../core/state/command.ts';
import type { MetadataState } from '../../core/state/state.ts';
import type { TopicPlace } from '../../core/state/topic-view.ts';
import type { Inventory } from '../../governance/topics/inventory.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import { hasReadAt } from './former-places.ts';

type Ports = Pick<HttpListenerPorts, 'governance'>;

/** `group` would take over the topic or group `name`, because it begins to read `topic` at those brokers. */
export type Takeover = {
  readonly kind: 'adoptTopic' | 'adoptConsumerGroup';
  readonly name: string;
  readonly group: string;
  readonly topic: string;
};

type NewSubscription = {
  readonly namespace: Namespace;
  readonly group: string;
  readonly topic: string;
  /** Whether the group has read nothing in this namespace before. */
  readonly isFirst: boolean;
  /** The topics that the group is declared with, before or after the change. */
  readonly declaredTopics: readonly string[];
};

const refuseUnasked = (why: string): Result<never> =>
  refused(
    'brokerUnreachable',
    `It is not known whether these names exist on the brokers already. Try again, or let an operator do this. ${why}`,
  );

/** A refusal during a leader election keeps its code `noLeader`, because the brokers are not at fault and the caller can simply try again. */
const refuseUnanswered = (refusal: Refusal): Result<never> =>
  refusal.code === 'noLeader' ? { ok: false, refusal } : refuseUnasked(refusal.message);

export async function askForTopics(
  { governance }: Ports,
  places: TopicPlace[],
  ownIds: readonly string[] = [],
): Promise<Result<string[]>> {
  if (places.length === 0) return accepted([]);
  const answer = await governance.view('existingTopics', { places, ownIds });
  const found = answer.ok ? answer.value : answer;
  return found.ok ? found : refuseUnanswered(found.refusal);
}

/**
 * Lists the consumer groups at the cluster's brokers. Refuses if the list is incomplete. With `needed`, it refuses only
 * if one of those external clusters was not read.
 */
export async function askForGroups(
  { governance }: Ports,
  cluster: string,
  needed?: readonly GroupKey[],
): Promise<Result<Inventory['consumerGroups']>> {
  const inventory = await governance.view('inventory', { cluster });
  if (!inventory.ok) return refuseUnanswered(inventory.refusal);
  const { consumerGroups, problems, unreadClusters } = inventory.value;
  const [problem] = needed?.flatMap((key) => unreadClusters?.get(key) ?? []) ?? problems;
  return problem === undefined ? accepted(consumerGroups) : refuseUnasked(problem);
}

/** The declared topics that are named after these groups. One without an application passes to that of its group. */
export function declaredTopicsOf(state: MetadataState, cluster: string, groups: readonly string[]): string[] {
  const view = new Declarations(state);
  return namespacesOf(state).flatMap((namespace) =>
    groups
      .flatMap((group) => NAMING[namespace.kind].ofConsumerGroup(group))
      .filter((topic) => state.topics.has(`${cluster}/${topic}`))
      .filter((topic) => view.has(namespace, cluster, { kind: 'topic', topic })),
  );
}

function newSubscriptions(state: MetadataState, cluster: string, commands: readonly Command[]) {
  const before = new Declarations(state);
  const after = new Declarations(state, commands);
  return namespacesOf(state).flatMap((namespace) =>
    after.affectedIn(namespace).flatMap((one): NewSubscription[] => {
      if (one.kind !== 'subscription' || one.cluster !== cluster || before.existsIn(namespace, one))
        return [];
      const topic = state.topics.get(`${cluster}/${one.topic}`);
      if (topic !== undefined && hasReadAt(state, topic, namespace, one.group)) return [];
      const former = before.topicsOf(cluster, one.group) ?? [];
      const isFirst = !former.some((topic) => before.existsIn(namespace, { ...one, topic }));
      const declaredTopics = [...former, ...(after.topicsOf(cluster, one.group) ?? [])];
      return [{ namespace, group: one.group, topic: one.topic, isFirst, declaredTopics }];
    }),
  );
}

/** Kafka's topics are not in the state, so the brokers are asked. A group's first subscription creates its topics. */
async function unregisteredTopics(
  ports: Ports,
  cluster: string,
  firsts: readonly NewSubscription[],
): Promise<Result<Takeover[]>> {
  const asked = firsts.flatMap(({ namespace: { kind, holders }, group, topic }) => {
    const holder = [...holders].map(keyParts).find((one) => one.cluster === cluster);
    if (holder === undefined) return [];
    return NAMING[kind].ofConsumerGroup(group).map((name) => ({
      place: { kind, ...holder, topic: name },
      takeover: { kind: 'adoptTopic', name, group, topic } as const,
    }));
  });
  const places = asked.map(({ place }) => place);
  const found = await askForTopics(ports, places);
  if (!found.ok) return found;
  return accepted(asked.map(({ takeover }) => takeover).filter(({ name }) => found.value.includes(name)));
}

export async function findTakeovers(
  ports: Ports,
  state: MetadataState,
  cluster: string,
  commands: readonly Command[],
): Promise<Result<Takeover[]>> {
  const subscriptions = newSubscriptions(state, cluster, commands);
  const firsts = subscriptions.filter(
    (one) => one.isFirst && KINDS[one.namespace.kind].hasUnregisteredTopics,
  );
  // The name of a new group is checked with its creation.
  const arriving = firsts.filter(({ group }) => state.consumerGroups.has(`${cluster}/${group}`));
  const registered = subscriptions.flatMap(({ namespace, group, topic }) =>
    NAMING[namespace.kind]
      .ofSubscription(group, topic)
      .filter((name) => state.topicQueues.has(name))
      .map((name): Takeover => ({ kind: 'adoptTopic', name, group, topic })),
  );
  // Only the new brokers have to answer, because a topic may be moving away from brokers that have failed.
  const newBrokers = arriving.flatMap(({ namespace }) => [...namespace.holders]);
  const [unregistered, groups] = await Promise.all([
    unregisteredTopics(ports, cluster, firsts),
    arriving.length + registered.length > 0 ? askForGroups(ports, cluster, newBrokers) : accepted([]),
  ]);
  if (!unregistered.ok) return unregistered;
  if (!groups.ok) return groups;
  // What a group reads at the brokers shows whether a retry topic or a group of that name is its own.
  const readBy = (group: string) => groups.value.find(({ name }) => name === group)?.topics ?? [];
  const foreignRetries = registered.filter(({ group, topic }) => !readBy(group).includes(topic));
  const foreignGroups = arriving
    .filter(({ group, declaredTopics }) => readBy(group).some((topic) => !declaredTopics.includes(topic)))
    .map(({ group, topic }): Takeover => ({ kind: 'adoptConsumerGroup', name: group, group, topic }));
  const all = [...unregistered.value, ...foreignRetries, ...foreignGroups];
  return accepted([...new Map(all.map((one) => [`${one.kind} ${one.name}`, one])).values()]);
}

export const takeoverText = ({ kind, name, group }: Takeover): string =>
  kind === 'adoptTopic'
    ? `The brokers already have a topic ${name}. Consumer group ${group} will keep its failed messages there, and its owner can read what that topic holds.`
    : `The brokers already have a consumer group ${name} that reads other topics. The declared group will join it.`;
