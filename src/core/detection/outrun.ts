/**
 * Finds the slaves whose link says nothing about a killed master. Behind a narrow line, a slave goes on receiving what
 * the master has left in its socket, and learns of the closed connection only after that.
 *
 * Such a slave is *outrun* if the master shows all other signs of a crash, and another slave already holds what this one
 * is still receiving. If no other slave is further, the failover waits, because the data under way may be the only copy.
 * A master that is merely silent may be alive behind a partition, so all its slaves count.
 */
import { isLockedOut, type ReplicaEvidence } from './evidence.ts';
import { closedAtMs, type ObserverInput } from './suspicion.ts';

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

/** The followers that count as evidence about `master`. */
export function withoutOutrun(master: ReplicaEvidence | null, followers: Followers): Followers {
  // A server that refuses pollux's logins is running.
  if (master === null || closedAtMs(master) === null || isLockedOut(master.newest.outcome)) return followers;
  return followers.filter(({ evidence }) => !followers.some((other) => isOutrunBy(evidence, other.evidence)));
}
