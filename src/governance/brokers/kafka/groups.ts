/** Finds the consumer groups of a cluster, with their offsets and members, in the classic protocol and in that of Kafka 4. */
import { firstNames, groupBy } from '../../../core/primitives/lists.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { sampledName } from '../sampled-names.ts';
import type { AtPlace } from './access.ts';
import { type Assignment, decodeAssignment, decodeSubscription } from './client/consumer-protocol.ts';
import { committedOffsets, findCoordinators, type Offsets } from './client/coordinators.ts';
import {
  asError,
  type KafkaClient,
  type Metadata,
  orThrow,
  type RequestTarget,
} from './client/kafka-client.ts';
import { causeOf, consumerGroupDescribe } from './client/library.ts';
import { isResentGroup } from './client/records.ts';

type Member = {
  readonly clientId: string;
  readonly name: string;
  readonly host: string;
  readonly held: Assignment;
  /**
   * The topics to which the member subscribes. A pattern is written between slashes. The list is empty while a classic
   * group rebalances.
   */
  readonly subscribed: readonly string[];
};

export type Group = {
  readonly name: string;
  readonly members: readonly Member[];
  /** The group's committed offsets, by topic. */
  readonly committed: ReadonlyMap<string, Offsets>;
};

export const topicsOf = ({ committed, members }: Group): string[] => [
  ...new Set([committed, ...members.map(({ held }) => held)].flatMap((byTopic) => [...byTopic.keys()])),
];

/** Two consumers on one host often have the same client id, so the name ends with a part of the member's id. */
const memberOf = (
  { clientId, clientHost, memberId }: Record<'clientId' | 'clientHost' | 'memberId', string>,
  held: Assignment,
  subscribed: readonly string[],
): Member => ({
  clientId,
  name: sampledName(`${clientId}@${clientHost.replace('/', '')}#${memberId.slice(-4)}`),
  host: clientHost.replace('/', ''),
  held,
  subscribed,
});

/**
 * Decodes a member's subscription, or returns no topics if it is malformed. The member writes these bytes itself, and
 * Kafka does not validate them.
 */
function subscriptionIn({ library }: KafkaClient, bytes: Buffer): string[] {
  try {
    return decodeSubscription(library, bytes);
  } catch {
    return [];
  }
}

/**
 * The protocol types of consumer groups. The type is empty for consumers that assign partitions to themselves. Kafka
 * Connect and other users of groups have types of their own.
 */
const CONSUMER_TYPES = ['consumer', ''];
/** The types of Kafka 4's groups that read topics, but whose positions pollux does not read. */
const UNSEEN_TYPES = ['share', 'streams'];
const UNSEEN_GROUPS_NAMED = 5;

async function listAt(client: KafkaClient, broker: RequestTarget, types = CONSUMER_TYPES) {
  const answer = await client.ask(broker, client.library.listGroupsV4, [], []);
  client.check(answer, 'Describe', 'the cluster');
  return answer.groups.filter(({ protocolType }) => types.includes(protocolType));
}

/** Warns of the groups that a move of the topic could leave behind unnoticed. */
export async function warningsOfUnseenGroups({ client, place }: AtPlace): Promise<string[]> {
  const { brokers } = await client.metadata([]);
  const lists = await Promise.all(
    brokers.map((broker) => listAt(client, broker, UNSEEN_TYPES).catch(asError)),
  );
  const names = lists
    .flatMap((list) => (list instanceof Error ? [] : list.map(({ groupId }) => groupId)))
    .sort();
  if (names.length > 0)
    return [
      `Kafka cluster ${place.group} has share groups or streams groups (${firstNames(names, UNSEEN_GROUPS_NAMED)}). The move does not wait for them, and they do not follow it. Check with kafka-share-groups.sh and kafka-streams-groups.sh that none reads ${place.topic}.`,
    ];
  const failure = lists.find((list) => list instanceof Error);
  return failure === undefined
    ? []
    : [
        `pollux cannot tell whether ${place.group} has share groups or streams groups, for which a move does not wait. ${causeOf(failure)}`,
      ];
}

