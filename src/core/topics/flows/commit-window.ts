/**
 * Kafka's stock consumers and RocketMQ's pull consumers commit in batches, sometimes minutes apart, and their position does not
 * move in between. So such a group is judged over a window of its last commits, as Burrow does, and not from one sample to the next.
 */
import type { QueuePosition } from '../readings.ts';
import { FLOW_LIMITS } from './limits.ts';

export type Lag = Pick<QueuePosition, 'backlog' | 'oldestAgeMs'>;

export type CommitWindow = {
  /** How long messages had waited for each of the last commits, newest first. */
  readonly gapsMs: readonly number[];
  /** How long messages have waited since the last commit. */
  readonly waitedMs: number;
  /** What the last commit left. Null until one has been seen. */
  readonly atCommit: Lag | null;
};

const { commits, assumedGapMs, longestGapMs, overdueRatio } = FLOW_LIMITS.commitWindow;

export const NEW_WINDOW: CommitWindow = { gapsMs: [assumedGapMs], waitedMs: 0, atCommit: null };

/** `growth` is the number of messages that were written in the interval. */
export function nextWindow(
  before: CommitWindow,
  { backlog, oldestAgeMs }: Lag,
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
    // The commit may have been made at the beginning of the interval.
    atCommit: {
      backlog: Math.max(0, backlog - growth),
      oldestAgeMs: oldestAgeMs === null ? null : Math.max(0, oldestAgeMs - intervalMs),
    },
  };
}

export const isOverdue = ({ gapsMs, waitedMs }: CommitWindow): boolean =>
  waitedMs > overdueRatio * Math.max(...gapsMs);
