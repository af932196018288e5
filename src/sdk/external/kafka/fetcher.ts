/**
 * Reads the partitions that a member has in one generation. One fetch is under way at each leader, so a leader that is
 * down delays only its own partitions. Kafka keeps one committed offset for each partition, which must never move past
 * an unacknowledged record.
 */

import { counted } from '../../../core/primitives/figure-text.ts';
import { pauseMs } from '../../../core/primitives/instant.ts';
import { groupBy } from '../../../core/primitives/lists.ts';
import { BatchTooLargeError } from '../../../governance/brokers/kafka/client/batches.ts';
import type { Offsets } from '../../../governance/brokers/kafka/client/coordinators.ts';
import {
  isKafkaError,
  type KafkaClient,
  orThrow,
  type Partition,
} from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { fetchRecords, listOffsets } from '../../../governance/brokers/kafka/client/partitions.ts';
import type { StoredRecord } from '../../../governance/brokers/kafka/client/records.ts';
import { KAFKA_LIMITS } from './settings.ts';

type Cursor = {
  place: Partition;
  committed: number | null;
  /** The offset of the next fetch. Null if the group has none yet, and begins at the oldest record. */
  next: number | null;
  /** The records that were fetched and not yet taken, newest first. */
  buffered: StoredRecord[];
  /** The offsets of the records that were taken but are not acknowledged yet, oldest first. */
  pending: Set<number>;
  /** Whether the last fetch ended before the partition did. */
  isBehind: boolean;
  isFetching: boolean;
  failures: number;
  retryAtMs: number;
};

export type TakenRecord = {
  readonly partition: number;
  readonly record: StoredRecord;
  acknowledge(): void;
  isLost(): boolean;
};

/** Gets offsets of a partition that hold no message: transaction markers, aborted records, and what compaction has removed. */
export type OnOffsetsPassed = (partition: number, from: number, until: number) => void;

type Listener = {
  onRecords(): void;
  onFailure(error: unknown, failures: number): void;
  onGap(message: string): void;
  onPassed?: OnOffsetsPassed | undefined;
};

export class Fetcher {
  readonly #client: KafkaClient;
  readonly #listener: Listener;
  /** The partitions in round-robin order: after a record is taken from a partition, its cursor moves to the end. */
  readonly #cursors: Set<Cursor>;
  #isStopped = false;

