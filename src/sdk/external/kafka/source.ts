/** Gives a consumer the messages of one topic on Kafka, and those that were resent to its group. */

import { accepted } from '../../../core/primitives/refusal.ts';
import { BatchTooLargeError } from '../../../governance/brokers/kafka/client/batches.ts';
import { KafkaClient } from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { type Original, originalOf } from '../../../governance/brokers/kafka/client/letters.ts';
import { causeOf, type KafkaLibrary, loadKafka } from '../../../governance/brokers/kafka/client/library.ts';
import { partsOf } from '../../../governance/brokers/kafka/client/records.ts';
import { POSITION } from '../../consuming/positions.ts';
import type { ExternalOptions, Fetched, OpenSource, Source, SourcePlace, SourceReader } from '../port.ts';
import { storeDeadLetter } from './dead-letter.ts';
import type { OnOffsetsPassed, TakenRecord } from './fetcher.ts';
import { GroupReader, type ReaderListener } from './group-reader.ts';
import { ResentReader } from './resent-reader.ts';
import { KAFKA_LIMITS, settingsOf } from './settings.ts';

class KafkaSource implements Source {
  /**
   * How many messages are prefetched for each handler. On an ordered topic, this gives the handlers work from other
   * partitions while many messages of one partition wait in line.
   */
  readonly aheadPerHandler = 32;
  readonly mostHeld = Number.POSITIVE_INFINITY;
  readonly #place: SourcePlace;
  readonly #reader: SourceReader;
  readonly #settings: ReturnType<typeof settingsOf>;
  readonly #client: KafkaClient;
  readonly #topicReader: GroupReader;
  readonly #resentReader: ResentReader;
  readonly #closing = new AbortController();
  /** The failures that have been reported since `sinceMs`. */
  #reported = { sinceMs: Number.NEGATIVE_INFINITY, messages: new Set<string>() };
  #wake: () => void = () => undefined;

  constructor(library: KafkaLibrary, place: SourcePlace, options: ExternalOptions, reader: SourceReader) {
    this.#place = place;
    this.#reader = reader;
    this.#settings = settingsOf(options);
    const newClient = () => new KafkaClient(library, place.cluster.addresses, this.#settings);
    const listener: ReaderListener = {
      onRecords: () => this.#wake(),
      onFailure: (error, isLasting) => this.#report(error, isLasting),
      onGap: (message) => reader.tell({ code: 'messagesTrimmed', message }),
      handlersEnded: () => reader.handlersEnded(),
    };
    this.#client = newClient();
    this.#resentReader = new ResentReader(newClient, place, listener);
    const onRecords = (): void => {
      // The reader of resent messages starts only now that the member has joined its consumer group, so that the
      // additional logins cannot delay the join.
      this.#resentReader.start();
      this.#wake();
    };
    const onPassed: OnOffsetsPassed | undefined =
      place.onPassed &&
      ((queue, offset, until) =>
        place.onPassed?.(place.topic, { group: place.cluster.name, queue, offset }, until - offset));
    this.#topicReader = new GroupReader(this.#client, place, { ...listener, onRecords, onPassed });
  }

  async fetch(count: number): Promise<Fetched[]> {
    for (;;) {
      this.#closing.signal.throwIfAborted();
      const fetched = this.#take(count);
      if (fetched.length > 0) return fetched;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  hasBacklog(): boolean {
    return this.#topicReader.hasBacklog();
  }

  held(): readonly number[] {
    return this.#topicReader.held();
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#wake();
    await Promise.all([this.#topicReader.close(), this.#resentReader.close()]);
  }

  /** Resent messages come first, or a lasting backlog would hold them back until they expire. */
  #take(count: number): Fetched[] {
    const all = this.#resentReader.take(count).map(({ taken, original }): Fetched => {
      const fetched = this.#fetchedOf(taken, original);
      return { ...fetched, message: { ...fetched.message, isResent: true } };
    });
    const { topic, cluster, onPassed } = this.#place;
    for (const taken of this.#topicReader.take(count - all.length)) {
      const { partition: queue, record } = taken;
      const fetched = this.#fetchedOf(taken, originalOf(topic, queue, record));
      const position = onPassed && { group: cluster.name, queue, offset: record.offset };
      all.push(position ? { ...fetched, message: { ...fetched.message, [POSITION]: position } } : fetched);
    }
    return all;
  }

  #report(error: unknown, isLasting: boolean): void {
    const { cluster, topic } = this.#place;
    const remedy =
      error instanceof BatchTooLargeError
        ? " The partition waits there. Read the batch with Kafka's own client in the same group, or pass over it with `pollux consumer-group skip`."
        : '';
    const message = `Topic ${topic} on Kafka cluster ${cluster.name}: ${causeOf(error)}${remedy}`;
    if (performance.now() - this.#reported.sinceMs >= KAFKA_LIMITS.reportAgainMs)
      this.#reported = { sinceMs: performance.now(), messages: new Set() };
    if (this.#reported.messages.has(message)) return;
    this.#reported.messages.add(message);
    this.#reader.tell({ code: isLasting ? 'brokerRefused' : 'brokerUnreachable', message });
  }

  #fetchedOf(taken: TakenRecord, original: Original): Fetched {
    const { id, queue, offset, bornWallMs, record } = original;
    const { key, body, properties } = partsOf(record);
    const putAside = async (reason: string, attempts: number): Promise<void> => {
      const { consumerGroup } = this.#place;
      await storeDeadLetter(this.#client, this.#settings, consumerGroup, original, { reason, attempts });
      taken.acknowledge();
    };
    return {
      message: { id, key, body, properties, bornWallMs, record },
      queue,
      entryId: String(offset ?? taken.record.offset),
      earlierAttempts: 0,
      lane: String(queue),
      isLost: taken.isLost,
      acknowledge: taken.acknowledge,
      putAside,
    };
  }
}

export async function openKafkaSource(
  place: SourcePlace,
  options: ExternalOptions,
  reader: SourceReader,
): ReturnType<OpenSource> {
  const library = await loadKafka();
  return library.ok ? accepted(new KafkaSource(library.value, place, options, reader)) : library;
}
