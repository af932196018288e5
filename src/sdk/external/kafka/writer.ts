/**
 * Writes one topic to Kafka with `acks=all`. One request is in flight at each leader, and the sends that arrive
 * meanwhile are batched into the next request. A failing partition does not delay the partitions of other leaders.
 */

import { cannotText } from '../../../core/primitives/broker-kinds.ts';
import { groupBy } from '../../../core/primitives/lists.ts';
import {
  isKafkaError,
  KafkaClient,
  type Partition,
} from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { causeOf, loadKafka } from '../../../governance/brokers/kafka/client/library.ts';
import { hashOfKey, produce } from '../../../governance/brokers/kafka/client/partitions.ts';
import { type KafkaRecord, recordOf } from '../../../governance/brokers/kafka/client/records.ts';
import {
  type ExternalAttempt,
  type ExternalMessage,
  type ExternalOptions,
  type ExternalTopicPlace,
  type ExternalWriter,
  refusedAttempt,
} from '../port.ts';
import { KAFKA_LIMITS, settingsOf } from './settings.ts';

type Waiting = {
  readonly record: KafkaRecord;
  readonly bytes: number;
  settle(attempt: ExternalAttempt): void;
};

/** The sends that wait for one partition. `failedMs` is the time at which a write to the partition last failed. */
type Backlog = { place: Partition; readonly waiting: Waiting[]; isSending: boolean; failedMs: number };

/** The errors after which nothing of a batch is stored. `NOT_LEADER_OR_FOLLOWER` is not one: it can follow a stored write. */
const NOT_WRITTEN = [
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_RECORD',
  'NOT_ENOUGH_REPLICAS',
  'LEADER_NOT_AVAILABLE',
  'TOPIC_AUTHORIZATION_FAILED',
];

function takeBatch(waiting: Waiting[], maxBytes: number): Waiting[] {
  let bytes = 0;
  const end = waiting.findIndex((one, at) => {
    bytes += one.bytes;
    return at > 0 && bytes > maxBytes;
  });
  return waiting.splice(0, end < 0 ? waiting.length : end);
}

export class KafkaWriter implements ExternalWriter {
  readonly #place: ExternalTopicPlace;
  readonly #settings: ReturnType<typeof settingsOf>;
  /** The sends that have no partition yet. While there are any, `#route` is under way. */
  readonly #unrouted: Waiting[] = [];
  readonly #backlogs: Backlog[] = [];
  #client: KafkaClient | null = null;
  #partitionCount = 0;
  #metadataMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  #turn = 0;

  constructor(place: ExternalTopicPlace, options: ExternalOptions) {
    this.#place = place;
    this.#settings = settingsOf(options);
  }

