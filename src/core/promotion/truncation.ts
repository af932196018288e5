/**
 * What a self-registering broker may keep of its log when it begins to follow a new master, and whether it has reported
 * that it kept no more. A former master may hold entries of its own at the offsets of acknowledged ones. A Redis server
 * finds that out by itself, but such a broker has to be told where to truncate.
 */
import { z } from 'zod';
import type { ServerReport } from '../detection/evidence.ts';
import type { Message } from '../detection/message-parts.ts';
import { lineage, type ReplicaId } from '../primitives/identifiers.ts';
import type { EpochRecord } from '../state/state.ts';
import { lineageSchema } from '../state/state-parts.ts';

/** A log of this lineage, up to this offset. */
export const truncationSchema = z.object({ lineage: lineageSchema, offset: z.bigint() });
export type Truncation = Message<typeof truncationSchema>;

/** No epoch has this lineage. A failover's record shows it as the history of the broker that it left out. */
export const UNTRUNCATED = lineage('no truncation reported');

/** The offset at which the first of these epochs left the history before them. Null if there are none. */
const lowestCut = (epochs: readonly EpochRecord[]): bigint | null =>
  epochs.reduce<bigint | null>((lowest, { cut }) => (lowest === null || cut < lowest ? cut : lowest), null);

/**
 * For each earlier lineage, the offset up to which a log of that lineage equals the master's. After a restart of all
 * brokers the epoch records begin anew, and then only the master's report names the lineage that it continued.
 */
export function keepableOf(epochs: readonly EpochRecord[], master: ServerReport | null): Truncation[] {
  const keepable = epochs.flatMap(({ lineage }, index) => {
    const offset = lowestCut(epochs.slice(index + 1));
    return offset === null ? [] : [{ lineage, offset }];
  });
  const newest = epochs.at(-1);
  if (newest === undefined || master?.lineage !== newest.lineage) return keepable;
  const continued = master.secondLineage;
  if (continued === null || epochs.some((known) => known.lineage === continued)) return keepable;
  return [...keepable, { lineage: continued, offset: newest.cut }];
}

/** Whether a broker that reports the lineage of an epoch has also reported a truncation that entitles it to that. */
export function hasTruncated(
  epochs: readonly EpochRecord[],
  replica: ReplicaId,
  report: ServerReport,
  kept: Truncation | null,
): boolean {
  const joined = epochs.findLastIndex((known) => known.lineage === report.lineage);
  if (joined < 0 || epochs[joined]?.master === replica) return true;
  if (kept === null) return false;
  const left = epochs.findLastIndex((known) => known.lineage === kept.lineage);
  return kept.offset <= (lowestCut(epochs.slice(left + 1, joined + 1)) ?? 0n);
}

/**
 * The report of a broker that has not truncated, under a lineage that no epoch has. Every rule then treats its data as
 * outside the group's history: the broker does not count as caught up, proves no promotion, and is not promoted.
 * Its link counts as down, so that no other replica catches up from it.
 */
export const asUntruncated = (report: ServerReport): ServerReport => ({
  ...report,
  lineage: UNTRUNCATED,
  secondLineage: null,
  secondOffset: -1n,
  follows: report.follows && { ...report.follows, linkUp: false },
});
