/**
 * Whether a slave has just died, so that nobody waits for it or believes its last report. After `removeAfterMs` the
 * ordinary rules for absent members take over.
 */

import type { Context } from '../../context/context.ts';
import { isHostGone, type ReplicaEvidence } from '../../detection/evidence.ts';
import { must } from '../../primitives/assert.ts';
import type { ReplicaId } from '../../primitives/identifiers.ts';
import type { Instant } from '../../primitives/instant.ts';
import { busyTimeoutOf } from '../../state/groups/settings.ts';
import { activeSyncSet } from '../../state/queries.ts';
import type { BrokerGroup } from '../../state/state.ts';

/** A member that is away for shorter than this is waited for, whatever the detection time. */
export const REMOVE_AFTER_AT_LEAST_MS = 2_000;
/** A master that is lost together with its slave needs a failover. So it has to answer this much later than the slave did. */
const MASTER_OUTLIVES_MS = 300;

export const removeAfterMs = (group: BrokerGroup): number =>
  Math.max(REMOVE_AFTER_AT_LEAST_MS, 2 * group.detectionMs);

export const isSlaveDead = (context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean =>
  hasProcessEnded(context, group, id, now) || hasLostItsHost(context, group, id, now);

const evidenceOf = (context: Context, group: BrokerGroup, replica: ReplicaId): ReplicaEvidence | null =>
  context.evidenceStore.of({ group: group.key, replica });

const evidenceOfMaster = (context: Context, group: BrokerGroup): ReplicaEvidence | null =>
  evidenceOf(context, group, must(group.master, 'an active group has a master'));

/**
 * The probe's connection has ended, and a new one was refused. That alone may be a firewall in front of this node, so the
 * master has to have lost as many links of members.
 */
export function hasProcessEnded(context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean {
  const refuses = (replica: ReplicaId): boolean => {
    const evidence = evidenceOf(context, group, replica);
    if (evidence?.link !== 'down' || evidence.newest.outcome.kind !== 'refused') return false;
    return now.monotonicMs - (evidence.disconnectedAtMs ?? 0) < removeAfterMs(group);
  };
  if (id === group.master || !refuses(id)) return false;
  const members = (activeSyncSet(group)?.members ?? []).map(({ replica }) => replica);
  if (!members.includes(id)) return true;
  const master = evidenceOfMaster(context, group)?.newest.outcome;
  return (
    master?.kind === 'answered' &&
    master.report.connectedSlaves <= members.filter((one) => !refuses(one)).length
  );
}

/**
 * Its host answers no node that has reached it before. A node that is silent itself cannot say so. That keeps a short
 * break between the IDCs from weakening the policy.
 */
function hasLostItsHost(context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean {
  const evidence = evidenceOf(context, group, id);
  if (id === group.master || !isHostGone(evidence) || !busyTimeoutOf(group).hurriesWhenGone) return false;
  const heardMs = evidence?.heardAtMs ?? 0;
  if (now.monotonicMs - heardMs >= removeAfterMs(group) || (context.stalledUntilMs ?? 0) > heardMs)
    return false;
  const master = evidenceOfMaster(context, group);
  // What hid the master has hidden its slave too, and has just ended.
  if (master === null || (master.returnedAtMs ?? 0) > heardMs) return false;
  const { outcome, atMs } = master.newest;
  if (outcome.kind !== 'answered' || atMs - outcome.answerMs < heardMs + MASTER_OUTLIVES_MS) return false;
  const ref = { group: group.key, replica: id };
  return (
    context.observerReports.reaching(ref).length === 0 &&
    context.observerReports.of(ref).some(({ said }) => said.kind === 'silent' && said.host === 'gone')
  );
}
