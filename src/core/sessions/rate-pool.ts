/** The clients that share one limit: the producers of a topic, or the members of a consumer group. */
import type { RateLimits } from '../state/applications/application.ts';
import type { RateUse } from '../streams/session-messages.ts';
import { sharesByApplication } from './fair-shares.ts';
import { RATE_LIMITS } from './limits.ts';
import { SurgeGuard, type SurgeTerms } from './surge.ts';

/** At least one of the two is set. */
export type PoolTerms = { readonly limit: number | null; readonly surge: SurgeTerms | null };

export function termsOf(kind: 'topic' | 'consumerGroup', limits: RateLimits = {}): PoolTerms | null {
  const { defaultAbovePerSecond, defaultWarmUpMs } = RATE_LIMITS.surge;
  const {
    perSecond: limit = null,
    smoothAbovePerSecond: abovePerSecond = defaultAbovePerSecond,
    warmUpMs = defaultWarmUpMs,
  } = limits;
  const isSmoothed =
    kind === 'topic' && abovePerSecond !== null && abovePerSecond < (limit ?? Number.POSITIVE_INFINITY);
  return limit === null && !isSmoothed
    ? null
    : { limit, surge: isSmoothed ? { abovePerSecond, warmUpMs } : null };
}

export type PoolMember = {
  readonly client: string;
  readonly application: string;
  use: RateUse | null;
  /** Without another report by then, the member's share goes to the others. */
  presentUntilMs: number;
  share: number;
};

/**
 * The shares while a new leader collects reports. None may grow, because clients that have not reported yet still use theirs.
 * They shrink if they exceed the limit together: the former leader may have told only some clients of its last division.
 */
function inheritedShares(members: readonly PoolMember[], limit: number | null): number[] {
  const sum = members.reduce((total, { share }) => total + share, 0);
  const factor = limit !== null && sum > limit ? limit / sum : 1;
  return members.map(({ share }) => factor * share);
}

export class RatePool {
  readonly members = new Set<PoolMember>();
  terms: PoolTerms;
  readonly #guard = new SurgeGuard();
  #sharedMs = Number.NEGATIVE_INFINITY;
  #dueMs = Number.NEGATIVE_INFINITY;
  #secondEndsMs = Number.NEGATIVE_INFINITY;

  constructor(terms: PoolTerms) {
    this.terms = terms;
  }

  get total(): number {
    const { limit, surge } = this.terms;
    const unlimited = Number.POSITIVE_INFINITY;
    return Math.min(limit ?? unlimited, surge === null ? unlimited : this.#guard.ceiling(surge));
  }

  /** Brings the next division forward. The pause between two grows with the pool, which bounds their cost. */
  hurry(): void {
    const { shortestMs, perMemberMs } = RATE_LIMITS.divisionPause;
    this.#dueMs = Math.min(
      this.#dueMs,
      this.#sharedMs + Math.max(shortestMs, perMemberMs * this.members.size),
    );
  }

  /** Divides the total anew if that is due, and returns the members whose share has changed. */
  divide(nowMs: number, isCollecting: boolean): PoolMember[] {
    if (nowMs < this.#dueMs) return [];
    const present = [...this.members].filter(({ presentUntilMs }) => nowMs < presentUntilMs);
    const used = present.reduce((sum, { use }) => sum + (use?.perSecond ?? 0), 0);
    const isHeldBack = present.some(({ use }) => use?.isHeldBack);
    if (isCollecting) this.#guard.assumeUsual(used);
    else if (this.terms.surge !== null && nowMs >= this.#secondEndsMs) {
      this.#guard.advance(this.terms.surge, used, isHeldBack);
      this.#secondEndsMs = Math.max(this.#secondEndsMs, nowMs - 500) + 1_000;
    }
    const { total } = this;
    const isTight = isHeldBack || used > RATE_LIMITS.surge.saturation * total;
    const { periodMs, tolerance } = RATE_LIMITS[isTight ? 'tight' : 'roomy'];
    this.#sharedMs = nowMs;
    this.#dueMs = nowMs + periodMs;
    const shares = isCollecting
      ? inheritedShares(present, this.terms.limit)
      : sharesByApplication(total, present);
    return present.filter((member, at) => {
      const share = shares[at] ?? 0;
      // Each change costs an early answer and a report.
      if (Math.abs(share - member.share) <= tolerance * share) return false;
      member.share = share;
      return true;
    });
  }
}
