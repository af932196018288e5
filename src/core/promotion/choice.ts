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

/** Gives the reason why a server has sent no report, in words that follow its name, such as "does not answer". */
export type WhyUnread = (replica: ReplicaId) => string;
export const isSilent: WhyUnread = () => 'does not answer';

export type CandidateInput = {
  /**
   * The group, which must be in phase `fencing`. The phase's reason, preferred server and unsafe flag affect the
   * choice.
   */
  readonly group: BrokerGroup;
  /** The servers' reports, each read in this fencing phase after the server was stopped from acknowledging writes. */
  readonly reads: readonly ServerRead[];
  readonly eligibility?: ReadonlyMap<ReplicaId, Eligibility>;
  /** IDCs that are being evacuated. A server there is chosen only if no server elsewhere holds as much. */
  readonly avoided?: ReadonlySet<SiteName>;
  /** IDCs in which an operator has stopped automatic action. */
  readonly closedSites?: ReadonlySet<SiteName>;
  /** Every reachable server was read, or the time for that is over, so do not wait for a better choice. */
  readonly collectionOver: boolean;
  readonly whyUnread?: WhyUnread;
};

/**
 * Why a promotion is allowed. `proven`: the candidate holds every acknowledged write. `async`: the policy promised
 * nothing. `restarted`: no restarted server has more on its disk. `unsafe`: an operator accepted a loss.
 * `unverified`: the offsets would be a proof, but a broker cannot report that it truncated its log.
 */
export type Ground = 'proven' | 'unverified' | 'async' | 'restarted' | 'unsafe';

export type PromotionChoice =
  | {
      readonly kind: 'promote';
      readonly candidate: ReplicaId;
      readonly incarnation: Incarnation;
      /** Offset and lineage at which the candidate was read. */
      readonly cut: bigint;
      readonly cutLineage: Lineage;
      /** The epoch, or aborted promotion, that wrote the candidate's last byte; null if that is not known. */
      readonly cutEpoch: Epoch | null;
      /** The replication ids that earlier aborted promotions were found to have started. */
      readonly branches: readonly { readonly epoch: Epoch; readonly lineage: Lineage }[];
      /** The old master itself is promoted again. */
      readonly reinstated: boolean;
      readonly ground: Ground;
      /** Servers that stay fenced instead of following the new master, because they may hold data that it lacks. */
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
      /** The replicas that could complete the proof if they were read. */
      readonly missing: readonly ReplicaId[];
      /** The offset of the best server that was read; null if none counts for the proof. */
      readonly bestOffset: bigint | null;
      readonly detail: string;
      readonly candidates: readonly HistoryCandidate[];
    };

export type Fencing = Extract<GroupPhase, { kind: 'fencing' }>;
