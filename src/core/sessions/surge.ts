/** Decides how fast the producers of one topic may send together, so that a surge rises along a warm-up curve. */
import { RATE_LIMITS } from './limits.ts';
import { COLD_FACTOR, WarmUp } from './warm-up.ts';

export type SurgeTerms = { readonly abovePerSecond: number; readonly warmUpMs: number };

export class SurgeGuard {
  /** The highest recent rate at which nobody was held back. It fades slowly, so that a failover makes no surge. */
  #usual = 0;
  #before = 0;
  #curve: WarmUp | null = null;

  ceiling({ abovePerSecond }: SurgeTerms): number {
    return Math.max(abovePerSecond, this.#curve?.perSecond ?? RATE_LIMITS.surge.ratio * this.#usual);
  }

  /** A new leader takes the rate that it finds for the usual one. */
  assumeUsual(perSecond: number): void {
    this.#usual = perSecond;
    this.#before = perSecond;
  }

  /** Called once a second with the producers' total rate. */
  advance(terms: SurgeTerms, perSecond: number, isHeldBack: boolean): void {
    const { fade, saturation } = RATE_LIMITS.surge;
    const curve = this.#curve;
    const ceiling = this.ceiling(terms);
    // A rate counts as usual only in its second second, because the first one may be the beginning of a surge.
    const settled = Math.min(perSecond, this.#before);
    this.#before = perSecond;
    if (!isHeldBack || perSecond < saturation * ceiling) {
      this.#curve = null;
      const isKnown = curve !== null || !isHeldBack;
      this.#usual = Math.max(fade * this.#usual, isKnown ? settled : 0);
    } else if (curve === null || curve.perSecond >= curve.target)
      this.#curve = new WarmUp(COLD_FACTOR * ceiling, terms.warmUpMs / 1_000);
    // The producers have sent all that they were allowed to. Their own figure lags, and would let the curve cool down.
    else curve.advance(Math.ceil(ceiling));
  }
}
