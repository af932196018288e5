import { OWNER_ALERT_LIMITS } from '../../../core/primitives/applications.ts';

/** The times and sizes by which backlogs are judged. `docs/guides/backlogs.md` explains them to owners. */
export const FLOW_LIMITS = {
  /** A topic's rate counts as over its limit above this multiple of it. */
  overLimitRatio: 1.1,
  /** How often the masters' figures are joined and judged. */
  judgeEveryMs: 1_900,
  /** Many topics are judged less often, but at least twice in each step of the history. */
  judgingPause: { perTopicMs: 5, longestMs: 4_500 },
  /**
   * Rates cover the fewest sample intervals that span this time. This and other times lie just below a multiple of
   * the sampling periods, so that a slightly early sample still counts.
   */
  rateWindowMs: 14_000,
  /** A sample is outdated after this time, or after three of its master's intervals if that is longer. */
  outdatedMs: 30_000,
  /** A master that no longer carries topics is forgotten after this time, and a history after its flow has gone. */
  forgetMs: 60_000,
  /** A reader that acknowledges nothing for this long is stuck. Twice as long applies if the readers are unknown. */
  stuckMs: 14_000,
  /**
   * A commit is overdue after `overdueRatio` times the longest gap between the last `commits`. Until that many have been seen, one
   * gap is assumed, which allows the five minutes of Java's `max.poll.interval.ms`.
   */
  commitWindow: { commits: 10, overdueRatio: 2, assumedGapMs: 150_000, longestGapMs: 900_000 },
  /** The alert about lost messages stays for this time after the last sample that showed the loss. */
  lossMs: 600_000,
  /** A group without an offset that has had a backlog for less than this may still be choosing its first position. */
  startingGroupMs: 60_000,
  /** A stall that began up to this long before the alert `idcLost` can be a consequence of that loss. */
  beforeIdcLostMs: 30_000,
  /**
   * Retries are a flow's cause if this share of its attempts fails, or if a due retry is unread for this long. A new RocketMQ
   * consumer may need 50 s to find its retry topic.
   */
  retries: { failedShare: 0.1, unreadMs: 60_000 },
  /** A backlog shrinks only if consumption exceeds production by this factor. Less is noise of sampling. */
  shrinkingRatio: 1.05,
  byKind: {
    /**
     * `inFlightMs`: a younger message is ordinary traffic. `outageMs`: a longer gap between samples of a failing master
     * is an outage. `graceMs`: the time in which clients find a new master, or start to read after a pause.
     */
    streams: { inFlightMs: 5_000, outageMs: 12_000, graceMs: 20_000 },
    /** Stock clients commit offsets every 5 s, rebalance every 20 s, and ask for routes every 30 s. */
    rocketmq: { inFlightMs: 10_000, outageMs: 25_000, graceMs: 50_000 },
    /** Kafka takes 9 s to miss a broker, and a group 10 s to miss one of the SDK's members. */
    kafka: { inFlightMs: 5_000, outageMs: 25_000, graceMs: 30_000 },
  },
  /** The backlog that a pause, a rewind or a failover left raises no alert if it will be gone within this time of the event. */
  recoveryMs: 900_000,
  /** How long samples must show a condition. `unsettled` applies while a backlog's cause is still changing. */
  confirmMs: { brief: 8_000, usual: 18_000, unsettled: 28_000 },
  /** A raised alert is cleared once its figure has been below this share of the bound for `clearMs`. */
  clearShare: 0.8,
  clearMs: 15_000,
  /** A baseline is a mean over about `meanMs`. A surge that lasts for `adoptMs` begins to count as the usual rate. */
  surge: { ratio: 2, baselineAfterMs: 28_000, meanMs: 600_000, adoptMs: 1_800_000 },
  /** Below this rate in the busiest queue, chance alone makes queues uneven. */
  imbalancePerSecond: 3,
  history: { stepMs: 10_000, points: 360, flows: 5_000, topics: 5_000 },
  /** The flows that `/metrics` shows. */
  measured: 2_000,
  alerts: OWNER_ALERT_LIMITS,
  /** The most broker groups or members that one sentence names, and the most characters of a name or key in it. */
  named: { items: 3, characters: 100 },
} as const;
