/** The bounds of the inspection. */
export const INSPECTION_LIMITS = {
  /** A probe fails after this time, including its connection. */
  probeTimeoutMs: 2_000,
  /** A probe that waits for SEND_OK gets as much time as RocketMQ's producers give a send, because its failure can page. */
  sendTimeoutMs: 3_000,
  /** The time for slaves to confirm a probe. It ends before the probe's own time, so that the error names the slaves. */
  confirmTimeoutMs: 1_500,
  /** The pause between two looks for a probe message in a RocketMQ queue. */
  pollMs: 2,
  probesAtOnce: 64,
  /** Each probe needs a connection of its own. So the pause between two rounds is at least this much for each group. */
  periodMsPerGroup: 50,
  /** The probes of a round start this far apart, as long as the last one starts within `spreadMs`. */
  spacingMs: 15,
  spreadMs: 15_000,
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
  planMsPerGroup: 10,
} as const;
