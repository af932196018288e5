/**
 * How long a producer had messages waiting for a broker group, and no acknowledgement from it. A gap begins with the
 * first message that waits, or with the last acknowledgement. It ends with the next acknowledgement of the group, or when
 * no message waits for the group any more. So an idle producer has no gap.
 */
import { type GroupGaps, REPORT_LIMITS } from '../core/streams/session-messages.ts';
import { SDK_LIMITS } from './limits.ts';

type EndedGap = { durationMs: number; endedMs: number };

/** The gaps of one broker group. All times are of the monotonic clock. */
export class GroupWait {
  #waiting = 0;
  #sinceMs = 0;
  /** When the last waiting message failed. Null where it was acknowledged. */
  #failedMs: number | null = null;
  /** Oldest first, and each longer than all later ones: so the longest since any moment is among them. */
  readonly #ended: EndedGap[] = [];

  /** A message waits. One that follows a failed one at once goes on with its gap, so that a short timeout hides none. */
  begin(nowMs: number): void {
    const goesOn = this.#failedMs !== null && nowMs - this.#failedMs <= SDK_LIMITS.gaps.resumedWithinMs;
    if (this.#waiting === 0 && !goesOn) this.#sinceMs = nowMs;
    this.#waiting += 1;
  }

  /** A message waits no more. `elsewhere`: another group has acknowledged it. */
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
    // Without room the shortest is left out, which is this one.
    if (ended.length < REPORT_LIMITS.gapsPerGroup) ended.push({ durationMs, endedMs });
  }
}

const longestOf = ({ ended, openMs }: GroupGaps): number => Math.max(ended[0]?.durationMs ?? 0, openMs ?? 0);

export class GapMeter {
  /** Bounded by the groups that routes named. */
  readonly #groups = new Map<string, GroupWait>();

  of(group: string): GroupWait {
    const known = this.#groups.get(group);
    if (known !== undefined) return known;
    const wait = new GroupWait();
    this.#groups.set(group, wait);
    return wait;
  }

  /** The groups that messages have waited for of late. Those with the longest gaps come first, and fit into a report. */
  read(nowMs: number): GroupGaps[] {
    return [...this.#groups]
      .map(([group, wait]) => ({ group, ...wait.read(nowMs) }))
      .filter(({ ended, openMs }) => ended.length > 0 || openMs !== null)
      .sort((left, right) => longestOf(right) - longestOf(left))
      .slice(0, REPORT_LIMITS.gapGroups);
  }

  /** Whether there is a gap that the tier should hear of before the next regular report. */
  hasNews(sinceMs: number, nowMs: number): boolean {
    const { tellEndedMs, tellOpenMs } = SDK_LIMITS.gaps;
    return this.read(nowMs).some(
      ({ ended, openMs }) =>
        (openMs ?? 0) >= tellOpenMs ||
        ended.some(({ durationMs, endedMsAgo }) => durationMs >= tellEndedMs && endedMsAgo < nowMs - sinceMs),
    );
  }
}
