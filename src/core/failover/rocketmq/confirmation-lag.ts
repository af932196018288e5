/**
 * Finds out from a master's heartbeats whether its messages are confirmed in time. Behind a narrow line a slave stays
 * connected and `confirmOffset` keeps rising, while every send times out.
 */

/**
 * Producers and masters give up on a send after 3 s by default (`sendMsgTimeout`, `slaveTimeout`). The limit is a little
 * lower, so that the jitter of heartbeats does not turn three periods of a second into four.
 */
const CONFIRMED_WITHIN_MS = 2_800;
/**
 * A broker sends each heartbeat to every node, and all these copies arrive within this time. A heartbeat that arrives
 * later is a new one.
 */
export const SAME_HEARTBEAT_MS = 500;

/** The end of the master's log, and the time of the heartbeat that showed it. */
type Mark = { readonly maxOffset: bigint; readonly atMs: number };

/** The master stored the log up to `offset` too long ago. It has had such unconfirmed messages since `sinceMs`. */
type Overdue = { readonly offset: bigint; readonly sinceMs: number };

export class ConfirmationLag {
  /** The unconfirmed marks that are not overdue yet, oldest first. The two times above bound their number. */
  #marks: Mark[] = [];
  #overdue: Overdue | null = null;
  #notedMs = -Infinity;

  /** Null while messages are confirmed in time. */
  get overdue(): Overdue | null {
    return this.#overdue;
  }

  note({ maxOffset, confirmOffset, atMs }: Mark & { readonly confirmOffset: bigint }): void {
    if (atMs - this.#notedMs < SAME_HEARTBEAT_MS) return;
    this.#notedMs = atMs;
    const marks = [...this.#marks, { maxOffset, atMs }].filter((mark) => mark.maxOffset > confirmOffset);
    const isOverdue = (mark: Mark): boolean => atMs - mark.atMs >= CONFIRMED_WITHIN_MS;
    const offset = marks.findLast(isOverdue)?.maxOffset ?? this.#overdue?.offset ?? confirmOffset;
    this.#overdue = offset > confirmOffset ? { offset, sinceMs: this.#overdue?.sinceMs ?? atMs } : null;
    this.#marks = marks.filter((mark) => !isOverdue(mark));
  }
}
