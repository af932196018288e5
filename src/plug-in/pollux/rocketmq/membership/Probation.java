package pollux.rocketmq.membership;

/**
 * Keeps a slave that was dropped for being slow from joining in the next quiet moment. Behind a narrow line it would
 * otherwise stall the sends of every burst. A slave that was down or silent is not held back.
 */
final class Probation {
  /** A slave counts as late from this lag on, which is half of the default timeout of a send. */
  private static final long LATE_MS = 1_500;
  /** A dropped slave was slow if it was late, and still copied messages, within this time before the drop. */
  private static final long RECENT_MS = 2_000;
  /** The time for which the slave has to keep up. It doubles if the slave is dropped again within {@code RELAPSE_MS}. */
  private static final long FIRST_MS = 10_000;
  private static final long LONGEST_MS = 160_000;
  private static final long RELAPSE_MS = 600_000;

  private long lateAtMs = Long.MIN_VALUE;
  private long copiedAtMs = Long.MIN_VALUE;
  private long lengthMs;
  private long endsAtMs = Long.MIN_VALUE;

  void copied(long nowMs) {
    copiedAtMs = nowMs;
  }

  void lags(long lagMs, long nowMs) {
    if (lagMs < LATE_MS) return;
    lateAtMs = nowMs;
    if (!isOver(nowMs)) endsAtMs = nowMs + lengthMs;
  }

  void dropped(long nowMs) {
    if (Math.min(lateAtMs, copiedAtMs) < nowMs - RECENT_MS) return;
    lengthMs = endsAtMs < nowMs - RELAPSE_MS ? FIRST_MS : Math.min(2 * lengthMs, LONGEST_MS);
    endsAtMs = nowMs + lengthMs;
  }

  boolean isOver(long nowMs) {
    return nowMs >= endsAtMs;
  }
}
