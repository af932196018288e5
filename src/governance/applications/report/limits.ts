/** The thresholds and bounds of the weekly report. */
export const WEEKLY_LIMITS = {
  dayMs: 86_400_000,
  /** How often a node looks at the clients. */
  collectEveryMs: 30_000,
  /** A request for the report looks at the clients again, unless the last look is younger than this. */
  freshMs: 2_000,
  writeRetryMs: 60_000,
  /** Sending or handling is named if at least this share was slow. A failover alone stays below it. */
  slowShare: 0.01,
  largeBytes: 10 * 1024,
  /** How long the totals of a session are remembered after it was last listed. */
  sessionKeptMs: 300_000,
  /** The producers and consumer groups whose figures one node keeps. */
  tallies: 20_000,
  /** The topics that are kept for one of them, to find their owners. */
  topicsPerTally: 32,
  findingsListed: 2_000,
} as const;
