/**
 * Sends a replay's messages to one consumer group, through the nodes, which alone may write where a resend goes. One
 * request follows another, so each key's messages stay in order.
 */
import type { AnswerOf, BodyInputOf } from '../../contract/endpoints.ts';
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';
import type { AdminAnswer, AdminFailure } from '../../sdk/admin-client.ts';
import { pause } from '../../sdk/limits.ts';
import { ArchiveError } from '../archive-error.ts';
import type { ArchivedMessage } from '../format/rows.ts';
import { ARCHIVE_LIMITS } from '../limits.ts';
import { type GroupMessage, groupMessageOf, jsonBytesOf } from './outgoing.ts';
import type { Sender } from './sender.ts';

const { requestBytes, sendTimeoutMs, retryPauseMs, unconfirmedRequests } = ARCHIVE_LIMITS.replay;

/** The refusals that a failover, an upgrade or a busy node causes for a while. */
const PASSING = new Set([
  'noLeader',
  'notActive',
  'noWritableGroup',
  'brokerUnreachable',
  'overloaded',
  'rateLimited',
  'timedOut',
  'upgradeUnfinished',
]);

const mayPass = (failure: AdminFailure): boolean =>
  failure.kind !== 'refused' || PASSING.has(failure.refusal.code);

const mayBeStored = (failure: AdminFailure): boolean =>
  failure.kind === 'outcomeUnknown' || (failure.kind === 'refused' && failure.refusal.code === 'timedOut');

type GroupSenderSettings = {
  request(body: BodyInputOf<'messageReplay'>): Promise<AdminAnswer<AnswerOf<'messageReplay'>>>;
  describe(failure: AdminFailure): string;
  readonly perSecond: number;
  readonly stop: AbortSignal;
};

export class GroupSender implements Sender {
  acknowledged = 0;
  unknown = 0;
  failure: string | null = null;
  readonly #settings: GroupSenderSettings;

  constructor(settings: GroupSenderSettings) {
    this.#settings = settings;
  }

  async run(messages: AsyncIterable<ArchivedMessage>): Promise<void> {
    const { perSecond, stop } = this.#settings;
    let dueMs = performance.now();
    try {
      for await (const batch of this.#batchesOf(messages)) {
        await pause(Math.max(0, dueMs - performance.now()), stop);
        dueMs = performance.now() + (1_000 * batch.length) / perSecond;
        if (stop.aborted || !(await this.#send(batch))) return;
      }
    } catch (error) {
      if (error instanceof ArchiveError) this.failure = error.message;
      else if (error !== stop.reason) throw error;
    }
  }

  async *#batchesOf(messages: AsyncIterable<ArchivedMessage>): AsyncGenerator<GroupMessage[], void> {
    const most = Math.min(SEARCH_LIMITS.sentPerRequest, Math.ceil(this.#settings.perSecond));
    let batch: GroupMessage[] = [];
    let batchBytes = 0;
    for await (const archived of messages) {
      const message = groupMessageOf(archived);
      if (!message.ok) continue;
      const bytes = jsonBytesOf(message.value);
      if (batch.length >= most || batchBytes + bytes > requestBytes) {
        yield batch;
        batch = [];
        batchBytes = 0;
      }
      batch.push(message.value);
      batchBytes += bytes;
    }
    if (batch.length > 0) yield batch;
  }

  /** Repeats a request like a producer, which may store its messages twice. Returns whether they are acknowledged. */
  async #send(batch: GroupMessage[]): Promise<boolean> {
    const { request, describe, stop } = this.#settings;
    const endMs = performance.now() + sendTimeoutMs;
    let unconfirmed = 0;
    for (let messages = batch; messages.length > 0; ) {
      const answer = await request({ messages });
      if (answer.ok) {
        const stored = new Set(answer.value.stored);
        this.acknowledged += stored.size;
        messages = messages.filter((_, index) => !stored.has(index));
        // The node does not say whether the write at which it has stopped was refused, or only not confirmed.
        this.unknown = messages.length;
        if (stored.size > 0) continue;
        this.failure = 'The node has stored none of the messages.';
        return false;
      }
      if (mayBeStored(answer.failure)) {
        this.unknown = messages.length;
        unconfirmed += 1;
      }
      if (!mayPass(answer.failure) || unconfirmed >= unconfirmedRequests || performance.now() >= endMs) {
        this.failure = describe(answer.failure);
        return false;
      }
      await pause(retryPauseMs, stop);
      if (stop.aborted) return false;
    }
    return true;
  }
}
