/**
 * Finds the slaves whose link says nothing about a killed master. Behind a narrow line, a slave goes on receiving what
 * the master has left in its socket, and learns of the closed connection only after that.
 *
 * Such a slave is *outrun* if the master refuses connections, and another slave already holds what this one
 * is still receiving. If no other slave is further, the failover waits, because the data under way may be the only copy.
 * A master that is merely silent may be alive behind a partition, so all its slaves count.
 */
import { isLockedOut, type ReplicaEvidence } from './evidence.ts';
import type { ObserverInput } from './suspicion.ts';

type Followers = ObserverInput['followers'];

/** A healthy line delivers the same bytes to all slaves within this time, so an ordinary lag does not count. */
const OUTRUN_MS = 250;

function isOutrunBy(slave: ReplicaEvidence | null, other: ReplicaEvidence | null): boolean {
  // A slave that was lost together with the master cannot stand in for this one.
  if (other?.newest.outcome.kind !== 'answered' || other.offsetSinceMs === null) return false;
  if (slave?.answered == null || slave.answered.report.follows?.linkUp !== true) return false;
  const { report, atMs, answerMs } = slave.answered;
  const { follows, lineage, offset } = other.newest.outcome.report;
  // Only a live master can serve a resync.
  const hasLostMaster = follows?.address === report.follows?.address && !follows?.linkUp && !follows?.syncing;
  const isFurther = lineage === report.lineage && offset > report.offset;
  return hasLostMaster && isFurther && atMs - answerMs - other.offsetSinceMs >= OUTRUN_MS;
}

/**
 * Whether nothing listens at the master's address. The end of the established connection cannot be demanded too: a node
 * that has given that connection up, because the master hung before it was killed, never sees it end.
 */
function refusesConnections({ refusedAtMs, heardAtMs, newest }: ReplicaEvidence): boolean {
  // A server that refuses pollux's logins is running.
  return refusedAtMs !== null && refusedAtMs >= (heardAtMs ?? -Infinity) && !isLockedOut(newest.outcome);
}

/** The followers that count as evidence about `master`. */
export function withoutOutrun(master: ReplicaEvidence | null, followers: Followers): Followers {
  if (master === null || !refusesConnections(master)) return followers;
  return followers.filter(({ evidence }) => !followers.some((other) => isOutrunBy(evidence, other.evidence)));
}
