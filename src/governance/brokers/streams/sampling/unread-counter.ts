/**
 * Counts long backlogs of Streams. Redis before 7.4 does not replicate the counter behind its own `lag`, so entries are
 * counted. Each count leaves a mark (an entry id, and the number of entries before it), and the next sample counts only
 * the entries that the group has read since. So a backlog that nobody reads costs nothing, however long it is.
 */
import pLimit from 'p-limit';
import { z } from 'zod';
import type { ClockPort } from '../../../../core/node/ports.ts';
import { accepted, type Result } from '../../../../core/primitives/refusal.ts';
import { isLater } from '../../../../core/streams/entry-ids.ts';
import { COUNT_SCRIPT, EXTENT_SCRIPT } from '../../../../core/streams/trimming.ts';
import type { StreamPosition } from '../../../topics/samples.ts';
import { STREAM_LIMITS } from '../limits.ts';
import { entryIdReply, integerReply, type MasterSession, script, wallMsOf } from '../master-session.ts';

type Mark = NonNullable<StreamPosition['mark']>;
type Extent = {
  readonly written: number;
  readonly length: number;
  readonly first: string;
  readonly last: string;
};
export type Unread = { readonly unread: number; readonly mark?: Mark; readonly isEstimate?: true };

const countedReply = z.tuple([integerReply, entryIdReply.nullable(), integerReply]);

/** The number of entries that have been removed from a Stream. */
const trimmedReply = z
  .tuple([integerReply, integerReply], z.unknown())
  .nullable()
  .transform((extent) => (extent === null ? 0 : extent[1] - extent[0]));

const spanMs = (from: string, to: string): number => wallMsOf(to) - wallMsOf(from);

export class UnreadCounter {
  readonly #session: MasterSession;
  readonly #clock: ClockPort;
  readonly #lanes = pLimit(STREAM_LIMITS.countsAtOnce);
  readonly #countingMs: number;
  #untilMs: number | null = null;

  constructor(session: MasterSession, clock: ClockPort, countingMs: number) {
    this.#countingMs = countingMs;
    this.#session = session;
    this.#clock = clock;
  }

  /** `known` is the mark that the previous sample of the same master has left. */
  async count(
    key: string,
    stream: Extent,
    firstUnread: string,
    known: Mark | undefined,
  ): Promise<Result<Unread>> {
    const { written, length, first, last } = stream;
    const oldest = { id: first, before: written - length };
    const isUsable =
      known && known.before >= oldest.before && known.before < written && !isLater(first, known.id);
    const from = isUsable && !isLater(known.id, firstUnread) ? known : oldest;
    const exact = (before: number) =>
      accepted({ unread: written - before, mark: { id: firstUnread, before } });
    if (from.id === firstUnread) return exact(from.before);
    if (spanMs(firstUnread, last) < spanMs(from.id, firstUnread)) {
      const tail = await this.#walk(key, firstUnread, last);
      if (!tail.ok) return tail;
      if (tail.value.next === null) return exact(written - tail.value.count);
    }
    const read = await this.#walk(key, from.id, `(${firstUnread}`);
    if (!read.ok) return read;
    const { count, next } = read.value;
    const id = next ?? firstUnread;
    const trimmed =
      id === from.id ? accepted(0) : await this.#session.ask(script(EXTENT_SCRIPT, [key], []), trimmedReply);
    if (!trimmed.ok) return trimmed;
    // Trimming may have removed entries before they were counted. Such a count is only an estimate, and leaves no mark
    // for the next sample.
    const isSound = trimmed.value <= from.before;
    const before = Math.min(written, Math.max(from.before + count, trimmed.value));
    if (next === null && isSound) return exact(before);
    // The entries that were not counted are assumed to be spread evenly over time.
    const unread = Math.round(
      ((written - before) * (spanMs(firstUnread, last) + 1)) / (spanMs(id, last) + 1),
    );
    return accepted({ unread, isEstimate: true, ...(isSound && { mark: { id, before } }) });
  }

  /** Counts entries until `to` or until the sample's time is up. `next` is the first entry that was not counted. */
  async #walk(key: string, from: string, to: string) {
    let walked: { count: number; next: string | null } = { count: 0, next: from };
    while (walked.next !== null) {
      const command = script(COUNT_SCRIPT, [key], [walked.next, to]);
      const page = await this.#lanes(() =>
        this.#hasTime() ? this.#session.ask(command, countedReply) : null,
      );
      if (page === null) break;
      if (!page.ok) return page;
      const [count, next] = page.value;
      walked = { count: walked.count + count, next };
    }
    return accepted(walked);
  }

  #hasTime(): boolean {
    const nowMs = this.#clock.now().monotonicMs;
    this.#untilMs ??= nowMs + this.#countingMs;
    return nowMs < this.#untilMs;
  }
}
