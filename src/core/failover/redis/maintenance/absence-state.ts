/** State that `absences.ts` and `link-repair.ts` share: the slaves that do not acknowledge, and their links. */

import type { AlertName } from '../../../alerts/catalogue.ts';
import { statePerReplica } from '../../../leader/feature-state.ts';
import type { Incarnation, ReplicaId } from '../../../primitives/identifiers.ts';
import type { LinkEnd } from '../../../promotion/maintenance.ts';

export type LinkReading = LinkEnd & { readonly atMs: number };

/** The readings of the link between one slave process and its upstream. */
export type LinkFindings = {
  readonly slave: LinkEnd | null;
  readonly upstream: LinkReading | null;
  /** Why the upstream could not be read, or why its `maxclients` could not be raised. */
  readonly upstreamError: string | null;
  /** The upstream is at `maxclients`, and accepts no further connection. */
  readonly isFull: boolean;
  /** The full resyncs that this slave has begun, with the upstream's readings at the first and the last of them. */
  readonly resyncs: {
    readonly count: number;
    readonly first: LinkReading;
    readonly last: LinkReading;
  } | null;
  /** Whether the link has come up after one of the resyncs in `resyncs`. */
  readonly cameUp: boolean;
};

export type LinkRepair = {
  readonly incarnation: Incarnation;
  readonly upstream: ReplicaId;
  findings: LinkFindings;
  /** The next step of the current repair round. Null if a new round begins next. */
  step: 'readUpstream' | 'makeRoom' | 'dropLink' | 'reconnect' | null;
  dueMs: number;
  rounds: number;
  /** When the link was last seen to work, or was last reconnected. */
  progressMs: number;
  /** How many snapshot transfers pollux has restarted because they stalled. */
  stalls: number;
  /** Since the upstream was last read, the slave was seen to receive a snapshot. */
  sawSnapshot: boolean;
};

/** A slave that acknowledges no writes, because it is outside the sync set, lags, or receives nothing on its link. */
export type Absence = {
  /** When the slave was last seen to be absent. */
  seenMs: number;
  /** For a link that reports `up` but delivers nothing: when its last byte arrived, and when the leader noticed. */
  silence: { readonly sinceMs: number; readonly noticedMs: number } | null;
  repair: LinkRepair | null;
  /** When the slave last had to wait for its resync, because too many servers of all groups were resyncing. */
  queuedMs: number | null;
  /** The alert that is currently raised. Its text is next updated at `alertDueMs`. */
  shown: { readonly cause: AlertName; readonly summary: string } | null;
  alertDueMs: number;
  /** A cause that differs from the shown one, and has not lasted long enough to replace it. */
  otherCause: { readonly cause: AlertName; readonly sinceMs: number } | null;
};

export const absencesOf = statePerReplica<Absence>();
