/** Allocates the queues of a topic to the consumers that a request names. */

import type { z } from 'zod';
import type { AllocationAnswer } from '../../contract/allocation.ts';
import type { allocationPlanRequestSchema } from '../../contract/allocation-plan.ts';
import { ENDPOINTS } from '../../contract/endpoints.ts';
import { unreachable } from '../../core/primitives/assert.ts';
import {
  clusterName,
  consumerGroupName,
  type GroupName,
  groupName,
  memberId,
  siteName,
} from '../../core/primitives/identifiers.ts';
import { byText } from '../../core/primitives/lists.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import {
  type Allocation,
  allocateByIdc,
  type QueueRef,
  queuesToAllocate,
} from '../../core/routing/allocate.ts';
import {
  type PlannedConsumer,
  planAllocation,
  type StockStrategy,
} from '../../core/routing/allocation-plan.ts';
import { isPausedMember } from '../../core/routing/library-assignment.ts';
import { restoredPart } from '../../core/routing/route.ts';
import { POLL_LIMITS } from '../../core/sessions/limits.ts';
import { findConsumerGroup } from '../../core/state/queries.ts';
import type { MetadataState } from '../../core/state/state.ts';
import { isWhollyPaused, termsOf } from '../../core/state/tier/consumer-groups.ts';
import { markOf } from '../../core/streams/client-ids.ts';
import { inSlices } from '../../platform/turns.ts';
import {
  type HttpListenerPorts,
  requireIdc,
  requireTopic,
  serve,
  serveBody,
  unexpectedReply,
} from '../endpoint.ts';
import { rebalancesWithoutLeader } from './sessions.ts';

type Wanted = {
  readonly cluster: string;
  readonly topic: string;
  readonly consumerGroup: string | undefined;
  readonly members: readonly { readonly member: string; readonly idc: string | null }[];
  readonly previous: Allocation | undefined;
};

export const allocation = serve(ENDPOINTS.allocation, ({ parameters, query, ports }) =>
  computeAllocation(ports, {
    ...query,
    topic: parameters.topic,
    consumerGroup: query.consumerGroup,
    previous: undefined,
  }),
);

export const allocate = serveBody(ENDPOINTS.allocate, async ({ parameters, query, body, ports }) => {
  const previous =
    body.previous === undefined
      ? undefined
      : {
          assignments: body.previous.map(({ member, queues }) => ({
            member: memberId(member),
            queues: queues.map(({ group, queue }) => ({ group: groupName(group), queue })),
          })),
          unowned: [],
        };
  const preview = computeAllocation(ports, {
    cluster: query.cluster,
    topic: parameters.topic,
    consumerGroup: body.consumerGroup,
    members: body.members,
    previous,
  });
  return preview.ok && previous === undefined ? await coordinated(ports, preview.value) : preview;
});

/** Handles a request that may be the poll of a consumer without a session, whose queues the leader assigns. */
async function coordinated(
  { nodeApi }: HttpListenerPorts,
  preview: AllocationAnswer,
): Promise<Result<AllocationAnswer>> {
  const { cluster, topic, consumerGroup, assignments } = preview;
  const isPoll =
    consumerGroup !== null && assignments.length > 0 && assignments.length <= POLL_LIMITS.listedMembers;
  if (!isPoll) return accepted(preview);
  const members = assignments.map(({ member, idc }) => ({ member, idc }));
  const mayRead = (member: (typeof members)[number]): boolean => {
    const terms = termsOf(nodeApi.state(), clusterName(cluster), consumerGroup, member);
    return terms.ok && !terms.value.isPaused;
  };
  if (rebalancesWithoutLeader({ nodeApi }) && members.every(mayRead)) return accepted(preview);
  const reply = await nodeApi.submit({
    type: 'allocationPoll',
    cluster: clusterName(cluster),
    consumerGroup,
    topic,
    members,
  });
  if (!reply.ok) return reply;
  if (reply.value.kind !== 'polledShares') return unexpectedReply('allocationPoll', reply.value);
  if (reply.value.shares === null) return accepted(preview);
  const shares = new Map(reply.value.shares.map(({ member, queues }) => [member, queues]));
  const idcOf = new Map(assignments.flatMap(({ queues }) => queues).map(({ group, idc }) => [group, idc]));
  const queuesOf = (member: string): AllocationAnswer['unowned'] =>
    (shares.get(member) ?? [])
      .toSorted(byText(({ group }) => group))
      .flatMap(({ group, queues }) =>
        queues.map((queue) => ({ group, queue, idc: idcOf.get(group) ?? null })),
      );
  return accepted({
    ...preview,
    assignments: members.map((one) => ({ ...one, queues: queuesOf(one.member) })),
  });
}

