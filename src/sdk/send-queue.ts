/** The sends to one topic that wait for the producer's share of its rate limit. They pass in order, at equal distances. */
import { SDK_LIMITS } from './limits.ts';
import type { Pacer } from './pacer.ts';
import type { SendRefusal } from './send-outcome.ts';
import { onAbort } from './signals.ts';

/** Null lets the send pass. */
export type Admission = SendRefusal | 'aborted' | 'closed' | null;

export type Turn = {
  readonly messages: number;
  readonly untilMs: number;
  /** False for a producer that would rather be refused than wait for a limit. */
  readonly waits: boolean;
  readonly signal: AbortSignal | undefined;
};

type Waiting = Turn & { end(admission: Admission): void };

export class SendQueue {
  readonly #pacer: Pacer;
  readonly #waiting = new Set<Waiting>();
  #timer: NodeJS.Timeout | undefined;
  /**
   * Until the tier has said whether the topic is limited, only a few messages pass. Otherwise a starting producer would
   * send thousands before it learns of its share.
   */
  #unknown: { left: number; readonly untilMs: number } | null;

  constructor(pacer: Pacer, nowMs: number) {
    const { firstMessages, firstWaitMs } = SDK_LIMITS.rates;
    this.#pacer = pacer;
    this.#unknown = { left: firstMessages, untilMs: nowMs + firstWaitMs };
    pacer.onShare = () => this.#release();
  }

  /** Called when the tier has answered a report with this topic, or has failed to. */
  settle(): void {
    if (this.#unknown === null) return;
    this.#unknown = null;
    this.#release();
  }

  /** Takes the messages' turn if it is now. This is the path of nearly every send, so it makes no promise. */
  passes(messages: number, nowMs: number): boolean {
    return this.#waiting.size === 0 && this.#tryTake(messages, nowMs) === 0;
  }

  wait(turn: Turn): Promise<Admission> {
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

  /** Returns 0 if the messages have passed, and otherwise the time to wait. */
  #tryTake(messages: number, nowMs: number): number {
    if (this.#unknown !== null && nowMs < this.#unknown.untilMs) {
      if (this.#unknown.left <= 0)
        return Math.min(this.#unknown.untilMs - nowMs, SDK_LIMITS.rates.longestSleepMs);
      this.#unknown.left -= messages;
      return 0;
    }
    const waitMs = this.#pacer.waitMs(nowMs);
    if (waitMs === 0) this.#pacer.take(messages);
    return waitMs;
  }

  #release(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (this.#waiting.size === 0) return;
    const nowMs = performance.now();
    const { share } = this.#pacer;
    for (const waiting of this.#waiting) {
      const isLate = nowMs >= waiting.untilMs;
      // A late send goes on if nothing but the tier's first answer has held it up.
      const waitMs = isLate && share === null ? 0 : this.#tryTake(waiting.messages, nowMs);
      if (waitMs === 0) waiting.end(null);
      else if (share !== null && (isLate || (share.isLimit && !waiting.waits))) {
        const why = share.isLimit ? 'has reached its rate limit' : 'is surging, and its rate rises gradually';
        const message = `Topic ${share.name} ${why}. Send less, or change \`limits\` in its application's file.`;
        waiting.end({ code: 'rateLimited', message });
      } else {
        this.#timer = setTimeout(() => this.#release(), waitMs);
        return;
      }
    }
  }
}
