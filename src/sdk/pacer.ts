/** Holds a client to its share of one rate limit, and measures how much of it the client uses. It is a token bucket. */
import type { RateShare, RateUse } from '../core/streams/session-messages.ts';
import { SDK_LIMITS } from './limits.ts';

export class Pacer {
  /** Null while no limit applies. */
  share: RateShare | null = null;
  /** Called after each answer of the tier about shares, so that waiting messages can be looked at again. */
  onShare: () => void = () => undefined;
  readonly #onHeldBack: () => void;
  /** Negative after a batch that was larger than the rest of the bucket, if the share only smooths surges. */
  #tokens = 0;
  /** What has overflowed from the bucket. It pays for one batch, which may be larger than the bucket. */
  #savedTokens = 0;
  #filledMs = 0;
  #heldBackMs = Number.NEGATIVE_INFINITY;
  #window = { sinceMs: 0, passed: 0 };
  #perSecond: number | null = null;

  constructor(onHeldBack: () => void) {
    this.#onHeldBack = onHeldBack;
  }

  setShare(share: RateShare | null, nowMs: number): void {
    if (this.share !== null) this.#fill(this.share, nowMs);
    else {
      // With a free first token, a series of short-lived producers would have no limit.
      this.#tokens = share?.isLimit ? 0 : 1;
      this.#savedTokens = 0;
      this.#filledMs = nowMs;
      this.#window = { sinceMs: nowMs, passed: 0 };
      this.#perSecond = null;
    }
    this.share = share;
    this.onShare();
  }

  /**
   * The time until these messages may pass. Any other answer than 0 counts as being held back. Under a limit a batch pays in
   * advance, because a debt would end with its producer.
   */
  waitMs(nowMs: number, messages = 1): number {
    if (this.share === null) return 0;
    this.#fill(this.share, nowMs);
    const needed = this.share.isLimit ? Math.max(1, messages - this.#savedTokens) : 1;
    if (this.#tokens >= needed) return 0;
    const isNews = !this.#isHeldBack(nowMs);
    this.#heldBackMs = nowMs;
    if (isNews) this.#onHeldBack();
    const { shortestSleepMs, longestSleepMs } = SDK_LIMITS.rates;
    const dueMs = Math.ceil((1_000 * (needed - this.#tokens)) / this.share.perSecond);
    return Math.min(Math.max(dueMs, shortestSleepMs), longestSleepMs);
  }

  /** How many messages the tokens pay for, as of the last call of `waitMs`. */
  get affordable(): number {
    return this.share === null ? Number.POSITIVE_INFINITY : Math.floor(this.#tokens + this.#savedTokens);
  }

  take(messages: number): void {
    this.#tokens -= messages;
    if (this.#tokens < 0 && this.share?.isLimit) {
      this.#tokens = Math.min(0, this.#tokens + this.#savedTokens);
      this.#savedTokens = 0;
    }
    this.#window.passed += messages;
  }

  /** Null without a share, and until a rate has been measured. */
  use(nowMs: number): RateUse | null {
    if (this.share === null) return null;
    const { sinceMs, passed } = this.#window;
    if (nowMs - sinceMs >= SDK_LIMITS.rates.windowMs) {
      this.#perSecond = (1_000 * passed) / (nowMs - sinceMs);
      this.#window = { sinceMs: nowMs, passed: 0 };
    }
    const { name, perSecond: share } = this.share;
    const isHeldBack = this.#isHeldBack(nowMs);
    const perSecond = this.#perSecond ?? (isHeldBack ? share : null);
    return perSecond === null ? null : { name, perSecond, isHeldBack, share };
  }

  #isHeldBack(nowMs: number): boolean {
    return nowMs - this.#heldBackMs < SDK_LIMITS.rates.heldBackMs;
  }

  #fill({ perSecond }: RateShare, nowMs: number): void {
    // The extra token lets a late timer catch up at the lowest rates too.
    const capacity = 1 + (perSecond * SDK_LIMITS.rates.burstMs) / 1_000;
    const tokens = this.#tokens + (perSecond * (nowMs - this.#filledMs)) / 1_000;
    this.#tokens = Math.min(capacity, tokens);
    this.#savedTokens += tokens - this.#tokens;
    this.#filledMs = nowMs;
  }
}

/** The pacers of one session, by topic or consumer group. */
export class Pacers {
  readonly #all = new Map<string, Pacer>();
  readonly #onHeldBack: () => void;
  #heardMs = 0;

  constructor(onHeldBack: () => void) {
    this.#onHeldBack = onHeldBack;
  }

  of(name: string): Pacer {
    const pacer = this.#all.get(name) ?? new Pacer(this.#onHeldBack);
    this.#all.set(name, pacer);
    return pacer;
  }

  apply(shares: readonly RateShare[], nowMs: number): void {
    const byName = new Map(shares.map((share) => [share.name, share]));
    this.#heardMs = nowMs;
    for (const [name, pacer] of this.#all) pacer.setShare(byName.get(name) ?? null, nowMs);
  }

  /** A limit outlasts the tier. Smoothing does not, because nothing would raise its ceiling any more. */
  withoutTier(nowMs: number): void {
    if (nowMs - this.#heardMs < SDK_LIMITS.rates.smoothingWithoutTierMs) return;
    for (const pacer of this.#all.values()) if (pacer.share?.isLimit === false) pacer.setShare(null, nowMs);
  }

  uses(nowMs: number): RateUse[] {
    return [...this.#all.values()].flatMap((pacer) => pacer.use(nowMs) ?? []);
  }
}
