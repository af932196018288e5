/**
 * Judges from a server's counters whether it keeps refusing something, such as writes or connections. Refusals are an
 * outage if they last, and hit a large share of the requests. Refusals that keep coming back without that are a trickle.
 * A single refusal, or one short run of them, is only a client's problem.
 */
import { OUTAGE_TIMES, PAGING_TICK_MS, REFUSAL_TIMES } from '../primitives/paging-times.ts';
import { type RefusalFigures, RefusalTally, type RequestCounts } from './refusal-tally.ts';

/** The share of refused requests from which the server counts as failing. */
const FAILING_SHARE = 0.1;
/** Rare refusals count once they have come this often (a trickle), or have come back this often (an outage). */
const OCCASIONS = 3;

/** `accepted` grows with the accepted requests. Either counter may fall, as after `CONFIG RESETSTAT` or a snapshot. */
type Counters = { readonly refused: number | undefined; readonly accepted: number };

/** Refusals that follow each other closely. */
type Streak = {
  readonly tally: RefusalTally;
  /** The requests since `judgedMs`. Their share is judged once they cover a tick, and include a refusal. */
  unjudged: RequestCounts;
  judgedMs: number;
  /** Grows while the refused share is large and shrinks while it is small, so that one batch of deletions hides no outage. */
  failingMs: number;
  isOutage: boolean;
};

/** Refusals that come back, however rarely, and whatever their share is. */
type Recurrence = {
  readonly tally: RefusalTally;
  occasions: number;
  occasionMs: number;
  isTrickle: boolean;
};

const newStreak = (refused: number, atMs: number): Streak => ({
  tally: new RefusalTally(refused, atMs),
  unjudged: { refused: 0, accepted: 0 },
  judgedMs: atMs,
  failingMs: 0,
  isOutage: false,
});

export class RefusalStreak {
  readonly #acceptsDeletions: boolean;
  #counters: RequestCounts | null = null;
  #streak: Streak | null = null;
  #recurrence: Recurrence | null = null;
  /** Refusals with only a few accepted requests between them. */
  #amongFew: RefusalTally | null = null;

  /** A server that refuses writes for lack of memory `acceptsDeletions`. One accepted request then shows no recovery. */
  constructor({ acceptsDeletions }: { readonly acceptsDeletions: boolean }) {
    this.#acceptsDeletions = acceptsDeletions;
  }

