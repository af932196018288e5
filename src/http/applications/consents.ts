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
import type { Command } from '../../core/state/command.ts';
import { findTopic, isManagedRedis } from '../../core/state/queries.ts';
import { DEAD_LETTER_PREFIX, RETRY_PREFIX } from '../../core/state/rocketmq/topic-queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { findTopicView, placeOn, type TopicPlace } from '../../core/state/topic-view.ts';
import type { HttpListenerPorts } from '../endpoint.ts';
import type { Step } from './steps.ts';

const CONSENTS_NAMED = 3;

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
 * Returns the broker groups and external clusters on which a command gives a topic its first queues.
 * Watch-only groups are omitted, because the nodes cannot read from their servers.
 */
function newPlaces(state: MetadataState, command: Command): TopicPlace[] {
  if (command.type !== 'topic.add' && command.type !== 'queueChange.begin') return [];
  const isNew = command.type === 'topic.add';
  const topic = isNew ? command.topic : findTopic(state, command.cluster, command.name);
  const held = isNew ? [] : (topic?.queues ?? []);
  const queues = isNew ? command.topic.queues : command.to;
  const keys = groupsOf(queues).filter(
    (key) => !groupsOf(held).includes(key) && (isManagedRedis(state, key) || state.externalClusters.has(key)),
  );
  return topic === null ? [] : keys.map((key) => placeOn(state, topic, key));
}

const refuseUnasked = (why: string): Result<never> =>
  refused(
    'brokerUnreachable',
    `It is not known whether these names exist on the brokers already. Try again, or let an operator do this. ${why}`,
  );

/**
 * Returns the topics that these commands would place on brokers which already have a topic of the same name.
 * The application would thereby get access to the existing messages.
 */
export async function topicsOnBrokers(
  { nodeApi, governance }: HttpListenerPorts,
  commands: readonly Command[],
): Promise<Result<string[]>> {
  const state = nodeApi.state();
  const places = state.enforcesGrants ? commands.flatMap((command) => newPlaces(state, command)) : [];
  if (places.length === 0) return accepted([]);
  const answer = await governance.view('existingTopics', { places });
  const found = answer.ok ? answer.value : answer;
  if (!found.ok) return refuseUnasked(found.refusal.message);
  const registered = places.filter(
    ({ topic, group }) => state.namedSets.has(groupName(group)) && state.topicQueues.has(topic),
  );
  return accepted([...found.value, ...registered.map(({ topic }) => topic)]);
}

async function groupsOnBrokers(
  { nodeApi, governance }: HttpListenerPorts,
  cluster: string,
  names: readonly string[],
): Promise<Result<string[]>> {
  const { enforcesGrants, topicQueues } = nodeApi.state();
  if (!enforcesGrants || names.length === 0) return accepted([]);
  const inventory = await governance.view('inventory', { cluster });
  if (!inventory.ok) return refuseUnasked(inventory.refusal.message);
  const { consumerGroups, problems } = inventory.value;
  if (problems[0] !== undefined) return refuseUnasked(problems[0]);
  return accepted(
    names.filter(
      (name) =>
        topicQueues.has(RETRY_PREFIX + name) ||
        topicQueues.has(DEAD_LETTER_PREFIX + name) ||
        consumerGroups.some((one) => one.name === name),
    ),
  );
}

/**
 * Returns the steps of an owner's plan that need an operator's approval. Taking over an existing topic or
 * consumer group is one, because it may belong to another team even if nobody has declared it.
 */
export async function approvalsNeeded(
  ports: HttpListenerPorts,
  state: MetadataState,
  cluster: string,
  steps: readonly Step[],
): Promise<Result<Consent[]>> {
  const named = (kind: Step['change']['kind'], action: Step['change']['action']): string[] =>
    steps.flatMap(({ change }) => (change.kind === kind && change.action === action ? change.name : []));
  const [topics, groups] = await Promise.all([
    topicsOnBrokers(
      ports,
      steps.flatMap(({ commands }) => commands),
    ),
    groupsOnBrokers(ports, cluster, named('consumerGroup', 'create')),
  ]);
  if (!topics.ok) return topics;
  if (!groups.ok) return groups;
  const created = named('topic', 'create');
  // A new topic on Streams would hide the RocketMQ topic of its name from the cluster's clients.
  const hiding = created.filter((name) => findTopicView(state, cluster, name) !== null);
  const adopted = [...new Set([...named('topic', 'adopt'), ...hiding, ...topics.value])];
  const of = (kind: Consent['kind'], names: readonly string[]): Consent[] =>
    names.map((name) => ({ kind, name, approver: null }));
  return accepted([
    ...of('adoptTopic', adopted),
    ...of('adoptConsumerGroup', [...named('consumerGroup', 'adopt'), ...groups.value]),
    ...of('createTopic', state.requiresApproval ? created.filter((name) => !adopted.includes(name)) : []),
  ]);
}
