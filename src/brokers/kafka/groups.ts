/** What Kafka's group coordinators know of a consumer group. */
import { type Clients, connectionTo } from './clients.ts';

/** The group's committed offsets in one topic, by partition. */
export async function committedOf(
  { admin }: Clients,
  group: string,
  topic: string,
): Promise<ReadonlyMap<number, number>> {
  const [listed] = await admin.listConsumerGroupOffsets({ groups: [group] });
  const { partitions = [] } = listed?.topics.find(({ name }) => name === topic) ?? {};
  return new Map(
    partitions.flatMap(({ partitionIndex, committedOffset }) =>
      committedOffset < 0n ? [] : [[partitionIndex, Number(committedOffset)]],
    ),
  );
}

/** `held` has the member's partitions by topic, and is null if they are unknown. */
type Member = {
  readonly clientId: string;
  readonly name: string;
  readonly held: ReadonlyMap<string, number[]> | null;
};

/** The client's own `describeGroups` throws outside its promise for a member that has no assignment yet. */
export async function membersOf(clients: Clients, group: string): Promise<Member[]> {
  const { admin, library } = clients;
  const [found] = await admin.findCoordinator({
    keyType: library.FindCoordinatorKeyTypes.GROUP,
    keys: [group],
  });
  const coordinator = await connectionTo(clients, found?.nodeId ?? -1);
  const [described] = (await library.describeGroupsV5.api.async(coordinator, [group], false)).groups;
  // This request calls a group of Kafka 4's consumer protocol dead, like one that does not exist.
  if (described === undefined || described.groupState === 'Dead') {
    const { groups } = await library.listGroupsV4.api.async(coordinator, [], []);
    const isRunning = groups.some((one) => one.groupId === group && !/^(Empty|Dead)$/.test(one.groupState));
    return isRunning ? [{ clientId: '', name: 'consumers with group.protocol=consumer', held: null }] : [];
  }
  return described.members.map(({ clientId, clientHost, memberId, memberAssignment }) => {
    // Two consumers on one host often have the same client id.
    const name = `${clientId}@${clientHost.replace('/', '')}#${memberId.slice(-4)}`;
    if (described.protocolType !== 'consumer' || memberAssignment.length === 0)
      return { clientId, name, held: null };
    const held = library.Reader.from(memberAssignment)
      .skip(library.INT16_SIZE)
      .readMap(
        (entry) => [entry.readString(false), entry.readArray((one) => one.readInt32(), false, false)],
        false,
        false,
      );
    return { clientId, name, held };
  });
}
