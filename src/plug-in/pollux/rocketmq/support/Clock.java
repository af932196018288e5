package pollux.rocketmq.support;

import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;

/** The time for durations. A change of the host's date does not move it. */
public final class Clock {
  private Clock() {}

  public static long monotonicMs() {
    return TimeUnit.NANOSECONDS.toMillis(System.nanoTime());
  }

  /** For short waits on RocketMQ's state, which signals no change. */
  public static void waitWhile(BooleanSupplier condition, long longestMs) {
    long untilMs = monotonicMs() + longestMs;
    while (condition.getAsBoolean() && monotonicMs() < untilMs) LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(1));
  }
}
