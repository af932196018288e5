/**
 * Detects a slave that has just died, so that the sync set neither waits for it nor trusts its last report. After
 * `removeAfterMs` the ordinary rules for absent members take over.
 */

import { isHostGone, type ReplicaEvidence } from '../../../detection/evidence.ts';
import type { Context } from '../../../leader/context.ts';
import { must } from '../../../primitives/assert.ts';
import type { ReplicaId } from '../../../primitives/identifiers.ts';
import type { Instant } from '../../../primitives/instant.ts';
import { busyTimeoutOf } from '../../../state/groups/settings.ts';
import { activeSyncSet } from '../../../state/queries.ts';
import type { BrokerGroup } from '../../../state/state.ts';

/** An absent member is waited for at least this long, whatever the detection time. */
export const REMOVE_AFTER_AT_LEAST_MS = 2_000;
/**
 * A slave counts as lost only if the master still answered this long after the slave's last answer. If both were lost
 * together, the group needs a failover instead.
 */
const MASTER_OUTLIVES_MS = 300;

/** A node that was late for longer than this does not trust its check of a host, which takes about as long. */
const LATE_MS = 200;

export const removeAfterMs = (group: BrokerGroup): number =>
  Math.max(REMOVE_AFTER_AT_LEAST_MS, 2 * group.detectionMs);

export const isSlaveDead = (context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean =>
  hasProcessEnded(context, group, id, now) || hasLostItsHost(context, group, id, now);

const evidenceOf = (context: Context, group: BrokerGroup, replica: ReplicaId): ReplicaEvidence | null =>
  context.evidenceStore.of({ group: group.key, replica });

const evidenceOfMaster = (context: Context, group: BrokerGroup): ReplicaEvidence | null =>
  evidenceOf(context, group, must(group.master, 'an active group has a master'));

/**
 * The start of a silent slave's absence. The slave was last seen linked at `linkedMs`. A cut that hid the master from this
 * node has probably hidden the slave too, and the master may be the first to answer when the cut heals. So the absence
 * counts from the master's return. A slave that was overdue before the cut began gets no such extension, because a
 * flapping path would otherwise keep a dead slave in the sync set.
 */
export function absentSinceMs(context: Context, group: BrokerGroup, linkedMs: number): number {
  const master = evidenceOfMaster(context, group);
  const wasOverdue = (master?.lostAtMs ?? 0) - linkedMs >= removeAfterMs(group);
  return wasOverdue ? linkedMs : Math.max(linkedMs, master?.returnedAtMs ?? 0);
}

/**
 * Whether the slave's process has ended: the probe's connection was closed, and a new one was refused. A firewall in
 * front of this node would look the same, so for a member the master's count of connected slaves must have dropped too.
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
 * Whether the slave's host is unreachable from this node, another node confirms that, and no node still reaches it. A
 * node that is cut off itself cannot confirm, so a short break between the IDCs does not weaken the policy.
 */
function hasLostItsHost(context: Context, group: BrokerGroup, id: ReplicaId, now: Instant): boolean {
  const evidence = evidenceOf(context, group, id);
  if (id === group.master || !isHostGone(evidence) || !busyTimeoutOf(group).hurriesWhenGone) return false;
  const heardMs = evidence?.heardAtMs ?? 0;
  if (now.monotonicMs - heardMs >= removeAfterMs(group) || context.lateness.since(heardMs) > LATE_MS)
    return false;
  const master = evidenceOfMaster(context, group);
  // The master just became reachable again. The same outage probably hid this slave.
  if (master === null || (master.returnedAtMs ?? 0) > heardMs) return false;
  const { outcome, atMs } = master.newest;
  if (outcome.kind !== 'answered' || atMs - outcome.answerMs < heardMs + MASTER_OUTLIVES_MS) return false;
  const ref = { group: group.key, replica: id };
  return (
    context.observerReports.reaching(ref).length === 0 &&
    context.observerReports.of(ref).some(({ said }) => said.kind === 'silent' && said.host === 'gone')
  );
}
