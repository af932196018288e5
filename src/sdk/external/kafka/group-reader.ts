/**
 * Reads one topic as a member of a Kafka consumer group. A consumer of several topics has one member for each. The
 * reader keeps its membership through failures of brokers, because joining as a new member would cause a rebalance, and
 * deliver the uncommitted messages again.
 */

import { pauseMs } from '../../../core/primitives/instant.ts';
import { BatchTooLargeError } from '../../../governance/brokers/kafka/client/batches.ts';
import { committedOf } from '../../../governance/brokers/kafka/client/coordinators.ts';
import {
  isKafkaError,
  type KafkaClient,
  orThrow,
} from '../../../governance/brokers/kafka/client/kafka-client.ts';
import { isLoginRefusal, type KafkaLibrary } from '../../../governance/brokers/kafka/client/library.ts';
import { pause } from '../../limits.ts';
import { EXTERNAL_LIMITS } from '../port.ts';
import { Fetcher, type OnOffsetsPassed, type TakenRecord } from './fetcher.ts';
import { KafkaMembership, needsRejoin } from './membership.ts';
import { KAFKA_LIMITS } from './settings.ts';

/** Waits for `work`, but no longer than `timeoutMs`, and ignores its failure. */
async function waitAtMost(timeoutMs: number, work: Promise<unknown>): Promise<void> {
  const ended = new AbortController();
  await Promise.race([work.catch(() => undefined), pause(timeoutMs, ended.signal)]);
  ended.abort();
}

/** Whether the error stays until somebody changes a right, a setting or a program. */
const isLasting = (library: KafkaLibrary, error: unknown): boolean =>
  isLoginRefusal(error) ||
  error instanceof library.UnsupportedCompressionError ||
  isKafkaError(
    error,
    'TOPIC_AUTHORIZATION_FAILED',
    'GROUP_AUTHORIZATION_FAILED',
    'INCONSISTENT_GROUP_PROTOCOL',
    'INVALID_SESSION_TIMEOUT',
    'GROUP_MAX_SIZE_REACHED',
    'UNSUPPORTED_VERSION',
  );

export type ReaderListener = {
  /** Called when `take` may have records: after each fetch, and after each heartbeat. */
  onRecords(): void;
  /**
   * Called at once for an error that needs a person to fix it, and for any other error after several failures in a row.
   * The reader keeps retrying in both cases.
   */
  onFailure(error: unknown, isLasting: boolean): void;
  onGap(message: string): void;
  onPassed?: OnOffsetsPassed | undefined;
  /** Resolves when the handlers that are running now have ended. */
  handlersEnded(): Promise<unknown>;
};

type GroupAndTopic = { readonly consumerGroup: string; readonly topic: string };

export class GroupReader {
  readonly #place: GroupAndTopic;
  readonly #listener: ReaderListener;
  readonly #client: KafkaClient;
  readonly #membership: KafkaMembership;
  readonly #closing = new AbortController();
  #fetcher: Fetcher | null = null;
  /** The time at which the last successful heartbeat was sent. */
  #confirmedMs = 0;

  /**
   * The reader needs a client of its own, because its joins and fetches block their connections. Closing the reader
   * closes the client.
   */
  constructor(client: KafkaClient, place: GroupAndTopic, listener: ReaderListener) {
    this.#client = client;
    this.#place = place;
    this.#listener = listener;
    this.#membership = new KafkaMembership(this.#client, place.consumerGroup, place.topic);
    void this.#repeat(KAFKA_LIMITS.commitMs, () => this.#keepMembership());
    void this.#repeat(KAFKA_LIMITS.heartbeatMs / 2, this.#metadataWatch());
  }

