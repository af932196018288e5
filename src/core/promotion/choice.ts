/** The input and the possible outcomes of choosing a master. */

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

/** Why a server has given no report, as the predicate of a sentence about it. */
export type WhyUnread = (replica: ReplicaId) => string;
export const isSilent: WhyUnread = () => 'does not answer';

export type CandidateInput = {
  /** In phase `fencing`. The phase's reason, preferred server and unsafe flag affect the choice. */
  readonly group: BrokerGroup;
  /** Reports taken after revoking, in this phase. */
  readonly reads: readonly ServerRead[];
  readonly eligibility?: ReadonlyMap<ReplicaId, Eligibility>;
  /** IDCs that are being evacuated. A server there is chosen only if no server elsewhere holds as much. */
  readonly avoided?: ReadonlySet<SiteName>;
  /** IDCs in which an operator has stopped automatic action. */
  readonly closedSites?: ReadonlySet<SiteName>;
  /** Every reachable server was read, or the time for that is over, so do not wait for a better choice. */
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
      /** The old master itself is promoted again. */
      readonly reinstated: boolean;
      readonly ground: Ground;
      /** Servers that must not follow it, because they may hold what it lacks. */
      readonly retained: readonly ReplicaId[];
      readonly detail: string;
      readonly candidates: readonly HistoryCandidate[];
    }
  /**
   * `wait`: servers that are still being read may complete the proof. `unprovable`: only the return of other servers
   * can. `closed`: the proof holds, but the candidate is in an IDC where automatic action is stopped.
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
