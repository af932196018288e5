/**
 * Reads the messages that were resent to a consumer group, as a member of a separate Kafka group. If the consumer group
 * itself subscribed to the topic of resent messages, a rebalance would fail whenever the group's leader lacks the right
 * to describe that topic, and any stock consumer can become the leader.
 *
 * The reader is a member only while it can read, so the nodes see from the separate group's members whether a resend
 * would arrive. It reports no failure, because the consumer works without it: a refused resend tells the operator what
 * is missing.
 */

import { pauseMs } from '../../../core/primitives/instant.ts';
import { type KafkaClient, orThrow } from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { decodeResent, type Original } from '../../../governance/brokers/kafka/client/letters.ts';
import { fetchRecords, listOffsets } from '../../../governance/brokers/kafka/client/partitions.ts';
import { resentGroup, resentTopic } from '../../../governance/brokers/kafka/client/records.ts';
import { pause } from '../../limits.ts';
import type { SourcePlace } from '../port.ts';
import type { TakenRecord } from './fetcher.ts';
import { GroupReader, type ReaderListener } from './group-reader.ts';
import { KAFKA_LIMITS } from './settings.ts';

type Listener = Omit<ReaderListener, 'onFailure'>;
type Resent = { readonly taken: TakenRecord; readonly original: Original };

/**
 * Tests with a fetch whether this client may read the topic. Joining the group proves nothing, because Kafka allows
 * that without any right on the topic.
 */
async function canRead(client: KafkaClient, topic: string): Promise<boolean> {
  try {
    const partition = orThrow((await client.partitionsOf(topic))[0]);
    const from = orThrow((await listOffsets(client, [partition], 'now'))[0]);
    orThrow((await fetchRecords(client, [{ ...partition, from }], { maxBytes: 1 }))[0]);
    return true;
  } catch {
    return false;
  }
}

export class ResentReader {
  readonly #newClient: () => KafkaClient;
  readonly #place: SourcePlace;
  readonly #listener: Listener;
  readonly #closing = new AbortController();
  #running: Promise<void> | undefined;
  #reader: GroupReader | null = null;
  #endAttempt: () => void = () => undefined;

  constructor(newClient: () => KafkaClient, place: SourcePlace, listener: Listener) {
    this.#newClient = newClient;
    this.#place = place;
    this.#listener = listener;
  }

  /** Starts the reader, unless it has been started already. */
  start(): void {
    this.#running ??= this.#run();
  }

  /**
   * Takes up to `count` resent messages. It skips those of the consumer group's other topics, which have readers of
   * their own, and records that another program has written.
   */
  take(count: number): Resent[] {
    const resent: Resent[] = [];
    while (resent.length < count) {
      const [taken] = this.#reader?.take(1) ?? [];
      if (taken === undefined) break;
      const original = decodeResent(taken.record, this.#place.topic);
      if (original === null) taken.acknowledge();
      else resent.push({ taken, original });
    }
    return resent;
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#endAttempt();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    for (let failures = 1; !signal.aborted; failures += 1) {
      await this.#readUntilFailure(this.#newClient());
      if (!signal.aborted) await pause(pauseMs(KAFKA_LIMITS.resentPauseMs, failures), signal);
    }
  }

  async #readUntilFailure(client: KafkaClient): Promise<void> {
    const topic = resentTopic(this.#place.consumerGroup);
    const consumerGroup = resentGroup(this.#place.consumerGroup, this.#place.topic);
    const ended = new Promise<false>((resolve) => {
      this.#endAttempt = () => resolve(false);
    });
    if (!(await Promise.race([ended, canRead(client, topic)]))) return client.close();
    const listener = { ...this.#listener, onFailure: this.#endAttempt };
    const reader = new GroupReader(client, { consumerGroup, topic }, listener);
    this.#reader = reader;
    await ended;
    this.#reader = null;
    await reader.close();
  }
}
