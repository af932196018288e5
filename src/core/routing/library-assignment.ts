/**
 * Assigns RocketMQ queues to the consumers that use pollux's Java library, by the same rule as for Redis
 * Streams (`allocate.ts`). Each member may ask a different node, so the answer must depend only on the
 * request, the replicated state, and the alerts that the leader shares with all nodes.
 */
import { type GroupName, memberId, type SiteName } from '../primitives/identifiers.ts';
import type { ConsumerGroup } from '../state/state.ts';
import { coversClient } from '../streams/client-ids.ts';
import { allocateByIdc } from './allocate.ts';

export type RocketmqQueue = { readonly set: GroupName; readonly queue: number };
export type RocketmqMember = { readonly clientId: string; readonly idc: SiteName | null };

export const isPausedMember = (
  { pauses = [] }: Pick<ConsumerGroup, 'pauses'>,
  member: RocketmqMember,
): boolean => pauses.some(({ scope }) => coversClient(scope, member));

/** The queues of each member, by client id. `members` are those that are not paused. */
export function assignByIdc(
  queues: readonly RocketmqQueue[],
  members: readonly RocketmqMember[],
  idcOfSet: (set: GroupName) => SiteName | null,
): ReadonlyMap<string, readonly RocketmqQueue[]> {
  const idcs = new Map([...new Set(queues.map(({ set }) => set))].map((set) => [set, idcOfSet(set)]));
  const { assignments } = allocateByIdc({
    queues: queues.map(({ set, queue }) => ({ group: set, queue, idc: idcs.get(set) ?? null })),
    members: members.map(({ clientId, idc }) => ({ member: memberId(clientId), idc })),
  });
  return new Map(
    assignments.map(({ member, queues: own }) => [
      member,
      own.map(({ group, queue }) => ({ set: group, queue })),
    ]),
  );
}

export const queueKey = ({ set, queue }: RocketmqQueue): string => `${set}/${queue}`;
