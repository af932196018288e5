/**
 * Measures gaps: periods in which a producer had messages waiting for a broker group, and no acknowledgement from it. A
 * gap begins with the first message that waits, or with the last acknowledgement. It ends with the next acknowledgement
 * of the group, or when no message waits for the group any more. So an idle producer has no gap.
 */
import { type GroupGaps, REPORT_LIMITS } from '../core/streams/session-messages.ts';
import { SDK_LIMITS } from './limits.ts';

type EndedGap = { durationMs: number; endedMs: number };

/** The gaps of one broker group. All times are of the monotonic clock. */
export class GroupWait {
  #waiting = 0;
  #sinceMs = 0;
  /** When the last waiting message failed. Null if it was acknowledged. */
  #failedMs: number | null = null;
  /**
   * The ended gaps, oldest first. Only those longer than all later ones are kept, which is enough to find the longest
   * gap since any moment.
   */
  readonly #ended: EndedGap[] = [];

  /**
   * Notes that a message starts to wait. If it closely follows a failed message, that message's gap continues, so that
   * short send timeouts do not hide an outage.
   */
  begin(nowMs: number): void {
    const goesOn = this.#failedMs !== null && nowMs - this.#failedMs <= SDK_LIMITS.gaps.resumedWithinMs;
    if (this.#waiting === 0 && !goesOn) this.#sinceMs = nowMs;
    this.#waiting += 1;
  }

  /** A message stops waiting. `elsewhere` means that another broker group acknowledged it. */
  end(how: 'acknowledged' | 'elsewhere' | 'failed', nowMs: number): void {
    this.#waiting -= 1;
    if (how !== 'acknowledged' && this.#waiting > 0) return;
    this.#keep(this.#lastedMs(nowMs), nowMs);
    this.#failedMs = how === 'failed' ? nowMs : null;
    if (how !== 'failed') this.#sinceMs = nowMs;
  }

  read(nowMs: number): Omit<GroupGaps, 'group'> {
    const ended = this.#ended
      .filter(({ endedMs }) => nowMs - endedMs <= SDK_LIMITS.gaps.repeatedForMs)
      .map(({ durationMs, endedMs }) => ({ durationMs, endedMsAgo: Math.floor(nowMs - endedMs) }));
    return { ended, openMs: this.#waiting === 0 ? null : this.#lastedMs(nowMs) };
  }

  #lastedMs(nowMs: number): number {
    return Math.min(Math.ceil(nowMs - this.#sinceMs), REPORT_LIMITS.gapMs);
  }

  #keep(durationMs: number, endedMs: number): void {
    const ended = this.#ended;
    while (durationMs >= (ended.at(-1)?.durationMs ?? Number.POSITIVE_INFINITY)) ended.pop();
    while (endedMs - (ended[0]?.endedMs ?? endedMs) > SDK_LIMITS.gaps.repeatedForMs) ended.shift();
    // If the list is full, the new gap is dropped, as it is the shortest.
    if (ended.length < REPORT_LIMITS.gapsPerGroup) ended.push({ durationMs, endedMs });
  }
}

const longestOf = ({ ended, openMs }: GroupGaps): number => Math.max(ended[0]?.durationMs ?? 0, openMs ?? 0);

export class GapMeter {
  /** The gaps of each broker group. The map is bounded by the groups that routes have named. */
  readonly #groups = new Map<string, GroupWait>();

  of(group: string): GroupWait {
    const known = this.#groups.get(group);
    if (known !== undefined) return known;
    const wait = new GroupWait();
    this.#groups.set(group, wait);
    return wait;
  }

  /** The gaps of groups that messages recently waited for, longest first, cut to the size of a report. */
  read(nowMs: number): GroupGaps[] {
    return [...this.#groups]
      .map(([group, wait]) => ({ group, ...wait.read(nowMs) }))
      .filter(({ ended, openMs }) => ended.length > 0 || openMs !== null)
      .sort((left, right) => longestOf(right) - longestOf(left))
      .slice(0, REPORT_LIMITS.gapGroups);
  }

  /** Whether a gap is long enough to be reported before the next regular report. */
  hasNews(sinceMs: number, nowMs: number): boolean {
    const { tellEndedMs, tellOpenMs } = SDK_LIMITS.gaps;
    return this.read(nowMs).some(
      ({ ended, openMs }) =>
        (openMs ?? 0) >= tellOpenMs ||
        ended.some(({ durationMs, endedMsAgo }) => durationMs >= tellEndedMs && endedMsAgo < nowMs - sinceMs),
    );
  }
}
