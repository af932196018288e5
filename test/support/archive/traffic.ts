/** Sends messages with random bytes to some topics, and remembers those that the brokers have acknowledged. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Producer, type ProducerOptions } from '../../../src/sdk/index.ts';
import { eventually } from '../eventually.ts';

const SEND_EVERY_MS = 200;
const KEYS = 5;

/** The fields of a message in the answer of a search. A stock producer's message has no id that the test knows. */
export type SentMessage = {
  readonly topic: string;
  readonly id?: string;
  readonly key: string | null;
  readonly properties?: Readonly<Record<string, string>>;
  readonly bodyBase64: string;
};

export class ArchiveTraffic {
  readonly acknowledged: SentMessage[] = [];
  /** When each message's send began and ended, by the message's id. */
  readonly times = new Map<string, readonly [number, number]>();
  readonly topics: readonly string[];
  readonly #producer: Producer;
  readonly #sending: Promise<unknown>;
  #isOver = false;

  constructor(client: ProducerOptions, topics: readonly string[]) {
    this.topics = topics;
    this.#producer = new Producer({ ...client, onEvent: () => undefined });
    this.#sending = Promise.all(topics.map((topic) => this.#sendTo(topic)));
  }

  /** Waits until every topic has acknowledged some more messages. */
  async flows(): Promise<void> {
    const { length } = this.acknowledged;
    for (const topic of this.topics)
      await eventually(
        `${topic} takes writes`,
        () => this.acknowledged.slice(length).filter((one) => one.topic === topic).length >= 3,
      );
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await this.#sending;
    await this.#producer.close();
  }

  async #sendTo(topic: string): Promise<void> {
    for (let number = 0; !this.#isOver; number += 1) {
      const body = randomBytes(16 + (number % 300));
      const fields = { key: `订单-${number % KEYS}`, properties: { number: String(number), Odd: '"\n' } };
      const beganWallMs = Date.now();
      const { kind, id } = await this.#producer.send(topic, { ...fields, body });
      this.times.set(id, [beganWallMs, Date.now()]);
      if (kind === 'acknowledged')
        this.acknowledged.push({ topic, id, ...fields, bodyBase64: body.toString('base64') });
      await sleep(SEND_EVERY_MS);
    }
  }
}
