/** Decides who votes from a start of a node on, by the rule that ships. */
import type { RestoredLog, SnapshotMeta } from '../../../src/core/raft/types.ts';
import { type ConfiguredNodes, membershipOf } from '../../../src/main/membership.ts';
import type { Standing } from './places.ts';

/** Null where the node refuses to start. */
export function votersAtStart(
  restored: RestoredLog,
  configured: ConfiguredNodes,
  admission: SnapshotMeta | undefined,
): readonly Standing[] | null {
  const membership = membershipOf(restored, configured, admission);
  return membership.ok ? membership.value.voters : null;
}
