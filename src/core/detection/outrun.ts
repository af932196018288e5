/**
 * Finds the slaves whose link says nothing about their master. A slave behind a narrow line goes on receiving what a dead
 * master has left in sockets and queues, and learns of the closed connection only after that.
 *
 * A slave is *outrun* if another slave already holds what it is still receiving. If the master lives, that other slave
 * shows it. If no other slave is further, the failover waits, because the data under way may be the only copy.
 */
import type { ReplicaEvidence } from './evidence.ts';

/** A healthy line delivers the same bytes to all slaves within this time, so an ordinary lag does not count. */
const OUTRUN_MS = 250;

export function isOutrun(slave: ReplicaEvidence | null, others: readonly (ReplicaEvidence | null)[]): boolean {
  if (slave?.answered == null) return false;
  const { report, atMs, answerMs } = slave.answered;
  const askedMs = atMs - answerMs;
  return others.some((other) => {
    // A slave that was lost together with the master cannot stand in for this one.
    if (other?.newest.outcome.kind !== 'answered' || other.offsetSinceMs === null) return false;
    const { role, lineage, offset } = other.newest.outcome.report;
    const isFurther = role === 'slave' && lineage === report.lineage && offset > report.offset;
    return isFurther && askedMs - other.offsetSinceMs >= OUTRUN_MS;
  });
}
