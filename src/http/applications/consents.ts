/** Finds the changes in a plan that need the consent of a topic's owner or of an operator. */
import type { ApplicationDeclaration } from '../../contract/applications.ts';
import { approverText, consentText, type TopicUse } from '../../core/primitives/applications.ts';
import { groupName } from '../../core/primitives/identifiers.ts';
import { firstNames } from '../../core/primitives/lists.ts';
import { groupsOf } from '../../core/primitives/queue-counts.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import { applicationKey } from '../../core/state/applications/application.ts';
import { checkGrant, ownerOfTopic } from '../../core/state/applications/grants.ts';
import type { Consent } from '../../core/state/applications/request.ts';
import { checkBrokerNames } from '../../core/state/broker-names/collisions.ts';
import { NAMING } from '../../core/state/broker-names/occupants.ts';
import type { Command } from '../../core/state/command.ts';
import { findTopic, isManagedRedis } from '../../core/state/queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { findTopicView, placeOn, type TopicPlace } from '../../core/state/topic-view.ts';
import type { Caller, HttpListenerPorts } from '../endpoint.ts';
import { askForGroups, askForTopics, declaredTopicsOf, findTakeovers } from './existing-names.ts';
import { formerKafkaIds, isFormerPlace } from './former-places.ts';
import type { ApplyStep } from './steps.ts';

const CONSENTS_NAMED = 3;

const ofOperator = (kind: Consent['kind'], names: readonly string[]): Consent[] =>
  names.map((name) => ({ kind, name, approver: null }));

const distinct = (consents: readonly Consent[]): Consent[] => [
  ...new Map(consents.map((one) => [consentText(one), one])).values(),
];

export function refuseWithoutConsent(consents: readonly Consent[]): Result<never> {
  const needs = consents.map((one) => `of ${approverText(one.approver)} to ${consentText(one)}`);
  return refused(
    'notPermitted',
    `This needs the consent ${firstNames(needs, CONSENTS_NAMED)}. Ask for it with \`pollux apply FILE --request REASON\`.`,
  );
}

/** Returns the grants that the application still needs to read or write the topics of other applications. */
export function grantsNeeded(
  state: MetadataState,
  cluster: string,
  application: ApplicationDeclaration,
): Consent[] {
  const lacking = (use: TopicUse, topics: readonly string[] = []): Consent[] =>
    [...new Set(topics)].flatMap((topic) => {
      const owner = ownerOfTopic(state, cluster, topic)?.application;
      const isOwn = application.topics.some(({ name }) => name === topic);
      if (
        owner === undefined ||
        isOwn ||
        checkGrant(state, { cluster, topic, use }, [`${cluster}/${application.name}`]).ok
      )
        return [];
      return { kind: use, name: topic, approver: applicationKey(owner) };
    });
  return [
    ...lacking(
      'read',
      application.consumerGroups.flatMap(({ topics = [] }) => topics),
    ),
    ...lacking('write', application.writesTo),
  ];
}

/**
 * Refuses a request for a grant on another cluster's topic. A grant can name only applications in the cluster
 * of the topic's owner, so an approval could not give the requester access.
 */
export function checkGrantable(cluster: string, grants: readonly Consent[]): Result<null> {
  const foreign = grants.find(({ approver }) => approver?.startsWith(`${cluster}/`) === false);
  if (foreign === undefined) return accepted(null);
  const { kind, name, approver } = foreign;
  return refused(
    'notPermitted',
    `Topic ${name} belongs to ${approver}, whose grants can name only applications of its own cluster, and none of ${cluster}. Declare an application in that cluster and ask from there, or ask the owner for \`${kind}: all\`.`,
    { field: kind === 'write' ? 'application.writesTo' : 'application.consumerGroups' },
  );
}

/**
 * Returns the broker groups and external clusters on which a command gives a topic its first queues ever.
 * Watch-only groups are omitted, because the nodes cannot read from their servers.
 */
function newPlaces(state: MetadataState, command: Command): TopicPlace[] {
  if (command.type !== 'topic.add' && command.type !== 'queueChange.begin') return [];
  const isNew = command.type === 'topic.add';
  const topic = isNew ? command.topic : findTopic(state, command.cluster, command.name);
  const held = isNew ? [] : (topic?.queues ?? []);
  const queues = isNew ? command.topic.queues : command.to;
  if (topic === null) return [];
  return groupsOf(queues)
    .filter((key) => isManagedRedis(state, key) || state.externalClusters.has(key))
    .filter((key) => !groupsOf(held).includes(key) && !isFormerPlace(state, topic, key))
    .map((key) => placeOn(state, topic, key));
}

