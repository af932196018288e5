/**
 * The dead letters of a consumer group on RocketMQ, with the operations that those of Streams have. A letter's id is
 * `SET:STORED-OFFSET`. Brokers keep a letter that was resent or dropped, so the replicated state lists those.
 */

import { groupName } from '../../../../core/primitives/identifiers.ts';
import { byText } from '../../../../core/primitives/lists.ts';
import { SEARCH_LIMITS } from '../../../../core/primitives/message-life.ts';
import { nextOutside, type OffsetSet } from '../../../../core/primitives/offset-sets.ts';
import { accepted, type Refusal, type Result, refused } from '../../../../core/primitives/refusal.ts';
import type { Command } from '../../../../core/state/command.ts';
import type { SettledLetters } from '../../../../core/state/rocketmq/broker-set-state.ts';
import { DEAD_LETTER_PREFIX } from '../../../../core/state/rocketmq/topic-queries.ts';
import { withSettled } from '../../../../core/state/settled-offsets.ts';
import type { TopicPlace } from '../../../../core/state/topic-view.ts';
import type { StoredMessage } from '../../../../rocketmq/wire/messages/stored.ts';
import type {
  DeadLetter,
  DeadLetterPage,
  DeadLetterQuery,
  SettleAction,
} from '../../../topics/messages/dead-letters.ts';
import { partsOfId } from '../../../topics/messages/dead-letters.ts';
import { idBefore, longScanProblem, refuseUnknownLetter, settleByPlace } from '../../dead-letters.ts';
import type { BrokerHost } from '../../host.ts';
import type { Subscription } from '../../port.ts';
import { readExtents } from '../requests.ts';
import {
  bodyOf,
  hasFailedIn,
  idOf,
  keyOf,
  openLetters,
  propertiesText,
  readQueue,
  settledOffsets,
} from '../stored-messages.ts';
import { type AtSet, atSet } from './at-set.ts';
import { retryTopicOf, sendAgain } from './resend.ts';

/**
 * The maximum number of dead letters that one request reads on each broker set. A group has one dead-letter queue for
 * all its topics, so most of them may belong to other topics.
 */
const LETTERS_READ = 2_000;

type Queue = AtSet & {
  readonly minOffset: number;
  readonly maxOffset: number;
  readonly record: SettledLetters | undefined;
  readonly settled: OffsetSet;
};

const offsetOf = (id: string): number => Number(id.slice(id.lastIndexOf('-') + 1));

function letterOf(set: string, message: StoredMessage, isWhole = false): DeadLetter {
  return {
    id: `${set}:${message.storedWallMs}-${message.queueOffset}`,
    deadWallMs: message.storedWallMs,
    queue: message.queue,
    attempts: message.reconsumeTimes,
    reason: 'RocketMQ records no reason',
    member: 'an unknown member',
    messageId: idOf(message),
    key: keyOf(message),
    properties: propertiesText(message),
    bodyBytes: bodyOf(message, true).length,
    bodyBase64: bodyOf(message, isWhole).toString('base64'),
  };
}

/** The command that records these letters as settled, or the refusal that it would get for lack of room. */
function settlingCommandOf(
  { place, record, settled, minOffset }: Queue,
  consumerGroup: string,
  letters: readonly StoredMessage[],
): Result<Command> {
  const added = { offsets: letters.map(({ queueOffset }) => queueOffset), oldest: minOffset };
  const united = withSettled(settled, added);
  if (!united.ok) return united;
  const lastOffset = Math.max(...added.offsets);
  return accepted({
    type: 'rocketmqTopic.addSettled',
    set: groupName(place.group),
    consumerGroup,
    ...added,
    lastStoredWallMs: letters.find(({ queueOffset }) => queueOffset === lastOffset)?.storedWallMs ?? 0,
    voidWallMs: record === undefined || settled === record ? null : record.lastStoredWallMs,
  });
}

export class RocketmqLetters {
  readonly #ports: BrokerHost;
  readonly #of: Subscription;
  readonly #deadTopic: string;

  constructor(ports: BrokerHost, of: Subscription) {
    this.#ports = ports;
    this.#of = of;
    this.#deadTopic = DEAD_LETTER_PREFIX + of.consumerGroup;
  }

