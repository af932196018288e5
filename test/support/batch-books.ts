/** Sends numbered messages to a topic, reads them in batches with the consumer group of the same name, and keeps the books. */
import assert from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { Consumer, type ConsumerInit, type Delivery, Producer } from '../../src/sdk/index.ts';
import { eventually, WAIT_LIMIT_MS } from './eventually.ts';

const KEYS = 50;
const COMMIT_MS = 20;

type Access = Pick<ConsumerInit, 'nodes' | 'idc' | 'kafka'>;

export class BatchBooks {
  readonly sizes: number[] = [];
  readonly handled = new Set<number>();
  readonly deadLetters = new Set<number>();
  /** The messages that were handled before the previous message of their key. */
  readonly early: number[] = [];
  repeats = 0;
  /** A batch with this message fails. */
  poison: number | null = null;
  sent = 0;
  readonly #access: Access;
  readonly #topic: string;
  readonly #producer: Producer;
  readonly #consumers: Consumer[] = [];

  constructor(access: Access, topic: string) {
    this.#access = access;
    this.#topic = topic;
    this.#producer = new Producer({ ...access, sendTimeoutMs: WAIT_LIMIT_MS, onEvent: () => undefined });
  }

  /** Each send has one message of each key, so repeating a send with an unknown outcome keeps the keys' order. */
  async send(count: number): Promise<void> {
    for (const end = this.sent + count; this.sent < end; this.sent += KEYS) {
      let open = Array.from({ length: KEYS }, (_, key) => ({
        id: String(this.sent + key),
        key: `key-${key}`,
        body: 'x'.repeat(200),
      }));
      await eventually('a send is acknowledged', async () => {
        const outcomes = await this.#producer.sendBatch(this.#topic, open);
        open = open.filter((_, at) => outcomes[at]?.kind !== 'acknowledged');
        return open.length === 0;
      });
    }
  }

  /** Starts a member. `before` runs at the beginning of each call of its handler. */
  join(maxBatchSize: number, before?: () => Promise<void>): Consumer {
    const consumer = new Consumer({
      ...this.#access,
      topic: this.#topic,
      consumerGroup: this.#topic,
      maxBatchSize,
      batchHandler: async (messages) => {
        this.sizes.push(messages.length);
        await before?.();
        await sleep(COMMIT_MS);
        this.#commit(messages);
      },
      onEvent: (event) => {
        if (event.type === 'deadLetter') this.deadLetters.add(Number(event.id));
      },
    });
    assert.ok(consumer.start().ok);
    this.#consumers.push(consumer);
    return consumer;
  }

  async settled(): Promise<void> {
    await eventually(`all of ${this.#topic} is handled`, () => {
      assert.equal(this.handled.size + this.deadLetters.size, this.sent);
      return true;
    });
  }

  describe(): string {
    return `${this.#topic}: ${this.handled.size} messages in ${this.sizes.length} calls of up to ${Math.max(...this.sizes)}, ${this.repeats} repeats`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#producer, ...this.#consumers].map((client) => client.close()));
  }

  #commit(messages: readonly Delivery[]): void {
    const numbers = messages.map(({ id }) => Number(id));
    if (numbers.some((number) => number === this.poison)) throw new Error('poison');
    for (const number of numbers) {
      const previous = number - KEYS;
      if (previous >= 0 && !this.handled.has(previous) && !this.deadLetters.has(previous))
        this.early.push(number);
      if (this.handled.has(number)) this.repeats += 1;
      this.handled.add(number);
    }
  }
}
