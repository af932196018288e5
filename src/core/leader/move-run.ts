/** The leader's in-memory progress of a planned move. */
import type { ProgramsRead, ReplyReceiver } from '../promotion/programs.ts';

export type OffsetAt = { readonly atMs: number; readonly offset: bigint };
export type ProgramsAt = { readonly atMs: number; readonly read: ProgramsRead };

export type MoveProgress = {
  /** The target slave's first offset in this move. Its replication speed is measured from there. */
  firstOffset: OffsetAt | null;
  /** The master was told to pause writes, and has not been told to resume them. */
  isHoldOrdered: boolean;
  holds: number;
  /** The first and the newest reading of the master's client connections and error counters. */
  programs: { readonly first: ProgramsAt; readonly newest: ProgramsAt } | null;
  programsDueMs: number;
  /**
   * The client connections that had unsent replies at every reading. Null before the first reading, and again when
   * writes are paused.
   */
  receivers: readonly ReplyReceiver[] | null;
  /** When a connection in `receivers` was last seen to have sent all its replies. */
  sentMs: number;
};
