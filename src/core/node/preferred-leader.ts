/**
 * A leader that can do its work still hands over to a node that would do it better: if its own disk is slow, or if it is
 * the witness, which is usually small and far from the brokers. The successor must meet none of the conditions under
 * which a leader hands over, so that leadership does not bounce back. These handovers are optional, and nothing commits
 * during a transfer, so none begins while a failover makes progress.
 */

import type { BrokerSets } from '../failover/rocketmq/broker-sets.ts';
import type { Context } from '../leader/context.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { runningRotation } from '../state/rotations/report-queries.ts';
import { runningDrill, stateOfIdc } from '../state/site-moves/drill-queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { Discovery } from './discovery.ts';
import type { HandoverBackoff } from './handover-backoff.ts';
import type { NodeHealth, NodesView } from './node-health.ts';

/**
 * A leader keeps leading for at least this long, so that it has current reports of the other nodes: of a broken link
 * between them, and of its predecessor's handover. The witness also waits until no master has moved and no sync set has
 * changed for this long, because writes are refused between a slave's admission and its attachment.
 */
const CALM_MS = 5_000;
/** A failover that stays in one phase for this long is stalled, and no longer delays a handover. */
const FAILOVER_PHASE_MS = 10_000;

type Situation = {
  readonly context: Context;
  readonly view: NodesView;
  readonly brokers: Pick<BrokerSets, 'hearsBrokers' | 'isHeardBy' | 'isFailingOver'>;
  readonly discovery: Pick<Discovery, 'awaitsAnySlaves'>;
  readonly backoff: HandoverBackoff;
  /** The nodes of the majority, if this node's Redis settings differ from theirs. */
  readonly outvotedBy: (node: NodeName) => readonly NodeName[];
};

/** A server that runs a script creates no user for a new term, so a successor could not kill the script. */
const masterRunsScript = ({ evidenceStore }: Context, { key, master }: BrokerGroup): boolean =>
  master !== null && evidenceStore.of({ group: key, replica: master })?.unable?.cause === 'script';

function isCalm(context: Context, now: Instant): boolean {
  const state = context.state();
  if (runningDrill(state) !== null || runningRotation(state) !== null) return false;
  if ([...state.groups.values()].some((group) => masterRunsScript(context, group))) return false;
  return [...context.runs.values()].every(
    ({ move, phaseSinceMs, syncSetChangedMs }) =>
      move === null && now.monotonicMs - Math.max(phaseSinceMs, syncSetChangedMs) >= CALM_MS,
  );
}

/**
 * Whether a failover is between its first confirmation round and the moment when the new master takes writes. Repeated
 * rounds do not count, because a master that only this node cannot reach causes them without end.
 */
function isFailingOver({ context, brokers, discovery }: Situation, now: Instant): boolean {
  if (brokers.isFailingOver() || discovery.awaitsAnySlaves()) return true;
  const { groups } = context.state();
  return [...context.runs].some(([key, run]) =>
    groups.get(key)?.phase.kind === 'active'
      ? (run.round !== null && !run.wasJudged) ||
        (run.proposedType === 'group.fence' && context.awaitsProposal(run, now))
      : now.monotonicMs - run.phaseSinceMs < FAILOVER_PHASE_MS,
  );
}

function canLead({ context, brokers, outvotedBy }: Situation, health: NodeHealth, now: Instant): boolean {
  const { node, site, state, isLearner, slowDiskMs } = health;
  const { groups, sites } = context.state();
  if (state !== 'up' || isLearner || slowDiskMs !== null || !context.hears(node, now)) return false;
  if (sites.get(site)?.kind === 'idc' && stateOfIdc(context.state(), site) === 'drained') return false;
  return (
    outvotedBy(node).length === 0 &&
    (groups.size === 0 || context.observerReports.reachAny(node)) &&
    (!brokers.hearsBrokers(now) || brokers.isHeardBy(node, now))
  );
}

/** The node to transfer leadership to, or null if leadership stays here. */
export function preferredSuccessor(situation: Situation, now: Instant): NodeName | null {
  const { context, view, backoff } = situation;
  if (now.monotonicMs - context.leadingSinceMs < CALM_MS) return null;
  const isInIdc = ({ site }: Pick<NodeHealth, 'site'>): boolean =>
    context.state().sites.get(site)?.kind === 'idc';
  const leavesAsSlow =
    backoff.allows(now) &&
    view.nodes.some(({ node, slowDiskMs }) => node === view.self && slowDiskMs !== null);
  if (!leavesAsSlow && (isInIdc(context.options) || !isCalm(context, now))) return null;
  if (isFailingOver(situation, now)) return null;
  const able = view.nodes.filter((health) => health.node !== view.self && canLead(situation, health, now));
  const successor = (able.find(isInIdc) ?? (leavesAsSlow ? able[0] : undefined))?.node;
  if (successor === undefined) return null;
  if (leavesAsSlow) backoff.handedOver(now);
  const why = leavesAsSlow
    ? "this node's writes to its disk are slow"
    : 'a node of an IDC can lead instead of the witness';
  return context.handOver(successor, leavesAsSlow ? 'warn' : 'info', why, now);
}
