/**
 * Sends a replay's messages to a topic. A message waits for the acknowledgement of its key's previous message, because a retry
 * could otherwise overtake it. For the same reason, the first failure ends the replay.
 */
import type { RouteAnswer } from '../../contract/routes.ts';
import { pause } from '../../sdk/limits.ts';
import type { Producer } from '../../sdk/producer.ts';
import type { OutgoingMessage } from '../../sdk/stream-message.ts';
import { ArchiveError } from '../archive-error.ts';
import type { ArchivedMessage } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { outgoingOf } from './outgoing.ts';

const { messagesInFlight, bytesInFlight, burstMs } = ARCHIVE_LIMITS.replay;

type SenderSettings = {
  readonly producer: Pick<Producer, 'send'>;
  readonly route: RouteAnswer;
  readonly perSecond: number;
  readonly stop: AbortSignal;
};

export type Sender = {
  readonly acknowledged: number;
  /** The number of messages that may or may not have been written. */
  readonly unknown: number;
  /** Why the replay has failed, if it has. */
  readonly failure: string | null;
  /** Resolves when every send that it has begun has ended, also after a failure or a stop. */
  run(messages: AsyncIterable<ArchivedMessage>): Promise<void>;
};

export class TopicSender implements Sender {
  acknowledged = 0;
  unknown = 0;
  failure: string | null = null;
  readonly #settings: SenderSettings;
  /** The sends that have not ended, oldest first. */
  readonly #inFlight = new Set<Promise<void>>();
  readonly #lastOfKey = new Map<string | undefined, Promise<void>>();
  #bytes = 0;
  #nextSendMs = performance.now();

  constructor(settings: SenderSettings) {
    this.#settings = settings;
  }

  async run(messages: AsyncIterable<ArchivedMessage>): Promise<void> {
    const { route, perSecond, stop } = this.#settings;
    // With at most a second's messages in flight, none times out while it waits for the topic's rate limit.
    const window = Math.min(messagesInFlight, Math.ceil(perSecond));
    try {
      for await (const archived of messages) {
        while (this.#inFlight.size >= window || this.#bytes >= bytesInFlight) {
          const [oldest] = this.#inFlight;
          await oldest;
        }
        if (this.#isOver()) break;
        const outgoing = outgoingOf(archived, route);
        if (outgoing.ok) this.#begin(outgoing.value);
      }
    } catch (error) {
      if (error instanceof ArchiveError) this.failure ??= error.message;
      else if (error !== stop.reason) throw error;
    }
    await Promise.all(this.#inFlight);
  }

  #isOver(): boolean {
    return this.failure !== null || this.#settings.stop.aborted;
  }

  #begin(message: OutgoingMessage<Buffer>): void {
    const { key, body } = message;
    const send = this.#sendAfter(this.#lastOfKey.get(key), message).then(() => {
      this.#inFlight.delete(send);
      this.#bytes -= body.length;
      if (this.#lastOfKey.get(key) === send) this.#lastOfKey.delete(key);
    });
    this.#inFlight.add(send);
    this.#bytes += body.length;
    if (key !== undefined) this.#lastOfKey.set(key, send);
  }

  async #sendAfter(previous: Promise<void> | undefined, message: OutgoingMessage<Buffer>): Promise<void> {
    const { producer, route, perSecond } = this.#settings;
    await previous;
    const nowMs = performance.now();
    const dueMs = Math.max(this.#nextSendMs, nowMs - burstMs);
    this.#nextSendMs = dueMs + 1_000 / perSecond;
    if (dueMs > nowMs) await pause(dueMs - nowMs);
    if (this.#isOver()) return;
    const outcome = await producer.send(route.topic, message);
    if (outcome.kind === 'acknowledged') this.acknowledged += 1;
    else if (outcome.kind === 'refused')
      this.failure ??= `Message ${outcome.id} was refused (${outcome.code}). ${outcome.message}`;
    else {
      this.unknown += 1;
      this.failure ??= `Message ${outcome.id} was not acknowledged: ${outcome.detail}`;
    }
  }
}
