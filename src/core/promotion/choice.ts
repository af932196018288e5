/** The choice of a master: what it is made from, and what it may come to. */

import type { Epoch, Incarnation, Lineage, ReplicaId, SiteName } from '../primitives/identifiers.ts';
import type { BrokerGroup, GroupPhase, HistoryCandidate } from '../state/state.ts';
import type { ServerRead } from './coverage.ts';

/** What a server's settings, clock and version say about its promotion (`eligibility.ts`). Lower numbers are preferred. */
export type Eligibility = {
  readonly bar: { readonly why: string; readonly losesData: boolean } | null;
  readonly drift: number;
  readonly release: number;
  readonly priority: number;
};

/** Why a server has given no report, as the rest of a sentence about it. */
export type WhyUnread = (replica: ReplicaId) => string;
export const isSilent: WhyUnread = () => 'does not answer';

export type CandidateInput = {
  /** In phase `fencing`; its reason, preference and unsafe flag control the choice. */
  readonly group: BrokerGroup;
  /** Reports taken after revoking, in this phase. */
  readonly reads: readonly ServerRead[];
  readonly eligibility?: ReadonlyMap<ReplicaId, Eligibility>;
  /** IDCs that are being emptied: a master stands there only where nobody elsewhere is as far; none where left out. */
  readonly avoided?: ReadonlySet<SiteName>;
  /** IDCs that an operator keeps automatic promotion out of; none where it is left out. */
  readonly closedSites?: ReadonlySet<SiteName>;
  /** Every server that can be reached was read, or the time for that is over: wait for no better choice. */
  readonly collectionOver: boolean;
  /** The tier can retain servers. Until an upgrade is finished, all but the chosen one are overwritten. */
  readonly canRetain?: boolean;
  readonly whyUnread?: WhyUnread;
};

/**
 * `proven`: holds every acknowledged write. `async`: nothing was promised. `restarted`: holds what the disks of restarted
 * servers hold. `unsafe`: an operator accepted loss.
 */
export type Ground = 'proven' | 'async' | 'restarted' | 'unsafe';

export type Choice =
  | {
      readonly kind: 'promote';
      readonly candidate: ReplicaId;
      readonly incarnation: Incarnation;
      /** Offset and lineage at which the candidate was read. */
      readonly cut: bigint;
      readonly cutLineage: Lineage;
      /** Epoch, or aborted promotion, that wrote its last byte; null where its place is not known. */
      readonly cutEpoch: Epoch | null;
      /** Lineages that earlier aborted promotions were found to have begun. */
      readonly branches: readonly { readonly epoch: Epoch; readonly lineage: Lineage }[];
      /** The old master itself goes on. */
      readonly reinstated: boolean;
      readonly ground: Ground;
      /** Servers that must not follow it, because they may hold what it lacks. */
      readonly retained: readonly ReplicaId[];
      readonly detail: string;
      readonly candidates: readonly HistoryCandidate[];
    }
  /**
   * `wait`: servers that are still being asked may complete it. `unprovable`: only servers that come back can. `closed`: it
   * is proven, but whoever holds everything stands where automatic promotion must not go.
   */
  | {
      readonly kind: 'wait' | 'unprovable' | 'closed';
      /** Replicas whose reading would help. */
      readonly missing: readonly ReplicaId[];
      /** Of the best server read; null when none counts. */
      readonly bestOffset: bigint | null;
      readonly detail: string;
      readonly candidates: readonly HistoryCandidate[];
    };

export type Fencing = Extract<GroupPhase, { kind: 'fencing' }>;