function ownKafkaIds(state: MetadataState, command: Command): string[] {
  const topic = command.type === 'queueChange.begin' ? findTopic(state, command.cluster, command.name) : null;
  return topic === null ? [] : formerKafkaIds(state, topic);
}

/**
 * Returns an operator's consent for each topic or group at the brokers that these commands would take over, under a
 * declared name or a derived one. The application would thereby get access to the existing messages.
 */
async function adoptionsOnBrokers(
  ports: HttpListenerPorts,
  state: MetadataState,
  cluster: string,
  commands: readonly Command[],
): Promise<Result<Consent[]>> {
  if (!state.enforcesGrants) return accepted([]);
  const places = commands.flatMap((command) => newPlaces(state, command));
  const ownIds = commands.flatMap((command) => ownKafkaIds(state, command));
  const newGroups = commands.flatMap((command) => (command.type === 'consumerGroup.add' ? command.name : []));
  const [topics, groups, takeovers] = await Promise.all([
    askForTopics(ports, places, ownIds),
    newGroups.length > 0 ? askForGroups(ports, cluster) : accepted([]),
    findTakeovers(ports, state, cluster, commands),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  if (!takeovers.ok) return takeovers;
  const registered = places
    .filter(({ topic, group }) => state.namedSets.has(groupName(group)) && state.topicQueues.has(topic))
    .map(({ topic }) => topic);
  const existingGroups = newGroups.filter(
    (name) =>
      NAMING.rocketmq.ofConsumerGroup(name).some((topic) => state.topicQueues.has(topic)) ||
      groups.value.some((one) => one.name === name),
  );
  const namedAfterGroups = declaredTopicsOf(state, cluster, newGroups);
  return accepted([
    ...ofOperator('adoptTopic', [...topics.value, ...registered, ...namedAfterGroups]),
    ...ofOperator('adoptConsumerGroup', existingGroups),
    ...takeovers.value.flatMap(({ kind, name }) => ofOperator(kind, [name])),
  ]);
}

/** Checks the names of a change that is made without a file. Only a file can ask for an operator's consent. */
export async function checkNamesOfChange(
  ports: HttpListenerPorts,
  caller: Caller | null,
  command: Extract<Command, { readonly type: 'consumerGroup.set' | 'queueChange.begin' }>,
): Promise<Result<null>> {
  const state = ports.nodeApi.state();
  const named = checkBrokerNames(state, [command]);
  if (!named.ok || caller?.grant.role !== 'owner') return named;
  const needed = await adoptionsOnBrokers(ports, state, command.cluster, [command]);
  if (!needed.ok) return needed;
  return needed.value.length === 0 ? accepted(null) : refuseWithoutConsent(distinct(needed.value));
}

/**
 * Returns the steps of an owner's plan that need an operator's approval. Taking over an existing topic or
 * consumer group is one, because it may belong to another team even if nobody has declared it.
 */
export async function approvalsNeeded(
  ports: HttpListenerPorts,
  state: MetadataState,
  cluster: string,
  steps: readonly ApplyStep[],
): Promise<Result<Consent[]>> {
  const named = (kind: ApplyStep['change']['kind'], action: ApplyStep['change']['action']): string[] =>
    steps.flatMap(({ change }) => (change.kind === kind && change.action === action ? change.name : []));
  const commands = steps.flatMap((step) => step.commands);
  const onBrokers = await adoptionsOnBrokers(ports, state, cluster, commands);
  if (!onBrokers.ok) return onBrokers;
  const created = named('topic', 'create');
  // A new topic on Streams would hide the RocketMQ topic of its name from the cluster's clients.
  const hiding = created.filter((name) => findTopicView(state, cluster, name) !== null);
  const adoptions = distinct([
    ...ofOperator('adoptTopic', [...named('topic', 'adopt'), ...hiding]),
    ...onBrokers.value,
    ...ofOperator('adoptConsumerGroup', named('consumerGroup', 'adopt')),
  ]);
  const isNew = (topic: string) =>
    !adoptions.some(({ kind, name }) => kind === 'adoptTopic' && name === topic);
  return accepted([
    ...adoptions,
    ...ofOperator('createTopic', state.requiresApproval ? created.filter(isNew) : []),
  ]);
}