  write(messages: readonly ExternalMessage[]): Promise<ExternalAttempt>[] {
    return messages.map(async (message): Promise<ExternalAttempt> => {
      if (message.delayMs > 0) {
        const why = `Topic ${this.#place.topic}: ${cannotText('kafka', 'delay')}`;
        return refusedAttempt({ code: 'invalidMessage', message: why, field: 'delayMs' }, false);
      }
      if (this.#unrouted.length === 0) setImmediate(() => void this.#route().then(() => this.#sendNext()));
      const bytes =
        message.body.length + JSON.stringify(message.properties).length + KAFKA_LIMITS.recordBytes;
      return new Promise((settle) => this.#unrouted.push({ record: recordOf(message), bytes, settle }));
    });
  }

  /** Closes the client once the sends that were already accepted have been written. */
  close(): void {
    this.#isClosed = true;
    this.#sendNext();
  }

  async #route(): Promise<void> {
    const library = await loadKafka();
    if (!library.ok) {
      for (const { settle } of this.#unrouted.splice(0)) settle(refusedAttempt(library.refusal, false));
      return;
    }
    this.#client ??= new KafkaClient(library.value, this.#place.cluster.addresses, this.#settings);
    try {
      if (performance.now() - this.#metadataMs > KAFKA_LIMITS.metadataMs)
        await this.#readMetadata(this.#client);
    } catch (error) {
      for (const { settle } of this.#unrouted.splice(0)) settle(this.#unsent(error));
    }
    const all = this.#backlogs.slice(0, this.#partitionCount);
    const healthy = all.filter(
      ({ place, failedMs }) =>
        place.leader !== null && performance.now() - failedMs > KAFKA_LIMITS.metadataMs,
    );
    for (const send of this.#unrouted.splice(0)) {
      const { key } = send.record;
      const choices = key === null && healthy.length > 0 ? healthy : all;
      this.#turn += 1;
      // The hash of Kafka's Java client, so that its producers and ours agree on a key's partition.
      const number = key === null ? this.#turn : hashOfKey(library.value, key);
      choices[number % choices.length]?.waiting.push(send);
    }
  }

  async #readMetadata(client: KafkaClient): Promise<void> {
    const partitions = await client.partitionsOf(this.#place.topic);
    if (partitions.length === 0) throw new Error(`Topic ${this.#place.topic} has no partitions yet.`);
    for (const place of partitions) {
      const backlog = this.#backlogs[place.partition];
      if (backlog !== undefined) backlog.place = place;
      else this.#backlogs.push({ place, waiting: [], isSending: false, failedMs: Number.NEGATIVE_INFINITY });
    }
    this.#partitionCount = partitions.length;
    this.#metadataMs = performance.now();
  }

  #sendNext(): void {
    const client = this.#client;
    if (client === null) return;
    const active = this.#backlogs.filter(({ waiting, isSending }) => isSending || waiting.length > 0);
    for (const [leader, led] of groupBy(active, ({ place }) => place.leader))
      if (!led.some(({ isSending }) => isSending)) void this.#send(client, leader, led);
    if (this.#isClosed && active.length + this.#unrouted.length === 0) client.close();
  }

  async #send(client: KafkaClient, leader: string | null, led: readonly Backlog[]): Promise<void> {
    const batches = led.map((backlog) => {
      backlog.isSending = true;
      const sends = takeBatch(backlog.waiting, KAFKA_LIMITS.batchBytes / led.length);
      return { ...backlog.place, backlog, sends, records: sends.map(({ record }) => record) };
    });
    // Connect before sending, so that a write that was never sent can be distinguished from a write whose outcome is
    // unknown.
    const unreached =
      leader === null
        ? null
        : await client.connect({ address: leader }).then(
            () => null,
            (error: unknown) => this.#unsent(error),
          );
    const outcomes = unreached === null ? await produce(client, batches, this.#settings) : [];
    for (const [at, { backlog, sends, partition: queue }] of batches.entries()) {
      backlog.isSending = false;
      const outcome = outcomes[at];
      if (typeof outcome !== 'number') this.#fail(backlog, sends, unreached ?? this.#attemptAfter(outcome));
      else
        for (const [nth, { settle }] of sends.entries())
          settle({ kind: 'acknowledged', queue, entryId: String(outcome + nth) });
    }
    this.#sendNext();
  }

  /**
   * Fails these sends, and also all that wait for the same partition, which would otherwise be written out of order.
   */
  #fail(backlog: Backlog, sends: readonly Waiting[], failure: ExternalAttempt): void {
    backlog.failedMs = performance.now();
    this.#metadataMs = Number.NEGATIVE_INFINITY;
    const later =
      failure.kind === 'refused' ? failure : this.#unsent('An earlier write to the partition has failed.');
    for (const { settle } of sends) settle(failure);
    for (const { settle } of backlog.waiting.splice(0)) settle(later);
  }

  #attemptAfter(error: unknown): ExternalAttempt {
    const message = this.#textOf(error);
    return isKafkaError(error, ...NOT_WRITTEN)
      ? refusedAttempt({ code: 'brokerRefused', message }, true)
      : { kind: 'unknown', detail: message };
  }

  #unsent(error: unknown): ExternalAttempt {
    return refusedAttempt({ code: 'brokerUnreachable', message: this.#textOf(error) }, true);
  }

  #textOf(error: unknown): string {
    return `Kafka cluster ${this.#place.cluster.name}: ${causeOf(error)}`;
  }
}
