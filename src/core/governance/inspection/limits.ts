/** The bounds of the inspection. */
export const INSPECTION_LIMITS = {
  /** A probe fails after this time, including its connection. It is also the most that a dead master delays a round. */
  probeTimeoutMs: 2_000,
  /** The time for slaves to confirm a probe. It ends before the probe's own time, so that the error names the slaves. */
  confirmTimeoutMs: 1_500,
  /** The pause between two looks for a probe message in a RocketMQ queue. */
  pollMs: 2,
  probesAtOnce: 64,
  /** A round is out of date after this many periods, plus `lateMs`. */
  freshPeriods: 3,
  lateMs: 10_000,
  /** Answer times and the share of slow probes cover this time. */
  windowMs: 300_000,
  /** A rate counts as proven once it has lasted this long. The rate of change looks back as far. */
  sustainedMs: 60_000,
  /** Probes must fail for this long to raise an alert. A failover ends sooner. */
  failingMs: 45_000,
  /** How often the worker asks its node for the broker groups, and records their rates. */
  planEveryMs: 2_000,
  /** A plan looks at every server, so with many groups the interval is this much for each. */
  planMsPerGroup: 2,
  /** How many groups one message copies from the node's thread to the worker. */
  groupsPerCopy: 100,
} as const;
