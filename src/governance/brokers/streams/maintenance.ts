/**
 * Maintains the Streams of all managed Redis groups while this node leads. A new leader needs no state from
 * its predecessor.
 */

import type { GroupKey } from '../../../core/primitives/identifiers.ts';
import { sum } from '../../../core/primitives/lists.ts';
import { isManagedRedis } from '../../../core/state/queries.ts';
import type { Catalog } from './catalog.ts';
import { type MaintenanceTiming, STREAM_LIMITS } from './limits.ts';
import { type MaintenancePorts, MasterMaintenance } from './master-maintenance.ts';
import type { MasterAccessSettings } from './master-session.ts';

/** The worker's scheduler calls `tick` once a round. */
export function streamMaintenance(
  ports: MaintenancePorts & {
    readonly settings: MasterAccessSettings;
    readonly timing: MaintenanceTiming;
    readonly catalog: Catalog;
  },
): { tick(): void; close(): void } {
  const { nodeApi, catalog } = ports;
  const masters = new Map<GroupKey, MasterMaintenance>();
  const topicsOn = (key: GroupKey): number => catalog.topicsByGroup().get(key)?.length ?? 0;
  let topicsOnAll = 1;
  let carrierCount = 1;
  const carriers = (): number => carrierCount;
  // A master's fraction of the queues that are maintained per round. Half of them are divided equally among the masters
  // and half by topic count, so a master with many topics starves no other.
  const shareOf = (key: GroupKey): number =>
    (1 / carrierCount + Math.min(1, topicsOn(key) / topicsOnAll)) / 2;
  /** Returns whether all of these masters are now maintained. */
  const keepOnly = (keys: readonly GroupKey[]): boolean => {
    topicsOnAll = Math.max(1, sum(keys.map(topicsOn)));
    carrierCount = Math.max(1, keys.filter((key) => topicsOn(key) > 0).length);
    const wanted = new Set(keys);
    for (const [key, master] of masters)
      if (!wanted.has(key)) {
        master.close();
        masters.delete(key);
      }
    const added = keys.flatMap((key) => (masters.has(key) ? [] : (nodeApi.state().groups.get(key) ?? [])));
    // Masters are started some at a time, which also spreads out their later visits.
    const idle = added.filter(({ key }) => topicsOn(key) === 0).slice(0, STREAM_LIMITS.idleMastersPerRound);
    const busy = added.filter(({ key }) => topicsOn(key) > 0).slice(0, STREAM_LIMITS.mastersPerRound);
    for (const group of [...busy, ...idle])
      masters.set(group.key, new MasterMaintenance(group, { ...ports, masters, shareOf, carriers }));
    return masters.size === keys.length;
  };
  let lastTerm = 0;
  let lastIndex = 0;
  /** The term, role and applied index for which `masters` is complete. */
  let settledFor: string | null = null;
  const tick = (): void => {
    const { role, term } = nodeApi.status();
    // Another leader may have cleared this node's retention alerts between the two terms. So each term starts afresh,
    // and warns for the full time again before it drops unacknowledged messages.
    if (term !== lastTerm) keepOnly([]);
    lastTerm = term;
    const { groups, appliedIndex } = nodeApi.state();
    const now = `${term} ${role} ${appliedIndex}`;
    const { monotonicMs } = ports.clock.now();
    for (const master of masters.values()) master.wake(appliedIndex !== lastIndex, monotonicMs);
    lastIndex = appliedIndex;
    if (now !== settledFor) {
      const keys = role === 'leader' ? [...groups.keys()] : [];
      settledFor = keepOnly(keys.filter((key) => isManagedRedis(nodeApi.state(), key))) ? now : null;
    }
  };
  return { tick, close: () => void keepOnly([]) };
}
