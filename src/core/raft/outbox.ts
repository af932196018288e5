/**
 * Outgoing messages, in two queues. Messages that depend on no persisted state are sent at once. Votes, vote requests
 * and replies to appends are sent only after the current batch is on disk.
 */
import type { NodeName } from '../primitives/identifiers.ts';
import type { RaftEnvelope, RaftMessage } from './types.ts';

export class Outbox {
  #now: RaftEnvelope[] = [];
  #afterPersist: RaftEnvelope[] = [];

  get isEmpty(): boolean {
    return this.#now.length === 0 && this.#afterPersist.length === 0;
  }

  sendNow(to: NodeName, message: RaftMessage): void {
    this.#now.push({ to, message });
  }

  /**
   * Queues a message until the batch is on disk. A reply to an append replaces the previous reply in the queue if it
   * acknowledges at least as much.
   */
  sendAfterPersist(to: NodeName, message: RaftMessage): void {
    const last = this.#afterPersist.at(-1);
    if (last !== undefined && last.to === to && supersedes(message, last.message))
      this.#afterPersist.length -= 1;
    this.#afterPersist.push({ to, message });
  }

  takeNow(): RaftEnvelope[] {
    const messages = this.#now;
    this.#now = [];
    return messages;
  }

  takeAfterPersist(): RaftEnvelope[] {
    const messages = this.#afterPersist;
    this.#afterPersist = [];
    return messages;
  }
}

function supersedes(newer: RaftMessage, older: RaftMessage): boolean {
  return (
    newer.type === 'appendReply' &&
    older.type === 'appendReply' &&
    newer.term === older.term &&
    newer.round >= older.round &&
    newer.outcome.accepted &&
    older.outcome.accepted &&
    newer.outcome.matchIndex >= older.outcome.matchIndex
  );
}
