/** The sends to one topic that wait for the producer's share of its rate limit. They pass in order, at equal distances. */
import { SDK_LIMITS } from './limits.ts';
import { Pacer } from './pacer.ts';
import type { SendRefusal } from './send-outcome.ts';
import { onAbort } from './signals.ts';

/** Null lets the send pass. */
export type SendAdmission = SendRefusal | 'aborted' | 'closed' | null;

export type Turn = {
  readonly messages: number;
  readonly untilMs: number;
  /** False for a producer that would rather be refused than wait for a limit. */
  readonly waits: boolean;
  readonly signal: AbortSignal | undefined;
};

type Waiting = Turn & { end(admission: SendAdmission): void };

/** The wait for the first route needs no timeout of its own, because no message can be written without a route. */
const AWAITING_ROUTE = Number.POSITIVE_INFINITY;

export class SendQueue {
  readonly #topic: string;
  readonly #sessionPacer: Pacer;
  readonly #waiting = new Set<Waiting>();
  #timer: NodeJS.Timeout | undefined;
  /**
   * The messages that may pass unpaced, and the time at which the others stop waiting for the tier. None passes
   * before the route is known. If the route has no limit, a few pass until the leader has said whether the topic
   * is smoothed.
   */
  #unknown: { left: number; readonly untilMs: number } | null = { left: 0, untilMs: AWAITING_ROUTE };
  /** Paces a topic whose route has a limit until the leader gives a share, which can take as long as an election. */
  #provisionalPacer: Pacer | null = null;
  #hasLeaderAnswered = false;
  /** A new bucket is empty. Until it could be full, even a producer that does not wait for limits is not refused. */
  #refusesFromMs = 0;

  constructor(topic: string, sessionPacer: Pacer) {
    this.#topic = topic;
    this.#sessionPacer = sessionPacer;
    sessionPacer.onShare = () => this.#release();
  }

  /** Whether the next send has to fetch the route, and with it the limit. */
  get awaitsRoute(): boolean {
    return this.#waiting.size === 0 && this.#unknown?.untilMs === AWAITING_ROUTE;
  }

  /** Called with the rate limit in each route of the topic. It is null if there is no limit, or no route. */
  noteLimit(limitPerSecond: number | null, nowMs: number): void {
    if (this.#hasLeaderAnswered) return;
    const { firstMessages, firstWaitMs, provisionalShare, burstMs } = SDK_LIMITS.rates;
    if (limitPerSecond === null) {
      this.#provisionalPacer = null;
      if (this.#unknown?.untilMs === AWAITING_ROUTE)
        this.#unknown = { left: firstMessages, untilMs: nowMs + firstWaitMs };
    } else {
      if (this.#provisionalPacer === null) this.#refusesFromMs = nowMs + burstMs + 1_000 / limitPerSecond;
      this.#unknown = null;
      this.#provisionalPacer ??= new Pacer(() => undefined);
      const perSecond = provisionalShare * limitPerSecond;
      this.#provisionalPacer.setShare({ name: this.#topic, perSecond, isLimit: true }, nowMs);
    }
    this.#release();
  }

  /** Called when a report with this topic has ended. `hasShares` is false if it has failed, or its answer left them out. */
  settle(hasShares: boolean): void {
    if (this.#hasLeaderAnswered) return;
    this.#unknown = null;
    this.#hasLeaderAnswered = hasShares;
    if (hasShares) this.#provisionalPacer = null;
    this.#release();
  }

  /** Takes the messages' turn if it is now. This is the path of nearly every send, so it makes no promise. */
  passes(messages: number, nowMs: number): boolean {
    return this.#waiting.size === 0 && this.#tryTake(messages, nowMs) === 0;
  }

  wait(turn: Turn): Promise<SendAdmission> {
    return new Promise((resolve) => {
      let forget: (() => void) | undefined;
      const waiting: Waiting = {
        ...turn,
        end: (admission) => {
          this.#waiting.delete(waiting);
          forget?.();
          resolve(admission);
        },
      };
      this.#waiting.add(waiting);
      if (turn.signal !== undefined) forget = onAbort(turn.signal, () => waiting.end('aborted'));
      if (this.#timer === undefined) this.#release();
    });
  }

  close(): void {
    clearTimeout(this.#timer);
    for (const waiting of this.#waiting) waiting.end('closed');
  }

  get #pacer(): Pacer {
    return this.#provisionalPacer ?? this.#sessionPacer;
  }

  /** Returns 0 if the messages have passed, and otherwise the time to wait. */
  #tryTake(messages: number, nowMs: number): number {
    if (this.#unknown !== null && nowMs < this.#unknown.untilMs) {
      if (this.#unknown.left <= 0)
        return Math.min(this.#unknown.untilMs - nowMs, SDK_LIMITS.rates.longestSleepMs);
      this.#unknown.left -= messages;
      return 0;
    }
    const waitMs = this.#pacer.waitMs(nowMs, messages);
    if (waitMs === 0) this.#pacer.take(messages);
    return waitMs;
  }

  #releaseAfter(delayMs: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#release(), delayMs);
  }

  #release(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#waiting.size === 0) return;
    const nowMs = performance.now();
    const { share } = this.#pacer;
    const mayRefuse = share?.isLimit === true && nowMs >= this.#refusesFromMs;
    for (const waiting of this.#waiting) {
      const isLate = nowMs >= waiting.untilMs;
      // A late send goes on if nothing but the tier's first answer has held it up.
      const waitMs = isLate && share === null ? 0 : this.#tryTake(waiting.messages, nowMs);
      if (waitMs === 0) waiting.end(null);
      else if (share !== null && (isLate || (mayRefuse && !waiting.waits))) {
        const why = share.isLimit ? 'has reached its rate limit' : 'is surging, and its rate rises gradually';
        const message = `Topic ${share.name} ${why}. Send ${waiting.messages > share.perSecond && waiting.messages > 1 ? 'smaller batches' : 'less'}, or change \`limits\` in its application's file.`;
        waiting.end({ code: 'rateLimited', message });
      } else {
        this.#releaseAfter(waitMs);
        return;
      }
    }
  }
}
