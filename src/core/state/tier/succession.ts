/**
 * Orders the tiers that descend from one founding by recoveries and restores: the one with the higher restored epoch
 * succeeds the other. That also orders two tiers which were restored from one backup, and have never heard of each other.
 * `src/backup/README.md` says how a tier proves its rank.
 */
import { z } from 'zod';
import { LIMITS } from '../../primitives/limits.ts';
import { accepted, type Result, refused } from '../../primitives/refusal.ts';
import { commandRule } from '../command-rule.ts';
import type { MetadataState, MutableMetadata } from '../state.ts';
import { opaqueSchema, type Replicated, textSchema, wallMsSchema } from '../state-parts.ts';
import { addChange } from './history.ts';
import { successorSchema, type TierRank } from './succession-state.ts';

type Ranked = Pick<MetadataState, 'tierId' | 'predecessors' | 'restoredEpoch'>;

/**
 * A restore starts epochs at the number of seconds since 1 January 2025. No group fails over once a second, so
 * that number exceeds every epoch of the lost tier, and of an earlier restore of the same backup. Adding a
 * constant to the backup's epochs could not guarantee that. The numbers last until 2088.
 */
const EPOCH_ORIGIN_WALL_MS = 1_735_689_600_000;

export const epochByClock = (wallMs: number): number => Math.floor((wallMs - EPOCH_ORIGIN_WALL_MS) / 1_000);

/** Null until the tier is founded. */
export const rankOf = ({ tierId, predecessors, restoredEpoch }: Ranked): TierRank | null =>
  tierId === null ? null : { id: tierId, origin: predecessors[0] ?? tierId, epoch: restoredEpoch };

export function succeeds(one: TierRank, other: TierRank): boolean {
  if (one.origin !== other.origin || one.id === other.id) return false;
  // Operators at two sites may have recovered their nodes in the same second.
  return one.epoch === other.epoch ? one.id > other.id : one.epoch > other.epoch;
}

export function isSucceededBy(state: Ranked, other: TierRank): boolean {
  const own = rankOf(state);
  return own !== null && succeeds(other, own);
}

/** The predecessors of `held` once it has restored a backup of `saved`. The first one always stays, as it is the origin. */
export function predecessorsAfter(held: Ranked, saved: Ranked): string[] {
  const all = new Set([...held.predecessors, ...saved.predecessors, saved.tierId]);
  const others = [...all].flatMap((id) => (id === null || id === held.tierId ? [] : [id]));
  return others.toSpliced(1, Math.max(0, others.length - LIMITS.predecessors));
}

/** Records that this tier was replaced, so that nodes which have not met the successor stop too. */
const noteSuccessorSchema = z.strictObject({
  type: z.literal('tier.noteSuccessor'),
  successor: successorSchema,
});

function noteSuccessor(
  store: MutableMetadata,
  { successor }: Replicated<typeof noteSuccessorSchema>,
): Result<null> {
  if (!isSucceededBy(store, successor.rank))
    return refused('staleEpoch', `Tier ${successor.rank.id} is no successor of this tier.`);
  store.successor ??= successor;
  return accepted(null);
}

/** Takes the stop back. The command names the successor, so that a repetition cannot take back the stop for a later one. */
const resumeSchema = z.strictObject({
  type: z.literal('tier.resume'),
  successorId: opaqueSchema,
  by: textSchema,
  wallMs: wallMsSchema,
});

export const refuseOtherSuccessor = ({ id }: TierRank, namedId: string) =>
  refused(
    'invalidRequest',
    `Nothing was changed: this tier has stopped for tier ${id}, not for ${namedId}.`,
    {
      field: 'successor',
    },
  );

/** It is accepted without a committed successor too, because a node may have stopped before it could commit that. */
function resume(
  store: MutableMetadata,
  { successorId, by, wallMs }: Replicated<typeof resumeSchema>,
): Result<null> {
  const { successor } = store;
  if (successor !== null && successor.rank.id !== successorId)
    return refuseOtherSuccessor(successor.rank, successorId);
  store.successor = null;
  const detail = `resumed after the stop for tier ${successorId}`;
  addChange(store, { scope: { kind: 'all' }, change: 'membersChanged', by, detail, wallMs });
  return accepted(null);
}

export const SUCCESSION_COMMANDS = [
  commandRule(noteSuccessorSchema, noteSuccessor, 'routes'),
  commandRule(resumeSchema, resume, 'routes'),
] as const;
