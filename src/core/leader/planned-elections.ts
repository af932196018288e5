/**
 * The interface through which drills move RocketMQ's broker sets. It is here because `core/failover/redis` may not import
 * `core/failover/rocketmq`.
 */
import type { SiteName } from '../primitives/identifiers.ts';
import type { Instant } from '../primitives/instant.ts';
import type { Result } from '../primitives/refusal.ts';
import type { Broker, BrokerSet } from '../state/rocketmq/broker-set-state.ts';

export type ElectionWish = {
  /** The id of the broker to elect, or null for the best broker in an IDC that passes `isFit`. */
  readonly to: number | null;
  readonly isFit: (site: SiteName) => boolean;
};

export type ElectionTarget = {
  readonly to: Broker & { readonly site: SiteName };
  readonly lagBytes: bigint;
  readonly why: string;
};

export type PlannedElections = {
  /** Whether the master role could be moved now without loss, and to which broker. */
  plan(set: BrokerSet, wish: ElectionWish, now: Instant): Result<ElectionTarget>;
  /**
   * Starts a planned election of broker `to`. It waits until the broker has copied its master's metadata, closes the
   * master for sends, probes the brokers again, and elects the broker if its lag is still small.
   */
  begin(set: BrokerSet, to: number, by: string, now: Instant): void;
  /** Whether a search for a master is running, for whatever reason, or an election is waiting for its commit. */
  isUnderWay(set: BrokerSet, now: Instant): boolean;
  /** Gives a planned election up, unless it is proposed already. */
  cancel(set: BrokerSet, now: Instant): void;
  /** Since when the master that a planned election replaces has been closed for sends. Null once it is reopened. */
  closedSinceMs(set: BrokerSet, now: Instant): number | null;
  /** Why the last planned election elected nobody. */
  failureOf(set: BrokerSet, now: Instant): string | null;
  /**
   * The problem of the first broker that passes `counts` and is silent or outside the sync state set. Null if there is
   * none.
   */
  whyNotWell(set: BrokerSet, counts: (broker: Broker) => boolean, now: Instant): string | null;
  /** The broker's lag behind its master, by their heartbeats. 0 if this node has no heartbeat of one of them. */
  lagBytes(set: BrokerSet, broker: Broker): bigint;
};
