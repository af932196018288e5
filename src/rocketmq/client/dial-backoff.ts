/**
 * Slows down connections to addresses at which no broker has ever answered this node. Anybody can register
 * such an address, and could otherwise make the nodes flood it.
 *
 * An address that has answered once is never held back, so the failover of a real broker does not wait. Any
 * other address has a token bucket for each kind of request. The bucket for probes refills faster than
 * routine probes drain it. So a node that gets a broker's heartbeats but cannot connect to it can still probe
 * at once when the leader asks for confirmation.
 */

import type { BrokerAsk, MoveAsk } from '../../core/leader/rocketmq-port.ts';
import { BoundedMap } from '../../core/primitives/bounded-map.ts';
import { pauseMs } from '../../core/primitives/instant.ts';
import { LIMITS } from '../../core/primitives/limits.ts';

type Kind = Exclude<BrokerAsk, MoveAsk>['kind'];

/**
 * The token buckets for addresses that never answered, by kind of request. The refill time of a token doubles with each
 * connection beyond the burst. Role changes may be delayed longer, because brokers also poll for their role.
 */
export const UNANSWERED_LIMITS = {
  probe: { atOnce: 3, burst: 12, refillMs: { first: 500, longest: 2_000 } },
  checkHost: { atOnce: 1, burst: 12, refillMs: { first: 500, longest: 2_000 } },
  holdSends: { atOnce: 1, burst: 4, refillMs: { first: 2_000, longest: 60_000 } },
  changeRole: { atOnce: 1, burst: 4, refillMs: { first: 2_000, longest: 60_000 } },
  replicateFrom: { atOnce: 1, burst: 4, refillMs: { first: 2_000, longest: 60_000 } },
  changeActingMaster: { atOnce: 1, burst: 4, refillMs: { first: 2_000, longest: 60_000 } },
} as const;

type Bucket = { tokens: number; filledAtMs: number; dials: number; open: number };

export class DialBackoff {
  /**
   * The addresses that have answered, and the token buckets of the others, both in least-recently-used order. They are
   * separate, so that silent addresses cannot evict a real broker.
   */
  readonly #answered = new BoundedMap<string, true>(LIMITS.brokersTracked);
  readonly #buckets = new BoundedMap<string, Bucket>(LIMITS.brokersTracked);

  hasAnswered(address: string): boolean {
    return this.#answered.has(address);
  }

  answered(address: string): void {
    this.#answered.set(address, true);
  }

  /**
   * Null if the address must not be dialled now. Otherwise call the returned function when the connection has
   * ended.
   */
  begin(address: string, kind: Kind, nowMs: number): (() => void) | null {
    if (this.#answered.has(address)) return () => undefined;
    const { atOnce, burst, refillMs } = UNANSWERED_LIMITS[kind];
    const key = `${kind} ${address}`;
    const bucket = this.#buckets.get(key) ?? { tokens: burst, filledAtMs: nowMs, dials: 0, open: 0 };
    this.#buckets.set(key, bucket);
    const tokenMs = pauseMs(refillMs, bucket.dials - burst + 1);
    bucket.tokens = Math.min(burst, bucket.tokens + (nowMs - bucket.filledAtMs) / tokenMs);
    bucket.filledAtMs = nowMs;
    if (bucket.tokens < 1 || bucket.open >= atOnce) return null;
    bucket.tokens -= 1;
    bucket.dials += 1;
    bucket.open += 1;
    return () => {
      bucket.open -= 1;
    };
  }
}
