/**
 * What follows from a successor's mark on a server. A mark outlives its tier: a rehearsed restore or an abandoned recovery
 * leaves the same one as a recovery that is in use. So the mark alone costs only the server's group, and the whole tier
 * stops only once the successor has shown that it runs.
 */

import type { Context } from '../../../leader/context.ts';
import { statePerReplica } from '../../../leader/feature-state.ts';
import type { GroupRun } from '../../../leader/group-run.ts';
import { type IdentityVerdict, judgeIdentity, type ServerIdentity } from '../../../promotion/identity.ts';
import type { BrokerGroup } from '../../../state/state.ts';
import { isSucceededBy } from '../../../state/tier/succession.ts';
import type { TierRank } from '../../../state/tier/succession-state.ts';
import type { ReplicaContext } from './replica-context.ts';

/** When this leader first read the mark of the successor with this id on a server. */
const firstSightsOf = statePerReplica<{ readonly id: string; readonly atMs: number }>();

/** The rank in the server's mark, if it is that of a successor of this tier. */
export function successorOn(context: Context, { otherTier }: ServerIdentity): TierRank | null {
  const rank = otherTier?.rank;
  return rank !== undefined && isSucceededBy(context.state(), rank) ? rank : null;
}

/** A successor's server may hold that tier's writes, so nothing proves it to be this tier's, not even after a restart. */
export function verdictOn(context: Context, group: BrokerGroup, identity: ServerIdentity): IdentityVerdict {
  const successor = successorOn(context, identity);
  if (successor === null || identity.isOneOfSeveral)
    return judgeIdentity(group, identity, context.state().groups.values());
  return { kind: 'stranger', cause: 'otherTier', tier: successor.id };
}

/** Stops this tier if the identity, which was requested at `askedMs`, shows a successor that runs. */
export function stopForRunningSuccessor(
  { context, group, replica, now }: ReplicaContext,
  run: GroupRun,
  identity: ServerIdentity,
  askedMs: number,
): void {
  const rank = successorOn(context, identity);
  if (rank === null) return;
  const known = firstSightsOf(run).get(replica.id);
  const firstSight = known?.id === rank.id ? known : { id: rank.id, atMs: now.monotonicMs };
  firstSightsOf(run).set(replica.id, firstSight);
  // A dead machine leaves its connections open, so only a probe that is newer than the first sight of the mark counts.
  const isRunning = askedMs - (identity.otherTier?.probedWithinMs ?? Infinity) > firstSight.atMs;
  if (isRunning)
    context.replacement.meet({ rank, provenBy: `server ${replica.id} of ${group.key}` }, now.monotonicMs);
}
