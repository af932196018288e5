/** An application that knows only the name of its topic. It awaits each send of a key, and keeps the books of both ends. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Consumer, Producer } from '../../../src/sdk/index.ts';

const KEYS = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const PAUSE_MS = 50;

/** What has happened on one broker group or external cluster. */
export type Account = { acknowledged: number; delivered: number; repeats: number; longestWaitMs: number };

export class Program {
  readonly accounts = new Map<string, Account>();
  /** Acknowledged messages that have not been delivered. */
  readonly open = new Set<string>();
  readonly disorders: string[] = [];
  readonly problems = new Set<string>();
  readonly #seen = new Set<string>();
  readonly #newest = new Map<string | null, number>();
  readonly #producer: Producer;
  readonly #consumers: readonly Consumer[];
  readonly #sending: Promise<unknown>;
  #isSending = true;

  constructor(nodes: readonly string[], kafka: Readonly<Record<string, unknown>>, topic: string) {
    const onEvent: ConstructorParameters<typeof Producer>[0]['onEvent'] = (event) =>
      void ('detail' in event && this.problems.add(event.detail.slice(0, 200)));
    this.#producer = new Producer({ nodes, kafka, idc: 'idc-a', onEvent });
    this.#consumers = ['idc-a', 'idc-b'].map(
      (idc) =>
        new Consumer({
          nodes,
          kafka,
          idc,
          topic,
          consumerGroup: topic,
          onEvent,
          handler: (message) => this.#handle(message),
        }),
    );
    for (const consumer of this.#consumers) consumer.start();
    this.#sending = Promise.all(KEYS.map((key) => this.#send(topic, key)));
  }

  accountOf(place: string): Account {
    const account = this.accounts.get(place) ?? {
      acknowledged: 0,
      delivered: 0,
      repeats: 0,
      longestWaitMs: 0,
    };
    this.accounts.set(place, account);
    return account;
  }

  async stopSending(): Promise<void> {
    this.#isSending = false;
    await this.#sending;
  }

  async close(): Promise<void> {
    await this.stopSending();
    await Promise.all([this.#producer, ...this.#consumers].map((client) => client.close()));
  }

  async #send(topic: string, key: string): Promise<void> {
    let sinceMs = performance.now();
    for (let number = 1; this.#isSending; await sleep(PAUSE_MS)) {
      const id = `${key}-${number}`;
      const outcome = await this.#producer.send(topic, { id, key, body: String(number) });
      if (outcome.kind !== 'acknowledged') continue;
      const account = this.accountOf(outcome.group);
      account.acknowledged += 1;
      account.longestWaitMs = Math.max(account.longestWaitMs, performance.now() - sinceMs);
      if (!this.#seen.has(id)) this.open.add(id);
      number += 1;
      sinceMs = performance.now();
    }
  }

  #handle({ id, key, body, group }: { id: string; key: string | null; body: Buffer; group: string }): void {
    const account = this.accountOf(group);
    if (this.#seen.has(id)) {
      account.repeats += 1;
      return;
    }
    const number = Number(body);
    const newest = this.#newest.get(key) ?? 0;
    if (number !== newest + 1) this.disorders.push(`${id} came after ${key}-${newest}, from ${group}`);
    this.#newest.set(key, Math.max(number, newest));
    this.#seen.add(id);
    this.open.delete(id);
    account.delivered += 1;
  }
}
