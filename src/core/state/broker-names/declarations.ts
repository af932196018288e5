/** Says which topics, consumer groups and subscriptions exist at which brokers, now or after some commands. */
import { unreachable } from '../../primitives/assert.ts';
import { type GroupKey, groupKey, keyParts } from '../../primitives/identifiers.ts';
import { byText } from '../../primitives/lists.ts';
import { groupsOf } from '../../primitives/queue-counts.ts';
import { type Application, applicationKey } from '../applications/application.ts';
import { type Ownership, ownershipOf } from '../applications/ownership.ts';
import type { Command } from '../command.ts';
import type { DeclaredTopic } from '../rocketmq/broker-set-state.ts';
import type { MetadataState } from '../state.ts';
import { NAMING, type NamingKind, type Occupant } from './occupants.ts';

export type DeclaredOccupant = Occupant & { readonly cluster: string };

/** Brokers among which a topic's name means one topic. */
export type Namespace = {
  readonly kind: NamingKind;
  /** The broker sets and external clusters that lead to these brokers. */
  readonly holders: ReadonlySet<GroupKey>;
  /** The clusters of those holders. */
  readonly clusters: ReadonlySet<string>;
};

const namespaceOf = (kind: NamingKind, holders: readonly GroupKey[]): Namespace => ({
  kind,
  holders: new Set(holders.toSorted()),
  clusters: new Set(holders.map((key) => keyParts(key).cluster).sort()),
});

type Brokers = { readonly kind: NamingKind; readonly keys: GroupKey[]; readonly addresses: string[] };

/** External clusters are one namespace if their kind's names are tier-wide, or if they have an address in common. */
export function namespacesOf({ externalClusters, namedSets, brokerSets }: MetadataState): Namespace[] {
  const sets = [...namedSets.values(), ...brokerSets.values()].map((set) => groupKey(set.cluster, set.name));
  let all: Brokers[] = sets.length === 0 ? [] : [{ kind: 'rocketmq', keys: sets, addresses: [] }];
  for (const external of [...externalClusters.values()].sort(byText(({ key }) => key))) {
    const { kind, key } = external;
    const addresses = external.addresses.map(({ address }) => address);
    const same = all.filter(
      (one) =>
        one.kind === kind &&
        (NAMING[kind].isTierWide || one.addresses.some((address) => addresses.includes(address))),
    );
    const merged = {
      kind,
      keys: [key, ...same.flatMap((one) => one.keys)],
      addresses: [...addresses, ...same.flatMap((one) => one.addresses)],
    };
    all = [...all.filter((one) => !same.includes(one)), merged];
  }
  return all.map(({ kind, keys }) => namespaceOf(kind, keys));
}

type Owner = { readonly cluster: string; readonly name: string };

/**
 * A view of the state with the declarations of some commands laid over it. Removals are ignored, so a name is free only
 * once its removal is committed.
 */
export class Declarations {
  readonly #state: MetadataState;
  readonly #holdersByTopic = new Map<string, readonly GroupKey[]>();
  readonly #rocketmqTopics = new Map<string, DeclaredTopic>();
  readonly #topicsByGroup = new Map<string, readonly string[]>();
  readonly #applications = new Map<string, Application>();
  /** The occupants that the commands declare, move, or give to an application. */
  readonly #named: DeclaredOccupant[] = [];
  #ownership: Ownership | null = null;

  constructor(state: MetadataState, commands: readonly Command[] = []) {
    this.#state = state;
    for (const command of commands) this.#add(command);
  }

  get hasChanges(): boolean {
    return this.#named.length > 0;
  }

  /** The occupants of the namespace that the commands affect, with the subscriptions that a topic brings along. */
  affectedIn(namespace: Namespace): DeclaredOccupant[] {
    const affected = this.#named.filter((one) => this.existsIn(namespace, one));
    const topics = new Set(affected.flatMap((one) => (one.kind === 'topic' ? one.topic : [])));
    if (topics.size === 0) return affected;
    for (const { cluster, name: group, topics: read = [] } of this.#state.consumerGroups.values()) {
      for (const topic of read) {
        if (!topics.has(topic)) continue;
        const subscription = { kind: 'subscription', cluster, group, topic } as const;
        if (this.existsIn(namespace, subscription)) affected.push(subscription);
      }
    }
    return affected;
  }

  existsIn(namespace: Namespace, occupant: DeclaredOccupant): boolean {
    return this.has(namespace, occupant.cluster, occupant);
  }

