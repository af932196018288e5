/** Records and reports the messages that leave a queue unhandled: dead letters, trimmed entries, and a deleted Stream. */
import { commandLine } from '../../core/primitives/command-line.ts';
import { counted } from '../../core/primitives/figure-text.ts';
import { deadLettersKey, missedByConsumersNote } from '../../core/streams/keys.ts';
import type { Queue } from '../../core/streams/session-messages.ts';
import type { EndedClaim, QueueHold, QueueStore } from './queue-store.ts';
import type { FailedJob, MemberContext } from './queue-work.ts';

type StoreHold = QueueHold & { readonly store: QueueStore };

export const nameOf = ({ queue, topic, group }: Queue): string =>
  `queue ${queue} of topic ${topic} on ${group}`;

export class QueueReports {
  readonly #place: Queue;
  readonly #context: MemberContext;

  constructor(place: Queue, context: MemberContext) {
    this.#place = place;
    this.#context = context;
  }

  /** Moves the message to the dead letters. Returns false if the entry is still pending. */
  async putAside(hold: StoreHold, job: FailedJob): Promise<boolean> {
    const { settings, meter, tell } = this.#context;
    const { topic, queue, group } = this.#place;
    const { entryId, attempt: attempts } = job;
    const { reason } = job.outcome;
    const key = deadLettersKey(settings.cluster, topic, settings.consumerGroup);
    const answer = await hold.store.putAside(hold, { key, entryId, queue, attempts, reason });
    if (answer === 'trimmed') this.tellTrimmed(1);
    else if (answer === 'putAside') {
      meter.count('deadLetters');
      settings.onEvent({ type: 'deadLetter', id: job.message.id, ...this.#place, attempts, reason });
    } else if (answer === 'full') {
      const message = `The dead letters of ${settings.consumerGroup} for topic ${topic} on ${group} are full, so message ${job.message.id} is tried again. Make room with \`pollux topic dead-letters resend\` or \`drop\`.`;
      tell({ code: 'limitReached', message });
    }
    return answer !== 'full' && answer !== 'unable';
  }

  /** The leader misses a Stream that is filled and deleted between two of its rounds, so it is told too. */
  async reportDeletion(hold: StoreHold, since: EndedClaim): Promise<void> {
    const { settings, tell } = this.#context;
    const note = missedByConsumersNote(settings.cluster, this.#place.topic);
    if (!(await hold.store.noteDeletion(hold, since, note))) return;
    const lost = since.unhandled === 0 ? 'any messages' : `at least ${counted(since.unhandled, 'message')}`;
    tell({
      code: 'messagesTrimmed',
      topic: this.#place.topic,
      message: `The Stream of ${nameOf(this.#place)} was deleted, with ${lost} that ${settings.consumerGroup} had not handled. Look for a FLUSHALL, FLUSHDB or DEL by another client, and for evicted_keys in the master's INFO. Reading goes on with new messages.`,
    });
  }

  tellTrimmed(count: number): void {
    if (count === 0) return;
    const backlog = commandLine('topic retention', [this.#place.topic], {
      cluster: this.#context.settings.cluster,
    });
    this.#context.tell({
      code: 'messagesTrimmed',
      topic: this.#place.topic,
      message: `${count === 1 ? '1 message was' : `${count} messages were`} removed from ${nameOf(this.#place)} before ${this.#context.settings.consumerGroup} had handled all. Reading goes on. \`${backlog}\` shows whether a retention limit has dropped any.`,
    });
  }
}
