/**
 * A client that is told that a node is current sees everything that any node had applied when the client asked.
 * Histories of clients judge the same by what was read. This oracle also finds a stale answer where nobody had written
 * to that key.
 *
 * An answer is stale only if another leader has committed meanwhile, and few runs get there. So the oracle also checks
 * the cause: a leader that may not rely on its lease answers only after a majority has heard from it since the request.
 */
import type { ClientRequest } from '../../../src/core/leader/requests.ts';
import type { NodeName } from '../../../src/core/primitives/identifiers.ts';
import type { SimulatedNode } from '../world/simulated-node.ts';
import { demand } from '../world/violation.ts';
import { meetsEveryMajority } from './members.ts';
import { BEFORE_ANYTHING, type Oracle } from './oracle.ts';

export function reads(): Oracle {
  let overview = BEFORE_ANYTHING;
  const decidedWhenAsked = new WeakMap<ClientRequest, number>();
  /** Counts the messages that leaders have delivered. It orders them and the requests, which may have the same time. */
  let deliveries = 0;
  /** The number of the last delivery, by leader and follower. */
  const lastDelivery = new Map<NodeName, Map<NodeName, number>>();
  const askedOfLeader = new WeakMap<ClientRequest, { readonly term: number; readonly deliveries: number }>();

  function demandConfirmation(leader: SimulatedNode, request: ClientRequest): void {
    const asked = askedOfLeader.get(request);
    if (asked === undefined || !leader.leads || leader.status().term !== asked.term) return;
    const followers = [...(lastDelivery.get(leader.name) ?? [])].flatMap(([name, delivery]) =>
      delivery > asked.deliveries ? name : [],
    );
    demand(
      meetsEveryMajority([leader.name, ...followers], overview.members.votersOn(leader.disk)),
      'a majority confirms a read after its request',
      () =>
        `${leader.name} answered a read when ${followers.length} others had heard from it since the request`,
    );
  }

  return {
    begin(everything) {
      overview = everything;
    },
    received(node, from, message) {
      if (message.kind !== 'raft') return;
      if (message.message.type !== 'append' && message.message.type !== 'snapshotChunk') return;
      deliveries += 1;
      const ofLeader = lastDelivery.get(from) ?? new Map<NodeName, number>();
      lastDelivery.set(from, ofLeader.set(node.name, deliveries));
    },
    asked(node, request) {
      if (request.type !== 'readBarrier') return;
      decidedWhenAsked.set(request, overview.decided.length);
      if (node.leads && request.isLeaseEnough !== true)
        askedOfLeader.set(request, { term: node.status().term, deliveries });
    },
    replied(node, request, reply) {
      if (request.type !== 'readBarrier' || !reply.ok || reply.value.kind !== 'current') return;
      const { index } = reply.value;
      const decided = decidedWhenAsked.get(request) ?? 0;
      demand(
        index >= decided && node.loop().state().appliedIndex >= index,
        'no stale reads',
        () => `${node.name} is current at ${index}, but ${decided} was decided before it was asked`,
      );
      demandConfirmation(node, request);
    },
  };
}