  take(count: number): TakenRecord[] {
    // After the session's timeout, the coordinator may have given the partitions to another member.
    if (performance.now() - this.#confirmedMs >= KAFKA_LIMITS.sessionMs) return [];
    return this.#fetcher?.take(count) ?? [];
  }

  hasBacklog(): boolean {
    return this.#fetcher?.hasBacklog() ?? false;
  }

  held(): readonly number[] {
    return this.#fetcher?.partitions() ?? [];
  }

  async close(): Promise<void> {
    this.#closing.abort();
    this.#fetcher?.stop();
    await waitAtMost(
      EXTERNAL_LIMITS.requestTimeoutMs,
      this.#commit().finally(() => this.#membership.leave()),
    );
    this.#client.close();
  }

  async #repeat(intervalMs: number, step: () => Promise<void>): Promise<void> {
    const { signal } = this.#closing;
    for (let failures = 0; !signal.aborted; ) {
      try {
        await step();
        failures = 0;
      } catch (error) {
        failures += 1;
        this.#report(error, failures);
      }
      await pause(failures === 0 ? intervalMs : pauseMs(KAFKA_LIMITS.retryPauseMs, failures), signal);
    }
  }

  async #keepMembership(): Promise<void> {
    try {
      if (this.#fetcher === null || this.#fetcher.isStopped()) await this.#rebalance();
      const nowMs = performance.now();
      if (nowMs - this.#confirmedMs >= KAFKA_LIMITS.heartbeatMs) {
        await this.#membership.heartbeat();
        this.#confirmedMs = nowMs;
        this.#listener.onRecords();
      }
      await this.#commit();
    } catch (error) {
      if (!needsRejoin(error)) throw error;
      this.#fetcher?.stop();
    }
  }

  /**
   * Rejoins the group. Running handlers get time to finish first, so that a partition's next owner neither repeats
   * their messages nor handles later ones before them.
   */
  async #rebalance(): Promise<void> {
    const { topic, consumerGroup } = this.#place;
    if (this.#fetcher !== null) {
      await waitAtMost(KAFKA_LIMITS.handOverMs, this.#listener.handlersEnded());
      await waitAtMost(EXTERNAL_LIMITS.requestTimeoutMs, this.#commit());
      this.#fetcher = null;
    }
    this.#closing.signal.throwIfAborted();
    const numbers = await this.#membership.join();
    const partitions = await this.#client.partitionsOf(topic);
    const offsets = await committedOf(this.#client, consumerGroup, topic);
    this.#closing.signal.throwIfAborted();
    const assigned = numbers.map((number) => orThrow(partitions[number]));
    this.#fetcher = new Fetcher(this.#client, assigned, offsets, {
      onRecords: () => this.#listener.onRecords(),
      onFailure: (error, failures) => this.#report(error, failures),
      onGap: (message) => this.#listener.onGap(message),
      onPassed: this.#listener.onPassed,
    });
    this.#fetcher.refill();
  }

  /**
   * Returns a function that refreshes the metadata, to notice new partition leaders and added partitions. It runs in
   * its own loop, so that it delays no heartbeat.
   */
  #metadataWatch(): () => Promise<void> {
    let readMs = performance.now();
    return async () => {
      const fetcher = this.#fetcher;
      if (
        fetcher === null ||
        (performance.now() - readMs < KAFKA_LIMITS.metadataMs && !fetcher.hasFailures())
      )
        return;
      fetcher.followLeaders(await this.#client.partitionsOf(this.#place.topic));
      fetcher.refill();
      if (await this.#membership.hasUnassignedPartitions()) fetcher.stop();
      readMs = performance.now();
    };
  }

  async #commit(): Promise<void> {
    await this.#fetcher?.commitWith((offsets) => this.#membership.commit(offsets));
  }

  #report(error: unknown, failures: number): void {
    const isRefused = error instanceof BatchTooLargeError || isLasting(this.#client.library, error);
    if ((!isRefused && failures < KAFKA_LIMITS.failuresBeforeReport) || this.#closing.signal.aborted) return;
    this.#listener.onFailure(error, isRefused);
  }
}
