/**
 * A leader that cannot control Redis transfers leadership to a node that can. It may still reach other brokers, because
 * a wrong `steeringSecret` locks it out of managed Redis servers only. A leader whose Redis settings differ from the
 * majority's steps down too, before it prepares servers with them. The successor must be a node that the servers
 * accept, whatever the majority's settings are, so leadership does not bounce back.
 */

import type { ReplicaRef } from '../detection/evidence.ts';
import type { Context } from '../leader/context.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { UNHEARD_MS } from './watching.ts';

/** The managed Redis servers, except those that this node has not probed for long enough to expect an answer. */
function* managedServers(context: Context, sinceMs: number): Generator<ReplicaRef> {
  for (const { key, kind, watchOnly, replicas } of context.state().groups.values()) {
    if (kind !== 'redis' || watchOnly || (context.watchingSinceMs.get(key) ?? sinceMs) >= sinceMs) continue;
    for (const { id } of replicas) yield { group: key, replica: id };
  }
}

function isLockedOut(context: Context, sinceMs: number, now: Instant): boolean {
  let hasServers = false;
  for (const ref of managedServers(context, sinceMs)) {
    const reportAtMs = context.evidenceStore.of(ref)?.reportAtMs ?? Number.NEGATIVE_INFINITY;
    if (context.lateness.elapsed(reportAtMs, now.monotonicMs) < UNHEARD_MS) return false;
    hasServers = true;
  }
  return hasServers;
}

function nodesThatControl(context: Context, sinceMs: number, now: Instant): readonly NodeName[] {
  const { groups, sites } = context.state();
  // Without any Redis group there is no evidence of access. Choose the IDCs' nodes, since a witness often has no route
  // to servers.
  if (![...groups.values()].some(({ kind }) => kind === 'redis'))
    return context.options.voters
      .filter(({ site }) => sites.get(site)?.kind === 'idc')
      .map(({ node }) => node);
  return [
    ...new Set([...managedServers(context, sinceMs)].flatMap((ref) => context.nodesThatReach(ref, now))),
  ];
}

/**
 * The node to transfer leadership to. Null if this leader is fit, or no other node is. `outvotedBy` are the nodes of
 * the majority, if this node's Redis settings differ from theirs.
 */
export function successorOfUnfitLeader(
  context: Context,
  outvotedBy: readonly NodeName[],
  now: Instant,
): NodeName | null {
  const sinceMs = now.monotonicMs - UNHEARD_MS;
  const lockedOut = isLockedOut(context, sinceMs, now);
  if (!lockedOut && outvotedBy.length === 0) return null;
  const able = nodesThatControl(context, sinceMs, now).filter((node) => context.hears(node, now));
  const successor = able.find((node) => lockedOut || outvotedBy.includes(node));
  if (successor === undefined) return null;
  const why = lockedOut
    ? 'no managed Redis server lets this node in'
    : "this node's Redis settings are not those of the others";
  return context.handOver(successor, 'warn', why, now);
}
