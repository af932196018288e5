/**
 * A node's work around probing: which servers it probes, what it publishes to clients and operators, and
 * which node a leader hands over to if it reaches no brokers or is cut off from an IDC.
 */

import type { EvidenceRow, ReplicaEvidence, ReplicaRef } from '../detection/evidence.ts';
import { successorOutsideDrainedIdc } from '../failover/redis/server-changes/stages.ts';
import type { Context } from '../leader/context.ts';
import type { WatchTarget } from '../leader/effects.ts';
import type { GroupKey, NodeName, SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { LIMITS } from '../primitives/limits.ts';
import { announcedBy, type CommandType } from '../state/command.ts';
import { accountsOf } from '../state/groups/accounts.ts';
import { busyTimeoutOf } from '../state/groups/settings.ts';
import { findGroup, masterOf } from '../state/queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { NodesView } from './node-health.ts';

export const isDeclared = (context: Context, { group, replica }: ReplicaRef): boolean =>
  findGroup(context.state(), group)?.replicas.some(({ id }) => id === replica) === true;

/** The servers of these groups, as a driver needs them. A group that is new to this node comes under close watch. */
export function targetsOf(context: Context, groups: Iterable<BrokerGroup>, now: Instant): WatchTarget[] {
  const targets: WatchTarget[] = [];
  let newServers = 0;
  for (const group of groups) {
    if (!context.watchingSinceMs.has(group.key)) {
      // The driver dials new servers in this order, at a limited rate.
      if (group.kind === 'redis') newServers += group.replicas.length;
      const waitMs = 1_000 * Math.floor(newServers / LIMITS.dialsPerSecond);
      context.watchingSinceMs.set(group.key, now.monotonicMs + waitMs);
      context.closeWatch.doubt(group.key, now, 'changed');
    }
    for (const { id, site, endpoints } of group.replicas) {
      targets.push({
        group: group.key,
        replica: id,
        address: endpoints.client,
        kind: group.kind,
        site,
        detectionMs: group.detectionMs,
        replicationAddress: endpoints.replication,
        watchOnly: group.watchOnly,
        accounts: accountsOf(context.state(), group, id),
      });
    }
  }
  return targets;
}

/** The servers to probe: every replica of every group. Also drops the probe results of removed replicas. */
export function watchTargets(context: Context, now: Instant): WatchTarget[] {
  const { groups } = context.state();
  const targets = targetsOf(context, groups.values(), now);
  for (const key of [...context.watchingSinceMs.keys()])
    if (!groups.has(key)) context.watchingSinceMs.delete(key);
  for (const { ref } of [...context.evidenceStore.entries()])
    if (!isDeclared(context, ref)) context.evidenceStore.forget(ref);
  context.observerReports.keepOnly((ref) => isDeclared(context, ref));
  return targets;
}

/** The driver is still dialling servers for the first time, if it has reported on a new one within this time. */
const STILL_DIALLING_MS = 2_000;

const isUnprobed = ({ evidenceStore }: Context, { kind, key, replicas }: BrokerGroup): boolean =>
  kind === 'redis' && replicas.every(({ id }) => evidenceStore.of({ group: key, replica: id }) === null);

/** Whether the group's servers are still in the driver's dial queue, so that their silence means nothing. */
export const awaitsFirstProbes = (context: Context, group: BrokerGroup, { monotonicMs }: Instant): boolean =>
  monotonicMs < (context.watchingSinceMs.get(group.key) ?? 0) ||
  (monotonicMs - context.firstProbedMs < STILL_DIALLING_MS &&
    group.phase.kind === 'active' &&
    isUnprobed(context, group));

/**
 * Call this before a server's first probe result is recorded. A busy node dials more slowly than `targetsOf` has
 * estimated, and the watch of the group then begins only now.
 */
export function noteFirstProbe(context: Context, group: BrokerGroup, { monotonicMs }: Instant): void {
  context.firstProbedMs = monotonicMs;
  const lateMs = monotonicMs - (context.watchingSinceMs.get(group.key) ?? monotonicMs);
  if (lateMs >= group.detectionMs && isUnprobed(context, group))
    context.watchingSinceMs.set(group.key, monotonicMs);
}

/** Publishes a group's change to this node's subscribers. Every node does so, as each applies the same command. */
export function announceGroup(context: Context, type: CommandType, group: BrokerGroup, index: number): void {
  const phase = group.phase.kind;
  const epoch = group.phase.kind === 'active' ? group.epoch : group.phase.epoch;
  if (announcedBy(type) === 'phase') {
    const master = masterOf(group)?.id ?? null;
    context.emit({
      kind: 'publish',
      event: { type: 'groupPhase', index, group: group.key, phase, epoch, master },
    });
    context.log('info', `group.${phase}`, { group: group.key, epoch, master });
  }
  context.emit({ kind: 'publish', event: { type: 'routesChanged', index, group: group.key, epoch } });
}

function standingOf(
  evidence: Pick<ReplicaEvidence, 'heardAtMs'>,
  detectionMs: number,
  now: Instant,
): EvidenceRow['standing'] {
  if (evidence.heardAtMs === null) return 'unknown';
  return now.monotonicMs - evidence.heardAtMs < detectionMs ? 'alive' : 'suspect';
}

/** A group's probe results as a table for operators: this node's own first, then the others'. */
export function evidenceRows(context: Context, key: GroupKey, now: Instant): EvidenceRow[] {
  const group = findGroup(context.state(), key);
  if (group === null) return [];
  const refs = group.replicas.map(({ id }) => ({ group: key, replica: id }));
  const rows: EvidenceRow[] = [];
  for (const ref of refs) {
    const evidence = context.evidenceStore.of(ref);
    if (evidence === null) continue;
    rows.push({
      observer: context.options.self,
      ...ref,
      outcome: evidence.newest.outcome,
      ageMs: now.monotonicMs - evidence.newest.atMs,
      answerMs: evidence.answerMs,
      standing: standingOf(
        evidence,
        evidence.host === 'there' ? busyTimeoutOf(group).busyMs : group.detectionMs,
        now,
      ),
    });
  }
  for (const seen of refs.flatMap((ref) => context.observerReports.of(ref))) {
    const { node, ref, said: outcome, seenMs } = seen;
    const answered = outcome.kind === 'answered' || outcome.kind === 'answeredError';
    rows.push({
      observer: node,
      ...ref,
      outcome,
      ageMs: now.monotonicMs - seenMs,
      answerMs: answered ? outcome.answerMs : null,
      standing: standingOf(
        { heardAtMs: answered ? context.observerReports.confirmedMs(seen) : Number.NEGATIVE_INFINITY },
        group.detectionMs,
        now,
      ),
    });
  }
  return rows;
}

/** A leader that has heard no broker for this long has no broker access. */
export const UNHEARD_MS = 3_000;
/** The pause before another transfer of leadership is tried. Nothing can be proposed during one, even if it fails. */
const AGAIN_AFTER_MS = 10_000;

/** How often a leader checks its broker access. */
const LOOK_EVERY_MS = 500;

/** Whether this node receives messages from any RocketMQ broker, and which other node does. */
type HeardBrokers = {
  hearsBrokers(now: Instant): boolean;
  nodeThatHears(now: Instant): NodeName | null;
};

/**
 * The node that should lead instead of this one, or null. A leader that reaches no broker hands over to a node that
 * does. Such a leader is typically the witness, which often has no route to the brokers: it would never suspect a
 * master that it has never reached, and could not see a slave catch up. The times of the last check and the last
 * transfer are kept in the context.
 */
export function successorWithBrokerAccess(
  context: Context,
  brokers: HeardBrokers,
  now: Instant,
): NodeName | null {
  if (!context.leadership.leading || now.monotonicMs - context.handedOverMs < AGAIN_AFTER_MS) return null;
  if (now.monotonicMs - context.lookedForSuccessorMs < LOOK_EVERY_MS) return null;
  context.lookedForSuccessorMs = now.monotonicMs;
  const outside = successorOutsideDrainedIdc(context, now);
  if (outside !== null) return outside;
  if (brokers.hearsBrokers(now)) return null;
  let successor = brokers.nodeThatHears(now);
  // Skip the scan of all replicas if no other node reaches any server either.
  if (successor === null && !context.observerReports.reachAny()) return null;
  for (const group of context.state().groups.values()) {
    const watchingSinceMs = context.watchingSinceMs.get(group.key) ?? now.monotonicMs;
    for (const { id } of group.replicas) {
      const ref = { group: group.key, replica: id };
      const heardAtMs = Math.max(watchingSinceMs, context.evidenceStore.of(ref)?.heardAtMs ?? 0);
      if (context.lateness.elapsed(heardAtMs, now.monotonicMs) < UNHEARD_MS) return null;
      successor ??= context.nodesThatReach(ref, now).at(0) ?? null;
    }
  }
  if (successor === null) return null;
  return context.handOver(successor, 'warn', 'this node reaches no broker', now);
}

/**
 * A leader that is cut off from an IDC hands over to a node that hears all others. If the link between the IDCs is cut,
 * that is the witness. Otherwise the masters in the other IDC would wait for their remote slaves until the link is
 * back, because a leader does not change the sync set of a master that it suspects. The node in that IDC would stay
 * stale, too.
 */
export function successorAcrossCut(
  context: Context,
  { self, nodes }: NodesView,
  brokers: HeardBrokers,
  now: Instant,
): NodeName | null {
  const unheard = nodes.find(({ node }) => node === self)?.unheard ?? [];
  const isIdc = (site: SiteName): boolean => context.state().sites.get(site)?.kind === 'idc';
  if (!nodes.some(({ node, site }) => unheard.includes(node) && isIdc(site))) return null;
  // A successor without broker access would hand leadership back.
  const successor = nodes.find(
    ({ node, state }) =>
      state === 'up' &&
      node !== self &&
      context.hears(node, now) &&
      (context.observerReports.reachAny(node) || brokers.nodeThatHears(now) === node),
  )?.node;
  if (successor === undefined) return null;
  return context.handOver(successor, 'warn', `this node does not hear ${unheard.join(', ')}`, now);
}