  note(counters: Counters, atMs: number): void {
    // A report that lacks the count of refusals says nothing about it.
    const refused = counters.refused ?? this.#counters?.refused ?? 0;
    const present = { refused, accepted: counters.accepted };
    const before = this.#counters ?? present;
    this.#counters = present;
    const counts = {
      refused: Math.max(0, present.refused - before.refused),
      accepted: Math.max(0, present.accepted - before.accepted),
    };
    this.#noteStreak(counts, atMs);
    if (this.#acceptsDeletions) this.#noteAmongFew(counts, atMs);
    this.#noteRecurrence(counts, atMs);
  }

  /** Forgets the refusals so far. */
  end(): void {
    this.#streak = null;
    this.#recurrence = null;
    this.#amongFew = null;
  }

  /** Whether a streak may be about to become an outage. It takes frequent samples to tell that from single refusals. */
  isUndecided(nowMs: number): boolean {
    const streak = this.#streak;
    if (streak === null || this.outage() !== null) return false;
    if (streak.failingMs === 0 && this.trickle() !== null) return false;
    return nowMs - streak.tally.lastRefusalMs < REFUSAL_TIMES.streakEndsMs;
  }

  outage(): RefusalFigures | null {
    if (this.#streak?.isOutage === true) return this.#streak.tally.figures();
    return this.#amongFew !== null && this.#amongFew.pauses >= OCCASIONS ? this.#amongFew.figures() : null;
  }

  trickle(): RefusalFigures | null {
    return this.#recurrence?.isTrickle === true ? this.#recurrence.tally.figures() : null;
  }

  #noteStreak(counts: RequestCounts, atMs: number): void {
    const streak = this.#streak;
    if (streak === null) {
      if (counts.refused > 0) this.#streak = newStreak(counts.refused, atMs);
      return;
    }
    const { tally, unjudged } = streak;
    tally.add(counts, atMs);
    unjudged.refused += counts.refused;
    unjudged.accepted += counts.accepted;
    const quietMs = tally.acceptedSinceRefusal > 0 ? REFUSAL_TIMES.streakEndsMs : REFUSAL_TIMES.rareClientMs;
    if (atMs - tally.lastRefusalMs >= quietMs) this.#streak = null;
    else if (unjudged.refused > 0 && atMs - streak.judgedMs >= PAGING_TICK_MS) this.#judgeShare(streak, atMs);
  }

  #judgeShare(streak: Streak, atMs: number): void {
    const { refused, accepted } = streak.unjudged;
    const spanMs = atMs - streak.judgedMs;
    const isFailing = refused / (refused + accepted) >= FAILING_SHARE;
    streak.failingMs = Math.min(OUTAGE_TIMES.refusingMs, streak.failingMs + (isFailing ? spanMs : -spanMs));
    streak.unjudged = { refused: 0, accepted: 0 };
    streak.judgedMs = atMs;
    if (streak.failingMs === OUTAGE_TIMES.refusingMs) streak.isOutage = true;
    else if (streak.failingMs <= OUTAGE_TIMES.refusingMs / 2) streak.isOutage = false;
    // The figures of a later outage must not include the requests of a healthy time.
    if (streak.failingMs <= 0) this.#streak = newStreak(refused, atMs);
  }

  /**
   * Finds a full master whose writers are too rare for a streak. Each run of refusals counts as one request here, so that
   * bursts on a busy master stay a trickle. An outage ends only at half the share at which it begins.
   */
  #noteAmongFew(counts: RequestCounts, atMs: number): void {
    const tally = this.#amongFew;
    if (tally !== null) {
      const isOutage = tally.pauses >= OCCASIONS;
      const share = 1 / (1 + tally.acceptedSinceRefusal + counts.accepted);
      const isFailing = share >= (isOutage ? FAILING_SHARE / 2 : FAILING_SHARE);
      if (isFailing && !tally.hasEnded(isOutage, atMs)) {
        tally.add(counts, atMs);
        return;
      }
    }
    this.#amongFew = counts.refused > 0 ? new RefusalTally(counts.refused, atMs) : null;
  }

  #noteRecurrence(counts: RequestCounts, atMs: number): void {
    const recurrence = this.#recurrence;
    // An outage has an alert of its own, and leaves no warning behind.
    const isOutage = this.outage() !== null;
    if (isOutage || recurrence === null || recurrence.tally.hasEnded(recurrence.isTrickle, atMs)) {
      const tally = counts.refused > 0 && !isOutage ? new RefusalTally(counts.refused, atMs) : null;
      this.#recurrence = tally && { tally, occasions: 1, occasionMs: atMs, isTrickle: false };
      return;
    }
    recurrence.tally.add(counts, atMs);
    if (counts.refused === 0) return;
    if (atMs - recurrence.occasionMs >= REFUSAL_TIMES.occasionMs) {
      recurrence.occasions += 1;
      recurrence.occasionMs = atMs;
    }
    if (recurrence.occasions >= OCCASIONS && !this.#mayBecomeOutage(atMs)) recurrence.isTrickle = true;
  }

  /** A share that stays near the limit never becomes an outage, so only a young streak counts. */
  #mayBecomeOutage(atMs: number): boolean {
    const streak = this.#streak;
    if (streak === null || streak.failingMs === 0) return false;
    return atMs - streak.tally.firstMs < 2 * OUTAGE_TIMES.refusingMs;
  }
}
