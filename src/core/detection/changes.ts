/**
 * Decides whether a probe has shown anything new. Offsets, clocks and sizes change with every answer and do not count.
 * A change puts the server's group under close watch, and is sent to the other nodes without delay.
 */
import type { ProbeOutcome, ReplicaEvidence, ServerReport } from './evidence.ts';
import { SILENT_LINK_SECONDS } from './suspicion.ts';

/**
 * How long a slave's link has been quiet, as one of three stages. The middle one begins a second before the link counts
 * as silent, so that the group is under close watch by then.
 */
const quietStageOf = ({ follows }: ServerReport): number =>
  Math.max(SILENT_LINK_SECONDS - 2, Math.min(SILENT_LINK_SECONDS, follows?.lastReceivedSecondsAgo ?? 0));

/** Whether a slave has received nothing for two seconds or more, although its master pings it every second. */
export const hasMissedPing = (report: ServerReport): boolean =>
  quietStageOf(report) > SILENT_LINK_SECONDS - 2;

const isSameReport = (one: ServerReport, other: ServerReport, isPinged: boolean): boolean =>
  one.incarnation === other.incarnation &&
  one.role === other.role &&
  one.loading === other.loading &&
  one.lineage === other.lineage &&
  one.connectedSlaves === other.connectedSlaves &&
  one.goodSlaves === other.goodSlaves &&
  one.diskFailure === other.diskFailure &&
  one.follows?.address === other.follows?.address &&
  one.follows?.linkUp === other.follows?.linkUp &&
  one.follows?.syncing === other.follows?.syncing &&
  (!isPinged || quietStageOf(one) === quietStageOf(other));

/** `isPinged`: the group's master pings its slaves every second, which is certain only in a managed group. */
export function isSameOutcome(one: ProbeOutcome, other: ProbeOutcome, isPinged: boolean): boolean {
  if (one.obstacle?.cause !== other.obstacle?.cause) return false;
  if (one.kind === 'answered' && other.kind === 'answered')
    return isSameReport(one.report, other.report, isPinged);
  return one.kind === other.kind;
}

/**
 * What the observation that led from `before` to `after` has shown. `slow`: a probe is overdue, or was until now, and
 * nothing worse is known. That is common on a busy host, so it justifies only a short close watch.
 */
export function changeOf(
  before: ReplicaEvidence | null,
  after: ReplicaEvidence,
  isPinged: boolean,
): 'none' | 'slow' | 'changed' {
  if (before === null || !isSameOutcome(before.newest.outcome, after.newest.outcome, isPinged))
    return 'changed';
  if (before.host !== after.host) return before.host === 'gone' || after.host === 'gone' ? 'changed' : 'slow';
  return before.newest === after.newest && before.heardAtMs !== after.heardAtMs ? 'slow' : 'none';
}
