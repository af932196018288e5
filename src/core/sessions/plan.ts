/**
 * Previews what happens when members join or leave a consumer group, by running the leader's rebalance on the list of
 * clients.
 */
import type { ClientRow, ListedMember } from '../leader/session-requests.ts';
import { sum } from '../primitives/lists.ts';
import { accepted, type Result, refused } from '../primitives/refusal.ts';
import { type Steps, VALUE_WORK_BYTES } from '../primitives/steps.ts';
import { type AllocatableQueue, queuesToAllocate } from '../routing/allocate.ts';
import type { MetadataState, Topic } from '../state/state.ts';
import { termsOf } from '../state/tier/consumer-groups.ts';
import { ALLOCATION_RULE, type Queue, queueKey, queuesIn } from '../streams/session-messages.ts';
import { SESSION_LIMITS } from './limits.ts';
import { pollerId } from './pollers.ts';
import { type RebalanceMember, rebalance } from './rebalance.ts';

/** The change of members to preview. `contract/sessions.ts` explains the fields of this type and of `StreamPlan`. */
type Change = {
  readonly consumerGroup?: string | undefined;
  readonly members?: readonly ListedMember[] | undefined;
  readonly join: readonly ListedMember[];
  readonly leave: readonly string[];
  readonly leaveIdcs: readonly string[];
};

type BeforeAndAfter<Value> = { readonly before: Value | null; readonly after: Value | null };

type StreamPlan = {
  readonly allocationRule: number;
  readonly members: readonly (ListedMember & BeforeAndAfter<number>)[];
  readonly queues: readonly (AllocatableQueue & BeforeAndAfter<string> & { readonly isMoved: boolean })[];
  readonly movedInOtherTopics: number;
  readonly idcsWithoutConsumers: readonly string[];
};

type Named = RebalanceMember & ListedMember;

/**
 * Previews a topic's assignment before and after the change. `clients` are those of the consumer group. The generator
 * reads `state` only before its first yield.
 */
export function* planStreams(
  state: MetadataState,
  topic: Topic,
  clients: readonly ClientRow[],
  change: Change,
): Steps<Result<StreamPlan>> {
  const before = clients.flatMap(memberOf);
  const changed = changedMembers(before, topic.name, change);
  if (!changed.ok) return changed;
  const subscriptions = sum(changed.value.map(({ topics }) => topics.length));
  if (subscriptions > SESSION_LIMITS.subscriptionsPerGroup) {
    const why = `The members of a consumer group have at most ${SESSION_LIMITS.subscriptionsPerGroup} subscriptions together; these would have ${subscriptions}.`;
    return refused('limitReached', why, { field: change.join.length > 0 ? 'join' : 'members' });
  }
  const after = changed.value.filter((member) => {
    const terms = termsOf(state, topic.cluster, change.consumerGroup ?? '', member);
    return !(terms.ok && terms.value.isPaused);
  });
  const queuesOfTopic = queuesToAllocate(state, topic);
  const { allocationRule, shares, work } = rebalance(state, topic.cluster, after);
  yield work * VALUE_WORK_BYTES;
  const was = new Map(before.map((member) => [member, [...queuesIn(member.previous)]]));
  const will = new Map(after.map((member) => [member, shares.get(member.id) ?? []]));
  const ownersBefore = yield* ownersOf(was);
  const ownersAfter = yield* ownersOf(will);
  const isMoved = (key: string): boolean =>
    ownersBefore.has(key) && ownersBefore.get(key) !== ownersAfter.get(key);
  const queues = queuesOfTopic.map((queue) => {
    const key = queueKey({ ...queue, topic: topic.name });
    return {
      ...queue,
      before: ownersBefore.get(key)?.member ?? null,
      after: ownersAfter.get(key)?.member ?? null,
      isMoved: isMoved(key),
    };
  });
  const reads = ({ topics }: RebalanceMember): boolean => topics.includes(topic.name);
  const count = (share: readonly Queue[] | undefined): number | null =>
    share?.filter((queue) => queue.topic === topic.name).length ?? null;
  const served = new Set(after.filter(reads).map(({ idc }) => idc));
  return accepted({
    allocationRule,
    members: [...new Set([...before, ...changed.value])].filter(reads).map((one) => ({
      member: one.member,
      idc: one.idc,
      before: count(was.get(one)),
      after: count(will.get(one)),
    })),
    queues,
    movedInOtherTopics: [...was.values()]
      .flat()
      .filter((queue) => queue.topic !== topic.name && isMoved(queueKey(queue))).length,
    idcsWithoutConsumers: [
      ...new Set(queues.flatMap(({ idc }) => (idc === null || served.has(idc) ? [] : [idc]))),
    ].sort(),
  });
}

function memberOf({ session, idc, topics, consumer }: ClientRow): Named[] {
  if (consumer?.isActive !== true) return [];
  const { member, allocationRule, assigned } = consumer;
  const id = session ?? pollerId(topics.join(), member);
  return [{ id, member, idc, topics, allocationRule, hasSession: session !== null, previous: assigned }];
}

function* ownersOf(shares: ReadonlyMap<Named, readonly Queue[]>): Steps<ReadonlyMap<string, Named>> {
  const owners = new Map<string, Named>();
  for (const [member, queues] of shares) {
    for (const queue of queues) owners.set(queueKey(queue), member);
    yield queues.length * VALUE_WORK_BYTES;
  }
  return owners;
}

/**
 * The group's members after the change. A joining member is assumed to run this release, and to subscribe to the same
 * topics as a current reader of the topic.
 */
function changedMembers(before: readonly Named[], topic: string, change: Change): Result<readonly Named[]> {
  const topics = before.find((one) => one.hasSession && one.topics.includes(topic))?.topics ?? [topic];
  const members =
    change.members === undefined ? [...before] : before.filter((one) => !one.topics.includes(topic));
  const add = (listed: ListedMember): void => {
    members.push({
      ...listed,
      id: `${listed.member} ${members.length}`,
      topics,
      allocationRule: ALLOCATION_RULE,
      hasSession: true,
      previous: [],
    });
  };
  const unnamed = before.filter((one) => one.topics.includes(topic));
  for (const listed of change.members ?? []) {
    const at = unnamed.findIndex(({ member, idc }) => member === listed.member && idc === listed.idc);
    if (at < 0) add(listed);
    else members.push(...unnamed.splice(at, 1));
  }
  const names = new Set(members.map(({ member }) => member));
  const unknown = change.leave.find((name) => !names.has(name));
  if (unknown !== undefined) {
    const why = `${unknown} is no active member of the consumer group; \`pollux topic clients\` lists them.`;
    return refused('invalidRequest', why, { field: `leave.${change.leave.indexOf(unknown)}` });
  }
  const leaving = new Set(
    members.filter(
      ({ member, idc }) => change.leave.includes(member) || change.leaveIdcs.includes(idc ?? ''),
    ),
  );
  for (const listed of change.join) add(listed);
  return accepted(members.filter((one) => !leaving.has(one)));
}