  /**
   * A consumer group exists at all brokers of its cluster, also while it reads nothing there. Otherwise somebody could
   * take its names, and so block the move of a topic that it reads.
   */
  has(namespace: Namespace, cluster: string, occupant: Occupant): boolean {
    if (!namespace.clusters.has(cluster)) return false;
    switch (occupant.kind) {
      case 'system':
        return true;
      case 'topic':
        return this.#holdersOf(cluster, occupant.topic).some(
          (key) => namespace.holders.has(key) && keyParts(key).cluster === cluster,
        );
      case 'consumerGroup':
        return this.topicsOf(cluster, occupant.group) !== null;
      case 'subscription':
        return (
          this.topicsOf(cluster, occupant.group)?.includes(occupant.topic) === true &&
          this.#holdersOf(cluster, occupant.topic).some((key) => namespace.holders.has(key))
        );
      default:
        return unreachable(occupant);
    }
  }

  /** The topics that a consumer group reads, or null if the group is not declared. */
  topicsOf(cluster: string, group: string): readonly string[] | null {
    const key = `${cluster}/${group}`;
    const stored = this.#state.consumerGroups.get(key);
    return this.#topicsByGroup.get(key) ?? (stored === undefined ? null : (stored.topics ?? []));
  }

  /** The occupant's application. That of an orphaned topic is its former one, whose tokens can still use it. */
  ownerOf(occupant: DeclaredOccupant): Owner | null {
    const { applications, orphanedTopics } = this.#state;
    const { cluster } = occupant;
    if (occupant.kind === 'system') return null;
    this.#ownership ??= ownershipOf([...applications.values(), ...this.#applications.values()]);
    if (occupant.kind !== 'topic')
      return this.#ownership.ofConsumerGroup(cluster, occupant.group)?.application ?? null;
    const orphan = orphanedTopics.get(`${cluster}/${occupant.topic}`);
    const former = orphan?.isRemoved === false ? { cluster, name: orphan.formerOwner } : null;
    return this.#ownership.ofTopic(cluster, occupant.topic)?.application ?? former;
  }

  /** The external clusters or broker sets of the topic that this name means in the cluster. */
  #holdersOf(cluster: string, topic: string): readonly GroupKey[] {
    const { topics, externalClusters } = this.#state;
    const key = `${cluster}/${topic}`;
    const stored = topics.get(key);
    const holders = this.#holdersByTopic.get(key) ?? stored?.queues.map(({ group }) => group);
    return holders?.filter((holder) => externalClusters.has(holder)) ?? this.#brokerSetsOf(topic);
  }

  #brokerSetsOf(topic: string): GroupKey[] {
    const { declaredTopics, topicQueues, namedSets, brokerSets } = this.#state;
    const declared = this.#rocketmqTopics.get(topic) ?? declaredTopics.get(topic);
    const names = declared?.queues.map(({ set }) => set) ?? topicQueues.get(topic)?.map(({ name }) => name);
    if (names === undefined) return [];
    return names
      .flatMap((name) => namedSets.get(name) ?? brokerSets.get(name) ?? [])
      .map(({ cluster, name }) => groupKey(cluster, name));
  }

  #add(command: Command): void {
    if (command.type === 'application.transaction') {
      for (const part of command.commands) this.#add(part);
    } else if (command.type === 'application.set') {
      this.#setApplication(command.application);
    } else if (command.type === 'topic.add') {
      this.#place(command.topic.cluster, command.topic.name, groupsOf(command.topic.queues));
    } else if (command.type === 'queueChange.begin') {
      const { cluster, name, to } = command;
      this.#place(cluster, name, [...this.#holdersOf(cluster, name), ...groupsOf(to)]);
    } else if (command.type === 'rocketmqTopic.add') {
      this.#addRocketmqTopic(command.topic);
    } else if (command.type === 'consumerGroup.add') {
      this.#named.push({ kind: 'consumerGroup', cluster: command.cluster, group: command.name });
      this.#subscribe(command.cluster, command.name, command.topics ?? []);
    } else if (command.type === 'consumerGroup.set' && command.topics !== undefined) {
      this.#subscribe(command.cluster, command.name, command.topics);
    }
  }

  #place(cluster: string, topic: string, holders: readonly GroupKey[]): void {
    this.#holdersByTopic.set(`${cluster}/${topic}`, holders);
    if (this.#holdersOf(cluster, topic).length > 0) this.#named.push({ kind: 'topic', cluster, topic });
  }

  #addRocketmqTopic(topic: DeclaredTopic): void {
    this.#rocketmqTopics.set(topic.name, topic);
    for (const cluster of new Set(this.#brokerSetsOf(topic.name).map((key) => keyParts(key).cluster)))
      this.#named.push({ kind: 'topic', cluster, topic: topic.name });
  }

  #subscribe(cluster: string, group: string, topics: readonly string[]): void {
    const former = new Set(this.topicsOf(cluster, group));
    this.#topicsByGroup.set(`${cluster}/${group}`, topics);
    for (const topic of topics)
      if (!former.has(topic)) this.#named.push({ kind: 'subscription', cluster, group, topic });
  }

  #setApplication(application: Application): void {
    const { cluster } = application;
    const key = applicationKey(application);
    const added = (list: 'topics' | 'consumerGroups'): string[] => {
      const former = new Set(this.#state.applications.get(key)?.[list].map(({ name }) => name));
      return application[list].map(({ name }) => name).filter((name) => !former.has(name));
    };
    this.#applications.set(key, application);
    for (const topic of added('topics')) this.#named.push({ kind: 'topic', cluster, topic });
    for (const group of added('consumerGroups')) this.#named.push({ kind: 'consumerGroup', cluster, group });
  }
}