function computeAllocation({ nodeApi }: HttpListenerPorts, wanted: Wanted): Result<AllocationAnswer> {
  const state = nodeApi.state();
  const topic = requireTopic(state, wanted.cluster, wanted.topic);
  if (!topic.ok) return topic;
  const idcOfMember = new Map<string, string | null>();
  for (const [position, { member, idc }] of wanted.members.entries()) {
    if (idcOfMember.has(member)) {
      return refused('duplicateName', `Member ${member} is named twice.`, {
        field: `members.${position}.member`,
        expected: 'every member once',
      });
    }
    idcOfMember.set(member, idc);
    const known = idc === null ? accepted(null) : requireIdc(state, idc, `members.${position}.idc`);
    if (!known.ok) return known;
  }
  const queues = queuesToAllocate(state, topic.value);
  const { assignments, unowned } = allocateByIdc({
    queues,
    members: wanted.members.map(({ member, idc }) => ({
      member: memberId(member),
      idc: idc === null ? null : siteName(idc),
    })),
    ...(wanted.previous === undefined ? {} : { previous: wanted.previous }),
  });
  const idcOfGroup = new Map(queues.map(({ group, idc }) => [group, idc]));
  const withIdc = (queue: QueueRef) => ({ ...queue, idc: idcOfGroup.get(queue.group) ?? null });
  return accepted({
    topic: topic.value.name,
    cluster: topic.value.cluster,
    consumerGroup: wanted.consumerGroup ?? null,
    revision: { incarnation: state.tierId ?? '', index: nodeApi.routesRevision(), ...restoredPart(state) },
    stale: !nodeApi.isCurrent(),
    assignments: assignments.map((assignment) => ({
      member: assignment.member,
      idc: idcOfMember.get(assignment.member) ?? null,
      queues: assignment.queues.map(withIdc),
    })),
    unowned: unowned.map(withIdc),
  });
}

type WantedPlan = z.output<typeof allocationPlanRequestSchema>;

/** Predicts which queues of a RocketMQ topic each consumer gets under one of RocketMQ's own allocation strategies. */
export const allocationPlan = serveBody(ENDPOINTS.allocationPlan, async ({ body, ports: { nodeApi } }) => {
  const state = nodeApi.state();
  const consumers = consumersOf(state, body);
  if (!consumers.ok) return consumers;
  const strategyOf = strategyFor(state, body, consumers.value);
  if (!strategyOf.ok) return strategyOf;
  const input = {
    topic: body.topic,
    consumers: consumers.value,
    strategyOf: strategyOf.value,
    near: body.near ?? null,
  };
  const plan = await inSlices(planAllocation(state, input));
  if (!plan.ok) return plan;
  const { near, queues, consumers: planned, orphans, doubleOwned } = plan.value;
  return accepted({
    topic: body.topic,
    strategy: body.strategy,
    near,
    sound: orphans.length === 0 && doubleOwned.length === 0,
    stale: !nodeApi.isCurrent(),
    queues: queues.length,
    consumers: planned.map(({ clientId, idc, zoneMode, usesLibrary, route, fellBack, refusal, shares }) => ({
      clientId,
      idc,
      zoneMode,
      ...(usesLibrary && { usesLibrary }),
      route: [...route],
      fellBack,
      refusal,
      allocations: shares.map((share) => ({
        asked: [...share.asked],
        members: share.members.length,
        queues: [...share.queues],
      })),
    })),
    orphans: [...orphans],
    doubleOwned: doubleOwned.map((queue) => ({ ...queue, owners: [...queue.owners] })),
  });
});

