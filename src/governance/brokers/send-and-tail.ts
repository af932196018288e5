/** What `pollux topic send`, `pollux topic tail` and a replay to one consumer group ask of one kind of broker. */
import { SEARCH_LIMITS } from '../../core/primitives/message-life.ts';
import { accepted, type Result, refused } from '../../core/primitives/refusal.ts';
import type { Sent, TailPage } from '../topics/messages/views.ts';

/** Messages that go to one queue together. Without a key, the round-robin counter `turn` chooses the queue. */
export type Batch = {
  readonly messages: readonly { readonly id: string; readonly body: string }[];
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly turn: number;
  readonly by: string;
};
export type BatchStored = Omit<Sent, 'ids'>;

export type ReplayedMessage = {
  readonly id: string;
  readonly key: string | undefined;
  readonly properties: Readonly<Record<string, string>>;
  readonly body: Buffer;
  readonly bornWallMs: number;
};
export type Replay = { readonly messages: readonly ReplayedMessage[]; readonly by: string };

export const refuseUnconfirmed = (why: string): Result<never> =>
  refused('timedOut', `The messages may or may not be stored. ${why}`);

/**
 * `after` gives, for each queue, the position from which to continue. Without `after`, the newest `last` messages of
 * each queue are read.
 */
export type TailOrder = { readonly last: number; readonly after: readonly string[] | undefined };
export type QueueTail = {
  readonly messages: Omit<TailPage['messages'][number], 'group' | 'queue'>[];
  readonly next: string;
  /** Says which messages before `next` were passed over, and why. */
  readonly skipped?: string | undefined;
};

export const countPerQueue = ({ last, after }: TailOrder, queues: number): number =>
  Math.min(
    after === undefined ? last : SEARCH_LIMITS.messagesPerAnswer,
    Math.ceil(SEARCH_LIMITS.tailedPerPlace / queues),
  );

/**
 * Implements `tail` for the kinds of broker whose positions are numeric offsets. `read` gets a range of offsets, and
 * may return only the first part of it.
 */
export async function tailByOffsets(
  order: TailOrder,
  extents: readonly { readonly oldest: number; readonly end: number }[],
  read: (queue: number, from: number, until: number) => Promise<Result<QueueTail>>,
): Promise<Result<QueueTail[]>> {
  const count = countPerQueue(order, extents.length);
  const tails: QueueTail[] = [];
  for (const [queue, { oldest, end }] of extents.entries()) {
    const from = Math.max(
      oldest,
      order.after === undefined ? end - count : Number.parseInt(order.after[queue] ?? '0', 10),
    );
    const tail =
      from < end
        ? await read(queue, from, Math.min(end, from + count))
        : accepted({ messages: [], next: String(end) });
    if (!tail.ok) return tail;
    tails.push(tail.value);
  }
  return accepted(tails);
}
