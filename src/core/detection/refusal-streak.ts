/**
 * Judges from a server's counters whether it keeps refusing something, such as writes or connections. Refusals are an
 * outage if they last, and hit a large share of the requests. Refusals that keep coming back without that are a trickle.
 * A single refusal, or one short run of them, is only a client's problem.
 */
import { OUTAGE_TIMES, PAGING_TICK_MS } from '../alerts/paging-times.ts';

/** The share of refused requests from which the server counts as failing. */
const FAILING_SHARE = 0.1;
/** If the server has accepted nothing since the last refusal, its clients may only be rare. The streak is then kept this long. */
const IDLE_KEPT_MS = 60_000;
const TRICKLE = {
  /** A trickle has at least this many occasions. Refusals within `occasionMs` are one occasion. */
  occasions: 3,
  occasionMs: OUTAGE_TIMES.refusingMs / 2,
  /** Refusals that are further apart than this have nothing to do with each other. */
  longestGapMs: 900_000,
  /** A trickle ends after twice its longest gap without a refusal, but no sooner than this. */
  shortestEndMs: 60_000,
} as const;

/** `accepted` grows with the accepted requests. Either counter may fall, as after `CONFIG RESETSTAT` or a snapshot. */
type Counters = { readonly refused: number | undefined; readonly accepted: number };

type Counts = { refused: number; accepted: number };

/** The requests from the first refusal to the last. */
export type RefusalFigures = Readonly<Counts> & { readonly forMs: number };

/** The requests since a first refusal. */
class Tally {
  readonly firstMs: number;
  lastRefusalMs: number;
  readonly #counts: Counts = { refused: 0, accepted: 0 };
  #acceptedSinceRefusal = 0;

  constructor(atMs: number) {
    this.firstMs = atMs;
    this.lastRefusalMs = atMs;
  }

  get hasAcceptedSinceRefusal(): boolean {
    return this.#acceptedSinceRefusal > 0;
  }

  add({ refused, accepted }: Counts, atMs: number): void {
    // What the first sample shows as accepted may be from before the first refusal.
    if (atMs > this.firstMs) this.#acceptedSinceRefusal += accepted;
    if (refused === 0) return;
    this.#counts.refused += refused;
    this.#counts.accepted += this.#acceptedSinceRefusal;
    this.#acceptedSinceRefusal = 0;
    this.lastRefusalMs = atMs;
  }

  figures(): RefusalFigures {
    return { ...this.#counts, forMs: this.lastRefusalMs - this.firstMs };
  }
}

/** Refusals that follow each other closely. */
type Streak = {
  tally: Tally;
  /** The requests since `judgedMs`. Their share is judged once they cover a tick, and include a refusal. */
  unjudged: Counts;
  judgedMs: number;
  /** Grows while the refused share is large and shrinks while it is small, so that one batch of deletions hides no outage. */
  failingMs: number;
  isOutage: boolean;
};

/** Refusals that come back, however rarely. */
type Recurrence = {
  readonly tally: Tally;
  occasions: number;
  occasionMs: number;
  longestGapMs: number;
  isTrickle: boolean;
};

export class RefusalStreak {
  #counters: Counts | null = null;
  #streak: Streak | null = null;
  #recurrence: Recurrence | null = null;

  note(counters: Counters, atMs: number): void {
    // A report that lacks the count of refusals says nothing about it.
    const present = { refused: counters.refused ?? this.#counters?.refused ?? 0, accepted: counters.accepted };
    const before = this.#counters ?? present;
    this.#counters = present;
    const counts = {
      refused: Math.max(0, present.refused - before.refused),
      accepted: Math.max(0, present.accepted - before.accepted),
    };
    this.#noteStreak(counts, atMs);
    this.#noteRecurrence(counts, atMs);
  }

  /** Forgets the refusals so far. */
  end(): void {
    this.#streak = null;
    this.#recurrence = null;
  }

  /** Whether a streak may be about to become an outage. It takes frequent samples to tell that from single refusals. */
  isUndecided(nowMs: number): boolean {
    const streak = this.#streak;
    if (streak === null || streak.isOutage || (streak.failingMs === 0 && this.trickle() !== null)) return false;
    return nowMs - streak.tally.lastRefusalMs < OUTAGE_TIMES.refusalsEndMs;
  }

  outage(): RefusalFigures | null {
    return this.#streak?.isOutage === true ? this.#streak.tally.figures() : null;
  }

  trickle(): RefusalFigures | null {
    return this.#recurrence?.isTrickle === true ? this.#recurrence.tally.figures() : null;
  }

  #noteStreak(counts: Counts, atMs: number): void {
    const streak = this.#streak;
    if (streak === null) {
      if (counts.refused > 0) this.#beginStreak(counts, atMs);
      return;
    }
    streak.tally.add(counts, atMs);
    streak.unjudged.refused += counts.refused;
    streak.unjudged.accepted += counts.accepted;
    const quietMs = streak.tally.hasAcceptedSinceRefusal ? OUTAGE_TIMES.refusalsEndMs : IDLE_KEPT_MS;
    if (atMs - streak.tally.lastRefusalMs >= quietMs) this.#streak = null;
    else if (streak.unjudged.refused > 0 && atMs - streak.judgedMs >= PAGING_TICK_MS)
      this.#judgeShare(streak, atMs);
  }

  #beginStreak(counts: Counts, atMs: number): void {
    const tally = new Tally(atMs);
    tally.add(counts, atMs);
    this.#streak = { tally, unjudged: { refused: 0, accepted: 0 }, judgedMs: atMs, failingMs: 0, isOutage: false };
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
    if (streak.failingMs <= 0) this.#beginStreak({ refused, accepted }, atMs);
  }

  #noteRecurrence(counts: Counts, atMs: number): void {
    // An outage has an alert of its own, and leaves no warning behind.
    if (this.outage() !== null || this.#hasRecurrenceEnded(atMs)) this.#recurrence = null;
    if (this.outage() !== null || (this.#recurrence === null && counts.refused === 0)) return;
    this.#recurrence ??= { tally: new Tally(atMs), occasions: 1, occasionMs: atMs, longestGapMs: 0, isTrickle: false };
    const recurrence = this.#recurrence;
    const gapMs = atMs - recurrence.tally.lastRefusalMs;
    recurrence.tally.add(counts, atMs);
    if (counts.refused === 0) return;
    recurrence.longestGapMs = Math.max(recurrence.longestGapMs, gapMs);
    if (atMs - recurrence.occasionMs >= TRICKLE.occasionMs) {
      recurrence.occasions += 1;
      recurrence.occasionMs = atMs;
    }
    if (recurrence.occasions >= TRICKLE.occasions && !this.#mayBecomeOutage(atMs)) recurrence.isTrickle = true;
  }

  #hasRecurrenceEnded(atMs: number): boolean {
    if (this.#recurrence === null) return false;
    const { tally, isTrickle, longestGapMs } = this.#recurrence;
    const endsMs = isTrickle ? Math.max(TRICKLE.shortestEndMs, 2 * longestGapMs) : Infinity;
    return atMs - tally.lastRefusalMs > Math.min(endsMs, TRICKLE.longestGapMs);
  }

  /** A share that stays near the limit never becomes an outage, so only a young streak counts. */
  #mayBecomeOutage(atMs: number): boolean {
    const streak = this.#streak;
    return streak !== null && streak.failingMs > 0 && atMs - streak.tally.firstMs < 2 * OUTAGE_TIMES.refusingMs;
  }
}
