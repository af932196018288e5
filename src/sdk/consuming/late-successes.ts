/**
 * Acknowledges messages whose handlers succeeded after the queue was lost or the attempt timed out. The member may
 * have no other connection to that master, so this opens a short-lived one. It tries only once, because a failure
 * merely means that the message is delivered again.
 */
import { ownerKey } from '../../core/streams/keys.ts';
import { ACKNOWLEDGE_LATE } from '../../core/streams/ownership-scripts.ts';
import { CONSUMER_LIMITS } from './limits.ts';
import { openMaster, type RoutedMaster } from './master-access.ts';
import type { HandlerJob, MemberContext } from './queue-work.ts';
import type { TimedLink, Words } from './waiting.ts';

export class LateSuccesses {
  readonly #context: MemberContext;
  readonly #calls: { readonly keys: Words; readonly values: Words }[] = [];
  #link: TimedLink | null = null;
  #state: 'idle' | 'sending' | 'closed' = 'idle';

  constructor(context: MemberContext) {
    this.#context = context;
  }

  add(master: RoutedMaster, stream: string, isOrdered: boolean, jobs: readonly HandlerJob[]): void {
    if (this.#state === 'closed') return;
    const { consumerGroup } = this.#context.settings;
    const { idsPerCall, lateCalls } = CONSUMER_LIMITS;
    for (let at = 0; at < jobs.length && this.#calls.length < lateCalls; at += idsPerCall) {
      const messages = jobs
        .slice(at, at + idsPerCall)
        .flatMap(({ entryId, message }) => [entryId, message.id, message.bornWallMs]);
      this.#calls.push({
        keys: [stream, ownerKey(stream, consumerGroup)],
        values: [consumerGroup, '', isOrdered ? 'ordered' : '', ...messages],
      });
    }
    if (this.#state === 'idle') void this.#send(master);
  }

  close(): void {
    this.#state = 'closed';
    this.#calls.length = 0;
    this.#link?.close();
  }

  async #send(master: RoutedMaster): Promise<void> {
    this.#state = 'sending';
    const link = await openMaster(this.#context, master, 'late').catch(() => null);
    this.#link = link;
    while (this.#calls.length > 0)
      await Promise.allSettled(
        this.#calls.splice(0).map(({ keys, values }) => link?.run(ACKNOWLEDGE_LATE, keys, values)),
      );
    link?.close();
    if (this.#state === 'sending') this.#state = 'idle';
  }
}
