/** Lists the topics and consumer groups without an application: declared ones, and those that only brokers have. */
import type { AnswerOf } from '../../contract/endpoints.ts';
import type { ClientRow } from '../../core/leader/session-requests.ts';
import { APPLICATION_LIMITS } from '../../core/primitives/applications.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { type Steps, VALUE_WORK_BYTES } from '../../core/primitives/steps.ts';
import { pushTo } from '../../core/routing/allocate.ts';
import { ownershipOf } from '../../core/state/applications/ownership.ts';
import { isSystemTopic } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { type TopicView, viewOfRocketmqTopic, viewOfTopic } from '../../core/state/topic-view.ts';
import type { Inventory } from '../../governance/topics/inventory.ts';
import { consumerGroupDeclaration, topicDeclaration } from './declarations.ts';

type Unowned = Omit<AnswerOf<'unownedList'>, 'problems'>;

/** A topic whose application was removed is listed with its grants, so that an exported file keeps them. */
function declarationOf(state: MetadataState, cluster: string, topic: TopicView) {
  const grants = state.orphanedTopics.get(`${cluster}/${topic.name}`)?.grants;
  return { ...topicDeclaration(topic), ...(grants && { grants }) };
}

/** `inventories` has an entry for each cluster that is asked for. */
export function* unownedOf(
  state: MetadataState,
  inventories: ReadonlyMap<string, Inventory>,
): Steps<Unowned> {
  const { ofTopic, ofConsumerGroup } = ownershipOf(state.applications.values());
  const found: Unowned = { topics: [], consumerGroups: [], leftOff: 0 };
  const add = <Row extends { cluster: string; declaration: { name: string } }>(
    rows: Row[],
    row: Row,
  ): void => {
    const ownerOf = Object.is(rows, found.topics) ? ofTopic : ofConsumerGroup;
    if (!inventories.has(row.cluster) || ownerOf(row.cluster, row.declaration.name) !== null) return;
    if (rows.length < APPLICATION_LIMITS.unownedListed) rows.push(row);
    else found.leftOff += 1;
  };
  for (const topic of state.topics.values()) {
    const { cluster, owner } = topic;
    add(found.topics, {
      cluster,
      source: 'declared',
      owner,
      declaration: declarationOf(state, cluster, viewOfTopic(state, topic)),
    });
    yield VALUE_WORK_BYTES;
  }
  for (const names of [state.declaredTopics, state.topicQueues]) {
    const source = names === state.declaredTopics ? 'declared' : 'brokers';
    for (const name of names.keys()) {
      yield VALUE_WORK_BYTES;
      if (isSystemTopic(state, name) || (source === 'brokers' && state.declaredTopics.has(name))) continue;
      const held = viewOfRocketmqTopic(state, name);
      const cluster = state.namedSets.get(groupName(held?.layout[0]?.group ?? name))?.cluster;
      if (held && cluster)
        add(found.topics, {
          cluster,
          source,
          owner: held.owner,
          declaration: declarationOf(state, cluster, held),
        });
    }
  }
  for (const group of state.consumerGroups.values()) {
    const { cluster, owner } = group;
    add(found.consumerGroups, {
      cluster,
      source: 'declared',
      owner,
      declaration: consumerGroupDeclaration(group),
    });
    yield VALUE_WORK_BYTES;
  }
  for (const [cluster, { undeclaredTopics, consumerGroups }] of inventories) {
    const atBrokers = { cluster, source: 'brokers', owner: '' } as const;
    for (const { name, queues } of undeclaredTopics) {
      const declaration = { name, queues: Object.fromEntries(queues.map((one) => [one.group, one.queues])) };
      if (!state.topics.has(`${cluster}/${name}`)) add(found.topics, { ...atBrokers, declaration });
    }
    for (const { name, topics } of consumerGroups) {
      const declaration = { name, ...(topics.length > 0 && { topics: [...topics] }) };
      if (!state.consumerGroups.has(`${cluster}/${name}`))
        add(found.consumerGroups, { ...atBrokers, declaration });
    }
  }
  return found;
}

/** Adds who writes and reads each topic, which suggests its owner. */
export function withUsers(
  found: Unowned,
  inventories: ReadonlyMap<string, Inventory>,
  sessions: readonly ClientRow[],
  seesStockWriters: (cluster: string, topic: string) => boolean,
): Unowned {
  const writers = new Map<string, string[]>();
  const readers = new Map<string, string[]>();
  for (const [cluster, inventory] of inventories) {
    for (const [topic, names] of inventory.writers ?? [])
      if (seesStockWriters(cluster, topic)) writers.set(`${cluster}/${topic}`, [...names]);
    for (const { name, topics } of inventory.consumerGroups)
      for (const topic of topics) pushTo(readers, `${cluster}/${topic}`, name);
  }
  for (const { cluster, topics, application, consumer } of sessions)
    if (consumer === null && application)
      for (const topic of topics) pushTo(writers, `${cluster}/${topic}`, application);
  const keyOf = (row: { cluster: string; declaration: { name: string } }): string =>
    `${row.cluster}/${row.declaration.name}`;
  const listed = (names: readonly string[] | undefined) =>
    names && [...new Set(names)].sort().slice(0, APPLICATION_LIMITS.usersListed);
  return {
    ...found,
    topics: found.topics.map((row) => ({
      ...row,
      writers: listed(writers.get(keyOf(row))),
      readers: listed(readers.get(keyOf(row))),
    })),
  };
}