  constructor(client: KafkaClient, assigned: readonly Partition[], offsets: Offsets, listener: Listener) {
    this.#client = client;
    this.#listener = listener;
    this.#cursors = new Set(
      assigned.map((place): Cursor => {
        const committed = offsets.get(place.partition) ?? null;
        return {
          place,
          committed,
          next: committed,
          buffered: [],
          pending: new Set(),
          isBehind: false,
          isFetching: false,
          failures: 0,
          retryAtMs: 0,
        };
      }),
    );
  }

  readonly isStopped = (): boolean => this.#isStopped;

  stop(): void {
    this.#isStopped = true;
  }

  partitions(): number[] {
    return [...this.#cursors].map(({ place }) => place.partition).sort((one, other) => one - other);
  }

  hasBacklog(): boolean {
    return [...this.#cursors].some(
      ({ buffered, isBehind, failures }) => buffered.length > 0 || (isBehind && failures === 0),
    );
  }

  hasFailures(): boolean {
    return [...this.#cursors].some(({ failures }) => failures > 0);
  }

  /**
   * Updates the partitions' leaders from new metadata. If the topic was deleted and created again, the positions are
   * void, and the fetcher stops.
   */
  followLeaders(partitions: readonly Partition[]): void {
    for (const cursor of this.#cursors) {
      const place = partitions[cursor.place.partition];
      if (place?.topicId === cursor.place.topicId) cursor.place = place;
      else {
        this.#cursors.delete(cursor);
        this.stop();
      }
    }
  }

  /**
   * Takes up to `count` records from the partitions in turn, so that the handlers of an ordered topic can work on all
   * partitions in parallel.
   */
  take(count: number): TakenRecord[] {
    const taken: TakenRecord[] = [];
    // The loop also visits the cursors that it has moved to the end.
    for (const cursor of this.#isStopped ? [] : this.#cursors) {
      if (taken.length >= count) break;
      const { buffered, pending, place } = cursor;
      const record = buffered.pop();
      if (record === undefined) continue;
      pending.add(record.offset);
      taken.push({
        partition: place.partition,
        record,
        acknowledge: () => pending.delete(record.offset),
        isLost: this.isStopped,
      });
      this.#cursors.delete(cursor);
      this.#cursors.add(cursor);
    }
    this.refill();
    return taken;
  }

  /** Starts a fetch at each leader whose records have all been taken. */
  refill(): void {
    if (this.#isStopped) return;
    for (const led of groupBy(this.#cursors, ({ place }) => place.leader).values()) {
      if (led.some(({ isFetching, buffered }) => isFetching || buffered.length > 0)) continue;
      const due = led.filter(({ retryAtMs }) => retryAtMs <= performance.now());
      if (due.length > 0) void this.#fetch(due);
    }
  }

  /**
   * Commits the offsets that have advanced. An offset also moves past the transaction markers and aborted records after
   * the last message, so that they do not count as a backlog.
   */
  async commitWith(commit: (offsets: Offsets) => Promise<void>): Promise<void> {
    const moved = [...this.#cursors].flatMap((cursor) => {
      const [offset = cursor.buffered.at(-1)?.offset ?? cursor.next] = cursor.pending;
      return offset === null || offset === cursor.committed ? [] : { cursor, offset };
    });
    await commit(new Map(moved.map(({ cursor, offset }) => [cursor.place.partition, offset])));
    for (const { cursor, offset } of moved) cursor.committed = offset;
  }

  async #fetch(cursors: readonly Cursor[]): Promise<void> {
    for (const cursor of cursors) cursor.isFetching = true;
    const wanted = cursors.map(({ place, next }) => ({ ...place, from: next ?? 0 }));
    const outcomes = await fetchRecords(this.#client, wanted, KAFKA_LIMITS.fetch);
    for (const [at, cursor] of cursors.entries()) {
      if (this.#isStopped) return;
      try {
        if (isKafkaError(outcomes[at], 'OFFSET_OUT_OF_RANGE')) await this.#resetToOldest(cursor);
        else {
          const { records, next, isBehind } = orThrow(outcomes[at]);
          this.#reportPassed(cursor, records, next);
          cursor.isBehind = isBehind;
          cursor.buffered = records.reverse();
          cursor.next = next === 0 ? cursor.next : next;
        }
        cursor.failures = 0;
      } catch (error) {
        cursor.failures += 1;
        const waitMs =
          error instanceof BatchTooLargeError
            ? KAFKA_LIMITS.tooLargePauseMs
            : pauseMs(KAFKA_LIMITS.retryPauseMs, cursor.failures);
        cursor.retryAtMs = performance.now() + waitMs;
        this.#listener.onFailure(error, cursor.failures);
      }
    }
    for (const cursor of cursors) cursor.isFetching = false;
    this.#listener.onRecords();
    this.refill();
  }

  #reportPassed({ place, next }: Cursor, records: readonly StoredRecord[], until: number): void {
    const { onPassed } = this.#listener;
    if (onPassed === undefined) return;
    let expected = next ?? 0;
    for (const offset of [...records.map((record) => record.offset), until]) {
      if (offset > expected) onPassed(place.partition, expected, offset);
      expected = offset + 1;
    }
  }

  async #resetToOldest(cursor: Cursor): Promise<void> {
    const { place, next } = cursor;
    const oldest = orThrow((await listOffsets(this.#client, [place], 'earliest'))[0]);
    cursor.next = oldest;
    if (next === null) return;
    // The log was truncated, and new records will reuse its offsets. So forget the pending offsets, which belong to the
    // old records.
    if (next > oldest) cursor.pending = new Set();
    const partition = `partition ${place.partition} of topic ${place.topic}`;
    const gap =
      next < oldest
        ? `Kafka has removed up to ${counted(oldest - next, 'unread message')} from ${partition} (offsets ${next} to ${oldest - 1}).`
        : `The group's offset ${next} is beyond the end of ${partition}, so messages may come again.`;
    this.#listener.onGap(`${gap} The consumer goes on with the oldest message, at offset ${oldest}.`);
  }
}
