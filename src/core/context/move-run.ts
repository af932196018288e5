/** What a leader remembers of a planned move, before its fence and after it. */
import type { ProgramsRead, Receiver } from '../promotion/programs.ts';

export type OffsetAt = { readonly atMs: number; readonly offset: bigint };
export type ProgramsAt = { readonly atMs: number; readonly read: ProgramsRead };

export type MoveProgress = {
  /** The chosen slave's first offset in this move. Its speed is measured from there. */
  firstOffset: OffsetAt | null;
  /** The master was told to hold writes, and not yet to let them go. */
  isHoldOrdered: boolean;
  holds: number;
  /** The first and the newest reading of the master's programs. */
  programs: { readonly first: ProgramsAt; readonly newest: ProgramsAt } | null;
  programsDueMs: number;
  /** Connections that had replies waiting at every reading. Null before the first reading, and again when a hold begins. */
  receivers: readonly Receiver[] | null;
  /** When the last of them was seen to have passed its replies to the network. */
  sentMs: number;
};
