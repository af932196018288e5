/** Finds the coordinators of consumer groups, and reads and commits the groups' offsets there. */
import { addressOf, type KafkaClient, orThrow, type RequestTarget } from './kafka-client.ts';

/** Offsets by partition. */
export type Offsets = ReadonlyMap<number, number>;

/** The address of each group's coordinator. */
export async function findCoordinators(
  client: KafkaClient,
  groups: readonly string[],
): Promise<Map<string, string | Error>> {
  const { findCoordinatorV4, FindCoordinatorKeyTypes } = client.library;
  const { coordinators } = await client.askAny((target) =>
    client.ask(target, findCoordinatorV4, FindCoordinatorKeyTypes.GROUP, [...groups]),
  );
  return new Map(
    coordinators.map((one) => [
      one.key,
      client.errorIn(one, 'Describe', `group ${one.key}`) ?? addressOf(one),
    ]),
  );
}

export const coordinatorOf = async (client: KafkaClient, group: string): Promise<RequestTarget> => ({
  address: orThrow((await findCoordinators(client, [group])).get(group)),
});

/** Returns the committed offsets of each consumer group, by topic. */
export async function committedOffsets(
  client: KafkaClient,
  coordinator: RequestTarget,
  groups: readonly string[],
): Promise<Map<string, ReadonlyMap<string, Offsets> | Error>> {
  const asked = groups.map((groupId) => ({ groupId, memberEpoch: -1, topics: null }));
  const answer = await client.ask(coordinator, client.library.offsetFetchV8, asked, false);
  return new Map(
    answer.groups.map((group) => {
      const topics = group.topics.map(({ name, partitions }) => {
        const committed = partitions.filter(({ committedOffset }) => committedOffset >= 0n);
        return [
          name,
          new Map(committed.map((one) => [one.partitionIndex, Number(one.committedOffset)])),
        ] as const;
      });
      return [group.groupId, client.errorIn(group, 'Describe', `group ${group.groupId}`) ?? new Map(topics)];
    }),
  );
}

export async function committedOf(client: KafkaClient, group: string, topic: string): Promise<Offsets> {
  const all = await committedOffsets(client, await coordinatorOf(client, group), [group]);
  return orThrow(all.get(group)).get(topic) ?? new Map();
}

/**
 * Commits a group's offsets in one topic. If no generation and member id are given, Kafka accepts the offsets only
 * while the group has no members.
 */
export async function commitOffsets(
  client: KafkaClient,
  coordinator: RequestTarget,
  {
    group,
    generation = -1,
    memberId = '',
  }: { readonly group: string; readonly generation?: number; readonly memberId?: string },
  topic: string,
  offsets: Offsets,
): Promise<void> {
  const partitions = [...offsets].map(([partitionIndex, offset]) => ({
    partitionIndex,
    committedOffset: BigInt(offset),
    committedLeaderEpoch: -1,
  }));
  const { topics } = await client.ask(
    coordinator,
    client.library.offsetCommitV8,
    group,
    generation,
    memberId,
    null,
    [{ name: topic, partitions }],
  );
  for (const part of topics.flatMap((one) => one.partitions)) {
    const error = client.errorIn(part, 'Read', `topic ${topic}`);
    if (error?.id.includes('TOPIC')) throw error;
    client.check(part, 'Read', `group ${group}`);
  }
}
