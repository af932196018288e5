package pollux.rocketmq.comparison;

/** The first block of one range of the log in which a slave differs from its master. */
final class LogDifference {
  /** The start of the first record that reaches into the block. */
  final long recordStart;
  final long blockEnd;
  /** Null if the slave may replace every differing block of the range. */
  final Obstacle obstacle;

  LogDifference(long recordStart, long blockEnd, Obstacle obstacle) {
    this.recordStart = recordStart;
    this.blockEnd = blockEnd;
    this.obstacle = obstacle;
  }
}
