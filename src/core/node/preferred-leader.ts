/**
 * A leader that can do its work still hands over to a node that would do it better: if its own disk is slow, or if it is
 * the witness, which is usually small and far from the brokers. The successor must meet none of the conditions under
 * which a leader hands over, so that leadership does not bounce back.
 */
import type { Context } from '../context/context.ts';
import type { NodeName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import { runningRotation } from '../state/rotations/report-queries.ts';
import { runningDrill, stateOfIdc } from '../state/site-moves/drill-queries.ts';
import type { BrokerGroup } from '../state/state.ts';
import type { NodeHealth, NodesView } from './node-health.ts';

/**
 * The witness keeps leading until no master has moved for this long, because nothing commits during a transfer. The
 * time also lets the other nodes report a broken link between them.
 */
const CALM_MS = 5_000;

type Situation = {
  readonly context: Context;
  readonly view: NodesView;
  readonly brokers: { hearsBrokers(now: Instant): boolean; isHeardBy(node: NodeName, now: Instant): boolean };
  /** The nodes of the majority, if this node's Redis settings differ from theirs. */
  readonly outvotedBy: (node: NodeName) => readonly NodeName[];
};

/** A server that runs a script creates no user for a new term, so a successor could not kill the script. */
const masterRunsScript = ({ evidenceStore }: Context, { key, master }: BrokerGroup): boolean =>
  master !== null && evidenceStore.of({ group: key, replica: master })?.unable?.cause === 'script';

function isCalm(context: Context, now: Instant): boolean {
  const state = context.state();
  if (now.monotonicMs - context.leadingSinceMs < CALM_MS) return false;
  if (runningDrill(state) !== null || runningRotation(state) !== null) return false;
  if ([...state.groups.values()].some((group) => masterRunsScript(context, group))) return false;
  return [...context.runs.values()].every(
    ({ move, phaseSinceMs }) => move === null && now.monotonicMs - phaseSinceMs >= CALM_MS,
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
  const { context, view } = situation;
  const isInIdc = ({ site }: Pick<NodeHealth, 'site'>): boolean =>
    context.state().sites.get(site)?.kind === 'idc';
  const isSlow = view.nodes.some(({ node, slowDiskMs }) => node === view.self && slowDiskMs !== null);
  if (!isSlow && (isInIdc(context.options) || !isCalm(context, now))) return null;
  const able = view.nodes.filter((health) => health.node !== view.self && canLead(situation, health, now));
  const successor = (able.find(isInIdc) ?? (isSlow ? able[0] : undefined))?.node;
  if (successor === undefined) return null;
  context.handedOverMs = now.monotonicMs;
  const why = isSlow ? "this node's disk is slow" : 'a node of an IDC can lead instead of the witness';
  context.log(isSlow ? 'warn' : 'info', 'leadership.givenAway', { successor, why });
  return successor;
}