async function membersAt(
  client: KafkaClient,
  coordinator: RequestTarget,
  names: string[],
): Promise<Map<string, Member[] | Error>> {
  const { library } = client;
  const found = new Map<string, Member[] | Error>();
  const { groups } = await client.ask(coordinator, library.describeGroupsV5, names, false);
  for (const group of groups) {
    const heldBy = (bytes: Buffer): Assignment =>
      group.protocolType === 'consumer' ? decodeAssignment(library, bytes) : new Map();
    const members = group.members.map((one) =>
      memberOf(one, heldBy(one.memberAssignment), subscriptionIn(client, one.memberMetadata)),
    );
    found.set(group.groupId, client.errorIn(group, 'Describe', `group ${group.groupId}`) ?? members);
  }
  // DescribeGroups reports a group of Kafka 4's new protocol as `Dead`, like a group that does not exist. Older brokers
  // lack ConsumerGroupDescribe, so that request is sent only for groups that ListGroups shows as running.
  const dead = new Set(groups.flatMap(({ groupId, groupState }) => (groupState === 'Dead' ? groupId : [])));
  const listed = dead.size === 0 ? [] : await listAt(client, coordinator);
  const running = listed.flatMap(({ groupId, groupState }) =>
    dead.has(groupId) && /^(Stable|Assigning|Reconciling)$/.test(groupState) ? groupId : [],
  );
  if (running.length === 0) return found;
  for (const group of await client.ask(coordinator, consumerGroupDescribe(library), running, false)) {
    const members = group.members.map((one) =>
      memberOf(one, one.assignment, one.topicPattern ? [...one.topics, `/${one.topicPattern}/`] : one.topics),
    );
    found.set(group.groupId, client.errorIn(group, 'Describe', `group ${group.groupId}`) ?? members);
  }
  return found;
}

/**
 * Reads the members and offsets of these groups. A group that does not exist is returned without members and offsets.
 */
export async function readGroups(
  client: KafkaClient,
  names: readonly string[],
): Promise<Map<string, Group | Error>> {
  if (names.length === 0) return new Map();
  const coordinators = await findCoordinators(client, names);
  const readAt = async (address: string | Error | undefined, some: string[]) => {
    const coordinator = { address: orThrow(address) };
    return {
      members: await membersAt(client, coordinator, some),
      offsets: await committedOffsets(client, coordinator, some),
    };
  };
  const groups = [...groupBy(names, (name) => coordinators.get(name))].flatMap(([address, some]) => {
    const reading = readAt(address, some);
    return some.map(async (name) => {
      const group = reading.then(({ members, offsets }) => ({
        name,
        members: orThrow(members.get(name)),
        committed: orThrow(offsets.get(name)),
      }));
      return [name, await group.catch(asError)] as const;
    });
  });
  return new Map(await Promise.all(groups));
}

/** Reads the `declared` groups, and all others that this user may describe. `problems` says why some may be missing. */
export async function surveyGroups(client: KafkaClient, { brokers }: Metadata, declared: readonly string[]) {
  const lists = await Promise.all(brokers.map((broker) => listAt(client, broker).catch(asError)));
  const listed = lists
    .flatMap((list) => (list instanceof Error ? [] : list))
    .filter(({ groupId }) => !isResentGroup(groupId));
  const namesOf = (isEmpty: boolean): string[] =>
    listed.flatMap(({ groupId, groupState }) => ((groupState === 'Empty') === isEmpty ? groupId : [])).sort();
  const { kafkaGroups: limit } = EXTERNAL_LIMITS;
  const groups = await readGroups(client, [
    ...new Set([...declared, ...[...namesOf(false), ...namesOf(true)].slice(0, limit)]),
  ]);
  const problems = [...lists, ...groups.values()].filter((one) => one instanceof Error).map(causeOf);
  if (listed.length > limit)
    problems.unshift(
      `Only ${limit} of ${listed.length} consumer groups were read, first those with members.`,
    );
  return { groups, problems };
}
