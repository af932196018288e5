import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { fairShares } from '../../../src/core/sessions/fair-shares.ts';
import { type PoolMember, RatePool, termsOf } from '../../../src/core/sessions/rate-pool.ts';
import { SurgeGuard } from '../../../src/core/sessions/surge.ts';

const busy = (perSecond: number) => ({ perSecond, isHeldBack: true });
const calm = (perSecond: number) => ({ perSecond, isHeldBack: false });

describe('fair shares', () => {
  it('give busy clients what a calm one leaves', () => {
    assert.deepEqual(fairShares(1_000, [calm(100), busy(333), busy(333)]).map(Math.round), [110, 445, 445]);
  });

  it('always add up to the limit, and starve nobody', () => {
    const use = fc.option(fc.record({ perSecond: fc.nat(20_000), isHeldBack: fc.boolean() }));
    const property = fc.property(
      fc.integer({ min: 1, max: 100_000 }),
      fc.array(use, { minLength: 1 }),
      (total, uses) => {
        const shares = fairShares(total, uses);
        return (
          Math.abs(shares.reduce((sum, share) => sum + share) - total) < 1e-6 &&
          shares.every((share) => share > 0)
        );
      },
    );
    fc.assert(property, { seed: 1 });
  });
});

describe('a pool', () => {
  function poolOf(...presentUntilMs: readonly number[]): { pool: RatePool; shares: () => number[] } {
    const pool = new RatePool({ limit: 900, surge: null });
    const members = presentUntilMs.map(
      (untilMs, nth): PoolMember => ({
        client: `c${nth}`,
        use: { name: 't', share: 300, ...busy(300) },
        presentUntilMs: untilMs,
        share: 300,
      }),
    );
    for (const member of members) pool.members.add(member);
    return { pool, shares: () => members.map(({ share }) => share) };
  }

  it('gives the share of a silent client to the others', () => {
    const { pool, shares } = poolOf(9_000, 9_000, 1_000);
    assert.deepEqual(pool.divide(500, false), []);
    assert.equal(pool.divide(1_500, false).length, 2);
    assert.deepEqual(shares().slice(0, 2), [450, 450]);
  });

  it('changes nothing while a new leader has not heard from all clients', () => {
    const { pool, shares } = poolOf(9_000);
    pool.divide(0, true);
    assert.deepEqual(shares(), [300]);
  });

  it('smooths only topics, and only below their limit', () => {
    assert.equal(termsOf('consumerGroup'), null);
    assert.equal(termsOf('topic', { smoothAbovePerSecond: null }), null);
    assert.deepEqual(termsOf('topic', { perSecond: 5_000 }), { limit: 5_000, surge: null });
    assert.equal(termsOf('topic')?.surge?.abovePerSecond, 10_000);
  });
});

describe('the guard against surges', () => {
  const TERMS = { abovePerSecond: 1_000, warmUpMs: 10_000 };

  /** What passes in each second of this demand. */
  function passed(demand: readonly number[]): number[] {
    const guard = new SurgeGuard();
    return demand.map((wanted) => {
      const rate = Math.min(wanted, Math.round(guard.ceiling(TERMS)));
      guard.advance(TERMS, rate, rate < wanted);
      return rate;
    });
  }
  const times = (seconds: number, rate: number): number[] => Array.from({ length: seconds }, () => rate);

  it('lets a surge triple in about one warm-up time, without a jump', () => {
    const rates = passed([...times(5, 100), ...times(30, 8_000)]).slice(5);
    assert.deepEqual([rates[0], rates.at(-1)], [1_000, 8_000]);
    assert.ok([10, 11, 12].includes(rates.findIndex((rate) => rate >= 3_000)), rates.join());
    assert.ok(
      rates.every((rate, at) => rate <= 1.3 * (rates[at - 1] ?? rate)),
      rates.join(),
    );
  });

  it('holds back neither slow growth nor the return after a short outage', () => {
    const demand = [900, 900, 1_500, 1_500, 2_800, 2_800, 5_000, 5_000, 0, 0, 0, 5_000];
    assert.deepEqual(passed(demand), demand);
  });
});
