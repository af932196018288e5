/**
 * Kafka's stock consumers and RocketMQ's pull consumers commit their offsets in batches, sometimes minutes apart, and
 * seem to make no progress in between. So such a consumer group is judged over a window of its last commits, as the
 * Kafka monitor Burrow does, and not from one sample to the next.
 */
import type { QueuePosition } from '../readings.ts';
import { FLOW_LIMITS } from './limits.ts';

export type ConsumerLag = Pick<QueuePosition, 'backlog' | 'oldestAgeMs'>;

export type CommitWindow = {
  /** For each of the group's last commits, how long messages had been waiting for that commit. The newest comes first. */
  readonly gapsMs: readonly number[];
  /** How long messages have waited since the last commit. */
  readonly waitedMs: number;
  /**
   * The size and age of the backlog just after the last commit. It is null until a commit or an empty backlog has been
   * seen.
   */
  readonly atCommit: ConsumerLag | null;
};

const { commits, assumedGapMs, longestGapMs, overdueRatio } = FLOW_LIMITS.commitWindow;

export const NEW_WINDOW: CommitWindow = { gapsMs: [assumedGapMs], waitedMs: 0, atCommit: null };

/** Advances the window by one sampling interval. `growth` is the number of messages that were written in that interval. */
export function nextWindow(
  before: CommitWindow,
  { backlog, oldestAgeMs }: ConsumerLag,
  {
    intervalMs,
    growth,
    hasCommitted,
  }: { readonly intervalMs: number; readonly growth: number; readonly hasCommitted: boolean },
): CommitWindow {
  const waitedMs = before.waitedMs + intervalMs;
  if (!hasCommitted && backlog > 0) return { ...before, waitedMs };
  return {
    gapsMs: hasCommitted
      ? [Math.min(waitedMs, longestGapMs), ...before.gapsMs].slice(0, commits)
      : before.gapsMs,
    waitedMs: 0,
    // The commit may have been made at the start of the interval, so the interval's new messages and its length are
    // subtracted.
    atCommit: {
      backlog: Math.max(0, backlog - growth),
      oldestAgeMs: oldestAgeMs === null ? null : Math.max(0, oldestAgeMs - intervalMs),
    },
  };
}

export const isOverdue = ({ gapsMs, waitedMs }: CommitWindow): boolean =>
  waitedMs > overdueRatio * Math.max(...gapsMs);