  /**
   * Lists one page of dead letters, sorted by broker set, and within a set oldest first. `total` also counts the
   * group's dead letters of other topics.
   */
  async list({ after, limit }: DeadLetterQuery): Promise<Result<DeadLetterPage>> {
    const letters: DeadLetter[] = [];
    const problems: Refusal[] = [];
    const afterSet = after === undefined ? '' : partsOfId(after).group;
    let total = 0;
    let stoppedAfter: string | null = null;
    for (const place of this.#of.places.toSorted(byText(({ group }) => group))) {
      const set = place.group;
      const read: Result<number | null> = await this.#atQueue(place, (queue) => {
        total += openLetters(queue, queue.settled);
        const from = set < afterSet ? queue.maxOffset : set === afterSet ? offsetOf(after ?? '') + 1 : 0;
        return this.#read(queue, from, stoppedAfter === null ? limit + 1 : 0, letters);
      });
      if (!read.ok) problems.push(read.refusal);
      else if (read.value !== null) {
        stoppedAfter = idBefore(set, read.value);
        problems.push(longScanProblem(set, stoppedAfter));
      }
    }
    const next = letters.length > limit ? (letters[limit - 1]?.id ?? null) : stoppedAfter;
    return accepted({ deadLetters: letters.slice(0, limit), total, next, problems });
  }

  get(id: string): Promise<Result<DeadLetter>> {
    return this.#atQueueOf(id, async (queue) => {
      const found = await this.#find(queue, id);
      return found.ok ? accepted(letterOf(queue.place.group, found.value, true)) : found;
    });
  }

  settle(action: SettleAction, ids: readonly string[]): Promise<Result<{ count: number }>> {
    return settleByPlace(ids, (idsAtSet) =>
      this.#atQueueOf(idsAtSet[0] ?? '', (queue) => this.#settleAt(queue, action, idsAtSet)),
    );
  }

  /** Sends first and records afterwards, so that a failure may repeat a message but loses none. */
  async #settleAt(queue: Queue, action: SettleAction, ids: readonly string[]): Promise<Result<unknown>> {
    const { consumerGroup } = this.#of;
    const letters: StoredMessage[] = [];
    for (const id of ids) {
      const found = await this.#find(queue, id);
      if (!found.ok) return found;
      letters.push(found.value);
    }
    const command = settlingCommandOf(queue, consumerGroup, letters);
    if (!command.ok) return command;
    const again = 'Letters that were sent before this are still listed, and would be sent twice.';
    if (action === 'resend') {
      const retryTopic = await retryTopicOf(queue, consumerGroup);
      if (!retryTopic.ok) return retryTopic;
      for (const letter of letters) {
        const sent = await sendAgain(queue, letter, consumerGroup, retryTopic.value);
        if (sent.ok) continue;
        const isRefusedWhole = letter === letters[0] && sent.refusal.code === 'invalidRequest';
        return isRefusedWhole ? sent : refused('timedOut', `${sent.refusal.message} ${again}`);
      }
    }
    const noted = await this.#ports.node.propose(command.value);
    return noted.ok || action === 'drop' ? noted : refused('timedOut', `${noted.refusal.message} ${again}`);
  }

  /**
   * Reads dead letters from offset `from`, and appends them to `letters` until that list has at least `wanted` entries.
   * If `LETTERS_READ` ends the reading first, it returns the offset from which to continue.
   */
  async #read(
    { broker, place, settled, minOffset, maxOffset }: Queue,
    from: number,
    wanted: number,
    letters: DeadLetter[],
  ): Promise<Result<number | null>> {
    let offset = nextOutside(settled, Math.max(from, minOffset));
    for (let read = 0; offset < maxOffset && letters.length < wanted; read += SEARCH_LIMITS.rocketmqBatch) {
      if (read >= LETTERS_READ) return accepted(offset);
      const count = Math.min(SEARCH_LIMITS.rocketmqBatch, maxOffset - offset);
      const batch = await readQueue(broker, this.#deadTopic, 0, offset, count);
      if (!batch.ok) return batch;
      letters.push(
        ...batch.value.filter((one) => this.#isOpen(settled, one)).map((one) => letterOf(place.group, one)),
      );
      offset = nextOutside(settled, offset + count);
    }
    return accepted(null);
  }

  #isOpen(settled: OffsetSet, letter: StoredMessage): boolean {
    const { topic, consumerGroup } = this.#of;
    const { queueOffset } = letter;
    return hasFailedIn(topic, consumerGroup, letter) && nextOutside(settled, queueOffset) === queueOffset;
  }

  async #find(
    { broker, place, settled, minOffset, maxOffset }: Queue,
    id: string,
  ): Promise<Result<StoredMessage>> {
    const offset = offsetOf(id);
    const read =
      offset >= minOffset && offset < maxOffset
        ? await readQueue(broker, this.#deadTopic, 0, offset, 1)
        : accepted([]);
    if (!read.ok) return read;
    const letter = read.value.find(
      (one) => id === `${place.group}:${one.storedWallMs}-${one.queueOffset}` && this.#isOpen(settled, one),
    );
    return letter === undefined ? refuseUnknownLetter(this.#of, id) : accepted(letter);
  }

  /**
   * Runs `work` at the dead-letter queue of the broker set that the id names. A failed message stays on the set from
   * which it was read.
   */
  async #atQueueOf<Value>(
    id: string,
    work: (queue: Queue) => Promise<Result<Value>>,
  ): Promise<Result<Value>> {
    const place = this.#of.places.find(({ group }) => group === partsOfId(id).group);
    return place === undefined ? refuseUnknownLetter(this.#of, id) : this.#atQueue(place, work);
  }

  #atQueue<Value>(place: TopicPlace, work: (queue: Queue) => Promise<Result<Value>>): Promise<Result<Value>> {
    const { consumerGroup } = this.#of;
    return atSet(this.#ports, place, async (at) => {
      const extents = await readExtents(at.broker, this.#deadTopic);
      if (!extents.ok) return extents;
      const extent = extents.value.get(0) ?? { minOffset: 0, maxOffset: 0 };
      const record = at.facts.settled.find((one) => one.consumerGroup === consumerGroup);
      const settled = await settledOffsets(at.broker, record, extent);
      return settled.ok ? work({ ...at, ...extent, record, settled: settled.value }) : settled;
    });
  }
}