function consumersOf(state: MetadataState, body: WantedPlan): Result<readonly PlannedConsumer[]> {
  const seen = new Set<string>();
  const consumers: PlannedConsumer[] = [];
  const clusters = new Set(
    state.topicQueues.get(body.topic)?.flatMap(({ name }) => state.namedSets.get(name)?.cluster ?? []),
  );
  const name = body.consumerGroup;
  const declared =
    name === undefined
      ? []
      : [...clusters].flatMap((one) => findConsumerGroup(state, one, consumerGroupName(name)) ?? []);
  for (const [
    position,
    { clientId, idc, zoneMode, usesLibrary = markOf(clientId) !== null },
  ] of body.consumers.entries()) {
    if (seen.has(clientId)) {
      return refused('duplicateName', `Consumer ${clientId} is named twice.`, {
        field: `consumers.${position}.clientId`,
        expected: 'every consumer once',
      });
    }
    seen.add(clientId);
    const known = idc === null ? accepted(null) : requireIdc(state, idc, `consumers.${position}.idc`);
    if (!known.ok) return known;
    const member = { clientId, idc: idc === null ? null : siteName(idc) };
    // While the whole group is paused, the plan shows the allocation that it will have once it is resumed.
    const isPaused = declared.some((group) => !isWhollyPaused(group) && isPausedMember(group, member));
    consumers.push({ ...member, zoneMode, usesLibrary, isPaused });
  }
  return accepted(consumers);
}

type StrategyOf = (consumer: PlannedConsumer) => StockStrategy;

function strategyFor(
  state: MetadataState,
  body: WantedPlan,
  consumers: readonly PlannedConsumer[],
): Result<StrategyOf> {
  switch (body.strategy) {
    case 'AVG':
      return accepted(() => ({ kind: 'average' }));
    case 'AVG_BY_CIRCLE':
      return accepted(() => ({ kind: 'circle' }));
    case 'MACHINE_ROOM':
      return accepted(({ idc }) => ({
        kind: 'machineRoom',
        rooms: new Set(body.consumerIdcs ?? (idc === null ? [] : [idc])),
      }));
    case 'MACHINE_ROOM_NEARBY-AVG':
      return nearby(state, body, consumers, 'average');
    case 'MACHINE_ROOM_NEARBY-AVG_BY_CIRCLE':
      return nearby(state, body, consumers, 'circle');
    default:
      return unreachable(body.strategy);
  }
}

/**
 * Models RocketMQ's MACHINE_ROOM_NEARBY strategy. Refuses unknown IDCs, because the real strategy throws if its
 * resolver names no machine room, and then allocates nothing at all.
 */
function nearby(
  state: MetadataState,
  { topic, rooms }: WantedPlan,
  consumers: readonly PlannedConsumer[],
  inner: 'average' | 'circle',
): Result<StrategyOf> {
  const lost = consumers.findIndex(({ idc }) => idc === null);
  if (lost >= 0) {
    return refused(
      'invalidRequest',
      'This strategy fails for a consumer whose IDC its resolver cannot name.',
      {
        field: `consumers.${lost}.idc`,
        expected: 'an IDC',
      },
    );
  }
  const roomOf = new Map<GroupName, string>();
  const named = new Map(rooms.map(({ set, idc }): [string, string] => [set, idc]));
  for (const { name } of state.topicQueues.get(topic) ?? []) {
    const address = state.namedSets.get(name)?.addresses.get(0);
    const room = named.get(name) ?? state.registrations.get(address ?? '')?.site ?? null;
    if (room === null) {
      return refused(
        'invalidRequest',
        `The IDC of the master of broker set ${name} is unknown. Name the machine room that the clients' resolver gives for it.`,
        { field: 'rooms', expected: `a room for ${name}` },
      );
    }
    roomOf.set(name, room);
  }
  const idcOf = new Map(consumers.map(({ clientId, idc }): [string, string] => [clientId, idc ?? '']));
  return accepted(() => ({
    kind: 'machineRoomNearby',
    inner,
    roomOfQueue: (set) => roomOf.get(set) ?? '',
    roomOfConsumer: (consumer) => idcOf.get(consumer) ?? '',
  }));
}
