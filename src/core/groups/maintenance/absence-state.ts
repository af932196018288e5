/** State that `absences.ts` and `link-repair.ts` share: the slaves that do not acknowledge, and their links. */
import { statePerReplica } from '../../context/feature-state.ts';
import type { LinkEnd } from '../../promotion/maintenance.ts';
import type { AlertName } from '../../alerts/catalogue.ts';
import type { Incarnation, ReplicaId } from '../../primitives/identifiers.ts';

export type LinkReading = LinkEnd & { readonly atMs: number };

/** What was found on the link between one process and one upstream. */
export type LinkFindings = {
  readonly slave: LinkEnd | null;
  readonly upstream: LinkReading | null;
  /** Why the upstream could not be read, or could make no room. */
  readonly upstreamError: string | null;
  /** The upstream has no place for a further connection. */
  readonly isFull: boolean;
  /** The full resyncs that this slave began, and the upstream's readings at the first and the last of them. */
  readonly resyncs: {
    readonly count: number;
    readonly first: LinkReading;
    readonly last: LinkReading;
  } | null;
  /** The link came up after one of these resyncs. */
  readonly cameUp: boolean;
};

export type LinkRepair = {
  readonly incarnation: Incarnation;
  readonly upstream: ReplicaId;
  findings: LinkFindings;
  /** Null: the next round begins. */
  step: 'readUpstream' | 'makeRoom' | 'dropLink' | 'reconnect' | null;
  dueMs: number;
  rounds: number;
  /** When the link was last seen to work, or was begun anew. */
  progressMs: number;
  /** Snapshots that were given up because they stalled. */
  stalls: number;
  /** Since the upstream was last read, the slave was seen to receive a snapshot. */
  sawSnapshot: boolean;
};

/** A slave that does not acknowledge: it is outside of the sync set, or its link brings nothing. */
export type Absence = {
  /** When it was last seen to be absent. */
  seenMs: number;
  /** Of a link that said `up` and brought nothing: its last byte, and when that was noticed. */
  silence: { readonly sinceMs: number; readonly noticedMs: number } | null;
  repair: LinkRepair | null;
  /** When it last had to wait, because too many servers of the tier resync. */
  queuedMs: number | null;
  /** The alert that stands, and when it is worded next. */
  shown: { readonly cause: AlertName; readonly summary: string } | null;
  alertDueMs: number;
};

export const absencesOf = statePerReplica<Absence>();
