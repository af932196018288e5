/** Lets a `for await` loop be the handler of a consumer, one message at a time. */
import type { Delivery } from './delivery.ts';

/** A message in a `for await` loop. It is acknowledged when the loop asks for the next one. */
export type LoopDelivery<Value = unknown> = Delivery<Value> & {
  /**
   * Acknowledges the message. Call it before `break` or `return`: the consumer cannot tell these from an exception, so
   * it would deliver the message again.
   */
  acknowledge(): void;
  /** Fails this attempt, as a handler does by throwing. The loop goes on. */
  fail(error: unknown): void;
};

type Offer = { readonly delivery: Delivery; resolve(): void; reject(error: unknown): void };

export class MessageLoop {
  #offer: Offer | null = null;
  #isOver = false;
  #wake: () => void = () => undefined;

  readonly handler = (delivery: Delivery): Promise<void> =>
    new Promise((resolve, reject) => {
      this.#offer = { delivery, resolve, reject };
      this.#wake();
    });

  end(): void {
    this.#isOver = true;
    this.#wake();
  }

  /**
   * Yields the messages. When the loop ends, `close` is called before the last message is acknowledged or failed, so
   * that no further message is started.
   */
  async *messages(close: () => Promise<void>): AsyncGenerator<LoopDelivery, void, undefined> {
    let settle: (() => void) | undefined;
    try {
      for (let offer = await this.#next(); offer !== null; offer = await this.#next()) {
        const { delivery, resolve, reject } = offer;
        let verdict: (() => void) | undefined;
        const left = (): void => reject(new Error('The loop was left without `message.acknowledge()`.'));
        settle = () => (verdict ?? left)();
        yield {
          ...delivery,
          acknowledge: () => {
            verdict ??= resolve;
          },
          fail: (error) => {
            verdict ??= () => reject(error);
          },
        };
        verdict ??= resolve;
        settle();
      }
    } finally {
      const closed = close();
      settle?.();
      await closed;
    }
  }

  async #next(): Promise<Offer | null> {
    if (this.#offer === null && !this.#isOver) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const offer = this.#offer;
    this.#offer = null;
    return offer;
  }
}
