/** Helpers for waiting: an interruptible sleep, and a broker connection with a timeout. */
import { createHash } from 'node:crypto';
import type { BrokerAnswer, BrokerLink, BrokerReply, TimePort } from '../ports.ts';

/** A sleep that `wake` can cut short. A `wake` between two sleeps ends the next one at once. */
export class Sleeper {
  readonly #time: TimePort;
  #end: (() => void) | null = null;
  #isWoken = false;

  constructor(time: TimePort) {
    this.#time = time;
  }

  async sleep(durationMs: number): Promise<void> {
    if (!this.#isWoken) {
      await new Promise<void>((resolve) => {
        const cancel = this.#time.after(durationMs, resolve);
        this.#end = () => {
          cancel();
          resolve();
        };
      });
    }
    this.#end = null;
    this.#isWoken = false;
  }

  wake(): void {
    this.#isWoken = true;
    this.#end?.();
  }
}

/** Unwinds the steps that depend on a broker's answer. It never reaches the application. */
export class BrokerError extends Error {
  readonly kind: 'refused' | 'lost';

  constructor(kind: 'refused' | 'lost', detail: string) {
    super(detail);
    this.kind = kind;
  }
}

export const isRefusal = (error: unknown, words: RegExp): boolean =>
  error instanceof BrokerError && error.kind === 'refused' && words.test(error.message);

export function answerOf<Value>(answer: BrokerAnswer<Value>): Value {
  if (answer.kind === 'answered') return answer.value;
  throw new BrokerError(answer.kind, answer.detail);
}

export const listOf = (reply: BrokerReply | undefined): readonly BrokerReply[] =>
  Array.isArray(reply) ? reply : [];

export type Words = readonly (string | number)[];

const LATE_TIMER_MS = 100;

/** A broker connection that is closed when its server stays silent. Its calls reject with BrokerError. */
export class TimedLink {
  readonly #link: BrokerLink;
  readonly #time: TimePort;
  readonly #answerMs: number;
  /** The scripts that this link has sent, with their hashes. */
  readonly #hashes = new Map<string, string>();
  #closedBecause: string | null = null;

  constructor(link: BrokerLink, time: TimePort, answerMs: number) {
    this.#link = link;
    this.#time = time;
    this.#answerMs = answerMs;
  }

  async call(command: Words, blockMs = 0): Promise<BrokerReply> {
    this.#throwIfClosed();
    const cancel = this.#closeIfSilent(blockMs + this.#answerMs);
    const answer = await this.#link.call(command);
    cancel();
    this.#throwIfClosed();
    return answerOf(answer);
  }

  async run(script: string, keys: Words, values: Words): Promise<BrokerReply> {
    const hash = this.#hashes.get(script);
    if (hash === undefined) this.#hashes.set(script, createHash('sha1').update(script).digest('hex'));
    else {
      try {
        return await this.call(['EVALSHA', hash, keys.length, ...keys, ...values]);
      } catch (error) {
        if (!isRefusal(error, /^NOSCRIPT/)) throw error;
      }
    }
    return await this.call(['EVAL', script, keys.length, ...keys, ...values]);
  }

  close(because = 'the connection was closed'): void {
    if (this.#closedBecause !== null) return;
    this.#closedBecause = because;
    this.#link.close();
  }

  /**
   * Closes the link if no bytes arrive for `limitMs`. If the timer fires late, this process was busy and may not have
   * sent the command or read the answer yet, so the server gets one more period.
   */
  #closeIfSilent(limitMs: number): () => void {
    let cancel: () => void;
    const watch = (forMs: number, mayBeLate: boolean): void => {
      const dueMs = this.#time.now().monotonicMs + forMs;
      const received = this.#link.receivedBytes?.();
      cancel = this.#time.after(forMs, () => {
        if (this.#link.receivedBytes?.() !== received) watch(limitMs, true);
        else if (mayBeLate && this.#time.now().monotonicMs - dueMs > LATE_TIMER_MS)
          watch(this.#answerMs, false);
        else this.close(`nothing was received for ${limitMs} ms`);
      });
    };
    watch(limitMs, true);
    return () => cancel();
  }

  #throwIfClosed(): void {
    if (this.#closedBecause !== null) throw new BrokerError('lost', this.#closedBecause);
  }
}
