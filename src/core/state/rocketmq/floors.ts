/**
 * The floor of a broker set: the highest offset that the nodes have heard its master confirm. Membership of the sync state
 * set proves only that a broker once had every acknowledged message. A member whose log ends below the floor has lost
 * some since, because its disk was emptied, restored from an older copy, or not flushed before a power cut.
 *
 * Invariant: within a master epoch the floor only rises, once the master has reported one. Only an election lowers it.
 */

import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MutableMetadata } from '../state.ts';
import { groupNameSchema, type Replicated } from '../state-parts.ts';
import { type Floor, floorSchema } from './broker-set-state.ts';

/**
 * Whether `floor` replaces `known`. A new master's first report replaces an inherited floor even if it is lower, because
 * a promotion removes an incomplete last message.
 */
export function supersedes(floor: Floor, known: Floor | undefined): boolean {
  if (known === undefined) return true;
  if (floor.masterEpoch !== known.masterEpoch) return floor.masterEpoch > known.masterEpoch;
  if (floor.isInherited !== known.isInherited) return known.isInherited === true;
  return floor.offset === known.offset ? floor.logEpoch > known.logEpoch : floor.offset > known.offset;
}

/** Stores the floors that the leader has heard, so that they outlive a restart of all nodes. */
const brokerSetNoteFloorsSchema = z.strictObject({
  type: z.literal('brokerSet.noteFloors'),
  floors: z.array(z.strictObject({ name: groupNameSchema, floor: floorSchema })).max(LIMITS.floorsPerCommand),
});

function brokerSetNoteFloors(
  store: MutableMetadata,
  { floors }: Replicated<typeof brokerSetNoteFloorsSchema>,
): Result<null> {
  for (const { name, floor } of floors) {
    const set = store.brokerSets.get(name);
    if (set === undefined || floor.masterEpoch > set.masterEpoch || !supersedes(floor, set.floor)) continue;
    // Not `changeBrokerSet`, which would invalidate all cached routes. No route depends on a floor.
    store.brokerSets.set(name, { ...set, floor });
  }
  return accepted(null);
}

export const FLOOR_COMMANDS = [
  commandRule(brokerSetNoteFloorsSchema, brokerSetNoteFloors, 'nothing'),
] as const;
